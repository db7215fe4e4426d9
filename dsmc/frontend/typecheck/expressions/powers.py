"""Expands `**`, `<<` and `>>` into products, quotients and tables, which every engine supports.

A power with a variable exponent is a lookup in the map from each exponent to its power. The outermost
node of an expansion has the span of the whole expression, and the operands keep theirs.
"""

from __future__ import annotations

from functools import reduce

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, poisoned
from dsmc.frontend.typecheck.expressions import operators
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import Form, Op, RangeError
from dsmc.ir.signatures import MAX_RESULT_BITS, join_all


def infer(scope: Scope, e: ast.Binary, env: Env) -> x.Expr:
    """Return a power or a shift."""
    return _expand(scope, e, *_infer_operands(scope, e, env))


def negate(scope: Scope, e: ast.Negative, power: ast.Binary, env: Env) -> x.Expr:
    """Return `-(a ** n)`. Warn if it lacks the parentheses and may differ from `(-a) ** n`."""
    base, exponent = _infer_operands(scope, power, env)
    is_odd = isinstance(exponent, x.Lit) and isinstance(exponent.value, int) and exponent.value % 2
    has_parentheses = e.span.end != power.span.end
    if not (has_parentheses or is_odd):
        message = f"`{e.span.text}` means `-({power.span.text})`"
        help = "put parentheses around the power, or around the base with its sign"
        scope.ambiguities.append(Diagnostic("D833", message, e.span, help=help))
    value = _expand(scope, power, base, exponent)
    return operators.apply(scope, (Form.PREFIX, "-"), [value], e.span)


def _infer_operands(scope: Scope, e: ast.Binary, env: Env) -> tuple[x.Expr, x.Expr]:
    """Check that both operands are numbers, and return them with their constants evaluated."""
    left = expressions.infer(scope, e.left, env)
    right = expressions.infer(scope, e.right, env)
    if poisoned(left) or poisoned(right):
        return POISON, POISON
    if not (isinstance(left.type, t.Int) and isinstance(right.type, t.Int)):
        shown = f"`{t.show(left.type)}` and `{t.show(right.type)}`"
        help = "both operands must be numbers"
        scope.problems.add("D307", e.span, f"`{e.op}` cannot be applied to {shown}", help=help)
        return POISON, POISON
    return _fold(scope, left, env), _fold(scope, right, env)


def _fold(scope: Scope, e: x.Expr, env: Env) -> x.Expr:
    """Return arithmetic on constants as a literal. Its type alone may allow a much larger power."""
    may_vary = (isinstance(part, x.Local | x.Global | x.Call | x.Fold) for part in x.walk(e))
    if not env.is_fixed and any(may_vary):
        return e
    try:
        return x.number(evaluate(e, World(scope.functions))).at(e.span)
    except RangeError:
        return e


def _expand(scope: Scope, e: ast.Binary, left: x.Expr, right: x.Expr) -> x.Expr:
    """Return `left ** right`, or a shift as `left * 2 ** right` or `left div 2 ** right`."""
    if not (isinstance(left.type, t.Int) and isinstance(right.type, t.Int)):
        return POISON
    is_signed = isinstance(e.right, ast.Negative) and isinstance(e.right.value, ast.Number)
    if is_signed and right.type.low < 0:  # a negative constant may be in code that never runs
        message = f"the {_name_right_operand(e)} of `{e.op}` cannot be negative"
        help = "divide with `div`" if e.op == "**" else "shift in the other direction"
        scope.problems.add("D326", e.right.span, message, help=help)
        return POISON
    if e.op == "**":
        return _raise(scope, e, left, right, e.span)

    bits = _find_magnitude(left).bit_length()
    if e.op == ">>" and right.type.high > bits:
        # Every larger count shifts out all bits too.
        capped = operators.apply(scope, (Form.FUNCTION, "min"), [right, x.number(bits)], NOWHERE)
        right = x.number(bits) if isinstance(right, x.Lit) else capped
    factor = _raise(scope, e, x.number(2), right, NOWHERE)
    sign = "*" if e.op == "<<" else "div"
    return operators.apply(scope, (Form.INFIX, sign), [left, factor], e.span)


def _raise(scope: Scope, e: ast.Binary, base: x.Expr, exponent: x.Expr, span: Span) -> x.Expr:
    """Return a power. A negative exponent is a range error."""
    assert isinstance(exponent.type, t.Int)
    exponents = t.Int(max(0, exponent.type.low), max(0, exponent.type.high))
    most = _find_largest_exponent(_find_magnitude(base))
    if exponents.high > most:
        message = f"the {_name_right_operand(e)} of `{e.op}` can exceed {most}"
        label = f"its type is `{t.show(exponent.type)}`"
        help = f"narrow its type, or cap it: `min({e.right.span.text}, {most})`"
        if isinstance(exponent, x.Lit):
            label = ""
            help = f"numbers are limited to ±2^{MAX_RESULT_BITS}"
        scope.problems.add("D325", e.right.span, message, label=label, help=help)
        return POISON

    if exponents != exponent.type:
        exponent = x.Convert(exponent, exponents).at(e.right.span)
    counts = range(exponents.low, exponents.high + 1)
    if isinstance(base, x.Lit):
        return _look_up([x.number(base.value**n) for n in counts], exponent).at(span)
    return _raise_by_squaring(scope, base, exponent, counts).at(span)


def _raise_by_squaring(scope: Scope, base: x.Expr, exponent: x.Expr, counts: range) -> x.Expr:
    """Bind `base ** 1`, `** 2`, `** 4` and so on to locals, and multiply some for each of the `counts`."""
    square = x.Local(scope.fresh("base"), base.type)
    squares = [(square, base)]  # each local with its value
    for _ in range(1, counts[-1].bit_length()):
        value = _multiply(square, square)
        square = x.Local(scope.fresh("base"), value.type)
        squares.append((square, value))

    def build_power(n: int) -> x.Expr:
        factors: list[x.Expr] = [local for bit, (local, _) in enumerate(squares) if n >> bit & 1]
        return reduce(_multiply, factors) if factors else x.number(1)

    result = _look_up([*map(build_power, counts)], exponent)
    for local, value in reversed(squares):
        result = x.Let(local.name, value, result, result.type)
    return result


def _multiply(left: x.Expr, right: x.Expr) -> x.Expr:
    return x.apply_typed(Op.MUL, left, right)


def _look_up(powers: list[x.Expr], exponent: x.Expr) -> x.Expr:
    """Return the entry for the exponent in a table that has one for each value of its type."""
    if isinstance(exponent, x.Lit):
        return powers[0]
    of = join_all([power.type for power in powers])
    assert of is not None
    table = t.Map(exponent.type, of)
    values = [power.value for power in powers if isinstance(power, x.Lit)]
    is_constant = len(values) == len(powers)
    entries = x.Lit(tuple(values), table) if is_constant else x.Make(table, tuple(powers))
    return x.Apply(Op.GET, (entries, exponent), of)


def _find_magnitude(e: x.Expr) -> int:
    assert isinstance(e.type, t.Int)
    return max(-e.type.low, e.type.high)


def _find_largest_exponent(base: int) -> int:
    """Return the last exponent whose power is within the limit of arithmetic. 0 and 1 count as 2."""
    factor = max(2, base)
    exponent = 0
    next_power = factor
    while next_power <= 1 << MAX_RESULT_BITS:
        next_power *= factor
        exponent += 1
    return exponent


def _name_right_operand(e: ast.Binary) -> str:
    return "exponent" if e.op == "**" else "count"
