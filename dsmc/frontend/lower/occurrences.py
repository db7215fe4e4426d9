"""Properties that ask whether some run contains the events that a guarantee needs.

Only the review of vacuity asks for them (`checker.review.needs`). The search for the verdicts has none.

Example: `read_your_writes` says nothing unless a session reads after it has written. The write sets the
flag `earlier` of its session, and a read then sets `occurred`. The added code never blocks, and the
spec's code does not read the flags, so the runs stay the same.
"""

from __future__ import annotations

from dsmc.frontend.guarantees import is_instance
from dsmc.frontend.lower.analyses.clients import Clients, get_node_type
from dsmc.histories.declarations import Need, Relation
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, default, disj, fields_of, internal, locate, read
from dsmc.ir.history import HANDLE, NO_NODE, History, Promise
from dsmc.ir.system import Property, Quiescent, Reachable, Variable

# ---------------------------------------------------------------- related messages
# Ghost code that recognises a run in which an ordering guarantee has something to compare.
#
# For FIFO order, that is a node that delivers two messages of one sender. Storing all messages would take
# too many states, so the code guesses a `first` and a `second` message as they occur, and follows only
# those. Some guess succeeds exactly if the run has such a pair.


class RelatedMessages:
    """The ghost variables and the property of an `Occurrence` whose need has a `relation`."""

    def __init__(self, promise: Occurrence, history: History, clients: Clients) -> None:
        self.promise = promise
        self._node_type = clients.node
        self._find_pool = clients.find_pool
        deliver = history.method("deliver")
        assert deliver is not None
        self._guess_type = t.Option(deliver.asks[0])

        name = f"{promise.history}.{promise.property}"
        flags = t.Map(clients.node, t.BOOL)
        self._occurred = internal(f"{name}.occurred", t.BOOL)
        self._first = internal(f"{name}.first", self._guess_type)
        self._second = internal(f"{name}.second", self._guess_type)
        #: The nodes that have delivered the first message.
        self._has_first = internal(f"{name}.has_first", flags)
        #: For FIFO and causal order, nodes whose next messages follow the first. For total order, the
        #: node that has delivered both messages.
        self._orders = internal(f"{name}.orders", flags)

    @property
    def variables(self) -> tuple[Variable, ...]:
        """The ghost variables."""
        return self._occurred, self._first, self._second, self._has_first, self._orders

    def build_property(self) -> Property:
        """Return the property that a run with related messages decides."""
        return Reachable(self.promise.property, read(self._occurred))

    def event(self, event: s.Event, node: x.Expr, thread: x.Expr) -> s.Block:
        """Return the statements that follow an event. All threads of a node share one order."""
        if event.history != self.promise.history or event.kind != "does":
            return ()
        if node.type != self._node_type:  # a top-level action
            node = default(self._node_type)
        if self.promise.need.relation is Relation.TWO_SENDS:
            return self._count_send(node) if event.method == "send" else ()
        message = x.Make(self._guess_type, event.args[:1], 1)
        if event.method == "send":
            return self._follow_send(message, node)
        if event.method == HANDLE:
            return self._follow_cause(message, node)
        pool = self._find_pool(event)
        # The first worker of a pool stands for it as a receiver.
        receiver = x.Lit(pool.first, self._node_type) if pool else node
        return *self._follow_delivery(message, receiver), *self._follow_cause(message, node)

    def _follow_cause(self, message: x.Expr, node: x.Expr) -> s.Block:
        """Under causal order, a node's messages follow those that it has delivered itself."""
        if self.promise.need.relation is not Relation.CAUSE_AND_EFFECT:
            return ()
        is_guessed = disj(x.equal(read(self._first), message), x.equal(read(self._second), message))
        return (s.If(is_guessed, (assign(self._orders, x.TRUE, node),)),)

    def _count_send(self, node: x.Expr) -> s.Block:
        """Return the statements that recognise a node's second send. They need no guess."""
        has_sent = read(self._orders, node)
        return self._succeed_if(has_sent), assign(self._orders, x.TRUE, node)

    def _follow_send(self, message: x.Expr, node: x.Expr) -> s.Block:
        relation = self.promise.need.relation
        match relation:
            case Relation.SAME_SENDER | Relation.CAUSE_AND_EFFECT:
                is_first = x.equal(read(self._first), message)
                is_after_first = read(self._orders, node)
                may_guess = conj(is_after_first, self._may_be_second(message))
                return (
                    self._guess_first(message),
                    s.If(is_first, (assign(self._orders, x.TRUE, node),)),
                    # A later guess replaces an earlier one, so that it follows a chain of causes.
                    _guess(may_guess, assign(self._second, message)),
                )
            case Relation.TWO_MESSAGES:
                return self._guess_first(message), self._succeed_if(self._may_be_second(message))
            case _:
                return ()

    def _follow_delivery(self, message: x.Expr, node: x.Expr) -> s.Block:
        is_first = x.equal(read(self._first), message)
        record_first = s.If(is_first, (assign(self._has_first, x.TRUE, node),))
        # The guess comes after the test, so that no delivery is compared with itself.
        return *self._test_delivery(message, node), self._guess_first(message), record_first

    def _test_delivery(self, message: x.Expr, node: x.Expr) -> s.Block:
        """Return the statements that see whether a delivery completes the pair, or leads towards it."""
        has_first = read(self._has_first, node)
        is_second = x.equal(read(self._second), message)
        has_both = conj(has_first, is_second)
        has_two = conj(has_first, self._may_be_second(message))
        record_order = assign(self._orders, x.TRUE, node)

        match self.promise.need.relation:
            case Relation.SAME_SENDER | Relation.CAUSE_AND_EFFECT:
                return (self._succeed_if(has_both),)
            case Relation.PAIR_AT_ONE_NODE:
                return (self._succeed_if(has_two),)
            case Relation.PAIR_AT_TWO_NODES:
                is_another_node = x.negation(read(self._orders, node))
                may_guess = conj(has_two, _is_none(self._second))
                return (
                    self._succeed_if(conj(has_both, is_another_node)),
                    _guess(may_guess, assign(self._second, message), record_order),
                )
            case Relation.MESSAGE_AT_TWO_NODES:
                is_first = x.equal(read(self._first), message)
                return (self._succeed_if(conj(is_first, x.negation(has_first))),)
            case _:  # TWO_MESSAGES
                return (self._succeed_if(self._may_be_second(message)),)

    def _may_be_second(self, message: x.Expr) -> x.Expr:
        """Return the condition that there is a first message, and that this is another of its order."""
        first = read(self._first)
        is_other = conj(x.negation(_is_none(self._first)), x.negation(x.equal(first, message)))
        if self.promise.need.per_key:
            return conj(is_other, x.equal(_read_key(first), _read_key(message)))
        return is_other

    def _guess_first(self, message: x.Expr) -> s.Statement:
        return _guess(_is_none(self._first), assign(self._first, message))

    def _succeed_if(self, condition: x.Expr) -> s.Statement:
        return s.If(condition, (assign(self._occurred, x.TRUE),))


