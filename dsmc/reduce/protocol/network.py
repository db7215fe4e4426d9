"""Recovers messages and their handlers from a lowered system.

A channel is recognised only if every use of it is a send, a delivery, a transport fault or the cleanup
after a crash. Any other use, such as a property that reads it, leaves it without routes, and no protocol
reduction touches it.
"""

from __future__ import annotations

import copy
import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at, of_property, reads_state
from dsmc.ir.build import conj, fields_of, is_node_of, narrowed, picks, ranging
from dsmc.ir.faults import STOPPING, TRANSPORT, list_faults
from dsmc.ir.names import FROM, PLACE, SELF, UP, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.total import total
from dsmc.reduce.protocol.formulas import evaluated, has_mark, rewrite

#: Faults that remove, copy or move one message and never change its content.
_TRANSPORT = list_faults(TRANSPORT)


class Envelope(Frozen):
    """A message in a channel. `case` is its kind in a queue, and None in a bag, which has one kind."""

    channel: x.Global
    case: int | None
    sender: x.Expr
    receiver: x.Expr
    fields: tuple[x.Expr, ...]

    @classmethod
    def in_bag(cls, channel: x.Global, record: x.Expr) -> Envelope:
        """The message that an element of a bag stands for."""
        sender, receiver, *fields = fields_of(record)
        return cls(channel, None, sender, receiver, tuple(fields))


class Route(Frozen):
    """One kind of message from one role to another. Conditions refer to such a message by `locals`."""

    channel: x.Global
    case: int | None
    sender: t.Role
    receiver: t.Role
    #: The kind of message, if the channel is a bag.
    subject: str

    @property
    def is_fifo(self) -> bool:
        """Does it travel in queues?"""
        return self.case is not None

    @property
    def link(self) -> tuple[x.Global, t.Role, t.Role]:
        """What the routes that travel in the same queues have in common."""
        return self.channel, self.sender, self.receiver

    @property
    def element(self) -> t.Record | t.Message:
        """The type of the channel's elements."""
        inside = t.inside(self.channel.type)
        return next(of for of in inside if isinstance(of, t.Record | t.Message))

    @property
    def kind(self) -> str:
        """The name of the message."""
        return self.subject if self.case is None else t.cases(self.element)[self.case][0]

    @property
    def locals(self) -> tuple[x.Local, ...]:
        """The sender, the receiver and the fields."""
        fields = t.cases(self.element)[self.case or 0][1][0 if self.is_fifo else 2 :]
        named = (x.Local(own(f"{self.kind}.{name}"), of) for name, of in fields)
        return (x.Local(FROM, self.sender), x.Local(SELF, self.receiver), *named)

    def carries(self, message: Envelope) -> x.Expr:
        """Is the message on this route?"""
        if (message.channel, message.case) != (self.channel, self.case):
            return x.FALSE
        ends = is_node_of(message.sender, self.sender), is_node_of(message.receiver, self.receiver)
        return simplify(conj(*ends))

    def bind(self, message: Envelope) -> dict[str, x.Expr]:
        """The values of `locals` for a message on this route."""
        ends = narrowed(message.sender, self.sender), narrowed(message.receiver, self.receiver)
        names = (local.name for local in self.locals)
        return dict(zip(names, (*ends, *message.fields), strict=True))


class Step(Frozen):
    """An action in a form that does not depend on the network.

    The acting node and, in a delivery, the message on `route` are the free names `locals`; `params` are
    the other parameters. `body` leaves out the removal of the message, if the step `consumes` it.
    """

    action: y.Action
    locals: tuple[x.Local, ...]
    params: tuple[y.Param, ...]
    guard: x.Expr
    body: s.Block
    route: Route | None = None
    consumes: bool = False

    @property
    def head(self) -> s.Block:
        """Chooses any node, message and parameters that satisfy the guard."""
        return (*picks((*map(ranging, self.locals), *self.params)), s.Require(self.guard))

    @cached_property
    def block(self) -> s.Block:
        """The whole step, without free names."""
        return (*self.head, *self.body)

    @cached_property
    def writes(self) -> frozenset[str]:
        """The variables that it may assign."""
        return s.assigned(self.body)

    @property
    def crashes(self) -> bool:
        """Does a node stop in it, between steps or in the middle of one?"""
        origin = self.action.origin
        return origin.fault in STOPPING and f"{origin.role}.{UP}" in self.writes


