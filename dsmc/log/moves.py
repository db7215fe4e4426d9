"""Lists the steps of the whole system that fit the logs, and rates how promising each is.

The node whose line probably comes next is called *due*. Steps that help it to that line cost least.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeAlias

from dsmc.backends.acting import labels
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.access import find_renumbered_channels, looked_at
from dsmc.ir.faults import Trait, list_faults
from dsmc.ir.names import PLACE
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action, Invariant, Kind, NoDeadlock, Quiescent, Transition
from dsmc.log.guide import Advice, weigh
from dsmc.log.nodes import Message
from dsmc.log.raw import RawMark, get_action_number, get_labels, get_marks, make_scratch
from dsmc.log.timeline import Positions, Timeline

#: The cost of an unlogged step that probably helps the due node.
_NEAR = 1
#: The cost of any other unlogged step.
UNLOGGED = 2
#: The cost of a line of a node that is not due.
_OUT_OF_TURN = 3
#: What a fault adds to the cost, and the most that a detour adds to that of a line.
_PENALTY = 2
#: Stands for the node of an action that belongs to no node.
_NO_NODE = -1
#: The steps that follow from earlier ones, without a request, a timeout or a restart.
REACTIONS = (Kind.HANDLER, Kind.STEP)
#: An initial state and its marks.
Start: TypeAlias = tuple[State, tuple[RawMark, ...]]


class Point(NamedTuple):
    """A state of the system with each node's position, and the step that led to it."""

    state: State
    positions: Positions
    parent: Point | None
    #: It is -1 for an initial state, which has only marks.
    action_number: int
    labels: tuple[Any, ...]
    marks: tuple[RawMark, ...]

    def list_path(self) -> list[Point]:
        """Return the points from the initial state to this one."""
        path = [self]
        while path[-1].parent is not None:
            path.append(path[-1].parent)
        return path[::-1]

    def count_steps(self, actions: Container[int]) -> int:
        """Return how often the path to this point takes one of some actions."""
        return sum(point.action_number in actions for point in self.list_path())


@dataclass(slots=True)
class Move:
    """A successor. Among moves of equal cost, those of lower `rank` are tried first."""

    cost: int
    rank: tuple[bool, int]
    point: Point
    #: The node that takes the step.
    node: int
    is_line_or_fault: bool
    #: Whether the step sends a message that its receiver will need.
    sends_needed: bool


def find_plain_bags(machine: PythonMachine) -> dict[int, str]:
    """Return the channels in which a further message disables and violates nothing, by their place."""
    system = machine.system
    conditions = []
    for prop in system.properties:
        if isinstance(prop, Invariant | Transition | Quiescent):
            conditions.append(prop.expr)
        elif isinstance(prop, NoDeadlock):
            conditions.append(prop.final)
    judged = looked_at(conditions, system.functions_by_name)
    inspected = {*system.watched, *find_renumbered_channels(system), *judged}
    return {
        place: name
        for place, (name, of) in enumerate(machine.layout.boxed, 1)
        if name in system.channels and name not in inspected and isinstance(of, t.Bag)
    }


def is_loss(action: Action) -> bool:
    """Return whether an action is a fault of the network that removes a message."""
    return action.origin.fault in list_faults(Trait.REMOVES) and not action.origin.node


