"""Finds the node that runs each piece of code in a step with synchronous messages.

Lowering inlines the receiver's handler into the sender's step, and does not mark where it ends.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import split_qualified
from dsmc.ir.ops import Op
from dsmc.ir.system import Origin, System
from dsmc.ir.types import NodeId, cases
from dsmc.traces.record.accesses import Access, Evaluation, make_step_world
from dsmc.traces.record.code import is_inside, list_enclosing
from dsmc.traces.record.phrases import join
from dsmc.traces.record.terms import Shown


class _Frame(NamedTuple):
    """A node whose code may still be running, and the kind of synchronous message that it handles."""

    lane: int
    kind: str = ""


def name_receivers(system: System, origin: Origin, accesses: Iterable[Access]) -> Iterator[Access]:
    """Yield the accesses of a step, with the `receiver` of those that another node evaluates."""
    stack: list[_Frame] = []  # the step's own node comes first
    for access in accesses:
        evaluation = access.evaluation
        if evaluation is None:
            yield access
            continue
        world = make_step_world(system.functions_by_name, evaluation.state)
        mark = evaluation.statement
        if isinstance(mark, s.Mark) and mark.kind in ("send", "receive"):
            _follow_message(stack, origin, mark, evaluation, world)
        elif len(stack) > 1:
            owners = _find_owners(system, evaluation, world)
            lanes = owners or _find_runners(origin, evaluation, stack)
            if lanes != {stack[0].lane}:
                names = (Shown(NodeId(system.roles), lane) for lane in sorted(lanes))
                evaluation = evaluation._replace(receiver=join(" or ", names))
        yield access._replace(evaluation=evaluation)


def _follow_message(
    stack: list[_Frame], origin: Origin, mark: s.Mark, operand: Evaluation, world: World
) -> None:
    """Update the stack of running handlers at an operand of a send or a receipt."""
    sender, receiver, content = (evaluate(arg, world, operand.names) for arg in mark.args)
    if not stack:
        is_sender = mark.kind == "send" and not origin.is_forgery
        stack.append(_Frame(sender if is_sender else receiver))
        return

    begins_handler = mark.kind == "receive" and operand.expr is mark.args[-1]
    if begins_handler and any(frame.lane == sender for frame in stack):
        while stack[-1].lane != sender:  # the handlers above the sender have returned
            stack.pop()
        qualified_kind, _ = cases(operand.expr.type)[content[0]]
        _, kind = split_qualified(qualified_kind)
        stack.append(_Frame(receiver, kind))


def _find_owners(system: System, evaluation: Evaluation, world: World) -> set[int]:
    """Return the node whose variables some code names without a qualifier, if it does."""
    for e in x.walk(evaluation.expr):
        match e:
            case x.Apply(Op.GET, (x.Global(name), node)) if is_inside(e.span, evaluation.expr.span):
                variable = system.variable(name)
                is_bare = isinstance(find_expression(e.span), ast.Name)
                if variable.owner and is_bare and e.span.text == variable.short_name:
                    return {variable.owner.first + evaluate(node, world, evaluation.names)}
    return set()


def _find_runners(origin: Origin, evaluation: Evaluation, stack: list[_Frame]) -> set[int]:
    """Return the nodes that can be running some code, by the handlers that contain it."""
    own_lane = stack[0].lane
    lanes: set[int] = set()
    for syntax in list_enclosing(evaluation.expr.span):
        if isinstance(syntax, ast.Procedure | ast.Function):
            return {frame.lane for frame in stack}
        if isinstance(syntax, ast.Receiver):
            _, kind = split_qualified(syntax.pattern.message)
            lanes.update(frame.lane for frame in stack if frame.kind == kind)
            if is_inside(origin.span, syntax.span):
                lanes.add(own_lane)
    return lanes or {own_lane}
