"""Finds two conflicting steps whose other order averts a violation.

Example: two threads run `let v = n; n := v + 1`, and both read before either writes. The second read is
the *early* step and the first write is the *late* one. A replay moves the late step first, and if the
violation is then gone, the two steps are a race on `n`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import product
from typing import NamedTuple

from dsmc.ir.system import Purpose, Storage, Variable
from dsmc.reduce.symmetry.detect import are_mirror_images
from dsmc.traces.explanation.absences import add_delivery
from dsmc.traces.explanation.conflicts import Conflict, Footprints
from dsmc.traces.explanation.replays import Outcome, Replays
from dsmc.traces.minimal import Spent
from dsmc.traces.record.accesses import Location, Tracer
from dsmc.traces.record.changes import Values
from dsmc.traces.record.components import list_failures
from dsmc.traces.record.data import Step, Thread, TraceData
from dsmc.traces.record.findings import Absence, Failure, Obstacle, Race, TurningPoint
from dsmc.traces.record.following import Path
from dsmc.traces.record.locations import describe_value, locate, read_entry
from dsmc.traces.record.phrases import list_terms

#: The steps of a race are at most so far apart.
_REACH = 60


class _Pair(NamedTuple):
    """Two conflicting steps, and the step `since` which the late one has been enabled."""

    early: Step
    late: Step
    since: int

    @property
    def is_overdue(self) -> bool:
        """Whether the late step was already enabled when the early one was taken."""
        return self.since < self.early.number


class _Swap(NamedTuple):
    """A run with the `moved` steps of a pair first, and the conflict that can explain why that helps."""

    pair: _Pair
    moved: list[int]
    conflict: Conflict
    outcome: Outcome


def find_race(trace: TraceData, replays: Replays) -> Race | None:
    """Return the race of a run, or the earliest stale read that leads to it."""
    search = _Search(trace, replays)
    race = search.find_first()
    with suppress(Spent):
        race = search.find_stale_read(race) if race else search.find_torn_read()
        race = race or search.find_overwrite_inside_node()
    if race and race.late_reads:
        _add_late_message(trace, replays, race)
    return race


def _add_late_message(trace: TraceData, replays: Replays, race: Race) -> None:
    """If a message loses a race, add to the graph the write that it makes in the other order."""
    late = trace.steps[race.late]
    if not late.received or late.lane is None:
        return
    *leading, receipt = race.alternative.steps[: len(race.leading) + 1]
    before = leading[-1].target if leading else race.alternative.first
    absence = Absence(Obstacle.LATE, late.number, late.lane, message=late.received[0])
    add_delivery(trace, absence, receipt, replays.decode(before), replays.decode(receipt.target))


def has_faults(trace: TraceData) -> bool:
    """Does a run have a declared fault? A search tests whether that is needed, so replays claim less."""
    return any(step.fault for step in trace.steps)


def is_same_thread(one: Step, other: Step) -> bool:
    """Do both steps belong to one thread of one node?"""
    return one.thread is not None and (one.lane, one.thread) == (other.lane, other.thread)


def interleaves(trace: TraceData, early: Step, late: Step) -> bool:
    """Do two steps belong to one node, and does one of them run in the middle of the other's thread?"""
    if early.lane != late.lane or is_same_thread(early, late):
        return False
    own_later = (step for step in trace.steps[early.number + 1 :] if is_same_thread(step, early))
    resumed = next(own_later, None)
    interrupts_early = resumed is not None and not resumed.starts_thread
    interrupts_late = not late.starts_thread and any(
        is_same_thread(step, late) for step in trace.steps[: early.number]
    )
    return interrupts_early or interrupts_late


def overtakes(trace: TraceData, early: Step, late: Step) -> bool:
    """Does the early step receive a newer message than the late one, of the same kind and sender?"""
    if not (early.received and late.received):
        return False
    new = trace.message(early.received[0])
    old = trace.message(late.received[0])
    return old.sent < new.sent and old.kind == new.kind and old.sender == new.sender


