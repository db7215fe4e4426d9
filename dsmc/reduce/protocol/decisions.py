"""Finds the messages that announce a decision: a value that their sender never changes again.

`on Decide(d) { state := d }` has no effect a second time, but only because no message carries another
value. The analysis of dead messages learns that from an invariant on the messages in flight, such as
`sender.log == some(d)`. docs/design/protocol-reductions.md has the argument.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of, assign, conj, default, implies, internal, picks, ranging, read
from dsmc.ir.names import FROM, own
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import evaluated, unbound
from dsmc.reduce.protocol.network import Network, Route, Step, blocks
from dsmc.reduce.symmetry.permute import is_fixed, names_in
from dsmc.smt.abstraction import Prover

#: The values of a larger type are not tried one by one.
_MAX_VALUES = 8
_SENT = internal(own("sent"), t.BOOL)


class _Decision(Frozen):
    """A `place` of the sender that keeps its value once the decision `is_made`."""

    place: x.Expr
    is_made: x.Expr


class Decisions:
    """Proves, on demand, what the messages in flight say about their senders."""

    def __init__(self, network: Network, prover: Prover) -> None:
        self.network, self._prover = network, prover
        self._invariants: dict[Route, x.Expr] = {}
        #: The routes whose invariants a proof rests on. Their fields and `variables` must not be reset.
        self.assumed: set[Route] = set()

    def may_settle(self, route: Route) -> bool:
        """Does a delivery overwrite a variable of its receiver, where no other sender would?"""
        network = self.network
        bodies = (
            s.substitute_constants(step.body, lambda e: not network.reads(e), {})
            for step in network.deliveries(route)
        )
        return any(
            network.system.variable(st.place.base.name).owner == route.receiver
            and st.place.base.name not in network.reads(st.value)
            and (route.sender.size == 1 or FROM in unbound(st.place.value))
            for body in bodies
            for st in s.walk(body)
            if isinstance(st, s.Assign)
        )

    def find_invariant(self, route: Route) -> x.Expr:
        """Return a condition that every message on the route satisfies while it is in flight."""
        if route not in self._invariants:
            steps = (
                st for st in self.network.steps if st.action.name not in self.network.transport
            )
            senders = [step for step in steps if self._flag(step.body, route, ()) != step.body]
            decisions = self._list_decisions(route, senders)
            self._invariants[route] = conj(*(self._relate(route, senders, d) for d in decisions))
        return self._invariants[route]

    @property
    def variables(self) -> set[str]:
        """The variables that the `assumed` invariants read."""
        return self.network.reads(*map(self.find_invariant, self.assumed))

    def restrict_writers(self, condition: x.Expr) -> tuple[Network, set[Route]]:
        """Let the steps that may change a condition receive only messages that can be in flight.

        Return the resulting network, and the routes whose invariants it assumes.
        """
        routes = dict.fromkeys(st.route for st in self.network.writers(condition) if st.route)
        assumed = {route for route in routes if self.find_invariant(route) != x.TRUE}
        steps = [
            replace(step, guard=conj(step.guard, self.find_invariant(step.route)))
            if step.route in assumed
            else step
            for step in self.network.steps
        ]
        return self.network.with_steps(self.network.system, steps), assumed

    # ------------------------------------------------------------ decisions

    def _is_stable(self, condition: x.Expr) -> bool:
        steps = blocks(self.network.writers(condition))
        return self._prover.proves_after(condition, steps, condition)

    def _list_decisions(self, route: Route, senders: Sequence[Step]) -> Iterator[_Decision]:
        """Try the variables that the sending steps use. Each may show itself that it is decided."""
        network, node = self.network, route.locals[0]
        used = network.reads(*(e for step in senders for e in evaluated(step.block)))
        used = used.union(*(step.writes for step in senders))
        places = {
            variable.name: place
            for variable in network.system.variables
            if variable.owner == route.sender and variable.name in used
            if variable.storage is not y.Storage.INTERNAL
            if _is_plain((place := read(variable, node)).type)
        }
        finals = {name: self._list_final_values(place) for name, place in places.items()}
        for name, place in places.items():
            writers = network.writers(place)
            flags = (
                any_of(tests)
                for other, tests in finals.items()
                if other != name and tests and any(other in step.writes for step in writers)
            )
            is_set = x.negation(x.equal(place, default(place.type)))
            candidates = [*[any_of(finals[name])] * (len(finals[name]) > 1), *flags]
            if not isinstance(place.type, t.Enum) and (t.size(place.type) or 0) > 2:
                candidates.insert(0, is_set)
            is_same = x.equal(place, x.Local(own("decided"), place.type))
            for is_made in candidates:
                if self._is_stable(conj(is_made, is_same)):
                    yield _Decision(place, is_made)
                    break

    def _list_final_values(self, place: x.Expr) -> list[x.Expr]:
        """Return the stable tests of a flag or an enum for one value."""
        tests = _list_tests(place) if isinstance(place.type, t.Bool | t.Enum) else []
        return list(filter(self._is_stable, tests))

    # ------------------------------------------------------------ messages

    def _relate(self, route: Route, senders: Sequence[Step], decision: _Decision) -> x.Expr:
        """Return how the decided value follows from a message; true if it does not."""
        place, fields = decision.place, route.locals[2:]

        def holds(claim: x.Expr) -> bool:
            return self._holds_when_sent(route, senders, claim)

        if not holds(decision.is_made):
            return x.TRUE
        outcomes = _list_tests(place)
        copies = (copy for field in fields for copy in _list_copies(place, field))
        found = next(filter(holds, (*copies, *outcomes)), None)
        if found is not None:
            return conj(decision.is_made, found)
        cases = (test for field in fields for test in _list_tests(field))
        links = (next(filter(holds, (implies(c, o) for o in outcomes)), x.TRUE) for c in cases)
        found = conj(*links)
        return x.TRUE if found == x.TRUE else conj(decision.is_made, found)

    @cached_property
    def _flagging_prover(self) -> Prover:
        system = self.network.system
        return Prover(replace(system, variables=(*system.variables, _SENT)))

    def _holds_when_sent(self, route: Route, senders: Sequence[Step], claim: x.Expr) -> bool:
        """Does the claim hold of each message at the end of the step that sends it?"""
        parts = [part for part in route.locals if part.name in unbound(claim)]
        witness = {part.name: x.Local(own(f"sent.{part.name}"), part.type) for part in parts}
        start = (*picks(map(ranging, witness.values())), assign(_SENT, x.FALSE))
        fails = s.Require(conj(read(_SENT), x.negation(x.substitute(claim, witness))))
        code = [((), self.network.system.init), *((step.head, step.body) for step in senders)]
        failing = (
            (*start, *head, *followed_by(flagged, fails))
            for head, body in code
            if (flagged := self._flag(body, route, tuple(witness.items()))) != body
        )
        return self._flagging_prover.proves_after(x.TRUE, failing, x.FALSE)

    def _flag(self, block: s.Block, route: Route, parts: Sequence[tuple[str, x.Expr]]) -> s.Block:
        """Set a flag instead of sending a message on the route, if it has these named parts."""

        def visit(st: s.Statement) -> s.Statement:
            message = self.network.sent_by(st)
            if message is None:
                return s.map_parts(st, lambda e: e, lambda inner: tuple(map(visit, inner)))
            if (is_carried := route.carries(message)) == x.FALSE:
                return st
            same = (x.equal(route.bind(message)[name], value) for name, value in parts)
            return s.If(conj(is_carried, *same), (assign(_SENT, x.TRUE),))

        return tuple(map(visit, block))


def _is_plain(of: t.Type) -> bool:
    """Is it a type without collections, whose default names no node?"""
    has_collection = any(isinstance(part, t.Set | t.Map | t.Seq | t.Bag) for part in t.inside(of))
    return not has_collection and all(is_fixed(of, t.default(of), name) for name in names_in(of))


def _list_tests(e: x.Expr) -> list[x.Expr]:
    """Return a test for each value of a small type without names of nodes."""
    is_small = not names_in(e.type) and (t.size(e.type) or math.inf) <= _MAX_VALUES
    return [x.equal(e, x.Lit(value, e.type)) for value in t.values(e.type)] if is_small else []


def _list_copies(place: x.Expr, field: x.Expr) -> Iterator[x.Expr]:
    """Yield the test that a place holds the value of a field, if their types allow that."""

    def fits(of: t.Type) -> bool:
        return of == field.type or (isinstance(of, t.Int) and isinstance(field.type, t.Int))

    if fits(place.type):
        yield x.equal(place, field)
    elif isinstance(place.type, t.Option) and fits(of := t.field_types(place.type, 1)[0]):
        yield conj(x.IsCase(place, 1), x.equal(x.Field(place, 1, 0, of), field))
