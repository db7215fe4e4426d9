"""Converts counts into work (see `base.work`). The weights are typical seconds, measured on the ladder."""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence

from dsmc.base.frozen import cache_on_node
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.results import LogEntry
from dsmc.engine.progress import SYMBOLIC_TRANSITION, ObservedMilestone, Progress, WideProgress
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.system import System

#: One transition in Python. In C: for each word of a state, each collection and each observer.
_PYTHON, _WORD, _COLLECTION, _OBSERVER = 5e-6, 2e-8, 6e-8, 2e-6
#: If an observer's calls are counted: each of them, and in place of `_OBSERVER` the look in C's cache.
_CALL, _CACHED = 4e-5, 2e-7
#: One value of a wide choice in Python.
_VALUE = 5e-7
#: A step of a random run in Python, which labels all successors.
_PYTHON_STEP = 2e-4
#: The factors for canonicalising a state, for selecting a stubborn set and for saturating a state.
_SYMMETRY, _PARTIAL_ORDER, _SATURATION = 2.5, 4, 2
#: Each further entry of a map of collections, such as the queue of a link: to copy it, and to
#: canonicalise it for each interchangeable name.
_ENTRY, _RENAMED_ENTRY = 4e-9, 2e-9
#: A step of a random run computes about this many transitions. With observers it costs several times
#: that, because their answers are seldom cached.
_RANDOM_STEP, _RANDOM_OBSERVED = 10, 4
#: To compile a system for a search, and more for each statement. The front end takes twice as much,
#: and an analysis or an audit five times.
_COMPILING, _STATEMENT, _FRONT_END, _ANALYSIS = 0.05, 3e-4, 2, 5


def make_meter(attempt: Attempt, original: System) -> Callable[[Progress], float]:
    """Return the function that gives the work of an attempt up to a milestone."""
    cost = functools.cache(functools.partial(_estimate_cost, attempt, original))

    def measure(now: Progress) -> float:
        if isinstance(now, ObservedMilestone):
            return cost(_CACHED) * now.transitions + _CALL * now.observer_calls
        if isinstance(now, WideProgress):
            return cost(_OBSERVER) * now.effort.transitions + _VALUE * now.effort.values
        return cost(_OBSERVER) * now.transitions

    return measure


def _estimate_cost(attempt: Attempt, original: System, per_observer: float) -> float:
    """Return the work of one transition of an attempt."""
    if attempt.config.engine == "python":
        return _PYTHON
    if attempt.config.engine == "symbolic":
        return SYMBOLIC_TRANSITION
    from dsmc.backends.c.codegen.layout import Layout
    from dsmc.backends.c.codegen.support import find_obstacle

    part = attempt.part
    system = part.system if part else original
    if find_obstacle(system):  # Python runs in place of C
        return _PYTHON_STEP if attempt.reason is Reason.RANDOM else _PYTHON
    layout = Layout(system)
    entries = sum(_count_collections(of) - 1 for of in layout.boxed.values())
    cost = _WORD * layout.packed_words + _COLLECTION * len(layout.boxed) + _ENTRY * entries
    observing = per_observer * len(system.observers)
    if attempt.reason is Reason.RANDOM:
        return (cost + observing) * _RANDOM_STEP * (_RANDOM_OBSERVED if observing else 1)
    if part and part.hints.symmetric:
        names = sum(of.size for of in part.hints.symmetric)
        cost = cost * _SYMMETRY + _RENAMED_ENTRY * entries * names
    cost += observing
    cost *= _SATURATION if attempt.reason is Reason.SATURATION else 1
    return cost * (_PARTIAL_ORDER if part and part.hints.stubborn else 1)


def estimate_overhead(system: System, log: Sequence[LogEntry]) -> float:
    """Return the work of a check with these attempts, apart from its transitions and its solver."""
    attempts = (estimate_setup(system, is_search=bool(entry.statistics)) for entry in log)
    return _FRONT_END * estimate_setup(system, is_search=True) + sum(attempts)


def estimate_setup(system: System, *, is_search: bool) -> float:
    """Return the work of a search or an analysis, apart from its transitions and its solver."""
    return (1 if is_search else _ANALYSIS) * (_COMPILING + _STATEMENT * _count_statements(system))


@cache_on_node
def _count_statements(system: System) -> int:
    return sum(1 for action in system.actions for _ in s.walk(action.body))


def _count_collections(of: t.Type) -> int:
    return (t.size(of.key) or 1) * _count_collections(of.value) if isinstance(of, t.Map) else 1