def list_leading(trace: TraceData, replays: Replays, number: int, start: int) -> list[int]:
    """Return a step, after those from `start` on that lead to it through threads and messages."""
    leading: list[int] = []
    needed = {number}
    threads = set[tuple[int | None, Thread | None]]()
    for step in reversed(trace.steps[start : number + 1]):
        if step.number in needed or (step.thread and (step.lane, step.thread) in threads):
            leading.append(step.number)
            needed.update(trace.message(n).sent for n in step.received)
            threads.add((step.lane, step.thread))
            if replays.is_livelock and not (step.received or step.thread):
                # A slow answer is often sent by a timeout, which the request has enabled.
                needed.add(replays.find_enabling(step.number, step.number - 1))
    return leading[::-1]


def _reorders_operations(trace: TraceData, moved: list[int], start: int) -> bool:
    """Would moving some steps before step `start` begin an operation before one that preceded it ends?

    That only gives a guarantee another history to judge. It would excuse any stale read.
    """
    if trace.diagnosis is None:
        return False
    last_begun = max((bar.begun for bar in trace.operations if bar.begun in moved), default=start)
    passed = set(range(start, last_begun)).difference(moved)
    return any(bar.ended in passed for bar in trace.operations)


def _rank(pair: _Pair) -> tuple[int, int]:
    """Put first the pair whose late step has waited longest, and then the one that is closest together."""
    waiting_time = pair.late.number - pair.since
    return -waiting_time, pair.late.number - pair.early.number


