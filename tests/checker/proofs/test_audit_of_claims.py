"""The audit refutes false claims of the solver on random states, whether or not a property is violated."""

from pathlib import Path

import pytest

from dsmc.checker.api import Options, check, compile_job, load
from dsmc.checker.audit.claims import refute_claims
from dsmc.checker.plan.requests import AuditRequest
from dsmc.checker.run.incidents import STRICT
from dsmc.checker.run.proved import PendingClaims
from dsmc.engine.doubts import ReductionError
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.reduce.interface import Goal
from dsmc.reduce.passes import reduce_system
from dsmc.reduce.plan import Reductions, at_once
from dsmc.smt import claims as c
from dsmc.smt import havoc as smt_havoc
from dsmc.smt.abstraction import Prover
from dsmc.smt.workspace import new_workspace
from tests.support.common import system_of, words

CASES = Path(__file__).parents[2] / "data" / "unencoded"
LONG = 100_000
STEPS = """spec steps
var a: 0..3 = 0
var b: 0..3 = 0
var limit: 0..3 = 2
var log: seq<0..3> = []
fair action up when a < limit { a += 1 }
fair action copy when b < 3 { b := a; assert b != 2 }
fair action overflow when a == 2 { b := b + 2 }
fair action idle when b == 1 { b := 1 }
invariant low { a < 2 }
quiescent done { a == 2 }
"""
VOTES = """spec votes
message Vote
role Voter[3] { on start { send Vote to Leader.1 } }
role Leader {
  var votes: set<Voter> = {}
  var jobs: bag<bool, 2> = []
  var done: bool = false
  on Vote from v when jobs.len == 0 { votes += v }
  action accept_job when jobs.len < 2 { jobs += true }
  action commit when votes == Voter and jobs.len < 2 { done := true }
}
invariant agreed { not Leader.1.done or Leader.1.jobs.len <= 2 }
"""


@pytest.fixture(autouse=True)
def _no_earlier_answers():
    with new_workspace():
        yield


@pytest.fixture
def reused_values(monkeypatch):
    """Plants a past fault: a condition keeps its value in a state whose encoded part is unchanged."""
    encode, known = Prover._encode, {}

    def reuse(prover, e, state, names=None):
        return known.setdefault((prover, e, id(state), id(names)), encode(prover, e, state, names))

    monkeypatch.setattr(Prover, "_encode", reuse)


@pytest.fixture
def loops_tested_once(monkeypatch):
    """Plants a past fault: the condition of a `while` is examined only on entry."""

    def havoc(steps, statement, way):
        ways = smt_havoc.HavocSteps._havoc(steps, statement, way)
        steps._reached += ((part, ways[0]) for part in list(s.walk((statement,)))[1:])
        return ways

    monkeypatch.setattr(smt_havoc.RecordingSteps, "_havoc", havoc)


def collect(analyse):
    found = []
    with c.collect_proved(found.append):
        analyse()
    return found


def list_static_claims(system):
    names = frozenset(prop.name for prop in system.properties)
    goal = Goal(names, frozenset(), at_once(Reductions()))
    return collect(lambda: reduce_system(system, goal))


@pytest.mark.not_in_ci("byzantine_kept_sequence", "loop_bound_blanked", "loop_bound_forgotten")
@pytest.mark.parametrize("case", sorted(path.stem for path in CASES.glob("*.dsm")))
def test_claims_about_unencoded_code_are_refuted_only_if_a_fault_is_planted(case, request):
    system = compile_job(load(CASES / f"{case}.dsm")[0])
    assert refute_claims(list_static_claims(system), LONG).refuted is None
    request.getfixturevalue("loops_tested_once" if case.startswith("loop") else "reused_values")
    with new_workspace():
        assert refute_claims(list_static_claims(system), 5 * LONG).refuted is not None


def test_a_check_in_which_everything_holds_notices_a_false_claim(spec, reused_values, monkeypatch):
    (job,) = load(spec(VOTES))
    options = Options(engine="python", reductions=at_once(Reductions()))
    with pytest.raises(ReductionError, match="a random state refutes what the solver proved"):
        check(job, options)
    monkeypatch.delenv(STRICT)
    report = check(job, options)
    assert words(report) == {"agreed": "holds"}
    assert "quorum transitions" in next(w.message for w in report.warnings if w.code == "D820")


def test_a_refuted_claim_fails_every_later_audit(monkeypatch):
    pending, request = PendingClaims(), AuditRequest(frozenset(), ("quorums",), 0, (), 1, False)
    false = c.Proved(c.Always(c.Evaluates(x.FALSE)), system_of(STEPS))
    for seed in range(2):
        with pending.collect():
            c.report_proved(false)
        with pytest.raises(ReductionError, match="a random state refutes"):
            pending.audit(request, seed)
        monkeypatch.setattr("dsmc.checker.audit.claims._refutes", lambda *_: False)


def test_each_query_of_the_prover_reports_what_it_proves():
    system = system_of(STEPS)
    low, step = system.properties[0].expr, (s.Require(x.TRUE),)
    arguments = {
        "proves": (x.TRUE,),
        "refutes": (x.FALSE,),
        "proves_defined": (low,),
        "proves_after": (low, [step], low),
        "proves_stable": (low, [step]),
        "proves_within": (step, [(step[0], x.TRUE)]),
        "proves_equivalent": (step, step),
        "stable_region": (low, [low], [step]),
    }
    methods = {name for name in vars(Prover) if not name.startswith("_")}
    assert arguments.keys() == methods - {"close"}  # the only one that is no query
    for name, given in [*arguments.items()] * 2:  # the second answer is cached
        proved = collect(lambda: getattr(Prover(system), name)(*given))  # noqa: B023
        assert proved, name
        assert refute_claims(proved, 1_000).refuted is None


def test_rare_premises_are_met():
    system = system_of("""spec rare
var key: 0..1000000 = 0
var log: seq<0..9> = []
var seen: set<0..99999> = {}
var open: bool = false
action unlock when key == 765432 and log == [3, 1, 4, 1, 5] and 4242 in seen { open := true }
invariant closed { not open }
""")
    closed, action = c.Evaluates(system.properties[0].expr), system.actions[0]
    claim = c.After(closed, ((s.Require(action.guard), *action.body),), closed)
    assert refute_claims([c.Proved(claim, system)], 5_000).refuted == 0


def test_trials_are_repeatable_and_follow_the_effort():
    proved = list_static_claims(system_of(VOTES))
    least, short, again, long = (refute_claims(proved, n) for n in (0, 5_000, 5_000, 20_000))
    assert short == again
    assert len(proved) == least.trials < short.trials < long.trials


def test_a_step_that_never_ends_is_abandoned():
    system = system_of("var n: 0..1 = 0\naction spin { while true { n := 1 - n } }")
    claim = c.After(c.Evaluates(x.TRUE), (system.actions[0].body,), c.Evaluates(x.FALSE))
    assert refute_claims([c.Proved(claim, system)], 1).refuted is None
