"""Carries a run into an instance with more nodes, in which each node of the run becomes a group.

If three nodes become groups of two, two and one, then every majority becomes a majority. `list_groupings`
lists such divisions, and `Imitation` looks for a run in which each group behaves like its node.
This is a hunt: it may find nothing, and only the validator decides whether a run is returned.
"""

from __future__ import annotations

import functools
import heapq
import itertools
import math
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, combinations, cycle, islice, product
from typing import Any, NamedTuple, TypeAlias

from dsmc.backends.narrow import staged
from dsmc.backends.python.events import MessageEvent
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.limits import poll
from dsmc.base.work import add_work, is_out_of_work, limit_work, measure_work
from dsmc.engine.judge import is_within
from dsmc.engine.lookout import Lookout
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import types as t
from dsmc.ir.system import Kind, System
from dsmc.ir.types import Role, Type, Value
from dsmc.ir.width import choices, chooses_widely
from dsmc.traces.record.choices import offer_arguments
from dsmc.traces.record.data import Execution, TraceData
from dsmc.traces.record.threads import find_node, find_thread
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.ticks import Ticks, count_leaped
from dsmc.traces.runs.validate import validate


class _Round(NamedTuple):
    """One try of every imitation."""

    #: The states that a search may expand without progress.
    patience: int
    #: Its share of the remaining work.
    share: float


_ROUNDS = (
    _Round(patience=8, share=0.5),
    _Round(patience=40, share=0.7),
    _Round(patience=300, share=1.0),
)
#: The work to validate one step.
_VALIDATING_WORK = 2e-4


def scale_up(machine: PythonMachine, number: int, trace: TraceData, work: float) -> Run | None:
    """Return a valid run that decides a property as a trace with fewer nodes does, within some work."""
    if trace.execution is None:
        return None
    groupings = list_groupings(trace.execution.system.roles, machine.system.roles)
    if not groupings:
        return None

    guide = Guide(trace.execution, trace.loop)
    graph = StateGraph(machine, number, trace.execution)
    # First keep the added nodes from taking the initiative, and then allow them every action.
    imitations = [
        Imitation(graph, guide, grouping, reserved)
        for reserved in dict.fromkeys((guide.initiatives, frozenset[str]()))
        for grouping in groupings
    ]

    end = measure_work() + work
    for patience, share in _ROUNDS:
        with limit_work(share * (end - measure_work())):
            for imitation in imitations:
                if is_out_of_work():
                    break
                if run := _find_valid(machine, number, imitation.list_runs(patience)):
                    return run
        imitations.sort(key=lambda imitation: imitation.missed)
    return None


def _find_valid(machine: PythonMachine, number: int, runs: Iterable[Run]) -> Run | None:
    """Return the first run that the validator accepts without reservation, unless the work runs out."""
    for run in runs:
        add_work(_VALIDATING_WORK * run.length)
        with suppress(ReplayError):
            artefacts = validate(machine, number, run)
            if not artefacts:
                return run
        if is_out_of_work():
            break
    return None


# ---------------------------------------------------------------- imitation
# Follows a guide in a larger instance, by a short best-first search for each of its waypoints.

#: The work to try a choice, to take a step, and to decode a step.
_CHOICE_WORK = 5e-7
_STEP_WORK = 1e-5
_DECODING_WORK = 1e-4
#: What the move of a waypoint takes off a score. Its effect may be invisible, as on a history.
_MOVE_BONUS = 16
#: How often the cycle of a lasso is followed. The added nodes may need a lap to join it.
_LAPS = 3