class _Search:
    """Tests the pairs of conflicting steps in one run."""

    def __init__(self, trace: TraceData, replays: Replays) -> None:
        self._trace = trace
        self._replays = replays
        self._footprints = Footprints(trace)
        self._triggers = {
            finding.step for finding in trace.findings if isinstance(finding, Failure)
        }
        self._list_leading = partial(list_leading, trace, replays)
        self._all_pairs = list(self._list_pairs())
        self._pairs = list(filter(self._fits_other_findings, self._all_pairs))

    def _fits_other_findings(self, pair: _Pair) -> bool:
        """Can a pair be the race, given what else is known about the run?"""
        for finding in self._trace.findings:
            if (
                isinstance(finding, TurningPoint)
                and not pair.early.number <= finding.step <= pair.late.number
            ):
                return False  # a race is settled at the decisive step
        if self._replays.is_livelock and not self._is_late_in_cycle(pair):
            return False
        if not self._trace.missed or self._is_late_overwrite(pair):
            return True
        # A design must tolerate a slow message, so a race inside a node is the likelier bug.
        missed = map(self._trace.message, self._trace.missed)
        are_only_slow = all(message.ended is None for message in missed)
        return are_only_slow and interleaves(self._trace, pair.early, pair.late)

    def _list_conflicts(self, pair: _Pair) -> Iterator[Conflict]:
        return self._footprints.list_conflicts(pair.early.number, pair.late.number)

    def _is_late_in_cycle(self, pair: _Pair) -> bool:
        """Does a step of a cycle skip a write that the goal needs, because of what an earlier one wrote?"""
        assert self._trace.execution is not None
        if not self._replays.may_change(pair.early.number):
            return False
        read = self._trace.execution.get_graph().list_preventing_reads(pair.late.number)
        written = self._footprints.writes[pair.early.number]
        return any(source.overlaps(target) for source in read for target in written)

    def _is_late_overwrite(self, pair: _Pair) -> bool:
        """Does a message overwrite what a newer one of its kind and sender has written?"""
        if not overtakes(self._trace, pair.early, pair.late):
            return False
        return any(conflict.is_overwrite for conflict in self._list_conflicts(pair))

    def find_first(self) -> Race | None:
        """Return the most convincing race.

        Most swaps avoid the violation only because later steps can no longer happen. So the best swap is
        one after which all other steps still follow. Next comes one whose late step was overdue, and
        last a check that is stale by the time of its write. A livelock is meant to be derailed.
        """
        overdue = []
        stale_checks = []
        for pair in sorted(self._pairs, key=_rank):
            swap = self._swap(pair)
            if swap is None:
                continue
            derails = bool(swap.outcome.skipped)
            is_convincing = not derails or self._replays.is_livelock
            if is_convincing and (race := self._confirm(swap)):
                return race
            if derails and pair.is_overdue and not has_faults(self._trace):
                overdue.append(swap)
            elif derails and self._is_check_then_write(swap):
                stale_checks.append(swap)

        stale_checks.sort(key=lambda swap: swap.pair.late.number)
        for swap in (*overdue, *stale_checks):
            if race := self._confirm(swap):
                return race
        return None

    def _is_check_then_write(self, swap: _Swap) -> bool:
        """Is the early step a read that leads to a write, which the other order prevents?

        A thread may write anything. Other code must write the variable that it has checked.
        """
        check = swap.pair.early
        if not swap.conflict.early_reads or (has_faults(self._trace) and not check.thread):
            return False
        for number in swap.outcome.skipped:
            if number <= swap.pair.late.number:
                continue
            written = {location.variable for location in self._footprints.writes[number]}
            acts_on_check = (
                bool(written) if check.thread else swap.conflict.location.variable in written
            )
            if acts_on_check and check.number in self._list_leading(number, check.number):
                return True
        return False

    def find_stale_read(self, effect: Race) -> Race:
        """Return the earliest stale read of which a race is only the effect, or else that race.

        Such a read leads to the steps of the race, or has the value that the race writes back.
        """
        leading = {*self._list_leading(effect.step, 1), *self._list_leading(effect.late, 1)}
        for pair in sorted(self._pairs, key=lambda pair: pair.early.number):
            both_lead = pair.early.number in leading and pair.late.number in leading
            precedes = both_lead and pair.late.number < effect.step and pair.is_overdue
            if not (precedes or self._is_written_back(pair, effect)):
                continue
            if not all(conflict.early_reads for conflict in self._list_conflicts(pair)):
                continue
            swap = self._swap(pair)
            if swap and (race := self._confirm(swap)):
                return race
        return effect

    def find_torn_read(self) -> Race | None:
        """Return a race in which a thread combines an old value with a new one.

        Unlike other races, it may lie before the decisive step: often only a later fault exposes it.
        """
        if self._trace.missed or self._replays.is_livelock:
            return None
        for pair in self._all_pairs:
            torn = self._list_torn_reads(pair)
            swap = self._swap(pair, torn) if torn else None
            if swap and not swap.outcome.skipped and (race := self._confirm(swap)):
                return race
        return None

    def find_overwrite_inside_node(self) -> Race | None:
        """Return a race in which a thread overwrites what its node has written since the thread began.

        The other order may disable the later steps, since they act on the wrong value.
        """
        for pair in self._pairs:
            if pair.late.thread is None or not interleaves(self._trace, pair.early, pair.late):
                continue
            overwrites = [
                conflict for conflict in self._list_conflicts(pair) if conflict.is_overwrite
            ]
            swap = self._swap(pair, overwrites) if overwrites else None
            if swap and (race := self._confirm(swap)):
                return race
        return None

    def _list_torn_reads(self, pair: _Pair) -> list[Conflict]:
        """Return the conflicts in which the late step reads the second half of an update.

        Its thread has read another variable before the early step's thread changed that too.
        """
        fresh_reads = [conflict for conflict in self._list_conflicts(pair) if conflict.late_reads]
        if not fresh_reads or pair.early.lane != pair.late.lane:
            return []
        stale_variables = set()
        for reader, writer in product(self._list_so_far(pair.late), self._list_so_far(pair.early)):
            if reader < writer:
                for conflict in self._footprints.list_conflicts(reader, writer):
                    if conflict.early_reads:
                        stale_variables.add(conflict.location.variable)
        return [read for read in fresh_reads if stale_variables - {read.location.variable}]

    def _list_so_far(self, last: Step) -> Iterator[int]:
        """Yield a step, and the recent ones of its thread since that was started."""
        for step in reversed(self._trace.steps[max(1, last.number - _REACH) : last.number + 1]):
            if step.number == last.number or is_same_thread(step, last):
                yield step.number
                if step.starts_thread:
                    return

    def _is_written_back(self, pair: _Pair, effect: Race) -> bool:
        """Does the late step of a race overwrite what changed after its own thread had used it?"""
        writer = self._trace.steps[effect.late]
        if effect.late_reads or not is_same_thread(pair.early, writer):
            return False
        conflicts = self._footprints.list_conflicts(pair.early.number, pair.late.number)
        is_same_place = any(effect.location.overlaps(conflict.location) for conflict in conflicts)
        return is_same_place and pair.early.number < effect.step and pair.late.number < effect.late

    def _list_pairs(self) -> Iterator[_Pair]:
        """Yield the pairs of conflicting steps in which the second could be called late.

        A step that a node takes of its own accord is late only if the node had prepared it in time.
        A client's new call is never late.
        """
        trace = self._trace
        failures = list_failures(trace)
        steps = trace.explained[1:] if self._footprints.reads else ()
        for position, late in enumerate(steps):
            if late.lane is None or late.silent or late.fault or late.number in failures:
                continue
            rivals = self._list_rivals(late, steps[max(0, position - _REACH) : position])
            if not rivals:
                continue

            since = self._find_readiness(late)
            is_receipt = any(trace.message(n).sent < late.number for n in late.received)
            is_voluntary = not is_receipt and (late.thread is None or late.starts_thread)
            is_request = any(bar.begun == late.number for bar in trace.operations)
            is_prepared = trace.steps[since].lane == late.lane and not is_request
            for early in rivals:
                if not is_voluntary or (since < early.number and is_prepared):
                    yield _Pair(early, late, since)

    def _list_rivals(self, late: Step, earlier: Sequence[Step]) -> list[Step]:
        """Return the steps of other threads that conflict with a step, back to the last fault."""
        rivals = []
        for early in reversed(earlier):
            if early.fault:
                break
            if early.lane is None or early.silent or is_same_thread(early, late):
                continue
            if any(self._footprints.list_conflicts(early.number, late.number)):
                rivals.append(early)
        return rivals

    def _find_readiness(self, step: Step) -> int:
        """Return the step since which another one has been enabled, but for its thread's bookkeeping."""
        while True:
            earlier = self._trace.steps[self._replays.find_enabling(step.number, step.number - 1)]
            if not (earlier.silent and is_same_thread(earlier, step)):
                return earlier.number
            step = earlier

    def _swap(self, pair: _Pair, suspected: list[Conflict] | None = None) -> _Swap | None:
        """Replay the run with the late step, and those that lead to it, before the early one.

        They must stay the same operations, and the late one must still use the place of the conflict.
        """
        start = pair.early.number
        moved = self._list_leading(pair.late.number, start)
        if not self._is_worth_swapping(pair, moved):
            return None
        rest = [n for n in range(start, self._trace.length + 1) if n not in moved]
        outcome = self._replays.run(start, moved, rest)
        if outcome is None or not outcome.is_harmless or self._only_mirrors(pair, outcome):
            return None

        moved_step = follow_moved_step(self._trace, self._replays, moved, outcome.paths[0])
        candidates = suspected or self._list_explaining(pair, moved)
        if moved_step is None:
            return None
        written = {location.variable for location in self._footprints.writes[start]}
        remaining = [
            conflict for conflict in candidates if moved_step.has_conflict(conflict, written)
        ]
        if not remaining:
            return None

        chosen = self._choose_conflict(pair, remaining)
        if self._writes_commute(pair, chosen, outcome):
            # Prefer a variable in which the last writer wins, if there is one.
            for conflict in self._list_conflicts(pair):
                is_overwrite = conflict.is_overwrite and moved_step.has_conflict(conflict, written)
                if is_overwrite and not self._writes_commute(pair, conflict, outcome):
                    return _Swap(pair, moved, conflict, outcome)
        return _Swap(pair, moved, chosen, outcome)

    def _is_worth_swapping(self, pair: _Pair, moved: list[int]) -> bool:
        """Can the `moved` steps come before the early one, and would that explain anything?"""
        assert self._trace.execution is not None
        taken = self._trace.execution.steps
        start = pair.early.number
        if start in moved or not self._replays.is_enabled(moved[0], start):
            return False
        if _reorders_operations(self._trace, moved, start):
            return False
        if not self._triggers.isdisjoint(moved):
            return False  # that a failure should have come sooner explains nothing
        if taken[moved[0] - 1].key == taken[start - 1].key:
            return False  # two equal steps have no other order

        # A read is not stale if its step acts on it at once, before the late step is even on its way.
        only_reads = all(conflict.early_reads for conflict in self._list_conflicts(pair))
        acts_at_once = not (pair.early.thread or pair.early.sent)
        return not (only_reads and acts_at_once and len(moved) > 1)

    def _find_state_after(self, pair: _Pair, outcome: Outcome) -> Values | None:
        """Return the state of a swapped run after as many steps as lead to the end of the pair."""
        states = outcome.paths[0].list_states()
        length = pair.late.number - pair.early.number + 1
        return self._replays.decode(states[length]) if length < len(states) else None

    def _only_mirrors(self, pair: _Pair, outcome: Outcome) -> bool:
        """Does the other order lead to the same state, but for the names of interchangeable nodes?"""
        assert self._trace.execution is not None
        swapped = self._find_state_after(pair, outcome)
        if swapped is None:
            return False
        original = self._trace.states[pair.late.number]
        return are_mirror_images(self._trace.execution.system, swapped, original)

    def _writes_commute(self, pair: _Pair, conflict: Conflict, outcome: Outcome) -> bool:
        """Do two writes leave the same value in either order, as two increments do?"""
        assert self._trace.execution is not None
        if not conflict.is_overwrite or pair.early.number in outcome.skipped:
            return False
        swapped = self._find_state_after(pair, outcome)
        if swapped is None:
            return False
        original = self._trace.states[pair.late.number]
        variable = self._trace.execution.system.variable(conflict.location.variable)
        keys = conflict.location.keys
        return read_entry(variable, keys, swapped) == read_entry(variable, keys, original)

    def _confirm(self, swap: _Swap) -> Race | None:
        """Return the race if the swapped run goes on without the violation."""
        alternative = self._replays.finish(swap.outcome)
        if alternative is None:
            return None
        conflict = swap.conflict
        is_snapshot = False
        if not conflict.is_overwrite:
            reader = swap.pair.early if conflict.early_reads else swap.pair.late
            is_snapshot = self._footprints.is_snapshot(reader.number, conflict.location)
        return Race(
            step=swap.pair.early.number,
            late=swap.pair.late.number,
            location=conflict.location,
            reads=conflict.early_reads,
            late_reads=conflict.late_reads,
            is_snapshot=is_snapshot,
            leading=tuple(swap.moved[:-1]),
            alternative=alternative,
        )

    def _list_explaining(self, pair: _Pair, moved: list[int]) -> list[Conflict]:
        """Return the conflicts that can explain why the other order helps."""
        early = pair.early
        conflicts = list(self._list_conflicts(pair))
        late_reads = [conflict for conflict in conflicts if conflict.late_reads]
        if self._replays.is_livelock:
            return late_reads

        # Usually the late step, once it is moved, changes the place of the conflict.
        changes = self._replays.list_changes(early.number, moved)
        changed = [locate(change.place) for change in changes if change.place]
        explaining = [c for c in conflicts if any(map(c.location.overlaps, changed))]

        # Otherwise it finds there a reason to do nothing. That is no race with a node's own action,
        # such as an expiry, that a fault has brought about.
        is_forced = has_faults(self._trace) and not (early.received or early.thread)
        if not explaining and not is_forced and late_reads != conflicts:
            explaining = late_reads or conflicts

        # If the steps that move along have conflicts too, the reason may lie in those variables.
        if contended := self._find_contended_on_the_way(moved, early.number):
            return [conflict for conflict in explaining if conflict.location.variable in contended]
        return explaining

    def _find_contended_on_the_way(self, moved: list[int], start: int) -> set[str]:
        """Return the variables on which the moved steps, except the last, conflict with those they pass."""
        variables = set()
        for number in moved[:-1]:
            for passed in set(range(start, number)).difference(moved):
                for conflict in self._footprints.list_conflicts(passed, number):
                    variables.add(conflict.location.variable)
        return variables

    def _choose_conflict(self, pair: _Pair, conflicts: list[Conflict]) -> Conflict:
        """Return the conflict to name in the caption of a race.

        Prefer a row that the early step's operation names, then a stale read, then a variable of the
        property. A read is not stale if the late step writes the value that it saw.
        """
        trace = self._trace
        named = {str(term) for term in list_terms(pair.early.title)}
        watched = {change.place.variable for change in trace.relevant if change.place}

        def list_drawbacks(conflict: Conflict) -> tuple[bool, ...]:
            seen = describe_value(trace, conflict.location, pair.early.number - 1)
            written = describe_value(trace, conflict.location, pair.late.number)
            keys = seen.place.keys if seen.place and pair.early.operations else ()
            is_other_row = any(str(key) not in named for key in keys)
            is_harmless = conflict.early_reads and seen.now == written.now
            is_unwatched = conflict.location.variable not in watched
            return is_other_row, is_harmless, not conflict.early_reads, is_unwatched

        return min(conflicts, key=list_drawbacks)


