"""Words what a run evaluates: branches, guards, assertions, decisions by constants, and arithmetic.

Every value comes from the record of the evaluation. This module never reads a state.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression, find_head, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.names import split_qualified, written
from dsmc.ir.ops import Op
from dsmc.ir.types import BOOL, Int
from dsmc.traces.explanation import branches
from dsmc.traces.explanation.arithmetic import Calculation, list_final_calculations
from dsmc.traces.explanation.computations import DEPTH, AnyReason, Computation, Operation, Reason
from dsmc.traces.explanation.relevance import list_conditions
from dsmc.traces.explanation.steps import find_test
from dsmc.traces.record.code import (
    is_inside,
    is_quotable,
    jumps,
    list_names,
    quote_code,
    quote_statements,
    write_span,
)
from dsmc.traces.record.components import is_internal
from dsmc.traces.record.data import AnyTrace, Step, TraceData, Witness
from dsmc.traces.record.findings import Reversal, Switch
from dsmc.traces.record.phrases import (
    Code,
    Name,
    Phrase,
    StepRef,
    equate,
    fill,
    join,
    list_terms,
    quote,
    select,
)
from dsmc.traces.selection.evaluations import COPIES, Evaluations, SourceValue
from dsmc.traces.wording.conditions import describe_binding, describe_sum, name_truth, state_truth
from dsmc.traces.wording.values import abbreviate

#: The sign between two values if a comparison is true, and if it is false.
_SIGNS = {
    Op.EQ: ("==", "!="),
    Op.NE: ("!=", "=="),
    Op.LT: ("<", ">="),
    Op.LE: ("<=", ">"),
    Op.GT: (">", "<="),
    Op.GE: (">=", "<"),
    Op.IN: ("in", "not in"),
}
_MAY_BLOCK = ast.AwaitStatement | ast.Require | ast.Pick | ast.Receive | ast.Lock
_LONGEST_BLOCK = 44  # of a longer block only one statement is quoted
_LONGEST_SENTENCE = 300  # a longer one gets an ellipsis in place of further clauses
_MOST_CALCULATIONS = 6  # of one step; the further ones are only counted


def add_evaluations(trace: AnyTrace, prop: y.Property, selected: Evaluations) -> AnyTrace:
    """Return the trace with the decisions and equations of its steps, and why its assertion fails."""
    writer = _Writer()
    lines = defaultdict[int, list[tuple[str, float]]](list)
    for number, conditions in selected.conditions.items():
        for outcome, receiver, distance in conditions:
            if line := writer.describe_outcome(outcome):
                lines[number].append((_attribute(receiver, line), distance))
    if isinstance(prop, y.Assertion):
        trace = _add_failure(trace, prop, selected.outcomes, writer)

    # A condition may read a name that an earlier step defined, whose definition reads further names.
    stated = defaultdict[int, set[Span]](set)
    for _ in range(DEPTH):
        earlier, writer.earlier = writer.earlier, []
        for name, definition in earlier:
            if line := writer.describe_earlier(name, definition, _is_title(trace, definition)):
                line = _attribute(definition.receiver, line)
                lines[definition.step].append((line, definition.distance))
                stated[definition.step].add(definition.span)
    trace = _add_arithmetic(trace, prop, selected, stated)

    steps = []
    for number, own_sources in selected.sources.items():
        step = trace.steps[number]
        decisions = tuple(dict.fromkeys(line for line, _ in lines[number]))
        for line in (*decisions, *step.calculations):
            stated[number].update(code.span for code in select(line, Code))
        sources = dict(describe_sources(own_sources, stated[number]))
        distances = (*lines[number], *sources.items())
        steps.append(replace(step, branches=decisions, sources=tuple(sources), distances=distances))
    return trace.with_steps(steps)


def _attribute(receiver: str, line: str) -> str:
    """Return a line about code, with the node that runs it if that is not the step's own."""
    return fill("at {}: {}", receiver, line) if receiver and line else line


