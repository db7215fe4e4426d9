"""Questions about the operands of an expression, asked of the parse tree, which still has the parentheses.

A *connective* is `and`, `or`, `implies`, `iff` or `until`. A *chain* is a series of operands that
connectives join without parentheses. The *open end* of an expression consists of the parts that end
where it does, with no closing bracket in between: text that is appended to it would extend them.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import takewhile

from dsmc.frontend.syntax.tree import Tree

_CONNECTIVES = {
    "binary_and": "and",
    "binary_or": "or",
    "binary_implies": "implies",
    "binary_iff": "iff",
}
#: The connective that can move out of each quantifier, even if its domain is empty.
_MOVABLE = {"exists": "and", "forall": "or"}
#: The rules whose last child is an operand.
OPERATORS = frozenset({*_CONNECTIVES, "binary", "negated", "temporal"})
#: The rules whose last child extends as far to the right as it can.
OPEN_CONSTRUCTS = frozenset({"quantified", "conditional", "value_with_locals"})


def get_child(node: Tree, position: int) -> Tree:
    """Return a child that the grammar makes a tree."""
    child = node.children[position]
    assert isinstance(child, Tree)
    return child


def get_keyword(node: Tree) -> str:
    """Return the word with which a quantifier or a unary temporal operator begins, or else ""."""
    if node.rule not in ("quantified", "temporal"):
        return ""
    return str(get_child(node, 0).children[0])


def get_connective(node: Tree) -> str:
    """Return the connective between the two operands of a node, or "" if it has none."""
    if node.rule == "binary" and node.children[1] == "until":
        return "until"
    return _CONNECTIVES.get(node.rule, "")


def walk(tree: Tree) -> Iterator[Tree]:
    """Yield all nodes, outer ones first. Recursion could fail on a deep tree."""
    waiting = [tree]
    while waiting:
        node = waiting.pop()
        yield node
        waiting += [child for child in node.children if isinstance(child, Tree)]


def walk_open_end(node: Tree) -> Iterator[Tree]:
    """Yield the parts at the open end of an expression, beginning with the expression itself."""
    yield node
    while node.rule in OPERATORS or node.rule in OPEN_CONSTRUCTS:
        node = get_child(node, -1)
        yield node


def list_joints(chain: Tree) -> list[Tree]:
    """Return the node of each connective of a chain, in the order of the text."""
    joints = []
    waiting = [chain]
    while waiting:
        node = waiting.pop()
        if get_connective(node):
            joints.append(node)
            waiting += (get_child(node, 0), get_child(node, -1))
    return sorted(joints, key=lambda joint: get_child(joint, 0).outer_end)


def list_movable_joints(construct: Tree) -> set[Tree]:
    """Return the connectives before which a quantifier could end without a change of its truth value.

    These are the `and`s of an `exists`, and the `or`s of a `forall`. Around them may lie only more of the
    same, a `let`, or the premise of a `forall`: `p implies q or r` is the same as `not p or q or r`.
    """
    keyword = get_keyword(construct)
    if keyword not in _MOVABLE:
        return set()

    movable = set()
    waiting = [construct]
    while waiting:
        node = waiting.pop()
        has_premise = keyword == "forall" and get_connective(node) == "implies"
        if get_connective(node) == _MOVABLE[keyword]:
            movable.add(node)
            waiting += (get_child(node, 0), get_child(node, -1))
        elif get_keyword(node) == keyword or node.rule == "value_with_locals" or has_premise:
            waiting.append(get_child(node, -1))
    return movable


def list_bound_names(node: Tree) -> set[str]:
    """Return the names that a quantifier or a `let` declares. Any other node declares none."""
    if node.rule == "quantified":
        binders = get_child(node, 1).children
    elif node.rule == "value_with_locals":
        binders = node.children[:-1]
    else:
        return set()
    declared = (get_child(binder, 0) for binder in binders if isinstance(binder, Tree))
    idents = (part for names in declared for part in walk(names) if part.rule == "ident")
    return {str(ident.children[0]) for ident in idents}


def find_last_use(names: set[str], expression: Tree) -> int:
    """Return the offset at which an expression last uses one of some local names, or -1.

    The spelling decides, because a visible name cannot be declared again. The exception is the name of
    a built-in function, such as `max`, which a call still means.
    """
    last = -1
    callees = set()
    for node in walk(expression) if names else ():
        if node.rule in ("call", "fold"):
            callees.add(get_child(node, 0))
        elif node.rule == "name" and node not in callees:
            spelling = get_child(node, 0).children[0]
            if spelling in names:
                last = max(last, node.start)
    return last


def list_shared_foralls(leads_to: Tree) -> list[Tree]:
    """Return the `forall`s that cover both sides of `leads to`.

    Those are the ones with which the property begins, up to the last whose names the right side uses.
    """
    trigger = get_child(leads_to, 1)
    goal = get_child(leads_to, 2)
    shared = list(takewhile(lambda part: get_keyword(part) == "forall", walk_open_end(trigger)))
    while shared and find_last_use(list_bound_names(shared[-1]), goal) < 0:
        shared.pop()
    return shared
