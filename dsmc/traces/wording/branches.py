"""Says what a branch or loop test decides, on which values, and what it skips."""

from __future__ import annotations

from contextlib import suppress

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression, find_head, find_statement, list_syntax
from dsmc.ir import expr as x
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.system import Construct, Origin
from dsmc.ir.types import BOOL
from dsmc.traces.explanation.why import Condition, Why
from dsmc.traces.record.accesses import Branch
from dsmc.traces.record.code import list_names, write_span
from dsmc.traces.record.data import AnyTrace, Step, TraceData
from dsmc.traces.record.phrases import Name, Phrase, equate, fill, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.conditions import list_operands, name_truth

_LONGEST = 44  # of quoted code; of a longer block only one statement is quoted
_SHORT = 20  # the outcome of a branch gives the values that are at most so long


def add_outcomes(trace: AnyTrace) -> AnyTrace:
    """Return a sliced trace with the outcomes of the `if` statements inside its steps."""
    if trace.execution is None or not trace.execution.accesses:
        return trace
    steps = []
    for step in trace.recorded:
        accesses = trace.execution.accesses[step.number]
        outcomes = [_describe_outcome(one.branch) for one in accesses if one.branch]
        steps.append(replace(step, branches=tuple(dict.fromkeys(filter(None, outcomes)))))
    return trace.with_steps(steps)


def _describe_outcome(branch: Branch) -> str:
    """Return the value of a condition, and the short values of the local names in its code."""
    condition, span = branch.statement.condition, branch.statement.condition.span
    syntax = find_statement(branch.statement.span)
    if not isinstance(syntax, ast.IfStatement):
        return ""
    if is_prelude(span.source):  # an inlined function of a component
        span = syntax.condition.span
    if not (text := write_span(span)):
        return ""
    owners = {
        one.of.span for one in list_syntax(span) if isinstance(one, ast.Member | ast.Numbered)
    }
    alone = {name for place, name in list_names(text).items() if place not in owners}
    bound = x.collect_names(condition).bound
    values: dict[str, str] = {}
    for e in x.walk(condition):
        if isinstance(e, x.Local) and e.span.text in alone - {text, "self"} and e.name not in bound:
            values[e.span.text] = Phrase(Shown(e.type, branch.names[e.name]))
    short = [equate(Name(name), value) for name, value in values.items() if len(value) <= _SHORT]
    return join(
        " with ", [fill("{} is {}", quote(text), name_truth(branch.holds)), join(", ", short)]
    )


def describe_test(trace: TraceData, step: Step) -> str:
    """Return a sentence on what the test of a thread decides; nothing for another step."""
    if trace.execution is None or step.thread is None:
        return ""
    taken = trace.execution.steps[step.number - 1]
    origin = taken.action.origin
    may_test = step.is_branch or origin.construct in (Construct.CONTROL, Construct.LOOP_END)
    if not may_test or step.plain_title != origin.text:
        return ""
    syntax, holds = find_statement(origin.span), _passes(origin)
    if isinstance(syntax, ast.ForStatement) and not holds and not _has_run(trace, step):
        head = find_head(syntax.span)._replace(start=syntax.name.span.start)
        return fill(
            "there is no {}, so skips {}", quote(write_span(head)), _quote_block(syntax.body)
        )
    if not isinstance(syntax, ast.IfStatement | ast.WhileStatement):
        return ""
    functions = {one.name: one for one in trace.execution.system.functions}
    world = World(functions, trace.states[step.number - 1])
    facts = _explain_test(taken, world, syntax, holds)
    effect: str
    if isinstance(syntax, ast.IfStatement):
        skipped = syntax.orelse if holds else syntax.then
        effect = (
            Phrase("skips ", _quote_block(skipped))
            if isinstance(skipped, ast.Block)
            else "enters the `if`"
        )
    elif _has_run(trace, step):
        effect = "the loop repeats" if holds else "the loop ends"
    else:
        effect = "enters the `while`" if holds else Phrase("skips ", _quote_block(syntax.body))
    return fill("{}, so {}", facts, effect)


def _passes(origin: Origin) -> bool:
    return origin.construct is not Construct.LOOP_END and not origin.is_false_edge


def _has_run(trace: TraceData, step: Step) -> bool:
    """Did the thread enter the loop when it last took this test?"""
    assert trace.execution is not None
    span = trace.execution.steps[step.number - 1].action.origin.span
    for other in reversed(trace.steps[1 : step.number]):
        origin = trace.execution.steps[other.number - 1].action.origin
        if origin.span == span and (other.lane, other.thread) == (step.lane, step.thread):
            return _passes(origin)
    return False


def _explain_test(
    taken: TracedStep, world: World, syntax: ast.IfStatement | ast.WhileStatement, holds: bool
) -> str:
    why, names = Why(world), {name: value for name, value, _ in taken.labels}
    with suppress(RangeError, KeyError):  # the step fails, or a name is no label of it
        for e in x.walk(taken.action.guard):
            # A negation may have the span of its operand, so the value tells which one is the condition.
            is_written = e.span.text == syntax.condition.span.text and e.type == BOOL
            if is_written and bool(evaluate(e, world, names)) == holds:
                why.explain(e, names, holds)
                break
    facts = join(" and ", map(_state, why.conditions))
    return facts or fill("{} is {}", quote(write_span(syntax.condition.span)), name_truth(holds))


def _state(condition: Condition) -> str:
    """Return the value of a comparison's operand, or else of the condition with those of its parts."""
    values, e = join(" and ", list_operands(condition)), condition.expr
    if isinstance(e, x.Apply) and e.op in (Op.EQ, Op.NE) and len(condition.operands) == 1:
        syntax = find_expression(e.span)
        if isinstance(syntax, ast.Binary) and syntax.left.span == condition.operands[0].expr.span:
            differs = condition.value == (e.op is Op.NE)
            if syntax.op in ("==", "!="):
                return Phrase(values, ", not ", write_span(e.args[1].span)) if differs else values
    truth = fill("{} is {}", quote(condition.code), name_truth(condition.value))
    return fill("{} ({})", truth, values) if values else truth


def _quote_block(block: ast.Block) -> str:
    """Return a short block, or its first statement that sends, or else the first that has an effect."""
    text = write_span(block.items[0].span.to(block.items[-1].span)) if block.items else ""
    if len(text) <= _LONGEST:
        return quote(text)
    blocks = (one for one in list_syntax(block.span) if isinstance(one, ast.Block))
    statements = sorted((st for one in blocks for st in one.items), key=lambda st: st.span.start)
    sends = [one for one in statements if isinstance(one, ast.Send | ast.Broadcast | ast.Reply)]
    effects = [one for one in statements if not isinstance(one, ast.Let | ast.LocalVariable)]
    chosen = (sends or effects or statements)[0]
    return Phrase("the block with ", quote(write_span(find_head(chosen.span))))
