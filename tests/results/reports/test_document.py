"""The terminal and the page render one document, and neither parses the other's text."""

import pickle

import click
import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.checker.cache.findings import as_data, from_data
from dsmc.checker.findings import Findings, skip_search
from dsmc.engine.outcome import ReductionList
from dsmc.reports.basis import get_basis
from dsmc.reports.commands.check import build_check_document
from dsmc.reports.html import render_section
from dsmc.reports.text import render_text

SAFETY = ReductionList([("", "one {a: b; c} at a time"), ("", "x" * 100)]).attribute_to("safety")
USED = SAFETY.chain(ReductionList([("", "symmetry")]).attribute_to("liveness"))


@pytest.fixture
def report(spec):
    (job,) = load(spec("var x: 0..2 = 0\naction a when x < 2 { x += 1 }\ninvariant i { x < 2 }"))
    return check(job, Options(engine="python"))


def test_a_verdict_of_two_lines_does_not_leak_into_the_notes(report):
    results = (replace(report.results[0], note="first\nsecond"),)
    document = build_check_document(replace(report, results=results, notes=("a note",)))
    section = render_section(document, get_basis(report))
    assert section.rows[0][1].text == "violated in 2 steps (first\nsecond)"
    assert section.notes[0] == "a note"
    assert "second)\n  a note\n" in click.unstyle(render_text(document))


def test_punctuation_in_a_reduction_does_not_split_it(report):
    statistics = replace(report.statistics, reductions=USED)
    reduced = replace(report, statistics=statistics, notes=(USED,))
    document = build_check_document(reduced, lists_attempts=True)
    assert document.notes[:5] == [
        "safety, with reductions:",
        "  one {a: b; c} at a time",
        f"  {'x' * 100}",
        "liveness, with reductions:",
        "  symmetry",
    ]
    assert f"safety: one {{a: b; c}} at a time; {'x' * 100}; liveness: symmetry" == USED


def test_the_list_of_reductions_survives_workers_and_the_cache():
    assert pickle.loads(pickle.dumps(USED)).items == USED.items
    found = skip_search()
    found = replace(found, statistics=replace(found.statistics, reductions=USED))
    loaded = from_data(as_data(Findings(found), None), None)
    assert loaded.outcome.statistics.reductions.items == USED.items
