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

    @property
    def is_overwrite(self) -> bool:
        """Whether both steps write the location."""
        return not (self.early_reads or self.late_reads)


class Footprints:
    """The locations that each step of a run `reads` and `writes`, by its number.

    Ghosts, local names and the hidden state of components are left out.
    """

    def __init__(self, trace: TraceData) -> None:
        assert trace.execution is not None
        self._system = trace.execution.system
        self._accesses = trace.execution.accesses
        self._variables = {}
        for variable in self._system.variables:
            is_internal = variable.is_hidden or variable.storage in (*HIDDEN, Storage.GHOST)
            if variable.purpose is Purpose.DECLARED and not is_internal:
                self._variables[variable.name] = variable

        explained = trace.explained if self._accesses else ()
        reads = {step.number: self._list_reads(step.number) for step in explained}
        writes = {step.number: self._list_writes(step) for step in explained}
        # The ticks of a stretch share one footprint, and a routine step has none.
        steps = trace.steps[: len(self._accesses)]
        self.reads = [reads.get(step.number, []) for step in steps]
        self.writes = [writes.get(step.number, []) for step in steps]

    def list_conflicts(self, early: int, late: int) -> Iterator[Conflict]:
        """Yield the conflicts of two steps: stale reads, then overwritten values, then late reads."""
        for location in _intersect(self.reads[early], self.writes[late]):
            yield Conflict(location, early_reads=True, late_reads=False)
        for location in _intersect(self.writes[early], self.writes[late]):
            yield Conflict(location, early_reads=False, late_reads=False)
        for location in _intersect(self.writes[early], self.reads[late]):
            yield Conflict(location, early_reads=False, late_reads=True)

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
        """Does an access store a whole variable in a hidden one?"""
        if source.keys or not (access.target and access.target.variable):
            return False
        copy = self._system.variable(access.target.variable)
        entry_type = copy.type
        for _ in access.target.keys:
            assert isinstance(entry_type, t.Map)
            entry_type = entry_type.value
        return copy.is_hidden and entry_type == self._variables[source.variable].type

    def _is_visible(self, location: Location) -> bool:
        """Can a trace name a location? Where accesses are only estimated, they do not name the node."""
        variable = self._variables.get(location.variable)
        return variable is not None and (variable.owner is None or bool(location.keys))

    def _list_reads(self, number: int) -> list[Location]:
        """Return what a step reads before it writes there. An update such as `x += 1` is only a write."""
        reads: set[Location] = set()
        replaced: list[Location] = []
        for access in _drop_disk_bookkeeping(self._system, self._accesses[number]):
            for source in filter(self._is_visible, access.sources):
                is_own_value = any(written.contains(source) for written in replaced)
                if source != access.target and not is_own_value:
                    reads.add(source)
            if access.target and access.replaces:
                replaced.append(access.target)
        return sorted(reads, key=repr)

    def _list_writes(self, step: Step) -> list[Location]:
        """Return what a step writes: first what bears on the property, and last what keeps its value."""
        changes = sorted(step.changes, key=lambda change: change in step.incidental)
        writes = [locate(change.place) for change in changes if change.place]
        for access in self._accesses[step.number]:
            target = access.target
            if target and access.replaces and not any(map(target.overlaps, writes)):
                writes.append(target)
        return list(filter(self._is_visible, writes))


def _intersect(early: list[Location], late: list[Location]) -> Iterator[Location]:
    """Yield the smaller of each two locations that overlap."""
    for second, first in product(late, early):
        if first.contains(second):
            yield second
        elif second.contains(first):
            yield first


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
