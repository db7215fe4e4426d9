"""Finds the clients whose operations are spread over several sessions without their author saying so.

An action, handler or hook that waits gets a thread of its own, and each thread is a session.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import find_parts
from dsmc.frontend.lower.clients import is_invocation
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.requests.paths import list_reached
from dsmc.frontend.pitfalls.suspect import Suspect
from dsmc.frontend.pitfalls.threads import is_named
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program, RoleCode
from dsmc.ir.traversal import map_blocks


class _Invocation(NamedTuple):
    """A statement that begins an operation or a transaction, and the first thread that runs it."""

    event: s.Event
    thread: int
    #: Whether the spec declares that thread with `process`.
    is_declared: bool


def check_clients(program: Program, promises: Iterable[Promise]) -> Iterator[Suspect]:
    """Warn of split clients in the histories whose guarantees depend on sessions. Needs: no procedures."""
    ordered = (one for one in promises if any(p.uses_sessions for p in find_parts(program, one)))
    for name in dict.fromkeys(one.history for one in ordered):
        for code in program.codes:
            invocations = list(_list_invocations(code, name))
            pairs = (
                (one, other)
                for position, one in enumerate(invocations)
                for other in invocations[:position]
                if one.thread != other.thread and not (one.is_declared and other.is_declared)
            )
            if pair := next(pairs, None):
                warning = _describe_split(code.role, pair[0].event, pair[1].event)
                joined = partial(_join_sessions, name, code.role)
                yield Suspect(warning, safe_form=joined, skips_errors=True)


def _list_invocations(code: RoleCode, history: str) -> Iterator[_Invocation]:
    def select(block: s.Block) -> Iterator[s.Event]:
        events = (
            one for one in list_reached(block) if isinstance(one, s.Event) and not is_named(one)
        )
        return (one for one in events if one.history == history and is_invocation(one))

    for block in list_blocks(replace(code, processes=())):  # code of one step counts as thread 0
        yield from (_Invocation(event, 0, False) for event in select(block))
    thread = 0
    for process in code.processes:
        yield from (_Invocation(one, thread, not process.is_task) for one in select(process.body))
        thread += process.count


def _describe_split(role: t.Role, event: s.Event, other: s.Event) -> Diagnostic:
    return Diagnostic(
        "D853",
        f"a node of {role.name} has several sessions in `{event.history}`, so no guarantee of"
        " session order relates these operations",
        event.span,
        "an action, handler or hook that waits is a session of its own",
        "for one client, write the operations in one `process`, as in `loop { either { … } or { … } }`;"
        " for separate clients, give each a `process`",
        (Note(other.span, "this is in another session"),),
    )


def _join_sessions(history: str, role: t.Role, program: Program) -> Program:
    """Return the program in which each node of a role is one session of a history.

    Operations that overlap are then a range error.
    """

    def join(block: s.Block) -> s.Block:
        return tuple(map(move, block))

    def move(statement: s.Statement) -> s.Statement:
        match statement:
            case s.Event() if is_named(statement):
                return statement
            case s.Event(name, client=x.Make(_, (node, _))) if (name, node.type) == (history, role):
                first = x.number(0)
                return replace(statement, client=x.Make(t.Tuple((role, first.type)), (node, first)))
        return map_blocks(statement, join)

    return map_all(program, join)