class StateGraph:
    """The steps of the large instance, which all imitations of a run share."""

    def __init__(self, machine: PythonMachine, number: int, run: Execution) -> None:
        for step in run.steps:
            offer_arguments(machine, step)
        self.machine = machine
        self._number = number
        self.ticks = Ticks(machine)
        self.initial, _ = machine.initial()

        narrow = (action for action in machine.system.actions if not chooses_widely(action))
        tried = sum(choices(staged(action, machine.system).action) for action in narrow)
        self._expansion_work = _CHOICE_WORK * tried
        self._find_move = functools.cache(self._decode_move)

    def list_moves(self, state: State) -> list[tuple[Move, State]]:
        """Return the moves from a state, with their targets."""
        poll()
        steps = self.machine.list_raw_steps(state) if is_within(self.machine, state) else []
        add_work(self._expansion_work + _STEP_WORK * len(steps))
        return [
            (self._find_move(action, labels, events), target)
            for action, labels, events, target in steps
        ]

    def complete(self, path: tuple[State, ...]) -> Run | None:
        """Return a run that decides the property at the end of a path, or one step later."""
        add_work(self._expansion_work)
        lookout = Lookout(self.machine, frozenset([self._number]))
        lookout.look(path)
        return lookout.decided.get(self._number)

    def _decode_move(self, action: int, labels: tuple[Any, ...], events: tuple[Any, ...]) -> Move:
        add_work(_DECODING_WORK)
        return find_move(self.machine.decode_step((action, labels, events, None)))


class _Candidate(NamedTuple):
    """A path towards a waypoint. Of two with equal scores, the earlier is preferred."""

    score: int
    order: int
    path: tuple[State, ...]
    #: Whether it has imitated the move of the waypoint.
    has_moved: bool


class Imitation:
    """The hunt with one grouping. Only the first member of a group takes the `reserved` actions."""

    def __init__(
        self, graph: StateGraph, guide: Guide, grouping: Grouping, reserved: frozenset[str]
    ) -> None:
        self._graph = graph
        self._guide = guide
        self._reserved = reserved
        self._projection = Projection(guide.system, graph.machine.system, grouping)
        self._project = functools.cache(functools.partial(Move.project, grouping=grouping))
        #: The nodes that are not the first of their group.
        self._copies = {n for n, original in enumerate(grouping) if original in grouping[:n]}
        #: The moves of the guide up to the current waypoint.
        self._passed: set[Move] = set()
        #: The facts of all waypoints that the last attempt missed, if it came to the end.
        self.missed = math.inf

    def list_runs(self, patience: int) -> Iterator[Run]:
        """Follow the guide, and yield the runs that may decide the property."""
        guide = self._guide
        self._passed = set()
        self.missed = 0

        starts = itertools.takewhile(lambda _: not is_out_of_work(), self._graph.initial)
        start = min(starts, key=lambda state: self._measure(state, guide.start), default=None)
        if start is None or not guide.waypoints:
            return
        path: tuple[State, ...] = (start,)
        for waypoint in guide.waypoints[: guide.loop]:
            path = self._advance(path, waypoint, patience)
            if is_out_of_work():
                self.missed = math.inf
                return

        if guide.loop is not None and (cycle := guide.waypoints[guide.loop :]):
            for waypoint in cycle * _LAPS:
                path = self._advance(path, waypoint, patience)
                if path[-1] in path[:-1]:
                    yield Run(path, start=path.index(path[-1]))
        else:
            yield from self._list_endings(path, patience)

    def _list_endings(self, path: tuple[State, ...], patience: int) -> Iterator[Run]:
        """Yield the runs that end on a path or soon after it, for a guide that ends or stutters."""
        stutters = self._guide.loop is not None
        if not stutters:
            for length in range(1, len(path)):
                if run := self._graph.complete(path[:length]):
                    yield run

        # The added nodes may have to finish other work before the system is at rest.
        last_waypoint = self._guide.waypoints[-1]
        for end in self._search(path, last_waypoint, patience, is_allowed=lambda _: True):
            if stutters:
                yield Run(end.path, start=len(end.path) - 1)
            elif run := self._graph.complete(end.path):
                yield run

    def _advance(
        self, path: tuple[State, ...], waypoint: Waypoint, patience: int
    ) -> tuple[State, ...]:
        """Extend a path to the state that is most like a waypoint."""
        if waypoint.leap and (wait := self._graph.ticks.leap(path[-1], waypoint.leap)):
            path = (*path, wait.target)
        if waypoint.sends:  # a new request need not time out like the one before
            own = (move for move in self._passed if move.node == waypoint.move.node)
            self._passed -= {move for move in own if move.kind is Kind.TIMEOUT}
        self._passed.add(waypoint.move)
        is_allowed = functools.cache(functools.partial(self._is_allowed, waypoint))
        path = min(self._search(path, waypoint, patience, is_allowed)).path
        self.missed += self._measure(path[-1], waypoint.state).missing
        return path

    def _is_allowed(self, waypoint: Waypoint, move: Move) -> bool:
        """Allow what the guide has done so far, receipts within a group or on the waypoint's links, and
        the local steps that a thread needs to handle those or to go round a longer loop.
        """
        is_copy = move.node in self._copies
        imitated = self._project(move)
        if is_copy and move.action in self._reserved:
            return False
        if imitated in self._passed:
            return True
        if move.links:
            is_within_group = all(sender == receiver for sender, receiver in imitated.links)
            return move.kind.is_own and (is_within_group or imitated.links == waypoint.move.links)
        return move.kind is Kind.STEP and (is_copy or imitated.node == waypoint.move.node)

    def _search(
        self,
        path: tuple[State, ...],
        waypoint: Waypoint,
        patience: int,
        is_allowed: Callable[[Move], bool],
    ) -> Iterator[_Candidate]:
        """Yield a path and its extensions, best first, until `patience` of them bring no progress."""
        score = self._measure(path[-1], waypoint.state).score
        best = _Candidate(score, order=0, path=path, has_moved=False)
        queue = [best]
        seen = {path[-1]}
        failures = 0
        while queue:
            here = heapq.heappop(queue)
            yield here
            if here <= best:
                best = here
                failures = 0
            else:
                failures += 1
            if failures >= patience or is_out_of_work():
                return

            for move, state in self._graph.list_moves(here.path[-1]):
                if is_allowed(move) and state not in seen:
                    seen.add(state)
                    has_moved = here.has_moved or self._project(move) == waypoint.move
                    score = self._measure(state, waypoint.state).score
                    if has_moved:
                        score -= _MOVE_BONUS
                    longer = _Candidate(score, len(seen), (*here.path, state), has_moved)
                    heapq.heappush(queue, longer)

    def _measure(self, state: State, target: dict[str, Value]) -> Distance:
        return self._projection.measure(self._graph.machine.decode(state), target)


