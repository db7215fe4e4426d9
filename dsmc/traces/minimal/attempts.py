"""Lists of acts, taken in the reference: what is a run there, and shows the same, is a candidate."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Sequence

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import Frozen
from dsmc.engine.outcome import Run
from dsmc.traces.minimal.acts import Act, act_of
from dsmc.traces.minimal.budget import Budget
from dsmc.traces.minimal.goals import Goal
from dsmc.traces.minimal.order import Rank, rank, ranks_at_most
from dsmc.traces.record.following import Follower, Path, extend_paths
from dsmc.traces.runs.ticks import group_ticks


class Candidate(Frozen):
    """A run that shows what it has to: its steps, those of its `acts` that may be others, its rank."""

    run: Run
    steps: tuple[TracedStep, ...]
    acts: tuple[Act, ...]
    rank: Rank
    #: The rank without the deciding step, if the run ends in one.
    rank_of_acts: Rank


class Attempts:
    """Replays lists of acts within a budget, and keeps the `best` run that decides a property.

    That is the given `run` at first. Raises `ReplayError` if it is no run.
    """

    def __init__(self, machine: PythonMachine, number: int, run: Run, budget: Budget) -> None:
        self.machine = machine
        self._goal = Goal(machine, number, run, budget)
        self._follower = Follower(
            machine, charge=budget.step, charge_ticks=budget.wait, charge_choices=budget.choose
        )
        self._find_act = functools.cache(functools.partial(act_of, machine.system))
        self._initial = machine.initial()[0]
        self._budget = budget
        self.best = self._candidate(run)
        #: The runs along each prefix of the acts of `_followed`, as far as they were needed.
        self._prefixes: list[list[Path]] = []
        self._followed: Candidate | None = None

    def is_enabled(self, position: int, act: Act) -> bool:
        """Return whether an act can be taken in place of the best run's act at a position."""
        return bool(self._advance(self._follow_best(position), act))

    def _follow_best(self, length: int) -> list[Path]:
        """Return the runs that take the first acts of the best run, from any initial state."""
        if self._followed is not self.best:
            self._followed = self.best
            starts = dict.fromkeys([self.best.run.states[0], *self._initial])
            self._prefixes = [list(map(Path, starts))]
        for act in self.best.acts[len(self._prefixes) - 1 : length]:
            paths = self._prefixes[-1]
            self._prefixes.append(self._advance(paths, act) or paths)
        return self._prefixes[length]

    def try_each(self, proposals: Iterable[Sequence[Act]]) -> bool:
        """Make the first proposal that gives a smaller run the best one, and return whether there is one.

        The acts that are not possible any more are left out.
        """
        for acts in proposals:
            found = min(map(self._candidate, self._runs(acts)), key=lambda c: c.rank, default=None)
            # With fewer faults, but in more steps, it would not be the run that was found, made smaller.
            if found and found.rank < self.best.rank and found.run.length <= self.best.run.length:
                self.best = found
                return True
        return False

    def reorder(self, acts: Sequence[Act]) -> bool:
        """Make the run with the acts in this order the best one, if it reaches the same state."""
        run, length = self.best.run, sum(act.length for act in acts)
        paths = [Path(run.states[0])]
        for act in acts:
            paths = self._advance(paths, act)
        ended = (path for path in paths if path.state == run.states[length])
        same = (path.list_states() for path in ended if self._list_acts(path) == tuple(acts))
        found = next(filter(None, map(self._goal.complete, same)), None)
        if found is not None:
            self.best = self._candidate(found)
        return found is not None

    def _candidate(self, run: Run) -> Candidate:
        steps = group_ticks(self._goal.list_steps(run))
        acts = tuple(map(self._find_act, steps))
        changeable = acts[:-1] if run.in_step else acts
        return Candidate(run, tuple(steps), changeable, rank(acts), rank(changeable))

    def _runs(self, acts: Sequence[Act]) -> Iterable[Run]:
        """The runs that show it; at most one to each state, and none that is larger at once."""
        best = self.best

        @functools.lru_cache  # of many initial states, many have the same acts
        def is_small(found: tuple[Act, ...]) -> bool:
            return found != best.acts and ranks_at_most(found, best.rank_of_acts)

        for path in self._list_paths(acts):
            if is_small(self._list_acts(path)):
                run = self._goal.complete(path.list_states())
                if run is not None:
                    yield run

    def _list_paths(self, acts: Sequence[Act]) -> list[Path]:
        """For each state in which the acts can end, a run to it with as few faults as any."""
        paths = self._follow_best(0)
        for act in acts:
            paths = self._advance(paths, act) or paths
        return paths

    def _advance(self, paths: list[Path], act: Act) -> list[Path]:
        for _ in paths:
            self._budget.follow()
        if act.wait:
            return extend_paths(paths, functools.partial(self._follower.wait, act.wait))
        return self._follower.advance(paths, act.action, act.labels)

    def _list_acts(self, path: Path) -> tuple[Act, ...]:
        return tuple(map(self._find_act, path.list_steps()))