def _add_arithmetic(
    trace: AnyTrace, prop: y.Property, selected: Evaluations, stated: dict[int, set[Span]]
) -> AnyTrace:
    """Return the trace with its picks and lossy arithmetic, whose code is then `stated`."""
    steps = []
    for step, (picks, calculations) in selected.arithmetic:
        stated[step.number].update(one.formula.span for one in calculations)
        if (lines := _describe_calculations(trace, calculations, step.number)) or picks:
            wraps = not all(one.only_rounds for one in calculations)
            steps.append(replace(step, picks=picks, calculations=lines, wraps_or_caps=wraps))
    final = _describe_calculations(trace, list_final_calculations(trace, prop))
    return replace(trace.with_steps(steps), reasons=(*trace.reasons, *final))


def _describe_calculations(
    trace: TraceData, calculations: Iterable[Calculation], step: int = 0
) -> tuple[str, ...]:
    """Return a line for each calculation of a step, or without one, of the start or the property."""
    lines: dict[str, None] = {}
    for calculation in calculations:
        formula = calculation.formula
        is_in_title = step and _is_title(trace, formula)
        quotes = calculation.name is not None and not is_in_title
        text = _state_calculation(calculation, quotes=quotes)

        given = [abbreviate(equate(Name(item.name), item.value)) for item in formula.elements]
        for variable in formula.list_changed_variables():
            _, name = split_qualified(variable)
            given.append(Phrase("the new ", quote(Name(written(name)))))
        if given:
            text = fill("{} (with {})", text, join(", ", given))
        lines[_attribute(formula.receiver, text)] = None
    if (rest := len(lines) - _MOST_CALCULATIONS) > 1:
        return *list(lines)[:_MOST_CALCULATIONS], f"… and {rest} more calculations"
    return tuple(lines)


def _state_calculation(calculation: Calculation, *, quotes: bool) -> str:
    """Return an equation with the values of the run. With `quotes`, include the code of its formula."""
    formula = calculation.formula
    name = calculation.name or formula.span
    code = quote(write_span(name))
    value = Phrase(formula.value or "")
    if calculation.update:
        return fill("{} gives {} = {}", code, write_operation(calculation.update), value)
    if not isinstance(formula.expr, x.Cond):
        return _state_value(name, formula, quotes=quotes)

    test, branch = formula.list_evaluated()
    definition = _quote_definition(formula) if quotes else ""
    equation = join(" = ", [write_formula(branch), value])
    text = fill("{} is {}", code, join(": ", [definition, equation]))
    return join(", as ", [text, _compare(test) or ""])


def describe_test(trace: TraceData, step: Step) -> str:
    """Return a sentence on what the test of a thread decides; nothing for another step."""
    return step.branches[0] if step.branches and find_test(trace, step) else ""


def _is_title(trace: TraceData, definition: Computation) -> bool:
    """Does the title of a step quote the code of a definition?"""
    assert trace.execution is not None
    origin = trace.execution.steps[definition.step - 1].action.origin
    is_quoted = trace.steps[definition.step].plain_title == origin.text
    return is_quoted and is_inside(definition.span, origin.span)


def _add_failure(
    trace: AnyTrace, prop: y.Assertion, outcomes: branches.Outcomes, writer: _Writer
) -> AnyTrace:
    """Add the values that make an assertion false. A component's own test has no code to quote."""
    assert trace.execution is not None
    system = trace.execution.system
    failure = branches.find_failure(outcomes.computed.get(trace.length, ()), prop.number)
    conditions = [failure.expr] if failure else list_conditions(system, prop)
    if trace.diagnosis or not conditions or is_internal(system, conditions, prop.span):
        return trace
    if failure and (clauses := writer.list_clauses(failure)):
        if failure.differs_from(outcomes.recorder.drop_locals(trace.states[-1])):
            clauses[0] = Phrase("at the assertion, ", clauses[0])
        return replace(
            trace, reasons=tuple(clauses), witness=Witness(_join(clauses), "", len(clauses))
        )
    code = write_span(conditions[0].span)
    if code and code != "false":  # `assert false` has no reason but its message
        witness = Witness(fill("{} is false in {}", quote(code), StepRef(trace.length)))
        return replace(trace, witness=witness)
    return trace


