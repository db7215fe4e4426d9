"""Test that the result of some reductions (the *target*) can follow random runs of their *source*.

Example: the source delivers three votes one by one, and ends with `leader == true`. A target that receives a
quorum in one step takes other steps, but it must be able to reach `leader == true` too.

Reductions prove their side conditions for all states, so a run may begin in an unreachable one (`starts`).
A test fails unless:

1. the run decides no property that the reductions have proved without a search (`_check_settled`);
2. a search of the target reaches the last values of the run (`_Search._has_last_values`);
3. it also decides the properties that the run decides (`_Search.undecided`).

The search is best-first, and is confined to the values that the run visited. Only a search that has run out
of states is a failure. One that gives up makes the test inconclusive.
"""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Sequence
from random import Random
from typing import Any

from dsmc.checker.audit.stages import Stage
from dsmc.checker.audit.starts import Starts
from dsmc.checker.audit.stepping import MismatchError, Stepper, Walk
from dsmc.checker.audit.values import is_thinned
from dsmc.engine.growing import LOOK
from dsmc.engine.machine import State
from dsmc.ir import system as y

#: The least and greatest length of a run that begins with messages in flight, and of any other.
_BUSY_LENGTHS = (3, 12)
_OTHER_LENGTHS = (1, 40)
#: A search gives up after it has found this many states.
_MOST_STATES = 600


class Follower:
    """Takes random runs of a stage's source, and searches its target for them."""

    def __init__(self, stage: Stage, source: Stepper, target: Stepper, random: Random) -> None:
        self.stage = stage
        self.source = source
        self.target = target
        self.random = random
        self.starts = Starts(stage, source, target, random)
        self._claims = stage.list_claims()

    def test(self) -> bool:
        """Take one random run of the system before some reductions, and look for it in the system after them.

        The reduced system must reach the same last values, and have the same violations and witnesses.
        Raises `MismatchError` if it cannot. Return False if the test is inconclusive.
        """
        run = self.take_run(self.draw_start())
        if not self.source.is_within(run.first):
            return False  # no search would expand this state
        decided = self.decide(run.states)  # the properties that the run violates or witnesses
        decided_at_start = self.decide([run.first])
        self.starts.remember(run, newly_decided=decided - decided_at_start)

        # A further step may decide a property too, for example by failing an assertion.
        taken = list(run.actions)
        if self.source.is_within(run.last):
            for action in self.source.all_actions:
                by_step = self.source.take(action, run.last).decided.intersection(self._claims)
                if by_step:
                    decided |= by_step
                    taken.append(action)

        self._check_settled(decided)
        return self._follow(run.states, taken, decided)

    def draw_start(self) -> State:
        """Return the first state of a run."""
        return self.starts.draw()

    def take_run(self, state: State) -> Walk:
        """Return a random run of the unreduced system from a state, of a random length."""
        begins_with_messages = self.starts.is_busy
        shortest, longest = _BUSY_LENGTHS if begins_with_messages else _OTHER_LENGTHS
        length = self.random.randint(shortest, longest)
        run = self.source.walk(state, self.source.all_actions, length, self.random)

        # In a system that soon stops, most runs would end in a final state. So half of them are cut.
        has_stopped_early = 0 < len(run.actions) < length
        if has_stopped_early and self.random.randrange(2) == 1:
            kept = self.random.randint(1, len(run.actions))
            return Walk(states=run.states[: kept + 1], actions=run.actions[:kept])
        return run

    def decide(self, states: Sequence[State]) -> set[str]:
        """Return the properties that the last state of an unreduced run violates, or is a witness of."""
        return self.source.decide_state(states[-1], self._claims)

    def _check_settled(self, decided: set[str]) -> None:
        """Fail if a run has violated a property that the reductions claim to have proved without a search."""
        contradicted = decided & self.stage.settled
        if contradicted:
            raise MismatchError(f"a random run contradicts the proof of `{min(contradicted)}`")

    def _follow(self, states: Sequence[State], taken: Sequence[int], decided: set[str]) -> bool:
        """Search the reduced system for a counterpart of a run of the unreduced one.

        The run has these `states` and `taken` actions, and violates or witnesses the `decided`
        properties. Return True if the search succeeds, and False if it gives up. If it runs out of
        states, the reductions have lost that run, and `MismatchError` is raised.
        """
        actions = [self.source.system.actions[number] for number in taken]
        search = _Search(self, states, actions, decided)
        starts = self.starts.translate(states[0])
        # Fewer actions give a much smaller search, so all are tried only if the likely ones fail.
        if search.run(starts, search.likely_actions) or search.run(starts, self.target.all_actions):
            return True

        # The list of initial states is cut off at `LOOK` states, so the right one may be missing.
        may_lack_starts = len(self.target.initial) >= LOOK
        if search.is_incomplete or may_lack_starts:
            return False
        goal = (
            f"the verdict on `{max(search.undecided)}`" if search.undecided else "the last values"
        )
        raise MismatchError(f"the reduced system misses {goal} of a random run")