class Network:
    """The routes and steps of a system. In `merging` channels, a sent message may join an equal one."""

    def __init__(self, system: y.System) -> None:
        self.system = system
        self.functions = {f.name: f for f in system.functions}
        self.fired = {n for p in system.properties if isinstance(p, y.Fires) for n in p.actions}
        self.checks_rest = any(isinstance(p, y.AT_REST) for p in system.properties)
        asked = (e for prop in system.properties for e in of_property(prop))
        self.observed = self.reads(system.within, *asked)
        self.merging: set[str] = set()
        self.transport = transport = self._transport_faults()
        code = [system.init, *(a.body for a in system.actions if a.name not in transport)]
        sent = [m for block in code for m in map(self.sent_by, s.walk(block)) if m]
        self.routes = list(dict.fromkeys(r for message in sent for r in self._routes_of(message)))
        self.steps = self._steps()
        code = [system.init, *(st.block for st in self.steps if st.action.name not in transport)]
        opaque = self.observed.union(*map(self._other_uses, code))
        if opaque.intersection(system.channels):
            self.routes = [route for route in self.routes if route.channel.name not in opaque]
            self.steps = self._steps()

    def with_steps(self, system: y.System, steps: list[Step]) -> Network:
        """The same routes in a system whose steps are more restricted."""
        other = copy.copy(self)
        other.system, other.steps = system, steps
        return other

    def with_actions(self, actions: Sequence[y.Action]) -> Network:
        """The same routes in a system with more actions, which use no channel."""
        system = replace(self.system, actions=(*self.system.actions, *actions))
        return self.with_steps(system, [*self.steps, *map(_plain_step, actions)])

    def reads(self, *expressions: x.Expr) -> set[str]:
        """The variables that expressions read, directly or in the functions that they call."""
        return set(looked_at(expressions, self.functions))

    def writers(self, *expressions: x.Expr) -> list[Step]:
        """The steps that may change the value of one of the expressions."""
        read = self.reads(*expressions)
        return [step for step in self.steps if step.writes & read]

    def deliveries(self, route: Route) -> list[Step]:
        """The steps that receive a message on a route."""
        return [step for step in self.steps if step.route == route]

    def sent_by(self, statement: s.Statement) -> Envelope | None:
        """The message that a statement sends, if that is all it does."""
        match statement:
            case s.If(_, (s.Mark("merge" | "join"),), (send,)):
                message = self.sent_by(send)
                return message if message and message.case is None else None
            case s.Assign(place, x.Apply(op, (old, added))) if (
                place.base.name in self.system.channels and old == place.value
            ):
                if op is Op.BAG_ADD and not place.path:
                    return Envelope.in_bag(place.base, added)
                return _appended(place, added) if op is Op.CONCAT else None
        return None

    def sends(self, block: s.Block) -> bool:
        """May the block send a message?"""
        return any(map(self.sent_by, s.walk(block)))

    def list_disturbed(self, step: Step) -> set[x.Global]:
        """The variables that a step assigns other than by sending or receiving a message."""
        changes = (st for st in s.walk(step.body) if isinstance(st, s.Assign))
        return {st.place.base for st in changes if not self.sent_by(st)}

    def _transport_faults(self) -> set[str]:
        """The transport faults whose bookkeeping (budgets, who omits) nothing else depends on.

        Their conditions must be defined for every message, including those that a reduction removes.
        """
        actions = self.system.actions
        faults = {a.name: a for a in actions if a.origin.fault in _TRANSPORT and not a.origin.node}
        others = (a for a in actions if faults and a.name not in faults)
        read = self.reads(*(e for a in others for e in (*head_of(a), *evaluated(a.body))))
        read = (read | self.observed).difference(self.system.channels)
        noticed = any(s.assigned(a.body) & read or a.name in self.fired for a in faults.values())
        are_defined = all(total(self._condition_of(a), self.functions) for a in faults.values())
        return set(faults) if are_defined and not noticed else set()

    def _condition_of(self, fault: y.Action) -> x.Expr:
        """The guard of a transport fault, with names for the parts of its message, which always exist."""

        def name_parts(e: x.Expr) -> x.Expr:
            match e:
                case x.Field(x.Apply(Op.AT, (_, x.Local(name)))) if name == PLACE:
                    return x.Local(own("field"), e.type)
                case x.Convert(node, t.Role() as role):
                    if simplify(is_node_of(node, role)) == x.conjuncts(fault.guard)[0]:
                        return x.Local(own("node"), role)
            return x.map_children(name_parts, e)

        return name_parts(fault.guard)

    def _routes_of(self, message: Envelope) -> Iterator[Route]:
        ends = (message.sender.type, message.receiver.type)
        roles = ((of,) if isinstance(of, t.Role) else self.system.roles for of in ends)
        subject = self.system.variable(message.channel.name).subject
        for sender, receiver in itertools.product(*roles):
            route = Route(message.channel, message.case, sender, receiver, subject)
            if route.carries(message) != x.FALSE:
                yield route

    def _steps(self) -> list[Step]:
        steps, index = [], _RouteIndex(self.routes)
        for action in self.system.actions:
            receives = action.name not in self.transport and has_mark(action.body, "receive")
            found = (
                [_delivery(action, r) for r in index.list_candidates(action)] if receives else []
            )
            steps += [step for step in found if step] or [_plain_step(action)]
        return [step for step in steps if step.guard != x.FALSE]

    def _other_uses(self, block: s.Block, cleans_up: bool = False) -> set[str]:
        """The variables that a block uses other than to send or to clean up after a crash."""
        used: set[str] = set()
        cleans_up |= any(isinstance(st, s.Mark) and st.kind in ("forget", "disown") for st in block)
        for st in block:
            if message := self.sent_by(st):
                used |= self.reads(message.sender, message.receiver, *message.fields)
                if isinstance(st, s.If):
                    self.merging.add(message.channel.name)
            elif not isinstance(st, s.Mark) and not (cleans_up and self._filters(st)):
                used |= self.reads(*s.exprs_of(st))
                used |= {st.place.base.name} if isinstance(st, s.Assign) else set()
                used = used.union(*(self._other_uses(b, cleans_up) for b in s.blocks_of(st)))
        return used

    def _filters(self, statement: s.Statement) -> bool:
        match statement:
            case s.Assign(_, x.Lit(())):
                return True
            case s.Assign(place, x.Fold(x.Quantifier.BAG, (binder,), x.Local(name))):
                same = (binder.domain, binder.name) == (place.value, name)
                return same and not self.reads(binder.where)
        return False


