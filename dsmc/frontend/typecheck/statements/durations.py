"""`sleep n` and `timeout after n`."""

from __future__ import annotations

from dsmc.frontend.conditions import decide
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.simplify import simplify


def check_sleep(scope: Scope, written: ast.Sleep, env: Env) -> s.Statement:
    """A `sleep` is a `receive` that can only time out."""
    scope.has_durations = True
    arm = s.Arm(None, x.TRUE, (), _check_duration(scope, written.duration, env))
    return s.Receive((arm.at(written.span),), is_sleep=True)


def check_timeout(scope: Scope, written: ast.Expr, guard: x.Expr, env: Env) -> x.Expr:
    """Return the duration of an arm. It gives the spec no timer if the constants switch the arm off."""
    # After an error, the guard may have parts without a value.
    is_off = not scope.problems and decide(guard, scope.functions, {}) is False
    scope.has_durations |= not is_off
    return _check_duration(scope, written, env)


def _check_duration(scope: Scope, written: ast.Expr, env: Env) -> x.Expr:
    """Return a number of ticks. One that is negative only in some states is a range error there."""
    duration = expressions.infer(scope, written, env)
    match duration.type:
        case t.Int(_, high) if high >= UNBOUNDED and _reads_unbounded(duration):
            help = f"limit it, as in `min({written.span.text}, 10)`"
            scope.problems.add("D524", written.span, "this duration has no upper bound", help=help)
        case t.Int(_, high) if high < 0 or _is_negative(simplify(duration)):
            help = f"write `max({written.span.text}, 0)` if the thread should not wait then"
            scope.problems.add("D524", written.span, "this duration is negative", help=help)
        case t.Int() | t.Unknown():
            pass
        case other:
            message = f"a duration is a number of ticks, found `{t.show(other)}`"
            help = ""
            if isinstance(other, t.Set) and isinstance(other.of, t.Int):
                help = f"first choose one with `pick n in {written.span.text}`, then wait for `n`"
            scope.problems.add("D301", written.span, message, help=help)
    return duration


def _reads_unbounded(e: x.Expr) -> bool:
    """Does it use a collection without a bound? The type of its length ends at `UNBOUNDED`."""
    types = (part.type for part in x.walk(e))
    return any(isinstance(of, t.Seq | t.Bag) and of.bound is None for of in types)


def _is_negative(e: x.Expr) -> bool:
    return isinstance(e, x.Lit) and isinstance(e.value, int) and e.value < 0
