"""Selects the state that each step shows: its changes and reads that are in the slice."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import pairwise
from math import inf
from typing import NamedTuple

from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import list_syntax
from dsmc.ir import system as y
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.names import split_qualified, written
from dsmc.ir.system import Storage
from dsmc.traces.explanation.origins import Cause, Origin, list_origins
from dsmc.traces.explanation.overwrites import Overwrites
from dsmc.traces.explanation.relevance import Criterion, list_conditions, list_node_keys
from dsmc.traces.explanation.steps import has_effects, is_sync
from dsmc.traces.record.accesses import Access, Location, list_reads
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.components import is_deferral
from dsmc.traces.record.data import STATE, AnyTrace, Change, Execution, Step, Tag, Thread, TraceData
from dsmc.traces.record.graph import UNRELATED
from dsmc.traces.record.locations import describe_location, describe_value, locate
from dsmc.traces.record.phrases import Name, Phrase, list_terms
from dsmc.traces.record.timers import counts_down, is_tick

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


# ---------------------------------------------------------------- deciding
# Selects the writes behind the conditions that decide a violation.
#
# Example: a transaction commits in the last step because `conflicts` is empty. Another thread has emptied
# it, because `users == 0`, and the transaction has run `users += 1` only after that. A picture needs:
#
# * the last write to what a deciding condition reads (`conflicts := {}`);
# * the conditions of that write, if threads contend for its variable (`users == 0`), and so on;
# * all other writes to such contended state, since the error is their order (`users += 1`).
#
# The conditions of the last step decide. So do all in the slice of a history of transactions, because
# they are its concurrency control. A guard or loop that tests its own thread's state only says how far
# that thread has come, and does not count.


class _Actor(NamedTuple):
    lane: int | None
    thread: Thread | None


class DecidingWrites:
    """Follows the operands of deciding conditions back through a run."""

    def __init__(self, trace: TraceData, criterion: Criterion) -> None:
        assert trace.execution is not None
        self._system = trace.execution.system
        self._accesses = trace.execution.get_graph().accesses
        self._last_step = trace.length

        #: For each variable, the parts that the code of nodes writes, and who does.
        self._writers = defaultdict[str, set[tuple[Location, _Actor]]](set)
        for step in trace.explained[1:]:
            if step.lane is None or step.fault or step.restarted:
                continue
            for target in filter(None, (access.target for access in self._accesses[step.number])):
                self._writers[target.variable].add((target, _Actor(step.lane, step.thread)))

        #: The locations whose current value is tested later.
        self._tested: set[Location] = set()
        #: Those that one thread tests and another one writes.
        self._contended: set[Location] = set()
        self._last_writes = defaultdict[int, set[Location]](set)
        if trace.verdict == "violated" and trace.loop is None:
            for step in reversed(trace.explained[1:]):
                decides = criterion.has_transactions or step.number == trace.length
                self._follow_step(step, decides=decides)

    def includes(self, step: Step, location: Location) -> bool:
        """Does the change of a location in a step bear on a deciding condition?"""
        if step.number == self._last_step:
            return False
        return any(map(location.overlaps, self._last_writes[step.number] | self._contended))

    def _follow_step(self, step: Step, *, decides: bool) -> None:
        for access in reversed(self._accesses[step.number]):
            target = access.target
            if target is None:
                condition = access.evaluation
                if decides and condition and condition.controls and access.distance < UNRELATED:
                    is_guard = condition.statement is None and not step.is_branch
                    self._add_operands(step, access, only_contended=is_guard)
            elif any(map(target.overlaps, self._tested)):
                if access.replaces:
                    self._tested = {place for place in self._tested if not target.contains(place)}
                if self._is_local(target):
                    self._add_operands(step, access)
                else:
                    self._last_writes[step.number].add(target)
                    decides |= any(map(target.overlaps, self._contended))

        # The names that a step binds mean nothing in earlier steps.
        self._tested = {location for location in self._tested if location.variable}

    def _add_operands(self, step: Step, access: Access, *, only_contended: bool = False) -> None:
        for source in access.sources:
            if self._is_local(source):
                self._tested.add(source)
            elif self._is_declared(source):
                if self._has_other_writer(source, _Actor(step.lane, step.thread)):
                    self._contended.add(source)
                if source in self._contended or not only_contended:
                    self._tested.add(source)

    def _has_other_writer(self, location: Location, reader: _Actor) -> bool:
        writes = self._writers[location.variable]
        return any(writer != reader and location.overlaps(part) for part, writer in writes)

    def _is_local(self, location: Location) -> bool:
        if not location.variable:
            return True
        return self._system.variable(location.variable).storage is Storage.LOCAL

    def _is_declared(self, location: Location) -> bool:
        variable = self._system.variable(location.variable)
        is_internal = variable.is_hidden or variable.is_in_component
        return not is_internal and variable.storage not in (*HIDDEN, Storage.GHOST)


# ---------------------------------------------------------------- labels
# Selects the steps that bring a thread to a label which the property names, as in `p.at(critical)`.


def list_arrivals(trace: TraceData, system: y.System, prop: y.Property) -> Iterator[Tag]:
    """Yield a label for each step that brings a thread to a point that the property names."""
    labels = _list_named_labels(system, prop)
    counters = y.Purpose.COUNTER.select(system.variables).values() if labels else ()
    for step, (before, after) in zip(trace.steps[1:], pairwise(trace.states), strict=False):
        for counter in (v for v in counters if before[v.name] != after[v.name]):
            for keys in list_node_keys(counter):
                move = describe_location(counter, keys, before, after)
                if reached := labels & (_count_labels(move.now) - _count_labels(move.was)).keys():
                    yield Tag(step.number, move.owner, Phrase("at ", Name(min(reached))), STATE)


def _list_named_labels(system: y.System, prop: y.Property) -> set[str]:
    """Return the labels that a property names in `.at( )`."""
    labels = set()
    for condition in list_conditions(system, prop):
        for node in list_syntax(condition.span):
            match node:
                case ast.Call(ast.Member(name=ast.Ident("at")), (label,)):
                    labels.add(label.span.text)
    return labels


def _count_labels(points: str) -> Counter[str]:
    """Count the threads at each label, in the value of a node's program counter."""
    return Counter(written(term.head) for term in list_terms(points))


