"""A fault inside a step never has to occur, whatever the code of the step."""

from random import Random

import pytest

from dsmc.checker.api import Options, check
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower import PASSES, lower, unforce_faults
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.faults import STOPPING, THROWING
from tests.support import lassos
from tests.support.common import size, words
from tests.support.generator import load_text
from tests.support.generator.shapes.throws import write_throws
from tests.support.oracle import Now, Oracle

CALLER = """var done: bool
var open: bool = {is_open}
var n: 0..1 = 0
role T {{ {head} call when not done {{ try {{ wait: {code} }} catch {{ {catch} }} }} }}
no deadlock
final {{ done }}
eventually ends {{ done }}
quiescent ended {{ done }}
reachable can_end {{ done }}
"""
LOOP = "while n < 1 { require open; n += 1; done := true }"


@pytest.mark.parametrize("fault", ["fail wait at most 1", "fail wait"])
@pytest.mark.parametrize("code", [LOOP, "if open { done := true }"])
@pytest.mark.parametrize(("is_open", "verdict"), [("false", "violated"), ("true", "holds")])
def test_a_throw_is_not_forced(checked, fault, code, is_open, verdict):
    text = CALLER.format(is_open=is_open, head="fair action", code=code, catch="done := true")
    expected = dict.fromkeys(("ends", "ended", "no_deadlock"), verdict)
    assert words(checked(text, fault)) == {**expected, "can_end": "reachable"}


@pytest.mark.parametrize("catch", ["skip", "n := 0"])
def test_a_loop_may_throw_forever(checked, catch):
    text = CALLER.format(is_open="true", head="fair action", code=LOOP, catch=catch)
    assert words(checked(text, "fail wait"))["ends"] == "violated"
    assert words(checked(text, "fail wait at most 2"))["ends"] == "holds"


@pytest.mark.parametrize("code", [LOOP, "require open"])
def test_a_throw_in_a_request_hides_no_deadlock(checked, code):
    text = CALLER.format(is_open="false", head="action", code=code, catch="done := true")
    assert words(checked(text, "fail wait at most 1"))["no_deadlock"] == "violated"


def test_one_process_throws_forever_while_another_is_blocked(checked):
    text = """var done: bool
    var n: 0..1 = 0
    role A { process { loop { try { retry: done := true } catch { skip } } } }
    role B {
      process { try { wait: atomic { while n < 1 { require done; n += 1 } } } catch { done := true } }
    }
    eventually ends { done }
    """
    assert words(checked(text, "fail retry; fail wait"))["ends"] == "violated"
    assert words(checked(text, "fail retry at most 1; fail wait"))["ends"] == "holds"


class FaultFree(Oracle):
    """Drops each path that passes a fault."""

    def step(self, statement, now):
        if not (isinstance(statement, s.Mark) and statement.kind in (*THROWING, *STOPPING)):
            yield from super().step(statement, now)


def decide_by_definition(system):
    """The verdicts of a system whose actions are not split: only fault-free runs enable a step."""
    graph, free = lassos.slow(system), FaultFree(system)
    moving = []
    for number, state in enumerate(graph.states):
        kinds, graph.possible[number] = set(), set()
        for action in system.actions:
            for instance in free.instances(action, Now(free.thaw(state), {})):
                owed = (action.owed or action.name, *(instance.names[k] for k in action.key))
                is_fair = action.fairness is not y.Fairness.NONE
                ends, free_ends = (
                    [free.freeze(end.state) for end in oracle.run(action.body, instance)]
                    for oracle in (graph.oracle, free)
                )
                if set(free_ends) - {state}:
                    kinds.add(action.origin.kind)
                    graph.possible[number] |= {owed} if is_fair else set()
                if is_fair and ends.count(state) > free_ends.count(state):  # a throw is a step
                    graph.edges.add((number, number, owed))
        moving.append(kinds)

    def is_violated(prop):
        if isinstance(prop, y.Temporal):
            return lassos.violated(graph, prop)
        is_deadlock = isinstance(prop, y.NoDeadlock)
        return any(
            not any(kind.is_own if is_deadlock else kind.is_work for kind in kinds)
            and not graph.true(prop.final if is_deadlock else prop.expr, number, undefined=False)
            for number, kinds in enumerate(moving)
        )

    decided = (p for p in system.properties if isinstance(p, (y.Temporal, *y.AT_REST)))
    return {prop.name: "violated" if is_violated(prop) else "holds" for prop in decided}


PROPERTIES = """no deadlock
final { Client.1.done }
quiescent ended { Client.1.done }
quiescent touched { Client.1.done or Client.1.tries > 0 or not Store.1.up }
eventually ends { Client.1.done }
eventually moves { Client.1.done or Client.1.tries > 0 or not Store.1.up }
always eventually opens { Client.1.open or Client.1.done }
"""


@pytest.mark.not_in_ci(but=["5", "13", "17", "22"])
@pytest.mark.parametrize("seed", range(24))
def test_agrees_with_the_definition(seed):
    job = load_text(write_throws(Random(seed)) + PROPERTIES)
    unsplit = lower(program_of(job), tuple(one for one in PASSES if one is not unforce_faults))
    options = Options(to_the_end=True, minimise=False)
    assert words(check(job, options)) == decide_by_definition(unsplit)


@pytest.mark.parametrize("fault", ["fail wait at most 1", "fail wait"])
def test_splitting_adds_no_transition(checked, fault):
    text = CALLER.format(is_open="true", head="fair action", code=LOOP, catch="done := true")
    assert size(checked(text, fault)) == (3, 2)
