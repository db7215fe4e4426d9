"""Turns the handlers, actions and hooks that wait, or that have a thread count, into threads."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterator, Sequence
from itertools import chain
from typing import Any, cast

from dsmc.base.frozen import Node, cache_on_node, replace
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


class ThreadCount(ast.Const):
    """A constant that gives the threads of a standard component, such as `WORKERS`.

    Unless the user sets it, it applies only to code that waits. The value `none` leaves it unset.
    """

    instance: str
    default: ast.Expr
    #: Whether some code is one step because it is not set. No number would have the same effect.
    is_ignored: bool = False


def mark_thread_counts(items: list[Any], component: ast.Component, instance: str) -> list[Any]:
    """Return the global declarations of an instance, with a `ThreadCount` for each such constant."""
    if not is_prelude(component.span.source):
        return items
    sides = (side.members for side in component.members if isinstance(side, ast.Side))
    counts = (getattr(member, "threads", None) for member in chain(component.members, *sides))
    names = {count.ident.text for count in counts if isinstance(count, ast.Name)}
    return [
        ThreadCount(item.name, item.type, item.value, instance, item.value).at(item.span)
        if isinstance(item, ast.Const) and item.value and item.name.span.text in names
        else item
        for item in items
    ]


def restore_thread_counts(items: list[Any], instance: Instance) -> tuple[list[Any], Instance]:
    """Return the declarations and the instance as if no thread count had been set to `none`."""
    given = {name.text: value for name, value in instance.constants}
    restored = {
        item.name.text: replace(item, value=item.default)
        for item in items
        if isinstance(item, ThreadCount) and given.get(item.name.text, item.value) == ast.Nothing()
    }
    constants = tuple(pair for pair in instance.constants if pair[0].text not in restored)
    return _exchange_counts(items, restored), replace(instance, constants=constants)


def _exchange_counts(items: list[Any], counts: dict[str, ThreadCount]) -> list[Any]:
    return [
        counts.get(one.name.text, one) if isinstance(one, ThreadCount) else one for one in items
    ]


def make_threads(items: Sequence[Any], instance: Instance) -> list[Any]:
    """Return the declarations, with a task for each role member that needs one.

    A default thread count that takes no effect is marked as ignored, and adds an assumption.
    """
    outer = {item.name.text: item for item in items if isinstance(item, ast.Procedure)}
    given = {name.text: value for name, value in instance.constants}
    counts = [item for item in items if isinstance(item, ThreadCount)]
    defaults = {}
    for count in counts:
        value = given.get(count.name.text, count.value)
        # Zero asks for no threads, which suits code that does not wait.
        if value is count.default or value == ast.Number(0):
            defaults[count.name.text] = count
    owners = {item.name.text: item.instance for item in items if isinstance(item, ast.Message)}
    unused: list[str] = []
    converted = [
        _convert_role(item, outer, defaults, owners, unused) if isinstance(item, ast.Role) else item
        for item in items
    ]
    ignored = {name: replace(defaults[name], is_ignored=True) for name in unused}
    return [*_exchange_counts(converted, ignored), *map(_assume_one_step, ignored.values())]


def _assume_one_step(count: ThreadCount) -> ast.Assumption:
    text = f"a handler that does not wait is one step, because `{count.name.span.text}` is not set"
    return ast.Assumption(ast.Describe(text, (), count.instance), None)


def _convert_role(
    role: ast.Role,
    outer: dict[str, ast.Procedure],
    defaults: Container[str],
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
    declaring = [(add_callers({n}, procedures), p) for n, p in procedures.items() if p.punctuality]
    names: Counter[str] = Counter()

    def add_punctuality(member: Node) -> Node:
        added = [one for of, p in declaring if calls(member, of) for one in p.punctuality]
        if added and isinstance(member, ast.Process):
            return replace(member, punctuality=(*member.punctuality, *added))
        return member

    def convert(member: Node) -> Iterator[Node]:
        count = getattr(member, "threads", None)
        constant = count.ident.text if isinstance(count, ast.Name) else ""
        if constant in defaults:
            member = replace(member, threads=None)  # type: ignore[call-arg]  # it has a count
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

    members = (one for member in role.members for one in convert(member))
    converted = tuple(map(add_punctuality, members))
    return replace(role, members=cast("tuple[ast.RoleMember, ...]", converted))


@cache_on_node
def _blocks(code: Node) -> bool:
    return any(isinstance(node, _BLOCKING) for node in inside(code))


def add_callers(names: set[str], procedures: dict[str, ast.Procedure]) -> set[str]:
    """Return the names of some procedures, and of all that call them, also indirectly."""
    found, new = set(names), names
    callees = {name: list_callees(p) for name, p in procedures.items()} if names else {}
    while new:
        new = {name for name, called in callees.items() if name not in found and called & new}
        found |= new
    return found


def calls(code: Node, procedures: Container[str]) -> bool:
    """Does the code itself call one of the procedures?"""
    return any(name in procedures for name in list_callees(code))


@cache_on_node
def list_callees(code: Node) -> frozenset[str]:
    """Return the names that the code itself calls."""
    callees = (node.function for node in inside(code) if isinstance(node, ast.Call))
    return frozenset(one.ident.text for one in callees if isinstance(one, ast.Name))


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
            yield Task(
                make_name(unique), count, member.body, member.punctuality, trigger, title=title
            ).at(span)
        case ast.Action() | ast.Timeout() if not isinstance(member, ast.Deadline):
            head = replace(member, body=nothing)
            yield Task(member.name, count, member.body, member.punctuality, head).at(span)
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
            timeout = ast.Timeout(name, None, nothing)
            task = Task(name, None, body, member.punctuality, timeout, is_due, f"on {unique}")
            yield task.at(span)
        case _:
            yield member
