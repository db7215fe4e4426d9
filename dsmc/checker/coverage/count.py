"""Which points of a spec are passed, and how often."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.base.source import Span
from dsmc.checker.coverage.instrument import Guard, Instrumented, instrumented
from dsmc.checker.coverage.points import Point, Sort, marked
from dsmc.engine.outcome import Limits, Statistics
from dsmc.engine.progress import Watcher
from dsmc.frontend.lower import lower
from dsmc.ir import system as y
from dsmc.ir.protocol import Program
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.python import PythonSpace

#: What a model that expects to be covered expects to be passed.
REQUIRED = (Sort.ACTION, Sort.STEP, Sort.FAULT)


class Coverage(Frozen):
    """How many steps pass each point, of all steps from the states that were seen; the conditions of
    guards that are never true where those before them are, and never false.
    """

    counts: tuple[tuple[Point, int], ...]
    never_true: tuple[Span, ...]
    never_false: tuple[Span, ...]
    statistics: Statistics
    #: If not, the steps are too many to count, and a count of 1 says only that some step passes.
    is_counted: bool = True


class Passed(Frozen):
    """The points that must be passed and never are; if not `certain`, a search might find steps yet
    that pass them: `why` it did not go on.
    """

    never: tuple[Point, ...]
    certain: bool
    why: str = ""


def coverage(program: Program, limits: Limits, watch: Watcher | None = None) -> Coverage:
    """Count in the reference, in all states of the system as it is."""
    marks = marked(program)
    made = instrumented(marks, lower(marks.program))
    machine = _Counting(made.system)
    asked = frozenset(n for guard in made.guards for n in (*guard.true, *guard.false))
    goal = Goal(asked, exhaustive=True)
    found = explore(PythonSpace(machine, goal), goal, limits, watch)
    counts = tuple((point, machine.counts[number]) for point, number in made.points)
    return Coverage(counts, *list_constant_guards(made, found.hit), found.statistics)


def list_constant_guards(
    made: Instrumented, hit: frozenset[int]
) -> tuple[tuple[Span, ...], tuple[Span, ...]]:
    """Return the conditions that are never true, and those that are never false."""
    true, false = (
        tuple(g.span for g in made.guards if _never(g, which, hit)) for which in (True, False)
    )
    return true, false


def _never(guard: Guard, which: bool, decided: frozenset[int]) -> bool:
    """Is a condition never so, though it is looked at?"""
    these, others = (guard.true, guard.false) if which else (guard.false, guard.true)
    return decided.isdisjoint(these) and not decided.isdisjoint(others)


class _Counting(LeapingMachine):
    """Counts how often steps and initial states break each assertion."""

    def __init__(self, system: y.System) -> None:
        super().__init__(system)
        self.counts = Counter(self.initial()[1])

    @cached_property
    def expand(self) -> Callable[[Any, list[Any], list[int]], tuple[int, int]]:
        """See `Machine`."""
        run = self._load("expand")["expand"]

        def counted(state: Any, successors: list[Any], violated: list[int]) -> tuple[int, int]:
            passed: list[int] = []
            ends: tuple[int, int] = run(state, successors, passed)
            self.counts.update(passed)
            violated += passed
            return ends

        return counted
