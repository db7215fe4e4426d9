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

from collections.abc import Hashable, Iterable, Mapping
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.frontend.conditions import fold_constant
from dsmc.frontend.lower.simplify import simplify_action
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import DATABASE
from dsmc.ir.names import was_own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.shortcuts import SPECIALISED_CODE
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Action, Variable
from dsmc.ir.total import Functions, fits, total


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


# ---------------------------------------------------------------- statements
# Removes the statements that cannot run or have no effect, given the values of hidden variables.
#
# Only the locals of components and of lowering are replaced or removed, since traces explain the user's own.
#
# Example: if `conflicts` is always empty, `for other in conflicts { … }` and `conflicts := {}` both
# disappear. What is known of a local is dropped wherever a branch or an earlier iteration may have assigned
# it, so it holds on every path.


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


# ---------------------------------------------------------------- expressions
# Simplifies expressions, given the possible values of hidden variables. Range errors are preserved.
#
# Example: if no entry of `level` is ever `serializable`, then `level[me] == serializable` becomes false. An
# expression is replaced by its predicted value only if it cannot fail. The folder records the values that
# it has relied on, so the caller folds again when they grow.

#: What is known of a local: its value, or the `some(…)` that shows that it is not `none`.
Binding: TypeAlias = x.Lit | x.Make

#: The value of a quantifier over the empty set.
_OVER_NOTHING: dict[x.Quantifier, t.Value] = {
    x.Quantifier.FORALL: True,
    x.Quantifier.EXISTS: False,
    x.Quantifier.SET: frozenset(),
}


def is_empty_set(e: x.Expr) -> bool:
    """Return whether an expression is the literal `{}` of a set."""
    return type(e) is x.Lit and isinstance(e.type, t.Set) and not e.value


class ExpressionFolder:
    """Folds the expressions of one action, and records what the results rely on."""

    def __init__(self, values: PossibleValues, functions: Functions) -> None:
        self._values = values
        self._functions = functions
        #: The possible values of each variable when a result first relied on them.
        self.assumed: dict[str, frozenset[t.Value]] = {}

    def fold(self, e: x.Expr, known: Mapping[str, Binding]) -> x.Expr:
        """Return an expression that has the same value, or range error, in every reachable state."""
        if type(e) is x.Lit:
            return e
        if type(e) is x.Local:
            value = known.get(e.name)
            return value if type(value) is x.Lit else e

        folded = self._fold_operands(e, known)
        if type(folded) is x.Lit:
            return folded
        result = self._predict(folded, known)
        if result is not None and total(folded, self._functions):
            return x.Lit(result, e.type).at(e.span)
        return simplify(folded)

    def _fold_operands(self, e: x.Expr, known: Mapping[str, Binding]) -> x.Expr:
        """Fold the parts of an expression, and skip those that are never evaluated."""
        operands = x.children(e)
        if not operands:
            return e
        first = self.fold(operands[0], known)
        if type(first) is x.Lit:
            match e:
                case x.Apply(Op.AND) if not first.value:
                    return first
                case x.Apply(Op.OR) if first.value:
                    return first
                case x.Cond(_, yes, no):
                    return self.fold(yes if first.value else no, known)
                case x.Let(name, _, body):
                    return self.fold(body, {**known, name: first})
                case x.Fold(quantifier) if quantifier in _OVER_NOTHING and is_empty_set(first):
                    return x.Lit(_OVER_NOTHING[quantifier], e.type)

        others = [self.fold(operand, known) for operand in operands[1:]]
        is_set_update = type(e) is x.Apply and e.op in (Op.UNION, Op.MINUS)
        if is_set_update and is_empty_set(others[0]) and first.type == e.type:
            return first
        replacements = iter((first, *others))
        return x.map_children(lambda _: next(replacements), e)

    def _predict(self, e: x.Expr, known: Mapping[str, Binding]) -> t.Value | None:
        """Return the value that an expression with folded parts has unless it fails, if that is known.

        Failure is left to the caller, because `key? in {}` can fail, but `key != none and key? in {}` cannot.
        """
        match e:
            case x.Apply():
                return self._predict_operation(e, known)
            case x.Global():
                return self._predict_entry(e)
            case x.Lit(value):
                return value
            case x.Let(_, _, body):
                return self._predict(body, known)
            case x.Cond(_, x.Lit() as yes, no) if yes == no:
                return yes.value
            case x.IsCase(x.Local(name), case) if isinstance(option := known.get(name), x.Make):
                return option.case == case
            case x.Call(_, args) if all(type(arg) is x.Lit for arg in args):
                constant = fold_constant(e, self._functions, {})
                return constant.value if constant else None
        return None

    def _predict_operation(self, e: x.Apply, known: Mapping[str, Binding]) -> t.Value | None:
        match e.op, e.args:
            case Op.GET, _:
                return self._predict_entry(e)
            case Op.EQ | Op.NE, (left, x.Lit(value)) if self._excludes(left, value, known):
                return e.op is Op.NE
            case Op.AND, (_, right) if self._predict(right, known) is False:
                return False
            case Op.IN, (_, right) if is_empty_set(right):
                return False
            case Op.MINUS, (left, _) if is_empty_set(left):
                return frozenset()
            case Op.INTERSECT, operands if any(map(is_empty_set, operands)):
                return frozenset()
        return None

    def _predict_entry(self, e: x.Expr) -> t.Value | None:
        variable = self._values.find_variable(e)
        if variable is None or len(self._values.entries[variable]) != 1:
            return None
        self._rely_on(variable)
        (value,) = self._values.entries[variable]
        return value

    def _excludes(self, e: x.Expr, value: t.Value, known: Mapping[str, Binding]) -> bool:
        """Return whether an expression never has this value."""
        if isinstance(e, x.Local) and isinstance(option := known.get(e.name), x.Make):
            case, *_fields = value
            return bool(case != option.case)
        variable = self._values.find_variable(e)
        if variable is None or value in self._values.entries[variable]:
            return False
        self._rely_on(variable)
        return True

    def _rely_on(self, variable: str) -> None:
        self.assumed.setdefault(variable, self._values.entries[variable])


