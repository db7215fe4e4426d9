"""Rewrites code so that some channels and variables only collect facts.

Such a channel is the set of the messages that may be in flight. Such a variable has, under each of its
keys, the set of the values that it may have there, and each read picks one.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterable, Mapping

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, variables_in
from dsmc.ir.build import any_of, apply, conj, default, get, narrowed, quantify, replace_part
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.reduce.saturation.channels import Send, Sweep, Take, classify, flatten, get_inbox

#: Marks the points of a block that `express` asks about.
REACHED: s.Block = (s.Mark(own("reached"), ()),)


class Facts(Frozen):
    """The channels whose messages stay in flight, and the variables that become sets of values."""

    channels: frozenset[str]
    variables: frozenset[str] = frozenset()
    #: Pairs of a channel and a variable that its silent receipts write.
    filled: frozenset[tuple[str, str]] = frozenset()


def name_values(variable: str) -> str:
    """Return the name of the variable that holds the possible values of another."""
    return f"{variable}.{own('values')}"


def make_set_type(of: t.Type) -> t.Type:
    """Return the type with the same keys, and a set in place of each value."""
    return t.Map(of.key, make_set_type(of.value)) if isinstance(of, t.Map) else t.Set(of)


def split_place(e: x.Expr) -> tuple[x.Expr, tuple[x.Expr, ...]]:
    """Return the outermost map that an expression looks into, and the keys."""
    if isinstance(e, x.Apply) and e.op is Op.GET:
        base, keys = split_place(e.args[0])
        return base, (*keys, e.args[1])
    return e, ()


def look_up(base: x.Expr, keys: Iterable[x.Expr]) -> x.Expr:
    """Return `base[key]…`."""
    return functools.reduce(get, keys, base)


def split_store(store: s.Assign) -> tuple[tuple[x.Expr, ...], x.Expr]:
    """Return the leading keys of an assignment, and the whole new value under them."""
    path = store.place.path
    keys = tuple(k.key for k in itertools.takewhile(lambda k: isinstance(k, s.Key), path))  # type: ignore[union-attr]
    return keys, replace_part(look_up(store.place.base, keys), path[len(keys) :], store.value)


def express(block: s.Block) -> x.Expr:
    """Return the condition that a block gets to `REACHED`, whatever values it picks."""
    if not block:
        return x.FALSE
    first, rest = block[0], express(block[1:])
    match first:
        case s.Let(name, value):
            return x.Let(name, value, rest, t.BOOL)
        case s.Pick(name, of, domain):
            return quantify(x.Quantifier.FORALL, [y.Param(name, of, domain)], rest)
        case s.For(name, of, domain, body):
            here = quantify(x.Quantifier.EXISTS, [y.Param(name, of, domain)], express(body))
        case s.If(condition, yes, no):
            here = x.Cond(condition, express(yes), express(no), t.BOOL)
        case s.Mark() if first in REACHED:
            return x.TRUE
        case _:
            return rest
    return any_of((here, rest))


class Relaxer:
    """Rewrites the code of one action. If it `only_adds`, no assignment removes a possible value."""

    def __init__(self, facts: Facts, *, only_adds: bool = False) -> None:
        self._facts, self._only_adds = facts, only_adds
        self._numbers, self._inbox = itertools.count(), ""
        #: The local names whose values depend on a record.
        self._derived = set[str]()

    def rewrite_action(self, action: y.Action) -> y.Action:
        """Move the part of the head that depends on picked values into the body."""
        self._numbers, self._inbox = itertools.count(), get_inbox(action)
        self._derived = set()
        if self._reads(*head_of(replace(action, guard=x.TRUE))):
            params = tuple(
                itertools.takewhile(lambda p: not self._reads(p.domain, p.where), action.params)
            )
            body = self.rewrite(flatten(action)[len(params) :])
            return replace(action, params=params, names=(), guard=x.TRUE, body=body, key=())
        tests = x.conjuncts(action.guard)
        early = list(itertools.takewhile(lambda test: not self._reads(test), tests))
        body = self.rewrite((*map(s.Require, tests[len(early) :]), *action.body))
        return replace(action, guard=conj(*early), body=body)

    def rewrite(self, block: s.Block, chosen: Mapping[x.Expr, x.Expr] | None = None) -> s.Block:
        """Rewrite a block. `chosen` has the values of the places that were read and not changed since."""
        code: list[s.Statement] = []
        known = dict(chosen or {})
        for st in (part for whole in block for part in self._split(whole)):
            written = s.assigned((st,))

            def choose(e: x.Expr) -> x.Expr:
                return self._choose(e, set(x.bound_in(e)), known, code)  # noqa: B023

            def forget() -> dict[x.Expr, x.Expr]:
                return {e: v for e, v in known.items() if not written & variables_in([e])}  # noqa: B023

            match classify(st, self._facts.channels) or st:
                case Send(channel, message):
                    code.append(Send(channel, choose(message)).statement)
                case Take():
                    pass
                case Sweep(_, _, kept, image) as sweep:
                    image = self._choose(
                        image, {sweep.element.name, *x.bound_in(image)}, known, code
                    )
                    if self._reads(kept):
                        kept = x.negation(express(self.rewrite((s.If(kept, (), REACHED),))))
                    code.append(replace(sweep, kept=kept, image=image).statement)
                case s.Mark(_, args):
                    code += [st] * (not self._reads(*args))
                case s.Assign(place) as store if place.base.name in self._facts.variables:
                    keys, whole = split_store(store)
                    keys = tuple(map(choose, keys))
                    target = look_up(place.base, keys)
                    new = self._make_name(whole.type)
                    code.append(s.Let(new.name, choose(whole)))
                    is_entry = len(keys) > 1 and not isinstance(place.type, t.Map | t.Set)
                    notes = is_entry and (self._inbox, place.base.name) in self._facts.filled
                    adds = self._only_adds or self._depends(whole) or notes
                    code.append(self._store(target, new, adds=adds))
                    known = forget() | {target: new}
                    continue
                case _:
                    if isinstance(st, s.Let) and self._depends(st.value):
                        self._derived.add(st.name)
                    st = s.map_parts(st, choose, lambda inner: inner)
                    inside = forget() if isinstance(st, s.For | s.While) else known
                    rewrite = functools.partial(self.rewrite, chosen=inside)
                    code.append(s.map_parts(st, lambda e: e, rewrite))
            known = forget()
        return tuple(code)

    def reset(self, variable: y.Variable) -> s.Statement:
        """Return the statement that makes the default the only possible value of a variable."""
        whole = x.Global(variable.name, variable.type)
        return self._store(whole, default(variable.type), adds=False)

    def _reads(self, *expressions: x.Expr) -> bool:
        return not self._facts.variables.isdisjoint(variables_in(expressions))

    def _depends(self, e: x.Expr) -> bool:
        return self._reads(e) or not self._derived.isdisjoint(x.free_names(e))

    def _make_name(self, of: t.Type) -> x.Local:
        return x.Local(own(f"possible{next(self._numbers)}"), of)

    def _split(self, st: s.Statement) -> s.Block:
        """Test a value after the pick, because its key may be what is picked."""
        if isinstance(st, s.Pick) and self._reads(st.where):
            return replace(st, where=x.TRUE), s.Require(st.where)
        return (st,)

    def _choose(
        self, e: x.Expr, bound: set[str], known: dict[x.Expr, x.Expr], code: list[s.Statement]
    ) -> x.Expr:
        """Replace reads by values that `code` picks. A key that is not known before the statement
        selects from a map of such values.
        """
        base, keys = split_place(e)
        if not (isinstance(base, x.Global) and base.name in self._facts.variables):
            return x.map_children(lambda part: self._choose(part, bound, known, code), e)
        keys = tuple(self._choose(key, bound, known, code) for key in keys)
        depth = 0
        for key in keys:
            is_early = bound.isdisjoint(x.free_names(key)) and total(key, {})
            if not is_early or look_up(base, keys[:depth]) in known:
                break
            depth += 1
        return look_up(self._pick(look_up(base, keys[:depth]), known, code), keys[depth:])

    def _pick(self, place: x.Expr, known: dict[x.Expr, x.Expr], code: list[s.Statement]) -> x.Expr:
        if place not in known:
            known[place] = name = self._make_name(of := place.type)
            if isinstance(of, t.Map):
                entries = (get(place, x.Lit(key, of.key)) for key in t.values(of.key))
                values = tuple(self._pick(entry, known, code) for entry in entries)
                code.append(s.Let(name.name, x.Make(of, values)))
            else:
                code.append(s.Pick(name.name, of, _find_values(place).value))
        return known[place]

    def _store(self, place: x.Expr, value: x.Expr, *, adds: bool) -> s.Statement:
        of = place.type
        if isinstance(of, t.Map):
            key = self._make_name(of.key)
            body = self._store(get(place, key), get(value, key), adds=adds)
            return s.For(key.name, key.type, x.whole(key.type), (body,))
        values, one = _find_values(place), x.Make(t.Set(of), (narrowed(value, of),))
        return s.Assign(values, apply(Op.UNION, values.value, one, type=one.type) if adds else one)


def _find_values(place: x.Expr) -> s.Place:
    base, keys = split_place(place)
    assert isinstance(base, x.Global)
    values = x.Global(name_values(base.name), make_set_type(base.type))
    return s.Place(values, tuple(map(s.Key, keys)))
