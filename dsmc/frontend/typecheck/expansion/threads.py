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
    #: Of a handler or hook: what traces call it.
    title: str = ""


def make_threads(items: Sequence[Any], instance: Instance) -> list[Any]:
    """Return the declarations, with a task for each role member that needs one.

    A default thread count that takes no effect adds an assumption, because reports still list its value.
    """
    outer = {item.name.text: item for item in items if isinstance(item, ast.Procedure)}
    values = {item.name.text: item.value for item in items if isinstance(item, ast.Const)}
    values |= {name.text: value for name, value in instance.constants}
    defaults = {name for name, value in values.items() if value and is_prelude(value.span.source)}
    owners = {item.name.text: item.instance for item in items if isinstance(item, ast.Message)}
    unused: list[str] = []
    converted = [
        _convert_role(item, outer, defaults, owners, unused) if isinstance(item, ast.Role) else item
        for item in items
    ]
    return [*converted, *map(_assume_one_step, dict.fromkeys(unused))]


def _assume_one_step(count: str) -> ast.Assumption:
    instance, _, name = count.rpartition(".")
    text = f"a handler that does not wait is one step, because `{name}` is not set"
    return ast.Assumption(ast.Describe(text, (), instance), None)


def _convert_role(
    role: ast.Role,
    outer: dict[str, ast.Procedure],
    defaults: set[str],
    owners: dict[str, str],
    unused: list[str],
) -> ast.Role:
    """A count among the `defaults` of standard components applies only to code that waits.

    Where it does not apply, its name is added to `unused`.
    """
    procedures = outer | {m.name.text: m for m in role.members if isinstance(m, ast.Procedure)}
    blocking = {name for name, p in procedures.items() if p.needs_thread or _blocks(p)}
    waiting = add_callers(blocking, procedures)
    counts = [(add_callers({n}, procedures), p.threads) for n, p in procedures.items() if p.threads]
    names: Counter[str] = Counter()

    def convert(member: Node) -> Iterator[Node]:
        count = getattr(member, "threads", None)
        constant = count.ident.text if isinstance(count, ast.Name) else ""
        if constant in defaults:
            member = replace(member, threads=None)
        given = next((given for callers, given in counts if calls(member, callers)), None)
        is_counted = not isinstance(member, ast.Hook) and (
            given or getattr(member, "threads", None)
        )
        if is_counted or _blocks(member) or (waiting and calls(member, waiting)):
            yield from _convert(member, given or count, names, owners)
        else:
            if constant in defaults:
                unused.append(constant)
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


def _convert(
    member: Node, count: ast.Expr | None, names: Counter[str], owners: dict[str, str]
) -> Iterator[Node]:
    """`owners` has the instance that declares each message, after which its first handler is titled."""
    span, nothing = member.span, ast.Block(())

    def make_unique(trigger: str) -> str:
        """Number a trigger that the role already has."""
        names[trigger] += 1
        return trigger if names[trigger] == 1 else f"{trigger}.{names[trigger]}"

    def make_name(trigger: str) -> ast.Ident:
        return ast.Ident(f"on.{trigger}").at(span)

    match member:
        case ast.Handler():
            unique = make_unique(member.pattern.message)
            title, trigger = owners.get(unique) or f"on {unique}", replace(member, body=nothing)
            yield Task(make_name(unique), count, member.body, trigger, title=title).at(span)
        case ast.Action() | ast.Timeout() if not isinstance(member, ast.Deadline):
            yield Task(member.name, count, member.body, replace(member, body=nothing)).at(span)
        case ast.Hook("start" | "restart" as event):
            # The hook only sets a flag, which a crash clears.
            span = Span(span.source, span.start, max(span.start, member.body.span.start))
            flag, unique = make_name(make_unique(f"{event}.is_due")), make_unique(event)
            name, is_due = make_name(unique), ast.Name(flag)
            sets, clears = (ast.Assign(is_due, ":=", ast.Truth(v)).at(span) for v in (True, False))
            of = ast.TypeName(ast.Ident("bool"))
            yield ast.Variable("volatile", flag, of, None, is_hidden=True).at(span)
            yield replace(member, body=ast.Block((sets,)))
            begins = ast.Atomic(ast.Block((ast.AwaitStatement(is_due).at(span), clears))).at(span)
            body = ast.Block((begins, *member.body.items))
            yield Task(
                name, None, body, ast.Timeout(name, None, nothing), is_due, f"on {unique}"
            ).at(span)
        case _:
            yield member
