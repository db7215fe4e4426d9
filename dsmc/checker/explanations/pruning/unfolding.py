"""Lowers a program so that no copy of some comparisons is folded away.

Lowering inlines `book(9000)`, and turns that copy of `if cents > 5000` into its first branch. A search then
sees only the other calls, and could conclude that the condition is never true. Here the condition becomes
the argument of the function `DECIDE`, which returns it, and which lowering never evaluates.

A thread may then take a step for a test that took none, so the system may have further states.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Container
from typing import Any, cast

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.checker.explanations.pruning.sites import is_connective
from dsmc.frontend.lower import lower
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import DECIDE
from dsmc.ir.protocol import Program
from dsmc.ir.system import System

_COMPOUND = (
    x.Apply,
    x.Make,
    x.Field,
    x.IsCase,
    x.Cond,
    x.Let,
    x.Fold,
    x.Call,
    x.Convert,
    x.Observe,
)
_IDENTITY = x.Function(DECIDE, (("value", t.BOOL),), t.BOOL, x.Local("value", t.BOOL))


def lower_unfolded(program: Program, places: Container[Span]) -> System:
    """Lower a program so that constant folding keeps every copy of the comparisons at some places.

    Each becomes the argument of an identity function that lowering never evaluates. Raises `Mistakes`.
    """

    def protect(e: x.Expr) -> x.Expr:
        e = x.map_children(protect, e)
        if e.span not in places:
            return e
        if e.type == t.BOOL and not is_connective(e):
            return _hide(e)
        if isinstance(e, x.Convert) and isinstance(e.type, t.Int):  # a range check
            return replace(e, of=x.Cond(_hide(x.TRUE), e.of, e.of, e.of.type))
        return e

    # An abstract spec is a program of its own, whose functions lack `DECIDE`.
    protected = _map_expressions(replace(program, abstractions=()), protect)
    functions = (*protected.functions, _IDENTITY)
    return lower(replace(protected, functions=functions, abstractions=program.abstractions))


def has_same_code(unfolded: System, folded: System) -> bool:
    """Return whether two systems differ only in the calls of `DECIDE`, so that no copy was folded."""

    def reveal(e: x.Expr) -> x.Expr:
        e = x.map_children(reveal, e)
        return e.args[0] if isinstance(e, x.Call) and e.function == DECIDE else e

    functions = tuple(function for function in unfolded.functions if function.name != DECIDE)
    code = (functions, unfolded.init, unfolded.actions, unfolded.properties, unfolded.within)
    expected = (folded.functions, folded.init, folded.actions, folded.properties, folded.within)
    return bool(_map_expressions(code, reveal) == expected)


def _hide(condition: x.Expr) -> x.Expr:
    """Wrap a condition in a call of the identity function, which hides it from constant folding."""
    return x.Call(DECIDE, (condition,), t.BOOL).at(condition.span)


def _map_expressions(part: Any, change: Callable[[x.Expr], x.Expr]) -> Any:
    """Change the outermost compound expressions in any part of a program. Unchanged parts are not copied."""
    if isinstance(part, _COMPOUND):
        return change(part)
    if type(part) is tuple:
        items = tuple(_map_expressions(item, change) for item in part)
        return part if all(map(operator.is_, items, part)) else items
    if not isinstance(part, Frozen):
        return part

    old = tuple(getattr(part, name) for name in part._fields)
    new = _map_expressions(old, change)
    if new is old:
        return part
    fields = dict(zip(part._fields, new, strict=True))
    return replace(cast("Any", part), **fields)
