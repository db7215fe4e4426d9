"""Quorum transitions (Bokor, Kinder, Serafini and Suri, DSN 2011): a quorum is received in one step.

The collectors are removed, so messages stay in flight. Each firing first chooses a set of senders and one
message of each, which a Byzantine sender makes up at that moment.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING

from dsmc.base.aliases import forward
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import (
    any_of,
    apply,
    assign,
    conj,
    default,
    fields_of,
    implies,
    narrowed,
    picks,
    ranging,
)
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step
from dsmc.reduce.protocol.postponement import (
    drop_unused_votes,
    fires_late,
    guard_reads_votes,
    holds_after_firing,
    keeps_messages,
    list_late_firings,
)
from dsmc.reduce.protocol.quorums import Collector, Quorum

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover


def overtake_queued(network: Network, kinds: Collection[int], block: s.Block) -> s.Block:
    """Make every message that is appended to a queue overtake those of the kinds that wait there."""
    result: s.Block = ()
    for st in block:
        result += (s.map_parts(st, lambda e: e, lambda b: overtake_queued(network, kinds, b)),)
        sent = network.sent_by(st)
        if sent and sent.case not in (None, *kinds) and isinstance(st, s.Assign):
            queue = st.place.value
            assert isinstance(queue.type, t.Seq)
            one = x.Local(own("queued"), queue.type.of)
            waits = any_of(x.IsCase(one, kind) for kind in sorted(kinds))
            binders = (x.Binder(one.name, one.type, queue, c) for c in (x.negation(waits), waits))
            halves = tuple(x.Fold(x.Quantifier.SEQ, (b,), one, queue.type) for b in binders)
            result += (s.Assign(st.place, x.Apply(Op.CONCAT, halves, queue.type)),)
    return result


class _Source(Frozen):
    """One way to get an entry: for any `params` that satisfy `condition`, `take` and `store` it."""

    params: tuple[y.Param, ...]
    condition: x.Expr
    sender: x.Expr
    take: s.Block
    store: s.Block

    @property
    def senders(self) -> x.Expr:
        """The set of senders for which it is possible."""
        *outer, last = (x.Binder(p.name, p.type, p.domain, p.where) for p in self.params)
        binders = (*outer, replace(last, where=self.condition))
        return x.Fold(x.Quantifier.SET, binders, self.sender, t.Set(self.sender.type))


def _choose_message(
    route: Route, element: x.Local, receiver: x.Expr
) -> tuple[tuple[y.Param, ...], Envelope]:
    """The parameters that make `element` range over a bag, or over the receiver's queues."""
    channel = route.channel
    if route.case is None:
        return (y.Param(element.name, element.type, channel),), Envelope.in_bag(channel, element)
    assert isinstance(channel.type, t.Map)
    sender = x.Local(f"{element.name}.{own('sender')}", route.sender)
    queue = s.Place(
        channel, tuple(s.Key(narrowed(end, channel.type.key)) for end in (sender, receiver))
    )
    message = Envelope(channel, route.case, sender, receiver, fields_of(element, route.case))
    return (ranging(sender), y.Param(element.name, element.type, queue.value)), message


def _source(quorum: Quorum, collector: Collector, guard: x.Expr, number: int) -> _Source:
    step, route = collector.step, collector.step.route
    chosen = {p.name: x.Local(own(f"vote{number}.{p.name}"), p.type) for p in step.params}
    params = tuple(map(ranging, chosen.values()))
    names: dict[str, x.Expr] = dict(chosen)
    addressed: x.Expr = x.TRUE
    take: s.Block = ()
    if route is not None:
        bag, element = route.channel, x.Local(own(f"vote{number}"), route.element)
        choice, message = _choose_message(route, element, quorum.node)
        params = (*choice, *params)
        names |= route.bind(message)
        same = (x.equal(names.pop(k.name), k) for k in quorum.keys if isinstance(k, x.Local))
        addressed = conj(route.carries(message), x.equal(names.pop(SELF), quorum.node), *same)
        if route.case is not None:
            addressed = conj(x.IsCase(element, route.case), addressed)
        elif step.consumes:
            take = (s.Assign(s.Place(bag), x.Apply(Op.BAG_REMOVE, (bag, element), bag.type)),)
    marks = (st for st in step.body if isinstance(st, s.Mark) and st.kind != "set")
    path = (quorum.node, *quorum.keys, collector.sender)
    store = (*marks, assign(quorum.variable, collector.entry, *path))
    tests = (c for c in x.conjuncts(guard) if c not in x.conjuncts(quorum.ready))
    condition = conj(addressed, x.substitute(conj(*tests), names))
    sender = x.substitute(collector.sender, names)
    return _Source(params, condition, sender, take, s.substitute_in(store, names))


