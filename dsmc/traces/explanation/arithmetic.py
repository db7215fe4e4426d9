"""Selects the arithmetic that a trace shows: where a wide value is rounded, wrapped, capped or overflows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple, TypeGuard

from dsmc.base.frozen import cache_on_node
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_enclosing, find_expression, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, list_conditions
from dsmc.ir.names import written
from dsmc.ir.ops import Op
from dsmc.ir.width import is_wide_domain, is_wide_integer, list_wide_choices
from dsmc.traces.explanation.computations import (
    AnyReason,
    Computation,
    Operation,
    Reason,
    Recorder,
    get_sign,
    has_wide_operand,
)
from dsmc.traces.record.accesses import Access, Evaluation, Location
from dsmc.traces.record.code import find_written, is_quotable, is_written
from dsmc.traces.record.data import Change, Execution, Step, TraceData
from dsmc.traces.record.graph import BACKGROUND, UNRELATED
from dsmc.traces.record.locations import locate
from dsmc.traces.record.phrases import Name, Phrase, equate, join
from dsmc.traces.record.terms import Shown

_LOSSY = (Op.DIV, Op.MOD, Op.LEAST, Op.GREATEST)
_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE)


class Calculation(NamedTuple):
    """A formula or conditional that rounds, wraps or caps a value, or a formula that overflows.

    `name` is the local name or call that it defines. `update` is the operation of a `+=` or `-=`.
    """

    formula: Computation
    name: Span | None
    only_rounds: bool = False
    update: Operation | None = None


class Arithmetic(NamedTuple):
    """The choices and the calculations of a step that matter. A choice has no earlier value."""

    picks: tuple[Change, ...]
    calculations: list[Calculation]


def find_arithmetic(trace: TraceData) -> Iterator[tuple[Step, Arithmetic]]:
    """Yield each step with its choices and arithmetic, from the last one to the start."""
    run = trace.execution
    assert run is not None
    has_failed = bool(run.steps and run.steps[-1].error)
    may_calculate = has_failed or list_wide_choices(run.system) or _has_lossy_code(run.system)
    recorder = Recorder(run.system)
    for step in reversed(trace.explained):
        number = step.number
        accesses = run.get_graph().accesses[number]
        needed = [access for access in accesses if access.distance < BACKGROUND]
        if number:
            picks = [*_list_wide_picks(step, run, needed), *_list_narrow_picks(step, accesses)]
        else:
            picks = list(_list_initial_choices(step, needed))
        if not may_calculate:
            yield step, Arithmetic(tuple(picks), [])
            continue

        before = trace.states[number - 1] if number else {}
        values = [value for _, value in recorder.record(number, before, needed)]
        yield step, Arithmetic(tuple(picks), _list_step_calculations(step, values))


def _list_step_calculations(step: Step, values: list[Computation]) -> list[Calculation]:
    """Return the calculations behind the values of a step, and last the overflow that ends it, if any."""
    calculations: list[Calculation] = []
    for value in values:
        calculations += _search(value, _find_name(value))
    if step.error and values and (overflow := _find_overflow(values[-1])):
        others = [c for c in calculations if c.formula.expr is not overflow.formula.expr]
        return [*others, overflow]
    return calculations


def _list_wide_picks(step: Step, run: Execution, needed: Sequence[Access]) -> Iterator[Change]:
    """Yield the wide choices of a step that matter. Without a record, as in a long loop, all may."""
    statements = [access.evaluation.statement for access in needed if access.evaluation]
    is_unrecorded = len(statements) < len(needed)
    for pick, value, loop_variables in run.get_picked(step.number):
        if is_written(pick.span) and (pick in statements or is_unrecorded):
            name = Phrase(Name(written(pick.name)))
            shown = Phrase(Shown(pick.type, value))
            iteration = join(", ", [equate(Name(v.name), v.value) for v in loop_variables])
            yield Change(name, "", shown, step.lane, iteration=iteration or None)


def _list_narrow_picks(step: Step, accesses: Sequence[Access]) -> Iterator[Change]:
    """Yield the other choices that the violation depends on. The record binds each after its domain."""
    for domain, binding in pairwise(accesses):
        if not (domain.evaluation and binding.evaluation) or binding.distance >= UNRELATED:
            continue
        pick = domain.evaluation.statement
        chosen = binding.evaluation.expr
        if not (isinstance(pick, s.Pick) and isinstance(chosen, x.Lit)):
            continue
        is_own = isinstance(find_written(pick.span), ast.Pick) and not domain.evaluation.receiver
        if is_own and not is_wide_domain(pick.domain):
            name = Phrase(Name(written(pick.name)))
            yield Change(name, "", Phrase(Shown(pick.type, chosen.value)), step.lane)


def _list_initial_choices(start: Step, needed: Sequence[Access]) -> Iterator[Change]:
    """Yield the initial values that matter and come from a wide choice."""
    picked_names = set()
    for access in needed:
        pick = access.evaluation.statement if access.evaluation else None
        if isinstance(pick, s.Pick) and is_wide_domain(pick.domain):
            picked_names.add(Location("", (pick.name,)))

    chosen = [access.target for access in needed if access.target and picked_names & access.sources]
    for change in start.changes:
        if change.place and any(map(locate(change.place).overlaps, chosen)):
            yield change


def list_final_calculations(trace: TraceData, prop: y.Property) -> Iterator[Calculation]:
    """Yield the calculations of a property that the last state decides."""
    run = trace.execution
    if not isinstance(prop, y.Invariant | y.Quiescent | y.Reachable) or trace.diagnosis:
        return
    if run and _has_lossy_code(run.system):
        state = trace.states[-1]
        access = Access(frozenset(), evaluation=Evaluation(prop.expr, state, {}))
        for _, whole in Recorder(run.system).record(trace.length, state, [access]):
            yield from _search(whole)


@cache_on_node
def _has_lossy_code(system: y.System) -> bool:
    roots = [*list_conditions(system), *s.all_exprs(system.init)]
    roots += (function.body for function in system.functions)
    for action in system.actions:
        roots += (*head_of(action), *s.all_exprs(action.body))
    return any(_may_lose(part) or _may_replace(part) for root in roots for part in x.walk(root))


def _may_lose(e: x.Expr) -> TypeGuard[x.Apply]:
    """Is it an operator of the spec that can round, wrap or cap a wide value?"""
    return isinstance(e, x.Apply) and e.op in _LOSSY and has_wide_operand(e) and is_quotable(e.span)


def _may_replace(e: x.Expr) -> bool:
    """Is it an `if` of the spec that compares a wide value to choose between two numbers?"""
    if not (isinstance(e, x.Cond) and isinstance(e.type, t.Int)):
        return False
    test = e.condition
    compares = isinstance(test, x.Apply) and test.op in _COMPARISONS and has_wide_operand(test)
    return compares and is_quotable(e.span) and isinstance(find_expression(e.span), ast.Conditional)


def _find_name(value: Computation) -> Span | None:
    """Return the name that a `let` gives to a value."""
    if _may_contain_loss(value.expr) and is_quotable(value.span):
        match list_syntax(find_enclosing(value.span))[0]:
            case ast.Let((name,), bound) if bound.span == value.span:
                return name.span
    return None


def _may_contain_loss(e: x.Expr) -> bool:
    return any(isinstance(p, x.Call) or _may_lose(p) or _may_replace(p) for p in x.walk(e))


def _search(result: Computation, name: Span | None = None) -> Iterator[Calculation]:
    """Yield the calculations that a result rests on, each after those of its operands."""
    if not _may_contain_loss(result.expr):
        return
    result = result.strip_conversion()
    if not result.value:
        for part in result.list_evaluated():
            yield from _search(part)
            if not part.value:  # the step has failed here
                return
    elif result.expr.type == t.BOOL:
        for condition in _list_conditions(result.list_reasons()):
            for part in condition.list_evaluated():
                yield from _search(part)
    elif result.operation:
        yield from _search_formula(result, name)
    else:
        yield from _search_parts(result, name)


def _search_formula(formula: Computation, name: Span | None) -> Iterator[Calculation]:
    """Yield the calculations in the leaves of a formula, and then the formula if an operator is lossy."""
    terms = list(_list_terms(formula))
    for term in terms:
        if not term.operation:
            yield from _search(term)
    losses = [term.expr for term in terms if _loses(term)]
    if losses and is_quotable(formula.span):
        only_rounds = all(isinstance(loss, x.Apply) and loss.op is Op.DIV for loss in losses)
        yield Calculation(formula, name, only_rounds)


def _search_parts(whole: Computation, name: Span | None) -> Iterator[Calculation]:
    """Yield the calculations inside other code. A call, `if` or `let` has the value of its last part."""
    parts = list(whole.list_evaluated())
    if not parts:
        return
    *earlier, last = parts
    for part in earlier:
        yield from _search(part)

    if isinstance(whole.expr, x.Call) and is_quotable(whole.span):
        name = whole.span
    if _replaces(whole):
        yield from (inner for inner in _search(last) if inner.formula.span != last.span)
        yield Calculation(whole, name)
    elif isinstance(whole.expr, x.Call | x.Cond | x.Let):
        yield from _search(last, name)
    else:
        yield from _search(last)


def _list_conditions(reasons: Iterable[AnyReason]) -> Iterator[Computation]:
    for reason in reasons:
        if isinstance(reason, Reason):
            yield reason.condition
        else:
            yield from _list_conditions(reason.reasons)


def _list_terms(formula: Computation) -> Iterator[Computation]:
    """Yield a formula, and its operands at all levels."""
    yield formula
    for operand in formula.operation.operands if formula.operation else ():
        yield from _list_terms(operand)


def _loses(result: Computation) -> bool:
    """Does an operator round, wrap or cap, with the values that it has here?

    `(n + 50) div 100` rounds even if it leaves no remainder, so each summand is tested. Of `min` and `max`,
    a constant operand is the cap. If there is none, either operand may be.
    """
    if not (_may_lose(e := result.expr) and result.value):
        return False
    left, right = result.operands
    if e.op is Op.DIV:
        return any(_get_number(part) % _get_number(right) for part in _list_summands(left))
    if e.op is Op.MOD:
        return _get_number(result) != _get_number(left)
    varying = (part for part in (left, right) if not isinstance(part.expr, x.Lit))
    return any(_get_number(part) != _get_number(result) for part in varying)


def _replaces(conditional: Computation) -> bool:
    """Does an `if` wrap or cap, with the values that it has here? That depends on the branch it skips."""
    if not (_may_replace(conditional.expr) and conditional.value):
        return False
    test, yes, no = (part.strip_conversion() for part in conditional.operands)
    taken, skipped = (yes, no) if test.is_true else (no, yes)
    if not skipped.value or _get_number(skipped) == _get_number(taken):
        return False
    avoided = _get_number(skipped)

    # It may skip the compared value, as in `if n > MAX then n - SIZE else n`.
    sides = [side.strip_conversion().expr for side in test.operands]
    if skipped.expr in sides and not _is_constant(skipped.expr):
        is_jump = is_wide_integer(t.Int(0, abs(avoided - _get_number(taken))))
        is_cap = taken.expr in sides or _is_constant(taken.expr)
        return is_cap or (is_jump and any(map(_is_constant, sides)))

    # Or a value that exceeds the types of its operands, as in `if n == MAX then 0 else n + 1`.
    leaves = (term.expr for term in _list_terms(skipped) if not term.operation)
    ranges = [
        leaf.type for leaf in leaves if isinstance(leaf.type, t.Int) and not _is_constant(leaf)
    ]
    if not ranges:
        return False
    return not min(r.low for r in ranges) <= avoided <= max(r.high for r in ranges)


def _is_constant(e: x.Expr) -> bool:
    return not any(isinstance(part, x.Local | x.Global | x.Call) for part in x.walk(e))


def _find_overflow(failed: Computation) -> Calculation | None:
    """Return the wide arithmetic whose result is out of range, if that leaves an expression undefined."""
    failed = _find_innermost_undefined(failed)
    if failed.value or not isinstance(failed.expr, x.Convert):
        return None

    result = failed.strip_conversion()
    while isinstance(result.expr, x.Cond):
        _, taken_branch = result.list_evaluated()
        result = taken_branch.strip_conversion()
    name = None
    if is_quotable(result.span) and (definition := result.find_definition()):
        name = result.span
        result = definition

    expr = result.expr
    if not (is_wide_integer(expr.type) and is_written(expr.span)):
        return None
    if result.operation:
        return Calculation(result, name)
    # The sum of a `+=` or `-=` has the code of the whole assignment.
    if (
        isinstance(expr, x.Apply)
        and expr.op in (Op.ADD, Op.SUB)
        and isinstance(result.syntax, ast.Assign)
    ):
        operands = [part.strip_conversion() for part in result.operands]
        return Calculation(result, name, update=Operation(get_sign(expr.op), operands))
    return None


def _find_innermost_undefined(whole: Computation) -> Computation:
    for part in whole.list_evaluated():
        if not part.value:
            return _find_innermost_undefined(part)
    return whole


def _list_summands(total: Computation) -> list[Computation]:
    if isinstance(total.expr, x.Apply) and total.expr.op in (Op.ADD, Op.SUB):
        return [part for operand in total.operands for part in _list_summands(operand)]
    return [total]


def _get_number(computation: Computation) -> int:
    assert computation.value is not None
    return int(computation.value.value)
