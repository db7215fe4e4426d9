"""Turns sets into maps to `bool`, so that each member of a record has its own possible values."""

from __future__ import annotations

import itertools
from collections.abc import Collection
from typing import TypeVar

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import apply, conj, get, narrowed
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import fits
from dsmc.reduce.saturation.facts import look_up, split_place, split_store

Choice = TypeVar("Choice", y.Param, s.Pick)


def split_sets(system: y.System, names: Collection[str]) -> y.System:
    """Return a system with the same steps. Only its actions and `init` may read the named variables."""
    types = {name: _split_type(system.variable(name).type) for name in names}
    numbers = itertools.count()

    def make_key(of: t.Type) -> x.Local:
        return x.Local(own(f"member{next(numbers)}"), of)

    def find(e: x.Expr) -> x.Expr | None:
        """Return the place that stands for a set, or for a map of sets."""
        base, keys = split_place(e)
        if isinstance(base, x.Global) and base.name in types:
            return look_up(x.Global(base.name, types[base.name]), map(read, keys))
        return None

    def join(place: x.Expr, of: t.Type) -> x.Expr:
        assert isinstance(place.type, t.Map)
        key = make_key(place.type.key)
        each = x.Binder(key.name, key.type, x.whole(key.type), x.TRUE)
        if isinstance(of, t.Map):
            return x.Fold(x.Quantifier.MAP, (each,), join(get(place, key), of.value), of)
        return x.Fold(x.Quantifier.SET, (replace(each, where=get(place, key)),), key, of)

    def read(e: x.Expr) -> x.Expr:
        match e:
            case x.Apply(Op.IN, (member, some)) if _fits(member, some) and (place := find(some)):
                return _get_entry(place, read(member))
        return join(place, e.type) if (place := find(e)) else x.map_children(read, e)

    def store(place: x.Expr, value: x.Expr) -> s.Statement:
        base, keys = split_place(place)
        assert isinstance(base, x.Global)
        if not isinstance(place.type, t.Map):
            return s.Assign(s.Place(base, tuple(map(s.Key, keys))), value)
        key = make_key(place.type.key)
        entry = get(value, key) if isinstance(value.type, t.Map) else apply(Op.IN, key, value)
        return s.For(key.name, key.type, x.whole(key.type), (store(get(place, key), entry),))

    def write(st: s.Assign) -> s.Block:
        keys, value = split_store(st)
        old = look_up(st.place.base, keys)
        named = [s.Let(make_key(key.type).name, read(key)) for key in keys]
        place = find(look_up(st.place.base, (x.Local(n.name, n.value.type) for n in named)))
        assert place is not None
        match value:
            case x.Apply(Op.UNION | Op.MINUS as op, (some, x.Make(_, (member,)))):
                if some == old and _fits(member, old):
                    is_added = x.Lit(op is Op.UNION, t.BOOL)
                    return *named, store(_get_entry(place, read(member)), is_added)
        new = make_key(old.type)
        return *named, s.Let(new.name, narrowed(read(value), old.type)), store(place, new)

    def rewrite(block: s.Block) -> s.Block:
        return tuple(made for st in block for made in rewrite_statement(st))

    def rewrite_statement(st: s.Statement) -> s.Block:
        match st:
            case s.Assign(place) if place.base.name in types:
                return write(st)
            case s.For(name, of, some, body) if _fits(member := x.Local(name, of), some):
                if find(some) and variables_in([some]).isdisjoint(s.assigned(body)):
                    test = s.If(read(apply(Op.IN, member, some)), rewrite(body))
                    return (s.For(name, of, x.whole(of), (test,)),)
        return (s.map_parts(widen(st) if isinstance(st, s.Pick) else st, read, rewrite),)

    def widen(param: Choice) -> Choice:
        member = x.Local(param.name, param.type)
        if not (find(param.domain) and _fits(member, param.domain)):
            return param
        is_member = apply(Op.IN, member, param.domain)
        return replace(param, domain=x.whole(param.type), where=conj(is_member, param.where))

    def rewrite_action(action: y.Action) -> y.Action:
        head = replace(action, params=tuple(map(widen, action.params)), body=())
        return replace(y.map_action(head, read), body=rewrite(action.body))

    variables = (replace(v, type=types.get(v.name, v.type)) for v in system.variables)
    actions = tuple(map(rewrite_action, system.actions))
    return replace(system, variables=tuple(variables), init=rewrite(system.init), actions=actions)


def _split_type(of: t.Type) -> t.Type:
    if isinstance(of, t.Map):
        return t.Map(of.key, _split_type(of.value))
    assert isinstance(of, t.Set)
    return t.Map(of.of, t.BOOL)


def _get_entry(place: x.Expr, member: x.Expr) -> x.Expr:
    assert isinstance(place.type, t.Map)
    return get(place, narrowed(member, place.type.key))


def _fits(member: x.Expr, some: x.Expr) -> bool:
    return isinstance(some.type, t.Set) and fits(member.type, some.type.of)
