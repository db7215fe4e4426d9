"""Words an expression of a step with the values that it read, through local names and functions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression
from dsmc.ir import expr as x
from dsmc.ir.access import variables_in
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import OPS, Op, RangeError
from dsmc.ir.types import BOOL
from dsmc.traces.explanation.why import Binding, Condition, Fact, Why, is_bound
from dsmc.traces.record.accesses import Location, Values, list_reads
from dsmc.traces.record.code import is_inside, list_names, write_span
from dsmc.traces.record.phrases import Phrase, equate, fill, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.conditions import describe_binding, describe_sum, state_truth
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
_ADDITIVE = (Op.ADD, Op.SUB)
_ARITHMETIC = (*_ADDITIVE, Op.MUL, Op.DIV, Op.MOD, Op.UNION, Op.INTERSECT, Op.MINUS)
#: Values that take more characters than this are left out.
_LONGEST = 72
#: Definitions are followed through so many local names and functions.
DEPTH = 3


class Scope:
    """The values at one point of a step, and the `definitions` of the local names that are read there."""

    def __init__(
        self, step: int, world: World, names: Values, definitions: Mapping[Location, Definition]
    ) -> None:
        self.step, self.world, self.names, self._definitions = step, world, dict(names), definitions

    def show(self, e: x.Expr) -> Shown | None:
        """Return the value of an expression, or None if it has none here."""
        try:
            is_closed = is_bound(e, self.names)
            return Shown(e.type, evaluate(e, self.world, self.names)) if is_closed else None
        except RangeError:
            return None

    def bind(self, names: Values) -> Scope:
        """Return the scope with further names, such as those of a quantifier."""
        return Scope(self.step, self.world, names, self._definitions)

    def find_definition(self, e: x.Expr, *, must_hold_now: bool = False) -> Definition | None:
        """Return the code of the spec that computes a local name or a call, if that is what `e` is.

        Copies are followed to their source. With `must_hold_now`, code whose variables have changed
        since is not.
        """
        found, scope = None, self
        while definition := scope._look_up(e):
            e, scope = definition
            then, now = scope.world.state, self.world.state
            if must_hold_now and any(then[name] != now[name] for name in variables_in([e])):
                break
            if is_quotable(e) and not isinstance(e, x.Lit):
                found = definition
            if not (isinstance(e, x.Local) or _is_variable(e)):
                break
        return found

    def _look_up(self, e: x.Expr) -> Definition | None:
        """Return the body of a call or the last value of a local name; of a conditional, its branch."""
        e, found = _unwrap(e), None
        if isinstance(e, x.Call) and self.show(e):
            function = self.world.functions[e.function]
            pairs = zip(function.parameters, e.args, strict=True)
            names = {name: evaluate(arg, self.world, self.names) for (name, _), arg in pairs}
            found = function.body, Scope(self.step, self.world, names, {})
        elif isinstance(e, x.Local):
            found = self._definitions.get(Location("", (e.name,)))
        elif _is_variable(e) and self.show(e):
            reads = list_reads(e, self.world, self.names)
            found = self._definitions.get(reads.pop()) if len(reads) == 1 else None
        if found is None:
            return None
        e, scope = _unwrap(found[0]), found[1]
        while isinstance(e, x.Cond) and e.type != BOOL and (test := scope.show(e.condition)):
            e = _unwrap(e.yes if test.value else e.no)
        return e, scope


Definition = tuple[x.Expr, Scope]


class Describer:
    """Describes expressions in clauses.

    `earlier` collects the local names that other steps have computed, with their definitions. Those
    steps read another state, so their values belong beside them.
    """

    def __init__(self) -> None:
        self.earlier: list[tuple[x.Expr, Definition]] = []
        #: The definitions that the current sentence has already.
        self.stated: set[str] = set()

    def describe_condition(self, e: x.Expr, scope: Scope, depth: int = 0) -> list[str]:
        """Return a clause for each part of a condition that its value rests on."""
        if (value := scope.show(e := _strip_negation(e))) is None:
            return []
        facts = Why(scope.world).explain(e, scope.names, bool(value.value))
        return list(self._describe_facts(facts, scope, depth))

    def describe_values(self, e: x.Expr, scope: Scope) -> str:
        """Return the values in an expression that is no condition."""
        values = _write_formula(e, scope) or _list_inputs(e, scope)
        return join(", where ", [values, self._define_operands(e, scope)])

    def _describe_facts(self, facts: Iterable[Fact], scope: Scope, depth: int) -> Iterator[str]:
        for fact in facts:
            if isinstance(fact, Binding):
                if clauses := list(self._describe_facts(fact.details, scope, depth)):
                    names = describe_binding(fact)
                    yield from (*clauses[:-1], fill("{} ({})", clauses[-1], abbreviate(names)))
            elif isinstance(fact, Condition) and fact.value is not None:
                yield from self._describe_fact(fact, scope.bind(fact.names), depth)

    def _describe_fact(self, fact: Condition, scope: Scope, depth: int) -> list[str]:
        """A local name is replaced by its definition, and a call is followed by it."""
        e, reasons = _strip_negation(fact.expr), []
        if depth < DEPTH and (definition := scope.find_definition(e)):
            if definition[1].step == scope.step:
                reasons = self.describe_condition(*definition, depth + 1)
            else:
                self.earlier.append((e, definition))
        if not is_quotable(e) or isinstance(e, x.Lit) or (reasons and not isinstance(e, x.Call)):
            return reasons
        code, is_true = write_span(e.span), find_truth(e, scope)
        truth = state_truth(code, is_true)
        if reasons:
            return [fill("{}, as {}", truth, reasons[0]), *reasons[1:]]
        values = _compare(e, scope)
        if values is None:
            text = join(" with ", [truth, _list_inputs(e, scope)])
        else:
            text = join(": ", [quote(code) if values and is_true else truth, values])
        for one in (one for one in fact.operands if one.summands):
            text = fill("{} ({})", text, describe_sum(one))
        return [join(", where ", [text, self._define_operands(e, scope)])]

    def _define_operands(self, e: x.Expr, scope: Scope) -> str:
        """Return how this step has computed the local names and calls inside an expression."""
        found: list[str] = []
        for part in x.walk(e):
            if part is not e and _is_operand(part, e) and (one := scope.find_definition(part)):
                if one[1].step != scope.step:
                    self.earlier.append((part, one))
                elif (text := _define(part, *one)) not in self.stated:
                    self.stated.add(text)
                    found.append(text)
        return join(" and ", found)


def describe_definition(name: x.Expr, e: x.Expr, scope: Scope, *, quotes: bool) -> str:
    """Return how the value of a local name or call is computed. With `quotes`, include the code."""
    formula, value = _write_formula(e, scope), Phrase(scope.show(e) or "")
    inputs = formula or _list_inputs(e, scope)
    if not inputs or _is_long(inputs):
        return ""
    values = fill("{} = {}", formula, value) if formula else fill("{} with {}", value, inputs)
    code = quote(write_span(e.span)) if quotes else ""
    return fill("{} is {}", quote(write_span(name.span)), join(": ", [code, values]))


def _define(name: x.Expr, e: x.Expr, scope: Scope) -> str:
    """Return the arithmetic behind an operand, or else the code that defines a local name.

    Code that mentions the name itself, such as `x := f(x)`, is left out.
    """
    if _write_formula(e, scope):
        return describe_definition(name, e, scope, quotes=True)
    code = write_span(e.span)
    is_plain = (
        isinstance(name, x.Call)
        or isinstance(e, x.Local)
        or name.span.text in list_names(code).values()
    )
    return "" if is_plain else fill("{} is {}", quote(write_span(name.span)), quote(code))


def find_truth(e: x.Expr, scope: Scope) -> bool:
    """Return the value of a condition's code. Lowering adds and cancels negations, but keeps the span."""
    syntax = find_expression(e.span)
    is_negated = isinstance(syntax, ast.Negated) or (
        isinstance(syntax, ast.Binary) and syntax.op == "not in"
    )
    e = _strip_negation(e)
    is_cancelled = is_negated and not (isinstance(e, x.Apply) and e.op is Op.NOT)
    return bool(evaluate(e, scope.world, scope.names)) != is_cancelled


