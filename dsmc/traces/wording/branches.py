"""Says what the branch or loop test of a thread decides, on which values, and what it skips."""

from __future__ import annotations

import re
from contextlib import suppress
from itertools import islice

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.system import Construct
from dsmc.ir.types import BOOL
from dsmc.traces.explanation.why import Leaf, Why
from dsmc.traces.record.data import AnyTrace, Step, TraceData

_LONGEST = 44  # of quoted code; of a longer block only one statement is quoted


def retitle_branches(trace: AnyTrace) -> AnyTrace:
    """Return the trace for a picture, in which such steps have a sentence as their title."""
    titles = ((step, _describe(trace, step)) for step in trace.steps)
    steps = (replace(step, title=title) if title else step for step, title in titles)
    return replace(trace, steps=tuple(steps))


def _describe(trace: TraceData, step: Step) -> str:
    if trace.execution is None or step.thread is None:
        return ""
    run = trace.execution
    taken = run.steps[step.number - 1]
    origin, span = taken.action.origin, taken.action.origin.span
    head = origin.text.removeprefix("end of ").removesuffix(": no")
    keyword, _, condition = head.partition(" ")
    source = " ".join(re.sub(r"\s*(#.*)?\n\s*", "; ", span.text).replace("{;", "{").split())
    is_test = keyword in ("if", "while") or origin.construct is Construct.LOOP_END
    if not (is_test and step.plain_title == origin.text and source.startswith(f"{head} {{")):
        return ""
    holds, (body, rest) = head == origin.text, _split_block(source[len(head) :])
    same = (
        one.action.origin.text
        for one, other in zip(run.steps, trace.steps[1 : step.number], strict=False)
        if one.action.origin.span == span and (other.lane, other.thread) == (step.lane, step.thread)
    )
    has_run = keyword != "if" and [*same][-1:] == [head]
    if keyword == "for":
        return "" if has_run else f"there is no `{condition}`, so skips {_quote(body)}"
    world = World({f.name: f for f in run.system.functions}, trace.states[step.number - 1])
    why, names = Why(world), {name: value for name, value, _ in taken.labels}
    with suppress(RangeError, KeyError):  # the step fails, or a name is no label of it
        # A negation may have the span of its operand, so the value tells which one is the condition.
        parts = (e for e in x.walk(taken.action.guard) if e.span.text == condition)
        tests = (e for e in parts if e.type == BOOL and bool(evaluate(e, world, names)) == holds)
        for test in islice(tests, 1):
            (why.true if holds else why.false)(test, names)
    facts = " and ".join(map(_state, why.leaves)) or f"`{condition}` is {str(holds).lower()}"
    if not holds:
        return f"{facts}, so {'the loop ends' if has_run else f'skips {_quote(body)}'}"
    if rest.startswith("else {"):
        return f"{facts}, so skips {_quote(_split_block(rest)[0])}"
    return f"{facts}, so {'the loop repeats' if has_run else f'enters the `{keyword}`'}"


def _state(leaf: Leaf) -> str:
    """Return the value of a comparison's operand, or else of the condition with those of its parts."""
    values = " and ".join(f"`{part}` is {value}" for part, value in leaf.parts)
    e = leaf.expr
    if isinstance(e, x.Apply) and e.op in (Op.EQ, Op.NE) and len(leaf.parts) == 1:
        sides = re.split(" [=!]= ", leaf.text)
        if len(sides) == 2 and sides[0] == leaf.parts[0][0]:
            return values + f", not {sides[1]}" * (leaf.value == (" != " in leaf.text))
    return f"`{leaf.text}` is {str(leaf.value).lower()}" + f" ({values})" * bool(values)


def _split_block(text: str) -> tuple[str, str]:
    """Return what is inside the first braces, and what follows them."""
    depth = 0
    for brace in re.finditer("[{}]", text):
        depth += 1 if brace[0] == "{" else -1
        if not depth:
            return text[text.index("{") + 1 : brace.start()].strip("; "), text[
                brace.end() :
            ].strip()
    return text, ""


def _quote(block: str) -> str:
    """Return a short block, or its first statement that sends, or else the first that has an effect."""
    if len(block) <= _LONGEST:
        return f"`{block}`"
    statements = [one.partition(" { ")[0] for one in block.split("; ") if one]
    sends = (one for one in statements if re.match("(send|broadcast|reply) ", one))
    effects = (one for one in statements if not re.match("(let|var) ", one))
    return f"the block with `{next(sends, next(effects, statements[0]))}`"
