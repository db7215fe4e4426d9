"""Warns of patterns that compare a field with a variable, where they seem meant to bind it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.typecheck.expansion.threads import Task
from dsmc.frontend.typecheck.traffic import ANY, Senders, handled_by, inside, kind_of


class _Receiver(NamedTuple):
    """The pattern of a handler or arm, with all nodes of its guard and body."""

    pattern: ast.Pattern
    code: list[Node]


def find_comparisons(items: Sequence[Node], compares: Mapping[Span, bool]) -> Iterator[Diagnostic]:
    """Yield the warnings for the expanded declarations of a spec."""
    fields = {
        item.name.text: [field.name.text for field in item.fields]
        for item in items
        if isinstance(item, ast.Message)
    }
    shared = {item.name.text for item in items if isinstance(item, ast.Variable)}
    for role in (item for item in items if isinstance(item, ast.Role)):
        own = {member.name.text for member in role.members if isinstance(member, ast.Variable)}
        for receiver in _list_receivers(role):
            pattern = receiver.pattern
            for field, name in _list_names(pattern, fields.get(pattern.message, ())):
                if name.text not in own | shared or not compares.get(name.span):
                    continue
                is_named_like_field = field == name.span.text
                if _uses_as_two(receiver.code, name.text) or (
                    is_named_like_field
                    and _lacks_reason_to_compare(items, role, receiver, name.text)
                ):
                    yield _report(name, is_own=name.text in own)


def _lacks_reason_to_compare(
    items: Sequence[Node], role: ast.Role, receiver: _Receiver, name: str
) -> bool:
    """Does a receiver show none of the signs that it compares a field with a variable on purpose?

    These are a second receiver for the other values, code that advances or ignores the variable, and a
    message that may carry the variable's value back.
    """
    message = receiver.pattern.message
    if not _only_reads(receiver.code, name):
        return False
    if sum(other.pattern.message == message for other in _list_receivers(role)) > 1:
        return False
    return message not in _list_echoes(items, role, name)


def _list_names(pattern: ast.Pattern, fields: Sequence[str]) -> Iterator[tuple[str, ast.Ident]]:
    """Yield each name in a pattern with its field, which is empty inside a constructor."""
    for field, value in zip(fields, pattern.arguments, strict=False):
        if isinstance(value, ast.NamedArgument):
            field = value.name.text
            value = value.value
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


def _list_receivers(role: ast.Role) -> Iterator[_Receiver]:
    """Yield the handlers of a role, and the arms of its `receive` statements."""
    for member in role.members:
        written = replace(member.trigger, body=member.body) if isinstance(member, Task) else member
        for node in inside(written):
            if isinstance(node, ast.Receiver):
                code = [inner for part in (node.when, node.body) if part for inner in inside(part)]
                yield _Receiver(node.pattern, code)


def _spell_variable(name: str) -> tuple[ast.Name, ast.Member]:
    """Return the syntax of `x` and of `self.x`."""
    return ast.Name(ast.Ident(name)), ast.Member(ast.OwnNode(), ast.Ident(name))


def _uses_as_two(code: list[Node], name: str) -> bool:
    """Code that writes both `x` and `self.x`, or `x := x`, takes them for two values."""
    bare, qualified = _spell_variable(name)
    return ast.Assign(bare, ":=", bare) in code or (bare in code and qualified in code)


def _only_reads(code: list[Node], name: str) -> bool:
    """Does the code use the value, and not advance it as it would a sequence number?"""
    bare, _ = _spell_variable(name)
    targets = [node.target for node in code if isinstance(node, ast.Assign)]
    return bare in code and bare not in targets


def _list_echoes(items: Sequence[Node], role: ast.Role, name: str) -> set[str]:
    """Return the messages in which a role sends a variable, and those that may answer them."""
    spellings = _spell_variable(name)
    procedures = [item for item in items if isinstance(item, ast.Procedure)]
    code = (node for part in (role, *procedures) for node in inside(part))
    sends = [node for node in code if isinstance(node, ast.Send | ast.Broadcast | ast.Reply)]
    echoes = set()
    for send in sends:
        if any(node in spellings for node in inside(send.message)):
            echoes.add(kind_of(send.message))

    # A role that handles an echo may pass the value on in any message that it sends.
    senders = Senders(items, {})
    roles = [item for item in items if isinstance(item, ast.Role)]
    new = set(echoes)
    while new:
        answering = [other for other in roles if new & {ANY, *handled_by((other, *procedures))}]
        new = {kind for other in answering for kind in senders.find_sent(other)} - echoes
        echoes |= new
    return echoes
