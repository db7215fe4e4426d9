"""Finds the numbers of requests that a server only echoes: it copies them into replies to their senders.

The analysis is syntactic. It follows one field of a request through `let`s and through one variable, such
as the local of a server's threads, and rejects every other use.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE, Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import list_conditions, reads_state
from dsmc.ir.ops import Op
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.formulas import evaluated, has_mark
from dsmc.reduce.protocol.network import Envelope, Network, Route


class Store(Frozen):
    """A variable that holds the numbers of requests, and one that holds their senders at the same keys.

    A role with one node needs no variable for the senders.
    """

    numbers: x.Global
    senders: x.Global | None

    @property
    def names(self) -> set[str]:
        """The names of the variables."""
        return {variable.name for variable in (self.numbers, self.senders) if variable}


class ReplyField(NamedTuple):
    """The field of a reply that repeats the number, as one of the `locals` of its route."""

    route: Route
    number: x.Local


class Echo(Frozen):
    """A field of a request, as one of the `locals` of its route, and all places to which it is copied."""

    request: Route
    number: x.Local
    store: Store | None
    replies: tuple[ReplyField, ...]

    @property
    def position(self) -> int:
        """The index of the number in an element of the request's channel."""
        return self.request.locals.index(self.number)

    def decline(self, reason: str, span: Span, remedy: Remedy) -> None:
        """Record why requests are not merged. The reason continues a sentence about the field."""
        field, _ = t.cases(self.request.element)[0][1][self.position]
        decline("abandoned_requests", f"`{field}` of `{self.request.kind}` {reason}", span, remedy)


def find_echoes(network: Network) -> Iterator[Echo]:
    """Yield the integer fields of unordered requests that are echoed, and have no other use."""
    for request in (route for route in network.routes if not route.is_fifo):
        for number in request.locals[2:]:
            if isinstance(number.type, t.Int) and number.type.low < number.type.high:
                flow = _Flow(network, request, number, _guess_store(network, request, number))
                echo = flow.follow()
                if echo.replies and flow.objections:
                    echo.decline(*flow.objections[0], Remedy.NONE)
                elif echo.replies:
                    yield echo


def expose_requests(network: Network) -> Network:
    """Return an equivalent network in which the channels of echoed requests have routes, if that helps.

    A handler that a crash interrupts may take its message inside a block, where `Network` does not look.
    """
    system = network.system
    unrouted = {*system.channels} - {route.channel.name for route in network.routes}
    exposed = hoist_receipts(system, unrouted)
    if exposed == system:
        return network
    requests = {echo.request.channel.name for echo in find_echoes(Network(exposed))}
    return Network(hoist_receipts(system, unrouted & requests)) if unrouted & requests else network


def hoist_receipts(system: y.System, channels: Collection[str]) -> y.System:
    """Move each receipt from these channels out of the blocks that it begins."""

    def hoist(body: s.Block) -> s.Block:
        match body:
            case (s.Scoped(_, inner) as scoped, *rest):
                match hoist(inner):
                    case (s.Assign(place, x.Apply(Op.BAG_REMOVE)) as take, *others) if (
                        place.base.name in channels
                    ):
                        return (take, replace(scoped, body=tuple(others)), *rest)
        return body

    return replace(system, actions=tuple(replace(a, body=hoist(a.body)) for a in system.actions))


def _guess_store(network: Network, request: Route, number: x.Local) -> Store | None:
    """Return the first variables, or maps, to which a handler assigns the number and the sender."""
    sender = request.locals[0]
    forms = (sender, x.Make(t.Option(sender.type), (sender,), 1))
    for step in network.deliveries(request):
        body = s.substitute_constants(step.body, lambda e: isinstance(e, x.Local), {})
        writes = [st for st in s.walk(body) if isinstance(st, s.Assign)]
        writes = [st for st in writes if all(isinstance(key, s.Key) for key in st.place.path)]
        copies = (st.place for st in writes if st.value == number)
        for place in (place for place in copies if place.type == number.type):
            beside = (st for st in writes if st.place.path == place.path)
            senders = (st.place.base for st in beside if st.value in forms)
            return Store(place.base, next(senders, None) if request.sender.size > 1 else None)
    return None


