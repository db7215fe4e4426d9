"""Chooses the channels and variables that become facts.

Soundness needs only that more messages in those channels disable nothing, and that no property reads
those variables. The other conditions avoid false alarms.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Collection, Iterable
from typing import TypeGuard

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import inline_names, list_conditions, looked_at, of_property, variables_in
from dsmc.ir.build import default, fields_of
from dsmc.ir.fresh import rename_locals
from dsmc.ir.labels import label_variable
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.width import is_wide_integer
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.saturation.channels import (
    flatten,
    get_inbox,
    list_monotone,
    list_sends,
    list_unbounded,
    map_uses,
)
from dsmc.reduce.saturation.facts import REACHED, Facts, express
from dsmc.reduce.saturation.members import split_sets
from dsmc.reduce.saturation.silent import find_silent
from dsmc.smt.abstraction import Prover

#: A step that reads a variable has up to this many transitions for each of its entries.
_MAX_VALUES = 64
_ADVANCING = {Op.ADD, Op.SUB, Op.UNION, Op.MINUS}


def choose_facts(
    system: y.System, exact: Collection[str], *, at_rest: bool
) -> tuple[y.System, Facts, list[s.Block]]:
    """Return the system with its large records split, its facts, and the code of its silent steps.

    The `exact` variables are no records.
    """
    chooser = _Chooser(system, exact, at_rest=at_rest)
    if chooser.is_flooded(facts := chooser.choose()):
        return system, facts, []
    records = (system.variable(name) for name in {name for _, name in facts.filled})
    sets = (v for v in records if isinstance(_split_type(v.type)[1], t.Set))
    if names := [v.name for v in sets if not _is_table(v)]:
        system = split_sets(system, names)
        chooser = _Chooser(system, exact, at_rest=at_rest)
    return system, facts, chooser.list_silent(facts)


class _Chooser:
    def __init__(self, system: y.System, exact: Collection[str], *, at_rest: bool) -> None:
        self._system, self._prover, self._at_rest = system, Prover(system), at_rest
        self._bags, self._unbounded = list_monotone(system), list_unbounded(system)
        self._exact = exact
        budgets = y.Purpose.BUDGET.select(system.variables)
        self._steps = [a for a in system.actions if s.assigned(a.body).isdisjoint(budgets)]
        sends = [(a, send) for a in self._steps for send in list_sends(a.body, self._unbounded)]
        self._merging = {send.channel.name for _, send in sends if send.merges}
        #: The steps that send without having received.
        self._timers = list(dict.fromkeys(a for a, _ in sends if not get_inbox(a)))

    def list_silent(self, facts: Facts) -> list[s.Block]:
        silent = (self._find_silent(action, facts) for action in self._steps if facts.channels)
        if not (found := list(dict.fromkeys(filter(None, silent)))):
            decline("saturation", *self._explain(), Remedy.NONE)
        return found

    def choose(self) -> Facts:
        """A fact need not arrive. At rest that is right only for what is sent again, or may be lost."""
        if not self._at_rest:
            return self._grow(lambda facts: self._merging | {name for name, _ in facts.filled})
        facts = self._grow(lambda _: set())
        lossy = {get_inbox(a) for a in self._system.actions if a.origin.fault == "lose"}
        more = self._grow(lambda _: lossy) if facts.channels and lossy - facts.channels else facts
        return more if more.variables > facts.variables else facts

    def _grow(self, seeds: Callable[[Facts], set[str]]) -> Facts:
        """Begin with all channels, and drop those in which a second copy of a message matters."""
        allowed = self._select(self._bags)
        while True:
            facts = self._select(self._follow(seeds(allowed) & allowed.channels, allowed))
            receipts = (a for a in self._steps if get_inbox(a) in facts.channels - self._merging)
            counted = next((a for a in receipts if not self._can_repeat(a, facts)), None)
            if counted is None:
                return facts
            reason = f"`{counted.origin.title}` may act again on a repeated message"
            decline("saturation", reason, counted.origin.span, Remedy.NONE)
            allowed = self._select(allowed.channels - {get_inbox(counted)})

    def is_flooded(self, facts: Facts) -> bool:
        """Does a retransmission fill an exact channel without bound? Then no search would end."""
        limited = variables_in([self._system.within, self._system.expanded])
        exact = self._unbounded - facts.channels - self._merging - limited
        for action, code in self._retransmissions if facts.channels else ():
            for send in list_sends(code, exact):
                kind = self._system.variable(send.channel.name).subject
                reason = f"`{action.origin.title}` repeats `{kind}`, which stays exact"
                decline("saturation", reason, action.origin.span, Remedy.NONE)
                return True
        return False

    def _explain(self) -> tuple[str, Span]:
        """Return why no step is silent."""
        system = self._system
        for action in sorted(self._steps, key=lambda a: a.origin.kind is not y.Kind.TIMEOUT):
            title, span = f"`{action.origin.title}`", action.origin.span
            written = [v for v in system.variables if v.name in s.assigned(action.body)]
            if any(v.name in system.channels and not v.subject for v in written):
                return f"{title} uses FIFO links, where the order matters", span
            for send in list_sends(action.body, {*system.channels} - self._bags):
                kind = system.variable(name := send.channel.name).subject
                return (
                    f"{self._find_reader(name) or 'a step'} depends on the copies of `{kind}`",
                    span,
                )
            changed = [v for v in written if v.purpose in (y.Purpose.DECLARED, y.Purpose.LOOP)]
            if changed and action in self._timers and action.origin.kind is y.Kind.TIMEOUT:
                variable = max(changed, key=lambda v: self._counts(v.name))
                reason = f"{title} changes `{label_variable(variable)}`"
                if reader := self._find_reader(variable.name):
                    return f"{reason}, which {reader} reads", span
                rest = (p.name for p in system.properties if isinstance(p, y.AT_REST))
                if self._at_rest and self._counts(variable.name):
                    reason += f", and `{next(rest)}` may depend on the number of retries"
                return reason, span
        return "no step only sends or records messages that may be repeated", NOWHERE

    def _find_reader(self, name: str) -> str:
        found = (p for p in self._system.properties if name in self._list_read(of_property(p)))
        return next((f"`{prop.name}`" for prop in found), "")

    def _list_read(self, conditions: Iterable[x.Expr]) -> Collection[str]:
        return looked_at(list(conditions), {f.name: f for f in self._system.functions})

    def _select(self, channels: frozenset[str]) -> Facts:
        """Return some channels with the variables that no other fills."""
        every = self._filled | self._counters
        others = {name for channel, name in every if channel not in channels}
        filled = frozenset(pair for pair in self._filled if pair[1] not in others)
        return Facts(channels, frozenset(name for _, name in every) - others, filled)

    def _follow(self, found: set[str], allowed: Facts) -> frozenset[str]:
        """Add the channels to which a silent step sends, unprompted or on a message of those found."""
        waiting = self._steps
        while ready := [a for a in waiting if get_inbox(a) not in self._bags - found]:
            waiting = [action for action in waiting if get_inbox(action) in self._bags - found]
            for action in ready:
                if list_sends(action.body, allowed.channels - found):
                    sends = list_sends(self._find_silent(action, allowed), allowed.channels)
                    found |= {send.channel.name for send in sends}
        return frozenset(found)

    def _find_silent(self, action: y.Action, facts: Facts) -> s.Block:
        """Return the silent paths, without those that the solver shows to be impossible."""

        def mark(block: s.Block) -> s.Block:
            return tuple(
                REACHED[0] if isinstance(st, s.Assign) else s.map_parts(st, lambda e: e, mark)
                for st in block
            )

        code = find_silent(flatten(inline_names(action)), self._system, facts)
        has_effect = express(mark(map_uses(code, facts.channels, lambda _: REACHED)))
        return () if not code or self._prover.refutes(has_effect) else code

    @functools.cached_property
    def _free(self) -> set[str]:
        """The variables that may be records."""
        system = self._system
        code = (st for b in (system.init, *(a.body for a in system.actions)) for st in s.walk(b))
        loops = [st.condition for st in code if isinstance(st, s.While)]
        needed = self._list_read([*list_conditions(system), *loops])
        return {v.name for v in system.variables if _is_small(v)}.difference(needed, self._exact)

    @functools.cached_property
    def _filled(self) -> set[tuple[str, str]]:
        receipts = (action for action in self._steps if get_inbox(action) in self._bags)
        return {(get_inbox(a), name) for a in receipts for name in self._list_noted(a)}

    @functools.cached_property
    def _retransmissions(self) -> list[tuple[y.Action, s.Block]]:
        """The steps that may send and change nothing, with those paths."""
        found = ((a, self._find_silent(a, Facts(self._unbounded))) for a in self._timers)
        return [(action, code) for action, code in found if code]

    @functools.cached_property
    def _counters(self) -> set[tuple[str, str]]:
        """Pairs of a channel and a variable that only limits how often something is sent to it."""
        found = set[tuple[str, str]]()
        counts = functools.cache(self._counts)
        names = self._free - {name for _, name in self._filled}
        for action in () if self._at_rest else self._timers:
            if action.origin.kind is y.Kind.TIMEOUT and list_sends(action.body, self._bags):
                self._decline_wide_counters(action)
            for name in filter(counts, names & s.assigned(action.body)):
                silent = self._find_silent(action, Facts(self._bags, frozenset({name})))
                if name in s.assigned(silent):
                    found |= {(send.channel.name, name) for send in list_sends(silent, self._bags)}
        return found

    def _list_noted(self, receipt: y.Action) -> frozenset[str]:
        """Return the variables in which a receipt may just note a node, or mark an entry as answered."""
        message, channels = receipt.params[0], frozenset({get_inbox(receipt)})
        sender, _, *contents = fields_of(x.Local(message.name, message.type))
        noted, names = set[str](), self._free & s.assigned(receipt.body)
        code = find_silent(flatten(receipt), self._system, Facts(channels, frozenset(names)))
        for store in (st for st in s.walk(_unfold(code)) if isinstance(st, s.Assign)):
            name, parts = store.place.base.name, [p for e in s.exprs_of(store) for p in x.walk(e)]
            fields = {sender, *contents}.intersection(parts)
            is_flag = isinstance(store.value, x.Lit) or isinstance(store.place.type, t.Set)
            if _is_table(self._system.variable(name)):
                if t.size(sender.type) == 1 or any(_is_node(field.type) for field in fields):
                    noted |= {name} - self._decisions
            elif fields and is_flag:
                resent = (e for _, paths in self._retransmissions for e in evaluated(paths))
                noted |= {name} & variables_in(resent)
        facts = Facts(channels, frozenset(noted))
        return facts.variables and facts.variables & s.assigned(self._find_silent(receipt, facts))

    @functools.cached_property
    def _decisions(self) -> set[str]:
        """The variables in which a step that neither sends nor receives sets one entry."""
        alone = (a for a in self._steps if not (get_inbox(a) or list_sends(a.body, self._bags)))
        return {st.place.base.name for a in alone for st in s.walk(a.body) if _decides(st)}

    def _counts(self, name: str) -> bool:
        """Is the variable a counter with few values?"""
        _, of = _split_type(self._system.variable(name).type)
        return (t.size(of) or 0) <= _MAX_VALUES and self._only_advances(name)

    def _decline_wide_counters(self, action: y.Action) -> None:
        """Name the counters of a retransmission that stay exact because of their types."""
        for name in sorted(s.assigned(action.body)):
            variable = self._system.variable(name)
            is_wide = is_wide_integer(_split_type(variable.type)[1], _MAX_VALUES)
            if is_wide and self._only_advances(name) and not self._find_reader(name):
                reason = f"`{label_variable(variable)}` has more than {_MAX_VALUES} values"
                decline("saturation", reason, variable.span, Remedy.NARROW_TYPE)

    def _only_advances(self, name: str) -> bool:
        """Is the variable only reset and advanced in one direction, and part of no message?"""
        sends = (send for code in self._unfolded for send in list_sends(code, self._bags))
        if name in variables_in(send.message for send in sends):
            return False
        stores = (st for code in self._unfolded for st in s.walk(code) if isinstance(st, s.Assign))
        values = {st.value for st in stores if st.place.base.name == name}
        parts = (part for e in values if name in variables_in([e]) for part in x.walk(e))
        return len(_ADVANCING & {part.op for part in parts if isinstance(part, x.Apply)}) == 1

    @functools.cached_property
    def _unfolded(self) -> list[s.Block]:
        return [_unfold(flatten(action)) for action in self._steps]

    def _can_repeat(self, receipt: y.Action, facts: Facts) -> bool:
        """Is a second receipt of a message silent, if it is possible right after the first?"""

        def completes(block: s.Block) -> x.Expr:
            code = find_silent(block, self._system, facts, REACHED)
            return express(map_uses(code, facts.channels, lambda _: ()))

        message, code = receipt.params[0], flatten(receipt)[1:]
        is_possible = completes(flatten(replace(receipt, body=()))[1:])
        matters = (s.Require(is_possible), s.Require(x.negation(completes(code))))
        once = map_uses(code, self._bags, lambda _: ())
        twice = followed_by(once, *rename_locals(matters, own("again")))
        pick = s.Pick(message.name, message.type, x.whole(message.type), message.where)
        return self._prover.proves_after(x.TRUE, [(pick, *twice)], x.FALSE)


def _decides(statement: s.Statement) -> TypeGuard[s.Assign]:
    """Does it give a new value to one entry? A step that does only that makes a decision, not a record."""
    if not isinstance(statement, s.Assign) or isinstance(statement.place.type, t.Map | t.Set):
        return False
    return statement.value != default(statement.place.type)


def _unfold(block: s.Block) -> s.Block:
    """Replace all local names by their values, to see what depends on what."""
    known: dict[str, x.Expr] = {}
    for st in s.walk(block):
        if isinstance(st, s.Let):
            known[st.name] = x.substitute(st.value, known)
    return s.map_exprs(block, lambda e: x.substitute(e, known))


def _is_node(of: t.Type) -> bool:
    return any(isinstance(part, t.Role | t.NodeId) for part in t.inside(of))


def _split_type(of: t.Type) -> tuple[list[t.Type], t.Type]:
    """Return the keys of nested maps, and the type of their values."""
    keys = []
    while isinstance(of, t.Map):
        keys.append(of.key)
        of = of.value
    return keys, of


def count_entries(variable: y.Variable) -> int:
    """Return how many values a step picks to read all that one node keeps in a record."""
    keys, _ = _split_type(variable.type)
    return math.prod(t.size(key) or 1 for key in keys[1:])


def _is_small(variable: y.Variable) -> bool:
    """Does it belong to a node, and have few values for each key, or few possible members?"""
    keys, of = _split_type(variable.type)
    of = of.of if isinstance(of, t.Set) else of
    return bool(variable.owner and keys) and t.fixed(of) and (t.size(of) or 0) <= _MAX_VALUES


def _is_table(variable: y.Variable) -> bool:
    """Does a node keep a small value for each of some nodes, or a set of nodes, in the variable?"""
    keys, of = _split_type(variable.type)
    keys += [of.of] if isinstance(of, t.Set) else []
    return any(map(_is_node, keys[1:])) and (t.size(of) or 0) <= _MAX_VALUES
