"""Lifts the runs of a reduced system to the original one, by undoing its reductions from the last.

Reductions are undone in stages, so that few intermediate systems are compiled: a stage begins with
any record, and takes in the `Stepwise` ones after it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from itertools import islice

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.engine.doubts import Doubt, DoubtKind, ReductionError
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.system import AT_REST, System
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
from dsmc.reduce.symmetry.permute import Permutation, list_permutations, permuted_state
from dsmc.traces.lifting.duplicates import consume_messages
from dsmc.traces.lifting.expand import Expansion
from dsmc.traces.lifting.resting import continue_to_rest
from dsmc.traces.lifting.stepwise import EventLift, Lift, NormalisedLift
from dsmc.traces.record.choices import share_choices
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate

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
