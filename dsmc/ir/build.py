"""Constructors of expressions, statements and variables, for lowering passes and reductions."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Action, Param, Purpose, Start, Storage, Variable
from dsmc.ir.types import Type


def apply(op: Op, *args: x.Expr, type: Type = t.BOOL) -> x.Expr:
    """An operator applied."""
    return x.Apply(op, args, type)


def conj(*parts: x.Expr) -> x.Expr:
    """All of the conditions."""
    return x.conjunction([c for part in parts for c in x.conjuncts(part)])


def disj(*parts: x.Expr) -> x.Expr:
    """At least one of the conditions; false if there are none."""
    return functools.reduce(lambda left, right: apply(Op.OR, left, right), parts or (x.FALSE,))


def exists(name: x.Local, domain: x.Expr, body: x.Expr) -> x.Expr:
    """`exists name in domain: body`"""
    binder = x.Binder(name.name, name.type, domain, x.TRUE)
    return x.Fold(x.Quantifier.EXISTS, (binder,), body, t.BOOL)


def lit(value: object, type: Type) -> x.Lit:
    """A constant."""
    return x.Lit(value, type)


def default(type: Type) -> x.Lit:
    """The value that a variable of the type has if it was given no other."""
    return x.Lit(t.default(type), type)


def me(role: t.Role) -> x.Local:
    """The node that acts."""
    return x.Local(SELF, role)


def get(entries: x.Expr, key: x.Expr) -> x.Expr:
    """`entries[key]`"""
    assert isinstance(entries.type, t.Map)
    return apply(Op.GET, entries, key, type=entries.type.value)


def read(variable: Variable, *keys: x.Expr) -> x.Expr:
    """What a variable holds (at keys)."""
    whole: x.Expr = x.Global(variable.name, variable.type)
    return functools.reduce(get, keys, whole)


def locate(variable: Variable, *keys: x.Expr) -> s.Place:
    """Return the place of a variable, or of its entry for some keys."""
    return s.Place(x.Global(variable.name, variable.type), tuple(map(s.Key, keys)))


def assign(variable: Variable, value: x.Expr, *keys: x.Expr) -> s.Statement:
    """`variable[key]… := value`"""
    return s.Assign(locate(variable, *keys), value)


def internal(
    name: str,
    type: Type,
    start: x.Expr | None = None,
    purpose: Purpose = Purpose.AUXILIARY,
    subject: str = "",
) -> Variable:
    """Return a generated variable that belongs to no node."""
    return Variable(name, type, Storage.INTERNAL, Start(start), None, "", purpose, subject)


def of_role(
    name: str, role: t.Role, type: Type, storage: Storage, start: x.Expr | None = None
) -> Variable:
    """A variable that each node of a role has."""
    return Variable(name, t.Map(role, type), storage, Start(start, None, SELF), owner=role)


def status_of(role: t.Role, word: str, start: x.Expr = x.FALSE) -> Variable:
    """Return the flag `R.word`, which each node of a role has."""
    flag = of_role(f"{role.name}.{own(word)}", role, t.BOOL, Storage.INTERNAL, start)
    return replace(flag, purpose=Purpose.STATUS, subject=word)


def up_of(role: t.Role) -> Variable:
    """`R.up`: which nodes are running?"""
    return status_of(role, "up", x.TRUE)


def narrowed(node: x.Expr, to: Type) -> x.Expr:
    """A node as a value of another type of nodes."""
    return node if node.type == to else x.Convert(node, to)


def compare(field: x.Expr, value: x.Expr) -> x.Expr:
    """Does a field equal the value in a pattern, whose type may be wider?"""
    is_plain = field.type == value.type or isinstance(field.type, t.Int)
    return x.equal(field if is_plain else x.Convert(field, value.type), value)


def is_node_of(node: x.Expr, role: Type) -> x.Expr:
    """Is the node one of the role's?"""
    if node.type == role:
        return x.TRUE
    nodes = x.Convert(x.whole(role), t.Set(node.type))
    return apply(Op.IN, node, nodes)


def any_of(parts: Iterable[x.Expr]) -> x.Expr:
    """The disjunction; false if there are no parts."""
    return simplify(disj(x.FALSE, *parts))


def implies(premise: x.Expr, conclusion: x.Expr) -> x.Expr:
    """The conclusion is evaluated only where the premise holds."""
    return apply(Op.OR, x.negation(premise), conclusion)


def defined(*values: x.Expr) -> x.Expr:
    """True, unless evaluating one of the values is a range error."""
    return conj(*(x.equal(value, value) for value in values))


def quantify(quantifier: x.Quantifier, params: Iterable[Param], body: x.Expr) -> x.Expr:
    """`forall` or `exists` over parameters, of which there may be none."""
    binders = tuple(x.Binder(p.name, p.type, p.domain, p.where) for p in params)
    return x.Fold(quantifier, binders, body, t.BOOL) if binders else body


def ranging(local: x.Local) -> Param:
    """A parameter that takes every value of its type."""
    return Param(local.name, local.type, x.whole(local.type))


def picks(params: Iterable[Param]) -> s.Block:
    """The statements that choose the parameters."""
    return tuple(s.Pick(p.name, p.type, p.domain, p.where) for p in params)


def build_head(action: Action) -> s.Block:
    """Return the statements that choose an action's parameters, bind its names and test its guard."""
    names = (s.Let(name, value) for name, value in action.names)
    return (*picks(action.params), *names, s.Require(action.guard))


def replace_part(whole: x.Expr, path: Sequence[s.Step], part: x.Expr) -> x.Expr:
    """The value of `whole` after an assignment to the part at the end of a path."""
    if not path:
        return part
    step, *rest = path
    if isinstance(step, s.Key):
        entry = replace_part(get(whole, step.key), rest, part)
        return apply(Op.PUT, whole, step.key, entry, type=whole.type)
    fields = list(fields_of(whole, step.case))
    fields[step.index] = replace_part(fields[step.index], rest, part)
    return x.Make(whole.type, tuple(fields), step.case)


def fields_of(value: x.Expr, case: int = 0) -> tuple[x.Expr, ...]:
    """The fields of a tuple or record, or of one case of a message or an option."""
    if isinstance(value, x.Make):
        return value.args
    assert isinstance(value.type, t.VARIANTS)
    types = t.field_types(value.type, case)
    return tuple(simplify(x.Field(value, case, n, of)) for n, of in enumerate(types))
