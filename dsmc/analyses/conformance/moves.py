"""The steps of the whole system that fit the logs, and how promising each is."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Iterator, Sequence
from typing import Any, NamedTuple, TypeAlias

from dsmc.analyses.conformance.guide import Advice, weigh
from dsmc.analyses.conformance.nodes import Message
from dsmc.analyses.conformance.timeline import Positions, RawMark, Timeline
from dsmc.backends.acting import labels
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.access import find_renumbered_channels
from dsmc.ir.faults import Trait, list_faults
from dsmc.ir.names import PLACE
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action, Kind

#: The costs of a reaction of the node whose line is due, of other unlogged steps, and of a line out of turn.
_NEAR, UNLOGGED, _OUT_OF_TURN = 1, 2, 3
_REACTIONS = (Kind.HANDLER, Kind.STEP, Kind.RECOVERY)
#: An initial state and its marks.
Start: TypeAlias = tuple[State, tuple[RawMark, ...]]


class Point(NamedTuple):
    """A state of the system with each node's position, and the step that led to it."""

    state: State
    positions: Positions
    parent: Point | None
    #: The number of the action, its labels and its marks. An initial state has only marks.
    step: tuple[int, tuple[Any, ...], tuple[RawMark, ...]]

    def list_path(self) -> list[Point]:
        """Return the points from the initial state to this one."""
        path = [self]
        while path[-1].parent is not None:
            path.append(path[-1].parent)
        return path[::-1]


class Move(NamedTuple):
    """A successor. Among moves of equal cost, those of lower `rank` are tried first."""

    cost: int
    rank: tuple[bool, int]
    point: Point


def find_plain_bags(machine: PythonMachine) -> dict[int, str]:
    """Return the channels in which a further message disables nothing, by their place in a state."""
    system = machine.system
    inspected = {*system.watched, *find_renumbered_channels(system)}
    return {
        place: name
        for place, (name, of) in enumerate(machine.layout.boxed, 1)
        if name in system.channels and name not in inspected and isinstance(of, t.Bag)
    }