def is_quotable(e: x.Expr) -> bool:
    """Is it an expression of the spec, and not one that lowering or a library has made?

    The code of a component has the span of its instance's name, or of the handler that it calls.
    """
    syntax = None if is_prelude(e.span.source) else find_expression(e.span)
    return syntax is not None and not isinstance(syntax, ast.Assign | ast.Ident | ast.Pattern)


def _is_operand(part: x.Expr, whole: x.Expr) -> bool:
    return part.span != whole.span and is_inside(part.span, whole.span) and is_quotable(part)


def _is_variable(e: x.Expr) -> bool:
    return isinstance(e, x.Global) or (
        isinstance(e, x.Apply) and e.op is Op.GET and _is_variable(e.args[0])
    )


def _unwrap(e: x.Expr) -> x.Expr:
    return _unwrap(e.of) if isinstance(e, x.Convert) else e


def _strip_negation(e: x.Expr) -> x.Expr:
    """`not in` and the false branch of a thread negate an operand that has their own span."""
    while isinstance(e, x.Apply) and e.op is Op.NOT and e.args[0].span == e.span:
        e = e.args[0]
    return e


def _compare(e: x.Expr, scope: Scope) -> str | None:
    """Return the relation between the operands of a comparison, unless its code and value say as much.

    Returns None for another expression.
    """
    syntax = find_expression(e.span)
    if not (
        isinstance(e, x.Apply)
        and isinstance(syntax, ast.Binary)
        and syntax.op in _SIGNS.get(e.op, ())
    ):
        return None
    holds = evaluate(e, scope.world, scope.names)
    sign, formulas = _SIGNS[e.op][not holds], [_write_formula(one, scope) for one in e.args]
    sides = [text or scope.show(one) or "" for text, one in zip(formulas, e.args, strict=True)]
    values: str = join(f" {sign} ", sides)
    if sign == "==" and not any(formulas):
        is_stated = any(isinstance(one, x.Lit) for one in e.args)
        values = "" if is_stated else Phrase("both are ", sides[0])
    return "" if _is_long(values) else values


