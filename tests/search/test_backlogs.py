"""A backlog is finite: the rule removes spurious cycles of the abstraction, and no real ones.

The abstraction is checked alone, because the exact search before it would find these bugs first.
"""

import random

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check_variant, load
from dsmc.checker.plan.variants import PlannedVariant
from dsmc.checker.plan.variants.approximations import Approximation, Approximations, with_copies
from dsmc.engine.liveness.properties import list_temporal
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.frontend.lower import lower
from dsmc.frontend.variants import derive
from dsmc.reduce.interface import Hints
from dsmc.reduce.plan import Reductions
from dsmc.search.api import open_space
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.temporal.api import check_temporal, check_temporal_in_python
from dsmc.traces.runs.validate import validate
from tests.support import backlogs
from tests.support.common import TooLarge
from tests.support.generator.shapes.retries import write_retries_with_goal
from tests.support.liveness_c import assert_c_agrees, in_c

UPLOAD = """message Chunk(n: 1..2)
message Ack(n: 1..2)
role C {
  var acked: 0..2 = 0
  timeout resend when acked < 2 { send Chunk(acked + 1) to S }
  on Ack(n) { acked := max(acked, n) }
}
role S { on Chunk(n) { reply Ack(n) } }
eventually p { forall c in C: c.acked == 2 }
"""
#: `Stop` arrives unless `Noise` on the same link starves it.
NOISE = """message Noise(n: bool)
message Stop
role A {{ start {{ send Stop to B.1; send Noise(true) to B.1 }}; {code} }}
role B[2] {{
  var stopped: bool
  var lamp: bool
  on Noise(_) {{ lamp := not lamp }}
  on Stop {{ stopped := true }}
}}
eventually p {{ B.1.stopped }}
"""
#: The lamp blinks for as long as `Ack` keeps arriving.
KEEPS_GOING = """network fifo
message Ack
role S { start { send Ack to C }; CODE }
role C { var lamp: bool; on Ack { lamp := not lamp } }
ltl p { eventually always C.lamp or eventually always not C.lamp }
"""


CORRECT = {
    "stale content": UPLOAD,
    "budgeted losses": UPLOAD + "faults { lose at most 2 }",
    "automaton": UPLOAD.replace("eventually p {", "ltl p { C.acked < 2 until"),
    "other receiver": NOISE.format(code="timeout t { send Noise(true) to B.2 }"),
    "boxed content": UPLOAD.replace("Chunk(n: 1..2)", "Chunk(n: seq<1..2>)")
    .replace("Chunk(acked + 1)", "Chunk([acked + 1])")
    .replace("reply Ack(n)", "reply Ack(n[0])"),
    "queue": KEEPS_GOING.replace("CODE", ""),
    "head of a queue": "network fifo\n"
    + NOISE.format(code="timeout t { send Noise(true) to B.1 }").replace(
        "send Stop to B.1; send Noise(true) to B.1", "send Noise(true) to B.1; send Stop to B.1"
    ),
}
#: Each `Job` of a pair goes to another thread, and the first is never the last copy.
PAIRS = """message Job(n: seq<bool>)
message Stop
var turn: 0..2 = 0
role A {
  start { send Stop to B }
  timeout t when turn == 0 { send Job([true]) to B; send Job([true]) to B; turn := 1 }
}
role B {
  var stopped: bool
  on Job(_) when turn == 1 { turn := 2 }
  on Stop { stopped := true }
  process { loop { receive { Job(_) when turn == 2 { turn := 0 } } } }
}
final { true }
eventually p { B.stopped }
"""
#: The timeout may send forever, although no state changes and nothing is delivered.
INSISTS = """message Ping
role A { var quit: bool; timeout t { either { send Ping to B } or { quit := true } } }
role B {}
eventually p { A.quit }
"""
#: Each pair of `Job` is sent behind two other messages, and the next round needs both copies.
ROUNDS = """network fifo
message Job
message Mark(n: bool)
var left: 0..3 = 0
role A {
  timeout t when left == 0 {
    send Mark(false) to B; send Mark(true) to B; send Job to B; send Job to B; left := 3
  }
}
role B { on Mark(n) { if n { left := 2 } }; on Job when left in {1, 2} { left -= 1 } }
eventually always p { left > 0 }
"""
BROKEN = {
    "later entries": ROUNDS,
    "endless noise": NOISE.format(code="timeout t { broadcast Noise(true) to B }"),
    "declared duplicates": UPLOAD + "faults { duplicate Chunk }",
    "unlimited losses": UPLOAD + "faults { lose Chunk at most 1; lose Ack }",
    "beside a backlog": INSISTS + "faults { lose at most 1 }",
    "pairs": PAIRS,
    "last of several sends": PAIRS.replace("{ send Job", "{ send Stop to B; send Job"),
    "merged sends": INSISTS,
    "queue": KEEPS_GOING.replace("CODE", "timeout t { send Ack to C }"),
}


def merge_all(program):
    return with_copies(program, program.message_numbers)