def describe_failure(condition: Computation) -> str:
    """Return the values that make an assertion false, if they all come from one step."""
    return _join(_Writer().list_clauses(condition))


class _Writer:
    """Writes the sentences of one trace.

    `earlier` collects the local names that other steps have computed, with their definitions. Those
    steps read another state, so their values belong beside them.
    """

    def __init__(self) -> None:
        self.earlier: list[tuple[Span, Computation]] = []
        #: The definitions that the current sentence has already.
        self._stated: set[str] = set()
        #: Whether the current sentence has cited a variable that its step had changed.
        self._follows_write = False

    def describe_outcome(self, outcome: branches.Outcome) -> str:
        """Return what a branch, loop or guard decides, and on which values."""
        match outcome:
            case branches.Guard(conditions, is_test):
                return self._explain(conditions, "" if is_test else "when ")
            case branches.Branch(syntax, holds, conditions, has_effect):
                facts = self._explain(conditions) or _state_condition(syntax, holds, conditions)
                return join(", so ", [facts, _describe_if(syntax, holds) if has_effect else ""])
            case branches.ThreadTest(syntax, holds, conditions):
                facts = self._explain(conditions) or _state_condition(syntax, holds, conditions)
                return fill("{}, so {}", facts, _describe_thread_test(outcome))
            case branches.EmptyLoop(loop, domain):
                head = quote(write_span(branches.find_binder(loop)))
                values = self._describe_values(domain) if domain else ""
                text = fill("there is no {}, so {}", join(": ", [head, values]), _skip(loop.body))
                follows_write = domain and (domain.follows_write or self._follows_write)
                return _add_then(text, bool(follows_write))
            case branches.Choice(taken):
                return Phrase("chooses ", _quote_block(taken) if taken.items else "to do nothing")
            case branches.Subject(subject):
                code = quote(write_span(subject.span))
                return _add_then(fill("{} is {}", code, subject.value or ""), subject.follows_write)
            case branches.TimedWait(arm, ticks):
                head = quote(Phrase("timeout after ", write_span(ticks.span)))
                effect = _describe_timeout(arm)
                return fill("after {} ticks of this wait, {} {}", ticks.value or "", head, effect)

    def describe_earlier(self, name: Span, definition: Computation, is_title: bool) -> str:
        """Return how a step has computed a local name that a later one reads."""
        if definition.expr.type == BOOL:
            return self._explain([definition])
        text = _describe_definition(name, definition, quotes=not is_title)
        return text and _add_then(text, definition.follows_write)

    def list_clauses(self, condition: Computation) -> list[str]:
        """Return a clause for each part of a condition that its value rests on."""
        self._stated.clear()
        return list(dict.fromkeys(self._describe_reasons(condition.list_reasons(), 0)))

    def _explain(self, conditions: Sequence[Computation], opening: str = "") -> str:
        """Return the facts behind some conditions. `then` marks the first that follows a write."""
        self._stated.clear()
        self._follows_write = False
        has_said_then = False
        clauses: dict[str, str] = {}
        reasons = (reason for condition in conditions for reason in condition.list_reasons())
        for reason in reasons:
            for clause in list(self._describe_reasons([reason], 0)):
                if clause in clauses:
                    continue
                if self._follows_write and not has_said_then:
                    opening = "then "
                    has_said_then = True
                clauses[clause] = Phrase(opening, clause)
                opening = ""
        return _join(list(clauses.values()))

    def _describe_values(self, one: Computation) -> str:
        """Return the values in an expression that is no condition."""
        self._stated.clear()
        self._follows_write = False
        values = write_formula(one) or _write_inputs(one)
        return join(", where ", [values, self._define_operands(one)])

    def _describe_reasons(self, reasons: Iterable[AnyReason], depth: int) -> Iterator[str]:
        for reason in reasons:
            if isinstance(reason, Reason):
                yield from self._describe_reason(reason, depth)
            elif clauses := list(self._describe_reasons(reason.reasons, depth)):
                names = abbreviate(describe_binding(reason.binding))
                yield from (*clauses[:-1], fill("{} ({})", clauses[-1], names))

    def _describe_reason(self, reason: Reason, depth: int) -> list[str]:
        """Return the clauses on one part of a condition.

        A local name is replaced by its definition. A call is followed by it, and so is a name whose
        definition is outdated.
        """
        condition = reason.condition
        keeps_name = isinstance(condition.expr, x.Call)
        inner: list[str] = []
        if depth < DEPTH and (definition := condition.find_definition()):
            if definition.step == condition.step:
                inner = list(self._describe_reasons(definition.list_reasons(), depth + 1))
                keeps_name |= definition.is_outdated
            else:
                self.earlier.append((condition.span, definition.as_statement()))
        has_code = is_quotable(condition.span) and not isinstance(condition.expr, x.Lit)
        if not has_code or (inner and not keeps_name):
            return inner

        self._follows_write |= condition.follows_write
        code = quote(write_span(condition.span))
        verb = "was" if condition.is_outdated else "is"
        truth = fill("{} {} {}", code, verb, name_truth(condition.is_code_true))
        if inner:
            scope = "within the function " if condition.renames_arguments else ""
            return [fill("{}, as {}{}", truth, scope, inner[0]), *inner[1:]]

        comparison = _compare(condition)
        if comparison is None:
            text = join(" with ", [truth, _write_inputs(condition)])
        else:
            is_evident = comparison and condition.is_code_true and not condition.is_outdated
            text = join(": ", [code if is_evident else truth, comparison])
        for total in reason.sums:
            text = fill("{} ({})", text, describe_sum(total))
        return [join(", where ", [text, self._define_operands(condition)])]

    def _define_operands(self, whole: Computation) -> str:
        """Return how this step has computed the local names and calls inside an expression."""
        texts: list[str] = []
        for part in map(whole.select, x.walk(whole.expr)):
            if whole.has_operand(part) and (definition := part.find_definition()):
                if definition.step != whole.step:
                    self.earlier.append((part.span, definition.as_statement()))
                elif (text := _define(part, definition)) and text not in self._stated:
                    self._follows_write |= definition.follows_write
                    self._stated.add(text)
                    texts.append(text)
        return join(" and ", texts)


