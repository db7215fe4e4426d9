"""Over-approximates a protocol by one in which every request that could be sent is in flight for good.

`relax_pacing` makes the pacing variables arbitrary and the channels sets. `send_eagerly` then sends all
requests as soon as they are possible, so that it no longer matters which have been sent.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable, Collection, Iterator, Mapping

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import Read, reads, variables_in
from dsmc.ir.build import any_of, apply, assign, conj, picks, read
from dsmc.ir.faults import STOPPING
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.total import fits, total
from dsmc.reduce.dead import followed_by
from dsmc.reduce.late import Unnoticed
from dsmc.reduce.protocol.formulas import evaluated, rewrite
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.protocol.pacing import Pacing, get_leaf_type


def relax_pacing(system: y.System, pacing: Pacing) -> y.System:
    """Keep each message for good, and let each read of a pacing variable choose its value."""
    network = Network(system)
    handlers = (st for st in network.steps if st.route and st.route.channel.name in pacing.channels)
    repeated = {step.action.name for step in handlers}
    actions = (
        _Relaxation(network, pacing, repeats=action.name in repeated).rewrite_action(action)
        for action in system.actions
    )
    return replace(system, actions=tuple(actions), enough=max(system.enough, 1))


class _Cursor(Frozen):
    """An integer that may be no valid index if it is arbitrary. Its real value is at most the stored
    one or at most a limit, which is the end of its node's `log`. Usually the stored one is the lowest.
    """

    variable: y.Variable
    log: y.Variable

    @property
    def range(self) -> t.Int:
        """Its values."""
        of = get_leaf_type(self.variable.type)
        assert isinstance(of, t.Int)
        return of

    def measure(self, node: x.Expr) -> x.Expr:
        """Return the limit at a node. It is the highest value if the log is full."""
        log = read(self.log, node)
        assert isinstance(log.type, t.Seq)
        length = t.Int(0, log.type.bound or 0)
        offset = self.range.high - length.high
        limit = t.Int(offset, self.range.high)
        return apply(Op.ADD, apply(Op.LEN, log, type=length), x.number(offset), type=limit)

    def is_within(self, node: x.Expr, value: x.Expr) -> x.Expr:
        """Return the condition that a value is at most the limit."""
        return apply(Op.LE, value, self.measure(node))

    def allows(self, node: x.Expr, stored: x.Expr, value: x.Expr) -> x.Expr:
        """Return the condition that a value may be the real one."""
        return any_of((self.is_within(node, value), apply(Op.LE, value, stored)))

    def set_leaves(
        self, keys: tuple[x.Expr, ...], value: int, test: Callable[[x.Expr], x.Expr]
    ) -> s.Statement:
        """Store a value in the places under some keys that pass a test."""
        place = read(self.variable, *keys)
        if not isinstance(place.type, t.Map):
            return s.If(test(place), (assign(self.variable, x.Lit(value, self.range), *keys),))
        key = x.Local(own(f"cursor{len(keys)}"), place.type.key)
        body = self.set_leaves((*keys, key), value, test)
        return s.For(key.name, key.type, x.whole(key.type), (body,))


class _Relaxation:
    """Rewrites one action. One that `repeats` only raises cursors, so that it soon has no effect."""

    def __init__(self, network: Network, pacing: Pacing, *, repeats: bool) -> None:
        self._network, self._pacing, self._repeats = network, pacing, repeats
        self._cursors = {one.name: _Cursor(one, log) for one, log in pacing.cursors}
        self._numbers = itertools.count()

    def _make_name(self, of: t.Type) -> x.Local:
        return x.Local(own(f"paced{next(self._numbers)}"), of)

    def rewrite_action(self, action: y.Action) -> y.Action:
        """Move the tests of pacing variables into the body, which can choose their values."""
        tests = [test for test in x.conjuncts(action.guard) if not self._is_needless(test)]
        early = list(itertools.takewhile(lambda test: not self._list_places([test]), tests))
        body = self._rewrite((*map(s.Require, tests[len(early) :]), *action.body), {})
        return replace(action, guard=conj(*early), body=body)

    def _is_needless(self, test: x.Expr) -> bool:
        """A test of a number stays, because it may protect an index or an increment."""
        places = self._list_places([test])
        has_number = any(isinstance(place.type, t.Int) for place in places)
        return bool(places) and not has_number and total(test, self._network.functions)

    def _list_places(self, used: list[x.Expr]) -> dict[x.Expr, Read]:
        found = (place for e in used for place in reads(e))
        return {p.e: p for p in found if p.variable in self._pacing.variables}

    def _choose(self, value: x.Local, place: Read) -> s.Statement:
        where: x.Expr = x.TRUE
        if (cursor := self._cursors.get(place.variable)) and (node := place.keys[0]):
            where = cursor.allows(node, place.e, value)
        return s.Pick(value.name, value.type, x.whole(value.type), where)

    def _rewrite(self, block: s.Block, chosen: Mapping[x.Expr, x.Expr]) -> s.Block:
        """`chosen` has the values of the places that were read, and not written since."""
        result: list[s.Statement] = []
        known = dict(chosen)
        for st in (part for whole in block for part in self._split_pick(whole)):
            is_kept = not self._is_dropped(st)
            is_evaluated = is_kept and not isinstance(st, s.Mark)
            places = self._list_places(s.exprs_of(st) if is_evaluated else [])
            for place in (place for place in places if place not in known):
                known[place] = value = self._make_name(place.type)
                result.append(self._choose(value, places[place]))
            written, bound = s.assigned((st,)), s.binds(st)
            later = {
                place: value
                for place, value in known.items()
                if written.isdisjoint(variables_in([place]))
                and x.free_names(place).isdisjoint(bound)
            }
            inside = later if isinstance(st, s.For | s.While) else known
            if is_kept:
                result += self._rewrite_statement(st, known, inside)
            known = later  # a dropped write also changes the real value
        return tuple(result)

    def _split_pick(self, st: s.Statement) -> s.Block:
        """Test a pacing variable after the pick, because its key may be what is picked."""
        if isinstance(st, s.Pick) and self._list_places([st.where]):
            return replace(st, where=x.TRUE), s.Require(st.where)
        return (st,)

    def _rewrite_statement(
        self, st: s.Statement, known: Mapping[x.Expr, x.Expr], inside: Mapping[x.Expr, x.Expr]
    ) -> s.Block:
        if (sent := self._network.sent_by(st)) and sent.channel.name in self._pacing.channels:
            add = next(one for one in s.walk((st,)) if isinstance(one, s.Assign))
            assert isinstance(add.value, x.Apply)
            is_there = apply(Op.BAG_HAS, add.value.args[1], sent.channel)
            joined = s.If(is_there, (s.Mark("join", ()),), (add,))
            return s.map_exprs((joined,), lambda e: rewrite(e, known))
        st = s.map_parts(st, lambda e: rewrite(e, known), lambda b: self._rewrite(b, inside))
        return self._rewrite_store(st) if isinstance(st, s.Assign) else (st,)

    def _rewrite_store(self, store: s.Assign) -> s.Block:
        name, of, path = store.place.base.name, store.place.type, store.place.path
        keys = tuple(key.key for key in path if isinstance(key, s.Key))
        cursor = self._cursors.get(name)
        if cursor and not (self._repeats and isinstance(of, t.Int)):
            is_within = functools.partial(cursor.is_within, keys[0])
            return store, cursor.set_leaves(keys, cursor.range.low, is_within)
        if name in self._pacing.variables and isinstance(of, t.Int):
            allowed = apply(Op.LE, store.value, x.number(of.high))
            if cursor:
                allowed = cursor.allows(keys[0], store.place.value, store.value)
            is_covered = conj(apply(Op.GE, store.value, x.number(of.low)), allowed)
            return (s.If(x.negation(is_covered), (store,)),)  # which keeps a range error
        block: s.Block = (store,)
        for cursor in (one for one in self._cursors.values() if one.log.name == name):
            limit = cursor.measure(keys[0])
            old = self._make_name(limit.type)
            release = cursor.set_leaves((keys[0],), cursor.range.high, lambda _: x.TRUE)
            shrinks = s.If(apply(Op.LT, limit, old), (release,))
            block = (s.Let(old.name, limit), *block, shrinks)
        return block

    def _is_dropped(self, statement: s.Statement) -> bool:
        """Does it remove a message, or write a value that is never read, without a range error?"""
        match statement:
            case s.Assign(place, x.Apply(Op.BAG_REMOVE)) if (
                place.base.name in self._pacing.channels
            ):
                return True
            case s.Assign(place, value):
                is_unread = place.base.name in self._pacing.variables.difference(self._cursors)
                is_safe = is_unread and total(value, self._network.functions)
                return is_safe and fits(value.type, place.type)
        return False


def send_eagerly(system: y.System, senders: Collection[str]) -> y.System:
    """End each step that may enable a sender by sending everything that the sender could.

    This only adds messages to bags in which they disable nothing, and the senders remain.
    """
    network, bags = Network(system), Unnoticed(system).bags
    sending = [action for action in system.actions if action.name in senders]
    tool_owned = {
        v.name for v in system.variables if v.storage is y.Storage.INTERNAL and not v.owner
    }

    def keep_sends(block: s.Block) -> s.Block:
        result: s.Block = ()
        for number, st in enumerate(block):
            rest = block[number + 1 :]
            if message := network.sent_by(st):
                result += (st,) * (message.channel.name in bags)
                continue
            match st:
                case s.Pick(name, of, domain, where):
                    return (*result, s.For(name, of, domain, keep_sends((s.Require(where), *rest))))
                case s.Require(condition):
                    return (*result, s.If(condition, keep_sends(rest)))
                case s.Scoped(_, body):
                    return (*result, *keep_sends(body))
                case s.Leave():
                    break
                case s.If(condition, yes, no) if any(
                    isinstance(one, s.Leave) for one in s.walk((st,))
                ):
                    return (*result, s.If(condition, keep_sends(yes + rest), keep_sends(no + rest)))
                case s.Let():
                    result += (st,)
                case s.If() | s.For() if network.sends((st,)):
                    result += (s.map_parts(st, lambda e: e, keep_sends),)
        return result

    def list_additions(action: y.Action) -> Iterator[s.Statement]:
        names = {p.name: p.type for p in action.params} | {n: e.type for n, e in action.names}
        for number, sender in enumerate(sending):
            params = (p for p in sender.params if (p.name, p.type) != (SELF, names.get(SELF)))
            lets = (s.Let(name, value) for name, value in sender.names)
            code = keep_sends((*picks(params), *lets, s.Require(sender.guard), *sender.body))
            if (variables_in(evaluated(code)) - tool_owned) & s.assigned(action.body):
                yield from _rename(code, f"eager{number}")

    actions = (
        action
        if action.origin.fault in STOPPING
        else replace(action, body=followed_by(action.body, *list_additions(action)))
        for action in system.actions
    )
    return replace(system, actions=tuple(actions))


def _rename(block: s.Block, prefix: str) -> s.Block:
    """Give fresh names to all that a block binds."""
    bound = [name for st in s.walk(block) for name in s.binds(st)]
    bound += (name for e in s.all_exprs(block) for name in x.bound_in(e))
    names = {name: own(f"{prefix}.{name}") for name in bound}

    def visit(code: s.Block) -> s.Block:
        renamed = (s.map_parts(st, lambda e: x.renamed(e, names), visit) for st in code)
        return tuple(s.rename_binding(st, names) for st in renamed)

    return visit(block)