class _RouteIndex:
    """Finds the routes on which an action may receive, without trying each."""

    def __init__(self, routes: Sequence[Route]) -> None:
        self._all = routes
        self._by_kind: dict[tuple[x.Expr, int | None], list[Route]] = defaultdict(list)
        for route in routes:
            self._by_kind[route.channel, route.case].append(route)
        self._queue_routes = {route.channel: route for route in routes if route.is_fifo}

    def list_candidates(self, action: y.Action) -> Sequence[Route]:
        """Return routes for which `_delivery` gives the same steps as for all of them."""
        match action.params, x.conjuncts(action.guard):
            case (y.Param(_, t.Record(), channel), *_), _:
                return self._by_kind[channel, None]
            case (
                (_, y.Param(where=x.Apply(Op.GT, (x.Apply(Op.LEN, (queue,)), _))), *_),
                (x.IsCase(x.Apply(Op.FIRST, (tested,)), case), *_),
            ) if tested == queue:
                # If nobody sends that kind, any route of the queues shows that the guard is false.
                others = [r for queues, r in self._queue_routes.items() if queues in x.walk(queue)]
                return [
                    r for other in others for r in self._by_kind[other.channel, case] or [other]
                ]
        return self._all


def blocks(steps: Iterable[Step]) -> list[s.Block]:
    """Steps as the prover takes them."""
    return [step.block for step in steps]