# ---------------------------------------------------------------- values
# The values that the hidden variables of components may have.
#
# Example: `level` starts as `read_committed`, and `level[me] := serializable` adds a second value. After an
# assignment of anything but a constant, or to a part of an entry, the variable may have any value. So the
# sets cover whatever the recorded assignments can store.


class PossibleValues:
    """The values that have been found so far. They start as the initial ones, and only grow.

    The keys of a map are not distinguished. An *entry* is what a variable holds below all its maps, such
    as `level[me]` or `view[me][key]`. A variable that is no map is its own entry.
    """

    def __init__(self, variables: Iterable[Variable], functions: Functions) -> None:
        #: The values of each variable's entries. A variable that is missing may have any value.
        self.entries: dict[str, frozenset[t.Value]] = {}
        for variable in variables:
            if variable.is_hidden and variable.is_in_component and variable.start.domain is None:
                start = variable.start.value or x.Lit(t.default(variable.type), variable.type)
                if constant := fold_constant(start, functions, {}):
                    self.entries[variable.name] = _collect_entries(constant.value, variable.type)

    def record(self, assignment: s.Assign) -> None:
        """Add the values that an assignment to one of the variables in `entries` may store."""
        place = assignment.place
        value = assignment.value
        replaces_entries = all(isinstance(step, s.Key) for step in place.path)
        if replaces_entries and isinstance(value, x.Lit):
            self.entries[place.base.name] |= _collect_entries(value.value, place.type)
        else:
            del self.entries[place.base.name]

    def find_variable(self, e: x.Expr) -> str | None:
        """Return the variable of which an expression is an entry, if its values are known."""
        if isinstance(e.type, t.Map):
            return None
        while type(e) is x.Apply and e.op is Op.GET:
            e = e.args[0]
        return e.name if type(e) is x.Global and e.name in self.entries else None


def _collect_entries(value: t.Value, of: t.Type) -> frozenset[t.Value]:
    if not isinstance(of, t.Map):
        return frozenset({value})
    return frozenset().union(*(_collect_entries(inner, of.value) for inner in set(value)))
