"""Lifts the runs of a reduced system to the original one, by undoing its reductions from the last.

Reductions are undone in stages, so that few intermediate systems are compiled: a stage begins with
any record, and takes in the `Stepwise` ones after it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from itertools import islice, pairwise

from dsmc.backends.python.machine import PythonMachine, StepKey, TracedStep
from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.base.limits import polled
from dsmc.engine.doubts import Doubt, DoubtKind, ReductionError
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import AT_REST, Property, Quiescent, System
from dsmc.reduce.interface import (
    Applied,
    ByEvents,
    Consume,
    Expand,
    Identity,
    Lifting,
    Normalise,
    Reduced,
    Stepwise,
    list_switches,
)
from dsmc.reduce.late import pair_deliveries
from dsmc.reduce.symmetry.permute import Permutation, list_permutations, permuted_state
from dsmc.traces.lifting.expand import Expansion
from dsmc.traces.lifting.stepwise import EventLift, Lift, NormalisedLift
from dsmc.traces.record.choices import share_choices
from dsmc.traces.record.following import Follower, count_differences
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import decides, validate

#: So many permutations of a run are tried before it counts as spurious.
_RENAMINGS = 120


class Spurious(Frozen):
    """A run that the original lacks, and the over-approximations that may have added it."""

    suspects: tuple[str, ...]


class Lifter:
    """Lifts the runs that were found on the machine `searched`, which was built for `part`."""

    def __init__(self, original: PythonMachine, part: Reduced, searched: PythonMachine) -> None:
        self._original, self._part, self._searched = original, part, searched
        self._stages = _split(part.applied)
        self._lifted: dict[tuple[Run, str], Run | Spurious] = {}

    @cached_property
    def _machines(self) -> list[PythonMachine]:
        """The source of each stage, and last the reduced system."""
        sources = (build_machine(self._original, stage[0].source) for stage in self._stages[1:])
        return [self._original, *sources, self._searched]

    def lift(self, run: Run, name: str) -> Run | Spurious:
        """Return a validated run of the original that decides the named property.

        Raises `ReductionError` if there is none although the reductions are exact for it.
        """
        # A run that is announced is lifted again for the report.
        if (run, name) not in self._lifted:
            self._lifted[run, name] = self._lift(run, name, is_path=False)
        return self._lifted[run, name]

    def lift_path(self, run: Run, name: str) -> Run | Spurious:
        """Like `lift`, for a path that need not decide the property, such as the stem of a lasso."""
        return self._lift(run, name, is_path=True)

    def _lift(self, run: Run, name: str, *, is_path: bool) -> Run | Spurious:
        share_choices(self._searched, run.path)
        for place, stage in reversed(list(enumerate(self._stages))):
            full, less = self._machines[place : place + 2]
            try:
                lifted = _undo(stage, full, less, run, "" if is_path else name)
            except ReplayError as error:
                repaired = None if is_path else self._repair(place, run, name)
                if repaired is None:
                    is_real = is_path or _is_valid(less, name, run)
                    return _explain(stage, name, str(error), is_real=is_real)
                lifted = repaired
            run = lifted
        return run

    def _repair(self, place: int, run: Run, name: str) -> Run | None:
        """Lift a variation of a run through a stage at which the run itself has failed."""
        return self._undo_renamed(place, run, name) or self._undo_continued(place, run, name)

    def _undo_continued(self, place: int, run: Run, name: str) -> Run | None:
        """Let the other subsystems come to rest after a run, unless it has to be a shortest one."""
        stage = self._stages[place]
        if "subsystems" not in list_switches(stage) or name in self._part.shortest:
            return None
        full, less = self._machines[place : place + 2]
        number = _get_number(full, name)
        prop = full.system.properties[number]
        if not isinstance(prop, AT_REST):
            return None

        try:
            continued = continue_to_rest(full, prop, _undo(stage, full, less, run, name=""))
            validate(full, number, continued)
        except ReplayError:
            return None
        return continued

    def _undo_renamed(self, place: int, run: Run, name: str) -> Run | None:
        """A run that ignores the order of names may respect it once they are permuted."""
        stage, (full, less) = self._stages[place], self._machines[place : place + 2]
        if "any_order" not in list_switches(stage) or less.system.observers:
            return None

        def rename(state: State, by: Permutation) -> State:
            return less.encode(permuted_state(less.system, less.decode(state), by))

        for by in islice(list_permutations(self._part.hints.symmetric), 1, _RENAMINGS):
            renamed = run.with_path(rename(state, by) for state in run.path)
            with suppress(ReplayError):
                return _undo(stage, full, less, renamed, name)
        return None


def build_machine(original: PythonMachine, system: System) -> PythonMachine:
    """Return a machine for a system: the original's, if only the properties differ."""
    own = original.system
    is_same = system.actions is own.actions and system.variables is own.variables
    return original if is_same else original.for_system(system)


def list_forgotten(records: Sequence[Applied]) -> tuple[str, ...]:
    """Return the variables that some reductions may reset."""
    lifts = (record.lift for record in records)
    return tuple(name for lift in lifts if isinstance(lift, Stepwise) for name in lift.forgotten)


