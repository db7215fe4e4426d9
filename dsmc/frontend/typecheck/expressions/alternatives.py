"""What patterns with `|` have in common: their expansion into plain patterns, and the names they bind.

`(a | b, x)` means `(a, x)` or else `(b, x)`. Each plain pattern is checked by itself, and the results
are merged into one condition and one value for each name.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import islice
from typing import NamedTuple, TypeVar

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.elsewhere import INSTEAD_OF_BAR
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, convert
from dsmc.frontend.typecheck.expansion.markers import CaseName
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op

#: The most plain patterns that one pattern may stand for.
MAX_COMBINATIONS = 1024

_T = TypeVar("_T")


class Binding(NamedTuple):
    """A name in a pattern, and the part of the value that it stands for."""

    name: ast.Ident
    value: x.Expr


class Match(NamedTuple):
    """When a value fits a pattern, and what the pattern then binds."""

    condition: x.Expr
    bindings: dict[str, Binding]


def limit(scope: Scope, combinations: Iterable[_T], span: Span) -> list[_T]:
    """Return the combinations of a pattern's alternatives. If there are too many, report it and keep one."""
    listed = list(islice(combinations, MAX_COMBINATIONS + 1))
    if len(listed) <= MAX_COMBINATIONS:
        return listed
    message = f"the alternatives of this pattern have more than {MAX_COMBINATIONS:,} combinations"
    scope.problems.add("D419", span, message, help="bind a part to a name, and test it with `in`")
    return listed[:1]


def merge(scope: Scope, matches: Sequence[Match]) -> Match:
    """Return the match that takes its names from the first of several that fits."""
    names = dict.fromkeys(name for match in matches for name in match.bindings)
    bindings = {name: _merge_name(scope, name, matches) for name in names}
    return Match(join([match.condition for match in matches]), bindings)


def number(name: str, matches: Sequence[Match]) -> tuple[s.Let, list[Match]]:
    """Return a `let` of the position of the first match that fits, and the matches in terms of it."""
    position = x.Local(name, t.Int(0, len(matches) - 1))
    literals = [x.Lit(n, position.type) for n in range(len(matches))]
    value: x.Expr = literals[-1]
    for index in reversed(range(len(matches) - 1)):
        value = x.Cond(matches[index].condition, literals[index], value, position.type)
    numbered = [
        Match(x.equal(position, literal), match.bindings)
        for match, literal in zip(matches, literals, strict=True)
    ]
    return s.Let(name, value), numbered


def join(conditions: Sequence[x.Expr]) -> x.Expr:
    """Return the disjunction as a balanced tree, so that a long one is not deep."""
    if len(conditions) == 1:
        return conditions[0]
    half = (len(conditions) + 1) // 2
    return x.Apply(Op.OR, (join(conditions[:half]), join(conditions[half:])), t.BOOL)


def _merge_name(scope: Scope, name: str, matches: Sequence[Match]) -> Binding:
    """Bind a name to its value in the first match that fits. All must bind it, with a common type."""
    bindings = [match.bindings[name] for match in matches if name in match.bindings]
    first = bindings[0].name
    values = [binding.value for binding in bindings]

    if isinstance(first, CaseName):
        return Binding(first, POISON)  # it has been reported
    if len(bindings) < len(matches):
        help = _suggest_case(name, values[0].type) or "bind it in each alternative, or write `_`"
        message = f"`{first.span.text}` is bound in only some alternatives"
        scope.problems.add("D327", first.span, message, help=help)
        return Binding(first, POISON)
    of = expressions.common_type(scope, None, [value.type for value in values])
    if of is None:
        shown = " and ".join(dict.fromkeys(f"`{t.show(value.type)}`" for value in values))
        message = f"the alternatives bind `{first.span.text}` to different types: {shown}"
        scope.problems.add("D327", first.span, message, help="write a separate pattern for each")
        return Binding(first, POISON)

    *earlier, result = (convert(scope, value, of, first.span) for value in values)
    for match, value in reversed(list(zip(matches, earlier, strict=False))):
        if value != result:
            result = x.Cond(match.condition, value, result, of)
    return Binding(first, result)


def _suggest_case(name: str, of: t.Type) -> str:
    """Return the hint for a name that binds, if it seems meant as a case of its type."""
    if isinstance(of, t.Enum):
        return did_you_mean(name, of.members)
    return did_you_mean(name, [kind.name for kind in of.kinds] if isinstance(of, t.Message) else ())


def report_misplaced(scope: Scope, e: ast.Alternatives) -> x.Expr:
    """Report a `|` in an expression that is no pattern."""
    scope.problems.add("D109", e.span, "`|` is allowed only in patterns", help=INSTEAD_OF_BAR)
    return POISON
