"""Merges the invisible local steps of a process into the step before them.

A step is local if it is the only thing its process can do, touches nothing that other code touches, changes
nothing that a property reads, and at most sends messages. It commutes with every other step and disables
none, so it can run at once. So can the receipt of the only reply that a process can get (see `replies`).
The original actions stay, for entry points and loops.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import of_property, reads
from dsmc.ir.build import any_of, conj, me, read
from dsmc.ir.fresh import rename_locals
from dsmc.ir.names import FROM, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.system import LOST
from dsmc.ir.total import total
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Network, Route, Step, without_drop
from dsmc.reduce.protocol.replies import Calls


def find_processes(network: Network) -> Iterator[Process]:
    """The single-threaded processes that have local steps."""
    for variable in network.system.variables:
        match variable.type:
            case t.Map(t.Role() as role, t.Enum()) if variable.purpose is y.Purpose.COUNTER:
                process = Process(network, variable, role)
                if process.local or process.receipts:
                    yield process


class Process:
    """A process, with the steps of each control point at which it can only take a `local` step.

    `receipts` are the steps that may run as soon as their message is sent.
    """

    def __init__(self, network: Network, counter: y.Variable, role: t.Role) -> None:
        self._network, self._counter, self._role = network, counter, role
        self._node = simplify(me(role))
        points: dict[int | None, list[Step]] = {}
        for step in network.steps:
            points.setdefault(self._point_of(step), []).append(step)
        others = points.pop(None, [])
        own_steps = [step for steps in points.values() for step in steps]
        self._names = {step.action.name for step in own_steps if not step.crashes}
        self._crashes = any(map(self._stops_or_restarts, others))
        self._is_alone = not (
            any(st.action.origin.role == role.name or self._list_queuing(st.body) for st in others)
            or any(self._list_queuing(step.body) - {self._node} for step in own_steps)
        )
        system = network.system
        visible = (p for p in system.properties if not isinstance(p, y.AT_REST))
        foreign = [system.within, *(e for prop in visible for e in of_property(prop))]
        foreign += [f.body for f in system.functions]
        foreign += [e for step in others for e in evaluated(step.block)]
        foreign += [e for step in own_steps for e in self._remote_reads(step.block)]
        self._watched: set[int] = set()
        self._read = network.reads(*map(self._note_watched, foreign))
        self._written = {v for st in others if not self._stops_or_restarts(st) for v in st.writes}
        for step in (*own_steps, *filter(self._stops_or_restarts, others)):
            if step.action.origin.fault != "outage":  # which resets the process of every node
                self._written |= self._remote_writes(step.body)
        self._changing = {name for step in network.steps for name in step.writes}
        private = {
            point: steps
            for point, steps in points.items()
            if point is not None and point not in self._watched and all(map(self._is_local, steps))
        }
        self.local = {
            point: steps
            for point, steps in private.items()
            if _exclusive(steps) and all(step.action.origin.kind is y.Kind.STEP for step in steps)
        }
        calls = Calls(network, {p: v for p, v in points.items() if p is not None}, self._successors)
        self.receipts = [
            step
            for point, steps in private.items()
            if not self._crashes and calls.awaits_one_reply(point)
            for step in steps
        ]

    def merge_into(self, original: str, action: y.Action) -> tuple[y.Action, set[str]]:
        """Add the steps of this process that can follow an action at once, and name them."""
        within = self._network.system.within
        may_leave = s.assigned(action.body) & self._network.reads(within)
        if original not in self._names:
            is_plain = action in self._network.system.actions and action.origin.kind.is_own
            return self._receive_replies(action) if is_plain and not may_leave else (action, set())
        tail, merged = self._follow(action.body)
        if tail and may_leave:
            if not total(within, self._network.functions):
                return action, set()
            # No step is taken from a state outside the constraint.
            names = {name: name + own(".within") for name in x.bound_in(within)}
            tail = (s.If(x.renamed(within, names), tail, ()),)
        return replace(action, body=followed_by(action.body, *tail)), merged

    def _receive_replies(self, action: y.Action) -> tuple[y.Action, set[str]]:
        """Replace each reply that an action sends by its receipt, if the process is waiting for it."""
        merged, numbers = set[str](), itertools.count()

        def inline(st: s.Statement) -> s.Block:
            message = self._network.sent_by(st)
            if message is None:
                return (s.map_parts(st, lambda e: e, inline_all),)
            routes = (step.route for step in self.receipts if step.route)
            route = next((route for route in routes if route.carries(message) == x.TRUE), None)
            if route is None:
                return (st,)
            steps = [step for step in self.receipts if step.route == route]
            suffix = own(f".{self._role.name}.reply{next(numbers)}")
            lets = (s.Let(name + suffix, e) for name, e in route.bind(message).items())
            code, names = self._dispatch(route, steps, suffix, st)
            merged.update(names)
            return simplify_block((*lets, *code))

        def inline_all(block: s.Block) -> s.Block:
            return tuple(made for st in block for made in inline(st))

        return replace(action, body=inline_all(action.body)), merged

    def _dispatch(
        self, route: Route, steps: Sequence[Step], suffix: str, send: s.Statement
    ) -> tuple[s.Block, set[str]]:
        """The code that takes one of the enabled receipts, or else sends the message."""
        code: s.Block = (send,)
        merged = {step.action.name for step in steps}
        for point in dict.fromkeys(map(self._point_of, steps)):
            arms: list[s.Block] = []
            here = [step for step in steps if self._point_of(step) == point]
            for number, step in enumerate(here):
                tail, names = self._follow(step.body)
                merged |= names
                guard = (s.Require(step.guard),) if here[1:] else ()
                arms.append(
                    rename_locals((*guard, *step.body, *tail), own(f".arm{point}.{number}"))
                )
            taken = (s.Choose(tuple(arms)),) if here[1:] else arms[0]
            (test,) = rename_locals(
                (s.If(any_of(step.guard for step in here), taken),),
                suffix,
                (local.name for local in route.locals),
            )
            code = (replace(test, orelse=code),)
        return code, merged

    def _follow(self, first: s.Block) -> tuple[s.Block, set[str]]:
        """The code and the names of the local steps that can follow a step of this process."""
        seen: set[int] = set()
        order: list[list[Step]] = []

        def visit(body: s.Block) -> None:
            for point in self._targets(body):
                if point in self.local and point not in seen:
                    seen.add(point)
                    for step in self.local[point]:
                        visit(step.body)
                    order.insert(0, self.local[point])

        visit(first)
        tail: s.Block = ()
        for number, steps in enumerate(order):
            choice: s.Block = ()
            for step in steps:
                choice = (s.If(step.guard, step.body, choice),)
            tail += rename_locals(choice, own(f".then{number}"))
        return tail, {step.action.name for steps in order for step in steps}

    def _point_of(self, step: Step) -> int | None:
        counter = read(self._counter, self._node)
        if me(self._role) in step.locals and self._counter.name in step.writes:
            for test in x.conjuncts(step.guard):
                match test:
                    case x.Apply(Op.EQ, (place, x.Lit(point))) if place == counter:
                        return int(point)
        return None

    def _targets(self, body: s.Block) -> Iterator[int]:
        for statement in s.walk(body):
            match statement:
                case s.Assign(s.Place(x.Global(self._counter.name)), x.Lit(point)):
                    yield point

    def _successors(self, point: int, step: Step) -> Iterator[int]:
        """The control points at which a step may leave the process."""
        moves = [st for st in s.walk(step.body) if self._counter.name in s.assigned((st,))]
        if any(isinstance(st, s.Assign) and not isinstance(st.value, x.Lit) for st in moves):
            yield from t.values(t.parts(self._counter.type)[-1])
        yield from self._targets(step.body)
        always = any(isinstance(st, s.Assign) and st in step.body for st in moves)
        if not always or s.Leave() in s.walk(step.body):
            yield point

    def _stops_or_restarts(self, step: Step) -> bool:
        origin = step.action.origin
        restarts = origin.kind is y.Kind.RECOVERY and origin.construct is y.Construct.RESTART
        return origin.role == self._role.name and (step.crashes or restarts)

    def _note_watched(self, e: x.Expr) -> x.Expr:
        """Record the control points that an expression tests for, and return it without these tests."""
        match e:
            case x.Apply(Op.EQ, (x.Apply(Op.GET, (x.Global(self._counter.name), node)), x.Lit(at))):
                self._watched.add(at)
                return node
        return x.map_children(self._note_watched, e)

    def _is_own(self, variable: str, keys: tuple[x.Expr | None, ...]) -> bool:
        owner = self._network.system.variable(variable).owner
        return owner == self._role and keys[:1] == (self._node,)

    def _remote_reads(self, block: s.Block) -> list[x.Expr]:
        places = (place for e in evaluated(block) for place in reads(e))
        return [place.e for place in places if not self._is_own(place.variable, place.keys)]

    def _remote_writes(self, block: s.Block) -> set[str]:
        places = (next(reads(st.place.value)) for st in s.walk(block) if isinstance(st, s.Assign))
        return {p.variable for p in places if not self._is_own(p.variable, p.keys)}

    def _list_queuing(self, block: s.Block) -> set[x.Expr]:
        """The role's nodes that send on FIFO links in a block, perhaps from a synchronous handler."""
        network = self._network
        routes = (route for route in network.routes if route.is_fifo and route.sender == self._role)
        sent = filter(None, map(network.sent_by, s.walk(block)))
        return {
            simplify(route.bind(message)[FROM])
            for route, message in itertools.product(routes, sent)
            if route.carries(message) != x.FALSE
        }

    def _without_sends(self, block: s.Block) -> s.Block:
        """The block with each send that commutes with all other steps replaced by what it evaluates."""
        network = self._network
        channels = {route.channel.name for route in network.routes} - network.merging
        result: s.Block = ()
        for st in map(without_drop, block):  # a later crash drops the message just the same
            sent = network.sent_by(st)
            owns_queue = self._is_alone and self._list_queuing((st,)) == {self._node}
            if sent and sent.channel.name in channels and (sent.case is None or owns_queue):
                result += tuple(s.Let("", e) for e in (sent.sender, sent.receiver, *sent.fields))
            else:
                result += (s.map_parts(st, lambda e: e, self._without_sends),)
        return result

    def _is_local(self, step: Step) -> bool:
        network, action = self._network, step.action
        if not action.origin.kind.is_own or step.params or action.name in network.fired:
            return False
        if any(isinstance(st, s.Pick | s.Choose | s.Require | s.Leave) for st in s.walk(step.body)):
            return False
        body = step.body if self._crashes else self._without_sends(step.body)
        code, written = (s.Require(step.guard), *body), s.assigned(body)
        calls = (p for e in evaluated(code) for p in x.walk(e) if isinstance(p, x.Call))
        remote = (*self._remote_reads(code), *(network.functions[c.function].body for c in calls))
        marked = y.Purpose.EARLY.select(network.system.variables).keys()
        early = set() if self._crashes else marked & self._changing
        return not (
            (written - early) & (self._read | self._written)
            or (network.reads(*evaluated(code)) - early) & self._written
            or (network.reads(*remote) - early) & self._changing
            or self._watched.intersection(self._targets(body))
            or (
                self._crashes
                and any(network.system.variable(v).storage not in LOST for v in written)
            )
        )


def _exclusive(steps: list[Step]) -> bool:
    """Is it a single step, or the two branches of a test?"""
    if len(steps) != 2:
        return len(steps) == 1
    first, second = (x.conjuncts(step.guard) for step in steps)
    yes = conj(*(c for c in first if c not in second))
    no = conj(*(c for c in second if c not in first))
    return x.negation(yes) == no or yes == x.negation(no)
