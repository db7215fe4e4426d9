"""Keeps a spec from promising more order than the network that its model states.

A message's own option goes before the network. So one word, as in `message Charge synchronous`, could
remove the runs of a bug while the reviewed model still says `network unordered`. The model must therefore
agree, with `expect Charge synchronous`. Less order needs no such line, because it only adds runs.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic, Note, did_you_mean
from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.networks import list_networks
from dsmc.frontend.typecheck.instance import ExpectNetwork, Instance
from dsmc.ir.names import written
from dsmc.ir.protocol import MessageDecl, NetworkKind

#: The kinds of network, from the least order to the most.
_BY_ORDER = (NetworkKind.UNORDERED.value, NetworkKind.FIFO.value, NetworkKind.SYNCHRONOUS.value)


def list_exceptions(items: Iterable[Node], network: ast.Network) -> list[ExpectNetwork]:
    """Return the lines that a model with this network needs. Each has the place of a message's option."""
    if network.kind.text not in _BY_ORDER:
        return []  # that is an error of its own
    stronger_kinds = _BY_ORDER[_BY_ORDER.index(network.kind.text) + 1 :]

    lines = []
    for item in items:
        if not isinstance(item, ast.Message):
            continue
        options = list_networks(item)
        if options and options[-1].text in stronger_kinds:
            line = ExpectNetwork(written(item.name.text), options[-1].text)
            lines.append(line.at(options[-1].span))
    return lines


def check_pinned_network(
    items: Iterable[ast.Declaration], messages: Sequence[MessageDecl], instance: Instance
) -> Iterator[Diagnostic]:
    """Yield an error for each message on whose network the spec and its model disagree."""
    kinds = {written(message.kind.name): message.network.value for message in messages}
    for line in instance.expected_networks:
        if line.message not in kinds:
            help = did_you_mean(line.message, list(kinds)) or "remove the line"
            yield Diagnostic("D451", f"there is no message `{line.message}`", line.span, help=help)
        elif kinds[line.message] != line.kind:
            yield Diagnostic(
                "D451",
                f"`{line.message}` is {kinds[line.message]}, but the model expects {line.kind}",
                line.span,
                help=f"remove the line, or declare the message `{line.kind}` in the spec",
            )

    network = instance.network
    if network is None or not instance.pins_network:
        return
    named = {line.message for line in instance.expected_networks}
    for needed in list_exceptions(items, network):
        if needed.message not in named:
            yield Diagnostic(
                "D450",
                f"`{needed.message}` promises more order than the model's network",
                needed.span,
                help=f"remove `{needed.kind}`, or add `{needed.text}` to the model",
                notes=(Note(network.span, "the model states this network"),),
            )