def without_drop(statement: s.Statement) -> s.Statement:
    """A send without the test whether its receiver has crashed for good; any other statement as it is."""
    match statement:
        case s.If(_, (*_, s.Mark("send"), s.Mark("drop")), (send, s.Mark("send"))):
            return send
    return statement


def _appended(place: s.Place, added: x.Expr) -> Envelope | None:
    match added:
        case x.Make(_, (x.Make(t.Message(), fields, case),)):
            pass
        case x.Lit((value,), t.Seq(t.Message() as of)):
            case, fields = value[0], fields_of(x.Lit(value, of), value[0])
        case _:
            return None
    match place.path:
        case (s.Key(sender), s.Key(receiver)):
            return Envelope(place.base, case, sender, receiver, fields)
    return None


def _plain_step(action: y.Action) -> Step:
    params, node = action.params, tuple[x.Local, ...]()
    if params and params[0] == ranging(x.Local(SELF, params[0].type)):
        params, node = params[1:], (x.Local(SELF, params[0].type),)
    lets = tuple(s.Let(name, value) for name, value in action.names)
    if lets:
        return Step(action, node, params, x.TRUE, (*lets, s.Require(action.guard), *action.body))
    return Step(action, node, params, action.guard, action.body)


def _delivery(action: y.Action, route: Route) -> Step | None:
    """The action as a delivery on a route; None if it does not receive from the route's channel."""
    sender, receiver, *fields = route.locals
    known: dict[x.Expr, x.Expr]
    match action.params:
        case (y.Param(name, t.Record() as record, route.channel, where), *others):
            ends = map(narrowed, (sender, receiver), t.field_types(record, 0))
            message = x.Local(name, record)
            parts = (*ends, *fields)
            known = {x.Field(message, 0, n, part.type): part for n, part in enumerate(parts)}
            known[message] = x.Make(record, parts)
            rest = x.Apply(Op.BAG_REMOVE, (route.channel, message), route.channel.type)
        case (
            node,
            y.Param(name, nodes, _, x.Apply(Op.GT, (x.Apply(Op.LEN, (queue,)), x.Lit(0)))),
            *others,
        ) if route.case is not None and route.channel in x.walk(queue):
            where = x.Lit(node.type == route.receiver, t.BOOL)
            head = x.Apply(Op.FIRST, (queue,), route.element)
            known = {
                head: x.Make(route.element, tuple(fields), route.case),
                x.Local(name, nodes): narrowed(sender, nodes),
            }
            rest = x.Apply(Op.REMOVE, (queue, x.number(0)), queue.type)
        case _:
            return None

    names: dict[str, x.Expr] = {}

    def translate(e: x.Expr) -> x.Expr:
        return simplify(rewrite(x.substitute(e, names), known))

    for name, value in action.names:
        if reads_state(value):
            return None
        names[name] = x.substitute(value, names)
    guard = translate(conj(where, action.guard))
    if guard == x.FALSE:
        return Step(action, route.locals, (), guard, (), route)
    body = tuple(st for st in action.body if not (isinstance(st, s.Assign) and st.value == rest))
    params = tuple(replace(p, domain=translate(p.domain), where=translate(p.where)) for p in others)
    consumes = len(body) < len(action.body)
    body = simplify_block(s.map_exprs(body, translate))
    return Step(action, route.locals, params, guard, body, route, consumes)
