"""Finds the kind of network and the delay bound that a message has."""

from __future__ import annotations

from typing import Any

from dsmc.base.frozen import Node, replace
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.instance import Instance
from dsmc.ir.protocol import NetworkKind

_KINDS = {kind.value for kind in NetworkKind}
#: The network of a spec without a `network` line.
UNORDERED = ast.Network(ast.Ident(NetworkKind.UNORDERED.value))


def drop_unset_delays(items: list[Any], instance: Instance) -> list[Any]:
    """Remove the delay bound of a standard component's message if its constant is 0, or names one that is.

    Reports and warnings read these declarations. Type checking handles a 0 that must be computed.
    """
    values = {item.name.text: item.value for item in items if isinstance(item, ast.Const)}
    values |= {name.text: value for name, value in instance.constants}

    def is_zero(name: str, seen: frozenset[str] = frozenset()) -> bool:
        value = values.get(name)
        if isinstance(value, ast.Name) and name not in seen:
            return is_zero(value.ident.text, seen | {name})
        return value == ast.Number(0)

    def is_unset(item: Node) -> bool:
        match item:
            case ast.Message(delay=ast.Delay(limit=ast.Name(name))) if is_prelude(item.span.source):
                return is_zero(name.text)
        return False

    return [replace(item, delay=None) if is_unset(item) else item for item in items]


def list_networks(message: ast.Message) -> list[ast.Ident]:
    """Return the options of a message that name a network. The last one applies."""
    return [option for option in message.options if option.text in _KINDS]


def resolve_network(message: ast.Message, network: ast.Network) -> tuple[str, ast.Delay | None]:
    """Return the kind and the delay bound that a message has on a network, given its own options."""
    options = list_networks(message)
    kind = options[-1].text if options else network.kind.text
    if kind == NetworkKind.SYNCHRONOUS.value:
        return kind, None
    return kind, message.delay or network.delay
