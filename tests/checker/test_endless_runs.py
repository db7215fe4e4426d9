"""A `quiescent` property that holds says so if some fair run never comes to rest."""

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.checker.cache.store import cache as open_cache
from dsmc.checker.results import Result
from dsmc.checker.review.hazards import sample
from dsmc.checker.review.hazards.endless import examine_rest
from dsmc.checker.review.warnings import find_warnings
from dsmc.engine.outcome import Verdict
from dsmc.ir.expr import TRUE
from dsmc.ir.system import Quiescent
from tests.reference import TooLarge, Unsupported, roles
from tests.reference.declarations import Spec
from tests.reference.graph import Graph
from tests.reference.liveness import has_endless_run
from tests.support.meaning.sample import open_text
from tests.support.meaning.tiny import generate

CALL = """import "std/rpc.dsm"
use rpc: RemoteCall<Shop, Bank, bool, bool>
role Shop {
  var paid: bool
  process { paid := rpc.call_until_answered(Bank.1, true) }
}
role Bank { on rpc.serve(shop, order) { return true } }
quiescent settled { Shop.1.paid }
"""
POISON = """import "std/queue.dsm"
use jobs: Queue<Worker, bool> { const TIMEOUTS = 0 }
role Source { action post when not posted { pick bad in bool; jobs.publish(bad); posted := true }
  var posted: bool }
role Worker { var done: bool
  on jobs.deliver(bad) { if bad { throw }; done := true } }
quiescent handled { Source.1.posted implies Worker.1.done }
"""
SPIN = """var spin: bool
var done: bool
fair action turn when not done { spin := not spin }
FAIRNESS action finish when not done { done := true }
quiescent over { done }
"""
REQUESTS = """role A { var busy: bool
  action ask when not busy { busy := true }
  timeout serve when busy { busy := false } }
quiescent idle { not A.1.busy }
"""
THROW = """role A { var done: bool
  timeout attempt when not done { work: done := true } }
faults { fail work BUDGET }
quiescent over { A.1.done }
"""
COMMIT = """history k: commit<P>
role P { var stuck: bool; var spin: bool; var done: bool
  on start { k.vote(true) }
  action jam when not done { stuck := true }
  timeout retry when stuck { spin := not spin }
  timeout finish when not stuck and not done { done := true; k.decide(true) } }
guarantee atomic_commit(k, ac5)
"""


@pytest.fixture
def checked(spec):
    def run(text, cache=None, **options):
        (job,) = load(spec(text))
        options = Options(engine="python", handler_coverage=False, minimise=False, **options)
        return check(job, options, cache=cache)

    return run


def list_endless(report):
    return [warning for warning in report.warnings if warning.code == "D830"]


@pytest.mark.parametrize(
    ("text", "is_endless"),
    [
        pytest.param(CALL, False, id="call"),
        pytest.param(CALL + "faults { lose at most 2 }", False, id="bounded loss"),
        pytest.param(CALL + "faults { lose }", True, id="unlimited loss"),
        pytest.param(CALL + "faults { crash Bank at most 1 }", True, id="dead server"),
        pytest.param(POISON, True, id="item that always throws"),
        pytest.param(SPIN.replace("FAIRNESS", "fair"), False, id="unfair cycle"),
        pytest.param(SPIN.replace("FAIRNESS", ""), True, id="fair cycle"),
        pytest.param(REQUESTS, False, id="rests between requests"),
        pytest.param(THROW.replace("BUDGET", "at most 2"), False, id="bounded throws"),
        pytest.param(THROW.replace("BUDGET", ""), True, id="unlimited throws"),
        pytest.param(COMMIT, True, id="guarantee"),
    ],
)
def test_the_warning_appears_exactly_if_a_fair_run_stays_busy(checked, text, is_endless):
    report = checked(text)
    assert {result.verdict for result in report.results} == {Verdict.HOLDS}
    assert len(list_endless(report)) == is_endless
    assert not any("come to rest" in note for note in report.notes)


def test_the_warning_names_the_property_and_the_steps(checked):
    (warning,) = list_endless(checked(COMMIT))
    assert "`atomic_commit_ac5`" in warning.message
    assert warning.label == "the run repeats `P: retry` forever"
    assert warning.span.line == 7


def test_without_fairness_every_cycle_counts(checked):
    assert list_endless(checked(SPIN.replace("FAIRNESS", "fair"), fair=False))


def test_a_violated_or_unselected_property_gets_no_warning(checked):
    text = (
        SPIN.replace("FAIRNESS", "")
        + "quiescent never { not done }\ninvariant any { done or not done }"
    )
    assert [one.span.text for one in list_endless(checked(text))] == ["over"]
    assert not list_endless(checked(text, properties=("any",)))


def test_an_analysis_warns_as_a_check_does(checked):
    report = checked(POISON)
    assert find_warnings(report.job, report.results) == report.warnings


def test_an_incomplete_sample_is_noted_also_from_the_cache(checked, monkeypatch, tmp_path):
    monkeypatch.setattr(sample, "SAMPLE_STEPS", 40)
    text = "var n: 0..99\nfair action up when n < 99 { n += 1 }\nquiescent top { n == 99 }"
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    cache = open_cache()
    for _ in range(2):
        notes = checked(text, cache).notes
        assert any(note.startswith("top: judged on the runs that come to rest") for note in notes)


@pytest.mark.slow
def test_generated_specs_get_the_warning_where_the_interpreter_finds_an_endless_run():
    holds, answers = Result(Quiescent("any", TRUE), Verdict.HOLDS), []
    for seed in range(40):
        with open_text(generate(seed).text) as written:
            try:
                spec = Spec().load(written.path, None, None, None).connect()
                graph = Graph(roles.prepare(spec), max_states=1_000)
            except (TooLarge, Unsupported):
                continue
            if not graph.has_range_error:
                answers.append(has_endless_run(graph))
                assert bool(examine_rest(written.load(), [holds]).warnings) == answers[-1], seed
    assert min(answers.count(True), answers.count(False)) >= 4
