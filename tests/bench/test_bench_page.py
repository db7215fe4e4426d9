"""A page of several tables: what is measured anew leaves the others as they are."""

from __future__ import annotations

import argparse
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import dsmc
from bench.designs.wide import main as wide
from bench.machine import heading
from bench.mechanisms import charges
from bench.page import MAIN_PAGE, digits, put, render_section, table
from bench.peers.measuring import filled, is_wanted, parser
from bench.peers.tools import Measured, Verdict
from bench.peers.workloads import Tier

pytestmark = pytest.mark.quick

#: The other committed pages, by the benchmark that writes each.
PAGES = {"wide": wide.TOY_PAGE, "charges": charges.PAGE}


def test_each_table_has_its_place(tmp_path: Path) -> None:
    page = tmp_path / "out" / "page.md"
    for part in ("# One\n\nfirst\n", "# Two\n\n| # | a |\n", "# One\n\nsecond\n"):
        put(page, part)
    assert page.read_text() == "# One\n\nsecond\n\n# Two\n\n| # | a |\n"


def test_a_page_that_is_not_new_stays_as_it_is(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text("# One\n\nmeasured\n")
    put(page, "# One\n\nmeasured\n")
    assert page.read_text() == "# One\n\nmeasured\n"


def render_measured(title: str, machine: str) -> str:
    return render_section(title, [f"`python -m bench {title}`", f"Setup: {machine}"], [], "")


def test_a_setup_is_stated_only_where_it_changes(tmp_path: Path) -> None:
    page = tmp_path / "page.md"

    def list_setups() -> list[str]:
        return re.findall(r"bench (\w+)`\n\* Setup: (\w+)", page.read_text())

    for title in ("one", "two", "three"):
        put(page, render_measured(title, "old"))
    assert list_setups() == [("one", "old")]
    put(page, render_measured("one", "new"))
    assert list_setups() == [("one", "new"), ("two", "old")]
    put(page, render_measured("two", "new"))
    assert list_setups() == [("one", "new"), ("three", "old")]


def test_the_index_lists_every_page() -> None:
    links = re.findall(r"\]\((\w+/RESULTS.md)\)", MAIN_PAGE.read_text(encoding="utf-8"))
    assert sorted(MAIN_PAGE.parent / link for link in links) == sorted(PAGES.values())


def test_the_main_page_measures_the_version_that_the_readme_names() -> None:
    text = MAIN_PAGE.read_text(encoding="utf-8")
    (version,) = set(re.findall(r"(?m)^\* Setup: .*?; (dsmc [^,;]+)", text))
    assert f"one run of {version} " in (MAIN_PAGE.parents[1] / "README.md").read_text("utf-8")


@pytest.mark.parametrize("name", PAGES)
def test_each_section_is_beside_its_benchmark_and_says_how_it_was_measured(name: str) -> None:
    text = PAGES[name].read_text(encoding="utf-8")
    method = r"\* `python -m bench (\w+).*\n\* Setup: [\d-]+; .* of memory; dsmc \d+\.\d+"
    assert re.findall(method, text) == [name] * len(re.findall(r"(?m)^# ", text))


def list_setup() -> list[str]:
    _command, setup = heading(None)
    return setup.split("; ")


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_a_section_names_the_commit_that_it_measured(tmp_path: Path, monkeypatch) -> None:
    source = tmp_path / "__init__.py"
    source.write_text("")
    monkeypatch.setattr(dsmc, "__file__", str(source))
    assert f"dsmc {dsmc.__version__}" in list_setup()
    git = ["git", "-C", str(tmp_path), "-c", "user.name=A", "-c", "user.email=a@example.org"]
    for command in ("init", "add .", "commit --no-gpg-sign -m first", "rev-parse HEAD"):
        printed = subprocess.check_output([*git, *command.split()], text=True)
    assert f"dsmc {dsmc.__version__}, at commit {printed[:8]}" in list_setup()
    source.write_text("edited = True\n")
    assert (
        f"dsmc {dsmc.__version__}, at commit {printed[:8]}, with uncommitted changes"
        in list_setup()
    )


def test_a_section_says_if_the_version_has_unreleased_changes(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(dsmc, "__file__", str(tmp_path / "dsmc/__init__.py"))
    (tmp_path / "CHANGELOG.md").write_text("# Changelog\n\n## Unreleased\n")
    assert f"dsmc {dsmc.__version__} with later changes" in list_setup()


def test_table() -> None:
    assert table(["a", "b", "c"], [["x", "y", "1"]], texts=2) == [
        "| a | b | c |",
        "| --- | --- | ---: |",
        "| x | y | 1 |",
    ]


def test_digits() -> None:
    """Three, but no exponents."""
    shown = [digits(x) for x in (0.01234, 1.0, 12.345, 99.96, 1234.5)]
    assert shown == ["0.0123", "1", "12.3", "100", "1,234"]


# ---------------------------------------------------------------- what is asked for


def asked(*options: str, monkeypatch: pytest.MonkeyPatch) -> argparse.Namespace:
    monkeypatch.setattr("sys.argv", ["bench", *options])
    return parser("peers", "").parse_args()


@pytest.mark.parametrize(
    ("options", "tiers"),
    [
        ((), {Tier.SHORT}),
        (("--quick",), {Tier.QUICK}),
        (("--all",), set(Tier)),
        (("--only", "pax"), set(Tier)),
        (("--only", "raft"), set()),
        (("--quick", "--only", "paxos"), {Tier.QUICK}),
    ],
)
def test_selected(
    options: tuple[str, ...], tiers: set[Tier], monkeypatch: pytest.MonkeyPatch
) -> None:
    """By size, by name, by both."""
    wanted = asked(*options, monkeypatch=monkeypatch)
    assert {tier for tier in Tier if is_wanted("paxos B=3", tier, wanted)} == tiers


# ---------------------------------------------------------------- measuring


class Subject:
    name = "row"


class Takes:
    """A column whose runs take these seconds; a run of no seconds is not to be had."""

    def __init__(self, *seconds: float, verdict: Verdict = Verdict.HOLDS) -> None:
        self.name = f"takes {seconds}"
        self.verdict = verdict
        self.left = list(seconds)

    def measure(self, _: Subject, folder: Path, limit: float, /) -> Measured | None:
        assert not list(folder.iterdir())
        assert limit == 9
        seconds = self.left.pop(0)
        return Measured(self.verdict, seconds) if seconds else None


WANTED = argparse.Namespace(runs=2, limit=9)


def test_the_fastest_of_some_runs() -> None:
    columns = [Takes(3, 2), Takes(0, 0)]
    ((_, found),) = filled([Subject()], columns, WANTED)
    assert found == {columns[0].name: Measured(Verdict.HOLDS, 2)}


def test_what_is_long_or_failed_is_not_run_again() -> None:
    columns = [Takes(100, 1), Takes(5, 1, verdict=Verdict.CUT_OFF)]
    ((_, found),) = filled([Subject()], columns, WANTED)
    assert [each.whole for each in found.values()] == [100, 5]
    assert [column.left for column in columns] == [[1], [1]]
