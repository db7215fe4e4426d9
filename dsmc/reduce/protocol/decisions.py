"""Find the messages that announce a decision: a value that their sender never changes again.

Example: `on Decide(d) { state := d }` has no effect a second time, but only because no message carries
another value. The analysis of dead messages learns that from an invariant of the messages in flight, such as
`sender.log == some(d)`.

The invariant says that the sender has decided, and how the decided value follows from the message. It holds
as long as the message is in flight, because the solver has proved that:

1. once the decision is made, it stays made and the variable keeps its value (`_is_stable`);
2. the invariant holds at the end of each step that sends such a message, and of the initialisation
   (`_holds_when_sent`).

The rest of this module only guesses candidates, and soundness does not rest on it. For the use of the
invariant, see "Decisions" in docs/design/protocol-reductions.md.

It rarely applies. But a checkpoint of format 3 does not store its system, so one that was reduced in this
way resumes only if this module builds the same system again.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of, assign, conj, default, implies, internal, picks, ranging, read
from dsmc.ir.names import FROM, own
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import SOME, evaluated, unbound
from dsmc.reduce.protocol.fusion import replace_sends
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, blocks
from dsmc.reduce.symmetry.permute import is_fixed, names_in
from dsmc.smt.abstraction import Prover

#: The values of a larger type are not tried one by one.
_MAX_VALUES = 8
#: A flag that exists only in proofs: the step has sent the message in question.
_SENT = internal(own("sent"), t.BOOL)


class _Decision(Frozen):
    """A `place` of the sender that keeps its value once the decision `is_made`."""

    place: x.Expr
    is_made: x.Expr


class Decisions:
    """Proves, on demand, what the messages in flight say about their senders."""

    def __init__(self, network: Network, prover: Prover) -> None:
        self.network = network
        self._prover = prover
        self._invariants: dict[Route, x.Expr] = {}
        #: The routes whose invariants a proof rests on. Their fields and `variables` must not be reset.
        self.assumed: set[Route] = set()

    def may_settle(self, route: Route) -> bool:
        """Guess whether a repeated message of some kind could be proved to have no effect.

        That is likely for `on Decide(d) { state := d }`, which overwrites a place that no other sender
        writes. The proof needs an invariant saying that all such messages agree, and this guess saves
        looking for one in vain.
        """
        network = self.network
        for step in network.deliveries(route):
            # Inline the names that read no state, to see which keys come from the message.
            body = s.substitute_constants(step.body, lambda value: not network.reads(value), {})
            for statement in s.walk(body):
                if isinstance(statement, s.Assign) and self._records_message(route, statement):
                    return True
        return False

    def _records_message(self, route: Route, assignment: s.Assign) -> bool:
        """Return whether an assignment overwrites a place that the receiver keeps for this sender."""
        name = assignment.place.base.name
        if self.network.system.variable(name).owner != route.receiver:
            return False
        if name in self.network.reads(assignment.value):
            return False  # it updates the old value, as in `count += 1`
        is_indexed_by_sender = FROM in unbound(assignment.place.value)
        return route.sender.size == 1 or is_indexed_by_sender

    def find_invariant(self, route: Route) -> x.Expr:
        """Return a proved condition that every message of some kind satisfies while it is in flight.

        It relates the message to a *decision*: a variable that its sender never changes again. For
        `Decide(d)`, it may be `sender.log == some(d)`. If there is no decision, it is `true`.
        """
        if route not in self._invariants:
            senders = [step for step in self.network.steps if self._sends_on(route, step)]
            decisions = self._list_decisions(route, senders)
            facts = [self._relate_to_message(route, senders, decision) for decision in decisions]
            self._invariants[route] = conj(*facts)
        return self._invariants[route]

    @property
    def variables(self) -> set[str]:
        """The variables that the `assumed` invariants read."""
        return self.network.reads(*map(self.find_invariant, self.assumed))

    def restrict_writers(self, condition: x.Expr) -> tuple[Network, set[Route]]:
        """Let the steps that may change a condition receive only messages that satisfy their invariant.

        No other messages are ever in flight, so a proof that the condition is stable may ignore them.
        Return the resulting network, and the kinds of message whose invariants it assumes.
        """
        writers = self.network.writers(condition)
        routes = [step.route for step in writers if step.route]
        assumed = {route for route in routes if self.find_invariant(route) != x.TRUE}

        steps = []
        for step in self.network.steps:
            if step.route in assumed:
                step = replace(step, guard=conj(step.guard, self.find_invariant(step.route)))
            steps.append(step)
        return self.network.with_steps(self.network.system, steps), assumed

    # ------------------------------------------------------------ decisions

    def _is_stable(self, condition: x.Expr) -> bool:
        """Return whether the solver proves that no step makes a condition false."""
        writers = blocks(self.network.writers(condition))
        return self._prover.proves_after(condition, writers, condition)

    def _list_decisions(self, route: Route, senders: Sequence[Step]) -> Iterator[_Decision]:
        """Yield the variables of a message's sender that never change again once some condition holds.

        An example is `log`, once `log != none`. `senders` are the steps that send on the route. The
        conditions are guessed, and the solver checks each guess.
        """
        places = self._find_candidate_places(route, senders)
        final_tests = {name: self._list_final_tests(place) for name, place in places.items()}

        for name, place in places.items():
            # This name is free, so a proof covers all its values.
            any_value = x.Local(own("decided"), place.type)
            has_value = x.equal(place, any_value)
            for is_made in self._guess_when_decided(name, place, final_tests):
                # If "decided, and equal to v" stays true for every v, the value can never change.
                if self._is_stable(conj(is_made, has_value)):
                    yield _Decision(place, is_made)
                    break

    def _find_candidate_places(self, route: Route, senders: Sequence[Step]) -> dict[str, x.Expr]:
        """Return the variables that a message may announce, each with the expression for its sender's entry.

        They are the sender's variables without collections that the sending steps (`senders`) read or write.
        """
        expressions = [expression for step in senders for expression in evaluated(step.block)]
        used = self.network.reads(*expressions)
        for step in senders:
            used |= step.writes

        places = {}
        for variable in self.network.system.variables:
            is_internal = variable.storage is y.Storage.INTERNAL
            if variable.owner == route.sender and variable.name in used and not is_internal:
                place = read(variable, route.sender_local)
                if _is_simple(place.type):
                    places[variable.name] = place
        return places

    def _list_final_tests(self, place: x.Expr) -> list[x.Expr]:
        """Return `place == value` for each value that a flag or an enum never leaves again."""
        if not isinstance(place.type, t.Bool | t.Enum):
            return []
        return [test for test in _list_value_tests(place) if self._is_stable(test)]

    def _guess_when_decided(
        self, name: str, place: x.Expr, final_tests: Mapping[str, list[x.Expr]]
    ) -> list[x.Expr]:
        """Return conditions that may mean that a variable has its final value, in the order to try.

        `place` is one node's entry of the variable `name`. `final_tests` has, for each variable of that node,
        the tests `variable == value` that stay true once they hold.
        """
        guesses = []

        # It has left its default, as in `log != none`.
        is_set = x.negation(x.equal(place, default(place.type)))
        has_several_other_values = (t.size(place.type) or 0) > 2
        if has_several_other_values and not isinstance(place.type, t.Enum):
            guesses.append(is_set)

        # It has reached one of several outcomes, as in `phase in {committed, aborted}`.
        is_final = any_of(final_tests[name])
        if len(final_tests[name]) > 1:
            guesses.append(is_final)

        # A variable that is written together with it is final, as in `over := true; value := v`.
        writers = self.network.writers(place)
        for other, tests in final_tests.items():
            if other != name and tests and any(other in step.writes for step in writers):
                guesses.append(any_of(tests))
        return guesses

    # ------------------------------------------------------------ messages

    def _sends_on(self, route: Route, step: Step) -> bool:
        """Return whether a step may send a new message on a route."""
        if step.action.name in self.network.transport:
            return False  # at most it copies a message that already satisfies the invariant
        # This rewrites each send on the route and nothing else, so the body changes only if it has one.
        rewritten = self._flag_sends(step.body, route, witness={})
        return rewritten != step.body

    def _relate_to_message(
        self, route: Route, senders: Sequence[Step], decision: _Decision
    ) -> x.Expr:
        """Return an invariant that links a message in flight to what its sender has decided, or else true.

        For `Decide(v)` it may be "the sender has decided, and its value is `v`". Candidates are proved to
        hold at the end of the steps that send the message (`senders`). They stay true, because a decision
        never changes.
        """

        def find_proved(claims: Iterable[x.Expr]) -> x.Expr | None:
            proved = (claim for claim in claims if self._holds_when_sent(route, senders, claim))
            return next(proved, None)

        fields = route.field_locals
        if not self._holds_when_sent(route, senders, decision.is_made):
            return x.TRUE

        # The value may be a field, as in `Decide(v)`, or follow from the kind, as in `Commit`.
        outcomes = _list_value_tests(decision.place)
        equals_field = [_build_copy_test(decision.place, field) for field in fields]
        relation = find_proved([*filter(None, equals_field), *outcomes])
        if relation is not None:
            return conj(decision.is_made, relation)

        # Each value of a field may stand for an outcome, as in `ok == true implies phase == committed`.
        implications = []
        for field in fields:
            for premise in _list_value_tests(field):
                implication = find_proved(implies(premise, outcome) for outcome in outcomes)
                implications.append(implication or x.TRUE)
        relation = conj(*implications)
        return x.TRUE if relation == x.TRUE else conj(decision.is_made, relation)

    @cached_property
    def _flagging_prover(self) -> Prover:
        """A prover whose states also have the flag `_SENT`."""
        system = self.network.system
        return Prover(replace(system, variables=(*system.variables, _SENT)))

    def _holds_when_sent(self, route: Route, senders: Sequence[Step], claim: x.Expr) -> bool:
        """Return whether a claim holds of each message on a route at the end of the step that sends it.

        A counterexample would pick a message, the *witness*, take a step that sends it, and end where
        the claim is false of it. The solver shows that no such code can run to its end.
        """
        parts = [part for part in route.locals if part.name in unbound(claim)]
        witness = {part.name: x.Local(own(f"sent.{part.name}"), part.type) for part in parts}
        pick_witness = picks(map(ranging, witness.values()))
        clear_flag = assign(_SENT, x.FALSE)
        is_false_of_witness = x.negation(x.substitute(claim, witness))
        require_failure = s.Require(conj(read(_SENT), is_false_of_witness))

        # The head of a step chooses its parameters and tests its guard. The initialisation has none.
        heads_and_bodies: list[tuple[s.Block, s.Block]] = [((), self.network.system.init)]
        heads_and_bodies += [(step.head, step.body) for step in senders]

        def list_counterexamples() -> Iterator[s.Block]:
            for head, body in heads_and_bodies:
                flagged = self._flag_sends(body, route, witness)
                sends_on_route = flagged != body
                if sends_on_route:
                    yield (*pick_witness, clear_flag, *head, *followed_by(flagged, require_failure))

        # The postcondition `false` holds only of code that never reaches its end.
        return self._flagging_prover.proves_after(x.TRUE, list_counterexamples(), x.FALSE)

    def _flag_sends(self, block: s.Block, route: Route, witness: Mapping[str, x.Expr]) -> s.Block:
        """Instrument a block for a proof, so that it sets the flag `_SENT` in place of sending some message.

        That message is on the route, and has the sender, receiver or fields that `witness` gives, by
        their names in `route.locals`. Other sends on the route are dropped.
        """

        def set_flag(message: Envelope, send: s.Statement) -> s.Block:
            is_on_route = route.carries(message)
            if is_on_route == x.FALSE:
                return (send,)
            matches = [x.equal(route.bind(message)[name], value) for name, value in witness.items()]
            return (s.If(conj(is_on_route, *matches), (assign(_SENT, x.TRUE),)),)

        return replace_sends(self.network, block, set_flag)


def _is_simple(type_: t.Type) -> bool:
    """Return whether a type has no collections, and a comparison with its default keeps symmetry."""
    if any(isinstance(part, t.Set | t.Map | t.Seq | t.Bag) for part in t.inside(type_)):
        return False
    # Renaming nodes must leave the default as it is. That holds of `none`, but not of the first node.
    symmetric_types = names_in(type_)
    return all(is_fixed(type_, t.default(type_), symmetric) for symmetric in symmetric_types)


def _list_value_tests(expression: x.Expr) -> list[x.Expr]:
    """Return `expression == value` for each value, if there are few and none names a node or symbol."""
    type_ = expression.type
    has_symmetric_values = bool(names_in(type_))  # a test for one of these would break the symmetry
    if has_symmetric_values or (t.size(type_) or math.inf) > _MAX_VALUES:
        return []
    return [x.equal(expression, x.Lit(value, type_)) for value in t.values(type_)]


def _build_copy_test(place: x.Expr, field: x.Expr) -> x.Expr | None:
    """Return `place == field` or `place == some(field)`, if their types allow one of these."""
    if _are_comparable(place.type, field.type):
        return x.equal(place, field)
    if isinstance(place.type, t.Option):
        (content_type,) = t.field_types(place.type, SOME)
        if _are_comparable(content_type, field.type):
            content = x.Field(place, SOME, 0, content_type)
            return conj(x.IsCase(place, SOME), x.equal(content, field))
    return None


def _are_comparable(first: t.Type, second: t.Type) -> bool:
    return first == second or (isinstance(first, t.Int) and isinstance(second, t.Int))
