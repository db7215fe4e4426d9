"""Removes the statements that cannot run or have no effect, given the values of hidden variables.

Only the locals of components and of lowering are replaced or removed, since traces explain the user's own.

Example: if `conflicts` is always empty, `for other in conflicts { … }` and `conflicts := {}` both
disappear. What is known of a local is dropped wherever a branch or an earlier iteration may have assigned
it, so it holds on every path.
"""

from __future__ import annotations

from dsmc.frontend.lower.specialise.expressions import Binding, ExpressionFolder, is_empty_set
from dsmc.frontend.lower.specialise.values import PossibleValues
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import was_own
from dsmc.ir.total import Functions, fits, total


class StatementFolder:
    """Folds the code of one action, and records in `values` the assignments that remain."""

    def __init__(self, values: PossibleValues, expressions: ExpressionFolder) -> None:
        self._values = values
        self._expressions = expressions

    def fold(self, block: s.Block, known: dict[str, Binding]) -> s.Block:
        """Return the folded block. `known` describes the locals before it, and afterwards those after it."""
        folded: list[s.Statement] = []
        for statement in block:
            folded += self._fold_statement(statement, known)
            if folded and _ends_path(folded[-1]):
                break
        return tuple(folded)

    def _fold_statement(self, statement: s.Statement, known: dict[str, Binding]) -> s.Block:
        """Return the code that replaces one statement, and note what it stores."""

        def fold_expression(e: x.Expr) -> x.Expr:
            return self._expressions.fold(e, known)

        def fold_inner(block: s.Block) -> s.Block:
            return self.fold(block, dict(known))

        match statement:
            case s.If(condition, then, orelse):
                condition = fold_expression(condition)
                if isinstance(condition, x.Lit):
                    return self.fold(then if condition.value else orelse, known)
                folded = s.map_parts(statement, lambda _: condition, fold_inner)
            case s.For(domain=domain) if is_empty_set(fold_expression(domain)):
                return ()
            case s.For() | s.While():
                _forget_assigned(statement, known)  # an earlier iteration may have changed them
                folded = s.map_parts(statement, fold_expression, fold_inner)
            case s.Assert():
                return (statement,)  # `assert true` would be no property
            case _:
                folded = s.map_parts(statement, fold_expression, fold_inner)

        match folded:
            case s.Assign(place, value) if place.base.name in self._values.entries:
                before = fold_expression(place.value)
                if type(before) is x.Lit and type(value) is x.Lit and before.value == value.value:
                    return ()  # it stores the value that is already there
                self._values.record(folded)
            case s.Let() | s.SetLocal():
                _bind(folded, known)
            case _:
                _forget_assigned(folded, known)
        return (folded,)


def _ends_path(statement: s.Statement) -> bool:
    if isinstance(statement, s.Require):
        return statement.condition == x.FALSE
    return isinstance(statement, s.Leave)


def _bind(statement: s.Let | s.SetLocal, known: dict[str, Binding]) -> None:
    """Note the value of a hidden local if it is a constant or a `some(…)`."""
    known.pop(statement.name, None)
    if was_own(statement.name) and _is_in_range(statement):
        match statement.value:
            case x.Lit() | x.Make(t.Option()) as value:
                known[statement.name] = value


def _is_in_range(statement: s.Let | s.SetLocal) -> bool:
    return isinstance(statement, s.Let) or fits(statement.value.type, statement.type)


def _forget_assigned(statement: s.Statement, known: dict[str, Binding]) -> None:
    if known:
        for inner in s.walk((statement,)):
            if isinstance(inner, s.SetLocal):
                known.pop(inner.name, None)


def remove_unused_locals(body: s.Block, functions: Functions) -> s.Block:
    """Return the code of a step without the locals that nothing reads, unless they can fail."""
    # A mutable local may be read before its assignment in the text, by the next iteration of a loop.
    read = set(s.find_block_usage(body).free)

    def is_unused(statement: s.Statement) -> bool:
        if not isinstance(statement, s.Let | s.SetLocal) or statement.name in read:
            return False
        cannot_fail = _is_in_range(statement) and total(statement.value, functions)
        return cannot_fail and was_own(statement.name)

    def note_reads(e: x.Expr) -> x.Expr:
        read.update(x.find_usage(e).free)
        return e

    def clean(block: s.Block) -> s.Block:
        kept = []
        for statement in reversed(block):
            if not is_unused(statement):
                kept.append(s.map_parts(statement, note_reads, clean))
        return tuple(reversed(kept))

    return clean(body)
