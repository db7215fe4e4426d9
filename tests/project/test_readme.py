"""The pages that show the tool's output show it as it is."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from dsmc.analyses.state_graph import MAX_STATES
from dsmc.backends.limits import MAX_ROUNDS
from dsmc.backends.symbolic.tokens import MOST_TOKENS
from dsmc.checker.strategies.apart import SCENARIO_STATES as MAX_SCENARIO_STATES
from dsmc.cli import main
from dsmc.frontend.lower.network.synchronous import MAX_DEPTH
from dsmc.frontend.typecheck.expressions.alternatives import MAX_COMBINATIONS
from dsmc.ir.types import MAX_DENSE, MAX_DOMAIN
from dsmc.search.python import BATCH
from dsmc.traces.runs.ticks import MOST_TICKS
from tests.support import readme
from tests.support.manual import read_page
from tests.support.readme import PICTURE, README, ROOT, SPEC, TUTORIAL

LIMITS = (ROOT / "docs/limits.md").read_text(encoding="utf-8")
SYSTEM_ROW = re.compile(
    r"(?m)^\| (?P<system>[^|]+) \| `dsmc (?P<command>[^`]+)` "
    r"\| `(?P<property>\w+)` (?P<verdict>[^|]+) \| \[.+\]\((?P<picture>.+)\) \|$"
)
#: The rows of the README's table of systems.
SYSTEMS = list(SYSTEM_ROW.finditer(README.read_text(encoding="utf-8")))


def run_command(arguments):
    result = CliRunner().invoke(main, arguments, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


def test_the_readme_shows_the_spec() -> None:
    text = README.read_text(encoding="utf-8")
    assert readme.page(text) == text
    assert SPEC.read_text(encoding="utf-8") in text


def test_the_readme_shows_a_bug_and_its_fix() -> None:
    """`test_the_readme_shows_the_spec` checks that these outputs are current."""
    text = README.read_text(encoding="utf-8")
    bug, fix = re.findall(r"(?ms)^```console\n(.*?)^```$", text)
    assert bug.splitlines()[0] == fix.splitlines()[0]
    assert "one_leader  violated" in bug
    assert "one_leader  holds" in fix


def test_the_readme_quotes_the_class_that_cap_prints():
    text = README.read_text(encoding="utf-8")
    command, answer = re.search(r"`dsmc (cap \S+)` answers `(.+?)`", text).groups()
    assert readme.output(command).splitlines()[-1] == answer


def test_the_readme_quotes_what_z3_prunes():
    (block,) = re.findall(r"(?ms)^```text\n(.*?)^```$", README.read_text(encoding="utf-8"))
    command, *shown = block.splitlines()
    printed = readme.output(command.removeprefix("$ dsmc ")).splitlines()
    assert set(shown) - set(printed) == {"..."}


def test_the_table_has_four_systems():
    assert len(SYSTEMS) == 4


@pytest.mark.not_in_ci(but=["Causal broadcast"])
@pytest.mark.parametrize("row", SYSTEMS, ids=lambda row: row["system"])
def test_a_command_in_the_table_gives_its_verdict_and_picture(row, tmp_path, monkeypatch):
    """It runs outside a clone, on a copy of the example. The model `fixed` has no such bug."""
    monkeypatch.chdir(tmp_path)
    example = Path(row["command"].split()[1]).stem
    run_command(f"examples {example}")

    printed = run_command(f"{row['command']} --detail brief --out out")
    assert re.search(rf"(?m)^  {row['property']} +{row['verdict']} in \d+ steps$", printed)
    drawn = tmp_path / f"out/bug/{row['property']}.svg"
    assert drawn.read_text(encoding="utf-8") == (ROOT / row["picture"]).read_text(encoding="utf-8")

    printed = run_command(row["command"].replace("--model bug", "--model fixed"))
    assert re.search(rf"(?m)^  {row['property']} +holds$", printed)


def test_the_readme_copies_the_spec_that_it_shows():
    assert f"`cp {SPEC.relative_to(ROOT).as_posix()} .`" in README.read_text(encoding="utf-8")


def test_tutorial() -> None:
    """Its models pass, and its picture is current."""
    text = TUTORIAL.read_text(encoding="utf-8")
    assert "3 models, 0 not as expected" in text
    assert readme.TUTORIAL_PICTURE.read_text(encoding="utf-8") == readme.draw_tutorial_picture()


def test_wide_ranges_page_shows_a_bug_and_its_fix() -> None:
    text = read_page("wide-ranges")
    assert "in_order  violated" in text
    assert "holds for every `now`" in text


def test_each_diff_fixes_the_violation_above_it() -> None:
    """`test_guide_output` checks that these outputs are current."""
    blocks = re.findall(r"(?ms)^```(\w*)\n(.*?)^```$", read_page("analyses"))
    fixes = [index for index, (kind, _) in enumerate(blocks) if kind == "diff"]
    assert len(fixes) == 1
    for index in fixes:
        (_, before), _, (_, after) = blocks[index - 1 : index + 2]
        assert before.splitlines()[0] == after.splitlines()[0]
        assert re.search(r"in \d+ steps|not proved", before)
        assert "holds" in after
        assert not re.search(r"in \d+ steps|unknown|warning", after)


@pytest.mark.parametrize(
    ("printed", "shown"),
    [
        ("depth 4; exhaustive, in 12.34 s", "depth 4; exhaustive"),
        ("stopped after 0.02 s: all are decided", "stopped: all are decided"),
        ("39 states, exhaustive, 0.21 s", "39 states, exhaustive"),
        ("a fee of 0.25, in 3 steps", "a fee of 0.25, in 3 steps"),
    ],
)
def test_times_are_left_out(printed: str, shown: str) -> None:
    assert readme.remove_times(printed) == shown


def test_picture() -> None:
    """The picture of the run."""
    assert PICTURE.read_text(encoding="utf-8") == readme.picture()
    assert f"dsmc {readme.DEMO} " in (ROOT / "Makefile").read_text(encoding="utf-8")
    assert f"]({PICTURE.relative_to(ROOT)})" in README.read_text(encoding="utf-8")


def test_the_spec_is_short() -> None:
    """One can read it at a glance."""
    assert len(SPEC.read_text(encoding="utf-8").splitlines()) <= 30


def test_commands() -> None:
    """Apart from its generated reference, the manual shows every command, and no other."""
    pages = [README, *ROOT.glob("docs/*.md")]
    text = "\n".join(path.read_text(encoding="utf-8") for path in pages)
    assert set(re.findall(r"`dsmc (\w+)", text)) == set(main.commands)


@pytest.mark.not_in_ci("analyses", "wide")
@pytest.mark.parametrize("path", readme.GUIDES, ids=lambda path: path.stem)
def test_guide_output(path: Path) -> None:
    text = path.read_text(encoding="utf-8")
    assert "```console" in text
    assert readme.rerun_commands(text) == text


@pytest.mark.parametrize(
    ("before", "number"),
    [
        ("a signed message together |", MAX_DENSE),
        ("a `pick` or parameter that is not symbolic |", MAX_DOMAIN),
        ("alternatives in one pattern |", MAX_COMBINATIONS),
        ("Iterations of a `while` in one step |", MAX_ROUNDS),
        ("States drawn by `dsmc graph` |", MAX_STATES),
        ("handled in one `synchronous` step |", MAX_DEPTH),
        ("Distinct wide values in the history of one run |", MOST_TOKENS),
        ("States searched for a scenario |", MAX_SCENARIO_STATES),
        ("faults.md#long-durations) |", MOST_TICKS),
        ("`--max-states` only after every", BATCH),
    ],
)
def test_limits_give_the_numbers(before: str, number: int) -> None:
    """Each stands in its own row, with or without commas."""
    (stated,) = re.findall(rf"{re.escape(before)} ([\d,]+)", LIMITS)
    assert int(stated.replace(",", "")) == number
