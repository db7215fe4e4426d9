"""Classifies the steps of a punctual thread as movers.

Time waits while such a step is enabled, so it need not commute with the tick. docs/design/movers.md has
the argument.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.build import conj, exists, fields_of, narrowed, read, status_of
from dsmc.ir.faults import DRIFT, PAUSE, SLOW
from dsmc.ir.names import own
from dsmc.ir.simplify import simplify
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.branches import join_branches
from dsmc.reduce.protocol.formulas import evaluated, has_mark
from dsmc.reduce.protocol.instant import CallChannels, Instant
from dsmc.reduce.protocol.local import Process, is_forced
from dsmc.reduce.protocol.network import Network, Route, Step
from dsmc.reduce.protocol.operations import Operations
from dsmc.reduce.protocol.replies import Calls


def find_punctual_processes(
    network: Network, taken: Collection[str], operations: Operations
) -> Iterator[Process]:
    """Yield the punctual processes that have movers. Other reductions move the actions that are `taken`."""
    system = network.system
    written = {name for st in network.steps if st.action.origin.holds_time for name in st.writes}
    counters = [v for v in y.Purpose.COUNTER.select(system.variables).values() if v.name in written]
    # The tick of a clock that drifts belongs to one node, and waits for no other.
    ticks = [a for a in system.actions if a.origin.construct is y.Construct.TICK]
    if ticks:
        _decline_timing_faults(system, {v.owner.name for v in counters if v.owner})
    if not counters or len(ticks) != 1 or ticks[0].origin.role:
        return
    instant = Instant(network, ticks[0])
    for counter in counters:
        process = _PunctualProcess(instant, counter, operations, taken)
        if process.local or process.right:
            yield process


def _decline_timing_faults(system: y.System, roles: Collection[str]) -> None:
    for origin in (action.origin for action in system.actions if not action.origin.variants):
        if origin.role in roles and origin.fault in (DRIFT, PAUSE, SLOW):
            reason = f"with `{origin.fault}`, few steps of {origin.role} can be merged"
            decline("local_steps", reason, origin.span, Remedy.OWN_MODEL)


class _PunctualProcess(Process):
    """A process whose transactions take no time.

    Some steps move only while the node is *quiet*: no message of its remote calls is in flight. Their
    guards then say so, and their bodies renumber nothing.
    """

    _NOT_LEFT = (s.Pick, s.Choose, s.Require)

    def __init__(
        self, instant: Instant, counter: y.Variable, operations: Operations, taken: Collection[str]
    ) -> None:
        self._instant = instant
        self._scratch = frozenset(y.Purpose.SCRATCH.select(instant.network.system.variables))
        super().__init__(instant.network, counter, operations, taken)

    def _classify(self, own_steps: list[Step], others: list[Step], taken: Collection[str]) -> None:
        self._is_running = simplify(x.negation(read(status_of(self.role, "paused"), self.node)))
        self._pauses = all(self._is_running in x.conjuncts(step.guard) for step in own_steps)
        every = dict.fromkeys(one for some in self._instant.renumbered.values() for one in some)
        calls = list(filter(self._is_only_caller, every))
        #: The channels that another thread may renumber or fill while this one is at a control point.
        self._contested = {name for one in every if one not in calls for name in one}
        self._decline_calls(filter(self._is_contested, own_steps))

        urgent = {
            point: steps for point in self.points if (steps := self._list_urgent(point, taken))
        }
        self._add_points({p: steps for p, steps in urgent.items() if not self._renumbers(p)})
        for point, steps in self.points.items():
            if point not in urgent and not self._renumbers(point):
                self.right |= self._select_right(
                    [st for st in steps if st.action.name not in taken]
                )
        self.leading = set(self.right)
        if not calls:
            return

        # A quiet node runs no handler of a reply, and gets none before this thread sends a request.
        replies = self._list_routes(*(one.replies for one in calls))
        idle = [step for step in others if step.route in replies]
        self._note_sharing([*own_steps, *idle], [st for st in others if st.route not in replies])
        self._add_points(urgent, conj(*map(self._test_quiet, calls)))

    def _add_points(self, points: Mapping[int, list[Step]], condition: x.Expr = x.TRUE) -> None:
        """Let transactions pass through some points if a condition holds, unless they do so without it."""
        for point, steps in points.items():
            guarded = [replace(step, guard=conj(step.guard, condition)) for step in steps]
            names = {step.action.name for step in self.points[point]}
            if is_forced(steps) and all(map(self._moves_left, steps)):
                self.local.setdefault(point, guarded)
            if not names <= self.right and all(self._moves_right(st, st.body) for st in steps):
                self.open[point] = guarded
                self.right |= names
            self.open.setdefault(point, guarded)

    def _list_urgent(self, point: int, taken: Collection[str]) -> list[Step]:
        """Return the steps of a point, if time waits for each and they may continue a transaction."""
        steps = self.points[point]
        for step in steps:
            name, origin = step.action.name, step.action.origin
            # A sleep is rarely over in the instant in which it begins.
            is_urgent = origin.holds_time and origin.construct is not y.Construct.WAKE
            is_fixed = name in taken or name in self.network.fired or self._is_contested(step)
            if is_fixed or not is_urgent or any(map(s.marks_fault, s.walk(step.body))):
                return []
        has_events = any(step.writes & self._operations.variables for step in steps)
        if not has_events and (joined := join_branches(steps)):
            steps = [joined]
        return steps if all(not st.route and self._can_join(st, taken) for st in steps) else []

    def _note_sharing(self, own_steps: Sequence[Step], others: Sequence[Step]) -> None:
        """A scratch variable carries nothing from one step to the next."""
        super()._note_sharing(own_steps, others)
        for names in (self._read, self._written, self._changing):
            names.difference_update(self._scratch)

    def _moves_left(self, step: Step) -> bool:
        """Time passes during a pause, so a step moves past one only if it commutes with the tick."""
        if not self._pauses:
            return super()._moves_left(step)
        network, tick = self.network, self._instant.tick.body
        tests = (test for test in x.conjuncts(step.guard) if test != self._is_running)
        return (
            step.writes.isdisjoint({*network.reads(*evaluated(tick)), *network.system.channels})
            and s.assigned(tick).isdisjoint({*network.reads(*evaluated(step.block)), *step.writes})
            and super()._moves_left(replace(step, guard=conj(*tests)))
        )

    def _can_wait(self, route: Route) -> bool:
        """A crash undoes a receipt if it also discards the messages to the node."""
        network = self.network
        stops = filter(self._stops_or_restarts, network.steps)
        return (
            self._is_unordered(route)
            and route.channel.name not in self._contested
            and all(any(map(self._forgets, step.body)) for step in stops)
            and not any(has_mark(step.body, "disown") for step in network.steps)
        )

    def _forgets(self, statement: s.Statement) -> bool:
        match statement:
            case s.Mark("forget", (node,)):
                return simplify(narrowed(node, self.role)) == self.node
        return False

    # ------------------------------------------------------------ remote calls

    def _decline_calls(self, contested: Iterable[Step]) -> None:
        """Without routes, the cause is a fault, a property or a cap, and not another thread."""
        for step in contested:
            for channels in self._instant.renumbered.get(step.action.name, ()):
                remedy = Remedy.ONE_CALLER if all(map(self._list_routes, channels)) else Remedy.NONE
                reason = "other steps may use the messages of this call"
                decline("local_steps", reason, step.action.origin.span, remedy)

    def _renumbers(self, point: int) -> bool:
        return any(step.action.name in self._instant.renumbered for step in self.points[point])

    def _is_contested(self, step: Step) -> bool:
        return not self._contested.isdisjoint(step.writes)

    def _list_routes(self, *channels: str) -> list[Route]:
        return [route for route in self.network.routes if route.channel.name in channels]

    def _is_only_caller(self, channels: CallChannels) -> bool:
        """Return whether each message in the channels stems from a request of a node's only thread."""
        requests, replies = map(self._list_routes, channels)
        calls = Calls(self.network, self.points, self.list_successors)
        return bool(requests and replies and not self._keys[1:]) and calls.causes(requests, replies)

    def _test_quiet(self, channels: CallChannels) -> x.Expr:
        """Return the condition that no request from the node and no reply to it is in flight."""
        tests = []
        for end, name in enumerate(channels):
            route = self._list_routes(name)[0]
            message = x.Local(own("unfinished"), route.element)
            node = fields_of(message)[end]
            is_own = x.equal(node, narrowed(self.node, node.type))
            tests.append(x.negation(exists(message, route.channel, is_own)))
        return simplify(conj(*tests))
