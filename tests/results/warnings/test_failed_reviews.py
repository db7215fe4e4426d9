"""A review that fails costs no verdict, but a check does not pass without one that could take it back."""

from functools import partial

import pytest

import dsmc
from dsmc.base.defects import STRICT
from dsmc.base.limits import LimitReached
from dsmc.checker import api
from dsmc.checker.doubts import apply_doubts
from dsmc.checker.review import table

TILL = """
message Pay
role Customer { on start { send Pay to Till } }
role Till { var cash: 0..1; on Pay { cash := 1 } }
quiescent paid { Till.cash == 1 }
"""
MODEL = "model m { expect all hold }"
WARNINGS = "dsmc.checker.review.warnings._generate"
EXCUSES = "dsmc.checker.readings.stuck.decide_stuck_states"
DEAD_CODE = "dsmc.checker.comparison.strict.SuiteReview._search"


@pytest.fixture
def break_review(monkeypatch):
    def replace_by_error(function, error=KeyError):
        def fail(*_, **__):
            raise error

        monkeypatch.delenv(STRICT)
        monkeypatch.setattr(function, fail)

    return replace_by_error


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


@pytest.mark.parametrize("command", ["check", "test"])
def test_the_verdict_stays(run, command, spec, break_review):
    break_review(DEAD_CODE)
    result = run(command, spec(TILL + MODEL), "--no-strict")
    assert result.exit_code == 0, result.output
    assert "D847" in result.output


@pytest.mark.parametrize("command", ["check", "prove"])
def test_nothing_holds_without_the_search_for_doubts(run, command, spec, break_review):
    break_review(WARNINGS)
    result = run(command, spec(TILL + MODEL))
    assert result.exit_code == 3, result.output
    assert "D847" in result.output
    assert "unknown (see D849)" in result.output


@pytest.mark.parametrize("error", [KeyError, MemoryError])
@pytest.mark.parametrize("review", [WARNINGS, EXCUSES, DEAD_CODE])
@pytest.mark.parametrize("command", ["check", "test"])
def test_the_check_is_unknown(run, command, review, error, spec, break_review):
    break_review(review, error)
    result = run(command, spec(TILL + MODEL))
    assert result.exit_code == 3, result.output


def test_a_strict_check_passes_with_all_reviews(run, spec):
    assert run("test", spec(TILL + MODEL)).exit_code == 0


def test_an_accepted_excuse_is_not_called_needless(run, spec, break_review):
    break_review(EXCUSES)
    result = run("test", spec(TILL + "model m { expect all hold; expect paid excuses stuck }"))
    assert result.exit_code == 0, result.output


#: Every review applies to this spec, with one of the `SWITCHES`.
REGISTER = """
history r: register<0..1> = 0
message Unsent
role Client {
  process { begin r.write(1); end r.write; begin r.read(); end r.read -> 1 }
  on Unsent { for bit in 0..1 { } }
}
guarantee linearizable(r)
var coin: bool
init { pick side in bool; coin := side }
reachable heads { coin }
model m { expect all hold; expect Client.Unsent unused }
"""
SWITCHES = (
    {"coverage": True},
    {"strict": True},
    {"reductions": dsmc.Reductions(after=0)},
    {"engine": "z3", "properties": ("heads",)},
)
ROWS = (table.VACUOUS_GUARANTEES, table.INITIAL_GOALS, *table.REVIEWS)


@pytest.mark.parametrize("error", [KeyError(), LimitReached("time", 1)], ids=["bug", "limit"])
@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.run.__name__)
def test_a_failed_row_keeps_the_verdicts_and_says_so(row, error, spec, monkeypatch):
    calls = []

    def fail(*_):
        calls.append(row)
        raise error

    monkeypatch.delenv(STRICT)
    broken = row._replace(run=fail)
    if row is table.VACUOUS_GUARANTEES:
        monkeypatch.setattr(table, "VACUOUS_GUARANTEES", broken)
    if row is table.INITIAL_GOALS:
        monkeypatch.setattr(table, "INITIAL_GOALS", broken)
    monkeypatch.setattr(api, "REVIEWS", [broken] if row in table.REVIEWS else [])

    (job,) = dsmc.load(spec(REGISTER))
    for switches in SWITCHES:
        report = api.check(job, dsmc.Options(**switches))
        if calls:
            break
    assert calls
    stated = [result for result in report.results if result.name != "no_range_error"]
    assert {result.verdict for result in stated} == {dsmc.Verdict.HOLDS}
    report = apply_doubts(report)
    is_noted = any("not checked for" in note for note in report.notes)
    assert report.surprises or (is_noted and row.record_gap is table._note_gap)
    assert all(unmet.unknown for unmet in report.surprises)
    assert ("D847" in [warning.code for warning in report.warnings]) == isinstance(error, KeyError)