# ---------------------------------------------------------------- facts
# Splits states into facts, so that states with different numbers of nodes can be compared.
#
# A fact is one entry of a map, one element of a collection, or a whole value of another type. Each node in
# it is replaced by the node that it imitates.

#: A fact that no member of a group has counts as much as this many facts of single members.
_MISSING = 4
#: Facts are compared again without their integers, which counts this many times as much. More nodes
#: often mean other numbers for calls and ballots.
_SHAPE = 3
#: The work to look up the comparison of a variable, and to compare a fact.
_VARIABLE_WORK = 2e-6
_FACT_WORK = 1e-5


class Distance(NamedTuple):
    """How unlike a target a state is. The `score` falls with each member that has a fact of the target."""

    score: int
    #: The facts of the target that the state lacks.
    missing: int


class _Facts(NamedTuple):
    """The facts of a value with its integers, and without them."""

    exact: list[Hashable]
    shape: list[Hashable]


class Projection:
    """Describes the states of a large system in terms of the nodes of a small one."""

    def __init__(self, small: System, large: System, grouping: Grouping) -> None:
        self._grouping = grouping
        self._split_target = functools.cache(functools.partial(_split, range(len(grouping))))
        small_types = {variable.name: variable.type for variable in small.variables}
        # An observer's state is an arbitrary number.
        observed = {observer.variable for observer in large.observers}
        #: The types of each compared variable, in the small and in the large system.
        self._types: dict[str, tuple[Type, Type]] = {}
        for variable in large.variables:
            name = variable.name
            if name not in small_types or name in observed:
                continue
            if not _is_count(small_types[name], variable.type):
                self._types[name] = (small_types[name], variable.type)
        self._compare = functools.cache(self._compare_variable)

    def measure(self, state: Mapping[str, Value], target: Mapping[str, Value]) -> Distance:
        """Compare a state of the large system with one of the small."""
        add_work(_VARIABLE_WORK * len(target))
        parts = [self._compare(name, state[name], target[name]) for name in self._types]
        return Distance(sum(part.score for part in parts), sum(part.missing for part in parts))

    def _compare_variable(self, name: str, value: Value, target: Value) -> Distance:
        small, large = self._types[name]
        facts = _split(self._grouping, large, value)
        wanted = self._split_target(small, target)
        exact = _compare_facts(facts.exact, set(wanted.exact))
        shape = _compare_facts(facts.shape, set(wanted.shape))
        return Distance(exact.score + _SHAPE * shape.score, shape.missing)