def _write_formula(e: x.Expr, scope: Scope) -> str:
    """Return an arithmetic expression or a range with values in place of its operands; else nothing."""
    e = _unwrap(e)
    if not isinstance(e, x.Apply) or e.op not in (*_ARITHMETIC, Op.RANGE):
        return ""
    if not isinstance(find_expression(e.span), ast.Binary | ast.Interval):
        return ""
    operands = []
    for n, operand in enumerate(map(_unwrap, e.args)):
        text = _write_formula(operand, scope)
        is_chained = not n and isinstance(operand, x.Apply) and {e.op, operand.op} <= {*_ADDITIVE}
        operands.append(
            fill("({})", text) if text and not is_chained else text or scope.show(operand) or ""
        )
    return join(".." if e.op is Op.RANGE else f" {OPS[e.op].spellings[0][1]} ", operands)


def _list_inputs(e: x.Expr, scope: Scope) -> str:
    """Return the values of the largest parts of an expression that have one."""
    inputs: dict[str, str] = {}
    waiting = list(x.children(e))[::-1]
    while waiting:
        part = waiting.pop()
        varies = any(isinstance(one, x.Local | x.Global) for one in x.walk(part))
        is_input = varies and _is_operand(part, e) and not isinstance(part, x.Make)
        if is_input and (value := scope.show(part)):
            if not isinstance(find_expression(part.span), ast.OwnNode):
                inputs.setdefault(write_span(part.span), equate(write_span(part.span), value))
        else:
            waiting += list(x.children(part))[::-1]
    values = join(", ", inputs.values())
    return "" if _is_long(values) else values


def _is_long(values: str) -> bool:
    return len(abbreviate(values)) > _LONGEST