def _add_then(text: str, follows_write: bool) -> str:
    """Mark a text whose values are those after an assignment of the same step."""
    return Phrase("then ", text) if follows_write else text


def _join(clauses: Sequence[str]) -> str:
    """Return the clauses that fit into one sentence."""
    for count in range(len(clauses)):
        if sum(map(len, clauses[:count])) > _LONGEST_SENTENCE:
            return join("; ", [*clauses[:count], "…"])
    return join("; ", clauses)


# ---------------------------------------------------------------- values


def _describe_definition(name: Span, definition: Computation, *, quotes: bool) -> str:
    """Return how the value of a local name or call is computed. With `quotes`, include the code."""
    inputs = write_formula(definition) or _write_inputs(definition)
    is_shown = inputs and not is_long(inputs)
    return _state_value(name, definition, quotes=quotes) if is_shown else ""


def _state_value(name: Span, definition: Computation, *, quotes: bool) -> str:
    formula = write_formula(definition)
    value = Phrase(definition.value or "")
    inputs = formula or _write_inputs(definition)
    values = fill("{} = {}", formula, value) if formula else fill("{} with {}", value, inputs)
    code = _quote_definition(definition) if quotes else ""
    return fill("{} is {}", quote(write_span(name)), join(": ", [code, values]))


def _quote_definition(definition: Computation) -> str:
    code = quote(write_span(definition.span))
    return Phrase("the earlier ", code) if definition.is_outdated else code


