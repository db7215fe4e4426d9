"""Matching one message against several patterns."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import compare, conj
from dsmc.ir.names import own
from dsmc.ir.protocol import MessageDecl
from dsmc.ir.simplify import certain


def bind_all(pattern: s.Pattern, decl: MessageDecl) -> s.Pattern:
    """The same pattern with a local name for every field."""
    fields = zip(pattern.bound, decl.kind.fields, strict=True)
    bound = tuple(given or (own(f"field.{name}"), of) for given, (name, of) in fields)
    return replace(pattern, bound=bound)


def wildcard(decl: MessageDecl) -> s.Pattern:
    """A pattern that matches every message of a kind and binds every field."""
    blank = (None,) * len(decl.kind.fields)
    return bind_all(s.Pattern(decl.kind.name, blank, blank, own("sender"), decl.sender), decl)


def rebind(e: x.Expr, pattern: s.Pattern, message: s.Pattern) -> x.Expr:
    """Rewrite `e` from the names of `pattern` to those of `message`, which binds every field."""
    pairs = zip(pattern.bound, message.bound, strict=True)
    names = {old[0]: x.Local(*new) for old, new in pairs if old and new}
    return x.substitute(e, {**names, pattern.sender: x.Local(message.sender, message.sender_type)})


def accepts(pattern: s.Pattern, message: s.Pattern, guard: x.Expr = x.TRUE) -> x.Expr:
    """Whether `pattern` and its guard accept the message that `message` has bound."""
    pairs = zip(pattern.equal, message.bound, strict=True)
    equal = (compare(x.Local(*field), value) for value, field in pairs if value and field)
    tests = conj(pattern.senders, *equal)
    both = conj(tests, guard) if certain(tests) else protect([tests], guard)
    return rebind(both, pattern, message)


def protect(tests: list[x.Expr], guard: x.Expr) -> x.Expr:
    """Join a pattern's tests with its guard, whose total parts come first: `M(v?) when v != none`."""
    parts = x.conjuncts(guard)
    sure = [part for part in parts if certain(part)]
    return conj(*sure, *tests, *(part for part in parts if part not in sure))