def _split(records: Sequence[Applied]) -> list[list[Applied]]:
    def joins(stage: list[Applied], record: Applied) -> bool:
        match stage[0].lift, record.lift:
            case _, Identity():
                return True
            case (_, Normalise()) | (Normalise(), _):
                return False
            case (_, Expand() | ByEvents(needs_events=True)) | (ByEvents(needs_events=True), _):
                return False
            case Expand(), later:
                return isinstance(later, Stepwise)
        return True

    stages: list[list[Applied]] = []
    for record in records:
        if stages and joins(stages[-1], record):
            stages[-1].append(record)
        else:
            stages.append([record])
    return stages


def _undo(
    stage: Sequence[Applied], full: PythonMachine, less: PythonMachine, run: Run, name: str
) -> Run:
    """Lift a run through one stage, to one that decides `name` if it is given. Raises `ReplayError`."""
    lifts, forgotten = [record.lift for record in stage], list_forgotten(stage)
    if isinstance(lifts[0], Expand):
        expansion = Expansion(full, less, lifts[0].rewriting, forgotten)
        expanded = expansion.expand(run, name) if name else expansion.expand_path(run)
        if expanded is None:
            raise ReplayError("no run of the original system has the same messages")
        run = expanded
    else:
        follower = _make_follower(lifts, full, less, forgotten)
        run = follower.run(run, lambda r: not name or _is_valid(full, name, r))
    if name:
        validate(full, _get_number(full, name), run)
        if Consume() in lifts:
            run = consume_messages(full, _get_number(full, name), run)
    return run


def _make_follower(
    lifts: Sequence[Lifting], full: PythonMachine, less: PythonMachine, forgotten: tuple[str, ...]
) -> Lift:
    if isinstance(lifts[0], Normalise):
        return NormalisedLift(full, less, lifts[0].code)
    follower = EventLift if any(isinstance(lift, ByEvents) for lift in lifts) else Lift
    return follower(full, less, forgotten)


def _explain(stage: Sequence[Applied], name: str, reason: str, *, is_real: bool) -> Spurious:
    """Find the suspects of a stage that failed. Unless the run `is_real` in the reduced system, these
    are the reductions that act during the search.
    """
    suspects = [r for r in stage if isinstance(r.lift, Identity) is not is_real]
    if is_real and (inexact := [record for record in suspects if name not in record.exact]):
        return Spurious(list_switches(inexact))
    detail = f"{name}: {reason}"
    raise ReductionError(Doubt(DoubtKind.FAILED_REPLAY, list_switches(suspects or stage), detail))


def _is_valid(machine: PythonMachine, name: str, run: Run) -> bool:
    try:
        validate(machine, _get_number(machine, name), run)
    except ReplayError:
        return False
    return True


def _get_number(machine: PythonMachine, name: str) -> int:
    return [prop.name for prop in machine.system.properties].index(name)


# ---------------------------------------------------------------- duplicates
# Removes needless duplication from a run in which every delivery leaves a copy (see `reduce.late`).


def consume_messages(machine: PythonMachine, number: int, run: Run) -> Run:
    """Return the run with each message consumed, unless it is needed again to decide the property."""
    pairs = pair_deliveries(machine.system).items()
    consuming_names = {copying.name: consuming.name for copying, consuming in pairs}
    if not consuming_names:
        return run

    states = run.path
    follower = Follower(machine)
    steps = [machine.list_steps_between(*pair)[0] for pair in pairwise(states)]
    keys = [step.key for step in steps]
    # Go backwards, so that the states before each change stay valid.
    for place in reversed(range(len(keys))):
        key = keys[place]
        if key.action not in consuming_names:
            continue
        changed_keys = [key._replace(action=consuming_names[key.action]), *keys[place + 1 :]]
        later_states = _list_targets(follower, states[place], changed_keys, steps[place:])
        if not later_states:
            continue
        candidate = run.with_path([*states[: place + 1], *later_states])
        if decides(machine, number, candidate):
            run = candidate
            keys[place:] = changed_keys
    return run


def _list_targets(
    follower: Follower, state: State, keys: Sequence[StepKey], originals: Sequence[TracedStep]
) -> list[State]:
    """Return the states after some steps, which choose like the originals; none if one is disabled."""
    machine = follower.machine
    states = [state]
    for key, original in zip(keys, originals, strict=True):
        targets = [step.target for step in follower.repeat(states[-1], *key)]
        if not targets:
            return []
        if len(targets) > 1:
            recorded = machine.decode(original.target)
            targets.sort(key=lambda target: count_differences(machine, target, recorded))
        states.append(targets[0])
    return states[1:]


# ---------------------------------------------------------------- resting
# Continues a run of one subsystem until the others have come to rest too (see `reduce.subsystems`).
#
# Example: one client ends with a stale cache, while a second has not even started. That state is quiescent
# only in the reduced system. The second client cannot change the first one's cache, so the violation is still
# there once it has finished.

#: The most steps that are added. If the others need more, the check searches without the reduction.
_MOST_STEPS = 1_000


def continue_to_rest(machine: PythonMachine, prop: Property, run: Run) -> Run:
    """Add the steps that keep a run from being quiescent or deadlocked, while they lead to new states.

    The result need not be at rest, so the caller must validate it.
    """
    path = list(run.states)
    visited = set(path)
    for _ in polled(range(_MOST_STEPS)):
        successors: list[State] = []
        work, own = machine.expand(path[-1], successors, [])
        # The first `work` successors rule out quiescence, and the first `own` ones a deadlock.
        due = successors[:work] if isinstance(prop, Quiescent) else successors[:own]
        target = next((state for state in due if state not in visited), None)
        if target is None:
            break
        path.append(target)
        visited.add(target)
    return Run(tuple(path))
