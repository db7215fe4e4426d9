"""The pages of histories name all that can be asked, and all that can be read."""

from __future__ import annotations

import re

import pytest

from dsmc.cli.docgen import list_guarantee_tables, replace_generated
from dsmc.histories.check import OF_OBJECTS, WORKLOADS
from dsmc.histories.declarations import Subject, list_declarations, list_implied
from dsmc.histories.formats.reading import FORMATS
from dsmc.histories.guarantees import KNOWN
from dsmc.histories.isolation.anomalies import ANOMALIES
from dsmc.histories.isolation.levels import ALL_LEVELS
from tests.support.common import ROOT

DOCS = ROOT / "docs"


def first_column(page: str, section: str = "# ", end: str | None = None) -> set[str]:
    """Return the names in the first columns of the tables, from a heading to another or to the end."""
    text = (DOCS / page).read_text(encoding="utf-8").partition(section)[2]
    if end:
        text = text.partition(end)[0]
    rows = re.findall(r"^\| (`[^|]*) \|", text, re.MULTILINE)
    return set(re.findall(r"`([\w-]+)`", "\n".join(rows)))


def test_the_page_of_isolation_has_a_row_for_each_level_and_anomaly() -> None:
    listed = first_column("reference/guarantees.md", "## Isolation levels", end="## Clauses")
    assert {*ALL_LEVELS, *ANOMALIES} == listed


def test_the_page_of_histories_has_a_row_for_each_format_and_workload() -> None:
    assert {one.name for one in (*FORMATS, *WORKLOADS)} <= first_column("histories.md")


def test_the_page_of_guarantees_has_a_row_for_each_consistency_model() -> None:
    page = (DOCS / "reference/guarantees.md").read_text(encoding="utf-8")
    assert [one.name for one in OF_OBJECTS if f"\n| `{one.name}(h)` |" not in page] == []


@pytest.mark.parametrize(("name", "tables"), list_guarantee_tables().items())
def test_the_generated_tables_are_current(name, tables) -> None:
    page = (DOCS / name).read_text(encoding="utf-8")
    for marker, table in tables.items():
        assert page == replace_generated(page, table, marker)


def test_each_declared_guarantee_of_recordings_has_a_checker() -> None:
    checkers = (*(one.name for one in (*OF_OBJECTS, *WORKLOADS)), *ALL_LEVELS)
    assert [one.name for one in KNOWN] == [*checkers, *(f"no_{name}" for name in ANOMALIES)]


def test_implications_have_no_cycle_and_names_are_unique() -> None:
    for subject in Subject:
        declared = list_declarations(subject)
        names = [name for one in declared for name in (one.title, *one.synonyms)]
        assert len(set(names)) == len(names)
        for one in declared:
            assert one.title not in list_implied(subject, one.title)
            assert one.needs or one.is_for_recordings or one.stands_for