def _compare_facts(facts: list[Hashable], wanted: set[Hashable]) -> Distance:
    add_work(_FACT_WORK * len(facts))
    missing = len(wanted.difference(facts))
    matching = sum(fact in wanted for fact in facts)
    unwanted = len(facts) - matching
    return Distance(score=_MISSING * missing + unwanted - matching, missing=missing)


def _is_count(small: Type, large: Type) -> bool:
    """An integer whose range grows with the nodes, such as a number of votes, must be free to differ."""
    if isinstance(small, t.Map) and isinstance(large, t.Map):
        return _is_count(small.value, large.value)
    return isinstance(small, t.Int) and small != large


def _split(nodes: Sequence[int], of: Type, value: Value) -> _Facts:
    """Return the facts of a value, with each node replaced by its entry in `nodes`."""
    exact = _View(nodes, shows_integers=True).list_facts(of, value)
    shape = _View(nodes, shows_integers=False).list_facts(of, value)
    return _Facts(list(exact), list(shape))


class _View(NamedTuple):
    """How values appear in facts."""

    nodes: Sequence[int]
    shows_integers: bool

    def list_facts(self, of: Type, value: Value) -> Iterator[Hashable]:
        """Yield a fact for each entry, element or field of a value, with the path that leads to it."""
        match of:
            case t.Map(key, element):
                for index, entry in zip(t.values(key), value, strict=True):
                    place = self.project(key, index)
                    yield from ((place, fact) for fact in self.list_facts(element, entry))
            case t.Set(element) | t.Bag(element) | t.Seq(element, None):
                # Elements that look the same are one fact, unless they concern different members.
                plain = self._replace(nodes=range(len(self.nodes)))
                distinct = {plain.project(element, item): item for item in value}
                yield from (self.project(element, item) for item in distinct.values())
            case t.Record() | t.Tuple():
                for n, field in enumerate(t.field_types(of, 0), 1):
                    yield from ((n, fact) for fact in self.list_facts(field, value[n]))
            case _:
                yield self.project(of, value)

    @functools.lru_cache(1 << 14)  # noqa: B019 - a view is a small value
    def project(self, of: Type, value: Value) -> Hashable:
        """Return a whole value as one fact, with its nodes replaced and perhaps without its integers."""
        match of:
            case t.Role():
                return self.nodes[of.first + int(value)]
            case t.NodeId():
                return self.nodes[int(value)]
            case t.Int() if not self.shows_integers:
                return None
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                return value[0], *map(self.project, t.field_types(of, value[0]), value[1:])
            case t.Seq(element):
                return tuple(self.project(element, item) for item in value)
            case t.Map() | t.Set() | t.Bag():
                return frozenset(self.list_facts(of, value))
        return int(value)


# ---------------------------------------------------------------- guide
# The run of a small instance, as the waypoints for a run of a large one.