def _guess(condition: x.Expr, *statements: s.Statement) -> s.Statement:
    """Return code that may run the statements or not, if a condition is true."""
    return s.If(condition, (s.Choose((statements, ())),))


def _is_none(guess: Variable) -> x.Expr:
    return x.equal(read(guess), default(guess.type))


def _read_key(option: x.Expr) -> x.Expr:
    assert isinstance(option.type, t.Option)
    message = x.Field(option, case=1, index=0, type=option.type.of)
    key, _ = fields_of(message)
    return key


# ---------------------------------------------------------------- the flags


class Occurrence(Promise):
    """Stands in for a guarantee. A run decides it by containing the event of a `need`.

    If `until_quiescence`, the run must also reach a quiescent state.
    """

    need: Need = Need("", "")
    until_quiescence: bool = False

    def only_seeks_event(self) -> bool:
        """See `Promise`."""
        return not self.until_quiescence


class OccurrenceFlags:
    """The ghost variables and the property of one `Occurrence`."""

    def __init__(self, promise: Occurrence, history: History, clients: Clients) -> None:
        self.promise = promise
        self._history = history
        self._need = promise.need
        self._clients = clients
        name = f"{promise.history}.{promise.property}"
        self._occurred = internal(f"{name}.occurred", t.BOOL)
        earlier_type: t.Type = t.BOOL
        if self._need.matches:
            (method,) = (method for method in history.methods if method.name in self._need.methods)
            earlier_type = t.Option(method.asks[0])
        elif self._need.in_session:
            earlier_type = clients.each(t.BOOL)
        #: Whether the event that must come first has occurred, if necessary in each session, or the
        #: argument of one such event.
        self._earlier = internal(f"{name}.earlier", earlier_type)
        #: The same for the session of the code outside the roles, if they have sessions too.
        self._earlier_at_top = internal(f"{name}.earlier.top_level", t.BOOL)

    @property
    def variables(self) -> tuple[Variable, ...]:
        """The ghost variables."""
        if not self._need.after:
            return (self._occurred,)
        has_top_level = any(map(self._has_top_level_session, self._clients.events))
        at_top = (self._earlier_at_top,) if has_top_level else ()
        return (self._occurred, self._earlier, *at_top)

    def _has_top_level_session(self, event: s.Event) -> bool:
        is_beside_roles = get_node_type(event) == NO_NODE and bool(self._clients.roles)
        return self._need.in_session and is_beside_roles

    def build_property(self) -> Property:
        """Return the property that a run with the event decides."""
        occurred = read(self._occurred)
        if self.promise.until_quiescence:
            return Quiescent(self.promise.property, x.negation(occurred))
        return Reachable(self.promise.property, occurred)

    def event(self, event: s.Event, node: x.Expr, thread: x.Expr) -> s.Block:
        """Return the statements that record an event. It cannot be its own predecessor."""
        need = self._need
        ends_sessions = event.kind == "crash" and not need.spans_restarts
        if need.in_session and ends_sessions and node.type == self._clients.node:
            # A restarted client has new sessions.
            _, sessions = t.parts(self._earlier.type)
            return (assign(self._earlier, default(sessions), node),)
        if event.history != self._history.name:
            return ()
        if node.type != self._clients.node:  # a top-level action
            node = default(self._clients.node)
        session = self._clients.place(node, thread) if need.in_session else ()
        earlier = locate(self._earlier, *session)
        if self._has_top_level_session(event):
            earlier = locate(self._earlier_at_top)
        statements = []
        if is_instance(event, need, self._history):
            statements.append(self._record_occurrence(event, node, earlier))
        if need.after is not None and is_instance(event, need.after, self._history):
            statements.append(self._record_predecessor(event, earlier))
        if event.does(*need.undone_by):
            statements.append(s.Assign(earlier, x.FALSE))
        return tuple(statements)

    def _record_occurrence(self, event: s.Event, node: x.Expr, earlier: s.Place) -> s.Statement:
        """Return code that sets `occurred` if the event meets the rest of the need."""
        condition: x.Expr = x.TRUE
        if self._need.is_success and event.args:
            condition = event.args[0]
        elif self._need.after is not None:
            condition = x.equal(earlier.value, self._identify(event))
        elif self._need.is_to_sender:
            condition = self._clients.addresses_sender(event, node)
        return s.If(condition, (assign(self._occurred, x.TRUE),))

    def _record_predecessor(self, event: s.Event, earlier: s.Place) -> s.Statement:
        """Return code that remembers the event which must come first."""
        remember = s.Assign(earlier, self._identify(event))
        if not self._need.matches:
            return remember
        # Guessing which one will match takes one variable, however many values there are.
        is_unset = x.equal(earlier.value, default(earlier.type))
        return s.If(is_unset, (s.Choose(((remember,), ())),))

    def _identify(self, event: s.Event) -> x.Expr:
        """Return what `earlier` stores of an event: `some` of its argument, or just true."""
        return x.Make(self._earlier.type, event.args[:1], 1) if self._need.matches else x.TRUE
