"""Formulas over runs: temporal operators with booleans around them, conditions on states inside.

`forall` and `exists` around temporal operators go through values that are known beforehand: the
formula is written out for each of them. A local name stands for what it was given.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import reduce

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.grouping import AMBIGUOUS
from dsmc.frontend.syntax.spans import join_lines
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON
from dsmc.frontend.typecheck.expressions import binding, regrouping
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.build import apply, conj
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.temporal import Formula

#: `forall` and `exists` write a formula out at most so many times.
MOST = 256
_WORDS = ("and", "or", "implies", "iff", "until")


def formula(scope: Scope, written: ast.Expr, env: Env) -> Formula:
    """A formula; where no temporal operator is in it, a condition on the present state."""
    if not _is_temporal(written):
        return f.Now(expressions.truth(scope, written, env, "a condition")).at(written.span)
    return _formula(scope, written, env).at(written.span)


def _is_temporal(written: ast.Expr) -> bool:
    return any(
        isinstance(part, ast.Temporal) or (isinstance(part, ast.Binary) and part.op == "until")
        for part in inside(written)
    )


def _formula(scope: Scope, written: ast.Expr, env: Env) -> Formula:
    match written:
        case ast.Temporal(op, value):
            return _OPERATORS[op](formula(scope, value, env))
        case ast.Negated(value):
            return f.Not(formula(scope, value, env))
        case ast.Binary(left, op, right) if op in _WORDS:
            return _joined(op, formula(scope, left, env), formula(scope, right, env))
        case ast.Conditional(condition, yes, no):
            test = formula(scope, condition, env)
            one, other = formula(scope, yes, env), formula(scope, no, env)
            return f.Either(f.Both(test, one), f.Both(f.Not(test), other))
        case ast.Quantified(word) if word in ("forall", "exists"):
            return _quantified(scope, written, env)
        case ast.ValueWithLocals():
            return _with_locals(scope, written, env)
        case _:  # the operators inside say that they do not belong there
            return f.Now(expressions.truth(scope, written, replace(env, temporal=True)))


_OPERATORS: dict[str, Callable[[Formula], Formula]] = {
    "always": f.Always, "eventually": f.Eventually, "next": f.Next,
}  # fmt: skip


def _joined(op: str, left: Formula, right: Formula) -> Formula:
    match op:
        case "and":
            return f.Both(left, right)
        case "or":
            return f.Either(left, right)
        case "implies":
            return f.implies(left, right)
        case "until":
            return f.Until(left, right)
        case _:
            return f.Either(f.Both(left, right), f.Both(f.Not(left), f.Not(right)))


# ---------------------------------------------------------------- names


class _Each(Frozen):
    """What a formula is written out for."""

    forall: bool
    binders: tuple[x.Binder, ...]
    body: Formula


def _quantified(scope: Scope, written: ast.Quantified, env: Env) -> Formula:
    binders, inner = binding.bind(scope, written.binders, None, env)
    body = formula(scope, written.body, inner)
    regrouping.refuse_undefined_operand(scope, written, binders, f.conditions(body))
    return unroll(scope, written.word, binders, body, written.span)


def unroll(
    scope: Scope, word: str, binders: tuple[x.Binder, ...], body: Formula, span: Span
) -> Formula:
    """Write out `forall` or `exists`, which is the `word`, for each choice of values."""
    if any(isinstance(binder.type, t.Unknown) for binder in binders):
        return f.Now(POISON)
    try:
        each = _Each(word == "forall", tuple(_widen(b, binders) for b in binders), body)
        found = _instances(each, World(scope.functions))
    except (RangeError, KeyError, TypeError):
        found = []
    if found and len(found) <= MOST:
        return reduce(f.Both if word == "forall" else f.Either, found)
    scope.problems.add(
        "D603", span,
        f"cannot unroll this `{word}`: its domain must have 1 to {MOST} values and must not"
        " depend on the state",
        help="quantify over a whole type, and filter with `where` or `implies`",
    )  # fmt: skip
    return f.Now(POISON)


def _widen(binder: x.Binder, binders: tuple[x.Binder, ...]) -> x.Binder:
    """Turn a set that depends on outer names, such as `others`, into a filter on its type."""
    domain = binder.domain
    outer = x.free_names(domain) - {*x.bound_in(domain), *(b.name for b in binders)}
    if not outer or reads_state(domain) or not isinstance(domain.type, t.Set):
        return binder
    is_member = apply(Op.IN, x.Local(binder.name, binder.type), domain)
    return replace(binder, domain=x.whole(binder.type), where=conj(is_member, binder.where))


def unroll_forall(scope: Scope, binder: x.Binder, body: Formula) -> Formula:
    """The conjunction of a formula over a constant, non-empty domain."""
    return reduce(f.Both, _instances(_Each(True, (binder,), body), World(scope.functions)))


def _instances(each: _Each, world: World) -> list[Formula]:
    """The body for each choice of values."""
    if not each.binders:
        return [each.body]
    binder, *rest = each.binders
    found: list[Formula] = []
    for value in _elements(evaluate(binder.domain, world), binder.domain.type):
        literal = x.Lit(value, binder.type)
        known = {binder.name: literal}
        one = _Each(
            each.forall,
            tuple(_bound(other, known) for other in rest),
            f.map_conditions(_given(binder.name, literal), each.body),
        )
        given = _given(binder.name, literal)
        where = f.Now(given(binder.where) if binder.where != x.TRUE else x.TRUE)
        found += [_where(each.forall, where, body) for body in _instances(one, world)]
    return found


def _given(name: str, value: x.Expr) -> x.Rewrite:
    """A condition with a value for a name: explanations say which."""
    return lambda e: x.Let(name, value, e, t.BOOL).at(e.span)


def _bound(binder: x.Binder, known: dict[str, x.Lit]) -> x.Binder:
    domain, where = (x.substitute(e, known) for e in (binder.domain, binder.where))
    return replace(binder, domain=domain, where=where)


def _elements(value: t.Value, of: t.Type) -> list[t.Value]:
    """The values of a domain in order."""
    if isinstance(of, t.Set):
        return [element for element in t.values(of.of) if element in value]
    return list(value)


def _where(forall: bool, where: Formula, body: Formula) -> Formula:
    if where == f.Now(x.TRUE):
        return body
    return f.implies(where, body) if forall else f.Both(where, body)


def _with_locals(scope: Scope, written: ast.ValueWithLocals, env: Env) -> Formula:
    lets: list[tuple[str, x.Expr]] = []
    for local in written.locals:
        value = expressions.infer(scope, local.value, env)
        refuse_snapshot(scope, local, value)
        name = scope.fresh(local.name.text)
        env = env.bind(local.name.text, x.Local(name, value.type))
        lets.append((name, value))
    result = formula(scope, written.value, env)
    for name, value in reversed(lets):
        result = f.map_conditions(_given(name, value), result)
    return result


# ---------------------------------------------------------------- first state
# Refuses temporal formulas that read the state at another moment than they seem to.
#
# An `ltl` formula is evaluated at the start of a run. So `asking implies eventually answered` judges only
# a request in the first state, and passes a design that ignores all later ones. Therefore a formula may
# read the state only under a temporal operator.
#
# A `let` only abbreviates its expression. So `let s = x: always x >= s` compares `x` with itself, and
# always holds. Therefore a `let` around a temporal operator may not read the state at all.


def refuse_first_state(scope: Scope, formula: f.Formula, written: ast.Expr) -> None:
    """Report the first condition of an `ltl` formula that reads the state under no temporal operator."""
    condition = _find_first_state(formula)
    if condition is None or _is_ambiguous(scope, written.span):
        return

    is_filter = not condition.span.source.name  # unrolling has made it of a `where`
    span = condition.expr.span if is_filter else condition.span
    at_start = f"`(false until ({join_lines(span)}))`"
    place = "in the body of the quantifier" if is_filter else "here"
    whole = "…" if isinstance(written, ast.ValueWithLocals) else join_lines(written.span)
    scope.problems.add(
        "D618",
        span,
        "this condition is tested only in the initial state",
        label="under no temporal operator",
        help=f"write `always ({whole})` to require the formula in every state,"
        f" or test {at_start} {place} if you mean only the start",
    )


def _is_ambiguous(scope: Scope, formula: Span) -> bool:
    """Return whether the formula lacks parentheses, which may well put the condition under an operator."""
    places = (error.span for error in scope.problems.sorted() if error.code == AMBIGUOUS)
    return any(
        place.source is formula.source and formula.start <= place.start < formula.end
        for place in places
    )


def _find_first_state(formula: f.Formula) -> f.Now | None:
    match formula:
        case f.Now(expr) if reads_state(expr):
            return formula
        case f.Not(operand):
            return _find_first_state(operand)
        case f.Both(left, right) | f.Either(left, right):
            return _find_first_state(left) or _find_first_state(right)
    return None


def refuse_snapshot(scope: Scope, local: ast.LocalValue, value: x.Expr) -> None:
    """Report a `let` around a temporal operator, if its value depends on the state."""
    if not reads_state(value):
        return
    name = local.name.text
    text = join_lines(local.value.span)
    scope.problems.add(
        "D619",
        local.span,
        "a `let` around a temporal operator cannot read the state",
        label=f"`{name}` would be read anew in each state",
        help=f"write `always (forall {name} in T where {name} == ({text}): …)` to remember the value,"
        f" with its type for `T`, or move the `let` inside, as in `always (let {name} = {text}: …)`",
    )
