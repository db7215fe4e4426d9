"""The observers of replica convergence (Shapiro, Preguiça, Baquero and Zawirski, 2011).

An update is identified by its value, so applying it again changes nothing.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise
from typing import NamedTuple

from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState


class Application(NamedTuple):
    """An update that a replica has applied."""

    node: Value
    update: Value


class Outcome(NamedTuple):
    """The value that some replica has shown after exactly these updates."""

    updates: frozenset[Value]
    value: Value


class View(NamedTuple):
    """The value that a replica shows."""

    node: Value
    value: Value

    def describe(self) -> str:
        """Return a clause such as `Site.1 shows 2`."""
        return f"{words.value(self.node)} shows {words.value(self.value)}"

    def cite(self) -> Value:
        """Return the event as evidence for a `Breach`."""
        return self.node, "show", self.value


class Replicas(NamedTuple):
    """The state of `StrongConvergence`."""

    applied: frozenset[Application] = frozenset()
    outcomes: frozenset[Outcome] = frozenset()

    def collect_updates(self, node: Value) -> frozenset[Value]:
        """Return the updates that a replica has applied."""
        return frozenset(one.update for one in self.applied if one.node == node)


class StrongConvergence:
    """Checks that replicas with the same updates show the same value, whatever their order was."""

    def __init__(self) -> None:
        self.initial: ObserverState = Replicas()
        self.undecided_reason = ""

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """See `Observer`. A crash loses no updates unless the replica records `forget`."""
        assert isinstance(state, Replicas)
        node = event.client[0]
        match event.method:
            case "apply":
                return state._replace(applied=state.applied | {Application(node, event.value)})
            case "forget":
                others = frozenset(one for one in state.applied if one.node != node)
                return state._replace(applied=others)
            case "show" if self.find_breach(state, event):
                return VIOLATED
            case "show":
                outcome = Outcome(state.collect_updates(node), event.value)
                return state._replace(outcomes=state.outcomes | {outcome})
            case _:
                return state

    def find_breach(self, state: ObserverState, event: HistoryEvent) -> Breach | None:
        """Return the earlier value that a `show` contradicts, if any."""
        assert isinstance(state, Replicas)
        if event.method != "show":
            return None
        view = View(event.client[0], event.value)
        updates = state.collect_updates(view.node)
        for earlier in state.outcomes:
            if earlier.updates == updates and earlier.value != view.value:
                clause = (
                    f"{view.describe()}, but the same updates, {words.value(updates)},"
                    f" gave {words.value(earlier.value)} before"
                )
                return Breach("divergence", clause, ((None, "show", earlier.value), view.cite()))
        return None


class Views(NamedTuple):
    """The state of `Converged`."""

    #: The replicas that count, but have not shown a value since their start or restart.
    silent: frozenset[Value]
    #: The last value of each replica that has not crashed since it showed one.
    latest: frozenset[View] = frozenset()
    #: Whether any update was applied. Tracked only while a replica is silent, or may become so.
    has_updates: bool = False


class Converged:
    """Checks that in a quiescent state, all `members` that have not crashed show the same value.

    A silent replica is taken to hold `default` until any replica applies an update. From then on it
    agrees with no value, because nothing shows that the update has reached it.

    If it `covers_restarts`, a restarted replica is silent again. It may have lost any update, so after
    one it does not agree with another silent replica either.
    """

    def __init__(
        self, members: Iterable[Value] = (), default: Value = None, *, covers_restarts: bool = False
    ) -> None:
        self._members = frozenset(members)
        self._default = default
        self._covers_restarts = covers_restarts
        self.initial: ObserverState = Views(self._members)
        self.undecided_reason = ""

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """See `Observer`."""
        assert isinstance(state, Views)
        if event.kind == "rest":
            return VIOLATED if self.find_omission(state) else state
        node, silent, latest = event.client[0], state.silent, state.latest
        if event.kind == "crash" or event.method == "show":
            silent -= {node}
            latest = frozenset(view for view in latest if view.node != node)
        if event.method == "show":
            latest |= {View(node, event.value)}
        if event.kind == "recovered" and node in self._members:
            silent |= {node}
        has_updates = state.has_updates or event.method == "apply"
        updates_matter = bool(silent) or self._covers_restarts
        return Views(silent, latest, has_updates and updates_matter)

    def find_omission(self, state: ObserverState) -> Breach | None:
        """Return two replicas that disagree in a quiescent state."""
        assert isinstance(state, Views)
        views = sorted(state.latest, key=repr)
        if state.silent and views and (state.has_updates or views[0].value != self._default):
            silent = min(state.silent, key=repr)
            lack = "shows no value" if self._covers_restarts else "has never shown a value"
            clause = f"in the end {views[0].describe()}, and {words.value(silent)} {lack}"
            return Breach("divergence", clause, (views[0].cite(),), (silent, "shows no value"))
        if self._covers_restarts and state.has_updates and len(state.silent) > 1:
            silent = min(state.silent, key=repr)
            clause = "an update was applied, but in the end no replica shows a value"
            return Breach("divergence", clause, (), (silent, "shows no value"))
        for one, other in pairwise(views):
            if one.value != other.value:
                clause = f"in the end {one.describe()}, but {other.describe()}"
                return Breach("divergence", clause, (one.cite(), other.cite()))
        return None
