"""Terms as terms of Z3, each made once.

They are made by Z3's own functions: those of its Python look at each part again.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Iterable, Sequence
from typing import Any, assert_never

import z3

from dsmc.base.limits import Interrupts, find_memory_limit, poll, require_memory
from dsmc.base.resources import resident_bytes
from dsmc.smt import terms as t
from dsmc.smt.scalar import Scalar, is_truth, known
from dsmc.smt.workspace import cache_in_workspace

#: The memory that Z3 allocates at once for an empty context.
_CONTEXT_BYTES = 17 << 20


@cache_in_workspace()
def get_context() -> z3.Context:
    """Return the Z3 context of the workspace. Z3's default context belongs to the host program."""
    if resident_bytes() + _CONTEXT_BYTES > find_memory_limit():
        gc.collect()  # reference cycles may still hold the contexts of finished checks
        require_memory(_CONTEXT_BYTES)
    context = z3.Context()
    # Python may collect garbage in any thread. With this, Z3 frees objects only in the one that uses it.
    z3.Z3_enable_concurrent_dec_ref(context.ref())
    return context


def make_solver(make: Callable[..., Any] = z3.Solver, *args: str) -> Any:
    """Call one of Z3's constructors of solvers in the context of the workspace."""
    solver = make(*args, ctx=get_context())
    solver.set("ctrl_c", False)  # Z3 would replace the signal handler of the whole process
    return solver


def term(scalar: Scalar) -> Any:
    """A scalar for Z3."""
    if known(scalar):
        return _constant(int(scalar), is_truth(scalar))
    if scalar.formula is None:
        context = get_context()
        for one in t.inside((scalar,), lambda part: part.formula is not None):
            poll()
            one.formula = _made(one, context)
    return scalar.formula


@cache_in_workspace()
def _constant(value: int, truth: bool) -> Any:
    return z3.BoolVal(bool(value), get_context()) if truth else z3.IntVal(value, get_context())


def _made(one: t.Term, context: z3.Context) -> Any:
    match one:
        case t.Name(parts):
            return (z3.Bool if one.ends is None else z3.Int)(*parts, context)
        case t.Not(parts):
            return z3.BoolRef(z3.Z3_mk_not(context.ref(), *_asts(parts)), context)
        case t.And(parts):
            return z3.BoolRef(z3.Z3_mk_and(context.ref(), *_row(map(term, parts))), context)
        case t.Choice(parts):
            ref = z3.BoolRef if one.ends is None else z3.ArithRef
            return ref(z3.Z3_mk_ite(context.ref(), *_asts(parts)), context)
        case t.Equal(parts):
            return z3.BoolRef(z3.Z3_mk_eq(context.ref(), *_asts(parts)), context)
        case t.AtMost(parts):
            return z3.BoolRef(z3.Z3_mk_le(context.ref(), *_asts(parts)), context)
        case t.Sum(parts):
            return _sum(context, *parts)
        case t.Product(parts):
            return _product(context, map(term, parts))
        case t.Quotient(parts):
            return z3.ArithRef(z3.Z3_mk_div(context.ref(), *_asts(parts)), context)
        case t.Applied(parts):
            return _applied(context, *parts)
        case _:
            assert_never(one)


def _sum(context: z3.Context, constant: int, factors: Sequence[int], *others: Any) -> Any:
    pairs = zip(factors, map(term, others), strict=True)
    parts = [
        one if factor == 1 else _product(context, (term(factor), one)) for factor, one in pairs
    ]
    parts += [term(constant)] * (constant != 0)
    return z3.ArithRef(z3.Z3_mk_add(context.ref(), *_row(parts)), context)


def _product(context: z3.Context, numbers: Iterable[Any]) -> Any:
    return z3.ArithRef(z3.Z3_mk_mul(context.ref(), *_row(numbers)), context)


def _asts(parts: Sequence[Scalar]) -> list[Any]:
    return [term(part).ast for part in parts]


def _row(parts: Iterable[Any]) -> tuple[int, Any]:
    """An array of Z3, with how many there are."""
    asts = [part.ast for part in parts]
    return len(asts), (z3.Ast * len(asts))(*asts)


def _applied(context: z3.Context, function: t.Function, *args: Scalar) -> Any:
    types = (*function.of_truths, function.is_truth)
    sorts = (z3.BoolSort(context) if truth else z3.IntSort(context) for truth in types)
    return z3.Function(function.name, *sorts)(*map(term, args))


def check(solver: z3.Solver, assumed: Iterable[Any]) -> z3.CheckSatResult:
    """Does a solver find all it was told possible, and what is assumed as well?"""
    with Interrupts(solver.interrupt):
        answer = z3.Z3_solver_check_assumptions(solver.ctx.ref(), solver.solver, *_row(assumed))
    return z3.CheckSatResult(answer)
