"""The graph of a search's states in C, as far as it is asked for."""

from __future__ import annotations

import ctypes
from typing import Any

from dsmc.backends.c.liveness.inside import SLICE, Until, arrays, made, mark_strong
from dsmc.backends.c.search.driver import Driver
from dsmc.backends.owed import Labelled
from dsmc.engine.liveness.decide import LimitError
from dsmc.engine.liveness.graph import NOBODY, Graph
from dsmc.engine.liveness.near import starts
from dsmc.engine.machine import State
from dsmc.engine.search import memory_limit, states_limit, time_limit
from dsmc.ir.system import System
from dsmc.reduce.interface import Hints

_U64, _U32 = ctypes.c_uint64, ctypes.c_uint32
#: In C the greatest number is the label of nobody: -1.
LABEL = ctypes.c_int32
assert NOBODY == -1


class _Flags:
    """The numbers whose byte is not 0."""

    def __init__(self, flags: Any) -> None:
        self._flags = flags

    def __contains__(self, number: object) -> bool:
        return isinstance(number, int) and bool(self._flags[number])


class BuiltGraph:
    """The graph of all states, or the part of it near the start in which the steps of so many states are
    known (`most`; 0: all); `close` gives its memory back. `graph` and `reached` are what C knows it and its
    ways by. What raises `MemoryError`, says so. The graph of a reduced system (with `hints`) is complete, or
    `LimitError` is raised.
    """

    def __init__(
        self, driver: Driver, system: System, stopped: str, *, fair: bool, until: Until,
        most: int = 0, hints: Hints | None = None,
    ) -> None:  # fmt: skip
        self._plain = driver.call
        self._kind = "near" if most else "graph"
        self.graph: int | None = self._open(driver, fair, most)
        self.reached: int | None = None
        try:
            stopped = self._grow(driver, until) or stopped
            if hints and stopped:
                raise LimitError(stopped)
            is_cyclic = hints and (hints.symmetric or hints.relaxed) and self._find_cycles()
            if hints and hints.symmetric and is_cyclic:
                self._unfold(driver, until)
            if not self._plain("dsmc_graph_end", self.graph):
                raise MemoryError
            self.labelled = self._read(driver, system, stopped)
            if hints and hints.relaxed and is_cyclic and self._find_cycles():
                dropped = bytes(name in hints.relaxed for name, *_ in self.labelled.owed)
                self._plain("dsmc_relax", self.graph, dropped)
            self.reached = made(self._plain("dsmc_reached", self.graph))
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Give the memory back."""
        if self.reached:
            self._plain("dsmc_close_ways", self.reached)
        if self.graph:
            self._plain("dsmc_graph_close", self.graph)
        self.reached = self.graph = None

    def _open(self, driver: Driver, fair: bool, most: int) -> int:
        call = driver.call_with_search
        if not most:
            return made(call("dsmc_graph_open", fair))
        initial = driver.stats()[2]
        return made(call("dsmc_near_open", fair, len(starts(initial, most)), most))

    def _find_cycles(self) -> bool:
        found = self._plain("dsmc_find_cycles", self.graph)
        if found < 0:
            raise MemoryError
        return bool(found)

    def _unfold(self, driver: Driver, until: Until) -> None:
        self.graph, self._kind = made(self._plain("dsmc_unfolded_open", self.graph)), "unfolded"
        if stopped := self._grow(driver, until):
            raise LimitError(stopped)

    def _count(self) -> list[int]:
        numbers = (_U64 * 5)()
        self._plain("dsmc_graph_numbers", self.graph, numbers)
        return list(numbers)

    def _grow(self, driver: Driver, until: Until) -> str:
        """Build it, as far as time and memory go; the limit that was met, if any."""
        call, limits = driver.call_with_search, until.limits
        while not (done := call(f"dsmc_{self._kind}_go", self.graph, SLICE)):
            driver.take_what_came()
            if self._kind == "unfolded" and limits.states and self._count()[0] > limits.states:
                return states_limit(limits.states)
            if until.is_over:
                self._plain("dsmc_graph_cut", self.graph)
                late = until.is_late
                return time_limit(limits.all_seconds) if late else memory_limit(limits.memory or 0)
        if done < 0:
            raise MemoryError
        return ""

    def _read(self, driver: Driver, system: System, stopped: str) -> Labelled:
        states, steps, labels, initial, cuts_off = self._count()
        owed, strong = mark_strong(driver, system, made(self.graph), labels)
        types: tuple[Any, ...] = (
            _U64 * (states + 1), _U32 * steps, LABEL * steps, _U64 * states, _U64 * labels,
            ctypes.c_uint8 * labels, ctypes.c_uint8 * states,
        )  # fmt: skip
        first, targets, of_steps, facts, _, _, unexpanded = (
            of.from_address(place) if place else of()
            for of, place in zip(types, arrays(driver, made(self.graph)), strict=True)
        )
        graph = Graph(range(initial), first, targets, of_steps, strong, facts, _Flags(unexpanded))

        def state(node: int) -> State:
            if self._kind == "graph":
                return driver.state(driver.key_at(node))
            return driver.state(self._plain("dsmc_near_key", self.graph, node))

        return Labelled(graph, state, owed, bool(cuts_off), stopped)
