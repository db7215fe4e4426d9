"""Rewrites an expression as a function of one of its parts, with the rest as further arguments.

Example: with the part `log[self]`, the expression `log[self] + [Entry(term[self], command)]` becomes the
function `value + argument`, whose argument is `[Entry(term[self], command)]`. A step can then append to the
log without reading it.

The part and the arguments are evaluated before the function. That changes nothing, provided that each of
them either cannot fail, or would have been evaluated in any case.
"""

from __future__ import annotations

from typing import NamedTuple

from dsmc.ir import expr as x
from dsmc.ir.names import own
from dsmc.ir.ops import OPS, Op
from dsmc.ir.total import Functions, total

#: These sets are never built as values, since a loop goes through them directly.
_DOMAINS = (Op.ALL, Op.RANGE, Op.SUBSETS)


class Separated(NamedTuple):
    """A function that reads no state. Its first parameter is the part, and `arguments` gives the rest."""

    parameters: tuple[x.Local, ...]
    body: x.Expr
    arguments: tuple[x.Expr, ...]


class _InseparableError(Exception):
    """The function would have to read the state, or something that may fail would be evaluated too early."""


def separate(
    whole: x.Expr, part: x.Expr, functions: Functions, *, is_evaluated: bool = True
) -> Separated | None:
    """Return an expression as a function of a part, if that is possible.

    `is_evaluated` says whether the original code evaluates the whole wherever the function is called.
    """
    separator = _Separator(part, functions)
    try:
        body = separator.rewrite(whole, frozenset(), is_evaluated=is_evaluated)
    except _InseparableError:
        return None
    parameters = (separator.value, *separator.parameters.values())
    return Separated(parameters, body, tuple(separator.parameters))


class _Separator:
    def __init__(self, part: x.Expr, functions: Functions) -> None:
        self._part = part
        self._functions = functions
        self._is_part_safe = total(part, functions)
        self.value = x.Local(own("slot value"), part.type)
        #: The parameter for each argument.
        self.parameters: dict[x.Expr, x.Local] = {}

    def rewrite(self, e: x.Expr, bound: frozenset[str], *, is_evaluated: bool) -> x.Expr:
        """Return `e` in terms of the parameters. The whole expression binds the names `bound` around it."""
        if isinstance(e, x.Lit):
            return e
        is_closed = x.find_usage(e).free.isdisjoint(bound)
        if is_closed and e == self._part:
            self._is_part_safe |= is_evaluated
            if not self._is_part_safe:
                raise _InseparableError
            return self.value

        if is_closed and self._can_be_argument(e) and (is_evaluated or total(e, self._functions)):
            parameter = x.Local(own(f"argument {len(self.parameters)}"), e.type)
            return self.parameters.setdefault(e, parameter)
        if isinstance(e, x.Global):
            raise _InseparableError
        return self._rewrite_children(e, bound, is_evaluated=is_evaluated)

    def _can_be_argument(self, e: x.Expr) -> bool:
        is_domain = isinstance(e, x.Apply) and e.op in _DOMAINS
        return not is_domain and self._part not in x.walk(e)

    def _rewrite_children(self, e: x.Expr, bound: frozenset[str], *, is_evaluated: bool) -> x.Expr:
        """Only the first child of a quantifier, a conditional or a lazy operator is always evaluated."""
        is_lazy = isinstance(e, x.Cond | x.Fold) or (isinstance(e, x.Apply) and OPS[e.op].lazy)
        inner = bound
        if isinstance(e, x.Let):
            inner = bound | {e.name}
        elif isinstance(e, x.Fold):
            inner = bound.union(binder.name for binder in e.binders)
        if not x.find_usage(e).free.isdisjoint(inner - bound):
            raise _InseparableError  # one name has two meanings in it

        rewritten = []
        for position, child in enumerate(x.children(e)):
            is_child_evaluated = is_evaluated and not (is_lazy and position)
            rewritten.append(self.rewrite(child, inner, is_evaluated=is_child_evaluated))
        remaining = iter(rewritten)
        return x.map_children(lambda _: next(remaining), e)
