"""Proves that a protocol is communication-closed, and assigns each step its place among the rounds.

Each component of a node has a *clock* that never decreases. A *tag* of a message is an integer that is at
least the sender's clock. The protocol is closed if a message has an effect only once the receiver's clock
has reached a tag.
"""

from __future__ import annotations

import enum
import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import any_of, apply, conj, defined, implies, read
from dsmc.ir.labels import label_variable
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step
from dsmc.reduce.protocol.quorums import Quorum
from dsmc.reduce.rounds.clocks import list_constants, list_counters, list_end_constants, list_fields
from dsmc.reduce.rounds.sharing import (
    END,
    Component,
    NotClosedError,
    Sharing,
    split_tests,
    to_the_end,
)
from dsmc.reduce.unobserved import may_follow

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: Bounds on the solver's work: the counters tried for a component, the clocks tried for the whole
#: system, and the steps of a system that is analysed at all.
_MAX_COUNTERS, _MAX_ATTEMPTS, _MAX_STEPS = 3, 12, 200


class Timing(enum.Enum):
    """When a step is taken."""

    #: In the round of its node's clock before the step.
    BEFORE = enum.auto()
    #: The same, but if it raises the clock, after all other steps of that round.
    LEAVING = enum.auto()
    #: In the round of the clock after the step.
    JOINING = enum.auto()
    #: After all rounds.
    LAST = enum.auto()


class Stamp(Frozen):
    """The place of an action. A joining one may have a `limit`, above which it raises no clock."""

    clock: x.Expr
    timing: Timing
    limit: x.Expr | None = None


class Closure(Frozen):
    """The stamp of each action of a node, and the tags of each route."""

    stamps: Mapping[str, Stamp]
    tags: Mapping[Route, Sequence[x.Expr]]

    def list_variables(self) -> tuple[str, ...]:
        """Return the variables that hold clocks."""
        return tuple(sorted(variables_in(stamp.clock for stamp in self.stamps.values())))

    def is_simultaneous(self, steps: Sequence[Step]) -> bool:
        """Whether a node takes all these steps at one position, if it takes no other between them."""
        stamps = {self.stamps.get(step.action.name) for step in steps}
        return len(stamps) == 1 and all(st.writes.isdisjoint(self.list_variables()) for st in steps)


class _Receipt(Frozen):
    """A message that a step uses if a `condition` holds before it. `names` rename the route's locals."""

    route: Route
    condition: x.Expr
    names: Mapping[str, str]


def prove_closure(
    network: Network, prover: Prover, quorums: Sequence[Quorum], unsent: Mapping[Route, x.Expr]
) -> Closure:
    """Find clocks under which the system is closed. Raises `NotClosedError`.

    The `quorums` are received in one step. The `unsent` messages may be received without a sender.
    """
    sharing = Sharing(network, prover)
    span = next((step.action.origin.span for step in (*sharing.steps, *network.steps)), NOWHERE)
    if len(sharing.steps) > _MAX_STEPS:
        raise NotClosedError(f"there are more than {_MAX_STEPS} kinds of step", span)
    proof, errors = _Proof(network, prover, sharing, quorums, unsent), []
    choices = _list_likeliest(list(map(proof.list_clocks, sharing.components)))
    sends = [any(network.sends(step.body) for step in part.steps) for part in sharing.components]
    useful = (
        clocks
        for clocks in itertools.islice(choices, _MAX_ATTEMPTS**2)
        if not all(isinstance(clock, x.Lit) for clock in itertools.compress(clocks, sends))
    )
    for clocks in itertools.islice(useful, _MAX_ATTEMPTS):
        try:
            return proof.close(clocks)
        except NotClosedError as error:
            errors.append(error)
    raise next(iter((*proof.decreases, *errors)), NotClosedError("no variable counts rounds", span))


