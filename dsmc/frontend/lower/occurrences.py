"""Properties that ask whether some run contains the events that a guarantee needs.

Only the review of vacuity asks for them (`checker.review.needs`). The search for the verdicts has none.

Example: `read_your_writes` says nothing unless a session reads after it has written. The write sets the
flag `earlier` of its session, and a read then sets `occurred`. The added code never blocks, and the
spec's code does not read the flags, so the runs stay the same.
"""

from __future__ import annotations

from dsmc.frontend.guarantees import is_instance
from dsmc.frontend.lower.analyses.clients import Clients, get_node_type
from dsmc.histories.declarations import Need
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, default, internal, locate, read
from dsmc.ir.history import NO_NODE, History, Promise
from dsmc.ir.system import Property, Quiescent, Reachable, Variable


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
        if self._history.is_saga and not self._history.delegated:
            thread = x.number(0)  # all threads of a node work on the same saga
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
