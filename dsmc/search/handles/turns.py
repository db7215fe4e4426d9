"""One symbolic search that Python begins and C takes over. Python keeps a share, for what only it can do.

C is usually far faster. But only Python widens a loop, recognises one that does not close, drops a state that
several polyhedra cover together, and says what it cannot do. Each keeps its states while the other works, and
both search breadth-first, so their hits add up. Turns are measured in counted work, so the result is the same
in every run.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits, Pump, Run, SearchConfig, Statistics
from dsmc.engine.progress import SYMBOLIC_TRANSITION, Effort
from dsmc.engine.stop import Cause, Stopped, cause_of
from dsmc.ir.size import count_statements
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.goal import Goal
from dsmc.search.space import BatchControl, Counts, Event, Recovered, StateSpace
from dsmc.search.symbolic.runs import excuse_lost_runs
from dsmc.search.symbolic.space import SymbolicSpace

if TYPE_CHECKING:
    from dsmc.search.handles.space import HandleSpace

#: The work of Python before C is compiled. A search that ends by then has Python's counts.
HEAD_START = 0.5
#: With this many statements, a system has so much control state that Python seldom finishes first. Its
#: head start shrinks by this factor, and so does its share while there is no sign of a loop.
_MANY_STATEMENTS = 300
_SHARE_IF_LARGE = 0.1
#: A shape with so many regions in C is a sign of a loop.
_MANY_REGIONS = 64
#: Python gets as much work as C does on regions. It gets this multiple while C saves little, because
#: that work exceeds what Python would need for the steps.
_SHARE_IF_SOLVING = 4.0
#: C is not judged before this much work on regions, since none of its first questions has a known answer.
_WARM_UP = 0.5
#: Once a loop has filled the store of C, Python gets this much work for each of its states.
_WORK_PER_STATE = 1e-4
#: Once Python has given up, C may do this much work on regions, or as much as on all else.
_LAST_WORK = 4.0


class _TurnEndedError(Exception):
    """Unwinds the engine in Python at a pause, from which it can continue."""


class TurnSpace(StateSpace):
    """The states of both engines. It is also their `BatchControl`, and passes their reports on."""

    has_fixed_batches = True

    def __init__(
        self,
        concrete: PythonMachine,
        goal: Goal,
        config: SearchConfig,
        limits: Limits,
        symmetric: tuple[Symmetric, ...],
        requested: float,
    ) -> None:
        self._arguments, self._goal = (concrete, goal, config, limits, symmetric), goal
        self._python = SymbolicSpace(concrete, goal, symmetric, requested)
        self.error, self.is_bounded, self.requested = (
            concrete.error,
            self._python.is_bounded,
            requested,
        )
        self._compiled: HandleSpace | None = None
        #: The engine whose turn it is, and the one whose counts are reported.
        self._active: StateSpace = self._python
        self._leading: StateSpace = self._python
        self._must_begin, self._is_full = True, False
        #: The counts of a search that must visit every state may be expected, and are Python's.
        self._may_compile = not goal.exhaustive
        is_large = count_statements(concrete.system) >= _MANY_STATEMENTS
        self._usual_share = _SHARE_IF_LARGE if is_large else 1
        #: How Python has given up, if it has.
        self._gave_up: Stopped | Event | None = None
        #: Python's effort in its earlier turns, and that of both when the loop last began.
        self._spent = self._earlier = Effort(0)

    def close(self) -> None:
        """Free the states in C."""
        if self._compiled:
            self._compiled.close()

    # ------------------------------------------------------------ turns

    def begin(self, control: BatchControl) -> Event:
        """Begin the search, or continue one that was abandoned in a pause."""
        if self._active is self._python:
            self._end_python_turn()
        self._earlier = self._sum_effort()
        return self.advance(control)

    def advance(self, control: BatchControl) -> Event:
        """Let the engine whose turn it is work until its next event."""
        self._control = control
        if self._active is self._python:
            return self._advance_python()
        assert self._compiled
        return self._advance_compiled(self._compiled)

    def _advance_python(self) -> Event:
        python, must_begin, self._must_begin = self._python, self._must_begin, False
        try:
            event = python.begin(self) if must_begin else python.advance(self)
            if event is not Event.EXHAUSTED:
                return event
            if not (self._is_compiled_running and python.measure(is_exhausted=True).stopped):
                self._leading = python
                return event
            self._gave_up = event
        except _TurnEndedError:
            pass
        except Stopped as stop:
            if not (self._is_compiled_running and cause_of(stop.stop) is Cause.UNSUPPORTED):
                raise
            self._gave_up = stop
        self._end_python_turn()
        if self._compiled is None:
            return self._compile()
        self._active = self._compiled
        return Event.EVALUATED

    def _end_python_turn(self) -> None:
        self._spent, self._must_begin = self._sum_python_effort(), True

    def _compile(self) -> Event:
        from dsmc.backends.c.toolchain.tinycc import CompileError
        from dsmc.search.handles.space import HandleSpace

        try:
            self._compiled = self._active = HandleSpace(*self._arguments, self.requested)
        except (CompileError, UnsupportedError):
            return self._leave_to_python()
        return self._advance_compiled(self._compiled, must_begin=True)

    def _advance_compiled(self, compiled: HandleSpace, *, must_begin: bool = False) -> Event:
        regions = compiled.measure_region_work()
        if self._is_full:
            self._leading = compiled
            return Event.FULL
        if self._gave_up is None and self._measure_python() < self._find_python_share():
            self._active = self._python
            return Event.PAUSED
        if self._gave_up and regions > max(_LAST_WORK, compiled.measure_effort().solving - regions):
            return self._leave_to_python()
        try:
            event = compiled.begin(self) if must_begin else compiled.advance(self)
        except UnsupportedError:
            return self._leave_to_python()
        if event is Event.FULL and self._may_loop() and self._gave_up is None:
            # Widening may need fewer states, so Python gets a last turn.
            self._is_full = True
            self._active = self._leading = self._python
            return Event.PAUSED
        if event in (Event.FULL, Event.EXHAUSTED):
            self._leading = compiled
        return event

    def _leave_to_python(self) -> Event:
        """End the search in C, whose hits remain."""
        self._may_compile, self._active, self._leading = False, self._python, self._python
        if isinstance(self._gave_up, Stopped):
            raise self._gave_up
        return self._gave_up or Event.EVALUATED

    @property
    def _is_compiled_running(self) -> bool:
        return self._compiled is not None and self._may_compile

    def _may_loop(self) -> bool:
        assert self._compiled
        return self._compiled.search.measure_covering().most >= _MANY_REGIONS

    def _is_mostly_solving(self) -> bool:
        """Return whether regions cost C more than it saves on steps."""
        assert self._compiled
        saved = SYMBOLIC_TRANSITION * self._compiled.counts().transitions
        return self._compiled.measure_region_work() > max(saved, _WARM_UP)

    def _find_python_share(self) -> float:
        """Return the work that Python may have done by now."""
        head_start = self._usual_share * HEAD_START
        if self._compiled is None:
            return head_start

        if self._is_mostly_solving():
            share = _SHARE_IF_SOLVING
        elif self._may_loop():
            share = 1
        else:
            share = self._usual_share
        last = _WORK_PER_STATE * self._compiled.counts().states if self._is_full else 0
        return head_start + share * self._compiled.measure_region_work() + last

    def _sum_python_effort(self) -> Effort:
        spent, now = self._spent, Effort(0) if self._must_begin else self._python.measure_effort()
        return Effort(spent.transitions + now.transitions, solving=spent.solving + now.solving)

    def _measure_python(self) -> float:
        effort = self._sum_python_effort()
        return SYMBOLIC_TRANSITION * effort.transitions + effort.solving

    def _sum_effort(self) -> Effort:
        effort = self._sum_python_effort()
        compiled = self._compiled.measure_effort().solving if self._compiled else 0.0
        return effort._replace(solving=effort.solving + compiled)

    # ------------------------------------------------------------ the engines' control

    def end_batch(self, counts: Counts, note: str = "", unstored: int = 0) -> None:
        """Report the counts of the engine that has got further, and end Python's turn if it is over."""
        is_python, python_levels = self._active is self._python, self._python.counts().levels
        if not is_python and counts.levels > python_levels:
            self._leading = self._active
        elif is_python and self._compiled and python_levels > self._compiled.counts().levels:
            self._leading = self._python
        self._control.end_batch(counts if self._active is self._leading else self.counts(), note)
        if is_python and self._may_compile and self._measure_python() >= self._find_python_share():
            raise _TurnEndedError

    def must_stop(self) -> bool:
        """See `BatchControl`."""
        return self._control.must_stop()

    @property
    def seconds_left(self) -> float:
        """See `BatchControl`."""
        return self._control.seconds_left

    # ------------------------------------------------------------ results

    def _list_spaces(self) -> list[StateSpace]:
        return [self._python, self._compiled] if self._compiled else [self._python]

    def counts(self) -> Counts:
        """Return the size of the search that has got further."""
        return self._leading.counts()

    def measure_effort(self) -> Effort:
        """Return the effort of both engines since the search began or continued."""
        now, earlier = self._sum_effort(), self._earlier
        return Effort(
            now.transitions - earlier.transitions,
            solving=now.solving - earlier.solving,
            is_fragmented=self._is_compiled_running
            and (self._may_loop() or self._is_mostly_solving()),
        )

    def list_hits(self) -> list[int]:
        """Return the properties that either engine has hit."""
        return list(dict.fromkeys(n for space in self._list_spaces() for n in space.list_hits()))

    def list_refused(self) -> Mapping[int, str]:
        """Return the properties without a hit that the leading engine could not evaluate."""
        hits = self.list_hits()
        return {n: why for n, why in self._leading.list_refused().items() if n not in hits}

    def list_notes(self) -> tuple[str, ...]:
        """Return the remarks on the reported counts."""
        return self._leading.list_notes()

    def find_run(self, prop: int) -> Run:
        """Return Python's run to a hit if it has one, and otherwise that of C."""
        return next(one for one in self._list_spaces() if prop in one.list_hits()).find_run(prop)

    def recover_runs(self, lost: frozenset[int]) -> Recovered:
        """See `excuse_lost_runs`."""
        return excuse_lost_runs(lost, self.list_hits(), self.error)

    def find_pump(self, seconds: float) -> Pump | None:
        """Let the engine that has met the messages look for growth."""
        return self._active.find_pump(seconds)

    def get_growth(self) -> Pump | None:
        """Return the first growth that an engine has seen."""
        return next(filter(None, (space.get_growth() for space in self._list_spaces())), None)

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final counts. C may have hit what Python has given up on."""
        statistics = self._leading.measure(is_exhausted=is_exhausted)
        is_open = not self._goal.probes.issuperset(self.list_refused())
        return statistics if is_open else replace(statistics, stopped="")