def _define(name: Computation, definition: Computation) -> str:
    """Return the arithmetic behind an operand, or else the code that defines a local name.

    Code that mentions the name itself, such as `x := f(x)`, is left out.
    """
    if write_formula(definition):
        return _describe_definition(name.span, definition, quotes=True)
    is_plain = (
        isinstance(name.expr, x.Call)
        or isinstance(definition.expr, x.Local)
        or name.span.text in list_names(write_span(definition.span)).values()
    )
    text = fill("{} is {}", quote(write_span(name.span)), _quote_definition(definition))
    return "" if is_plain else text


def _compare(test: Computation) -> str | None:
    """Return the relation between the operands of a comparison, unless its code and value say as much.

    Returns None for another expression.
    """
    expr = test.expr
    syntax = test.syntax
    if not isinstance(syntax, ast.Binary):
        return None
    if tuples := test.list_compared_tuples():
        opposites = dict(_SIGNS.values())
        sign = syntax.op if test.is_code_true else opposites[syntax.op]
        return join(f" {sign} ", tuples)
    if not isinstance(expr, x.Apply) or syntax.op not in _SIGNS.get(expr.op, ()):
        return None

    if_true, if_false = _SIGNS[expr.op]
    sign = if_true if test.is_true else if_false
    operands = test.operands
    formulas = list(map(write_formula, operands))
    sides = [text or side.value or "" for text, side in zip(formulas, operands, strict=True)]
    values: str = join(f" {sign} ", sides)
    if sign == "==" and not any(formulas):
        is_stated = any(isinstance(side, x.Lit) for side in expr.args)
        values = "" if is_stated else Phrase("both are ", sides[0])
    return "" if is_long(values) else values


def _write_inputs(one: Computation) -> str:
    inputs = (equate(write_span(span), value) for span, value in one.list_inputs())
    return join(", ", _select_fitting(inputs))


def _select_fitting(equations: Iterable[str]) -> list[str]:
    """Return as many different equations as fit into a sentence."""
    texts: list[str] = []
    for text in equations:
        if text not in texts and not is_long(join(", ", [*texts, text])):
            texts.append(text)
    return texts


# ---------------------------------------------------------------- what a condition makes the code do


def _state_condition(
    syntax: ast.IfStatement | ast.WhileStatement, holds: bool, conditions: Sequence[Computation]
) -> str:
    truth = state_truth(write_span(syntax.condition.span), holds)
    return _add_then(truth, any(condition.follows_write for condition in conditions))


def _describe_thread_test(test: branches.ThreadTest) -> str:
    syntax = test.syntax
    holds = test.holds
    if isinstance(syntax, ast.IfStatement):
        return _describe_if(syntax, holds) or f"enters the `{'if' if holds else 'else'}`"
    if holds:
        return "enters the `while`"
    return "the loop ends" if test.has_run else _skip(syntax.body)


def _describe_if(syntax: ast.IfStatement, holds: bool) -> str:
    """Return the jump that an `if` leads to, since that is no step, or else the block that it skips."""
    if holds and jumps(syntax.then):
        return Phrase("goes on to ", _quote_block(syntax.then))
    if holds and isinstance(other := syntax.orelse, ast.IfStatement) and other.then.items:
        return fill("{} under `else if {}`", _skip(other.then), write_span(other.condition.span))
    skipped = branches.find_skipped(syntax, holds)
    return _skip(skipped) if skipped else ""


def _describe_timeout(arm: ast.TimeoutArm) -> str:
    """Say what a timeout does once it is due. A guard, or code that may block, can keep it from running."""
    guard = fill(" if {} is then true", quote(write_span(arm.when.span))) if arm.when else ""
    if any(isinstance(one, _MAY_BLOCK) for one in list_syntax(arm.body.span)):
        return Phrase("is due", guard)
    return Phrase(join(" ", ["can run", _quote_block(arm.body) if arm.body.items else ""]), guard)


