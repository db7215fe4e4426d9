"""One state graph answers the reviews of a small design, and changes nothing in its report."""

from random import Random

import pytest

from dsmc import Limits, Options, Overrides, load
from dsmc.base.defects import STRICT
from dsmc.checker.api import check
from dsmc.checker.review import shared_search
from dsmc.frontend import lower
from tests.support.common import ROOT, is_many_profile
from tests.support.generator.shapes import histories, sagas
from tests.support.laws.law import AGREES
from tests.support.laws.shared_search import (
    compare_reviews,
    list_shared_searches,
    review,
    summarise,
)
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial

#: It has questions for each review: a handler, the events of a guarantee, `no_duplication`, and a goal.
RELAY = """
history b: broadcast<0..1>
message Data(value: 0..1)
role Source {
  var sent: 0..2 = 0
  timeout publish when sent < 2 { b.send(sent); send Data(sent) to Sink; sent += 1 }
}
role Sink {
  var received: 0..2 = 0
  on Data(value) { received += 1; b.deliver(value) }
}
guarantee no_creation(b)
quiescent arrived { Sink.1.received == 2 }
"""
#: A crash leaves the first write behind. That is a whole transaction only if some run commits it alone.
TRANSFER = """
const MAY_STOP = false
history tx: transactions<1..2, 0..1> = 0
var rows: map<1..2, 0..1>
role Client {
  process {
    tx.begin
    atomic { rows[1] := 1; tx.write(1, 1) }
    either { require MAY_STOP } or { atomic { rows[2] := 1; tx.write(2, 1) } }
    tx.commit
  }
}
faults { crash Client at most 1 }
guarantee atomicity(tx, rows)
model may_stop_early { const MAY_STOP = true }
model must_finish { }
"""
STRICT_OPTIONS = Options(fail_on_caveats=True, handler_coverage=False, threads=1)


def list_variants(report):
    return [entry.variant for entry in report.attempts]


@pytest.mark.parametrize(("run", "options"), [(check, Options()), (review, STRICT_OPTIONS)])
def test_a_green_check_lowers_twice(spec, monkeypatch, run, options):
    lowered = []
    build_system = lower._system
    monkeypatch.setattr(lower, "_system", lambda p: lowered.append(p) or build_system(p))
    (job,) = load(spec(RELAY))
    report = run(job, options)
    assert not report.caveats
    assert list_variants(report) == ["", "reviews"]
    assert len(lowered) == 2


def test_a_handler_that_never_runs_needs_no_search_of_its_own(spec):
    text = RELAY.replace("role Sink {", "role Sink {\n  on Data(_) when received > 1 { skip }")
    report = check(*load(spec(text)))
    assert report.unused_handlers.certain
    assert [point.span.line for point in report.unused_handlers.never] == [9]
    assert list_variants(report) == ["", "reviews"]


def test_a_graph_that_grows_too_much_leaves_the_reviews_to_their_own_searches(spec, monkeypatch):
    (job,) = load(ROOT / "bench/side_work/percolator.dsm")
    monkeypatch.setattr(shared_search, "_MOST_GROWTH", 0)
    report = check(job, STRICT_OPTIONS)
    assert [statistics.complete for statistics in list_shared_searches(report)] == [False]
    assert {"stuck states", "stricter readings"} <= set(list_variants(report))
    assert not report.surprises


def test_a_limit_that_the_verdicts_just_meet_still_decides_them(spec):
    (job,) = load(spec(RELAY))
    states = check(job).statistics.states
    report = check(job, Options(limits=Limits(states + 1)))
    assert report.statistics.states == states
    assert {result.word for result in report.results} == {"holds"}


def test_a_bug_in_the_shared_search_costs_no_review(spec, monkeypatch):
    (job,) = load(spec(RELAY))
    expected = summarise(review(job, STRICT_OPTIONS))
    monkeypatch.delenv(STRICT)
    monkeypatch.setattr(shared_search, "probe_everything", None)
    found = summarise(review(job, STRICT_OPTIONS))
    assert [code for code, _, _ in found.pop("warnings")] == ["D847"]
    assert found.items() <= expected.items()


@pytest.mark.not_in_ci("write_saga_start")
@pytest.mark.parametrize("write", [histories.write_history, sagas.write_saga_start])
def test_generated_designs_get_the_reports_of_separate_searches(write):
    compared = 0
    for seed in range(8 if is_many_profile() else 3):
        text = write(Random(seed))
        trial = run_trial(Spec(f"seed {seed}", text), [LAWS["shared-search"]], seed)
        assert trial.list_failures() == [], text
        compared += sum(outcome.agrees for outcome in trial.outcomes.get("shared-search", ()))
    assert compared > 0


@pytest.mark.not_in_ci("recording/late_prepare", "stuck/polling_shard", "stuck/stale_epoch")
@pytest.mark.parametrize(
    ("path", "constants"),
    [
        ("stuck/polling_shard", []),
        ("stuck/silent_duplicate", ["FIXED=true"]),
        ("stuck/stale_epoch", ["FIXED=true"]),
        ("recording/disconnect_commits", []),
        ("recording/late_prepare", []),
    ],
)
def test_designs_get_the_reports_of_separate_searches(path, constants):
    (job,) = load(ROOT / f"tests/data/{path}.dsm", Overrides(constants))
    assert list(compare_reviews(job, STRICT_OPTIONS)) == [AGREES]


def test_a_commit_of_another_model_does_not_explain_a_half_transaction(spec):
    may_stop_early, must_finish = load(spec(TRANSFER))
    assert not check(may_stop_early).result("atomicity").excuses
    (excuse,) = check(must_finish).result("atomicity").excuses
    assert excuse.name == "half_transaction"