def _split_entry(e: x.Expr) -> tuple[x.Expr, tuple[x.Expr, ...]]:
    """Return the outermost map of an expression `map[key]…`, and the keys."""
    if isinstance(e, x.Apply) and e.op is Op.GET:
        entries, keys = _split_entry(e.args[0])
        return entries, (*keys, e.args[1])
    return e, ()


def _unwrap(node: x.Expr) -> x.Expr:
    """Return a node without conversions. Symmetry reduction keeps a local that is a node in an option."""
    match node:
        case x.Convert(inner) | x.Make(t.Option(), (inner,)):
            return _unwrap(inner)
        case x.Field(option) if isinstance(option.type, t.Option):
            return option
        case x.Cond(test, x.Field(option, case), x.Lit()) if test == x.IsCase(option, case):
            return option
    return node


class _Flow:
    """Checks every use of a number, and collects the replies that repeat it."""

    def __init__(
        self, network: Network, request: Route, number: x.Local, store: Store | None
    ) -> None:
        self._network, self._request, self._number, self._store = network, request, number, store
        self._stored = store.names if store else set()
        self._is_delivery, self._span = False, NOWHERE
        self._replies: list[ReplyField] = []
        #: The uses that are no echo, each with its place in the spec.
        self.objections: list[tuple[str, Span]] = []

    def follow(self) -> Echo:
        """Check all steps, and return the places to which the number is copied."""
        network, request = self._network, self._request
        for step in sorted(network.steps, key=lambda step: step.route != request):
            self._is_delivery, self._span = step.route == request, step.action.origin.span
            if self.objections and not (self._is_delivery or self._replies):
                break  # most fields are no numbers of requests, as their handlers show
            has_requests = request.channel.name in step.writes
            if has_requests and step.action.name in network.transport:
                self._check_unused(*evaluated(step.head))  # its body never changes a message
                if has_mark(step.body, "merge", "join"):
                    self._object("decides whether a fault merges two requests")
            elif has_requests or self._is_delivery or self._stored:
                self._follow(step.block, {}, is_stale=False)
        self._is_delivery, self._span = False, NOWHERE
        self._check_unused(*list_conditions(network.system))
        if sum(route.channel == request.channel for route in network.routes) > 1:
            self._object("is sent between several pairs of roles")
        return Echo(request, self._number, self._store, tuple(dict.fromkeys(self._replies)))

    def _object(self, reason: str) -> None:
        self.objections.append((reason, self._span))

    def _follow(self, block: s.Block, copies: Mapping[str, x.Expr], *, is_stale: bool) -> None:
        """`copies` are the values of the `let`s that only name a local or an entry of the store.

        Each denotes a value at the start of the step. So the store may not be read once it `is_stale`,
        which is after the step may have written it.
        """
        stores: dict[int, s.Assign] = {}
        for position, st in enumerate(block):
            if isinstance(st, s.Mark):
                continue
            writes = not self._stored.isdisjoint(s.assigned((st,)))
            is_stale |= writes and isinstance(st, s.For | s.While)
            if is_stale and self._network.reads(*s.exprs_of(st)) & self._stored:
                self._object("is read in the step that stores it")
            used = [x.substitute(e, copies) for e in s.exprs_of(st)]
            if message := self._network.sent_by(st):
                self._follow_send(message, copies)
            elif isinstance(st, s.Let) and (self._is_copy(used[0]) or self._is_sender(used[0])):
                copies = {**copies, st.name: used[0]}
            elif isinstance(st, s.Assign) and writes:
                *keys, value = used
                self._check_unused(*(keys if self._is_number(value) else used))
                stores[position] = s.Assign(s.Place(st.place.base, tuple(map(s.Key, keys))), value)
            else:
                self._check_unused(*used)
                for inner in s.blocks_of(st):
                    self._follow(inner, copies, is_stale=is_stale)
            is_stale |= writes
        if stores and not self._keeps_senders([*stores.values()], block[min(stores) : max(stores)]):
            self._object("is not stored together with its sender")

    def _follow_send(self, message: Envelope, copies: Mapping[str, x.Expr]) -> None:
        receiver = x.substitute(message.receiver, copies)
        self._check_unused(x.substitute(message.sender, copies), receiver)
        for position, field in enumerate(message.fields):
            value = x.substitute(field, copies)
            if not self._is_number(value):
                self._check_unused(value)
                continue
            routes = [route for route in self._network.routes if route.carries(message) != x.FALSE]
            is_for_client = {route.receiver for route in routes} == {self._request.sender}
            if is_for_client and self._is_sender_of(value, receiver):
                self._replies += (ReplyField(route, route.locals[2 + position]) for route in routes)
            else:
                self._object("is not only returned to its sender")

    def _keeps_senders(self, stores: Sequence[s.Assign], between: s.Block) -> bool:
        """Return whether each stored number has its sender beside it after some writes to the store."""
        assert self._store is not None
        numbers = [st for st in stores if st.place.base == self._store.numbers]
        senders = [st for st in stores if st.place.base != self._store.numbers]
        if self._request.sender.size == 1:
            return True
        if not senders:
            return not any(self._is_number(st.value) for st in numbers)
        is_straight = all(isinstance(st, s.Assign | s.Let | s.Mark) for st in between)
        paths = [st.place.path for st in numbers]
        if not is_straight or paths != [st.place.path for st in senders]:
            return False
        keys = (key for st in numbers for key in _split_entry(st.place.value)[1])
        return not any(map(reads_state, keys)) and all(
            self._is_sender_of(number.value, sender.value)
            for number, sender in zip(numbers, senders, strict=True)
            if self._is_number(number.value)
        )

    def _check_unused(self, *expressions: x.Expr) -> None:
        """Object to a use of the number: as received, in the store, or in a request that is in flight."""
        element, position = self._request.element, self._request.locals.index(self._number)
        parts = [part for e in expressions for part in x.walk(e)]
        names = (part.name for part in parts if isinstance(part, x.Local))
        fields = ((part.of.type, part.index) for part in parts if isinstance(part, x.Field))
        is_received = self._is_delivery and self._number.name in names
        is_stored = self._store and self._store.numbers.name in self._network.reads(*expressions)
        if is_received or is_stored or (element, position) in fields:
            self._object("is not only copied")

    def _is_copy(self, e: x.Expr) -> bool:
        variable, keys = _split_entry(e)
        is_stored = isinstance(variable, x.Global) and variable.name in self._stored
        is_simple = all(isinstance(key, x.Local | x.Lit) and key != self._number for key in keys)
        return isinstance(e, x.Local) or (is_stored and is_simple and not isinstance(e.type, t.Map))

    def _is_number(self, e: x.Expr) -> bool:
        if self._is_delivery and e == self._number:
            return True
        is_stored = self._store is not None and _split_entry(e)[0] == self._store.numbers
        return is_stored and self._is_copy(e)

    def _is_sender(self, e: x.Expr) -> bool:
        senders = self._store.senders if self._store else None
        return _split_entry(_unwrap(e))[0] == senders and self._is_copy(_unwrap(e))

    def _is_sender_of(self, number: x.Expr, node: x.Expr) -> bool:
        if self._request.sender.size == 1:
            return True
        node = _unwrap(node)
        if number == self._number:
            return node == self._request.locals[0]
        senders = self._store.senders if self._store else None
        return _split_entry(node) == (senders, _split_entry(number)[1])
