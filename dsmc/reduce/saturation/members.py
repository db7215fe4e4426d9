"""Turns variables of type `set<T>` into maps from `T` to `bool`, without changing the steps of a system.

As a record, an outbox with 8 possible members would have 256 possible values. As a map of *flags*, each
member is present, absent or possibly either. `job in box` becomes `box[job]`, and `box -= job` becomes
`box[job] := false`. Any other use rebuilds the set from all its flags.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Mapping
from typing import TypeVar

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import (
    split_place,
    variables_in,
)
from dsmc.ir.build import (
    apply,
    conj,
    get,
    narrowed,
)
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import fits
from dsmc.reduce.saturation.facts import look_up, split_store

Choice = TypeVar("Choice", y.Param, s.Pick)


def split_sets(system: y.System, names: Collection[str]) -> y.System:
    """Return the system in which each named `set<T>` is a `map<T, bool>`, with the same steps.

    Only the actions and `init` are rewritten, so nothing else may read these variables.
    """
    new_types = {name: _make_flag_type(system.variable(name).type) for name in names}
    variables = tuple(
        replace(variable, type=new_types.get(variable.name, variable.type))
        for variable in system.variables
    )

    splitter = _Splitter(new_types)
    actions = tuple(map(splitter.rewrite_action, system.actions))
    init = splitter.rewrite_block(system.init)
    return replace(system, variables=variables, init=init, actions=actions)


class _Splitter:
    """Rewrites code for the new types of the split variables."""

    def __init__(self, new_types: Mapping[str, t.Type]) -> None:
        self._new_types = new_types
        self._local_numbers = itertools.count()

    def rewrite_action(self, action: y.Action) -> y.Action:
        """Return an action that does the same, with maps of flags in place of the split sets."""
        params = tuple(map(self._choose_from_whole_type, action.params))
        head = replace(action, params=params, body=())
        new_head = y.map_action(head, self._rewrite_expr)
        return replace(new_head, body=self.rewrite_block(action.body))

    def rewrite_block(self, block: s.Block) -> s.Block:
        code: list[s.Statement] = []
        for statement in block:
            code += self._rewrite_statement(statement)
        return tuple(code)

    def _rewrite_statement(self, statement: s.Statement) -> s.Block:
        """Return code that does the same as a statement, with maps of flags in place of the split sets."""
        match statement:
            case s.Assign(place) if place.base.name in self._new_types:
                return self._rewrite_store(statement)
            case s.For(name, type_, members, body) if self._can_test_in_loop(statement):
                # `for m in box { ... }` becomes `for m in T { if box[m] { ... } }`.
                is_member = self._rewrite_expr(apply(Op.IN, x.Local(name, type_), members))
                iteration = s.If(is_member, self.rewrite_block(body))
                return (s.For(name, type_, x.whole(type_), (iteration,)),)
            case s.Pick():
                statement = self._choose_from_whole_type(statement)
        return (s.map_parts(statement, self._rewrite_expr, self.rewrite_block),)

    def _can_test_in_loop(self, loop: s.For) -> bool:
        """Return whether `for m in box` can become a loop over all values that tests the flag `box[m]`.

        The body must not change the set, since the original loop visits the members that it had at the
        start.
        """
        if not _has_flags_for(loop.domain, loop.type) or self._find_flags(loop.domain) is None:
            return False
        return variables_in([loop.domain]).isdisjoint(s.assigned(loop.body))

    def _choose_from_whole_type(self, choice: Choice) -> Choice:
        """Turn `pick m in box` into `pick m in T where m in box`, which reads only one flag."""
        is_split_set = self._find_flags(choice.domain) is not None
        if not (is_split_set and _has_flags_for(choice.domain, choice.type)):
            return choice
        is_member = apply(Op.IN, x.Local(choice.name, choice.type), choice.domain)
        return replace(choice, domain=x.whole(choice.type), where=conj(is_member, choice.where))

    def _rewrite_store(self, store: s.Assign) -> s.Block:
        """Translate an assignment to a set that is now a map of flags: `box += m` becomes `box[m] := true`.

        Any other assignment computes the whole new set, and then sets each flag.
        """
        keys, value = split_store(store)
        old_value = look_up(store.place.base, keys)

        # The keys and the value may read the flags, so they are evaluated before any flag changes.
        code: list[s.Statement] = []
        key_names = []
        for key in keys:
            name = self._make_local(key.type)
            code.append(s.Let(name.name, self._rewrite_expr(key)))
            key_names.append(name)
        flags = self._find_flags(look_up(store.place.base, key_names))
        assert flags is not None

        match value:
            # `box += member` and `box -= member` change a single flag.
            case x.Apply(Op.UNION | Op.MINUS as op, (operand, x.Make(_, (member,)))):
                if operand == old_value and _has_flags_for(old_value, member.type):
                    flag = _get_flag(flags, self._rewrite_expr(member))
                    is_added = x.Lit(op is Op.UNION, t.BOOL)
                    return (*code, self._set_flags(flag, is_added))

        new_value = self._make_local(old_value.type)
        code.append(s.Let(new_value.name, narrowed(self._rewrite_expr(value), old_value.type)))
        return (*code, self._set_flags(flags, new_value))

    def _set_flags(self, flags: x.Expr, value: x.Expr) -> s.Statement:
        """Return code that stores one Boolean, a set or a map of sets in Boolean flags.

        For a set, that is `for m in T { flags[m] := m in value }`.
        """
        if not isinstance(flags.type, t.Map):
            variable, keys = split_place(flags)
            assert isinstance(variable, x.Global)
            return s.Assign(s.Place(variable, tuple(map(s.Key, keys))), value)

        key = self._make_local(flags.type.key)
        value_at_key = (
            get(value, key) if isinstance(value.type, t.Map) else apply(Op.IN, key, value)
        )
        set_at_key = self._set_flags(get(flags, key), value_at_key)
        return s.For(key.name, key.type, x.whole(key.type), (set_at_key,))

    def _rewrite_expr(self, expr: x.Expr) -> x.Expr:
        """Return an expression with the same type and value, which reads flags in place of split sets."""
        match expr:
            case x.Apply(Op.IN, (member, members)) if _has_flags_for(members, member.type):
                flags = self._find_flags(members)
                if flags is not None:
                    return _get_flag(flags, self._rewrite_expr(member))

        flags = self._find_flags(expr)
        if flags is not None:
            return self._rebuild(flags, expr.type)
        return x.map_children(self._rewrite_expr, expr)

    def _find_flags(self, expr: x.Expr) -> x.Expr | None:
        """Return `variable[keys]` as a map of flags, or None if it is no part of a set that is split."""
        base, keys = split_place(expr)
        if not (isinstance(base, x.Global) and base.name in self._new_types):
            return None
        variable = x.Global(base.name, self._new_types[base.name])
        return look_up(variable, map(self._rewrite_expr, keys))

    def _rebuild(self, flags: x.Expr, old_type: t.Type) -> x.Expr:
        """Return `{m for m in T if flags[m]}`, the set that some flags stand for, or a map of such sets."""
        assert isinstance(flags.type, t.Map)
        key = self._make_local(flags.type.key)
        each_key = x.Binder(key.name, key.type, x.whole(key.type), x.TRUE)
        if isinstance(old_type, t.Map):
            entry = self._rebuild(get(flags, key), old_type.value)
            return x.Fold(x.Quantifier.MAP, (each_key,), entry, old_type)

        each_member = replace(each_key, where=get(flags, key))
        return x.Fold(x.Quantifier.SET, (each_member,), key, old_type)

    def _make_local(self, type_: t.Type) -> x.Local:
        return x.Local(own(f"member{next(self._local_numbers)}"), type_)


def _make_flag_type(type_: t.Type) -> t.Type:
    """Return the type with `map<T, bool>` in place of the `set<T>` under its keys."""
    if isinstance(type_, t.Map):
        return t.Map(type_.key, _make_flag_type(type_.value))
    assert isinstance(type_, t.Set)
    return t.Map(type_.of, t.BOOL)


def _get_flag(flags: x.Expr, member: x.Expr) -> x.Expr:
    assert isinstance(flags.type, t.Map)
    return get(flags, narrowed(member, flags.type.key))


def _has_flags_for(members: x.Expr, member_type: t.Type) -> bool:
    """Return whether a set could hold every value of a type, so that looking up its flag cannot fail."""
    return isinstance(members.type, t.Set) and fits(member_type, members.type.of)
