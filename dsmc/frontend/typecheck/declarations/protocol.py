"""Roles, the network and messages: what is known before any code is checked."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from typing import TypeVar

from dsmc.base.frozen import Node
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck import traffic
from dsmc.frontend.typecheck.expansion.networks import UNORDERED
from dsmc.frontend.typecheck.expressions import assumptions, constants, types
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import types as t
from dsmc.ir.expr import Lit
from dsmc.ir.protocol import MESSAGE_FLAGS, MESSAGE_OPTIONS, MessageDecl, NetworkKind

Items = list[tuple[ast.Declaration, Parsed]]


N = TypeVar("N", bound=Node)


def declared_as(items: Items, kind: type[N]) -> Iterator[tuple[N, Parsed]]:
    """The declarations of one kind."""
    for item, parsed in items:
        if isinstance(item, kind):
            yield item, parsed


def roles(scope: Scope, items: Items) -> None:
    """Makes the roles known, with their labels and how many threads a node has."""
    first = 0
    for node, _ in declared_as(items, ast.Role):
        count = scope.overrides.get(node.name.text, node.count)
        assert not isinstance(count, Lit)  # `refines` sets only constants to values
        size = constants.count(scope, count, "role", 1) if count else 1
        role = t.Role(node.name.text, size, first)
        first += size
        scope.roles = (*scope.roles, role)
        scope.types[role.name] = role
        scope.labels[role.name] = frozenset(traffic.labels(node.members))
        threads = [
            constants.count(scope, m.count, "process", 1) if m.count else 1
            for m in node.members
            if isinstance(m, ast.Process)
        ]
        scope.threads = max(scope.threads, sum(threads))
    scope.all_labels = sorted(traffic.labels(tuple(item for item, _ in items)))


def network(scope: Scope, items: Items, instance: Instance) -> tuple[NetworkKind, int]:
    """The kind of network and its delay bound, unless a message has others."""
    written = [node for node, _ in declared_as(items, ast.Network)]
    for one, other in pairwise(written):
        if one.span.source is other.span.source:
            scope.problems.add("D202", other.kind.span, "the network is declared twice")
    return _check_network(scope, instance.network or (written[-1] if written else UNORDERED))


def _check_network(scope: Scope, chosen: ast.Network) -> tuple[NetworkKind, int]:
    known = [kind.value for kind in NetworkKind]
    if chosen.kind.text not in known:
        scope.unknown(chosen.kind.text, chosen.kind.span, "network", known, few=True)
        return NetworkKind.UNORDERED, 0
    kind = NetworkKind(chosen.kind.text)
    return kind, assumptions.check_delay(
        scope, chosen.delay, synchronous=kind is NetworkKind.SYNCHRONOUS
    )


def messages(
    scope: Scope, items: Items, network: NetworkKind, delay: int
) -> tuple[MessageDecl, ...]:
    """The messages, and who sends and takes them."""
    nodes = [node for node, _ in declared_as(items, ast.Message)]
    senders = traffic.Senders([item for item, _ in items], scope.overrides)
    sent = {node.name.text: senders.find_sent(node) for node, _ in declared_as(items, ast.Role)}
    handled = {
        node.name.text: traffic.handled_by(node.members) for node, _ in declared_as(items, ast.Role)
    }
    for node in nodes:
        name = node.name.text
        sending = [role for role in scope.roles if name in sent[role.name]]
        scope.sending_roles[name], scope.senders[name] = sending, _ends(scope, sending)
        scope.receivers[name] = _ends(scope, [r for r in scope.roles if name in handled[r.name]])
    scope.messages = tuple(_kind(scope, node) for node in nodes)
    return tuple(
        _message(scope, node, kind, network, delay)
        for node, kind in zip(nodes, scope.messages, strict=True)
    )


def _ends(scope: Scope, found: list[t.Role]) -> t.Role | t.NodeId:
    """The one role that sends (or handles) a message, or else any node."""
    return found[0] if len(found) == 1 else scope.node_type()


def _kind(scope: Scope, node: ast.Message) -> t.MessageKind:
    fields: dict[str, t.Type] = {}
    for field in node.fields:
        if field.name.text in fields:
            scope.problems.add("D202", field.name.span, f"`{field.name.text}` is declared twice")
        of = types.resolve(scope, field.type)
        if _holds_message(of):
            scope.problems.add("D304", field.type.span, "a message cannot carry a `message`")
            of = t.UNKNOWN
        fields[field.name.text] = of
    scope.noted(node.name.text, node.fields, fields)
    return t.MessageKind(node.name.text, tuple(fields.items()))


def _holds_message(of: t.Type) -> bool:
    return (isinstance(of, t.Message) and not of.name) or any(map(_holds_message, t.parts(of)))


def _message(
    scope: Scope, node: ast.Message, kind: t.MessageKind, network: NetworkKind, delay: int
) -> MessageDecl:
    networks = [k.value for k in NetworkKind]
    flags = dict.fromkeys(MESSAGE_FLAGS, False)
    for option in node.options:
        if option.text in flags:
            flags[option.text] = True
        elif option.text in networks:
            network = NetworkKind(option.text)
        else:
            help = ""
            if node.name.text in MESSAGE_OPTIONS:  # as in `message lossy Ack`
                help = f"options come after the name: `message {option.text} {node.name.text}`"
            scope.unknown(
                option.text, option.span, "message option", MESSAGE_OPTIONS, few=True, help=help
            )
    sender, receiver = scope.senders[kind.name], scope.receivers[kind.name]
    synchronous = network is NetworkKind.SYNCHRONOUS
    if node.delay and is_prelude(node.span.source):  # 0 leaves the bound of the network
        delay = constants.count(scope, node.delay.limit, "delay at most", 0) or delay
    elif node.delay or synchronous:
        delay = assumptions.check_delay(scope, node.delay, synchronous=synchronous)
    return MessageDecl(
        kind,
        network,
        delay=delay,
        sender=sender,
        receiver=receiver,
        instance=node.instance if is_prelude(node.span.source) else "",
        **flags,
    ).at(node.name.span)
