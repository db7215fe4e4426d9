"""The observer of a refinement with hidden variables: the subset construction, on the fly.

Its state is the set of abstract states in which a run with the same mapped values can end. That set is
closed under *internal* steps, which change only hidden variables.

Example: an abstract spec secretly picks 1 or 2, and later shows it. Until then the set has both choices, so
either value may be shown. Showing 3 leaves the set empty, which violates the refinement.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Protocol, TypeAlias, cast

from dsmc.base.limits import poll
from dsmc.engine.growing import EnoughError, Growing
from dsmc.engine.judge import is_within
from dsmc.engine.machine import Machine, State
from dsmc.histories.observing.observers import UNDECIDED, VIOLATED, HistoryEvent, ObserverState
from dsmc.ir.system import Refinement, System
from dsmc.ir.types import Value

#: The values of the abstract variables that are not hidden.
View: TypeAlias = tuple[Value, ...]
#: Abstract states, each with its predecessor; None for an initial state.
Reached: TypeAlias = dict[State, "State | None"]

#: Internal steps may reach infinitely many states. Beyond this number the verdict is unknown.
MOST_STATES = 50_000


class DecodingMachine(Machine, Protocol):
    """A machine whose states can be read."""

    def decode(self, state: State) -> dict[str, Value]:
        """Return the value of each variable."""


MachineBuilder: TypeAlias = Callable[[System], DecodingMachine]


class Tracker:
    """Implements `histories.observing.observers.Observer`. The value of each event is a view."""

    initial: ObserverState = None

    def __init__(self, refines: Refinement, abstract: DecodingMachine) -> None:
        self.machine = abstract
        self.undecided_reason = ""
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
        """Take one step to a view, and then internal steps. Return None if there are too many states."""
        reached: Reached = {}

        def add_successors(source: State | None) -> list[State]:
            new = [state for state in self._list_successors(source, view) if state not in reached]
            reached.update(dict.fromkeys(new, source))
            if len(reached) > MOST_STATES:
                raise EnoughError
            return new

        try:
            waiting = [state for source in states for state in add_successors(source)]
            for source in filter(self.is_within, waiting):
                waiting += add_successors(source)
        except EnoughError:
            return None
        return reached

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
            self.undecided_reason = (
                f"more than {MOST_STATES:,} abstract states fit one run; map more variables,"
                " or bound the abstract spec with `explore while`"
            )
            return UNDECIDED
        return frozenset(reached) or VIOLATED
