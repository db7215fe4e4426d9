"""Remove from the code of components the features that a spec does not use.

Example: each operation of `Database` tests `level[me] == serializable`. That is a variable, so constant
folding keeps the code of all isolation levels at every call. If no step stores `serializable` there, the
test is false. The variable `conflicts` then keeps its initial value, which decides further tests.

The pass first assumes that each hidden variable of a component keeps its initial value, and folds the
actions under that assumption. An assignment that survives adds a possible value, and the actions that
relied on the variable are folded again. When nothing changes, the values are an inductive invariant, so
each folded action has the same steps as the original in every reachable state. An analysis that needs
other states too, such as induction, turns the pass off with `Program.specialises`.

Folding each procedure once, before it is inlined, would be cheaper. But earlier passes derive meaning from
the shape of code, dead or not: where a crash can fall, which `catch` exists, and how long a local is stored.

Needs: actions only; no later pass assigns to a declared variable.
Leaves: the same states, steps and assertions.
"""

from __future__ import annotations

from collections.abc import Hashable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.simplify import simplify_action
from dsmc.frontend.lower.specialise.expressions import ExpressionFolder
from dsmc.frontend.lower.specialise.statements import StatementFolder, remove_unused_locals
from dsmc.frontend.lower.specialise.values import PossibleValues
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.history import DATABASE
from dsmc.ir.protocol import Program
from dsmc.ir.shortcuts import SPECIALISED_CODE
from dsmc.ir.system import Action
from dsmc.ir.total import Functions


def specialise(program: Program) -> Program:
    """Fold the code that depends on hidden variables with few values."""
    if not (program.specialises and SPECIALISED_CODE.applies(program)):
        return program
    functions = program.functions_by_name
    values = PossibleValues(program.variables, functions)
    initialisation = _Code(x.TRUE, program.init)
    steps = [_Code(action.guard, action.body) for action in program.actions]

    while outdated := [code for code in (initialisation, *steps) if code.is_outdated(values)]:
        for code in outdated:
            if not values.entries:
                return program
            code.fold(values, functions)

    pairs = zip(program.actions, steps, strict=True)
    actions = tuple(_rewrite_action(action, code, functions) for action, code in pairs)
    return replace(program, actions=actions)


class _Code:
    """A guarded block, and the result of folding it most recently."""

    def __init__(self, guard: x.Expr, body: s.Block) -> None:
        self._guard = guard
        self._body = body
        #: None if the guard is false. Such an action stays as it is, because properties may name it.
        self.folded: s.Block | None = None
        #: The possible values on which `folded` relies, by variable. None before the first fold.
        self.assumed: dict[str, frozenset[Hashable]] | None = None

    def is_outdated(self, values: PossibleValues) -> bool:
        if self.assumed is None:
            return True
        return any(values.entries.get(name) != entries for name, entries in self.assumed.items())

    def fold(self, values: PossibleValues, functions: Functions) -> None:
        expressions = ExpressionFolder(values, functions)
        if expressions.fold(self._guard, {}) != x.FALSE:
            self.folded = StatementFolder(values, expressions).fold(self._body, {})
        self.assumed = expressions.assumed


def _rewrite_action(action: Action, code: _Code, functions: Functions) -> Action:
    """Return the action with its folded code. Keeping the original is always correct."""
    if code.folded is None or not code.assumed:
        return action
    folded = replace(action, body=remove_unused_locals(code.folded, functions))

    # If a procedure now always throws, the dead code after it reads a result that nothing declares.
    undeclared = _find_mutable_locals(action) - _find_mutable_locals(folded)
    if undeclared & s.find_block_usage(folded.body).free:
        return action
    return folded if _reports_the_same(action, folded) else action


def _find_mutable_locals(action: Action) -> set[str]:
    return {st.name for st in s.find_all(action.body, s.SetLocal)}


def _reports_the_same(original: Action, folded: Action) -> bool:
    """Return whether folding has kept all that a report lists even if it never runs.

    An `assert` in a `catch` is still a property when nothing throws, and coverage still counts the block.
    """
    written = _list_reported(original)
    if not written:
        return True
    kept = _list_reported(simplify_action(folded))
    return kept == written or kept == _list_reported(simplify_action(original))


def _list_reported(action: Action) -> list[Hashable]:
    """Return the distinct assertions and marks of an action, except the marks that only traces read."""
    reported: list[Hashable] = []
    for statement in s.walk(action.body):
        if isinstance(statement, s.Assert):
            reported.append((statement.span, statement.message, statement.component))
        elif isinstance(statement, s.Mark) and not _serves_only_traces(statement):
            reported.append((statement.kind, statement.text))
    return list(dict.fromkeys(reported))


def _serves_only_traces(mark: s.Mark) -> bool:
    return mark.kind in (s.DESCRIBE, DATABASE) and not s.marks_fault(mark)
