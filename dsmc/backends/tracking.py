"""The observer of a refinement with hidden variables: the subset construction, on the fly.

Its state is the set of abstract states in which a run with the same mapped values can end. That set is
closed under *internal* steps, which change only hidden variables.

Example: an abstract spec secretly picks 1 or 2, and later shows it. Until then the set has both choices, so
either value may be shown. Showing 3 leaves the set empty, which violates the refinement.

Messages in flight are always hidden, so an abstract spec that resends has infinitely many such states.
Merging the copies would give it more runs, and so could hide a violation. The observer gives up instead,
and names the message.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import islice, pairwise
from typing import Protocol, TypeAlias, cast

from dsmc.base.limits import poll
from dsmc.engine.growing import EnoughError, Growing
from dsmc.engine.judge import is_within
from dsmc.engine.machine import Machine, State
from dsmc.histories.observing.observers import UNDECIDED, VIOLATED, HistoryEvent, ObserverState
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.system import Purpose, Refinement, System
from dsmc.ir.types import Value

#: The values of the abstract variables that are not hidden.
View: TypeAlias = tuple[Value, ...]
#: Abstract states, each with its predecessor; None for an initial state.
Reached: TypeAlias = dict[State, "State | None"]

#: Internal steps may reach infinitely many states. Beyond this number the verdict is unknown.
MOST_STATES = 50_000
#: Whenever this many more states fit one run, the observer looks for messages that pile up.
_STATES_PER_LOOK = 1_000
#: The most steps of a loop that it looks for. A longer one runs into `MOST_STATES` instead.
_LONGEST_LOOP = 30


class DecodingMachine(Machine, Protocol):
    """A machine whose states can be read."""

    def decode(self, state: State) -> dict[str, Value]:
        """Return the value of each variable."""

    def repeat_step(self, source: State, target: State, state: State) -> list[State]:
        """Return where the step from `source` to `target` leads if it is taken in `state`."""


MachineBuilder: TypeAlias = Callable[[System], DecodingMachine]


class Tracker:
    """Implements `histories.observing.observers.Observer`. The value of each event is a view."""

    initial: ObserverState = None

    def __init__(self, refines: Refinement, abstract: DecodingMachine) -> None:
        self.machine = abstract
        self.undecided_reason = ""
        self._system = refines.abstract
        self._variables = refines.variables
        self._views: dict[State, View] = {}
        self._successors: dict[State | None, dict[View, Reached]] = {}

    def view(self, state: State) -> View:
        """Return the visible part of an abstract state."""
        if state not in self._views:
            self._views[state] = self._decode_view(state)
        return self._views[state]

    def _decode_view(self, state: State) -> View:
        values = self.machine.decode(state)
        return tuple(values[name] for name in self._variables)

    def is_within(self, state: State) -> bool:
        """Does a state satisfy the abstract spec's `explore while`? If not, it takes no internal step."""
        return is_within(self.machine, state)

    def advance(self, states: Iterable[State | None], view: View) -> Reached | None:
        """Take one step to a view, and then internal steps.

        If there are too many states, set `undecided_reason` and return None.
        """
        reached: Reached = {}

        def add_successors(source: State | None) -> list[State]:
            new = [state for state in self._list_successors(source, view) if state not in reached]
            reached.update(dict.fromkeys(new, source))
            if len(reached) > MOST_STATES:
                raise EnoughError
            return new

        try:
            waiting = [state for source in states for state in add_successors(source)]
            next_look = _STATES_PER_LOOK
            for source in filter(self.is_within, waiting):
                waiting += add_successors(source)
                if len(reached) >= next_look:
                    next_look = len(reached) + _STATES_PER_LOOK
                    if pile := self._find_pile(reached):  # the limit would be reached anyway
                        self.undecided_reason = self._explain_pile(pile)
                        return None
        except EnoughError:
            pile = self._find_pile(reached)
            self.undecided_reason = self._explain_pile(pile) if pile else self._explain_excess()
            return None
        return reached

    def _explain_pile(self, kinds: Collection[str]) -> str:
        """Name the messages that pile up, and what stops them. Mapping more variables would not."""
        names = " and ".join(f"`{kind}`" for kind in sorted(kinds))
        reason = f"the abstract spec can have any number of {names} in flight"
        channels = map(self._system.variable, self._system.channels)
        can_merge = all(isinstance(channel.type, t.Bag) for channel in channels)
        if not can_merge:  # a queue merges only adjacent copies
            return f"{reason}; {self._advise_bound()}"
        merge = "give it the fault `duplicate` for all messages, without a budget"
        if self._system.enough:
            return f"{reason}; {merge}"
        return f"{reason}; {merge}, or {self._advise_bound()}"

    def _advise_bound(self) -> str:
        """Say how to bound the messages. Those that unlimited duplication merges cannot be counted."""
        bound = "bound its messages with `explore while network.len <= N`"
        return f"give its `duplicate` a budget, and {bound}" if self._system.enough else bound

    def _explain_excess(self) -> str:
        """Say that the limit is reached, and what can help in this abstract spec."""
        reason = f"more than {MOST_STATES:,} abstract states fit one run"
        declared = Purpose.DECLARED.select(self._system.variables)
        if declared.keys() - set(self._variables):
            return f"{reason}; map more variables, or bound the abstract spec with `explore while`"
        if self._system.channels and not self._system.enough:
            return f"{reason}; if the abstract spec resends, {self._advise_bound()}"
        return f"{reason}; make the abstract spec smaller"

    def _find_pile(self, reached: Reached) -> Collection[str]:
        """Return the kinds of message that some loop of internal steps adds without end, if one is found."""
        system = self._system
        bounded = looked_at((system.within,), system.functions_by_name)
        if not system.channels or not set(bounded).isdisjoint(system.channels):
            return ()

        kinds: set[str] = set()
        for last in islice(reversed(reached), _STATES_PER_LOOK):
            loop = self._find_loop(reached, last)
            if loop and not kinds.issuperset(self._list_added(loop[0], last)):
                kinds.update(self._repeat_loop(loop))
        return kinds

    def _find_loop(self, reached: Reached, last: State) -> Sequence[State]:
        """Return the shortest end of the path to a state that does nothing but add messages, if any."""
        run = [last]
        while len(run) <= _LONGEST_LOOP:
            earlier = reached[run[0]]
            if earlier is None or earlier not in reached:
                break
            run.insert(0, earlier)
            if self.machine.pumps(run):
                return run
        return ()

    def _repeat_loop(self, run: Sequence[State]) -> Collection[str]:
        """Return the kinds of message that a loop adds in its second round.

        Its first round proves nothing if it also empties a channel, as a restart may.
        """
        states = {run[-1]}
        for source, target in pairwise(run):
            states = {
                after
                for state in states
                for after in self.machine.repeat_step(source, target, state)
            }
        return {kind for state in states for kind in self._list_added(run[-1], state)}

    def _list_added(self, earlier: State, later: State) -> Collection[str]:
        """Return the kinds of message of which the later state has more in flight."""
        return self._count_messages(later) - self._count_messages(earlier)

    def _count_messages(self, state: State) -> Counter[str]:
        """Return the number of messages in flight of each kind."""
        values = self.machine.decode(state)
        counts = Counter[str]()
        for channel in map(self._system.variable, self._system.channels):
            content = values[channel.name]
            match channel.type:
                case t.Map(_, t.Map(_, t.Seq(t.Message(kinds)))):  # a queue for each link
                    queues = (queue for from_one_node in content for queue in from_one_node)
                    counts.update(kinds[message[0]].name for queue in queues for message in queue)
                case _:
                    counts[channel.subject] += len(content)
        return counts

    def _list_successors(self, source: State | None, view: View) -> Collection[State]:
        """Return the successors that have a view. Those of None are the initial states.

        A step with a range error has none. Raises `EnoughError` as soon as too many have this view.
        """
        poll()
        if source in self._successors:
            return self._successors[source].get(view, ())
        by_view: dict[View, Reached] = {}

        def sort_by_view(batch: list[State]) -> None:
            for state in batch:
                its_view = self._views.get(state) or self._decode_view(state)
                group = by_view.setdefault(its_view, {})
                if len(group) <= MOST_STATES:  # one more shows that there are too many
                    group[state] = source
                    self._views[state] = its_view
            batch.clear()
            if len(by_view.get(view, ())) > MOST_STATES:
                raise EnoughError

        batch = Growing(sort_by_view)  # it is sorted and emptied as the machine fills it
        if source is None:
            self.machine.initial(batch)
        else:
            self.machine.expand(source, batch, [])
        sort_by_view(batch)
        self._successors[source] = by_view
        return by_view.get(view, ())

    def step(self, memory: ObserverState, event: HistoryEvent) -> ObserverState:
        """See `Observer`."""
        view = cast("View", event.value)
        states = cast("frozenset[State] | None", memory)
        if states and self.view(next(iter(states))) == view:
            return states  # the step stutters

        reached = self.advance(states or [None], view)
        if reached is None:
            return UNDECIDED
        return frozenset(reached) or VIOLATED
