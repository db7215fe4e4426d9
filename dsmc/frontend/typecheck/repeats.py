"""Reports a field, a parameter or a key that one list gives twice.

Example: `span with { low: 3, low: 0 }` was probably meant to set `high`. Keeping either value would check
another design than the one that its author has in mind.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from dsmc.base.source import Span
from dsmc.frontend.conditions import fold_constant
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.conversion import poisoned
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x


def report_repeat(scope: Scope, name: str, span: Span) -> None:
    """Report the second place at which a field or a parameter is given."""
    scope.problems.add("D202", span, f"`{name}` is given more than once")


def check_names(scope: Scope, given: Sequence[tuple[str, Span]]) -> None:
    """Report each name that occurs earlier in a list of names and their places."""
    seen = set()
    for name, span in given:
        if name in seen:
            report_repeat(scope, name, span)
        seen.add(name)


def check_keys(scope: Scope, entries: Sequence[ast.Entry], keys: Sequence[x.Expr]) -> None:
    """Report each of the checked `keys` that equals an earlier one in every state.

    Keys that only happen to be equal are no error, as in the swap `m with [i: m[j], j: m[i]]`.
    """
    seen = set()
    for entry, key in zip(entries, keys, strict=True):
        if poisoned(key):
            continue
        identity = _identify(scope, key)
        if identity in seen:
            scope.problems.add("D202", entry.key.span, "duplicate key")
        seen.add(identity)


def _identify(scope: Scope, key: x.Expr) -> Hashable:
    """Return the value of a constant key, and any other key as it is."""
    constant = fold_constant(key, scope.functions, {})
    return key if constant is None else constant.value