class _Search:
    """The search of the target for one run of the source. Different states may reach its goals."""

    def __init__(
        self,
        follower: Follower,
        states: Sequence[State],
        taken: Sequence[y.Action],
        decided: set[str],
    ) -> None:
        """Prepare to search the reduced system for a counterpart of a run of the unreduced one.

        The run has these `states` and `taken` actions, and violates or witnesses the `decided` properties.
        """
        stage = follower.stage
        self._stage = stage
        self._target = follower.target
        self._most_steps = len(states) - 1 + stage.count_extra_steps()
        self.likely_actions = _list_likely_actions(stage, taken)

        #: The goals that are left: properties that the run decides, and its last values.
        self.undecided = set(decided)
        self._needs_last_values = True
        #: Whether the target might reach the goals in a way that the search did not try.
        self.is_incomplete = _may_miss_rejection(stage, taken)

        #: For each cell of the target, the last position at which the run had each code.
        self._last_positions: list[dict[Any, int]] = [{}] * len(self._target.cells.all)
        #: The cells of the target that must end as in the run, with their codes.
        self._last_codes: dict[int, Any] = {}
        #: The cells of the target that need no code that they did not have in the run.
        self._confined_cells: list[int] = []
        self._index_run(follower, states, taken)

    def _index_run(
        self, follower: Follower, states: Sequence[State], taken: Sequence[y.Action]
    ) -> None:
        """Record the values that an unreduced run visits, to guide the search of the reduced system.

        The search prefers the states whose values occur late in the run (`_last_positions`), must reach its
        last values (`_last_codes`), and skips states with a value that the run never had (`_confined_cells`).
        A *cell* is a variable or a map entry, and a *code* is its stored value.
        """
        source = follower.source
        target_cells = follower.starts.target_cells
        rows = [source.read(state) for state in states]
        histories = list(zip(*rows, strict=True))  # for each cell, its codes along the run
        for cell, target_cell in target_cells.items():
            # Later positions overwrite earlier ones: the history (5, 7, 5) gives {5: 2, 7: 1}.
            self._last_positions[target_cell] = dict(zip(histories[cell], itertools.count()))
        source.effort.spend(len(target_cells))

        # Reductions that omit crashes, or sort steps by round, need not preserve all values.
        may_end_differently = self._stage.list_disturbed(taken)
        may_differ_on_the_way = self._stage.list_reordered()
        for cell in follower.starts.exact_cells:
            variable = source.cells.all[cell].variable
            if variable in may_end_differently:
                continue
            self._last_codes[target_cells[cell]] = histories[cell][-1]
            if variable not in may_differ_on_the_way:
                self._confined_cells.append(target_cells[cell])

    @property
    def _is_done(self) -> bool:
        """Whether all goals have been reached."""
        return not self._needs_last_values and not self.undecided

    def run(self, starts: Sequence[State], actions: Sequence[int]) -> bool:
        """Search the reduced system for the last values and the violations of the run that is being followed.

        The search is best-first, and uses only these `actions`. Return whether it found them all. If it
        stopped with states left to expand, `is_incomplete` is set, so that the failure does not count.
        """
        # A heap that gives the state with the most progress along the run first, and of those the oldest.
        queue: list[tuple[int, int, int, State]] = []
        depths: dict[State, int] = {}
        tie_breaker = itertools.count()

        def enqueue(state: State, depth: int) -> None:
            # The depth is limited, so a state is visited again if a shorter path to it turns up.
            if state in depths and depths[state] <= depth:
                return
            depths[state] = depth
            progress = self._visit(state, depth)
            if progress is not None:
                heapq.heappush(queue, (-progress, next(tie_breaker), depth, state))

        for state in starts:
            enqueue(state, depth=0)
        while queue and not self._is_done and len(depths) < _MOST_STATES:
            _, _, depth, state = heapq.heappop(queue)
            for action in actions:
                successors, decided = self._target.take(action, state)
                if decided:
                    self._record_step(action, decided)
                for successor in successors:
                    enqueue(successor, depth + 1)

        if queue:
            self.is_incomplete = True
        return self._is_done

    def _record_step(self, action: int, decided: frozenset[str]) -> None:
        """Note the properties that a step of the reduced system has violated or witnessed."""
        self._record_decided(decided)
        fails_halfway = decided & self._stage.step_failures  # by an assertion or a range error
        if fails_halfway and action in self.likely_actions:
            # The failure may hide a successor that the followed run needs, so a failed search shows nothing.
            self.is_incomplete = True

    def _record_decided(self, decided: set[str] | frozenset[str]) -> None:
        """Note that the reduced system has violated or witnessed these properties, so they are no goals."""
        self.undecided -= decided
        ends_real_search = not decided.isdisjoint(self._stage.alarms)
        if ends_real_search:
            # That search would give no proof, so the reduced system has nothing more to preserve.
            self.undecided.clear()
            self._needs_last_values = False

    def _visit(self, state: State, depth: int) -> int | None:
        """Compare a reduced state with the run that is being followed, and note the goals that it reaches.

        Return its priority for the search, or None if it is not to be expanded: it has left the run's
        values, is beyond the state constraint, or is too deep.
        """
        codes = self._target.read(state)
        is_on_run = all(codes[cell] in self._last_positions[cell] for cell in self._confined_cells)
        if not is_on_run:
            return None

        if self._has_last_values(codes):
            self._needs_last_values = False
        self._record_decided(self._target.decide_state(state, sorted(self.undecided)))

        if not self._target.is_within(state):
            if self._stage.prunes_states:  # beyond a pruned state, only verdicts are preserved
                self._needs_last_values = False
            if self._stage.may_send_into_pruned_state:
                self.is_incomplete = True
            return None
        if depth > self._most_steps:
            if self._awaits_quiescence():  # the target may need more steps for that than the source
                self.is_incomplete = True
            return None
        return self._measure_progress(codes)

    def _has_last_values(self, codes: Sequence[Any]) -> bool:
        """Return whether a reduced state's stored values agree with the end of the followed run."""
        return all(codes[cell] == code for cell, code in self._last_codes.items())

    def _awaits_quiescence(self) -> bool:
        """Return whether a property about quiescent or deadlocked states is still among the goals."""
        properties = self._stage.target.properties
        return any(
            isinstance(prop, y.AT_REST) and prop.name in self.undecided for prop in properties
        )

    def _measure_progress(self, codes: Sequence[Any]) -> int:
        """Estimate how far along the followed run a state is, given its stored values (`codes`).

        Each value scores the last position at which the run had it in the same place.
        """
        # This sums `positions.get(code, 0)` over the cells. It is hot, so it avoids a loop in Python.
        return sum(map(dict.get, self._last_positions, codes, itertools.repeat(0)))


def _list_likely_actions(stage: Stage, taken: Sequence[y.Action]) -> list[int]:
    """Return the actions of the reduced system that probably suffice to follow a run of the original.

    They are the `taken` actions themselves, those into which one was merged, and those that are new.
    """
    taken_names = {action.name for action in taken}
    combined = dict(stage.rewriting.combined) if stage.rewriting else {}

    likely = []
    for number, action in enumerate(stage.target.actions):
        if action.name in combined:  # it stands for several actions of the source
            is_likely = not taken_names.isdisjoint(combined[action.name])
        else:
            is_likely = action.name in taken_names or action.name in stage.added_actions
        if is_likely:
            likely.append(number)
    return likely


def _may_miss_rejection(stage: Stage, taken: Sequence[y.Action]) -> bool:
    """Return whether a run receives a refusal, such as `Stale(term)`, that the audit may fail to reproduce.

    The reduced system need not send such a *rejection*: an added action receives it, and chooses its
    fields. For a wide field the audit tries only a few values (see `values.thin_out`), so a failed search
    shows nothing.
    """
    received = {action.origin.receives for action in taken if action.origin.receives}
    added = stage.added_actions.values()
    return any(action.origin.receives in received and is_thinned(action.params) for action in added)
