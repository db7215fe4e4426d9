"""Turns the handlers, actions and hooks that wait, or that have a thread count, into threads."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterator, Sequence
from typing import Any

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.traffic import inside

_BLOCKING = ast.AwaitStatement | ast.Lock | ast.Receive | ast.Sleep


class Task(ast.Process):
    """A process that runs its body each time that `trigger` fires.

    The trigger has no body, and keeps its own thread count only if that is explicit.
    """

    trigger: ast.Handler | ast.Action | ast.Timeout
    #: Of a hook: true from the hook's step until the thread begins.
    is_due: ast.Expr | None = None


def make_threads(items: Sequence[Any], instance: Instance) -> list[Any]:
    """Return the declarations, with a task for each role member that needs one."""
    outer = {item.name.text: item for item in items if isinstance(item, ast.Procedure)}
    values = {item.name.text: item.value for item in items if isinstance(item, ast.Const)}
    values |= {name.text: value for name, value in instance.constants}
    defaults = {name for name, value in values.items() if value and is_prelude(value.span.source)}
    return [
        _convert_role(item, outer, defaults) if isinstance(item, ast.Role) else item
        for item in items
    ]


def _convert_role(role: ast.Role, outer: dict[str, ast.Procedure], defaults: set[str]) -> ast.Role:
    """A count among the `defaults` of standard components applies only to code that waits."""
    procedures = outer | {m.name.text: m for m in role.members if isinstance(m, ast.Procedure)}
    blocking = {name for name, p in procedures.items() if p.needs_thread or _blocks(p)}
    waiting = add_callers(blocking, procedures)
    counts = [(add_callers({n}, procedures), p.threads) for n, p in procedures.items() if p.threads]
    names: Counter[str] = Counter()

    def convert(member: Node) -> Iterator[Node]:
        count = getattr(member, "threads", None)
        if isinstance(count, ast.Name) and count.ident.text in defaults:
            member = replace(member, threads=None)
        given = next((given for callers, given in counts if calls(member, callers)), None)
        is_counted = not isinstance(member, ast.Hook) and (
            given or getattr(member, "threads", None)
        )
        if is_counted or _blocks(member) or (waiting and calls(member, waiting)):
            yield from _convert(member, given or count, names)
        else:
            yield member

    return replace(role, members=tuple(one for member in role.members for one in convert(member)))


def _blocks(code: Node) -> bool:
    return any(isinstance(node, _BLOCKING) for node in inside(code))


def add_callers(names: set[str], procedures: dict[str, ast.Procedure]) -> set[str]:
    """Return the names of some procedures, and of all that call them, also indirectly."""
    found, new = set(names), names
    callees = {name: _list_callees(p) for name, p in procedures.items()} if names else {}
    while new:
        new = {name for name, called in callees.items() if name not in found and called & new}
        found |= new
    return found


def calls(code: Node, procedures: Container[str]) -> bool:
    """Does the code itself call one of the procedures?"""
    return any(name in procedures for name in _list_callees(code))


def _list_callees(code: Node) -> set[str]:
    callees = (node.function for node in inside(code) if isinstance(node, ast.Call))
    return {one.ident.text for one in callees if isinstance(one, ast.Name)}


def _convert(member: Node, count: ast.Expr | None, names: Counter[str]) -> Iterator[Node]:
    span, nothing = member.span, ast.Block(())

    def make_name(text: str) -> ast.Ident:
        """Return a name that is unique in the role."""
        names[text] += 1
        return ast.Ident(text if names[text] == 1 else f"{text}.{names[text]}").at(span)

    match member:
        case ast.Handler():
            name = make_name(f"on.{member.pattern.message}")
            yield Task(name, count, member.body, replace(member, body=nothing)).at(span)
        case ast.Action() | ast.Timeout() if not isinstance(member, ast.Deadline):
            yield Task(member.name, count, member.body, replace(member, body=nothing)).at(span)
        case ast.Hook("start" | "restart" as event):
            # The hook only sets a flag, which a crash clears.
            span = Span(span.source, span.start, max(span.start, member.body.span.start))
            flag = make_name(f"on.{event}.is_due")
            name, is_due = make_name(f"on.{event}"), ast.Name(flag)
            sets, clears = (ast.Assign(is_due, ":=", ast.Truth(v)).at(span) for v in (True, False))
            of = ast.TypeName(ast.Ident("bool"))
            yield ast.Variable("volatile", flag, of, None, is_hidden=True).at(span)
            yield replace(member, body=ast.Block((sets,)))
            begins = ast.Atomic(ast.Block((ast.AwaitStatement(is_due).at(span), clears))).at(span)
            body = ast.Block((begins, *member.body.items))
            yield Task(name, None, body, ast.Timeout(name, None, nothing), is_due).at(span)
        case _:
            yield member
