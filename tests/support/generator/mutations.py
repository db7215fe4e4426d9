"""Small changes to the meaning of a shape. Each may break a side condition that the shape meets.

A mutation edits a draft, or raises `Unavailable` before its first edit.
"""

from __future__ import annotations

from itertools import pairwise
from random import Random

from dsmc.frontend.syntax import ast
from tests.support.generator.draft import STORAGE_CLASSES, Draft

#: How often all variables of a shape get another storage class.
_REDRAWN = 0.1
_COMPARISONS = ("<", "<=", "==", "!=", ">=", ">")
_EFFECTS = ast.Assign | ast.Send | ast.Broadcast | ast.Reply | ast.CallStatement


def _list_statements(draft, kind):
    return [s for block in draft.list_nodes(ast.Block) for s in block.items if isinstance(s, kind)]


def change_comparison(draft):
    tests = (node for node in draft.list_nodes(ast.Binary) if node.op in _COMPARISONS)
    node = draft.choose(node for node in tests if node.op not in ("==", "!=") or draft.chance(0.3))
    others = ("==", "!=") if node.op in ("==", "!=") else _COMPARISONS
    op = draft.choose(op for op in others if op != node.op)
    draft.replace(node, f"{node.left.span.text} {op} {node.right.span.text}")


def drop_conjunct(draft):
    node = draft.choose(node for node in draft.list_nodes(ast.Binary) if node.op == "and")
    draft.replace(node, f"({draft.choose((node.left, node.right)).span.text})")


def drop_maximum(draft):
    """A value that only grew can then shrink, and one that saturated can overflow."""
    calls = (call for call in draft.list_nodes(ast.Call) if len(call.arguments) == 2)
    call = draft.choose(call for call in calls if call.function.span.text in ("min", "max"))
    draft.replace(call, f"({call.arguments[1].span.text})")


def change_effect(draft):
    """An effect is left out, repeated or made optional."""
    node = draft.choose(_list_statements(draft, _EFFECTS))
    form = draft.choose(("skip", "{0}; {0}", "either {{ {0} }} or {{ skip }}"))
    draft.replace(node, form.format(node.span.text))


def swap_statements(draft):
    pairs = (pair for block in draft.list_nodes(ast.Block) for pair in pairwise(block.items))
    first, second = draft.choose(pair for pair in pairs if isinstance(pair[0], _EFFECTS))
    draft.replace(first, second.span.text)
    draft.replace(second, first.span.text)


def hoist_effect(draft):
    """An effect no longer depends on the `if` around it."""
    tests = _list_statements(draft, ast.IfStatement)
    test, node = draft.choose(
        (t, s) for t in tests for s in t.then.items if isinstance(s, _EFFECTS)
    )
    draft.replace(node, "skip")
    draft.insert(test.span.end, f"; {node.span.text}")


def move_guard(draft):
    """A step tests its guard in its body: a message that had to wait is then discarded, or fails."""
    node = draft.choose(site.node for site in draft.sites if getattr(site.node, "when", None))
    form = draft.choose(("if not ({}) {{ return }}", "require {}", "assert {0}; require {0}"))
    draft.replace(node.when, "true")
    draft.insert(node.body.span.start + 1, f" {form.format(node.when.span.text)};")


def change_storage(draft):
    roles = draft.list_nodes(ast.Role)
    node = draft.choose(m for role in roles for m in role.members if type(m) is ast.Variable)
    storage = "volatile" if node.storage == "stable" else "stable"
    draft.splice(node.span.start, node.name.span.start, f"{storage} ")


def redraw_storage(text):
    """Return a shape, or now and then the same with a random storage class for each variable of a role.

    The text is the seed, so that these draws shift no others.
    """
    draft = Draft(Random(text), text)
    if not draft.chance(_REDRAWN):
        return text
    for role in draft.list_nodes(ast.Role):
        for node in role.members:
            if type(node) is ast.Variable and node.storage in STORAGE_CLASSES:
                storage = draft.choose(STORAGE_CLASSES)
                draft.splice(node.span.start, node.name.span.start, f"{storage} ")
    return draft.text


def change_receiver(draft):
    """A message goes to all nodes of a role, or to any one."""
    sends = _list_statements(draft, ast.Send | ast.Broadcast)
    roles = {role.name for role in draft.roles if role.size > 1}
    node, role = draft.choose((s, r) for s in sends if (r := s.to.span.text.split(".")[0]) in roles)
    message, name = node.message.span.text, draft.name("x")
    forms = (f"pick {name} in {role}; send {message} to {name}", f"broadcast {message} to {role}")
    draft.replace(node, draft.choose(form for form in forms if form != node.span.text))


MUTATIONS = (
    *[change_comparison, change_effect] * 2,
    drop_conjunct,
    drop_maximum,
    swap_statements,
    hoist_effect,
    move_guard,
    change_storage,
    change_receiver,
)
