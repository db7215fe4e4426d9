"""Warns where a declaration of one file changes the behaviour of another file."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import PurePath
from typing import TypeVar

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node
from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.expansion.networks import (
    UNORDERED,
    resolve_network,
)
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.traffic import mentions_suspects
from dsmc.ir.protocol import Detector

_N = TypeVar("_N", bound=Node)


def warn_of_interference(files: tuple[Parsed, ...], instance: Instance) -> Iterator[Diagnostic]:
    """Yield the warnings for a spec without errors. What its model sets is meant for all files."""
    if len(files) == 1:
        return
    items = list_items(files, instance)
    if instance.network is None:
        yield from _check_networks(files, items)
    if instance.detector is None:
        yield from _check_detectors(items)
    yield from _check_finals(files[-1].source, items)


def _check_networks(files: tuple[Parsed, ...], items: Sequence[Node]) -> Iterator[Diagnostic]:
    """Warn of a `network` line that changes how the messages of another file are delivered."""
    networks = _select(items, ast.Network)
    common = networks[-1] if networks else UNORDERED
    if common is UNORDERED:
        return
    for parsed in files:
        declared = _select(parsed.file.items, ast.Network)
        has_code = any(isinstance(item, ast.Role | ast.Action) for item in parsed.file.items)
        if common.span.source is parsed.source or not (declared or has_code):
            continue  # a library expects no particular network
        own = declared[-1] if declared else UNORDERED
        for message in _select(items, ast.Message, parsed.source):
            if resolve_network(message, common) != resolve_network(message, own):
                help = "give the messages a network of their own, or set `network` in a model"
                yield _report(common, "network", f"the messages of {_name_file(message)}", help)


def _check_detectors(items: Sequence[Node]) -> Iterator[Diagnostic]:
    """Warn of a `detector` line that changes what `suspects` means in another file."""
    detectors = _select(items, ast.Detector)
    if not detectors:
        return
    used = detectors[-1]
    for code in (item for item in items if isinstance(item, ast.Role | ast.Procedure)):
        declared = _select(items, ast.Detector, code.span.source)
        own_kind = declared[-1].kind if declared else Detector.UNRELIABLE.value
        if own_kind != used.kind and mentions_suspects(inside(code)):
            help = "a system has one detector: choose it in a model"
            yield _report(used, "detector", f"the nodes of {_name_file(code)}", help)


def _check_finals(outermost: Source, items: Sequence[Node]) -> Iterator[Diagnostic]:
    """Warn of an imported `final` that may excuse a deadlock in the code of another file."""
    finals = _select(items, ast.Final)
    files_with_final = {final.span.source for final in finals}
    if outermost in files_with_final:
        return  # that one is meant for the whole system
    has_processes = any(_select(role.members, ast.Process) for role in _select(items, ast.Role))
    if not (has_processes or _select(items, ast.NoDeadlock)):
        return  # deadlock is not checked

    help = "it may hide a deadlock there; add a `final` for that code to the importing file"
    for item in items:
        if isinstance(item, ast.Role | ast.Action) and item.span.source not in files_with_final:
            for final in finals:
                yield _report(final, "`final`", f"the code of {_name_file(item)}", help)


def _select(nodes: Sequence[Node], kind: type[_N], source: Source | None = None) -> list[_N]:
    """Return the nodes of a kind, from one file or from all."""
    return [node for node in nodes if isinstance(node, kind) and source in (None, node.span.source)]


def _name_file(node: Node) -> str:
    return f"`{PurePath(node.span.source.name).name}`"


def _report(node: Node, what: str, affected: str, help: str) -> Diagnostic:
    return Diagnostic("D818", f"this {what} also applies to {affected}", node.span, "", help)