def _skip(block: ast.Block) -> str:
    return Phrase("skips ", _quote_block(block))


def _quote_block(block: ast.Block) -> str:
    """Return a short block, or its first statement that sends, or else the first that has an effect."""
    text = write_span(block.items[0].span.to(block.items[-1].span)) if block.items else ""
    if len(text) <= _LONGEST_BLOCK:
        return quote(text)
    groups = (item.body.items if isinstance(item, ast.Atomic) else (item,) for item in block.items)
    items = [item for group in groups for item in group]
    sends = [item for item in items if isinstance(item, ast.Send | ast.Broadcast | ast.Reply)]
    effects = [item for item in items if not isinstance(item, ast.Let | ast.LocalVariable)]
    chosen = (sends or effects or block.items)[0]  # one in a branch or loop might not run
    return Phrase("the block with ", quote(write_span(find_head(chosen.span))))


def describe_reversal(reversal: Reversal) -> str:
    """Say what a switch makes the code do, despite which operands, and because of which constants."""
    switch = reversal.switch
    elements = [equate(Name(name), value) for name, value in reversal.elements]
    truths = []
    inputs: list[str] = []
    for operand in reversal.overruled:
        truths.append(fill("{} is {}", quote_code(operand.code), name_truth(operand.value)))
        inputs += [equate(write_span(span), value) for span, value in operand.inputs]
    facts = join(" and ", truths)
    if values := _select_fitting(text for text in inputs if text not in elements):
        facts = fill("{} ({})", facts, join(", ", values))

    constants = join(
        " and ", [fill("{} is {}", Name(name), value) for name, value in switch.constants]
    )
    effect = join(" for ", [_describe_switch(switch), join(", ", elements)])
    return fill("{}, because {}", join(" although ", [effect, facts]), constants)


def _describe_switch(switch: Switch) -> str:
    """Say what a statement, handler or expression does where a switch decides its condition."""
    owner = switch.owner
    condition = switch.condition.span
    holds = switch.holds
    if isinstance(owner, s.If):
        blocks = (owner.then, owner.orelse) if holds else (owner.orelse, owner.then)
        taken, other = (quote_statements(block, condition) for block in blocks)
        if taken:
            return Phrase("runs ", join(" instead of ", [taken, other]))
        if other:
            return Phrase("skips ", other)
    elif isinstance(owner, x.Cond) and isinstance(find_expression(owner.span), ast.Conditional):
        branch = "then" if holds else "else"
        return fill("takes the `{}` branch of {}", branch, quote_code(owner.span))
    elif isinstance(owner, s.For) and holds:  # a thread evaluates the domain before the body
        return Phrase("lets the loop run ", quote_statements(owner.body, condition) or "its body")
    elif isinstance(body := getattr(owner, "body", None), tuple):
        return Phrase(
            "runs " if holds else "skips ", quote_statements(body, condition) or "its body"
        )
    elif isinstance(owner, s.Await | s.Require) and holds:
        return Phrase("passes ", quote_code(owner.span) or quote_code(condition))
    return fill("takes {} to be {}", quote_code(condition), name_truth(holds))


# ---------------------------------------------------------------- sources
# Says where a value comes from: its statement, with the values that this computes or passes on.

_SENDS = ast.Send | ast.Reply | ast.Broadcast
_PASSES = ast.Assign | ast.Let | ast.LocalVariable | ast.CallStatement | ast.ReturnStatement


def describe_sources(
    sources: Iterable[SourceValue], stated: set[Span]
) -> Iterator[tuple[str, float]]:
    """Yield a line for each statement, with the least distance of what the line says.

    Other lines have `stated` some code already.
    """
    equations = defaultdict[Span, dict[Span, str]](dict)
    distances = defaultdict[Span, list[float]](list)
    for statement, value, distance in sources:
        if value is None:
            if any(is_inside(code, statement) for code in stated):
                continue
        elif value.span not in stated and (text := _write_value(value, statement)):
            equations[statement].setdefault(value.span, text)
        else:
            continue
        distances[statement].append(distance)

    for statement, own in distances.items():
        values = join(", ", dict.fromkeys(equations[statement].values()))
        yield join(": ", [quote(write_span(statement)), values]), min(own)


