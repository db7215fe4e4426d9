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
from collections.abc import Iterable, Iterator, Mapping, Sequence
from random import Random
from typing import Any, NamedTuple

from dsmc.checker.audit.stages import Stage
from dsmc.checker.audit.stepping import SHARES, MismatchError, Stepper, Walk
from dsmc.checker.audit.values import is_thinned
from dsmc.engine.growing import LOOK
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.names import NETWORK
from dsmc.reduce.plan import Check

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


# ---------------------------------------------------------------- starts
# Draw the states in which a stage's source begins a random run, and find their counterparts in its target.
#
# Short runs from an initial state would never reach, say, the third election of a protocol. So a start has
# random values. It must still satisfy what the reductions assume, or the audit would raise a false alarm.
# Therefore only the variables that the spec declares are drawn. Program counters and messages come from real
# steps, so that whatever has been proved about every sent message is true of them.
#
# A *busy* start is taken from the middle of an earlier run, with messages in flight and processes under way.
# Which of the permitted starts are preferred is only a heuristic.

#: The chance that a start comes from an earlier run.
_REUSE_CHANCE = 0.5
#: The chance that a busy start gets other messages, and the most that it then gets in each channel.
_MIXING_CHANCE = 0.5
_MOST_MESSAGES = 8


class _Lead(NamedTuple):
    """A state that led to something of interest, and the initial state from which it derives."""

    origin: State
    state: State


class _Freedom(NamedTuple):
    """The ways in which a start may differ from a reachable state."""

    may_scramble: bool = True
    #: Whether variables may also get random values in a state from an earlier run.
    may_scramble_reused: bool = True
    #: Whether messages of different runs may be in flight together.
    may_mix_messages: bool = True
    #: The variables that must begin empty, because the target does not store their contents in the same way.
    emptied: frozenset[str] = frozenset()


def _find_freedom(stage: Stage) -> _Freedom:
    """Return in which ways the first state of a test run may be made up, instead of being reachable.

    Most reductions are sound from any state. But some protocol reductions assume facts about the messages
    in flight, and a state that contradicts those would cause a false alarm.
    """
    rewriting = stage.rewriting
    if rewriting is None:  # the stage has no protocol reduction
        return _Freedom()
    if rewriting.trusts_calls:  # its facts about remote calls hold only in reachable states
        return _Freedom(may_scramble=False)

    # The target keeps the messages of a quorum in another place of their FIFO queue.
    reorders_queues = bool(rewriting.quorums) and rewriting.shortens_queues
    # A decision such as `Decide(v)`, or a rejection such as `Stale(term)`, is assumed to agree with the
    # variables of its sender. Rejections that have channels of their own do no harm, since those are emptied.
    rejection_channels = {f"{NETWORK}.{kind}" for kind in rewriting.rejections}
    can_remove_rejections = rejection_channels.issubset(stage.source.channels)
    are_messages_independent = can_remove_rejections and not rewriting.decisions
    return _Freedom(
        may_scramble=not reorders_queues,
        may_scramble_reused=are_messages_independent,
        # Where a reply is merged into another step, no second request may be in flight.
        may_mix_messages=are_messages_independent and not rewriting.merges_local_steps,
        emptied=rewriting.collections | rejection_channels,
    )