def build_abstraction(path):
    """Return the system in which all messages are merged, and budgets of losses are removed."""
    exact = derive(*load(path))
    approximations = Approximations(PlannedVariant(exact.program), exact.system)
    kinds = frozenset(exact.program.message_numbers)
    variant = approximations.build(Approximation.ANY_LOSSES, kinds) or approximations.build(
        Approximation.MERGED, kinds
    )
    return lower(variant.program)


def decide(system, engine, threads=1):
    if engine == "c":
        checked = in_c(system, threads=threads, most=50_000)
    else:
        checked = check_temporal_in_python(PythonMachine(system))
    ((number, result),) = checked.found.items()
    if result.run:
        validate(PythonMachine(system), number, result.run)
    return result.verdict.value


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("name", CORRECT)
def test_a_spurious_cycle_is_removed(spec, name, engine):
    system = build_abstraction(spec(CORRECT[name]))
    assert decide(system, engine) == "holds"
    assert decide(replace(system, has_backlogs=False), "python") == "violated"


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("name", BROKEN)
def test_a_real_cycle_stays(spec, name, engine):
    assert decide(build_abstraction(spec(BROKEN[name])), engine) == "violated"


@pytest.mark.parametrize("engine", ["python", "c"])
def test_a_write_of_unknown_form_feeds_every_backlog(spec, monkeypatch, engine):
    system = build_abstraction(spec(PAIRS))
    monkeypatch.setattr("dsmc.backends.flows.classify_write", lambda *_: None)
    monkeypatch.setattr("dsmc.backends.flows.is_merge", lambda _: False)
    assert decide(replace(system, name="unknown_writes"), engine) == "violated"


def test_a_waived_constraint_still_feeds(spec):
    system = build_abstraction(spec(PAIRS))
    sending = frozenset(a.owed or a.name for a in system.actions if a.origin.role == "A")
    goal = Goal(frozenset(), exhaustive=True)
    with open_space(PythonMachine(system), goal, SearchConfig(1), Limits()) as space:
        found = explore(space, goal, Limits())
        _, checked = check_temporal(space, found, Limits(), hints=Hints(relaxed=sending))
    assert [result.verdict.value for result in checked.found.values()] == ["violated"]


def check_reduced(path):
    options = Options(engine="c", threads=1, hunt=False, reductions=Reductions(after=0))
    return check_variant(derive(*load(path), properties=["p"], rewrite=merge_all), options)


def test_a_run_of_merged_sends_does_not_end(spec):
    text = INSISTS.replace("timeout t {", "timeout t when not quit {")
    assert check_reduced(spec(text)).result("p").word == "violated"


def test_a_throw_still_counts_as_a_step(spec):
    text = """message Ping
    role A {
      var n: 0..1
      start { send Ping to A }
      timeout t when n == 0 { try { call: n += 1 } catch { skip } }
    }
    faults { fail call }
    eventually p { A.n == 1 }
    """
    merged = derive(*load(spec(text)), rewrite=merge_all)
    assert check_variant(merged, Options(engine="python")).result("p").word == "violated"


def test_next_counts_a_merged_send(spec):
    text = INSISTS.replace("eventually p {", "ltl p { (next next next not A.quit) or next next")
    assert check_reduced(spec(text)).result("p").word == "violated"


@pytest.mark.parametrize(("chatter", "word"), [("false", "holds"), ("true", "violated")])
def test_symmetric_nodes_have_their_own_backlogs(spec, chatter, word):
    nag = f"timeout nag when {chatter} {{ send Chunk(1) to S }}"
    text = UPLOAD.replace("role C {", f"var last: bool\nrole C[2] {{ {nag}")
    text = text.replace("reply Ack(n)", "last := not last; if last or n > 0 { reply Ack(n) }")
    report = check_reduced(spec(text))
    assert any("symmetry" in attempt.prepared for attempt in report.attempts)
    assert report.result("p").word == word


@pytest.mark.parametrize(("faults", "word"), [("lose at most 1", "holds"), ("lose", "violated")])
def test_threads_label_the_edges(spec, second_worker, faults, word):
    second_worker.is_miniature = True
    text = UPLOAD.replace("role C", "role C[2]") + f"faults {{ {faults} }}"
    assert decide(build_abstraction(spec(text)), "c", threads=3) == word


def compare_with_brute_force(path):
    """Compare the engines with each other and with the oracle. Return the verdict, if it is small."""
    exact = derive(*load(path))
    ((_, prop),) = list_temporal(exact.system)
    coarse = build_abstraction(path)
    if not assert_c_agrees(coarse):
        return None
    word = decide(coarse, "c")
    if word == "holds":
        assert not backlogs.is_violated(backlogs.build_lower(exact.system, 300), prop.formula)
    elif not any(fault.name == "lose" for fault in exact.program.faults):
        try:
            assert backlogs.is_violated(backlogs.build_upper(exact.system, 1_000), prop.formula)
        except TooLarge:
            return None
    return word


def test_generated_retries_agree_with_brute_force(spec):
    texts = (write_retries_with_goal(random.Random(seed)) for seed in range(12))
    assert {"holds", "violated"} <= {compare_with_brute_force(spec(text)) for text in texts}