# ---------------------------------------------------------------- moves
# Checks that steps which a replay moves to an earlier place are still the operations of the trace.
#
# The same code may do something else there. If a thread scans a table and then updates the row that it
# has found, an earlier scan may find another row, and the update is then not the one in the trace.


class MovedStep(NamedTuple):
    """The locations that a moved step `uses` and `writes`, and the variables that it finds `changed`."""

    uses: set[Location]
    writes: set[Location]
    changed: set[str]

    def has_conflict(self, conflict: Conflict, written: set[str]) -> bool:
        """Does it still conflict with the step that it has passed, which has `written` some variables?

        If it no longer writes the location, the reason must be what it finds there and in those variables.
        """
        location = conflict.location
        if conflict.late_reads or any(map(location.overlaps, self.writes)):
            return any(map(location.overlaps, self.uses))
        is_explained = location.variable in self.changed and self.changed <= written
        return is_explained and any(map(location.overlaps, self.uses))


def follow_moved_step(
    trace: TraceData, replays: Replays, moved: list[int], path: Path
) -> MovedStep | None:
    """Return what the last of the `moved` steps does in a run that begins with them.

    Return None if it has become another operation, because it reads other values of local names. The
    same goes for each earlier step with an effect outside its thread.
    """
    assert trace.execution is not None
    system = trace.execution.system
    late = moved[-1]
    states = list(map(replays.decode, path.list_states()[: len(moved) + 1]))
    for number, before in zip(moved, states, strict=False):
        is_operation = number == late or _has_outside_effect(trace.steps[number])
        changed = _list_changed_inputs(trace, number, before)
        if is_operation and any(variable.storage is Storage.LOCAL for variable in changed):
            return None

    before, after = states[-2:]
    accesses = Tracer(system).list_accesses(path.list_steps()[len(moved) - 1], before, after)
    writes = {access.target for access in accesses if access.target}
    reads = {source for access in accesses for source in access.sources}
    uses = {location for location in reads | writes if location.variable}

    changed_inputs = list(_list_changed_inputs(trace, late, before))
    if any(map(_is_declared_by_user, changed_inputs)):
        # These may be the arguments of an operation, which is then about other rows of the component.
        uses = {used for used in uses if not system.variable(used.variable).is_in_component}
    return MovedStep(uses, writes, {v.name for v in changed_inputs if _is_visible(v)})


def _is_visible(variable: Variable) -> bool:
    return _is_declared_by_user(variable) or (variable.is_in_component and not variable.is_hidden)


def _has_outside_effect(step: Step) -> bool:
    """Does a step send, use a component, or change a variable other than its thread's own?"""
    return bool(step.sent or step.operations or any(change.place for change in step.changes))


def _is_declared_by_user(variable: Variable) -> bool:
    is_internal = (
        variable.is_in_component or variable.is_hidden or variable.storage is Storage.GHOST
    )
    return variable.purpose is Purpose.DECLARED and not is_internal


def _list_changed_inputs(trace: TraceData, number: int, before: Values) -> Iterator[Variable]:
    """Yield the variables in which a step of the trace would read other values in another state."""
    assert trace.execution is not None
    system = trace.execution.system
    original = trace.states[number - 1]
    written: list[Location] = []
    for access in trace.execution.accesses[number]:
        for source in access.sources:
            if source.variable and not any(target.contains(source) for target in written):
                variable = system.variable(source.variable)
                keys = source.keys
                if read_entry(variable, keys, original) != read_entry(variable, keys, before):
                    yield variable
        if access.target and access.replaces:
            written.append(access.target)
