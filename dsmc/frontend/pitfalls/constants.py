"""Finds the constant conditions that lowering cannot afford to evaluate, and therefore treats as variable.

Example: `if forall a in 1..9999, b in 1..9999: a + b > 1 { … }` takes a step in a process, whereas `if true`
takes none. This check uses the same evaluator and limit as lowering, so both give up on the same tests.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.conditions import Known, fold_constant, is_too_costly
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.fresh import list_blocks
from dsmc.ir.protocol import Program
from dsmc.ir.total import Functions


def check_conditions(program: Program) -> Iterator[Diagnostic]:
    """Warn of costly conditions in the code of roles. Needs: no procedures."""
    functions = program.functions_by_name
    for code in program.codes:
        guards = [action.when for action in code.actions]
        guards += [handler.when for handler in code.handlers]
        for block in (tuple(map(s.Require, guards)), *list_blocks(code)):
            for test in _find_costly(block, functions, {}, frozenset()):
                yield Diagnostic(
                    "D844",
                    "this constant condition is too costly to evaluate before the search",
                    test.span,
                    "treated as if it could change, which can affect a verdict",
                    "compute it in a `const`, or use a smaller range",
                )


def _find_costly(
    block: s.Block, functions: Functions, known: Known, costly: frozenset[str]
) -> Iterator[x.Expr]:
    """Yield the costly tests of a block. The `costly` locals are constants whose values are too costly."""

    def is_costly(e: x.Expr) -> bool:
        free = x.find_usage(e).free
        if reads_state(e) or not free <= known.keys() | costly:
            return False
        return bool(free & costly) or is_too_costly(e, functions, known)

    def find_tests(e: x.Expr) -> Iterator[x.Expr]:
        if e.type == t.BOOL and is_costly(e):
            yield e
        else:
            for part in x.children(e):
                yield from find_tests(part)

    for statement in block:
        match statement:
            case s.Let(name, value) if is_costly(value):
                costly |= {name}
            case s.Let(name, value) if constant := fold_constant(value, functions, known):
                known = {**known, name: constant.value}
            case s.Let() | s.If() | s.While() | s.Require() | s.Await() | s.Pick() | s.Receive():
                for expr in s.exprs_of(statement):
                    yield from find_tests(expr)
        for inner in s.blocks_of(statement):
            yield from _find_costly(inner, functions, known, costly)
