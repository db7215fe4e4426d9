"""Warns of patterns that compare a field with a variable, where they seem meant to bind it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.typecheck.expansion.threads import Task
from dsmc.frontend.typecheck.traffic import ANY, Senders, handled_by, inside, kind_of


def find_comparisons(items: Sequence[Node], compares: Mapping[Span, bool]) -> Iterator[Diagnostic]:
    """Yield the warnings for the expanded declarations of a spec."""
    fields = {
        item.name.text: [field.name.text for field in item.fields]
        for item in items
        if isinstance(item, ast.Message)
    }
    shared = {item.name.text for item in items if isinstance(item, ast.Variable)}
    for role in (item for item in items if isinstance(item, ast.Role)):
        own = {m.name.text for m in role.members if isinstance(m, ast.Variable)}
        receivers = list(_list_receivers(role))
        kinds = [pattern.message for pattern, _ in receivers]
        for pattern, code in receivers:
            for field, value in _list_names(pattern, fields.get(pattern.message, ())):
                name = value.text
                if name not in own | shared or not compares.get(value.span):
                    continue
                is_only = field == value.span.text and kinds.count(pattern.message) == 1
                if _uses_as_two(code, name) or (
                    is_only
                    and _only_reads(code, name)
                    and pattern.message not in _list_echoes(items, role, name)
                ):
                    yield _report(value, is_own=name in own)


def _list_names(pattern: ast.Pattern, fields: Sequence[str]) -> Iterator[tuple[str, ast.Ident]]:
    """Yield each name in a pattern with its field, which is empty inside a constructor."""
    for field, value in zip(fields, pattern.arguments, strict=False):
        if isinstance(value, ast.NamedArgument):
            field, value = value.name.text, value.value
        for name in list_pattern_names(value):
            yield field if isinstance(value, ast.Name) else "", name


def _report(value: Node, *, is_own: bool) -> Diagnostic:
    name = value.span.text
    comparison = f"write `self.{name}`" if is_own else "test it in the guard"
    return Diagnostic(
        "D809",
        f"`{name}` in this pattern compares the field with the variable `{name}`",
        value.span,
        "messages with any other value are not received",
        f"to bind the field, use another name; to compare, {comparison}",
    )


def _list_receivers(role: ast.Role) -> Iterator[tuple[ast.Pattern, list[Node]]]:
    """Yield each pattern of a role with all nodes of its guard and body."""
    members = (replace(m.trigger, body=m.body) if isinstance(m, Task) else m for m in role.members)
    for node in (node for member in members for node in inside(member)):
        if isinstance(node, ast.Receiver):
            yield node.pattern, [n for part in (node.when, node.body) if part for n in inside(part)]


def _uses_as_two(code: list[Node], name: str) -> bool:
    """Code that writes both `x` and `self.x`, or `x := x`, takes them for two values."""
    bare, own = ast.Name(ast.Ident(name)), ast.Member(ast.OwnNode(), ast.Ident(name))
    return ast.Assign(bare, ":=", bare) in code or (bare in code and own in code)


def _only_reads(code: list[Node], name: str) -> bool:
    """Does the code use the value, and not advance it as it would a sequence number?"""
    bare = ast.Name(ast.Ident(name))
    return bare in code and not any(isinstance(n, ast.Assign) and n.target == bare for n in code)


def _list_echoes(items: Sequence[Node], role: ast.Role, name: str) -> set[str]:
    """Return the messages in which a role sends a variable, and those that may answer them."""
    bare, own = ast.Name(ast.Ident(name)), ast.Member(ast.OwnNode(), ast.Ident(name))
    outer = [item for item in items if isinstance(item, ast.Procedure)]
    sends = (n for part in (role, *outer) for n in inside(part))
    messages = (n.message for n in sends if isinstance(n, ast.Send | ast.Broadcast | ast.Reply))
    found = {kind_of(m) for m in messages if any(n in (bare, own) for n in inside(m))}
    senders, roles = Senders(items, {}), (item for item in items if isinstance(item, ast.Role))
    steps = [(handled_by((one, *outer)), senders.find_sent(one)) for one in roles if found]
    while new := {kind for taken, sent in steps if found & {ANY, *taken} for kind in sent} - found:
        found |= new
    return found
