"""Matching one message against several patterns.

Example: a step has received a `Vote`, and must know whether `on Vote(1, v) when v > 0` accepts it. It
binds every field with a `wildcard`, and the other pattern becomes a condition on those names. That
condition tests the case of a field before it reads a nested part, so a mismatch is false and no range
error.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import compare, conj
from dsmc.ir.names import own
from dsmc.ir.protocol import MessageDecl
from dsmc.ir.selections import has_cases, select_part
from dsmc.ir.total import facts_of, total


def bind_all(pattern: s.Pattern, decl: MessageDecl) -> s.Pattern:
    """The same pattern with a local name for every field."""
    fields = zip(pattern.bound, decl.kind.fields, strict=False)
    bound = tuple(given or (own(f"field.{name}"), of) for given, (name, of) in fields)
    return replace(pattern, bound=(*bound, *pattern.bound[len(bound) :]))


def wildcard(decl: MessageDecl) -> s.Pattern:
    """A pattern that matches every message of a kind and binds every field."""
    blank = (None,) * len(decl.kind.fields)
    return bind_all(s.Pattern(decl.kind.name, blank, blank, own("sender"), decl.sender), decl)


def list_parts(pattern: s.Pattern, fields: tuple[x.Expr, ...]) -> tuple[x.Expr, ...]:
    """Return what the pattern binds or compares: the fields of a message, and then the nested parts."""
    return *fields, *(select_part(fields[part.field], part.path) for part in pattern.nested)


def has_parts(pattern: s.Pattern, fields: tuple[x.Expr, ...]) -> x.Expr:
    """Whether the fields have the pattern's nested parts. It must be tested before one is read."""
    return has_cases((fields[part.field], part.path) for part in pattern.nested)


def _list_fields(message: s.Pattern) -> tuple[x.Expr, ...]:
    fields = message.bound[: len(message.bound) - len(message.nested)]
    return tuple(x.Local(*field) for field in fields if field)


def rebind(e: x.Expr, pattern: s.Pattern, message: s.Pattern) -> x.Expr:
    """Rewrite `e` from the names of `pattern` to those of `message`, which binds every field."""
    pairs = zip(pattern.bound, list_parts(pattern, _list_fields(message)), strict=True)
    names = {old[0]: new for old, new in pairs if old}
    return x.substitute(e, {**names, pattern.sender: x.Local(message.sender, message.sender_type)})


def accepts(pattern: s.Pattern, message: s.Pattern, guard: x.Expr = x.TRUE) -> x.Expr:
    """Whether `pattern` and its guard accept the message that `message` has bound."""
    fields = _list_fields(message)
    pairs = zip(pattern.equal, list_parts(pattern, fields), strict=True)
    equal = (compare(part, rebind(value, pattern, message)) for value, part in pairs if value)
    others = (rebind(test, pattern, message) for test in pattern.tests)
    tests = conj(rebind(pattern.senders, pattern, message), *equal, *others)
    guard = rebind(guard, pattern, message)
    cases = has_parts(pattern, fields)
    if total(tests, {}, facts_of(cases, True)):
        return conj(cases, tests, guard)
    return conj(cases, protect([tests], guard, cases))


def protect(tests: list[x.Expr], guard: x.Expr, known: x.Expr = x.TRUE) -> x.Expr:
    """Join a pattern's tests with its guard, whose total parts come first: `M(v?) when v != none`.

    The result is evaluated only where `known` is true.
    """
    parts = x.conjuncts(guard)
    facts = facts_of(known, True)
    cannot_fail = [part for part in parts if total(part, {}, facts)]
    may_fail = [part for part in parts if part not in cannot_fail]
    return conj(*cannot_fail, *tests, *may_fail)
