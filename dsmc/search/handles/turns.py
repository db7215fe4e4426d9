"""One symbolic search that Python begins and C takes over. Python keeps a share, for what only it can do.

C is usually far faster. But only Python widens a loop, recognises one that does not close, drops a state that
several polyhedra cover together, and says what it cannot do. So the two search the same system in turns,
each with its own states, and the first to finish is reported.

The result is as sound as each engine, provided that:

1. the hits of both engines count (`TurnSpace.list_hits`);
2. a property that the finishing engine could not evaluate stays refused (`TurnSpace.list_refused`);
3. if both engines give up, the search ends as Python's did (`TurnSpace._leave_to_python`).

How the work is shared is a heuristic, which `docs/design/handles.md` describes. Turns are measured in
counted work, so the result is the same in every run.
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
#: A shape with this many regions in C is a sign of a loop.
_MANY_REGIONS = 64
#: Python gets as much work as C does on regions. It gets this multiple while C saves little, because
#: that work exceeds what Python would need for the steps.
_SHARE_IF_SOLVING = 4.0
#: C is not judged before this much work on regions, since none of its first questions has a known answer.
_WARM_UP = 0.5
#: Once a loop has taken C to the state limit, Python gets this much work for each of C's states.
_WORK_PER_STATE = 1e-4
#: Once Python has given up, C may do this much work on regions, or as much as on all else.
_LAST_WORK = 4.0


class _TurnEndedError(Exception):
    """Interrupts the engine in Python at a pause, from which it can resume."""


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
        self._goal = goal
        self._python = SymbolicSpace(concrete, goal, symmetric, requested)
        self.error = concrete.error
        self.is_bounded = self._python.is_bounded
        self.requested = requested

        #: The search in C, which is only built once Python has used up its head start.
        self._compiled: HandleSpace | None = None
        self._compiled_arguments = (concrete, goal, config, limits, symmetric, requested)
        #: An `expect` line may state the counts of an exhaustive search, so those must be Python's.
        self._may_use_c = not goal.exhaustive
        #: Whether C has reached the state limit, and only waits for Python's last turn.
        self._is_compiled_full = False

        #: The engine whose turn it is, and the one whose counts are reported.
        self._active: StateSpace = self._python
        self._leading: StateSpace = self._python
        self._has_python_turn_begun = False
        #: How Python has ended, if it has given up while C was running. It may have proved some properties.
        self._python_end: Stopped | Event | None = None

        is_large = count_statements(concrete.system) >= _MANY_STATEMENTS
        self._usual_share = _SHARE_IF_LARGE if is_large else 1
        #: Python's effort in its finished turns, and that of both engines at the last call of `begin`.
        self._earlier_python_effort = Effort(0)
        self._effort_at_begin = Effort(0)

    def close(self) -> None:
        """Free the states in C."""
        if self._compiled:
            self._compiled.close()

    # ------------------------------------------------------------ turns

    def begin(self, control: BatchControl) -> Event:
        """Begin the search, or resume an interrupted one."""
        if self._active is self._python:
            self._end_python_turn()  # so that the work of others since then is not charged to it
        self._effort_at_begin = self._sum_effort()
        return self.advance(control)

    def advance(self, control: BatchControl) -> Event:
        """Let the engine whose turn it is work until its next event."""
        self._control = control
        if self._active is self._python:
            return self._advance_python()
        assert self._compiled
        return self._advance_compiled(self._compiled)

    def _advance_python(self) -> Event:
        """Let Python work, and switch to C if its turn ends or it gives up."""
        try:
            event = self._run_python()
        except _TurnEndedError:
            event = None
        except Stopped as stop:
            # C may manage what Python cannot. Any other stop, such as a limit, ends both searches.
            has_given_up = cause_of(stop.stop) is Cause.UNSUPPORTED
            if not (has_given_up and self._is_compiled_running):
                raise
            self._python_end = stop
            event = None
        if event is None:
            return self._switch_to_c()

        if event is Event.EXHAUSTED:
            if self._is_compiled_running and self._python.measure(is_exhausted=True).stopped:
                # Widening has proved only some of the properties, and C may still decide all.
                self._python_end = event
                return self._switch_to_c()
            self._leading = self._python
        return event

    def _run_python(self) -> Event:
        """Begin or continue Python's turn, up to its next event."""
        if self._has_python_turn_begun:
            return self._python.advance(self)
        self._has_python_turn_begun = True
        return self._python.begin(self)

    def _end_python_turn(self) -> None:
        """Save Python's effort, because it counts from zero again in its next turn."""
        self._earlier_python_effort = self._sum_python_effort()
        self._has_python_turn_begun = False

    def _switch_to_c(self) -> Event:
        """End Python's turn, and give the next one to C."""
        self._end_python_turn()
        if self._compiled is None:
            return self._compile()
        self._active = self._compiled
        return Event.EVALUATED

    def _compile(self) -> Event:
        """Build and begin the search in C. If C declines the system, Python goes on alone."""
        # A search that ends within the head start does not pay for these imports.
        from dsmc.backends.c.toolchain.tinycc import CompileError
        from dsmc.search.handles.space import HandleSpace

        try:
            self._compiled = HandleSpace(*self._compiled_arguments)
        except (CompileError, UnsupportedError):
            return self._leave_to_python()
        self._active = self._compiled
        return self._advance_compiled(self._compiled, must_begin=True)

    def _advance_compiled(self, compiled: HandleSpace, *, must_begin: bool = False) -> Event:
        """Let C work, unless Python is due for a turn or C should give up."""
        if self._is_compiled_full:  # Python's last turn has not finished the search either
            self._leading = compiled
            return Event.FULL

        is_python_running = self._python_end is None
        if is_python_running and self._is_python_due():
            self._active = self._python
            return Event.PAUSED
        if not is_python_running and _is_stuck_on_regions(compiled):
            return self._leave_to_python()

        try:
            event = compiled.begin(self) if must_begin else compiled.advance(self)
        except UnsupportedError:
            return self._leave_to_python()

        if event is Event.FULL and is_python_running and self._may_loop():
            # Widening may need fewer states, so Python gets a last turn.
            self._is_compiled_full = True
            self._active = self._python
            self._leading = self._python
            return Event.PAUSED
        if event in (Event.FULL, Event.EXHAUSTED):
            self._leading = compiled
        return event

    def _leave_to_python(self) -> Event:
        """End the search in C, whose hits remain. If Python has given up too, report how it ended."""
        self._may_use_c = False
        self._active = self._python
        self._leading = self._python
        if self._python_end is None:
            return Event.EVALUATED
        if isinstance(self._python_end, Stopped):
            raise self._python_end
        return self._python_end

    @property
    def _is_compiled_running(self) -> bool:
        return self._compiled is not None and self._may_use_c

    # ------------------------------------------------------------ sharing the work

    def _may_loop(self) -> bool:
        """Return whether C has so many regions of one shape that a loop may need Python's widening."""
        assert self._compiled
        return self._compiled.search.measure_covering().most >= _MANY_REGIONS

    def _is_mostly_solving(self) -> bool:
        """Return whether C has spent more work on regions than Python would have needed for its steps."""
        assert self._compiled
        saved_work = SYMBOLIC_TRANSITION * self._compiled.counts().transitions
        return self._compiled.measure_region_work() > max(saved_work, _WARM_UP)

    def _is_python_due(self) -> bool:
        """Return whether Python has done less than its share of the work."""
        effort = self._sum_python_effort()
        work = SYMBOLIC_TRANSITION * effort.transitions + effort.solving
        return work < self._find_python_budget()

    def _find_python_budget(self) -> float:
        """Return the work that Python may have done by now. It grows with C's work on regions.

        Ordinary steps are where C is faster, so they earn Python nothing. Much work on regions suggests a
        loop or hard arithmetic, with which Python may finish first.
        """
        head_start = self._usual_share * HEAD_START
        if self._compiled is None:
            return head_start

        if self._is_mostly_solving():
            share = _SHARE_IF_SOLVING
        elif self._may_loop():
            share = 1
        else:
            share = self._usual_share

        budget = head_start + share * self._compiled.measure_region_work()
        if self._is_compiled_full:
            budget += _WORK_PER_STATE * self._compiled.counts().states
        return budget

    def _sum_python_effort(self) -> Effort:
        """Return Python's effort in all its turns, including the current one."""
        earlier = self._earlier_python_effort
        if not self._has_python_turn_begun:
            return earlier
        current = self._python.measure_effort()
        transitions = earlier.transitions + current.transitions
        return Effort(transitions, solving=earlier.solving + current.solving)

    def _sum_effort(self) -> Effort:
        """Return the effort of both engines. C reports all of its work as `solving`."""
        effort = self._sum_python_effort()
        compiled_work = self._compiled.measure_effort().solving if self._compiled else 0.0
        return effort._replace(solving=effort.solving + compiled_work)

    # ------------------------------------------------------------ the engines' control

    def end_batch(self, counts: Counts, note: str = "", unstored: int = 0) -> None:
        """Report the counts of the engine that has got further, and end Python's turn if it is over."""
        self._update_leader()
        leading_counts = counts if self._active is self._leading else self.counts()
        self._control.end_batch(leading_counts, note)

        if self._active is self._python and self._may_use_c and not self._is_python_due():
            raise _TurnEndedError

    def _update_leader(self) -> None:
        """Let the active engine lead if it has reached more levels than the other."""
        other = self._compiled if self._active is self._python else self._python
        if other and self._active.counts().levels > other.counts().levels:
            self._leading = self._active

    def must_stop(self) -> bool:
        """Return whether time or memory is used up."""
        return self._control.must_stop()

    @property
    def seconds_left(self) -> float:
        """The time until the limit of the whole search."""
        return self._control.seconds_left

    # ------------------------------------------------------------ results

    def _list_spaces(self) -> list[StateSpace]:
        return [self._python, self._compiled] if self._compiled else [self._python]

    def counts(self) -> Counts:
        """Return the size of the search that has got further."""
        return self._leading.counts()

    def measure_effort(self) -> Effort:
        """Return the effort of both engines since the last call of `begin`."""
        now = self._sum_effort()
        earlier = self._effort_at_begin
        # This tells the scheduler that the approximate searches are worth starting.
        is_fragmented = self._is_compiled_running and (
            self._may_loop() or self._is_mostly_solving()
        )
        return Effort(
            now.transitions - earlier.transitions,
            solving=now.solving - earlier.solving,
            is_fragmented=is_fragmented,
        )

    def list_hits(self) -> list[int]:
        """Return the properties that either engine has hit."""
        hits = []
        for space in self._list_spaces():
            hits += space.list_hits()
        return list(dict.fromkeys(hits))

    def list_refused(self) -> Mapping[int, str]:
        """Return the properties without a hit that the leading engine could not evaluate."""
        hits = self.list_hits()
        refused = self._leading.list_refused()
        return {prop: reason for prop, reason in refused.items() if prop not in hits}

    def list_notes(self) -> tuple[str, ...]:
        """Return the remarks on the reported counts."""
        return self._leading.list_notes()

    def find_run(self, prop: int) -> Run:
        """Return Python's run to a hit if it has one, and otherwise that of C."""
        if prop in self._python.list_hits():
            return self._python.find_run(prop)
        assert self._compiled
        return self._compiled.find_run(prop)

    def recover_runs(self, lost: frozenset[int]) -> Recovered:
        """Return which of the hits without a run may lie behind a range error."""
        return excuse_lost_runs(lost, self.list_hits(), self.error)

    def find_pump(self, seconds: float) -> Pump | None:
        """Let the engine that has just reported crowded states look for an ever-growing channel."""
        return self._active.find_pump(seconds)

    def get_growth(self) -> Pump | None:
        """Return the first channel growth that an engine has seen."""
        for space in self._list_spaces():
            if growth := space.get_growth():
                return growth
        return None

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final counts of the leading engine."""
        statistics = self._leading.measure(is_exhausted=is_exhausted)
        # The search is complete without a probe. A guarantee that needs one is refused itself.
        undecided = self.list_refused().keys() - self._goal.probes
        if undecided:
            return statistics
        # If Python has given up on some properties, then C has hit them all.
        return replace(statistics, stopped="")


def _is_stuck_on_regions(compiled: HandleSpace) -> bool:
    """Return whether regions have taken much work in C, and more than all else, as in an endless loop."""
    region_work = compiled.measure_region_work()
    other_work = compiled.measure_effort().solving - region_work
    return region_work > max(_LAST_WORK, other_work)