class Moves:
    """The moves towards the positions `goal`. If it `may_overrun`, nodes go on after their logs end.

    A `guide` omits what it finds useless, so the moves prove nothing. Without one, they include every
    run. To be finite more often, they treat `copy_limit` copies of a message as unlimited, which adds runs.
    The actions whose numbers are in `omitted` are never taken, and `starts` replace the initial states.
    A run takes only steps that it `allows` from their states, and ends only at a point that it `accepts`.
    If it `keeps_messages`, the bags are exact.
    """

    def __init__(
        self,
        machine: PythonMachine,
        timeline: Timeline,
        *,
        guide: Advice | None = None,
        copy_limit: int = 0,
        may_overrun: bool = False,
        goal: Positions | None = None,
        omitted: Container[int] = (),
        starts: Sequence[Start] | None = None,
        accepts: Callable[[Point], bool] = lambda _: True,
        allows: Callable[[State, RawStep], bool] | None = None,
        keeps_messages: bool = False,
    ) -> None:
        self._timeline = timeline
        self._guide = guide
        self.copy_limit = copy_limit
        self._may_overrun = may_overrun
        self.goal = goal or timeline.ends
        self._starts = machine.raw_starts if starts is None else starts
        self.accepts = accepts
        self._allows = allows
        self._ranks = guide.ranks if guide else timeline.ranks
        self._bags = {} if keeps_messages else find_plain_bags(machine)
        self._actions = machine.system.actions
        self._actors = [locate_actor(action) for action in self._actions]

        self._network_faults: list[Any] = []
        self._other_actions: list[Any] = []
        for number, compiled in enumerate(machine.raw_actions):
            action = self._actions[number]
            if number in omitted or self._only_discards(action):
                continue
            if action.origin.kind is Kind.FAULT and not action.origin.role:
                self._network_faults.append(compiled)
            else:
                self._other_actions.append(compiled)
        self.has_network_faults = bool(self._network_faults)

        #: Whether a step went past the end of a log.
        self.met_end = False
        #: The first range error.
        self.error = ""

    def _only_discards(self, action: Action) -> bool:
        """Is it the loss of a message that may just as well stay in flight?"""
        domain = action.params[0].domain if action.params else None
        return is_loss(action) and getattr(domain, "name", "") in self._bags.values()

    def list_starts(self) -> Iterator[Point]:
        """Yield the initial states whose events fit the logs."""
        for state, marks in self._starts:
            progress = self._timeline.advance(self._timeline.beginning, marks, is_start=True)
            if progress and (positions := self._admit(progress)):
                yield Point(state, positions, parent=None, action_number=-1, labels=(), marks=marks)

    def _admit(self, progress: tuple[Positions, bool]) -> Positions | None:
        """Return the positions from a result of `Timeline.advance`, if this search allows the step."""
        positions, overruns = progress
        if overruns:
            self.met_end = True
            if not self._may_overrun:
                return None
        return positions

    def list_moves(self, point: Point, *, network_faults: bool) -> list[Move]:
        """Return either the faults of the network, which are many and seldom needed, or all other moves."""
        before = point.positions
        pending = (node for node, end in enumerate(self.goal) if before[node] < end)
        due = min(pending, key=lambda node: self._ranks[node][before[node]], default=0)
        actions = self._network_faults if network_faults else self._other_actions

        moves = []
        for step in self._list_steps(point, actions):
            progress = self._timeline.advance(before, get_marks(step))
            if progress is None:
                continue
            positions = self._admit(progress)
            if positions and (move := self._rate_step(point, step, positions, due, network_faults)):
                moves.append(move)

        # A node first sends what others will need, because it may not be able to after a line or a crash.
        senders = {move.node for move in moves if move.sends_needed}
        for move in moves:
            if move.node in senders and move.is_line_or_fault:
                move.cost += 1
        return moves

    def _rate_step(
        self, point: Point, step: RawStep, positions: Positions, due: int, is_network_fault: bool
    ) -> Move | None:
        """Give a cost to a step that leads to some positions. Return None if the step is useless."""
        number, arguments, marks, target = step
        node = self._actors[number].find_node(arguments)
        kind = self._actions[number].origin.kind
        is_fault = kind is Kind.FAULT
        if self._guide:
            detour = self._measure_detour(point, step, positions, node)
        else:
            detour = _PENALTY if is_fault else 0
        if detour is None:
            return None
        is_logged = positions != point.positions
        state, gained = self._trim_bags(point.state, target, positions)
        if not is_logged and not gained and self._is_idle(point.state, state):
            return None

        is_line_or_fault = is_logged or is_fault
        send_cost = None if is_line_or_fault else self._rate_sends(gained, due, point.positions)
        if is_logged:
            cost = min(detour, _PENALTY)
            if positions[due] == point.positions[due]:
                cost += _OUT_OF_TURN
        elif is_network_fault:
            cost = _NEAR if self._strikes_next_message(step, due) else UNLOGGED + _PENALTY
        elif send_cost is not None:
            cost = 0 if node == due else send_cost
        elif self._guide and not detour:
            cost = 0 if node == due else UNLOGGED
        elif is_fault:
            cost = UNLOGGED + _PENALTY
        else:
            cost = _NEAR if node == due and kind in (*REACTIONS, Kind.RECOVERY) else UNLOGGED

        rank = (not is_logged, -len(gained))  # lines first, and then the steps that send most
        successor = Point(state, positions, point, number, arguments, marks)
        sends_needed = send_cost is not None
        return Move(cost, rank, successor, node, is_line_or_fault, sends_needed)

    def _list_steps(self, point: Point, actions: Sequence[Any]) -> list[RawStep]:
        """Return the allowed steps of some compiled actions, and note the first range error."""
        steps: list[RawStep] = []
        scratch = make_scratch()
        for add_steps in actions:
            try:
                add_steps(point.state, steps, scratch)
            except RangeError as error:
                self.error = self.error or error.reason
        if self._allows:
            return [step for step in steps if self._allows(point.state, step)]
        return steps

    def _strikes_next_message(self, step: RawStep, due: int) -> bool:
        """Does a fault reorder the messages to the due node, or strike the first in their queue?"""
        is_first = not name_labels(self._actions[get_action_number(step)], get_labels(step)).get(
            PLACE
        )
        for kind, values, _, _ in get_marks(step):
            receiver = values[1] if len(values) > 1 else None
            if receiver == due and (is_first or kind == "reorder"):
                return True
        return False

    def _measure_detour(
        self, point: Point, step: RawStep, positions: Positions, node: int
    ) -> int | None:
        """Return how much longer a step makes its node's way, or None if a node can no longer finish."""
        number, _, _, target = step
        action = self._actions[number]
        assert self._guide is not None
        measure = self._guide.measure
        if node == _NO_NODE:
            if any(
                measure(other, position, target) is None for other, position in enumerate(positions)
            ):
                return None
            return _PENALTY if action.origin.kind is Kind.FAULT else 1

        distance_after = measure(node, positions[node], target)
        if distance_after is None:
            return None
        distance_before = measure(node, point.positions[node], point.state)
        if distance_before is None:
            return weigh(action)
        return max(0, weigh(action) + distance_after - distance_before)

    def _rate_sends(
        self, gained: Sequence[tuple[Message, int]], due: int, positions: Positions
    ) -> int | None:
        """Return the cost of sending some messages, or None if enough of each are in flight."""
        guide = self._guide
        if guide is None:
            return None
        needed = [
            message
            for message, copies in gained
            if copies <= min(2, guide.count_uses(message, positions))
        ]
        if not needed:
            return None
        is_awaited = any(guide.is_awaited(message, due, positions) for message in needed)
        return 0 if is_awaited else _NEAR

    def _trim_bags(
        self, old: Any, new: Any, positions: Positions
    ) -> tuple[State, list[tuple[Message, int]]]:
        """Return the new state with only the messages worth storing.

        Also return each message that gained copies since the old state, with its number of copies.
        """
        if not self._bags:
            return new, []
        parts = list(new)
        gained: list[tuple[Message, int]] = []
        for place, channel in self._bags.items():
            bag = new[place]
            if self._guide and bag:
                bag = tuple([m for m in bag if self._guide.count_uses((channel, m), positions)])
            if bag != old[place]:
                bag, gained_here = self._limit_copies(channel, old[place], bag)
                gained += gained_here
            parts[place] = bag
        return tuple(parts), gained

    def _limit_copies(
        self, channel: str, old_bag: tuple[Any, ...], bag: tuple[Any, ...]
    ) -> tuple[tuple[Any, ...], list[tuple[Message, int]]]:
        """Keep each message at `copy_limit` once it gets there. Return the bag and what it gained."""
        old_counts = Counter(old_bag)
        counts = Counter(bag)
        gained = []
        for message, copies in sorted(counts.items() - old_counts.items()):
            if self.copy_limit and max(old_counts[message], copies) >= self.copy_limit:
                start = bag.index(message)  # a bag is sorted, so the copies are adjacent
                bag = bag[:start] + (message,) * self.copy_limit + bag[start + copies :]
                copies = self.copy_limit
            if copies > old_counts[message]:
                gained.append(((channel, message), copies))
        return bag, gained

    def _is_idle(self, old: Any, new: Any) -> bool:
        """Is nothing changed but the bags? Messages that are only taken may as well stay in flight."""
        if not self._bags:
            return bool(old == new)
        return all(place in self._bags or part == new[place] for place, part in enumerate(old))


class ActorLabel(NamedTuple):
    """The first node of an action's role, and the index of the label that says which node acts."""

    first_node: int
    place: int | None

    def find_node(self, arguments: Sequence[int]) -> int:
        """Return the node that takes a step with these labels, or -1 if it belongs to no node."""
        return _NO_NODE if self.place is None else self.first_node + arguments[self.place]


def locate_actor(action: Action) -> ActorLabel:
    """Return where the steps of an action name their node."""
    for place, (name, label_type) in enumerate(labels(action)):
        if name == action.origin.node and isinstance(label_type, t.Role):
            return ActorLabel(label_type.first, place)
    return ActorLabel(_NO_NODE, None)


def name_labels(action: Action, arguments: Sequence[Any]) -> dict[str, Any]:
    """Return the labels of a step of an action, by name."""
    names = (name for name, _ in labels(action))
    return dict(zip(names, arguments, strict=True))