class Transitions:
    """Builds the quorum transitions of one quorum."""

    def __init__(
        self, network: Network, prover: Prover, quorum: Quorum, dead: Mapping[Route, x.Expr]
    ) -> None:
        self._prover, self._quorum, self._dead = prover, quorum, dead
        self._checks_rest = network.checks_rest
        self._firings = list_late_firings(quorum) if fires_late(network, quorum) else quorum.firings
        self._keeps_messages = keeps_messages(network, quorum)
        bodies = (drop_unused_votes(quorum, step.body) for step in quorum.firings)
        self._only_counts = not guard_reads_votes(quorum) and not any(
            quorum.is_read_by(*evaluated(body)) for body in bodies
        )
        self._member = x.Local(own("member"), quorum.number.binders[0].type)
        self._members = x.Local(own("members"), t.Set(self._member.type))
        self._available = x.Local(own("available"), self._members.type)

    def replacements(self) -> dict[str, tuple[y.Action, ...]]:
        """The actions that replace each of the quorum's actions."""
        quorum = self._quorum
        made: dict[str, tuple[y.Action, ...]] = {step.action.name: () for step in quorum.steps}
        for name, steps in itertools.groupby(self._firings, lambda step: step.action.name):
            made[name] = tuple(self._variants(list(steps)))
        return made

    def _variants(self, steps: list[Step]) -> Iterator[y.Action]:
        """A quorum that needs a fault, or a link that has since been cut, must not hide a deadlock."""
        quorum, step = self._quorum, steps[0]
        takes_none = self._keeps_messages or all(map(self._leaves_only_dead, steps))
        general, origin = self._transition(step, quorum.lasting, takes_none), step.action.origin
        certain = {
            collector: collector.guard
            for collector in quorum.collectors
            if collector.step.action.origin.kind is origin.kind
        }
        if not self._checks_rest or not origin.kind.is_own or certain == quorum.lasting:
            yield general
            return
        yield self._transition(step, certain, takes_none)
        name, origin = f"{general.name}_{own('faulty')}", replace(origin, kind=y.Kind.FAULT)
        yield replace(general, name=name, origin=origin, fairness=y.Fairness.NONE)

    def _leaves_only_dead(self, firing: Step) -> bool:
        """Is every message that a firing could use dead afterwards? Then none needs to be removed."""
        return holds_after_firing(
            self._prover, self._quorum, firing, lambda route, _: self._dead.get(route, x.FALSE)
        )

    def _all_available_count(self) -> bool:
        """Does every message that a firing may choose match the pattern? Then any senders will do."""
        quorum = self._quorum
        return all(
            self._prover.proves(
                implies(
                    conj(quorum.ready, lasting, x.equal(quorum.entry(one.sender), one.entry)),
                    quorum.counts(one.sender),
                )
            )
            for one, lasting in quorum.lasting.items()
        )

    def _transition(
        self, step: Step, guards: Mapping[Collector, x.Expr], takes_none: bool
    ) -> y.Action:
        """The firing, preceded by collectors under these guards."""
        quorum, action, member, sets = self._quorum, step.action, self._member, self._members.type
        sources = [_source(quorum, c, guard, n) for n, (c, guard) in enumerate(guards.items())]
        tests = x.conjuncts(action.guard)
        available: x.Expr = default(sets)
        for source in sources:
            available = x.Apply(Op.UNION, (available, source.senders), sets)
        for last in filter(None, map(quorum.newcomer, tests)):
            available = x.Apply(Op.MINUS, (available, x.Make(sets, (last,))), sets)
        ways = tuple(
            (
                *picks(source.params),
                s.Require(conj(source.condition, x.equal(source.sender, member))),
                *(() if takes_none else source.take),
                *source.store,
            )
            for source in sources
        )
        gather = (
            s.Let(self._available.name, available),
            *self._choose_members(quorum.firings[step].arriving, takes_none),
            s.For(member.name, member.type, self._members, (s.Choose(ways),) if ways else ()),
            s.Require(conj(*filter(quorum.is_read_by, tests))),
        )
        guard = simplify(conj(*(c for c in tests if not quorum.is_read_by(c))))
        keys = zip(quorum.keys, next(quorum.find_keys(action.guard)), strict=True)
        values = {key.name: value for key, value in keys if isinstance(key, x.Local)}
        body = (
            *simplify_block(s.substitute_in(gather, values)),
            *drop_unused_votes(quorum, action.body),
        )
        return replace(action, guard=guard, body=body)

    def _choose_members(self, arriving: int, takes_none: bool) -> Iterator[s.Statement]:
        """Choose among the available senders, in as few ways as reach every successor."""
        needed, member, members = self._quorum.needed, self._member, self._members
        most = t.size(member.type) or 0

        def compare_size(op: Op, senders: x.Expr) -> x.Expr:
            count = x.Apply(Op.COUNT, (senders,), t.Int(0, most))
            size = x.Apply(Op.ADD, (count, x.number(arriving)), t.Int(arriving, most + arriving))
            return apply(op, size, needed)

        def select(one: x.Local, where: x.Expr) -> x.Expr:
            binder = x.Binder(one.name, one.type, self._available, where)
            return x.Fold(x.Quantifier.SET, (binder,), one, members.type)

        yield s.Require(compare_size(Op.GE, self._available))
        are_alike = self._only_counts and takes_none and isinstance(member.type, t.Role)
        if are_alike and self._all_available_count():
            other = x.Local(own("earlier"), member.type)  # all quorums lead to the same state
            indices = (x.Apply(Op.INDEX, (one,), t.Int(0, most - 1)) for one in (other, member))
            earlier = select(other, apply(Op.LT, *indices))
            yield s.Let(members.name, select(member, compare_size(Op.LT, earlier)))
            return
        minimal = (self._only_counts and not self._checks_rest) or self._quorum.fires_at_threshold
        exact = minimal and isinstance(needed.type, t.Int) and needed.type.low > 0
        subsets = x.Apply(Op.SUBSETS, (self._available,), t.Set(members.type))
        yield s.Pick(
            members.name, members.type, subsets, compare_size(Op.EQ if exact else Op.GE, members)
        )


__getattr__ = forward(
    __name__, "dsmc.reduce.protocol.postponement", "can_postpone", "list_queued", "preserves_rest"
)
