"""What holds of whole runs: decided on the graph of all states, after the search for states."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Sequence
from contextlib import closing
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias

from dsmc.backends.owed import Labelled
from dsmc.backends.python.graph import build
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.engine.liveness.asked import conditions_of, temporal
from dsmc.engine.liveness.decide import Decider, LimitError
from dsmc.engine.liveness.formula import broken
from dsmc.engine.liveness.graph import NOBODY
from dsmc.engine.liveness.lasso import Lasso
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits, Lived, Lives, Run, Verdict, Whole
from dsmc.engine.search import (
    Watcher,
    is_full,
    memory_limit,
    time_limit,
)
from dsmc.engine.stop import Cause, cause_of, stop_of
from dsmc.engine.time_left import TimeLeft
from dsmc.ir.expr import Expr
from dsmc.ir.system import System, Temporal
from dsmc.reduce.interface import Reduced
from dsmc.traces.lift import Lifter

if TYPE_CHECKING:
    from dsmc.backends.c.search.driver import Driver

#: Properties of whole runs, with their numbers.
Asked: TypeAlias = Sequence[tuple[int, Temporal]]

_CUT_OFF = "a range error cut off some runs"
_BOUND = "a run beyond the `explore while` bound may violate it"
#: What a search with fewer reductions would run into as well.
LIMITS = (Cause.TIME_LIMIT, Cause.INTERRUPTED, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


def lives(
    machine: PythonMachine, *, fair: bool = True, limits: Limits = Limits(),  # noqa: B008
    watch: Watcher | None = None, stopped: str = "",
) -> Lives:  # fmt: skip
    """Decide all properties of whole runs, on one graph that the reference builds. Why the search before it
    `stopped`, if it did: then so does this, for the same reason.
    """
    tick = _clock(limits)
    conditions = conditions_of(machine.system)
    labelled = build(machine, conditions, fair=fair, limits=limits, watch=watch)
    if labelled.stopped and stopped:
        labelled = replace(labelled, stopped=stopped)
    built = _Built(labelled)
    decider = Decider(lambda: built.labelled.graph, tick=tick)
    return _lives(machine.system, built, decider, _how("Python", fair=fair))


def lives_in_c(
    driver: Driver, system: System, stopped: str = "", *, fair: bool, limits: Limits
) -> Lives:
    """The same, on the graph of the states that a search in C has found; why it `stopped`, if it did."""
    from dsmc.backends.c.liveness.whole import WholeRuns

    whole = WholeRuns(driver, system, stopped, fair=fair, limits=limits)
    try:
        decider = Decider(lambda: whole.labelled.graph, whole.breaking, _clock(limits))
        return _lives(system, whole, decider, _how("C", fair=fair))
    finally:
        whole.close()


def decide_reduced(
    original: PythonMachine,
    machine: PythonMachine,
    part: Reduced,
    lifter: Lifter,
    limits: Limits,
    *,
    fair: bool,
) -> Whole:
    """Return what decides temporal properties after a search of a reduced system on `machine`.

    A property whose lasso is not confirmed in the original stays unknown.
    """
    from dsmc.backends.c.liveness.inside import is_whole
    from dsmc.backends.c.liveness.whole import WholeRuns
    from dsmc.traces.lift_lasso import explore_along

    seconds_left, tick = TimeLeft(limits.seconds), _clock(limits)
    properties = {prop.name: prop for _, prop in temporal(original.system)}
    conditions = {condition: n for n, condition in enumerate(conditions_of(original.system))}

    def confirm(name: str, lasso: Run) -> Lived:
        left = replace(limits, seconds=seconds_left(), states=None)
        built = _Built(explore_along(original, machine, part, lifter, name, lasso, left, fair=fair))
        decider = Decider(lambda: built.labelled.graph, tick=tick)
        lived = _lived(built, decider, properties[name], conditions)
        return lived if lived.run or cause_of(lived.note) in LIMITS else Lived(Verdict.UNKNOWN)

    def decide(driver: Driver, stopped: str) -> Lives:
        if stopped or not is_whole(driver, part.system):
            return Lives({})
        left = replace(limits, seconds=seconds_left())
        with closing(
            WholeRuns(driver, part.system, "", fair=fair, limits=left, hints=part.hints)
        ) as whole:
            decider = Decider(lambda: whole.labelled.graph, whole.breaking, tick)
            reduced = _lives(part.system, whole, decider, _how("C", fair=fair, reduced=True))
        found = {
            number: confirm(part.system.properties[number].name, lived.run) if lived.run else lived
            for number, lived in reduced.found.items()
        }
        return replace(reduced, found=found)

    return decide


def find_lasso_along(original: PythonMachine, name: str, states: Collection[State]) -> Run | None:
    """Look for a fair lasso that violates the named property and passes only through some states."""
    conditions = conditions_of(original.system)
    built = _Built(build(original, conditions, only=states))
    prop = next(prop for _, prop in temporal(original.system) if prop.name == name)
    numbers = {condition: n for n, condition in enumerate(conditions)}
    return _lived(built, Decider(lambda: built.labelled.graph), prop, numbers).run


def _clock(limits: Limits) -> Callable[[], None]:
    """Raises `LimitError` once a limit of time or memory is met, from now on."""
    began = time.perf_counter()

    def look() -> None:
        poll()
        if limits.seconds is not None and time.perf_counter() - began >= limits.seconds:
            raise LimitError(time_limit(limits.all_seconds))
        if is_full(limits):
            raise LimitError(memory_limit(limits.memory or 0))

    return look


def _how(engine: str, *, fair: bool, reduced: bool = False) -> str:
    how = "with" if reduced else "without"
    return f"in {engine}, {how} reductions{'' if fair else ', without fairness'}"


class _Source(Protocol):
    """What properties are decided on."""

    @property
    def labelled(self) -> Labelled:
        """The graph. Raises `MemoryError`, or `KeyboardInterrupt`."""

    def state(self, number: int) -> State:
        """The state of a number in a lasso."""

    def owed(self, number: int) -> tuple[Any, ...]:
        """The obligation of a number in a lasso."""

    @property
    def size(self) -> str:
        """How much of it was looked at, in words."""


class _Built(Frozen):
    """A graph that is there."""

    labelled: Labelled

    def state(self, number: int) -> State:
        return self.labelled.state(number)

    def owed(self, number: int) -> tuple[Any, ...]:
        return self.labelled.owed[number]

    @property
    def size(self) -> str:
        return self.labelled.graph.told


def _lives(system: System, source: _Source, decider: Decider, how: str) -> Lives:
    asked = temporal(system)
    numbers = {condition: n for n, condition in enumerate(conditions_of(system))}
    found: dict[int, Lived] = {}
    try:
        for number, prop in asked:
            found[number] = _lived(source, decider, prop, numbers)
    except (KeyboardInterrupt, MemoryError) as end:
        found = {n: Lived(Verdict.UNKNOWN, stop_of(end)) for n, _ in asked} | found
    return Lives(found, _told(source, asked, found, how))


def _told(source: _Source, asked: Asked, found: dict[int, Lived], how: str) -> str:
    """What the verdicts rest on."""
    told = [(number, prop.name) for number, prop in asked if prop.form]
    names = ", ".join(name for _, name in told)
    is_open = all(found[number].verdict is Verdict.UNKNOWN for number, _ in told)
    return f"{names}: {'checked on' if is_open else 'decided on'} {source.size} {how}"


def _lived(source: _Source, decider: Decider, prop: Temporal, numbers: dict[Expr, int]) -> Lived:
    try:
        decided = decider.decide(broken(prop.formula, numbers.__getitem__))
    except LimitError as limit:
        return Lived(Verdict.UNKNOWN, limit.args[0])
    if decided.lasso is not None:
        run = _run(source, decided.lasso) if prop.form else None  # nobody asks for that of a probe
        return Lived(Verdict.VIOLATED, run=run)
    if decided.is_open:
        return Lived(Verdict.UNKNOWN, _why_open(source.labelled))
    return Lived(Verdict.HOLDS)


def _why_open(labelled: Labelled) -> str:
    return labelled.stopped or (_CUT_OFF if labelled.cuts_off else _BOUND)


def _run(source: _Source, lasso: Lasso) -> Run:
    """The lasso as a run; staying in a state for ever is no step."""
    whole = lasso.stem.then(lasso.cycle)
    taken = [(t, label) for s, t, label in whole.steps if s != t]
    states = [whole.nodes[0], *(target for target, _ in taken)]
    start = sum(s != t for s, t, _ in lasso.stem.steps)
    owed = tuple(None if label == NOBODY else source.owed(label) for _, label in taken)
    return Run(tuple(source.state(s) for s in states), start=start, owed=owed)
