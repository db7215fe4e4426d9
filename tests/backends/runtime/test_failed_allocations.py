"""If an allocation fails in a liveness check or a simulation, C reports that, and frees what it has taken."""

import ctypes

import pytest

from dsmc.backends.c.toolchain import build, selftest, tier
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.outcome import Limits, SearchConfig, Verdict
from dsmc.engine.simulate import Plan
from dsmc.engine.stop import OUT_OF_MEMORY
from dsmc.search.api import open_space
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.native import simulation
from dsmc.search.temporal.api import check_temporal
from tests.support.common import system_of

#: The allocations from number `first_failure` to `last_failure` fail.
COUNTERS = """int allocations, first_failure, last_failure, live_blocks;
static int must_fail(void) { return ++allocations >= first_failure && allocations <= last_failure; }
"""
EDITS = {
    "return malloc(bytes);": "return must_fail() ? 0 : (live_blocks++, malloc(bytes));",
    "return calloc(": "if (must_fail()) return 0; live_blocks++; return calloc(",
    "return realloc(at,": "if (must_fail()) return 0; live_blocks += !at; return realloc(at,",
    "free(at);": "live_blocks -= !!at; free(at);",
}


class Allocator:
    """Makes the allocations of a runtime fail. `source` names the function of `build` with its text."""

    def __init__(self, monkeypatch, source):
        text = COUNTERS + getattr(build, source)()
        for old, new in EDITS.items():
            assert old in text
            text = text.replace(old, new)
        monkeypatch.setattr(build, source, lambda: text)
        monkeypatch.setattr(selftest, "require_tinycc", lambda _: None)
        monkeypatch.setattr("dsmc.search.native.code.NativeCode.optimise", lambda *_, **__: None)
        self._library = tier._in_memory(text)
        self.fail(0, 0)

    def get_counter(self, name):
        return ctypes.c_int.from_address(self._library.address(name))

    def fail(self, first, last):
        self.get_counter("allocations").value = 0
        self.get_counter("first_failure").value = first
        self.get_counter("last_failure").value = last


#: The set of hashes grows twice while the initial states are stored.
MANY_STARTS = """var n: 0..1100
init { pick first in 0..1100; n := first }
action reset { n := 0 }
"""
#: The path grows, and its boxes are compacted.
LONG_RUN = """var n: 0..200
var last: seq<0..200> = []
action count when n < 200 { n += 1; last := [n] }
invariant small { n < 3 }
"""


@pytest.mark.parametrize("text", [MANY_STARTS, LONG_RUN], ids=["many starts", "long run"])
def test_a_simulation_stops(monkeypatch, text):
    allocator = Allocator(monkeypatch, "simulation_text")
    machine = PythonMachine(system_of(text))

    def simulate():
        return simulation.simulate(machine, frozenset({0}), Plan(runs=1, depth=200))

    assert simulate().runs == 1
    allocations = allocator.get_counter("allocations").value
    assert allocations > 20
    for first in range(1, allocations + 1):
        allocator.fail(first, last=1 << 30)
        assert simulate().stopped == OUT_OF_MEMORY
        assert allocator.get_counter("live_blocks").value == 0


#: Both shortcuts fail. The fair cycle appears only after the states that enable `finish` are removed.
STARVING = """var place: 0..2
var done: bool
fair action move when not done { pick other in 0..2; place := other }
strong fair action finish when place == 0 { done := true }
eventually finishes { done }
"""


def test_a_liveness_check_gives_unknown(monkeypatch):
    allocator = Allocator(monkeypatch, "search_text")
    machine = PythonMachine(system_of(STARVING))
    goal = Goal(frozenset(), exhaustive=True)

    def check(failing):
        allocator.fail(0, 0)
        with open_space(
            machine, goal, SearchConfig(1, engine="c", compiler="tcc"), Limits()
        ) as space:
            found = explore(space, goal, Limits())
            allocator.fail(failing, failing)
            (result,) = check_temporal(space, found, Limits())[1].found.values()
        assert allocator.get_counter("live_blocks").value == 0
        return result

    assert check(failing=0).verdict is Verdict.VIOLATED
    allocations = allocator.get_counter("allocations").value
    assert allocations > 50
    for failing in range(1, allocations + 1):
        result = check(failing)
        assert (result.verdict, result.note) == (Verdict.UNKNOWN, OUT_OF_MEMORY)
