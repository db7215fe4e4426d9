"""Rewrites that give a spec realistic numbers: durations in milliseconds, and 32-bit types."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator

import networkx as nx

from dsmc.frontend.syntax import ast
from tests.support.laws.respelling.outline import Outline
from tests.support.laws.respelling.rewrite import Change, Rewrite
from tests.support.meaning.rewrites import find_nodes, replace_node

_FACTOR = 1_000
_TIME = "the unit of time"
_COMPARISONS = ("==", "!=", "<", "<=", ">", ">=", "in")


def _list_quantities(node: ast.Node | None) -> list[Hashable]:
    """Return the names, and the positions of the numbers, that have the unit of a value or a type."""
    parts: tuple[ast.Node, ...] = ()
    match node:
        case ast.Number(value) if value:
            return [node.span.start]
        case ast.Ident(text):
            return [text]
        case ast.Call(ast.Name(ast.Ident("min" | "max" | "abs")), parts):
            pass
        case ast.Binary(left, "+" | "-" | "mod", right) | ast.Conditional(_, left, right):
            parts = left, right
        case ast.RangeType(left, right) | ast.Interval(left, right):
            parts = left, right
        case ast.Binary(part, "*", ast.Number()):
            parts = (part,)
        case ast.Binary(_, "*", part) | ast.Binary(part, "div") | ast.GenericType(_, (*_, part)):
            parts = (part,)
        case (
            ast.Name(part)
            | ast.TypeName(part)
            | ast.Member(_, part)
            | ast.Index(part)
            | ast.Call(part)
        ):
            parts = (part,)
        case ast.Something(part) | ast.Opened(part) | ast.StartsAs(part) | ast.StartsIn(part):
            parts = (part,)
        case ast.Negative(part) | ast.OldValue(part):
            parts = (part,)
    return [one for part in parts for one in _list_quantities(part)]


def _list_durations(outline: Outline) -> Iterator[ast.Node | None]:
    """Yield what the language itself counts in ticks."""
    yield from (one.name for one in outline.find(ast.Timer | ast.Clock))
    yield from (one.drift for one in outline.find(ast.Clock))
    yield from (one.duration for one in outline.find(ast.Sleep))
    yield from (one.after for one in outline.find(ast.TimeoutArm))
    yield from (one.limit for one in outline.find(ast.Delay))
    for use in outline.find(ast.Use):
        yield from (one.value for one in use.constants if one.name.text in ("TIMEOUT", "DELAY"))
    for clause in outline.find(ast.FaultClause):
        if clause.span.text.startswith("drift"):
            yield from (one.limit for one in find_nodes(clause, ast.AtMost))


def _list_alike(outline: Outline) -> Iterator[tuple[ast.Node | None, ...]]:
    """Yield groups of values and types that have one unit."""
    fields = {
        one.name.text: one.fields for one in outline.find(ast.Message | ast.Record | ast.Variant)
    }
    fields |= {one.name.text: one.parameters for one in outline.find(ast.Function | ast.Procedure)}
    yield from ((one.name, one.type, one.start) for one in outline.find(ast.Variable))
    yield from (
        (one.name, one.type, one.value) for one in outline.find(ast.Const | ast.LocalVariable)
    )
    yield from (
        (one.name, one.type) for one in outline.find(ast.Clock | ast.Param | ast.TypeAlias_)
    )
    yield from ((one.name, one.result, one.body) for one in outline.find(ast.Function))
    yield from ((one.name, one.domain) for one in outline.find(ast.Pick))
    yield from ((*one.names, one.domain) for one in outline.find(ast.Binder))
    yield from ((*one.names, one.value) for one in outline.find(ast.Let))
    yield from ((one.target, one.value) for one in outline.find(ast.Assign))
    yield from ((one.left, one.right) for one in outline.find(ast.Binary) if one.op in _COMPARISONS)
    for one in outline.find(ast.Call | ast.Pattern):
        name = one.message if isinstance(one, ast.Pattern) else one.function.span.text
        yield from zip((field.name for field in fields.get(name, ())), one.arguments, strict=False)


def scale_durations(outline: Outline) -> Iterator[Change]:
    """Every number that is added to, compared with or assigned a duration is multiplied by 1,000.

    Steps can then occur at more moments, so the verdicts may change.
    """
    units = nx.utils.UnionFind()
    units.union(
        _TIME, *(one for node in _list_durations(outline) for one in _list_quantities(node))
    )
    for group in _list_alike(outline):
        units.union(*(one for node in group for one in _list_quantities(node)))
    numbers = (one for one in outline.find(ast.Number) if units[one.span.start] == units[_TIME])
    if change := [replace_node(one, str(one.value * _FACTOR)) for one in numbers]:
        yield change


def widen_type(outline: Outline) -> Iterator[Change]:
    """The variables and message fields of one integer type get 32 bits, unless a fault chooses from it."""
    if outline.has_range_error or outline.mentions("byzantine", "corrupt", "refines"):
        return
    aliases = {one.name.text: one.type for one in outline.find(ast.TypeAlias_)}
    variables = (one for one in outline.find(ast.Variable) if not isinstance(one, ast.Timer))
    fields = (field for one in outline.find(ast.Message) for field in one.fields)
    changes: dict[str, Change] = defaultdict(list)
    for written in (one.type for one in (*variables, *fields)):
        if isinstance(of := aliases.get(written.span.text, written), ast.RangeType):
            wider = f"{of.low.span.text}..max({of.high.span.text}, 2**32 - 1)"
            changes[written.span.text].append(replace_node(written, wider))
    yield from changes.values()


SCALE_DURATIONS = Rewrite("scale-durations", scale_durations)
WIDEN_TYPE = Rewrite("widen-type", widen_type)
