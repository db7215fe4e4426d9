"""Regenerate the tool output shown in the manual. `make docs` writes it, and tests compare it."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).parents[2]
README = ROOT / "README.md"
TUTORIAL = ROOT / "docs/tutorial.md"
WIDE_RANGES = ROOT / "docs/wide-ranges.md"
PICTURE = ROOT / "docs/forgetful_voter.svg"
TUTORIAL_PICTURE = ROOT / "docs/payment.svg"
SPEC = ROOT / "specs/forgetful_voter.dsm"
#: The arguments of `make demo`, which draws the picture.
DEMO = 'check specs/forgetful_voter.dsm --faults "restart Voter at most 1"'
#: Pages whose `console` blocks run from the repository root.
GUIDES = [ROOT / "docs/analyses.md", ROOT / "docs/guide.md"]

_SPEC = re.compile(r"^```dsm\n(?:.*\n)*?```$", re.MULTILINE)
_RUN = re.compile(r"^```console\n\$ dsmc (.*)\n((?:.*\n)*?)```$", re.MULTILINE)
_BLOCK = re.compile(r"^```(dsm|console)\n((?:.*\n)*?)```$", re.MULTILINE)
_SECONDS = re.compile(r"\b\d+\.\d\d(?= s\b|$|  [a-z]+: )", re.MULTILINE)


def timeless(text: str) -> str:
    """The text without what is different each time."""
    return _SECONDS.sub("0.01", text)


def output(arguments: str, *more: str, folder: Path = ROOT) -> str:
    """What `dsmc` prints in a folder."""
    command = [sys.executable, "-m", "dsmc", *shlex.split(arguments), *more]
    done = subprocess.run(
        command, cwd=folder, capture_output=True, text=True, check=False,
        env={**os.environ, "DSMC_CACHE": "", "DSMC_PROGRESS": "0", "COLUMNS": "120"},
    )  # fmt: skip
    return timeless(done.stdout + done.stderr).rstrip() + "\n"


def page(text: str) -> str:
    """The page with what the tool says today."""
    text = _SPEC.sub(lambda _: f"```dsm\n{SPEC.read_text(encoding='utf-8')}```", text)
    return rerun_commands(text)


def rerun_commands(text: str) -> str:
    """Replace the output in each `console` block with the current output."""
    return _RUN.sub(lambda run: f"```console\n$ dsmc {run[1]}\n{output(run[1])}```", text)


def tutorial(text: str, file: str = "payment.dsm") -> str:
    """Return a page with the current output for its specs, which the reader saves as `file`."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)

        def told(block: re.Match[str]) -> str:
            if block[1] == "dsm":
                (folder / file).write_text(block[2], encoding="utf-8")
                return block[0]
            command = block[2].splitlines()[0].removeprefix("$ dsmc ")
            return f"```console\n$ dsmc {command}\n{output(command, folder=folder)}```"

        return _BLOCK.sub(told, text)


def picture() -> str:
    """The picture that `make demo` draws."""
    with tempfile.TemporaryDirectory() as folder:
        output(DEMO, "--out", folder)
        (found,) = Path(folder).glob("*/*.svg")
        return found.read_text(encoding="utf-8")


def draw_tutorial_picture() -> str:
    """Return the picture that the tutorial's command draws of the spec above it."""
    before, _, after = TUTORIAL.read_text(encoding="utf-8").partition("```sh\ndsmc ")
    with tempfile.TemporaryDirectory() as name:
        text = [body for kind, body in _BLOCK.findall(before) if kind == "dsm"][-1]
        Path(name, "payment.dsm").write_text(text, encoding="utf-8")
        output(after.partition("\n")[0], folder=Path(name))
        return Path(name, "out/payment/at_most_once.svg").read_text(encoding="utf-8")


if __name__ == "__main__":
    README.write_text(page(README.read_text(encoding="utf-8")), encoding="utf-8")
    TUTORIAL.write_text(tutorial(TUTORIAL.read_text(encoding="utf-8")), encoding="utf-8")
    wide_ranges = tutorial(WIDE_RANGES.read_text(encoding="utf-8"), "payout.dsm")
    WIDE_RANGES.write_text(wide_ranges, encoding="utf-8")
    for guide in GUIDES:
        guide.write_text(rerun_commands(guide.read_text(encoding="utf-8")), encoding="utf-8")
    PICTURE.write_text(picture(), encoding="utf-8")
    TUTORIAL_PICTURE.write_text(draw_tutorial_picture(), encoding="utf-8")
