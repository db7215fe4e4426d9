"""The reference, guided: in each state only the steps that a partial order reduction chooses."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from dsmc.backends.python.machine import ByAction, Facts, PythonMachine
from dsmc.base.caching import cached_property
from dsmc.engine.liveness.formula import may_be
from dsmc.reduce.por.stubborn import Stubborn


class GuidedMachine(PythonMachine):
    """The system of a reduction, with the steps that it chooses."""

    def __init__(self, order: Stubborn) -> None:
        super().__init__(order.system)
        self.order: Stubborn = order
        kinds = [action.origin.kind for action in order.system.actions]
        self._work = sum(1 << n for n, kind in enumerate(kinds) if kind.is_work)
        self._own = sum(1 << n for n, kind in enumerate(kinds) if kind.is_own)

    @cached_property
    def _actions(self) -> list[ByAction]:
        return self.apart()

    @cached_property
    def _facts(self) -> Facts:
        return self.facts(self.order.conditions)

    def chosen(self, state: Any) -> tuple[int, int]:
        """Return the enabled steps, and those of them that are in the stubborn set.

        Where a condition is undefined, it is not known which are enabled, and all are tried.
        """
        facts = self._facts(state)
        count = range(len(self.order.conditions))
        true = [bool(facts & may_be(n, True)) for n in count]
        if any(true[n] and facts & may_be(n, False) for n in count):
            return self.order.all, self.order.all
        possible = self.order.possible(true)
        return possible, possible & self.order.chosen(true, possible)

    @cached_property
    def expand(self) -> Callable[[Any, list[Any], list[int]], tuple[int, int]]:
        """See `Machine`."""
        return self._expand_chosen

    def _expand_chosen(
        self, state: Any, successors: list[Any], violated: list[int]
    ) -> tuple[int, int]:
        possible, chosen = self.chosen(state)
        counts = self._take(chosen, state, successors, violated)
        return self._at_rest(possible & ~chosen, state, successors, violated, counts)

    def _at_rest(
        self, others: int, state: Any, successors: list[Any], violated: list[int],
        counts: tuple[int, int],
    ) -> tuple[int, int]:  # fmt: skip
        """To be at rest is to have no step at all that leads elsewhere: then the others are taken, too."""
        ends = (self.rest_deciders, self.stuck_deciders)
        stays = [all(s == state for s in successors[:count]) for count in counts]
        kinds = (self._work, self._own)
        if any(
            deciders and still and others & kind
            for deciders, still, kind in zip(ends, stays, kinds, strict=True)
        ):
            return self._take_others(others, state, successors, violated, stays)
        return counts

    def _take_others(
        self, others: int, state: Any, successors: list[Any], violated: list[int], stays: list[bool]
    ) -> tuple[int, int]:
        """What is told of the successors are two counts: all of them, where a step leads elsewhere."""
        found: list[Any] = []
        counts = self._take(others, state, found, violated)
        successors += found
        work, own = (
            0 if still and all(s == state for s in found[:count]) else len(successors)
            for still, count in zip(stays, counts, strict=True)
        )
        return work, own

    def _take(
        self, chosen: int, state: Any, successors: list[Any], violated: list[int]
    ) -> tuple[int, int]:
        work = own = 0
        for number, step in enumerate(self._actions):
            if chosen >> number & 1:
                step(state, successors, violated)
                work = len(successors) if self._work >> number & 1 else work
                own = len(successors) if self._own >> number & 1 else own
        return work, own
