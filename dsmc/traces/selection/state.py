"""Selects the state that each step shows: its changes and reads that are in the slice."""

from __future__ import annotations

from collections.abc import Iterator
from math import inf

from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.ir import system as y
from dsmc.ir.faults import BYZANTINE
from dsmc.traces.explanation.overwrites import Overwrites
from dsmc.traces.explanation.relevance import Criterion
from dsmc.traces.explanation.steps import has_effects
from dsmc.traces.record.accesses import Location, list_reads
from dsmc.traces.record.components import is_deferral
from dsmc.traces.record.data import AnyTrace, Change, Execution, Step, TraceData
from dsmc.traces.record.graph import UNRELATED
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.timers import counts_down, is_tick
from dsmc.traces.selection.deciding import DecidingWrites
from dsmc.traces.selection.labels import list_arrivals
from dsmc.traces.selection.reads import Reads, locate_change

_DURABLE = (y.Storage.STABLE, y.Storage.BUFFERED)


def select_state(trace: AnyTrace, criterion: Criterion) -> AnyTrace:
    """Return the trace with the fields of each step that say how it bears on the property.

    These are `incidental`, `reads`, `recovered`, `cited`, `deciding`, `silent`, `is_merged` and `distance`.
    """
    run = trace.execution
    assert run is not None
    if criterion.is_sliced:
        changes = _Changes(trace, criterion)
        trace = trace.with_steps(map(changes.select, reversed(trace.explained)))
        trace = replace(trace, unrelated=tuple(_list_unrelated_messages(trace, criterion)))

    arrivals = {tag.step: tag for tag in list_arrivals(trace, run.system, criterion.prop)}
    named = set(arrivals)
    if trace.stays and not trace.witness:
        named.add(trace.length)  # the heading says that nothing happens after this step

    steps = []
    for step in trace.explained[1:]:
        is_merged = step.is_merged or _joins_next_tick(trace, run, step)
        is_silent = is_merged or (step.number not in named and _is_bookkeeping(run, step))
        is_time = counts_down(run.steps[step.number - 1])
        distance = 0 if is_time else run.get_graph().step_distances[step.number]
        steps.append(replace(step, silent=is_silent, is_merged=is_merged, distance=distance))
    return replace(trace.with_steps(steps), tags=(*trace.tags, *arrivals.values()))


def _list_unrelated_messages(trace: TraceData, criterion: Criterion) -> Iterator[int]:
    """Yield the messages that Byzantine nodes drop, and those in flight that the property cannot see."""
    assert trace.execution is not None
    reads_network = not criterion.watched.isdisjoint(trace.execution.system.channels)
    shows_flight = trace.decisive is None or trace.is_good or reads_network
    liars = {lane for step in trace.steps if step.fault == BYZANTINE for lane in step.crashed}
    for message in trace.messages:
        is_ignored = message.fate == "dropped" and message.receiver in liars
        is_shown = shows_flight or message.number in trace.carriers
        if is_ignored or (message.ended is None and not is_shown):
            yield message.number


def _joins_next_tick(trace: TraceData, run: Execution, step: Step) -> bool:
    if step.number in (trace.length, trace.loop):
        return False
    following = trace.steps[step.number + 1]
    if following.is_routine or following.lane != step.lane:
        return False
    pair = (step, following)
    return all(is_tick(run.steps[tick.number - 1]) and not has_effects(tick) for tick in pair)


def _is_bookkeeping(run: Execution, step: Step) -> bool:
    """Does a step only move its thread on, or change only state outside the slice?"""
    origin = run.steps[step.number - 1].action.origin
    is_statement = step.thread is not None and origin.kind is y.Kind.STEP and not origin.labels
    if step.abstract is not None and (step.abstract.actions or not is_statement):
        return False
    if has_effects(step) or _defers_needed_write(run, step):
        return False
    if any(is_statement or read.owner is None for read in step.reads):
        return False
    if any(change.was and change not in step.incidental for change in step.changes):
        return False
    is_incidental = bool(step.incidental) and len(step.incidental) == len(step.changes)
    return is_statement or (is_incidental and origin.kind is not y.Kind.RECOVERY)


def _defers_needed_write(run: Execution, step: Step) -> bool:
    """Does a step put a write into the hidden log of a component, from where it reaches the violation?"""
    if not any(map(is_deferral, step.operations)):
        return False
    logs = {v.name for v in run.system.variables if v.is_hidden and not v.owner}
    for access in run.get_graph().accesses[step.number]:
        if access.target and access.target.variable in logs and access.distance < UNRELATED:
            return True
    return False


