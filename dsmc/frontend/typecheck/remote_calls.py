"""Finds the instances of `RemoteCall`, and whether the spec's own code interferes with their messages."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from dsmc.base.frozen import Node
from dsmc.frontend.prelude.components import REMOTE_CALL
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import Expanded, list_uses
from dsmc.ir.expr import TRUE, Lit
from dsmc.ir.protocol import CallInstance


def list_call_instances(expanded: Parsed, constants: Mapping[str, Lit]) -> tuple[CallInstance, ...]:
    """Return the instances of `RemoteCall` in a spec whose components are expanded."""
    uses = list_uses([expanded])
    calls = [used for used in uses if used.component.span.source.name == REMOTE_CALL.source_name]
    if not calls:
        return ()

    assert isinstance(expanded, Expanded)
    items = _list_own_items(expanded.files)
    code = (item for item in items if not isinstance(item, ast.Faults | ast.Scenario | ast.Model))
    written = {_read_name(node) for item in code for node in inside(item)}

    instances = []
    for prefix in (used.prefix for used in calls):
        name = prefix.removesuffix(".")
        timeout = constants.get(f"{prefix}TIMEOUT")
        instance = CallInstance(
            name=name,
            is_endless=constants.get(f"{prefix}ENDLESS") == TRUE,
            is_timed=bool(timeout and timeout.value),
            # Code that has the type `message` could pick any message and send it.
            is_private=written.isdisjoint({*_list_message_names(name), "message"}),
            slow_timeouts=read_budget(constants.get(f"{prefix}SLOW_TIMEOUTS")),
        )
        instances.append(instance)
    return tuple(instances)


def read_budget(constant: Lit | None) -> int | None:
    """Return the value of `SLOW_TIMEOUTS`, or None if it sets no limit."""
    match constant:
        case Lit(int(budget)) if budget >= 0:
            return budget
    return None


def _list_own_items(files: Iterable[Parsed]) -> Iterator[Node]:
    for parsed in files:
        if not is_prelude(parsed.source):
            yield from parsed.file.items


def _list_message_names(instance: str) -> set[str]:
    """Return what `_read_name` gives for the two messages of an instance, in whichever file."""
    short_name = instance.rpartition(".")[2]
    return {f"{short_name}.Call", f"{short_name}.Reply"}


def _read_name(node: Node) -> str:
    """Return the last two parts of a name as it is written, or nothing for other syntax."""
    match node:
        case ast.Ident(text) | ast.Pattern(text) | ast.Name(ast.Ident(text)):
            name = text
        case ast.Member(target, member):
            name = f"{_read_name(target)}.{member.text}"
        case _:
            return ""
    return ".".join(name.split(".")[-2:])
