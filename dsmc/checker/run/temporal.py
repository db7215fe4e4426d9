"""Checks temporal properties on the state graph, after the search that visits its states."""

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
from dsmc.engine.outcome import Limits, Run, TemporalResult, TemporalResults, Verdict, Whole
from dsmc.engine.search import (
    Watcher,
    is_full,
    memory_limit,
    time_limit,
)
from dsmc.engine.stop import Cause, cause_of, stop_of
from dsmc.engine.time_left import TimeLeft
from dsmc.ir.expr import Expr
from dsmc.ir.system import NoError, System, Temporal
from dsmc.reduce.interface import Reduced
from dsmc.traces.lifting.lifter import Lifter

if TYPE_CHECKING:
    from dsmc.backends.c.search.driver import Driver

#: Temporal properties with their numbers.
Asked: TypeAlias = Sequence[tuple[int, Temporal]]

_CUT_OFF = "a range error cut off some runs"
_BOUND = "a run beyond the `explore while` bound may violate it"
#: The stops that a search with fewer reductions would meet too.
LIMITS = (Cause.TIME_LIMIT, Cause.INTERRUPTED, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


def check_temporal(
    machine: PythonMachine,
    *,
    fair: bool = True,
    limits: Limits = Limits(),  # noqa: B008
    watch: Watcher | None = None,
    stopped: str = "",
) -> TemporalResults:
    """Check all temporal properties on one graph that the Python engine builds.

    If the search before it `stopped` early, an incomplete graph reports that reason.
    """
    tick = _make_limit_check(limits)
    conditions = conditions_of(machine.system)
    labelled = build(machine, conditions, fair=fair, limits=limits, watch=watch)
    if labelled.stopped and stopped:
        labelled = replace(labelled, stopped=stopped)
    built = _BuiltGraph(labelled)
    decider = Decider(lambda: built.labelled.graph, tick=tick)
    method = _describe_method("Python", fair=fair)
    lacks_initial = machine.error in machine.initial()[1]
    return _check_all(machine.system, built, decider, method, lacks_initial=lacks_initial)


def check_temporal_in_c(
    driver: Driver, system: System, stopped: str = "", *, fair: bool, limits: Limits
) -> TemporalResults:
    """Check them on the states that a C search has stored. `stopped` is why it ended early."""
    from dsmc.backends.c.liveness.whole import WholeRuns

    method = _describe_method("C", fair=fair)
    at_start = (system.properties[n] for n, (level, _) in driver.decided().items() if level == 0)
    lacks_initial = any(isinstance(prop, NoError) for prop in at_start)
    whole = WholeRuns(driver, system, stopped, fair=fair, limits=limits)
    try:
        decider = Decider(lambda: whole.labelled.graph, whole.breaking, _make_limit_check(limits))
        return _check_all(system, whole, decider, method, lacks_initial=lacks_initial)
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
    """Return the check of temporal properties after a search of a reduced system on `machine`.

    A property whose lasso is not confirmed in the original stays unknown.
    """
    from dsmc.backends.c.liveness.inside import is_whole
    from dsmc.backends.c.liveness.whole import WholeRuns
    from dsmc.traces.lifting.lasso import explore_along

    seconds_left, tick = TimeLeft(limits.seconds), _make_limit_check(limits)
    properties = {prop.name: prop for _, prop in temporal(original.system)}
    conditions = {condition: n for n, condition in enumerate(conditions_of(original.system))}

    def confirm(name: str, lasso: Run) -> TemporalResult:
        left = replace(limits, seconds=seconds_left(), states=None)
        built = _BuiltGraph(
            explore_along(original, machine, part, lifter, name, lasso, left, fair=fair)
        )
        decider = Decider(lambda: built.labelled.graph, tick=tick)
        result = _check_property(built, decider, properties[name], conditions)
        return (
            result
            if result.run or cause_of(result.note) in LIMITS
            else TemporalResult(Verdict.UNKNOWN)
        )

    def decide(driver: Driver, stopped: str) -> TemporalResults:
        if stopped or not is_whole(driver, part.system):
            return TemporalResults({})
        left = replace(limits, seconds=seconds_left())
        with closing(
            WholeRuns(driver, part.system, "", fair=fair, limits=left, hints=part.hints)
        ) as whole:
            decider = Decider(lambda: whole.labelled.graph, whole.breaking, tick)
            reduced = _check_all(
                part.system, whole, decider, _describe_method("C", fair=fair, reduced=True)
            )
        found = {
            number: confirm(part.system.properties[number].name, result.run)
            if result.run
            else result
            for number, result in reduced.found.items()
        }
        return replace(reduced, found=found)

    return decide


def find_lasso_along(original: PythonMachine, name: str, states: Collection[State]) -> Run | None:
    """Look for a fair lasso that violates the named property and passes only through some states."""
    conditions = conditions_of(original.system)
    built = _BuiltGraph(build(original, conditions, only=states))
    prop = next(prop for _, prop in temporal(original.system) if prop.name == name)
    numbers = {condition: n for n, condition in enumerate(conditions)}
    return _check_property(built, Decider(lambda: built.labelled.graph), prop, numbers).run


def _make_limit_check(limits: Limits) -> Callable[[], None]:
    """Return a function that raises `LimitError` at a time or memory limit, counted from now."""
    began = time.perf_counter()

    def check() -> None:
        poll()
        if limits.seconds is not None and time.perf_counter() - began >= limits.seconds:
            raise LimitError(time_limit(limits.all_seconds))
        if is_full(limits):
            raise LimitError(memory_limit(limits.memory or 0))

    return check


def _describe_method(engine: str, *, fair: bool, reduced: bool = False) -> str:
    method = "with" if reduced else "without"
    return f"in {engine}, {method} reductions{'' if fair else ', without fairness'}"


class _Graph(Protocol):
    """A state graph that may be built on demand."""

    @property
    def labelled(self) -> Labelled:
        """The graph. Raises `MemoryError`, or `KeyboardInterrupt`."""

    def state(self, number: int) -> State:
        """Return the state of a node in a lasso."""

    def owed(self, number: int) -> tuple[Any, ...]:
        """Return the fairness constraint of an edge label in a lasso."""

    @property
    def size(self) -> str:
        """How much of it was examined, in words."""


class _BuiltGraph(Frozen):
    """A graph that is built already."""

    labelled: Labelled

    def state(self, number: int) -> State:
        return self.labelled.state(number)

    def owed(self, number: int) -> tuple[Any, ...]:
        return self.labelled.owed[number]

    @property
    def size(self) -> str:
        return self.labelled.graph.told


def _check_all(
    system: System, source: _Graph, decider: Decider, method: str, *, lacks_initial: bool = False
) -> TemporalResults:
    """Check each property. None holds on a graph that `lacks_initial` states due to a range error."""
    asked = temporal(system)
    numbers = {condition: n for n, condition in enumerate(conditions_of(system))}
    found: dict[int, TemporalResult] = {}
    try:
        for number, prop in asked:
            found[number] = _check_property(source, decider, prop, numbers)
            if lacks_initial and found[number].verdict is Verdict.HOLDS:
                found[number] = TemporalResult(Verdict.UNKNOWN, _CUT_OFF)
    except (KeyboardInterrupt, MemoryError) as end:
        found = {n: TemporalResult(Verdict.UNKNOWN, stop_of(end)) for n, _ in asked} | found
    return TemporalResults(found, _describe_graph(source, asked, found, method))


def _describe_graph(
    source: _Graph, asked: Asked, found: dict[int, TemporalResult], method: str
) -> str:
    """Say on which graph the properties were checked."""
    written = [(number, prop.name) for number, prop in asked if prop.form]
    names = ", ".join(name for _, name in written)
    is_open = all(found[number].verdict is Verdict.UNKNOWN for number, _ in written)
    return f"{names}: {'checked on' if is_open else 'decided on'} {source.size} {method}"


def _check_property(
    source: _Graph, decider: Decider, prop: Temporal, numbers: dict[Expr, int]
) -> TemporalResult:
    try:
        decided = decider.decide(broken(prop.formula, numbers.__getitem__))
    except LimitError as limit:
        return TemporalResult(Verdict.UNKNOWN, limit.args[0])
    if decided.lasso is not None:
        run = _convert_lasso(source, decided.lasso) if prop.form else None  # a probe needs no trace
        return TemporalResult(Verdict.VIOLATED, run=run)
    if decided.is_open:
        return TemporalResult(Verdict.UNKNOWN, _explain_unknown(source.labelled))
    return TemporalResult(Verdict.HOLDS)


def _explain_unknown(labelled: Labelled) -> str:
    return labelled.stopped or (_CUT_OFF if labelled.cuts_off else _BOUND)


def _convert_lasso(source: _Graph, lasso: Lasso) -> Run:
    """Turn a lasso into a run, without its stuttering steps."""
    whole = lasso.stem.then(lasso.cycle)
    taken = [(t, label) for s, t, label in whole.steps if s != t]
    states = [whole.nodes[0], *(target for target, _ in taken)]
    start = sum(s != t for s, t, _ in lasso.stem.steps)
    owed = tuple(None if label == NOBODY else source.owed(label) for _, label in taken)
    return Run(tuple(source.state(s) for s in states), start=start, owed=owed)