class Starts:
    """Draws the first states of the runs that test one stage. A cell is an index (see `stepping`)."""

    def __init__(self, stage: Stage, source: Stepper, target: Stepper, random: Random) -> None:
        """Match the variables of the systems before (`source`) and after (`target`) some reductions."""
        self._source = source
        self._target = target
        self._random = random
        self._freedom = _find_freedom(stage)

        keeps_channels = set(stage.source.channels).issubset(stage.target.channels)
        #: Whether a run may begin with messages in flight and processes under way.
        self.is_busy = (
            stage.check is Check.BUSY_RUNS and self._freedom.may_scramble and keeps_channels
        )

        #: For each cell of the source that the target has too, its index there.
        self.target_cells = self._match_cells()
        exact = source.declared.difference(stage.list_inexact())
        #: The cells of the source whose values the target must reproduce.
        self.exact_cells = [
            cell for cell in self.target_cells if source.cells.all[cell].variable in exact
        ]
        self._empty_codes = self._encode_emptied_cells()
        self._target_initial = self._index_initial_states()

        #: The initial state from which the latest start derives.
        self.origin: State = None
        #: For each action (by number) and property (by name), a state from which a run got to it.
        self._earlier_starts: dict[int | str, _Lead] = {}
        #: For the cell of each mixable channel, the messages that runs have sent, as an ordered set.
        self._sent: dict[int, dict[Any, None]] = {
            cell: {} for cell in self._list_mixable_channels()
        }

    def _match_cells(self) -> dict[int, int]:
        """For each variable or map entry that both systems have, map its source index to its target index."""
        in_target = {cell: index for index, cell in enumerate(self._target.cells.all)}
        source_cells = enumerate(self._source.cells.all)
        return {index: in_target[cell] for index, cell in source_cells if cell in in_target}

    def _encode_emptied_cells(self) -> dict[int, Any]:
        """Return the stored form of "empty" for each variable that a test run must begin without, by index.

        These hold collected votes or refusals, which the reduced system does not store in the same way.
        """
        return {
            index: cell.encode(t.default(cell.type))
            for index, cell in enumerate(self._source.cells.all)
            if cell.variable in self._freedom.emptied
        }

    def _index_initial_states(self) -> dict[tuple[Any, ...], list[State]]:
        """Group the initial states of the reduced system by the values that it must share with the original.

        `translate` uses this to find those that match an initial state of the original.
        """
        groups: dict[tuple[Any, ...], list[State]] = {}
        for state in dict.fromkeys(self._target.initial):
            codes = self._target.cells.read(state)
            preserved_values = tuple(codes[self.target_cells[cell]] for cell in self.exact_cells)
            groups.setdefault(preserved_values, []).append(state)
        return groups

    def _list_mixable_channels(self) -> Iterator[int]:
        """Yield the cells of the channels that may be filled with any messages of earlier runs."""
        if not (self.is_busy and self._freedom.may_mix_messages):
            return
        channels = self._source.system.channels
        for index, cell in enumerate(self._source.cells.all):
            is_unbounded_bag = isinstance(cell.type, t.Bag) and cell.type.bound is None
            if cell.variable in channels and is_unbounded_bag:
                yield index

    def draw(self) -> State:
        """Return a random first state for a test run, and set `origin` to the initial state behind it.

        It is an initial state, or one that led to some action in an earlier run, with random values in some
        of its variables. So short runs reach situations that lie deep in the real state space.
        """
        random = self._random
        # The share of the declared variables' cells that get random values.
        share = random.choice(SHARES) if self._freedom.may_scramble else 0.0
        if self._earlier_starts and random.random() < _REUSE_CHANCE:
            # One state is kept for each action, so rare actions get as many turns as common ones.
            self.origin, state = random.choice(list(self._earlier_starts.values()))
            # Fewer values change, so that the state probably still leads to its action.
            share = share / 3 if self._freedom.may_scramble_reused else 0.0
        else:
            self.origin = self._source.draw_initial(random)
            state = self.origin

        state = self._source.scramble(state, share, random)
        may_have_messages = self.is_busy
        return self._adjust_messages(state) if may_have_messages else state

    def _adjust_messages(self, state: State) -> State:
        """Perhaps replace the messages in a first state by a random mix of those that earlier runs have sent.

        Then empty the variables that the reduced system does not store in the same way, such as collected
        votes.
        """
        random = self._random
        codes = self._source.read(state)
        if random.random() < _MIXING_CHANCE:
            for cell, sent in self._sent.items():
                count = random.randint(0, _MOST_MESSAGES) if sent else 0
                messages = set(random.choices(list(sent), k=count))
                codes[cell] = tuple(sorted(messages))  # the code of an unbounded bag
        return self._source.cells.write(_override(codes, self._empty_codes))

    def remember(self, run: Walk, newly_decided: Iterable[str]) -> None:
        """Keep material for the first states of later test runs.

        That is the messages of this run, and a state that led to each of its actions and to each property
        that it newly violated. Starting there again tests rare actions as often as common ones.
        """
        for position, action in enumerate(run.actions):
            self._earlier_starts[action] = self._choose_start_for(run, position)
        for name in sorted(newly_decided):
            self._earlier_starts[name] = self._choose_start_for(run, position=len(run.actions))

        if self._sent:  # it has a key for each channel whose messages may be mixed
            for state in run.states[1::2]:  # every other state, to save effort
                codes = self._source.read(state)
                for cell, sent in self._sent.items():
                    sent.update(dict.fromkeys(codes[cell]))

    def _choose_start_for(self, run: Walk, position: int) -> _Lead:
        """Choose a first state from which a later test run may get to a position of this one.

        If runs may begin with messages in flight (`is_busy`), it is the state at that position or the one
        before it. Otherwise it must not come from the middle of a run, so it is this run's own first
        state.
        """
        if not self.is_busy:
            return _Lead(self.origin, run.first)
        steps_back = self._random.randrange(2)
        return _Lead(self.origin, run.states[max(0, position - steps_back)])

    def translate(self, state: State) -> list[State]:
        """Return the states of the reduced system that correspond to the first state of the latest test run.

        They have its values in all variables that both systems share. Their other variables come from any
        initial state that matches `origin`, the one from which it was made.
        """
        origin_codes = self._source.read(self.origin)
        preserved_values = tuple(origin_codes[cell] for cell in self.exact_cells)
        matching = self._target_initial.get(preserved_values, [])
        if state == self.origin:
            return matching

        codes = self._source.read(state)
        shared = {target_cell: codes[cell] for cell, target_cell in self.target_cells.items()}
        translated = []
        for initial in matching:
            target_codes = _override(self._target.read(initial), shared)
            translated.append(self._target.cells.write(target_codes))
        return list(dict.fromkeys(translated))


def _override(codes: Sequence[Any], replacements: Mapping[int, Any]) -> list[Any]:
    """Return a copy of a list in which the entries at some indices are replaced."""
    return [replacements.get(index, code) for index, code in enumerate(codes)]
