"""Finds the node that runs each piece of code in a step with synchronous messages.

Lowering inlines the receiver's handler into the sender's step, and does not mark where it ends.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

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


def name_receivers(system: System, origin: Origin, accesses: Iterable[Access]) -> Iterator[Access]:
    """Yield the accesses of a step, with the `receiver` of those that another node evaluates."""
    # The step's own node, then each receiver whose handler may still run, with the kind that it took.
    chain: list[tuple[int, str]] = []
    for access in accesses:
        if (at := access.evaluation) is None:
            yield access
            continue
        world, mark = make_step_world(system.functions_by_name, at.state), at.statement
        if isinstance(mark, s.Mark) and mark.kind in ("send", "receive"):
            sender, receiver, content = (evaluate(arg, world, at.names) for arg in mark.args)
            if not chain:
                is_own = mark.kind == "send" and not origin.is_forgery
                chain = [(sender if is_own else receiver, "")]
            elif mark.kind == "receive" and at.expr is mark.args[-1] and sender in dict(chain):
                while chain[-1][0] != sender:
                    chain.pop()
                kind, _ = cases(at.expr.type)[content[0]]
                chain.append((receiver, split_qualified(kind)[1]))
        elif chain[1:]:
            lanes = _find_owners(system, at, world) or _find_runners(origin, at, chain)
            if lanes != {chain[0][0]}:
                names = (Shown(NodeId(system.roles), lane) for lane in sorted(lanes))
                at = at._replace(receiver=join(" or ", names))
        yield access._replace(evaluation=at)


def _find_owners(system: System, at: Evaluation, world: World) -> set[int]:
    """Return the node whose variables some code names without a qualifier, if it does."""
    for e in x.walk(at.expr):
        match e:
            case x.Apply(Op.GET, (x.Global(name), node)) if is_inside(e.span, at.expr.span):
                variable = system.variable(name)
                is_bare = isinstance(find_expression(e.span), ast.Name)
                if variable.owner and is_bare and e.span.text == variable.short_name:
                    return {variable.owner.first + evaluate(node, world, at.names)}
    return set()


def _find_runners(origin: Origin, at: Evaluation, chain: list[tuple[int, str]]) -> set[int]:
    """Return the nodes that can be running some code, by the handlers that contain it."""
    found: set[int] = set()
    for syntax in list_enclosing(at.expr.span):
        if isinstance(syntax, ast.Procedure | ast.Function):
            return set(dict(chain))
        if isinstance(syntax, ast.Receiver):
            kind = split_qualified(syntax.pattern.message)[1]
            found |= {lane for lane, taken in chain if taken == kind}
            found |= {chain[0][0]} if is_inside(origin.span, syntax.span) else set()
    return found or {chain[0][0]}