class _Changes:
    """Selects among the changes of steps. They must come last first, to cite only final values."""

    def __init__(self, trace: TraceData, criterion: Criterion) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._criterion = criterion
        self._system = trace.execution.system
        self._graph = trace.execution.get_graph()
        self._overwrites = Overwrites(trace, trace.execution.accesses)
        self._deciding = DecidingWrites(trace, criterion)
        self._reads = Reads(trace, criterion)
        self._locals = {v.name for v in self._system.variables if v.storage is y.Storage.LOCAL}

        #: The locations that the witness reads, and the changes already cited for them.
        self._witness: set[Location] = set()
        self._cited: set[tuple[int | None, str]] = set()
        if isinstance(criterion.prop, y.Invariant | y.Quiescent) and trace.witness:
            world = make_world(self._system, trace.states[-1])
            self._witness = list_reads(criterion.prop.expr, world, {})

    def select(self, step: Step) -> Step:
        """Return a step with its changes classified, and with the reads that it shows."""
        changes = [change for change in step.changes if not self._overwrites.is_own(step, change)]
        changes += self._overwrites.list_unchanged(step, self._criterion.watched)
        deciding = [change for change in changes if self._is_deciding(step, change)]
        step = replace(step, changes=tuple(changes), deciding=tuple(deciding))
        step = replace(
            step,
            recovered=tuple(self._list_recovered(step)),
            cited=tuple(self._list_cited(step)),
            incidental=() if step.fault else tuple(self._list_incidental(step)),
        )
        return replace(step, reads=tuple(self._reads.select(step)))

    def _is_deciding(self, step: Step, change: Change) -> bool:
        location = locate_change(self._system, change)
        if location is None or change.was == change.now:
            return False
        return self._deciding.includes(step, location)

    def _list_incidental(self, step: Step) -> Iterator[Change]:
        """Yield the changes outside the slice."""
        accesses = self._graph.accesses[step.number] if step.number else []
        written = [access.target for access in accesses if access.target and access.distance < inf]
        shows_names = has_effects(step) or any(one.variable in self._locals for one in written)
        for change in step.changes:
            if location := locate_change(self._system, change):
                is_shown = self._is_shown(step, change, location, written)
            else:
                is_shown = shows_names
            if not is_shown:
                yield change

    def _is_shown(
        self, step: Step, change: Change, location: Location, written: list[Location]
    ) -> bool:
        criterion = self._criterion
        if location.variable in criterion.value_sources or change in step.deciding:
            return True
        is_durable = self._system.variable(location.variable).storage in _DURABLE
        if criterion.has_transactions and not is_durable:
            # The bars explain the clients, apart from their disks.
            # The locks of a server may be what a transaction ignored.
            clients = {bar.lane for bar in self._trace.operations}
            if change.owner is None or change.owner in clients:
                return False
        if location.variable in criterion.watched or any(map(location.overlaps, written)):
            return True
        return self._graph.is_read(location, after=step.number)

    def _list_cited(self, step: Step) -> Iterator[Change]:
        """Yield the changes that give the witness its final values."""
        for change in step.changes:
            location = locate_change(self._system, change)
            key = (change.owner, change.name)
            if location and key not in self._cited and any(map(location.overlaps, self._witness)):
                if change.was != change.now:
                    self._cited.add(key)
                yield change

    def _list_recovered(self, step: Step) -> Iterator[Change]:
        """Yield the durable state that a restart leaves as it is, and that is read from then on."""
        for lane in step.restarted:
            states = self._trace.states[step.number - 1 : step.number + 1]
            for variable in self._system.variables:
                owner = variable.owner
                is_durable = variable.storage in _DURABLE
                if not (is_durable and owner and owner.name == self._trace.lanes[lane].role):
                    continue
                location = Location(variable.name, (lane - owner.first,))
                kept = describe_location(variable, location.keys, states[0], states[-1])
                if kept.was == kept.now and self._is_read_from(step, location):
                    yield replace(kept, was="")

    def _is_read_from(self, restart: Step, location: Location) -> bool:
        """The handler of the restart counts too."""
        accesses = self._graph.accesses[restart.number]
        own_reads = (source for access in accesses for source in access.sources)
        is_read_later = self._graph.is_read(location, after=restart.number)
        return is_read_later or any(map(location.overlaps, own_reads))