def _list_likeliest(candidates: Sequence[Sequence[x.Expr]]) -> Iterator[list[x.Expr]]:
    """Every choice of one candidate from each list, by the sum of their places."""
    level = [(0,) * len(candidates)]
    while level:
        yield from ([of[n] for of, n in zip(candidates, one, strict=True)] for one in level)
        later = (
            (*one[:k], n + 1, *one[k + 1 :])
            for one in level
            for k, n in enumerate(one)
            if n + 1 < len(candidates[k])
        )
        level = list(dict.fromkeys(later))


def _at_most(low: x.Expr, high: x.Expr) -> x.Expr:
    return apply(Op.LE, low, high)


class _Proof:
    def __init__(
        self,
        network: Network,
        prover: Prover,
        sharing: Sharing,
        quorums: Sequence[Quorum],
        unsent: Mapping[Route, x.Expr],
    ) -> None:
        self._network, self._prover, self._sharing, self._unsent = network, prover, sharing, unsent
        self._quorums = quorums
        self._collections = {quorum.variable.name for quorum in quorums}
        #: The steps of each action that remains, with the messages that they use.
        self._actions: dict[str, list[tuple[Step, list[_Receipt]]]] = {}
        replaced = {step.action.name for quorum in quorums for step in quorum.steps}
        for step in (step for step in sharing.steps if step.action.name not in replaced):
            self._add_step(step, [])
        for quorum in quorums:
            for step in quorum.firings:
                self._add_step(step, list(self._list_votes(quorum)))
        #: Why the likeliest counter of a component is no clock.
        self.decreases: list[NotClosedError] = []
        self._facts = self._find_facts()

    def _add_step(self, step: Step, receipts: list[_Receipt]) -> None:
        direct = [_Receipt(step.route, x.TRUE, {})] if step.route else []
        self._actions.setdefault(step.action.name, []).append((step, direct + receipts))

    def _list_votes(self, quorum: Quorum) -> Iterator[_Receipt]:
        for collector, lasting in quorum.lasting.items():
            if route := collector.step.route:
                others = (one.name for one in route.locals if one.name not in quorum.scope)
                yield _Receipt(route, x.before(lasting), {name: f"vote.{name}" for name in others})

    def _proves_at_end(self, step: Step, claim: x.Expr) -> bool:
        return self._prover.proves_within(to_the_end(step), [(END, claim)])

    # ------------------------------------------------------------ clocks

    def list_clocks(self, component: Component) -> list[x.Expr]:
        """Return the candidates for a component's clock. The last puts all its steps in round 0."""
        sent, found = list_constants(self._network, component.role, component.steps), []
        sends = any(self._network.sends(step.body) for step in component.steps)
        for number, counter in enumerate(list_counters(self._network, component)[:_MAX_COUNTERS]):
            (name,) = self._network.reads(counter)
            grows = _at_most(x.before(counter), counter)
            writers = (step for step in component.steps if name in step.writes)
            culprit = next((st for st in writers if not self._proves_at_end(st, grows)), None)
            if culprit is None:
                found.append(counter)
            elif number == 0 and sends and not sent:
                label = label_variable(self._network.system.variable(name))
                origin = culprit.action.origin
                self.decreases.append(NotClosedError(f"{label} may decrease", origin.span))
        others = list_constants(self._network, component.role)
        return list(dict.fromkeys((*sent, *found, *others, x.number(0))))

    # ------------------------------------------------------------ messages

    def _find_facts(self) -> dict[Route, x.Expr]:
        """Find the fields that always equal a constant of the sender or of the receiver."""
        network = self._network
        guesses = {
            route: list(itertools.product(list_fields(route), list_end_constants(network, route)))
            for route in network.routes
        }
        while True:
            self._facts = {r: conj(*itertools.starmap(x.equal, of)) for r, of in guesses.items()}
            kept = {
                r: [p for p in of if self._is_fact(r, x.equal(*p))] for r, of in guesses.items()
            }
            if kept == guesses:
                return self._facts
            guesses = kept

    def _is_fact(self, route: Route, fact: x.Expr) -> bool:
        def claim(message: Envelope) -> x.Expr:
            return x.substitute(fact, route.bind(message))

        return self._proves_sent(self._network.system.init, route, x.TRUE, claim) and all(
            self._proves_sent(to_the_end(step), route, self._know(step), claim)
            for step in self._sharing.steps
        )

    def _know(self, step: Step) -> x.Expr:
        return self._facts[step.route] if step.route else x.TRUE

    def _proves_sent(
        self, block: s.Block, route: Route, known: x.Expr, claim: Callable[[Envelope], x.Expr]
    ) -> bool:
        """Does a claim hold of each message that a block sends on a route?"""

        def at(statement: s.Statement) -> x.Expr:
            message = self._network.sent_by(statement)
            if message is None or (carried := route.carries(message)) == x.FALSE:
                return x.TRUE
            return implies(conj(known, carried), claim(message))

        claims = ((st, at(st)) for st in dict.fromkeys(s.walk(block)))
        wanted = [(st, one) for st, one in claims if one != x.TRUE]
        return not wanted or self._prover.proves_within(self._evaluate_fields(block), wanted)

    def _evaluate_fields(self, block: s.Block) -> s.Block:
        """Evaluate the fields before each send, which is then not reached if one is undefined."""
        result: s.Block = ()
        for st in block:
            if message := self._network.sent_by(st):
                risky = (e for e in message.fields if not total(e, self._network.functions))
                result += (*(s.Let(own("field"), e) for e in risky), st)
            else:
                result += (s.map_parts(st, lambda e: e, self._evaluate_fields),)
        return result

    def _is_tag(self, route: Route, tag: x.Expr, clocks: Mapping[str, x.Expr]) -> bool:
        def is_reached(step: Step) -> bool:
            clock = clocks[step.action.name]

            def claim(message: Envelope) -> x.Expr:
                value = x.substitute(tag, route.bind(message))
                reached = (_at_most(one, value) for one in (clock, x.before(clock)))
                return any_of((self._is_unsent(message), conj(*reached)))

            return self._proves_sent(to_the_end(step), route, self._know(step), claim)

        return all(map(is_reached, self._sharing.steps))

    def _is_unsent(self, message: Envelope) -> x.Expr:
        return any_of(
            conj(carried, x.substitute(condition, route.bind(message)))
            for route, condition in self._unsent.items()
            if (carried := route.carries(message)) != x.FALSE
        )

    # ------------------------------------------------------------ steps

    def close(self, chosen: Sequence[x.Expr]) -> Closure:
        """Prove closure with one clock for each component. Raises `NotClosedError`."""
        network, pairs = self._network, zip(self._sharing.components, chosen, strict=True)
        clocks = {step.action.name: clock for part, clock in pairs for step in part.steps}
        tags = {
            route: [
                tag
                for tag in (*list_fields(route), *list_end_constants(network, route), x.number(0))
                if self._is_tag(route, tag, clocks)
            ]
            for route in network.routes
        }
        stamps = {name: self._find_stamp(name, clocks[name], tags) for name in self._actions}
        for name in [name for name, stamp in stamps.items() if stamp.timing is Timing.LAST]:
            for other in self._list_dependents(name):
                stamps[other] = Stamp(clocks[other], Timing.LAST)
        for reader, writer in itertools.product(self._sharing.steps, repeat=2):
            if writer.writes & self._sharing.growing:
                self._check_tests(reader, writer, clocks, stamps)
        return Closure(stamps, tags)

    def _find_stamp(
        self, name: str, clock: x.Expr, tags: Mapping[Route, Sequence[x.Expr]]
    ) -> Stamp:
        network, steps = self._network, [step for step, _ in self._actions[name]]
        counters = network.reads(clock)

        def find_tags(reached: x.Expr) -> list[x.Expr] | None:
            """For each receipt, a tag that is reached when its message has an effect."""
            found = []
            for step, receipts in self._actions[name]:
                for receipt in receipts:
                    usable = (x.renamed(tag, receipt.names) for tag in tags[receipt.route])
                    tag = next((c for c in usable if self._waits(step, receipt, c, reached)), None)
                    if tag is None:
                        return None
                    found.append(tag)
            return found

        def ticks(statement: s.Statement) -> bool:
            return isinstance(statement, s.Assign) and statement.place.base.name in counters

        def sends(statement: s.Statement) -> bool:
            return network.sent_by(statement) is not None

        def may_fail(statement: s.Statement) -> bool:
            return isinstance(statement, s.Assert | s.While)

        is_timely = find_tags(x.before(clock)) is not None
        has_ticks = any(step.writes & counters for step in steps)
        if not has_ticks or any(may_follow(step.body, sends, ticks) for step in steps):
            return Stamp(clock, Timing.BEFORE if is_timely else Timing.LAST)
        assert isinstance(clock.type, t.Int)
        following = apply(Op.ADD, x.before(clock), x.number(1), type=widen(clock.type, 1, 1))
        if is_timely and all(self._proves_at_end(st, _at_most(clock, following)) for st in steps):
            return Stamp(clock, Timing.LEAVING)
        # An effect is tested with the clock at its statement, which must be the one at the end.
        is_settled = not any(may_follow(step.body, may_fail, ticks) for step in steps)
        used = find_tags(clock) if is_settled else None
        if used is None:
            return Stamp(clock, Timing.BEFORE if is_timely else Timing.LAST)
        if len(set(used)) == 1 and all(
            st.route and used[0] in list_fields(st.route) for st in steps
        ):
            limited = any_of(_at_most(clock, most) for most in (x.before(clock), used[0]))
            if all(self._proves_at_end(step, limited) for step in steps):
                return Stamp(clock, Timing.JOINING, used[0])
        return Stamp(clock, Timing.JOINING)

    def _waits(self, step: Step, receipt: _Receipt, tag: x.Expr, reached: x.Expr) -> bool:
        """Does a step that uses a message have no effect unless the clock has `reached` a tag?

        A crash counts as a step of its own. If `reached` is the old clock, a range error is an effect.
        """
        network, route = self._network, receipt.route
        stored = x.negation(self._unsent.get(route, x.FALSE))
        known = x.renamed(conj(self._facts[route], receipt.condition, stored), receipt.names)
        is_due = implies(known, _at_most(tag, reached))
        body = _stop_at_crash(step.body, step.action.origin.fault) if step.crashes else step.body
        written = sorted(s.assigned(body) - {*network.system.channels, *self._collections})
        values = [read(network.system.variable(name)) for name in written]
        is_watched = step.action.name in network.fired

        def is_idle(st: s.Statement) -> x.Expr:
            message = network.sent_by(st)
            used = (
                (message.sender, message.receiver, *message.fields) if message else s.exprs_of(st)
            )
            if isinstance(st, s.Assign) and not message:
                used = (*used, st.place.value)
            risky = (e for e in used if not total(e, network.functions))
            safe = defined(*risky) if reached == x.before(reached) else x.TRUE
            match st:
                case s.Mark():
                    same = conj(*(x.equal(value, x.before(value)) for value in values))
                    return x.TRUE if st != END else x.FALSE if is_watched else same
                case s.While():
                    return x.FALSE
                case s.Assert(condition):
                    return condition
            return conj(safe, self._is_unsent(message)) if message else safe

        code = (*step.head, *followed_by(body, END))
        claims = ((st, is_idle(st)) for st in dict.fromkeys(s.walk(code)))
        wanted = [(st, any_of((is_due, idle))) for st, idle in claims if idle != x.TRUE]
        return self._prover.proves_within(code, wanted)

    def _list_dependents(self, first: str) -> set[str]:
        """Return the actions that must wait with one for the end of a run. Raises `NotClosedError`."""
        found, waiting = {first}, [first]
        while waiting:
            for step, _ in self._actions[waiting.pop()]:
                if self._network.sends(step.body):
                    raise self._blame_receipt(first)
                others = (name for name in self._actions if name not in found)
                blocking = [name for name in others if not self._can_pass(step, name)]
                found.update(blocking)
                waiting += blocking
        return found

    def _blame_receipt(self, name: str) -> NotClosedError:
        step, receipts = next(one for one in self._actions[name] if one[1])
        reason = f"`{receipts[0].route.kind}` may have an effect in an earlier round than its own"
        return NotClosedError(reason, step.action.origin.span)

    def _can_pass(self, step: Step, name: str) -> bool:
        """Can the step be taken after an action that followed it, with the same result?"""
        network, prover, sharing = self._network, self._prover, self._sharing
        ignored = {*network.system.channels, *self._collections}
        written = step.writes - ignored
        used = (written | sharing.list_reads(step)) - ignored - sharing.growing
        others = [other for other, _ in self._actions[name]]
        for quorum in self._quorums:
            if step in quorum.firings:
                used |= network.reads(*quorum.lasting.values())
            if others[0] in quorum.firings and written & network.reads(*quorum.lasting.values()):
                return False
        for other in others:
            code = (*other.head[:-1], *other.body)
            looked_at = network.reads(*evaluated(code)) - (other.writes & sharing.growing)
            tests = (c for c in x.conjuncts(other.guard) if written & network.reads(c))
            if (
                other.writes & used
                or written & looked_at
                or not all(prover.proves_stable(x.negation(c), [step.block]) for c in tests)
            ):
                return False
        return True

    def _check_tests(
        self, reader: Step, writer: Step, clocks: Mapping[str, x.Expr], stamps: Mapping[str, Stamp]
    ) -> None:
        """Prove that the writer disables no reader, and enables none in an earlier round."""
        network, growing = self._network, self._sharing.growing
        tests = split_tests(reader)[0]
        last = {name for name, stamp in stamps.items() if stamp.timing is Timing.LAST}

        def update(e: x.Expr) -> x.Expr:
            if isinstance(e, x.Global):
                return e if e.name in growing else x.before(e)
            return x.map_children(update, e)

        def of_reader(e: x.Expr) -> x.Expr:
            return x.renamed(e, {name: f"reader.{name}" for name in x.free_names(e)})

        is_later: x.Expr = x.FALSE if reader.action.name in last else x.TRUE
        if last.isdisjoint((reader.action.name, writer.action.name)):
            clock = of_reader(x.before(clocks[reader.action.name]))
            is_later = apply(Op.GT, clocks[writer.action.name], clock)
        for number, test in enumerate(tests):
            if not (names := writer.writes & growing & network.reads(test)):
                continue
            earlier = conj(*(c for c in tests[:number] if not network.reads(c) & growing))
            known, old, new = map(of_reader, (x.before(earlier), x.before(test), update(test)))
            claim = conj(implies(old, new), implies(conj(new, is_later), old))
            if not self._proves_at_end(writer, implies(known, claim)):
                label = label_variable(network.system.variable(min(names)))
                reason = f"a step may depend on what a node writes to {label} in another round"
                raise NotClosedError(reason, reader.action.origin.span)


def widen(of: t.Int, factor: int, offset: int) -> t.Int:
    """Return the type of `factor * value + offset`."""
    return t.Int(factor * of.low + offset, factor * of.high + offset)


def _stop_at_crash(block: s.Block, fault: str) -> s.Block:
    return tuple(
        s.Leave()
        if isinstance(st, s.Mark) and st.kind == fault
        else s.map_parts(st, lambda e: e, lambda inner: _stop_at_crash(inner, fault))
        for st in block
    )
