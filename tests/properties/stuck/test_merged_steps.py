"""Merging local steps makes the graph for `never stuck` smaller, and changes no verdict."""

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job
from dsmc.checker.strategies.stuck.search import LABEL
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from tests.support import generator
from tests.support.common import ROOT
from tests.support.laws import merged_work
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial

PLAIN = Options(threads=1, engine="python", reductions=NO_REDUCTIONS)
#: With these, nothing but the reduced graph can complete a proof.
MERGING = replace(PLAIN, reductions=Reductions(after=0, quiescence=False, subsystems=False))
ONLY_MERGING = replace(PLAIN, reductions=replace(NO_REDUCTIONS, local_steps=True, after=0))

#: It keeps a system from coming to rest, so that only the graph can find a stuck state.
HEARTBEAT = "role Heart { var lit: bool; timeout beat { lit := not lit } }\n"
CALL = (
    HEARTBEAT
    + """message Ask
message Answer
role Client { var done: bool
  process { pick twice in bool; send Ask to Server; receive { Answer { skip } }; done := true } }
role Server { on Ask { reply Answer } }
never stuck p { Client.done }
"""
)
#: Only a crash between the two writes makes the condition true.
TORN = """message Ask
message Answer
role Client { process { loop { pick twice in bool; send Ask to Server; receive { Answer { skip } } } } }
role Server { stable torn: bool
  on Ask { torn := true; reply Answer; torn := false } }
faults { restart Server }
never stuck p { Server.torn }
"""
#: Only a statement that fails makes the condition true.
FAILING = """role A { var done: bool; var flag: bool
  process { loop { pick twice in bool; try { write: flag := false } catch { done := true } } } }
faults { fail write }
never stuck p { A.done }
"""
BLINKER = """role A { var lit: bool
  process { loop { pick twice in bool; pick thrice in bool; lit := true; lit := false } } }
never stuck p { A.lit }
"""
#: A worker that draws 0 waits forever. The others take turns at a lock.
WORKERS = (
    HEARTBEAT
    + """var is_locked: bool
role Worker[2] { var inside: bool
  process { loop {
    pick ticket in LEAST..1
    var copy: 0..1 = ticket
    atomic { await copy == 1 and not is_locked; is_locked := true; inside := true }
    atomic { is_locked := false; inside := false } } }
  never stuck p { inside } }
"""
)
#: A crash between two merged steps ends the process for good.
CRASH = (
    HEARTBEAT
    + """role A { stable done: bool
  process { pick first in bool; var second: bool = not first; done := true } }
faults { crash A }
never stuck p { A.done }
"""
)
#: One choice leads into a loop of private steps, which becomes a single step that changes nothing.
LOCAL_LOOP = """role A { var done: bool
  process {
    pick spins in bool
    var lit: bool = false
    while spins { lit := true; lit := false }
    done := true } }
never stuck p { A.done }
"""
#: After merging, its loop is a single step that changes nothing.
SPINNER = """var n: 0..2
role A { process { loop { pick twice in bool; let copy = twice } } }
role B { timeout count when n < 2 { n += 1 } }
"""
#: The reader's invocation could wait for its next step, but the history would then differ.
OPERATIONS = """history h: register<0..1> = 0
var cell: 0..1
role Writer { process { pick value in 1..1; begin h.write(value); cell := value; end h.write } }
role Reader { process { begin h.read; let seen = cell; end h.read -> seen } }
guarantee linearizable(h)
never stuck p { cell == 1 }
"""
CASES = {
    "call": (CALL, "holds"),
    "lost request": (CALL + "faults { lose Ask }", "violated"),
    "lost reply": (CALL + "faults { lose Answer }", "violated"),
    "fault as a way out": (FAILING, "violated"),
    "interrupted handler": (TORN, "violated"),
    "brief success": (BLINKER, "holds"),
    "each node": (WORKERS.replace("LEAST", "1"), "holds"),
    "one node blocks": (WORKERS.replace("LEAST", "0"), "violated"),
    "crash in between": (CRASH, "violated"),
    "local loop": (LOCAL_LOOP, "violated"),
    "operations": (OPERATIONS, "holds"),
}


@pytest.fixture
def run(spec):
    def check_text(text, options):
        (job,) = load(spec(text))
        return check(job, options, on_smaller=None)

    return check_text


def get_result(report, name="p"):
    return next(result for result in report.results if result.name == name)


def list_merged_graphs(report):
    graphs = (entry.statistics for entry in report.attempts if entry.variant == LABEL)
    return [graph for graph in graphs if graph and "local steps merged" in str(graph.reductions)]


@pytest.mark.parametrize("name", CASES)
def test_the_graphs_have_the_same_ways_out(spec, name):
    system = compile_job(*load(spec(CASES[name][0])))
    goal = next(prop for prop in system.properties if prop.name == "p")
    outcomes = list(merged_work.compare_graphs(system, goal))
    assert outcomes
    assert [outcome.differences for outcome in outcomes if not outcome.agrees] == []


@pytest.mark.not_in_ci(but=["each node", "fault as a way out"])
@pytest.mark.parametrize("name", CASES)
def test_the_merged_graph_gives_the_verdict(run, name):
    text, verdict = CASES[name]
    report = run(text, MERGING)
    assert get_result(report).word == get_result(run(text, PLAIN)).word == verdict
    assert list_merged_graphs(report)
    assert not report.warnings


def test_a_loop_at_the_bound_stays_undecided(run):
    text = SPINNER + "never stuck p { n == 2 }\nmodel bounded { explore while n == 0 }"
    report = run(text, ONLY_MERGING)
    assert get_result(report).word == "unknown"
    assert not list_merged_graphs(report)


def test_the_stricter_reading_still_sees_a_local_loop(run):
    text = SPINNER + "quiescent p { n < 2 }"
    report = run(text, ONLY_MERGING)
    assert not list_merged_graphs(report)
    assert report.result("p_never_stuck").word == "violated"


def test_an_expected_length_keeps_the_steps_single(run):
    steps = len(get_result(run(LOCAL_LOOP, PLAIN)).trace.steps) - 1
    report = run(LOCAL_LOOP + f"model m {{ expect p violated in {steps} steps }}", MERGING)
    assert not report.surprises
    assert not list_merged_graphs(report)


def test_a_path_that_does_not_lift_is_sought_again_in_single_steps(run, monkeypatch):
    monkeypatch.setattr("dsmc.traces.lifting.expand.Expansion.expand_path", lambda *_: None)
    report = run(LOCAL_LOOP, MERGING)
    assert list_merged_graphs(report)
    assert get_result(report).word == "violated"


def test_a_join_needs_no_more_states_than_at_rest():
    (job,) = load(ROOT / "bench/mechanisms/side_work/join.dsm")
    report = check(job, Options(threads=1, limits=Limits(states=120_000)), on_smaller=None)
    assert get_result(report, "ends").word == "holds"
    assert [graph.states for graph in list_merged_graphs(report)] == [report.statistics.states]


@pytest.mark.not_in_ci("requests", "sessions")
@pytest.mark.parametrize("shape", ["requests", "crashing calls", "sessions"])
def test_generated_specs_exercise_the_merging(shape):
    outcomes = []
    for seed in range(2):
        drawn = Spec(shape, generator.generate(seed, [shape]).text)
        outcomes += run_trial(drawn, [LAWS["merged-work"]], seed).outcomes.get("merged-work", [])
    assert not [outcome for outcome in outcomes if outcome.differences]
    assert any(outcome.agrees for outcome in outcomes)