class Moves:
    """The moves towards the positions `goal`. If it `may_overrun`, nodes go on after their logs end.

    A `guide` omits what it finds useless, so the moves prove nothing. Without one, they include every
    run. To be finite more often they then treat `many` copies of a message as unlimited, which adds runs.
    The actions whose numbers are in `omitted` are never taken, and `starts` replace the initial states.
    A run takes only steps that it `allows`, and ends only at a point that it `accepts`.
    If it `keeps_messages`, the bags are exact.
    """

    def __init__(
        self,
        machine: PythonMachine,
        timeline: Timeline,
        *,
        guide: Advice | None = None,
        many: int = 0,
        may_overrun: bool = False,
        goal: Positions | None = None,
        omitted: Container[int] = (),
        starts: Sequence[Start] | None = None,
        accepts: Callable[[Point], bool] = lambda _: True,
        allows: Callable[[RawStep], bool] | None = None,
        keeps_messages: bool = False,
    ) -> None:
        self.accepts, self._allows = accepts, allows
        self._starts = machine.raw_starts if starts is None else starts
        self._machine, self._timeline, self._guide = machine, timeline, guide
        self.many, self._may_overrun, self.goal = many, may_overrun, goal or timeline.ends
        self._ranks = guide.ranks if guide else timeline.ranks
        self._bags = {} if keeps_messages else find_plain_bags(machine)
        self._actions = machine.system.actions
        self._actors = [locate_actor(action) for action in self._actions]
        self._runs: dict[bool, list[Any]] = {False: [], True: []}
        for number, (action, run) in enumerate(
            zip(self._actions, machine.raw_actions, strict=True)
        ):
            if number not in omitted and not self._only_discards(action):
                self._runs[action.origin.kind is Kind.FAULT and not action.origin.role].append(run)
        self.has_network_faults = bool(self._runs[True])
        #: Whether a step went past the end of a log, and the first range error.
        self.met_end, self.error = False, ""

    def _only_discards(self, action: Action) -> bool:
        """Is it the loss of a message that may just as well stay in flight?"""
        domain = action.params[0].domain if action.params else None
        is_loss = action.origin.fault in list_faults(Trait.REMOVES) and not action.origin.node
        return is_loss and getattr(domain, "name", "") in self._bags.values()

    def list_starts(self) -> Iterator[Point]:
        """Yield the initial states whose events fit the logs."""
        zero = (0,) * len(self.goal)
        for state, marks in self._starts:
            if positions := self._admit(self._timeline.advance(zero, marks, is_start=True)):
                yield Point(state, positions, None, (-1, (), marks))

    def _admit(self, moved: tuple[Positions, bool] | None) -> Positions | None:
        if moved is None:
            return None
        self.met_end |= moved[1]
        return moved[0] if self._may_overrun or not moved[1] else None

    def list_moves(self, point: Point, *, network_faults: bool) -> list[Move]:
        """Return either the faults of the network, which are many and seldom needed, or all other moves."""
        before = point.positions
        pending = (node for node, end in enumerate(self.goal) if before[node] < end)
        due = min(pending, key=lambda node: self._ranks[node][before[node]], default=0)
        rated, senders = [], set()
        for step in self._list_steps(point, self._runs[network_faults]):
            number, values, marks, target = step
            positions = self._admit(self._timeline.advance(before, marks))
            if positions is None:
                continue
            first, label = self._actors[number]
            node = first if label is None else first + values[label]
            kind, is_logged = self._actions[number].origin.kind, positions != before
            is_fault = kind is Kind.FAULT
            detour = (
                self._measure_detour(point, step, positions, node) if self._guide else 2 * is_fault
            )
            if detour is None:
                continue
            state, gained = self._settle(point.state, target, positions)
            if not (is_logged or gained) and self._is_idle(point.state, state):
                continue
            urgency = None if is_fault or is_logged else self._rate_sends(gained, due, before)
            if is_logged:
                cost = (positions[due] == before[due]) * _OUT_OF_TURN + min(detour, 2)
            elif network_faults:
                cost = _NEAR if self._strikes_next_message(step, due) else 2 * UNLOGGED

            elif urgency is not None:
                senders.add(node)
                cost = 0 if node == due else urgency
            elif self._guide and not detour:
                cost = 0 if node == due else UNLOGGED
            else:
                cost = _NEAR if node == due and kind in _REACTIONS else UNLOGGED + 2 * is_fault
            rated.append(
                (cost, is_logged, node, len(gained), Point(state, positions, point, step[:3]))
            )
        # A node first sends what others will need, because it may not be able to after a line or a crash.
        return [
            Move(
                cost + (node in senders and (is_logged or self._is_fault(successor))),
                (not is_logged, -gained),
                successor,
            )
            for cost, is_logged, node, gained, successor in rated
        ]

    def _is_fault(self, point: Point) -> bool:
        return self._actions[point.step[0]].origin.kind is Kind.FAULT

    def _list_steps(self, point: Point, runs: Sequence[Any]) -> list[RawStep]:
        steps: list[RawStep] = []
        scratch = [(), (), ""]
        for run in runs:
            try:
                run(point.state, steps, scratch)
            except RangeError as error:
                self.error = self.error or error.reason
        return list(filter(self._allows, steps)) if self._allows else steps

    def _strikes_next_message(self, step: RawStep, due: int) -> bool:
        """Does a fault strike a message to the node whose line is due, and none that others are ahead of?"""
        names = (name for name, _ in labels(self._actions[step[0]]))
        is_first = not dict(zip(names, step[1], strict=True)).get(PLACE)
        return any(
            values[1:2] == (due,) and (is_first or kind == "reorder")
            for kind, values, _, _ in step[2]
        )

    def _measure_detour(
        self, point: Point, step: RawStep, positions: Positions, node: int
    ) -> int | None:
        """Return how much longer a step makes its node's way, or None if a node can no longer finish."""
        assert self._guide is not None
        measure, action = self._guide.measure, self._actions[step[0]]
        if node < 0:
            is_alive = all(measure(n, at, step[3]) is not None for n, at in enumerate(positions))
            return 1 + (action.origin.kind is Kind.FAULT) if is_alive else None
        if (after := measure(node, positions[node], step[3])) is None:
            return None
        here = measure(node, point.positions[node], point.state)
        return max(0, after + weigh(action) - (after if here is None else here))

    def _rate_sends(
        self, gained: Sequence[tuple[Message, int]], due: int, positions: Positions
    ) -> int | None:
        """Return the cost of sending some messages, or None if enough of each are in flight."""
        if (guide := self._guide) is None:
            return None
        wanted = [m for m, copies in gained if copies <= min(2, guide.count_uses(m, positions))]
        if not wanted:
            return None
        return 0 if any(guide.is_awaited(message, due, positions) for message in wanted) else _NEAR

    def _settle(
        self, old: Any, new: Any, positions: Positions
    ) -> tuple[State, list[tuple[Message, int]]]:
        """Return a state with only the messages worth storing, and those it gained with their numbers."""
        if not self._bags:
            return new, []
        parts, gained, guide = list(new), [], self._guide
        for place, name in self._bags.items():
            bag, was = new[place], old[place]
            if guide and bag:
                bag = tuple([m for m in bag if guide.count_uses((name, m), positions)])
            if bag != was:
                had, has = Counter(was), Counter(bag)
                for message in sorted({message for message, _ in had.items() ^ has.items()}):
                    if self.many and has[message] and max(had[message], has[message]) >= self.many:
                        start = bag.index(message)
                        bag = bag[:start] + (message,) * self.many + bag[start + has[message] :]
                        has[message] = self.many
                    if has[message] > had[message]:
                        gained.append(((name, message), has[message]))
            parts[place] = bag
        return tuple(parts), gained

    def _is_idle(self, old: Any, new: Any) -> bool:
        """Is nothing changed but the bags? Messages that are only taken may as well stay in flight."""
        if not self._bags:
            return bool(old == new)
        return all(place in self._bags or part == new[place] for place, part in enumerate(old))


def locate_actor(action: Action) -> tuple[int, int | None]:
    """Return the first node that can take an action, or -1, and the label that says which does."""
    for place, (name, of) in enumerate(labels(action)):
        if name == action.origin.node and isinstance(of, t.Role):
            return of.first, place
    return -1, None
