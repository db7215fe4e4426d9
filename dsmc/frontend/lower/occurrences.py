"""Properties that ask whether some run contains the events that a guarantee needs.

Only the search for vacuity lowers them (`checker.review.needs`), in a system of its own.
"""

from __future__ import annotations

from dsmc.frontend.guarantees import is_instance
from dsmc.frontend.lower.clients import Clients
from dsmc.histories.declarations import Need
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, default, internal, read
from dsmc.ir.history import History, Promise
from dsmc.ir.system import Property, Quiescent, Reachable, Variable


class Occurrence(Promise):
    """Stands in for a guarantee. A run decides it by containing the event of a `need`.

    If `until_quiescence`, the run must also reach a quiescent state.
    """

    need: Need = Need("", "")
    until_quiescence: bool = False


class OccurrenceFlags:
    """The ghost variables and the property of one `Occurrence`."""

    def __init__(self, promise: Occurrence, history: History, clients: Clients) -> None:
        self.promise, self._history, self._need = promise, history, promise.need
        self._clients = clients
        name = f"{promise.history}.{promise.property}"
        self._occurred = internal(f"{name}.occurred", t.BOOL)
        earlier: t.Type = t.BOOL
        if self._need.matches:
            (method,) = (one for one in history.methods if one.name in self._need.methods)
            earlier = t.Option(method.asks[0])
        elif self._need.in_session:
            earlier = clients.each(t.BOOL)
        #: Whether the event that must come first has occurred, if necessary in each session, or the
        #: argument of one such event.
        self._earlier = internal(f"{name}.earlier", earlier)

    @property
    def variables(self) -> tuple[Variable, ...]:
        """The ghost variables."""
        return (self._occurred, self._earlier) if self._need.after else (self._occurred,)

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
            return (assign(self._earlier, default(t.parts(self._earlier.type)[1]), node),)
        if event.history != self._history.name:
            return ()
        if node.type != self._clients.node:  # a top-level action
            node = default(self._clients.node)
        session = self._clients.place(node, thread) if need.in_session else ()
        earlier = read(self._earlier, *session)
        statements: s.Block = ()
        if is_instance(event, need, self._history):
            condition = self._clients.addresses_sender(event, node) if need.is_to_sender else x.TRUE
            if need.after is not None:
                condition = x.equal(earlier, self._identify(event))
            statements += (s.If(condition, (assign(self._occurred, x.TRUE),)),)
        if need.after is None or not is_instance(event, need.after, self._history):
            return statements
        keep = (assign(self._earlier, self._identify(event), *session),)
        if not need.matches:
            return statements + keep
        # Guessing which one will match takes one variable, however many values there are.
        return (*statements, s.If(x.equal(earlier, default(earlier.type)), (s.Choose((keep, ())),)))

    def _identify(self, event: s.Event) -> x.Expr:
        return x.Make(self._earlier.type, event.args[:1], 1) if self._need.matches else x.TRUE
