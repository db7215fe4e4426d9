"""`time_passes`: deadlines that enable each other cannot stop time unnoticed."""

import gc
import re
import weakref
from random import Random

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, check_program, compile_job, load, program_of
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.smt.queries import Queries
from tests.support.common import system_of, words
from tests.support.generator.shapes.timing import write_deadline_cycles, write_quorum_cycles
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

RETRY = """role A[2] {
  timer patience: 0..1; var backoff: 0..1 = 1; var tries: 0..2; var waiting: bool
  deadline ask when not waiting and tries < 2 { waiting := true; %s }
  deadline give_up when waiting and patience == 0 { waiting := false }
}"""
KEYS = """role A { timer left: 0..1 = 1; var due: set<0..1> = {0, 1}
  deadline expire(k in 0..1) when k in due and left == 0 { due -= k; %s } }"""
NODES = """var turn: 0..1
role A[2] { timer rest: 0..1
  deadline hand_over when turn == self.index and rest == 0 { turn := 1 - turn; %s } }"""
#: `mark` is on no cycle of steps that enable each other, but the other two depend on what it writes.
FOLLOWER = """role A { timer left: 0..1 = 1; var phase: 0..2; var dirty: bool; var odd: bool
  deadline open when phase == 0 { phase := if odd then 1 else 2; dirty := true }
  deadline close when phase > 0 { phase := 0 }
  deadline mark when dirty { dirty := false; odd := not odd } }"""
#: Time waits for these handlers too, although the spec has no deadline.
QUORUMS = """network synchronous
message Ping counted
message Pong counted
role A { timer left: 0..1 = 1; var rounds: 0..2; start { send Pong to B }
  on 1 of Ping { if rounds < 2 { %s; send Pong to B } } }
role B { on 1 of Pong { send Ping to A } }"""
LOOP = "\nrole B { var n: 0..1; punctual process { sleep 1; while n < 1 { n += 1 } } }"

CYCLES = [
    RETRY % "skip",
    RETRY % "patience := backoff; backoff := 0",
    RETRY % "tries := 1 - tries",
    RETRY % "if backoff == 1 { return }; tries += 1",
    RETRY % "skip" + LOOP,
    KEYS % "due += 1 - k",
    NODES % "skip",
    FOLLOWER,
    QUORUMS % "skip",
    QUORUMS % "skip" + LOOP.replace("role B", "role C"),
]
#: The verdict is None where the code rules out a cycle.
NO_CYCLES = [
    (RETRY % "patience := 1", None),
    (RETRY % "tries += 1", None),
    (RETRY % "patience := backoff", "holds"),
    (RETRY % "patience := backoff" + LOOP, "holds"),
    (KEYS % "skip", None),
    (NODES % "rest := 1", None),
]


def assert_agrees_with_reference(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


def count_unwatched_states(job):
    program = replace(program_of(job), watches_deadlines=False)
    return check_program(job, program, Options()).statistics.states


@pytest.mark.parametrize("text", CYCLES)
def test_a_cycle_is_a_violation(checked, text):
    assert words(checked(text))["time_passes"] == "violated"
    assert_agrees_with_reference(text)


@pytest.mark.not_in_ci(but=["text2", "text4"])
@pytest.mark.parametrize(("text", "verdict"), NO_CYCLES)
def test_other_deadlines_keep_their_states(spec, text, verdict):
    (job,) = load(spec(text))
    report = check(job)
    assert words(report).get("time_passes") == verdict
    assert report.statistics.states == count_unwatched_states(job)
    assert_agrees_with_reference(text)


def test_quorum_handlers_that_end_their_exchange_let_time_pass(checked):
    text = QUORUMS % "rounds += 1"
    assert words(checked(text))["time_passes"] == "holds"
    assert_agrees_with_reference(text)


def test_saved_work_on_a_cycle_of_quorums_is_discarded(spec):
    (job,) = load(spec(QUORUMS % "skip"))
    assert "quorum-cycles" in [each.name for each in list_corrections(job, compile_job(job))]


@pytest.mark.parametrize("seed", range(4))
def test_generated_cycles_of_quorums(seed):
    assert_agrees_with_reference(write_quorum_cycles(Random(seed)))


def test_a_cycle_that_needs_a_fault_is_none(checked):
    text = RETRY % "try { set_timer: patience := 1 } catch {}" + "\nfaults { fail set_timer }"
    assert words(checked(text)).get("time_passes") != "violated"
    assert_agrees_with_reference(text)


@pytest.mark.not_in_ci(but=["2", "4", "8", "10"])
@pytest.mark.parametrize("seed", range(12))
def test_generated_cycles(seed):
    assert_agrees_with_reference(write_deadline_cycles(Random(seed)))


#: `covered` holds only because time waits for the reply, which has no delay bound.
LEASE = """const SECOND = 1
message Renewed
role Store { on start { send Renewed to Holder } }
role Holder {
  timer lease: 0..3 * SECOND = 3 * SECOND
  var waiting: bool; var renewed: bool
  deadline ask when lease <= SECOND and not renewed and not waiting { waiting := true }
  deadline give_up when waiting { waiting := false }
  on Renewed { renewed := true }
}
invariant covered { Holder.lease > 0 or Holder.renewed }"""


@pytest.mark.not_in_ci(but=["engine python"])
@pytest.mark.parametrize(
    "command",
    [
        "check -p covered",
        "check --always-reduce",
        "simulate --runs 100 --engine python",
        "check -D SECOND=1000000",
        "prove",
    ],
)
def test_a_reply_that_could_end_the_cycle_does_not_hide_it(run_dsmc, spec, command):
    word, *flags = command.split()
    result = run_dsmc(word, spec(LEASE), *flags)
    assert re.search("time_passes +violated", result.output)
    assert "D814" not in result.output
    assert result.exit_code == 1


def test_a_fixed_model_may_expect_that_time_passes(checked):
    text = RETRY % "patience := 1" + "\nmodel fixed { expect time_passes %s }"
    assert not checked(text % "holds").surprises
    with pytest.raises(Mistakes, match="no property `time_passes`"):
        checked(text % "violated")


def test_the_search_decides_if_the_solver_proves_nothing(checked, monkeypatch):
    monkeypatch.setattr(Queries, "is_possible", lambda *_: True)
    text = (NODES % "rest := 1").replace("hand_over", "pass_on")  # no other test has lowered this
    assert words(checked(text))["time_passes"] == "holds"


def test_lowering_frees_each_solver_without_a_collection(monkeypatch):
    """Each proof has a Z3 context of its own, which takes 17 MiB."""
    contexts = []
    make_queries = Queries.__init__

    def record(queries, effort):
        make_queries(queries, effort)
        contexts.append(weakref.ref(queries._solver.ctx))

    monkeypatch.setattr(Queries, "__init__", record)
    gc.disable()
    try:
        system_of(FOLLOWER + "\ninvariant anything { true }")
        assert contexts
        assert all(context() is None for context in contexts)
    finally:
        gc.enable()
