"""The places that the steps of a run read and write, as far as a reader can see them."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

from dsmc.ir import types as t
from dsmc.ir.names import split_qualified
from dsmc.ir.system import Purpose, Storage, System
from dsmc.traces.explanation.steps import is_sync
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
        """Return what a step reads before it writes there. An update such as `x += 1` is only a write."""
        assert self._trace.execution is not None
        reads: set[Location] = set()
        replaced: list[Location] = []
        for access in _drop_disk_bookkeeping(self._trace.execution.system, self._accesses[number]):
            for source in filter(self._is_visible, access.sources):
                is_own_value = any(written.contains(source) for written in replaced)
                if source != access.target and not is_own_value:
                    reads.add(source)
            if access.target and access.replaces:
                replaced.append(access.target)
        return sorted(reads, key=repr)

    def _list_writes(self, step: Step) -> list[Location]:
        """The changes that bear on the property come first, and writes of an equal value last."""
        changes = sorted(step.changes, key=step.incidental.__contains__)
        found = [locate(one.place) for one in changes if one.place]
        for _, target, replaces, *_ in self._accesses[step.number]:
            if target and replaces and not any(map(target.overlaps, found)):
                found.append(target)
        return list(filter(self._is_visible, found))


def _drop_disk_bookkeeping(system: System, accesses: list[Access]) -> list[Access]:
    """Return the accesses of a step, except those that only work out what has reached the disk.

    Lowering makes `log := []` read a `buffered` log, since some of its entries may have been written.
    """
    buffered = {v.name for v in system.variables if v.storage is Storage.BUFFERED}

    def is_on_disk(location: Location | None) -> bool:
        return location is not None and split_qualified(location.variable)[0] in buffered

    kept = []
    helper_names: set[Location] = set()
    for access in reversed(accesses):
        uses_disk = any(map(is_on_disk, (*access.sources, access.target))) and not is_sync(access)
        if uses_disk or access.target in helper_names:
            helper_names.update(source for source in access.sources if not source.variable)
        else:
            kept.append(access)
    return kept[::-1]
