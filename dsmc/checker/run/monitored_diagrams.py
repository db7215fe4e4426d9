"""Explores a system by decision diagrams, with monitors in place of observers where that is possible.

The proofs of safety and those about stuck states both begin with this.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress

from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.backends.choices import TooManyChoices
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.limits import LimitReached
from dsmc.base.work import add_work
from dsmc.checker.run.context import RunState
from dsmc.engine.outcome import DIAGRAMS, Engine, Run, Statistics
from dsmc.engine.progress import Progress
from dsmc.engine.stop import Cause, Stop
from dsmc.ir import system as y
from dsmc.reduce.interface import Goal, Reduced, describe, list_switches
from dsmc.reduce.passes import reduce_system
from dsmc.reduce.plan import SWITCHES, Reductions
from dsmc.search.diagrams.exploration import Exploration, FailingStepError, HopelessError
from dsmc.search.diagrams.questions import Questions
from dsmc.search.diagrams.runs import find_run
from dsmc.search.native.binding.diagrams import OutOfWorkError
from dsmc.search.native.binding.library import Resource
from dsmc.traces.lifting.lifter import Lifter
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate

#: More false alarms than a guarantee has monitors, so that it keeps its observer.
_ALL_MONITORS = 16
#: Another order is tried after this work and whenever that has doubled, and gets this share of it.
FIRST_RIVAL_WORK = 16.0
_RIVAL_SHARE = 0.25
#: The most work for finding one run.
_RUN_WORK = 4.0


def list_all_alarms(observers: Iterable[y.Observer]) -> tuple[str, ...]:
    """Return the false alarms after which no monitor replaces some observers."""
    return tuple(name for observer in observers for name in observer.properties) * _ALL_MONITORS


def _list_monitored(
    system: y.System, names: Collection[str], allowed: Reductions, false_alarms: Sequence[str]
) -> Iterator[Reduced]:
    """Yield a system with ever fewer monitors, since a monitor rejects some events that an observer accepts.

    Those of transactions do so most often, so they are the first to go.
    """
    only_monitors = allowed.without(name for name in SWITCHES if name != "monitors")
    transactions = [one for one in system.observers if one.history.object == "transactions"]
    previous = None
    for alarms, reductions in (
        (false_alarms, only_monitors),
        ((*false_alarms, *list_all_alarms(transactions)), only_monitors),
        ((), only_monitors.without(("monitors",))),
    ):
        goal = Goal(frozenset(names), frozenset(), reductions, false_alarms=tuple(alarms))
        (part,) = reduce_system(system, goal)
        if part.system != previous:
            yield part
        previous = part.system


class MonitoredExploration(Resource):
    """The exploration for some properties of a system. Its methods raise `ReductionError`."""

    def __init__(
        self,
        runner: RunState,
        system: y.System,
        names: Collection[str],
        allowed: Reductions,
        compiler: str,
        false_alarms: Sequence[str] = (),
    ) -> None:
        self._runner = runner
        self._compiler = compiler
        self._parts = _list_monitored(system, names, allowed, false_alarms)
        self._seconds = 0.0
        self._seeds = itertools.count(1)
        self._begin(next(self._parts))

    def _begin(self, part: Reduced) -> None:
        self.part = part
        #: The work of its exploration at which another order of the levels is tried next.
        self._rival_due = FIRST_RIVAL_WORK
        self._adopt(self._explore(seed=0))

    def _explore(self, seed: int) -> Exploration:
        try:
            return Exploration(self.part.system, self._compiler, seed)
        except CompileError as error:
            raise HopelessError(str(error)) from error

    def _adopt(self, exploration: Exploration) -> None:
        self.exploration = exploration
        self.questions = Questions(exploration)

    def close(self) -> None:
        """See `Resource`."""
        self.exploration.close()

    @contextmanager
    def spend(self, work: float, rival: Exploration | None = None) -> Iterator[None]:
        """Let its diagrams, or those of a rival, do some work in a block, and put that on the thread's meter.

        Raises `HopelessError` if they cannot go on. Running out of memory is such a reason, since the
        other engines may do with less.
        """
        diagrams = (rival or self.exploration).diagrams
        work_before = diagrams.work
        time_before = time.perf_counter()
        diagrams.work_limit = work_before + work
        try:
            yield
        except (Mistakes, TooManyChoices) as error:
            raise HopelessError("a step is too complex") from error
        except (MemoryError, LimitReached) as error:
            if isinstance(error, LimitReached) and error.resource != "memory":
                raise
            raise HopelessError("memory has run out") from error
        finally:
            add_work(diagrams.work - work_before)
            self._seconds += time.perf_counter() - time_before

    def advance(self, work: float) -> None:
        """Search for at most about some work, and show the progress. Raises `HopelessError`."""
        self._runner.raise_if_stopped()
        try:
            if self.exploration.diagrams.work >= self._rival_due:
                self._try_another_order()
            else:
                with self.spend(work):
                    self.exploration.advance()
        except FailingStepError:
            fewer_monitors = next(self._parts, None)
            if fewer_monitors is None:
                raise
            self.close()
            self._begin(fewer_monitors)
        if self._runner.watch:
            states = self.exploration.size.states
            self._runner.watch(Progress(states, 0, depth=0, frontier=0, seconds=self._seconds))

    def _try_another_order(self) -> None:
        """Start a rival from other random runs, and keep it if it gets further with a share of the work."""
        work = _RIVAL_SHARE * self._rival_due
        self._rival_due *= 2
        loser = rival = self._explore(next(self._seeds))
        try:
            while not rival.is_complete and rival.diagrams.work < work:
                with self.spend(work - rival.diagrams.work, rival):
                    rival.advance()
            if rival.is_complete or rival.size.states > self.exploration.size.states:
                loser = self.exploration
                self._adopt(rival)
        finally:
            loser.close()

    def find_run(self, original: PythonMachine, name: str) -> Run | None:
        """Try to find a validated run of the system without monitors that decides a property."""
        machine = self.exploration.machine
        number = [prop.name for prop in machine.system.properties].index(name)
        with suppress(OutOfWorkError, ReplayError), self.spend(_RUN_WORK):
            goal = self.questions.select_hit_states(machine.system.properties[number])
            if goal and (run := find_run(self.exploration, goal)):
                validate(machine, number, run)  # the goal may have further states
                lifted = Lifter(original, self.part, machine).lift(run, name)
                return lifted if isinstance(lifted, Run) else None
        return None

    def measure(self) -> Statistics:
        """Return the size of the set so far. A diagram counts neither transitions nor depth."""
        exploration = self.exploration
        return Statistics(
            states=exploration.size.states,
            transitions=0,
            initial=exploration.initial_count,
            depth=0,
            complete_depth=0,
            seconds=self._seconds,
            complete=exploration.is_complete,
            stopped="" if exploration.is_complete else Stop(Cause.ABANDONED),
            engine=Engine(DIAGRAMS, exploration.diagrams.compiler),
            reductions=describe([self.part]),
            applied=list_switches(self.part.applied),
        )