def _write_value(part: Computation, statement: Span) -> str:
    """Return the equation for a part of a statement, or nothing if it would say nothing new."""
    syntax = list_syntax(statement)[0]
    value = Phrase(part.value or "")
    if not isinstance(syntax, _PASSES | _SENDS) or part.span == statement:
        return ""
    if isinstance(syntax, ast.Assign) and is_inside(part.span, syntax.target.span):
        return ""
    if isinstance(part.syntax, COPIES):
        # The change that an assignment makes shows the copied value already.
        is_assigned = isinstance(syntax, ast.Let | ast.Assign)
        is_plain = is_assigned or isinstance(part.expr.type, t.Role | t.NodeId)
        text = "" if is_plain else equate(write_span(part.span), value)
    elif formula := write_formula(part):
        text = fill("{} = {}", formula, value)
    elif isinstance(part.expr, x.Call) and (body := part.find_definition()) and write_formula(body):
        text = fill("{} = {} = {}", write_span(body.span), write_formula(body), value)
    else:
        own = syntax.target.span.text if isinstance(syntax, ast.Assign) else ""
        inputs = (equate(write_span(span), v) for span, v in part.list_inputs() if span.text != own)
        text = join(", ", dict.fromkeys(inputs))
    return "" if is_long(text) else text


# ---------------------------------------------------------------- equations
# Writes arithmetic with values in place of its operands, such as `19 * 50 div 1000`.

_SUMS = ("+", "-")
_PRODUCTS = ("*", "div", "mod")
_FUNCTIONS = ("min", "max")
_LONGEST_VALUES = 72


def is_long(values: str) -> bool:
    """Return whether some values are too many to state. A number counts as one digit."""
    length = len(abbreviate(values))
    for term in list_terms(values):
        if term.source and isinstance(term.source.type, Int):
            length -= len(term.head) - 1
    return length > _LONGEST_VALUES


def write_formula(one: Computation) -> str:
    """Return an arithmetic expression or a range with values in place of its operands; else nothing."""
    operation = one.strip_conversion().operation
    return write_operation(operation) if operation else ""


def write_operation(operation: Operation) -> str:
    """Return an operator with the values of its operands."""
    sign, operands = operation
    texts = [_write_operand(operand, sign, is_first=not n) for n, operand in enumerate(operands)]
    if sign in _FUNCTIONS:
        return fill("{}({})", sign, join(", ", texts))
    if len(operands) == 1:
        return fill("-({})", write_formula(operands[0]))
    return join(sign if sign == ".." else f" {sign} ", texts)


def _write_operand(operand: Computation, sign: str, *, is_first: bool) -> str:
    text = write_formula(operand) or Phrase(operand.value or "")
    is_bare = sign in _FUNCTIONS or _reads_alike_bare(operand, sign, is_first=is_first)
    return text if is_bare else fill("({})", text)


def _reads_alike_bare(operand: Computation, sign: str, *, is_first: bool) -> bool:
    """Does an operand need no parentheses? They also stay where a reader might doubt the precedence: around
    `mod` in a sum, around shifts, and around a negative number that is divided or follows a sign.
    """
    inner = operand.operation
    if inner is None or len(inner.operands) == 1:
        value = operand.value and operand.value.value
        is_negative = inner is not None or (isinstance(value, int) and value < 0)
        return not is_negative or sign == ".." or (is_first and sign in (*_SUMS, "*"))
    if inner.sign in _FUNCTIONS or (inner.sign == "**" and sign in (*_SUMS, *_PRODUCTS)):
        return True
    if sign in _SUMS:
        return inner.sign in ("*", "div") or (is_first and inner.sign in _SUMS)
    return is_first and sign in _PRODUCTS and inner.sign in _PRODUCTS