class Move(NamedTuple):
    """A step without its data: the action, who takes it, and the links whose messages it takes."""

    action: str
    kind: Kind
    node: int | None
    links: frozenset[tuple[int, int]]

    def project(self, grouping: Grouping) -> Move:
        """Return the move that this one imitates."""
        node = None if self.node is None else grouping[self.node]
        links = frozenset((grouping[sender], grouping[receiver]) for sender, receiver in self.links)
        return Move(self.action, self.kind, node, links)


def find_move(step: TracedStep) -> Move:
    """Return the move of a step."""
    node = find_node(step)
    events = MessageEvent.among(step.events)
    links = (event.link for event in events if event.kind in ("receive", "lose"))
    lane = node.lane if node else None
    return Move(step.action.name, step.action.origin.kind, lane, frozenset(links))


class Waypoint(NamedTuple):
    """A move, the state after it, its ticks if it is a leap, and whether it sends a message."""

    move: Move
    state: dict[str, Value]
    leap: int
    sends: bool


class Guide:
    """A run to imitate. If it is a lasso, its cycle begins after `loop` waypoints."""

    def __init__(self, run: Execution, loop: int | None) -> None:
        layout = Layout(run.system)
        self.system = run.system
        self.loop = loop
        self.start = layout.decode(run.first)
        self.waypoints = [
            Waypoint(
                move=find_move(step),
                state=layout.decode(step.target),
                leap=count_leaped(step),
                sends=any(event.kind == "send" for event in step.events),
            )
            for step in run.steps
            if step.target is not None
        ]
        self.initiatives = _find_initiatives(run)


def _find_initiatives(run: Execution) -> frozenset[str]:
    """Return the actions that send before they receive, and those of the processes that do so.

    The copy of a candidate should usually vote for it, and not stand against it.
    """
    owners: dict[str, Hashable] = {}  # of each action: its process, or else the action itself
    first_events: dict[Hashable, str] = {}
    for step in run.steps:
        action = step.action
        thread = find_thread(run.system, step)
        owner = (action.origin.role, thread.process) if thread else action.name
        owners[action.name] = owner
        if action.origin.kind in (Kind.FAULT, Kind.RECOVERY):
            continue
        for event in step.events:
            if event.kind in ("send", "receive"):
                first_events.setdefault(owner, event.kind)
    return frozenset(name for name, owner in owners.items() if first_events.get(owner) == "send")


# ---------------------------------------------------------------- groups
# Divides the nodes of a large instance into one group for each node of a small instance.

#: For each node of the large instance, the node of the small one that it imitates.
Grouping: TypeAlias = tuple[int, ...]
#: No hunt has the work to try more groupings than this.
_MOST = 64


def list_groupings(small: Sequence[Role], large: Sequence[Role]) -> list[Grouping]:
    """Return groupings, the most even first. There is none unless a role grows and none shrinks."""
    pairs = list(zip(small, large, strict=True))
    if small == large or any(few.size > many.size for few, many in pairs):
        return []
    divisions = product(*(_divide(few, many.size) for few, many in pairs))
    return [sum(division, ()) for division in islice(divisions, _MOST)]


def _divide(role: Role, size: int) -> list[Grouping]:
    """Share the added nodes evenly among all nodes, or among some: a fault budget may allow only one
    member of a group to fail.

    Each division comes in two orders. Adjacent members keep the order of a loop over the role, and added
    nodes at the end keep the numbers of the others.
    """
    nodes = range(role.first, role.first + role.size)
    added = size - role.size
    # These are the nodes that get copies. The largest subsets give the most even groups.
    counts = range(min(added, role.size), 0, -1)
    subsets = chain.from_iterable(combinations(nodes, count) for count in counts)
    at_end = [(*nodes, *islice(cycle(subset), added)) for subset in islice(subsets, _MOST)]
    if not at_end:
        return [tuple(nodes)]

    adjacent = [tuple(sorted(division)) for division in at_end]
    return list(dict.fromkeys([*adjacent, *at_end]))