# ---------------------------------------------------------------- reads
# Selects the values that a step is shown to read, because no earlier row makes them evident.


def locate_change(system: y.System, change: Change) -> Location | None:
    """Return the location of a change; None for a local name."""
    place = change.place
    if place is None or system.variable(place.variable).storage in HIDDEN:
        return None
    return locate(place)


class Reads:
    """Selects the reads of steps. They must come last first, to show a stale value only at its last read."""

    def __init__(self, trace: TraceData, criterion: Criterion) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._criterion = criterion
        self._system = trace.execution.system
        self._accesses = trace.execution.get_graph().accesses
        self._has_crashes = any(step.crashed for step in trace.steps)
        self._origins: dict[Location, list[Origin]] = {}
        self._stale: set[Location] = set()

        #: For each variable, the parts that threads or other code (None) write, apart from faults.
        self._writers = defaultdict[str, set[tuple[Location, Thread | None]]](set)
        for step in trace.explained[1:]:
            for access in self._accesses[step.number]:
                if access.target and not step.fault:
                    self._writers[access.target.variable].add((access.target, step.thread))

    def select(self, step: Step) -> Iterator[Change]:
        """Yield the reads that a step shows. Its incidental changes must be known."""
        if step.lane is None:
            return
        shown = [change for change in step.changes if change not in step.incidental]
        changed = [locate_change(self._system, change) for change in shown]
        only_answers = bool(step.received and step.sent and not shown)

        read = self._find_read(step)
        for location in sorted(read, key=repr):
            variable = self._system.variable(location.variable)
            is_part = any(other != location and other.contains(location) for other in read)
            if is_part or variable.is_hidden:
                continue
            if not self._is_erased(variable, location, step):
                is_answer = only_answers and self._is_changing(variable, location)
                is_news = self._may_be_outdated(variable, location, step) or is_answer
                if not is_news or any(map(location.overlaps, filter(None, changed))):
                    continue
            yield describe_value(self._trace, location, step.number - 1)

    def _find_read(self, step: Step) -> set[Location]:
        """Return the state from before a step that its part of the slice reads."""
        read: set[Location] = set()
        replaced: list[Location] = []
        for access in self._accesses[step.number]:
            if access.distance == inf or is_sync(access):
                continue
            for source in access.sources:
                if source.variable and not any(target.contains(source) for target in replaced):
                    read.add(source)
            if access.target and access.replaces:
                replaced.append(access.target)
        return read

    def _may_be_outdated(self, variable: y.Variable, location: Location, step: Step) -> bool:
        """Could a read be half of a race?"""
        is_shared = variable.storage is y.Storage.SHARED
        if self._criterion.has_transactions:
            # The bars show the reads of rows, but not when a timestamp is taken or a flag is checked.
            is_row = variable.name in self._criterion.value_sources
            is_control = is_shared and not is_row and not has_effects(step)
            return is_control and bool(self._list_origins(location))
        return is_shared or self._is_contended(location, step) or self._is_stale(location, step)

    def _is_erased(self, variable: y.Variable, location: Location, step: Step) -> bool:
        """Was the last change of a node's variable a crash?"""
        if not (self._has_crashes and location.keys) or variable.storage in HIDDEN:
            return False
        origins = self._list_origins(location)
        earlier = bisect_left(origins, step.number, key=lambda origin: origin.step)
        return earlier > 0 and origins[earlier - 1].cause is Cause.CRASH

    def _is_contended(self, location: Location, step: Step) -> bool:
        """Does a thread read a variable of its node that other code of the node writes in the run?"""
        variable = self._system.variable(location.variable)
        if step.thread is None or variable.storage in HIDDEN:
            return False
        # The title of a component's operation has the values, but not the variables that held them.
        component, _ = split_qualified(variable.short_name)
        is_argument = step.operations and variable.owner and not component
        if has_effects(step) and not is_argument:
            return False
        writes = self._writers[variable.name]
        return any(thread != step.thread and location.overlaps(one) for one, thread in writes)

    def _is_changing(self, variable: y.Variable, location: Location) -> bool:
        """Is it a declared part of a node's state that the run changes?"""
        is_declared = variable.storage not in (*HIDDEN, y.Storage.GHOST)
        return bool(
            is_declared and variable.owner and location.keys and self._list_origins(location)
        )

    def _is_stale(self, location: Location, step: Step) -> bool:
        """Does a node's variable still have its initial value, while another node's has changed?

        No row shows such a value. It is shown once, at its last read.
        """
        variable = self._system.variable(location.variable)
        own = Location(variable.name, location.keys[:1])
        if variable.storage in (*HIDDEN, y.Storage.GHOST) or not own.keys or own in self._stale:
            return False
        first = self._trace.states[0]
        before = self._trace.states[step.number - 1]
        if first[variable.name] == before[variable.name]:
            return False
        if any(origin.step <= step.number for origin in self._list_origins(own)[:1]):
            return False
        self._stale.add(own)
        return True

    def _list_origins(self, location: Location) -> list[Origin]:
        """Return all changes of a location, in the order of the run."""
        if location not in self._origins:
            latest_first = list_origins(self._trace, location, len(self._trace.states))
            self._origins[location] = [*latest_first][::-1]
        return self._origins[location]
