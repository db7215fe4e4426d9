"""Recognises the quorums of a lowered system and proves the facts that the reductions need about them.

A quorum has a *collection*: for each node, an optional entry for each sender. *Collectors* store one entry
and do nothing else. *Firings* need enough entries that count, read only those, and clear the collection.
Other steps may only clear it. A variable that is used in any other way is not a quorum.

A quorum on equal values has one collection for each value. Quorums on a `counted` message share their
collectors.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads
from dsmc.ir.build import (
    apply,
    assign,
    conj,
    default,
    defined,
    disj,
    implies,
    me,
    picks,
    quantify,
    ranging,
    read,
)
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.scopes import rename_hiding
from dsmc.ir.simplify import simplify
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.errors import RangeErrors
from dsmc.reduce.protocol.formulas import evaluated, rewrite, unbound
from dsmc.reduce.protocol.network import Network, Step, blocks

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

_NOT_UNDERSTOOD = "the votes are used in a way that is not understood"


class Collector(Frozen):
    """A step that stores an `entry` for a new `sender` where `guard` holds."""

    step: Step
    guard: x.Expr
    sender: x.Expr
    entry: x.Expr


class Threshold(Frozen):
    """The test `number + arriving >= needed`, where `number` counts the entries."""

    number: x.Fold
    arriving: int
    needed: x.Expr


class _UnrecognisedError(Exception):
    """The variable is not used as the collection of a quorum."""


def _require(
    condition: object, reason: str = _NOT_UNDERSTOOD, remedy: Remedy = Remedy.NONE
) -> None:
    if not condition:
        raise _UnrecognisedError(reason, remedy)


def locate_quorum(network: Network, collection: y.Variable) -> Span:
    """The place in the spec where the messages of a collection are received."""
    steps = (step for step in network.steps if step.route and collection.name in step.writes)
    return next((step.action.origin.span for step in steps if not step.crashes), collection.span)


def may_be_collection(variable: y.Variable) -> bool:
    """Does the variable have the storage and the type of a collection?"""
    *keys, entry = _list_levels(variable.type)
    match keys:
        case [t.Role(), *_, t.Role() | t.NodeId()]:
            return isinstance(entry, t.Option) and variable.storage is y.Storage.CONTROL
    return False


def _list_levels(of: t.Type) -> list[t.Type]:
    """The key types of nested maps, followed by the type of the innermost values."""
    return [of.key, *_list_levels(of.value)] if isinstance(of, t.Map) else [of]


def find_quorums(network: Network, prover: Prover) -> list[Quorum]:
    """The quorums whose collections and steps no property refers to."""
    found = []
    for variable in network.system.variables:
        if variable.owner and may_be_collection(variable):
            try:
                found.append(Quorum(network, prover, variable, variable.owner))
            except _UnrecognisedError as error:
                reason, remedy = error.args
                decline("quorums", reason, locate_quorum(network, variable), remedy)
    return found


def keep_whole_groups(quorums: Sequence[Quorum]) -> list[Quorum]:
    """Drop the quorums that share a collector with one that is not among them."""
    names = {quorum.variable.name for quorum in quorums}
    kept = [quorum for quorum in quorums if quorum.partners <= names]
    return kept if len(kept) == len(quorums) else keep_whole_groups(kept)


def list_inert_conditions(
    quorums: Sequence[Quorum], is_blocked: Callable[[Step], x.Expr] = lambda _: x.FALSE
) -> dict[Step, x.Expr]:
    """For each step of the quorums, a condition under which none can fire now with its message."""
    found: dict[Step, x.Expr] = {}
    for quorum in quorums:
        blocked = simplify(conj(*dict.fromkeys(map(is_blocked, quorum.firings))))
        reasons = [blocked] if blocked != x.FALSE and unbound(blocked) <= {SELF} else []
        for step, condition in quorum.inert_conditions():
            found[step] = conj(found.get(step, x.TRUE), disj(*reasons, condition))
    return found


def _find_store(effects: Sequence[s.Statement]) -> tuple[list[x.Expr], x.Expr, x.Expr]:
    """The conditions, the place and the value of code that updates one element of a map."""
    match effects:
        case [s.If(test, body, ())]:
            tests, target, value = _find_store(body)
            return [*x.conjuncts(test), *tests], target, value
        case [s.Assign(place, x.Cond(test, value, old))] if old == place.value:
            return _find_store([s.If(test, (s.Assign(place, value),))])
        case [s.Assign(place, x.Apply(Op.PUT, (old, key, value)))] if old == place.value:
            return _find_store([s.Assign(s.Place(place.base, (*place.path, s.Key(key))), value)])
        case [s.Assign(place, value)] if place.path:
            return [], place.value, value
    raise _UnrecognisedError(_NOT_UNDERSTOOD, Remedy.NONE)


class Quorum:
    """One `on quorum` handler, or one quorum arm of a `receive`.

    Conditions call its node `self`, and the values on which its messages must agree `keys`.
    """

    def __init__(
        self, network: Network, prover: Prover, variable: y.Variable, role: t.Role
    ) -> None:
        self._network, self._prover = network, prover
        self.variable, self.role = variable, role
        self.node = simplify(me(role))
        deliveries_first = sorted(network.steps, key=lambda step: step.route is None)
        uses = (keys for st in deliveries_first for keys in self.find_keys(*evaluated(st.block)))
        self.keys = next(uses, ())
        #: The local names that identify one collection.
        self.scope = {SELF}.union(*map(unbound, self.keys))
        self.held = read(variable, self.node, *self.keys)
        #: The other collections that its collectors fill.
        self.partners: set[str] = set()
        self.collectors: list[Collector] = []
        self.firings: dict[Step, Threshold] = {}
        #: All steps that read the collection, including collectors that a crash interrupts.
        self.steps: list[Step] = []
        _require(variable.name not in network.observed and self._only_clears(network.system.init))
        for step in network.steps:
            self._classify(step)
        _require(
            self.collectors and len({(f.number, f.needed) for f in self.firings.values()}) == 1
        )
        threshold = next(iter(self.firings.values()))
        self.number, self.needed = threshold.number, threshold.needed
        self._voters = self.number.binders[0]
        self._voter = x.Local(self._voters.name, self._voters.type)
        _require(unbound(self.number) | unbound(self.needed) <= self.scope)
        _require(x.IsCase(self.entry(self._voter), 1) in x.conjuncts(self._voters.where))
        first, *others = map(self.independent, self.firings)
        #: What every firing requires of its node, apart from the entries.
        self.ready = conj(
            *(c for c in first if unbound(c) <= self.scope and all(c in o for o in others))
        )
        for step in self.firings:
            self._check_firing(step)
        #: The part of each collector's guard that still holds when the quorum fires with its entry.
        self.lasting = {collector: self._lasting(collector) for collector in self.collectors}

    def entry(self, sender: x.Expr) -> x.Expr:
        """The entry of a sender."""
        return read(self.variable, self.node, *self.keys, sender)

    def find_keys(self, *expressions: x.Expr) -> Iterator[tuple[x.Expr, ...]]:
        """The values whose entries the expressions read."""
        depth = len(_list_levels(self.variable.type)) - 1
        for place in (place for e in expressions for place in reads(e)):
            if place.variable == self.variable.name and len(place.keys) >= depth:
                yield tuple(filter(None, place.keys[1 : depth - 1]))

    def counts(self, sender: x.Expr) -> x.Expr:
        """Does the sender have an entry that matches the pattern now?"""
        return x.substitute(self._voters.where, {self._voter.name: sender})

    def is_read_by(self, *expressions: x.Expr) -> bool:
        """Does one of the expressions read the collection?"""
        return self.variable.name in self._network.reads(*expressions)

    def independent(self, step: Step) -> list[x.Expr]:
        """The conjuncts of a guard that do not read the collection."""
        return [c for c in x.conjuncts(step.guard) if not self.is_read_by(c)]

    def newcomer(self, test: x.Expr) -> x.Expr | None:
        """The sender, if the test says that it has no entry that counts."""
        match test:
            case x.IsCase(x.Apply(Op.GET, (held, sender)), 0) if self.is_read_by(held):
                return sender
            case x.Apply(Op.NOT, (inner,)):
                match x.conjuncts(inner):
                    case [x.IsCase(entry, 1), *_]:
                        rest = rewrite(inner, {entry: default(entry.type)})
                        return None if self.is_read_by(rest) else self.newcomer(x.IsCase(entry, 0))
        return None

    def threshold(self, test: x.Expr) -> Threshold | None:
        """The test as a threshold on this collection, if it is one."""
        match test:
            case x.Apply(Op.GE, (x.Apply(Op.ADD, (x.Fold() as number, x.Lit(more))), needed)):
                counts = number.quantifier is x.Quantifier.SUM and number.body == x.number(1)
                if counts and self.is_read_by(number) and not self.is_read_by(needed):
                    return Threshold(number, more, needed)
        return None

    # ------------------------------------------------------------ recognition

    def _classify(self, step: Step) -> None:
        if not self.is_read_by(*evaluated(step.block)):
            _require(self.variable.name not in step.writes or self._only_clears(step.body))
            return
        _require(me(self.role) in step.locals and step.action.name not in self._network.fired)
        _require(not self.is_read_by(*evaluated(picks(step.params))))
        _require(
            self._prover.proves_defined(step.guard), "the guard may be undefined", Remedy.DEFINED
        )
        _require(self._prover.proves_defined(conj(*self.independent(step))))
        used = map(self._network.system.variable, self._network.reads(*evaluated(step.block)))
        partners = {v.name for v in used if may_be_collection(v)} - {self.variable.name}
        _require(not partners & self._network.reads(step.guard))
        self.partners |= partners
        step = self._name_keys(step)
        self.steps.append(step)
        threshold = next(filter(None, map(self.threshold, x.conjuncts(step.guard))), None)
        if threshold is not None:
            _require(not partners)
            self.firings[step] = threshold
        elif not step.crashes:
            self.collectors.append(self._collector(step))

    def _name_keys(self, step: Step) -> Step:
        """The step with `keys` among its locals. One that receives no message has them as parameters."""
        used = set(self.find_keys(*evaluated(step.block)))
        _require(len(used) == 1)
        for key, found in zip(self.keys, used.pop(), strict=True):
            if found == key and (isinstance(key, x.Lit) or key in step.locals):
                continue
            if step.route or not (isinstance(key, x.Local) and isinstance(found, x.Local)):
                raise _UnrecognisedError(_NOT_UNDERSTOOD, Remedy.NONE)
            params = tuple(p for p in step.params if p != ranging(x.Local(found.name, key.type)))
            _require(len(params) < len(step.params))
            _require(not any(found.name in unbound(e) for e in evaluated(picks(params))))
            guard = x.substitute(step.guard, {found.name: key})
            body = s.substitute_in(step.body, {found.name: key})
            step = replace(step, locals=(*step.locals, key), params=params, guard=guard, body=body)
        return step

    def _only_clears(self, block: s.Block) -> bool:
        return all(
            isinstance(st.place.type, t.Map) and st.value == default(st.place.type)
            for st in s.walk(block)
            if isinstance(st, s.Assign) and st.place.base.name == self.variable.name
        )

    def _collector(self, step: Step) -> Collector:
        known = x.conjuncts(step.guard)
        body = s.substitute_constants(step.body, lambda e: not self._network.reads(e), {})
        lets = tuple(st for st in step.body if isinstance(st, s.Let))
        _require(RangeErrors(self._network, self._prover).are_impossible_in(lets, known))
        effects: list[s.Statement] = [
            st
            for st in body
            if not isinstance(st, s.Mark)
            and not (isinstance(st, s.Assign) and x.equal(st.place.value, st.value) in known)
            and not (s.assigned((st,)) and s.assigned((st,)) <= self.partners)
        ]
        tests, place, entry = _find_store(effects)
        sender = x.children(place)[-1]
        _require(place == self.entry(sender))
        guard = conj(*self.independent(step), *(c for c in tests if not self.newcomer(c)))
        _require(not self._network.reads(guard) & {self.variable.name, *self.partners})
        _require(self._prover.proves_defined(guard))
        _require(not self.is_read_by(entry) and not self._network.reads(sender))
        _require(all(p == ranging(x.Local(p.name, p.type)) for p in step.params))
        _require(step.route or step.params)
        return Collector(step, guard, sender, entry)

    def _check_firing(self, step: Step) -> None:
        def reads_only_votes(e: x.Expr) -> bool:
            if isinstance(e, x.Fold) and e.binders == (self._voters,):
                places = (r for r in reads(e) if r.variable == self.variable.name)
                path = (self.node, *self.keys, self._voter)
                return all(place.keys[: len(path)] == path for place in places)
            if isinstance(e, x.Global):
                return e.name != self.variable.name
            return all(map(reads_only_votes, x.children(e)))

        tests = [c for c in x.conjuncts(step.guard) if not self.newcomer(c)]
        _require(all(map(reads_only_votes, (*tests, *evaluated(step.body)))))
        _require(self._only_clears(step.body))
        not_cleared = s.Require(apply(Op.NE, self.held, default(self.held.type)))
        failing = (*step.head, *followed_by(step.body, not_cleared))
        _require(self._prover.proves_after(x.TRUE, [failing], x.FALSE))

    def _lasting(self, collector: Collector) -> x.Expr:
        guard, prover = x.conjuncts(collector.guard), self._prover
        stored = self.entry(collector.sender)
        firing = conj(
            x.before(conj(*guard)),
            self.ready,
            x.equal(stored, x.before(collector.entry)),
            self.counts(collector.sender),
        )
        _require(prover.proves(implies(conj(*guard), defined(collector.sender, collector.entry))))
        is_same = prover.proves(implies(firing, x.equal(stored, collector.entry)))
        _require(is_same, "what is kept of a vote depends on when it arrives", Remedy.WHOLE_VOTES)

        def lasts(test: x.Expr) -> bool:
            steps, is_dropped = blocks(self._network.writers(test)), x.IsCase(stored, 0)
            return (
                prover.proves(implies(firing, test))
                or prover.proves_after(test, steps, test)
                or prover.proves_after(conj(test, self._invariant), steps, disj(test, is_dropped))
            )

        return conj(*filter(lasts, guard))

    # ------------------------------------------------------------ facts

    def inert_conditions(self) -> Iterator[tuple[Step, x.Expr]]:
        """For each step, a condition under which the quorum cannot fire now with the step's message."""
        usable = {c.step: conj(self.ready, lasting) for c, lasting in self.lasting.items()}
        usable |= {step: conj(*self.independent(step)) for step in self.firings}
        for step in self.steps:
            unusable = x.negation(usable.get(step, x.FALSE))
            yield step, quantify(x.Quantifier.FORALL, step.params, unusable)

    @cached_property
    def _invariant(self) -> x.Expr:
        """The inductive ones of two candidates: no entry unless ready; none of a future round."""
        candidates = [implies(x.negation(self.ready), x.equal(self.held, default(self.held.type)))]
        for test in x.conjuncts(self._voters.where):
            match test:
                case x.Apply(Op.EQ, (kept, current)) if isinstance(kept.type, t.Int):
                    past = implies(
                        x.IsCase(self.entry(self._voter), 1), apply(Op.LE, kept, current)
                    )
                    candidates.append(quantify(x.Quantifier.FORALL, [ranging(self._voter)], past))
        return conj(*(c for c in candidates if self._is_inductive(c, x.TRUE)))

    def _is_inductive(self, condition: x.Expr, given: x.Expr) -> bool:
        empty = x.equal(self.held, default(self.held.type))
        steps = blocks(self._network.writers(condition))
        return self._prover.proves(implies(empty, condition)) and self._prover.proves_after(
            conj(given, condition), steps, condition
        )

    @cached_property
    def fires_at_threshold(self) -> bool:
        """Does it always fire as the last needed message arrives, never with more?"""
        below = implies(self.ready, apply(Op.LT, self.number, self.needed))
        return self._is_inductive(below, self._invariant)

    def _is_stale(self, sender: x.Expr) -> x.Expr:
        return conj(x.IsCase(self.entry(sender), 1), x.negation(self.counts(sender)))

    @cached_property
    def stale_is_final(self) -> bool:
        """Does an entry that has stopped counting never count again?"""
        sender = x.Local(own("stale"), self._voter.type)
        stale, entry = self._is_stale(sender), self.entry(sender)
        stays = implies(x.equal(entry, x.before(entry)), stale)
        steps = blocks(self._network.writers(stale))
        return self._prover.proves_defined(stale) and self._prover.proves_after(
            conj(self._invariant, stale), steps, stays
        )

    def discard_stale(self, action: y.Action) -> y.Action:
        """Make an action end by clearing the entries that it has made stale."""
        matched = self._network.reads(self._voters.where) - {self.variable.name}
        if not matched & s.assigned(action.body):
            return action
        node = x.Local(f"{self.variable.name}.{own('node')}", self.role)
        sender = x.Local(f"{self.variable.name}.{own('sender')}", self._voter.type)
        names = {
            key.name: x.Local(f"{self.variable.name}.{key.name}", key.type)
            for key in self.keys
            if isinstance(key, x.Local)
        } | {SELF: node}
        clear = assign(self.variable, default(self.entry(sender).type), node, *self.keys, sender)
        (sweep,) = s.substitute_in((s.If(self._is_stale(sender), (clear,)),), names)
        for each in (sender, *names.values()):
            sweep = s.For(each.name, each.type, x.whole(each.type), (sweep,))
        return rename_hiding(replace(action, body=followed_by(action.body, sweep)))
