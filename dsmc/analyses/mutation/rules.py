"""The mutation rules, which find their sites in a checked program because they depend on types.

Each imitates a common slip: a forgotten condition, a bound that is off by one, a quorum that is one short,
or a missing line.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Iterator

from dsmc.base.frozen import Frozen, Node
from dsmc.base.source import Span
from dsmc.frontend.syntax.spans import join_lines
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.protocol import QuorumHandler

#: The text after a removal.
NOTHING = "nothing"
#: The operator that replaces each comparison.
SWAPPED = {"<": "<=", "<=": "<", ">": ">=", ">=": ">", "==": "!=", "!=": "=="}

_SYMBOLS = {Op.LT: "<", Op.LE: "<=", Op.GT: ">", Op.GE: ">=", Op.EQ: "==", Op.NE: "!="}
_REMOVED: dict[type, str] = {
    s.Assign: "update",
    s.SetLocal: "update",
    s.Send: "send",
    s.Broadcast: "send",
    s.Sync: "sync",
}


class Edit(enum.Enum):
    """What a mutation does to the source at its site."""

    SWAP_COMPARISON = enum.auto()
    LOWER_MAJORITY = enum.auto()
    LOWER_THRESHOLD = enum.auto()
    ALLOW_MISSING_NODE = enum.auto()
    ALLOW_EXCEPTION = enum.auto()
    REMOVE_STATEMENT = enum.auto()
    REMOVE_CONDITION = enum.auto()


class Mutation(Frozen):
    """A change of a spec, the same for all its models. `before` and `after` are for reports."""

    rule: str
    span: Span
    before: str
    after: str
    edit: Edit


def mutate_node(node: Node) -> Iterator[Mutation]:
    """Yield the mutations of an expression, statement or handler as a whole."""
    if isinstance(node, x.Apply) and _is_written_comparison(node):
        left, right = (join_lines(operand.span) for operand in node.args)
        after = f"{left} {SWAPPED[_SYMBOLS[node.op]]} {right}"
        yield _describe("comparison", node, after, Edit.SWAP_COMPARISON)
    match node:
        case x.Apply(Op.MAJORITY):
            yield _describe("quorum", node, f"{join_lines(node.span)} - 1", Edit.LOWER_MAJORITY)
        case QuorumHandler(count) | s.Collect(count) if not _is_one(count):
            text = join_lines(count.span)
            yield Mutation(
                "quorum", count.span, f"{text} of", f"{text} - 1 of", Edit.LOWER_THRESHOLD
            )
        case x.Apply(Op.EQ, (some, x.Apply(Op.ALL) as whole)):
            after = f"{join_lines(some.span)} is all of {join_lines(whole.span)} but one"
            yield _describe("quorum", node, after, Edit.ALLOW_MISSING_NODE)
        case x.Fold(x.Quantifier.FORALL, (x.Binder(_, t.Role(), x.Apply(Op.ALL)),)):
            after = f"{join_lines(node.span)}, with one exception"
            yield _describe("quorum", node, after, Edit.ALLOW_EXCEPTION)
        case _ if type(node) in _REMOVED and not _defines_local(node):
            yield _describe(_REMOVED[type(node)], node, NOTHING, Edit.REMOVE_STATEMENT)


def mutate_guard(guard: x.Expr) -> Iterator[Mutation]:
    """Yield the removal of each conjunct of a guard, and of each bound of `x in low..high`."""
    for part in x.list_written_conjuncts(guard):
        for site in _list_bounds(part) or (part,):
            yield _describe("guard", site, NOTHING, Edit.REMOVE_CONDITION)


def _list_bounds(test: x.Expr) -> tuple[x.Expr, ...]:
    """Return the ends of the range in `x in low..high`, and nothing for any other condition."""
    match x.conjuncts(test):
        case [x.Apply(Op.LE, (low, _)), x.Apply(Op.LE, (_, high))] if (
            low.span.source is test.span.source
            and test.span.start < low.span.start < high.span.start < test.span.end
        ):
            return low, high
    return ()


def _describe(rule: str, node: Node, after: str, edit: Edit) -> Mutation:
    return Mutation(rule, node.span, join_lines(node.span), after, edit)


def _is_written_comparison(node: x.Apply) -> bool:
    """Exclude the comparisons that the type checker makes of something else, such as `x in {a, b}`."""
    if node.op not in _SYMBOLS:
        return False
    left, right = node.args
    sources = {node.span.source, left.span.source, right.span.source}
    if len(sources) > 1 or left.span.end > right.span.start:
        return False
    between = Span(node.span.source, left.span.end, right.span.start)
    return between.text.strip(" ()\n") == _SYMBOLS[node.op]


def _is_one(count: x.Expr) -> bool:
    return isinstance(count, x.Lit) and count.value == 1


def _defines_local(node: Node) -> bool:
    """`var` and `return` also set a local, which would be undefined without them."""
    return isinstance(node, s.SetLocal) and bool(re.match(r"(var|return)\b", node.span.text))
