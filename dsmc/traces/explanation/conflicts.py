"""The places that the steps of a run read and write, as far as a reader can see them."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

from dsmc.ir import types as t
from dsmc.ir.system import Purpose, Storage
from dsmc.traces.record.accesses import Access, Location
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.locations import locate


class Conflict(NamedTuple):
    """A location that two steps use, and whether each of them only reads it."""

    location: Location
    early_reads: bool
    late_reads: bool


class Footprints:
    """`reads` and `writes` have the locations of each step. They leave out ghosts, local names and the
    hidden state of components. A read counts only if it sees the value from before the step.
    """

    def __init__(self, trace: TraceData) -> None:
        assert trace.execution is not None
        self._trace, self._accesses = trace, trace.execution.accesses
        self._variables = {}
        for v in trace.execution.system.variables:
            is_internal = v.is_hidden or v.storage in (*HIDDEN, Storage.GHOST)
            if v.purpose is Purpose.DECLARED and not is_internal:
                self._variables[v.name] = v
        steps = trace.explained if self._accesses else ()
        reads = {step.number: self._list_reads(step.number) for step in steps}
        writes = {step.number: self._list_writes(step) for step in steps}
        self.reads = [reads.get(step.number, []) for step in trace.steps[: len(self._accesses)]]
        self.writes = [writes.get(step.number, []) for step in trace.steps[: len(self._accesses)]]

    def list_conflicts(self, early: int, late: int) -> Iterator[Conflict]:
        """Yield the conflicts of two steps: stale reads, then overwritten values, then late reads."""
        for first, second, early_reads, late_reads in (
            (self.reads, self.writes, True, False),
            (self.writes, self.writes, False, False),
            (self.writes, self.reads, False, True),
        ):
            for other, one in product(second[late], first[early]):
                if one.overlaps(other):
                    yield Conflict(other if one.contains(other) else one, early_reads, late_reads)

    def is_snapshot(self, number: int, location: Location) -> bool:
        """Does a step read a location only by copying its variable into a component's hidden state?"""
        accesses = self._accesses[number]
        return all(
            self._copies(access, source)
            for access in accesses
            for source in access.sources
            if source.overlaps(location)
        )

    def _copies(self, access: Access, source: Location) -> bool:
        assert self._trace.execution is not None
        if source.keys or not (access.target and access.target.variable):
            return False
        copy = self._trace.execution.system.variable(access.target.variable)
        of = copy.type
        for _ in access.target.keys:
            assert isinstance(of, t.Map)
            of = of.value
        return copy.is_hidden and of == self._variables[source.variable].type

    def _is_visible(self, location: Location) -> bool:
        """A node's variable has no key where the accesses of a step are only estimated."""
        variable = self._variables.get(location.variable)
        return variable is not None and (variable.owner is None or bool(location.keys))

    def _list_reads(self, number: int) -> list[Location]:
        """An update such as `x += 1` is only a write."""
        found: set[Location] = set()
        replaced: list[Location] = []
        for sources, target, replaces, *_ in self._accesses[number]:
            for one in filter(self._is_visible, sources):
                if one != target and not any(other.contains(one) for other in replaced):
                    found.add(one)
            if target and replaces:
                replaced.append(target)
        return sorted(found, key=repr)

    def _list_writes(self, step: Step) -> list[Location]:
        """The changes that bear on the property come first, and writes of an equal value last."""
        changes = sorted(step.changes, key=step.incidental.__contains__)
        found = [locate(one.place) for one in changes if one.place]
        for _, target, replaces, *_ in self._accesses[step.number]:
            if target and replaces and not any(map(target.overlaps, found)):
                found.append(target)
        return list(filter(self._is_visible, found))
