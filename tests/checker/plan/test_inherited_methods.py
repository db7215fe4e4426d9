"""A search for a reading or a doubt begins with the methods that the main search has ended with."""

import pytest

import dsmc
from dsmc.base.diagnostics.codes import CODES
from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger
from dsmc.checker.nested import CheckPurpose, Request, VariantTraits, choose_options
from dsmc.checker.plan.totals import join_slices
from dsmc.engine.outcome import Statistics
from dsmc.reduce.plan import Reductions

EMPTY = Statistics(0, 0, 0, 0, 0)
#: A value is written twice, which misleads the monitor. The loop needs a search in every order.
REWRITING = """history h: register<0..3> = 0
role Client {{
  var last: 1..2 = 1
  on start {{ for n in {{1, 2}} {{ last := n }} }}
  process {{
    begin h.write(1); end h.write; begin h.write(2); end h.write; begin h.write(1); end h.write
    begin h.read; end h.read -> {answer}
  }}
}}
guarantee read_your_writes(h)"""


def choose(purpose, **methods):
    request = Request(dsmc.Options(), replace(EMPTY, **methods), VariantTraits())
    return choose_options(request, purpose).reductions


@pytest.mark.parametrize("purpose", [CheckPurpose.READINGS, CheckPurpose.PITFALLS])
@pytest.mark.parametrize(
    ("methods", "thresholds"),
    [
        ({"applied": ("symmetry",)}, {}),
        ({"applied": ("quorums",), "is_reanalysed": True}, {"sorting": 0}),
        ({"applied": ("partial_order",)}, {"patience": 0}),
        ({"applied": ("saturation",)}, {"saturating": 0}),
    ],
)
def test_only_the_methods_that_were_needed_begin_at_once(purpose, methods, thresholds):
    assert choose(purpose, **methods) == Reductions(after=0, **thresholds)
    assert choose(purpose) == Reductions()
    assert choose(CheckPurpose.CLAUSES, **methods) == Reductions(after=0)


def test_the_methods_of_all_slices_count():
    first = replace(EMPTY, states=9, false_alarms=("a",))
    second = replace(EMPTY, is_reanalysed=True, false_alarms=("a", "b", "b"))
    joined = join_slices([SearchOutcome(Ledger(), first), SearchOutcome(Ledger(), second)])
    assert joined.statistics.is_reanalysed
    assert joined.statistics.false_alarms == ("a", "b", "b")


@pytest.mark.parametrize(("answer", "codes"), [("1", []), ("3 - last", ["D881"])])
def test_a_doubt_skips_the_monitors_that_have_raised_a_false_alarm(spec, answer, codes):
    (job,) = dsmc.load(spec(REWRITING.format(answer=answer)))
    report = api.check(job, dsmc.Options(reductions=Reductions(after=0)))
    assert [warning.code for warning in report.warnings] == codes
    assert "read_your_writes" in report.statistics.false_alarms

    prepared = [entry.prepared for entry in report.attempts if entry.variant.startswith("warnings")]
    assert prepared
    assert not any("monitors" in str(reductions) for reductions in prepared)


def test_the_search_for_a_condition_may_use_every_reduction(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.review.hazards.pitfalls._SITUATION_STATES", 0)
    text = CODES["D805"].wrong.replace("role B {", "role B { var voters: set<A> = A;")
    text = text.replace("{A.1}", "voters") + "\ninvariant fine { true }"
    report = dsmc.check(*dsmc.load(spec(text)), dsmc.Options(reductions=Reductions(after=0)))
    assert not report.warnings
    prepared = [entry.prepared for entry in report.attempts if entry.variant.startswith("warnings")]
    assert "messages" in str(prepared), prepared
