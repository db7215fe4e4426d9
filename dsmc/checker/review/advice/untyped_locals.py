"""Explains a range error of a mutable local whose range the user has never written."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.checker.review.advice.counters import OUT_OF_RANGE
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.names import written
from dsmc.ir.protocol import Program
from dsmc.traces.model import Trace


def advise_on_local(job: Job, program: Program, trace: Trace) -> Iterator[Diagnostic]:
    """Warn if the run ends because a value does not fit an integer local without a type."""
    error = trace.steps[-1].error
    overflow = OUT_OF_RANGE.match(error)
    if not overflow:
        return
    value = int(overflow["value"])
    exceeded = t.Int(int(overflow["low"]), int(overflow["high"]))
    failed_code = error.partition("`")[2].rstrip("`…")

    for declaration, assignment in _list_untyped_assignments(job, program):
        if declaration.type == exceeded and failed_code in " ".join(assignment.span.text.split()):
            yield _describe(declaration, value)


def _list_untyped_assignments(
    job: Job, program: Program
) -> Iterator[tuple[s.SetLocal, s.SetLocal]]:
    """Yield the declaration of each local without a type, with each later assignment to it."""
    nodes = (node for parsed in job.all_files for node in inside(parsed.file))
    untyped = {node.span for node in nodes if isinstance(node, ast.LocalVariable) and not node.type}
    for block in code_of(program):
        declarations = {}
        for statement in s.walk(block):
            if not isinstance(statement, s.SetLocal):
                continue
            if statement.span in untyped:
                declarations[statement.name] = statement
            elif statement.name in declarations:
                yield declarations[statement.name], statement


def _describe(declaration: s.SetLocal, value: int) -> Diagnostic:
    """Build the warning that a `value` does not fit an untyped local, and suggest an ample range."""
    name = written(declaration.name)
    high = 10 ** (len(str(abs(value))) + 1)
    low = -high if value < 0 else 0
    return Diagnostic(
        "D859",
        f"`{name}` has no type, so its range is {t.show(declaration.type)}, which lacks {value}",
        declaration.span,
        help=f"give it a type that is large enough, as in `var {name}: {low:_}..{high:_} = …`",
    )
