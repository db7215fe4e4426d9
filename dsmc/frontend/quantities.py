"""Tells from their uses what the constants of a spec measure: sizes, thresholds, nodes or time.

Names are compared without their scopes, so the answers suit only choices on which no verdict depends.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.traffic import children, inside

_COMPARISONS = ("<", "<=", "==", ">=", ">")
#: The operators whose operands have the same unit.
_SUMS = ("+", "-", "mod")


def find_durations(items: list[Node]) -> set[str]:
    """Return the names that have the unit of a timer, a clock, a wait or a delay."""
    found: set[str] = set()
    for node in (part for item in items for part in inside(item)):
        match node:
            case ast.Timer(name=name) | ast.Clock(name):
                found.add(name.text)
            case ast.Sleep(time) | ast.TimeoutArm(after=time) | ast.Delay(_, time):
                found |= _list_terms(time)
    return _add_same_unit(items, found)


def find_node_counts(items: list[Node], sizes: set[str]) -> set[str]:
    """Return the names that may count nodes as these `sizes` do, such as quorums."""
    counts = (n.number for item in items for n in inside(item) if isinstance(n, ast.Count))
    return _add_same_unit(items, sizes | _list_terms(*counts)) | find_thresholds(items)


def _add_same_unit(items: list[Node], names: set[str]) -> set[str]:
    groups = [group for item in items for node in inside(item) if (group := _list_alike(node))]
    size = 0
    while size < (size := len(names)):
        names = names.union(*(group for group in groups if group & names))
    return names


def _list_alike(node: Node) -> set[str]:
    """Return the names to which a declaration, an assignment or an operator gives one unit."""
    match node:
        case ast.Binary(_, op, _) if op in (*_COMPARISONS, *_SUMS):
            return _list_terms(*children(node))
        case ast.Const() | ast.TypeAlias_() | ast.Variable() | ast.Clock() | ast.Param():
            return _list_terms(*children(node))
        case ast.Function() | ast.Let() | ast.LocalVariable() | ast.Pick() | ast.Assign():
            return _list_terms(*children(node))
    return set()


def _list_terms(*nodes: Node | None) -> set[str]:
    """Return the names in expressions or types that have the unit of the whole."""
    found: set[str] = set()
    for node in nodes:
        match node:
            case ast.Ident(text) if text not in ("len", "bool"):
                found.add(text)
            case ast.Call(ast.Name(ast.Ident("min" | "max")), arguments):
                found |= _list_terms(*arguments)
            case ast.Member(_, part) | ast.Index(part) | ast.Call(part) | ast.Binary(part, "div"):
                found |= _list_terms(part)
            case ast.Binary(ast.Number(), "*", scaled) | ast.Binary(scaled, "*", ast.Number()):
                found |= _list_terms(scaled)
            case ast.Binary(left, "+" | "-" | "mod", right) | ast.Conditional(_, left, right):
                found |= _list_terms(left, right)
            case ast.Name() | ast.TypeName() | ast.RangeType() | ast.Interval() | ast.StartsAs():
                found |= _list_terms(*children(node))
    return found


def find_sizes(items: list[Node]) -> set[str]:
    """Return the names that behaviour depends on. The others are capacities, and lowering one only adds
    errors: they bound the values of variables, or a component asserts that they are large enough.
    """
    aliases = [item for item in items if isinstance(item, ast.Const | ast.TypeAlias_)]
    others = (item for item in items if not isinstance(item, ast.Const | ast.TypeAlias_))
    found, size = {name for item in others for name in _list_uses(item)}, 0
    while size < (size := len(found)):
        found |= list_names(alias for alias in aliases if alias.name.text in found)
    asserts = (n for item in items for n in inside(item) if isinstance(n, ast.AssertStatement))
    return found - {name for name in list_names(asserts) if "." in name}


def find_thresholds(items: list[Node]) -> set[str]:
    """Return the names that are used only in comparisons with a count, and in assumptions."""
    parts = [n for item in items if not isinstance(item, ast.Assume) for n in inside(item)]
    compared = {
        id(one)
        for node in parts
        if isinstance(node, ast.Binary) and node.op in _COMPARISONS
        for one, other in ((node.left, node.right), (node.right, node.left))
        if list_names([other]) & {"len", "count"}
    }
    names = [node for node in parts if isinstance(node, ast.Name)]
    return list_names(names) - list_names(name for name in names if id(name) not in compared)


def _list_uses(node: Node) -> Iterator[str]:
    """Yield the names in a node, except those in the type of a variable or parameter that has no keys."""
    if isinstance(node, ast.Ident):
        yield node.text
    of = node.type if isinstance(node, ast.Variable | ast.LocalVariable | ast.Param) else None
    has_keys = isinstance(of, ast.GenericType) and of.name in ("map", "set")
    for child in children(node):
        yield from _list_uses(child) if has_keys or child is not of else ()


def list_names(nodes: Iterable[Node]) -> set[str]:
    """Return all names in some nodes."""
    return {part.text for node in nodes for part in inside(node) if isinstance(part, ast.Ident)}
