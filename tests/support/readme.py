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
PICTURE = ROOT / "docs/forgetful_voter.svg"
TUTORIAL_PICTURE = ROOT / "docs/payment.svg"
SPEC = ROOT / "specs/forgetful_voter.dsm"
#: The arguments of `make demo`, which draws the picture.
DEMO = 'check specs/forgetful_voter.dsm --faults "restart Voter at most 1"'
#: The pages whose `console` blocks are generated.
GUIDES = [ROOT / f"docs/{name}.md" for name in ("analyses", "tutorial", "wide-ranges")]

_SPEC = re.compile(r"^```dsm\n(?:.*\n)*?```$", re.MULTILINE)
_BLOCK = re.compile(r"^```(dsm|diff|console)\n((?:.*\n)*?)```$", re.MULTILINE)
_TIME = re.compile(r"(, in| after|,) \d+\.\d\d s\b")


def remove_times(text: str) -> str:
    """Return the output of a command without its times, which differ from run to run."""
    return _TIME.sub("", text)


def output(arguments: str, *more: str, folder: Path = ROOT) -> str:
    """What `dsmc` prints in a folder."""
    command = [sys.executable, "-m", "dsmc", *shlex.split(arguments), *more]
    done = subprocess.run(
        command, cwd=folder, capture_output=True, text=True, check=False,
        env={**os.environ, "DSMC_CACHE": "", "DSMC_PROGRESS": "0", "COLUMNS": "120"},
    )  # fmt: skip
    return remove_times(done.stdout + done.stderr).rstrip() + "\n"


def page(text: str) -> str:
    """Return the README with the current output, and with the demo's spec as its first spec."""
    text = _SPEC.sub(lambda _: f"```dsm\n{SPEC.read_text(encoding='utf-8')}```", text, count=1)
    return rerun_commands(text)


def rerun_commands(text: str) -> str:
    """Replace the output in each `console` block with the current output.

    As a reader would, it saves each `dsm` block under the name of its spec, and applies each `diff`
    block to the spec saved last. A command that names no such file runs in the repository.
    A block whose output begins with `...` shows only the last paragraph, which has the verdicts.
    """
    with tempfile.TemporaryDirectory() as name:
        saved: list[Path] = []

        def update(block: re.Match[str]) -> str:
            kind, body = block.groups()
            if kind == "console":
                command = body.splitlines()[0].removeprefix("$ dsmc ")
                is_local = any(path.name in command.split() for path in saved)
                printed = output(command, folder=Path(name) if is_local else ROOT)
                if body.splitlines()[1:2] == ["..."]:
                    printed = "...\n" + printed.rpartition("\n\n")[2]
                return f"```console\n$ dsmc {command}\n{printed}```"
            if kind == "dsm":
                saved.append(Path(name, f"{name_spec(body)}.dsm"))
            else:
                body = apply_diff(saved[-1].read_text(encoding="utf-8"), body)
            saved[-1].write_text(body, encoding="utf-8")
            return block[0]

        return _BLOCK.sub(update, text)


def name_spec(text: str) -> str:
    (name,) = re.findall(r"^spec (\w+)", text, re.MULTILINE)
    return name


def apply_diff(text: str, diff: str) -> str:
    """Return the text after one change, whose lines begin with a space, `-` or `+`."""
    lines = diff.splitlines(keepends=True)
    old = "".join(line[1:] for line in lines if line[0] != "+")
    new = "".join(line[1:] for line in lines if line[0] != "-")
    assert text.count(old) == 1, diff
    return text.replace(old, new)


def picture() -> str:
    """The picture that `make demo` draws."""
    with tempfile.TemporaryDirectory() as folder:
        output(DEMO, "--detail", "brief", "--out", folder)
        (found,) = Path(folder).glob("*/*.svg")
        return found.read_text(encoding="utf-8")


def draw_tutorial_picture() -> str:
    """Return the picture that the tutorial's command draws of the spec above it."""
    tutorial = TUTORIAL.read_text(encoding="utf-8")
    before, command, _ = re.split(r"```sh\ndsmc (.* --out out)\n", tutorial)
    with tempfile.TemporaryDirectory() as name:
        text = [body for kind, body in _BLOCK.findall(before) if kind == "dsm"][-1]
        Path(name, "payment.dsm").write_text(text, encoding="utf-8")
        output(command, folder=Path(name))
        return Path(name, "out/payment/at_most_once.svg").read_text(encoding="utf-8")


if __name__ == "__main__":
    README.write_text(page(README.read_text(encoding="utf-8")), encoding="utf-8")
    for guide in GUIDES:
        guide.write_text(rerun_commands(guide.read_text(encoding="utf-8")), encoding="utf-8")
    PICTURE.write_text(picture(), encoding="utf-8")
    TUTORIAL_PICTURE.write_text(draw_tutorial_picture(), encoding="utf-8")
