"""Who sends and who handles which messages, seen from the syntax.

Known before the code is checked, it gives `from p` its type: where only participants send `Vote`,
the sender of a `Vote` is a participant, not just any node.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.budget import spend
from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast

#: Stands for every message: a message that is held in a variable was sent.
ANY = "*"


def sent_by(code: tuple[Node, ...], procedures: dict[str, ast.Procedure]) -> set[str]:
    """The kinds of messages that code may send, procedures included."""
    kinds: set[str] = set()
    seen: set[str] = set()
    waiting: list[Node] = list(code)
    while waiting:
        for node in inside(waiting.pop()):
            match node:
                case ast.Send(message) | ast.Broadcast(message) | ast.Reply(message):
                    kinds.add(kind_of(message))
                case ast.Call(ast.Name(ident)):
                    called = procedures.get(ident.text)
                    if called is not None and ident.text not in seen:
                        seen.add(ident.text)
                        waiting.append(called)
    return kinds


def kind_of(message: ast.Expr) -> str:
    """The kind of a message that is sent, as far as it is seen; else `ANY`."""
    match message:
        case ast.Call(ast.Name(ident)) | ast.Name(ident):
            return ident.text if is_capitalised(ident.text) else ANY
        case _:
            return ANY


def is_capitalised(name: str) -> bool:
    """Does the name begin with a capital, after the import or instance that qualifies it?"""
    return name.rpartition(".")[2][:1].isupper()


def handled_by(code: tuple[Node, ...]) -> set[str]:
    """The kinds of messages that code has handlers for."""
    return {node.message for part in code for node in inside(part) if isinstance(node, ast.Pattern)}


def labels(code: tuple[Node, ...]) -> set[str]:
    """The labels in code."""
    return {node.label for part in code for node in inside(part) if isinstance(node, ast.Labelled)}


def free_names(code: Iterable[Node]) -> set[str]:
    """The names that code uses as values and binds nowhere."""
    used: set[str] = set()
    others: list[Node] = []
    for node in (node for part in code for node in inside(part)):
        match node:
            case ast.Name(ident):
                used.add(ident.text)
            case ast.Pattern(_, arguments) | ast.Call(ast.Member(_, ast.Ident("at")), arguments):
                values = (a.value if isinstance(a, ast.NamedArgument) else a for a in arguments)
                others += [value.ident for value in values if isinstance(value, ast.Name)]
            case ast.Call(ast.Name(ident)) | ast.Fold(ast.Name(ident)):
                others.append(ident)
            case ast.Member() | ast.NamedArgument() | ast.Update() | ast.Path():
                pass
            case _:
                others += children(node)
    return used - {node.text for node in others if isinstance(node, ast.Ident)}


def inside(node: Node) -> Iterator[Node]:
    """A node of the syntax tree and all nodes in it."""
    yield node
    for child in children(node):
        yield from inside(child)


def children(node: Node) -> Iterator[Node]:
    """Yield the nodes directly in a node of the syntax tree."""
    spend()
    for field in node._fields:
        value = getattr(node, field)
        for child in value if isinstance(value, tuple) else (value,):
            if isinstance(child, Node):
                yield child
