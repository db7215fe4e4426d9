"""Warns where a declaration of one file changes the behaviour of another file."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import PurePath
from typing import TypeVar

from dsmc.base.diagnostics import Diagnostic, Problems
from dsmc.base.frozen import Node
from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.expansion.namespaces import Project
from dsmc.frontend.typecheck.expansion.networks import (
    UNORDERED,
    get_imported_network,
    has_code,
    resolve_network,
)
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.traffic import inside
from dsmc.ir.faults import FAULTS, Takes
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
    if instance.faults is None:
        yield from _check_faults(files, items)
    yield from _check_finals(files[-1].source, items)


def _check_networks(files: tuple[Parsed, ...], items: Sequence[Node]) -> Iterator[Diagnostic]:
    common = (UNORDERED, *_select(items, ast.Network))[-1]
    for parsed in files:
        declared = _select(parsed.file.items, ast.Network)
        if not declared and not has_code(parsed.file.items):
            continue
        own = (UNORDERED, *declared)[-1]
        for message in _select(items, ast.Message, parsed.source):
            used = get_imported_network(message, None) or common
            if used.span.source is parsed.source or used is UNORDERED:
                continue
            if resolve_network(message, used) != resolve_network(message, own):
                help = (
                    "import with `as NAME` to keep the networks apart, or set `network` in a model"
                )
                yield _report(used, "network", f"the messages of {_name(message)}", help)


def _check_detectors(items: Sequence[Node]) -> Iterator[Diagnostic]:
    for used in _select(items, ast.Detector)[-1:]:
        for code in (item for item in items if isinstance(item, ast.Role | ast.Procedure)):
            own = (one.kind for one in _select(items, ast.Detector, code.span.source))
            is_changed = (Detector.UNRELIABLE.value, *own)[-1] != used.kind
            if is_changed and ast.Ident("suspects") in inside(code):
                help = "a system has one detector: choose it in a model"
                yield _report(used, "detector", f"the nodes of {_name(code)}", help)


def _check_finals(outermost: Source, items: Sequence[Node]) -> Iterator[Diagnostic]:
    """The `final` of the outermost file speaks for the whole system."""
    finals = _select(items, ast.Final)
    covered = {final.span.source for final in finals}
    processes = (p for role in _select(items, ast.Role) for p in _select(role.members, ast.Process))
    if outermost in covered or not (_select(items, ast.NoDeadlock) or any(processes)):
        return
    for code in (item for item in items if isinstance(item, ast.Role | ast.Action)):
        for final in finals if code.span.source not in covered else ():
            help = "it may hide a deadlock there; add a `final` for that code to the importing file"
            yield _report(final, "`final`", f"the code of {_name(code)}", help)


def _check_faults(files: tuple[Parsed, ...], items: Sequence[Node]) -> Iterator[Diagnostic]:
    """A fault without a target strikes the whole system, even from a named import."""
    for space, declared in Project(files, Problems()).items.items():
        others = [r for r in _select(items, ast.Role) if not r.name.text.startswith(space.prefix)]
        for block in _select(declared, ast.Faults) if others else ():
            for clause in filter(_has_no_target, _select(block.clauses, ast.FaultClause)):
                help = "give it a target, or declare the faults in a model"
                yield _report(clause, "fault", f"`{others[0].name.text}`", help)


def _has_no_target(clause: ast.FaultClause) -> bool:
    first, *rest = _select(clause.parts, ast.Word)
    takes = FAULTS[first.text].takes if first.text in FAULTS else None
    if takes is Takes.NOTHING:
        return not _select(clause.parts, ast.Groups)
    return takes is Takes.MESSAGE and not rest


def _select(nodes: Sequence[Node], kind: type[_N], source: Source | None = None) -> list[_N]:
    """Return the nodes of a kind, from one file or from all."""
    return [node for node in nodes if isinstance(node, kind) and source in (None, node.span.source)]


def _name(node: Node) -> str:
    return f"`{PurePath(node.span.source.name).name}`"


def _report(node: Node, what: str, affected: str, help: str) -> Diagnostic:
    return Diagnostic("D818", f"this {what} also applies to {affected}", node.span, "", help)
