"""Finds the clients whose operations are spread over several sessions without their author saying so.

Example: a client writes in one action and reads in another, and both wait for a reply. An action, handler or
hook that waits gets a thread of its own, and each thread is a session. So `read_your_writes` holds even if
the read misses the write.

Only two declared processes are clearly meant to be separate, so every other pair of threads is suspected.
A search of the program in which any operations of a node may share a session then shows whether it matters.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from itertools import product
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import find_parts, is_recovery, list_events
from dsmc.frontend.lower.analyses.clients import is_invocation
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.pitfalls.suspect import Suspect, make_ghost
from dsmc.frontend.pitfalls.threads import is_named
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, read
from dsmc.ir.flow import list_reached
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program, RoleCode
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import Variable
from dsmc.ir.traversal import rewrite_block


class _Invocation(NamedTuple):
    """A statement that begins an operation or a transaction, and the first thread that runs it."""

    event: s.Event
    thread: int
    #: Whether the spec declares that thread with `process`.
    is_declared: bool


def check_clients(program: Program, promises: Iterable[Promise]) -> Iterator[Suspect]:
    """Warn of split clients in the histories whose guarantees depend on sessions. Needs: no procedures."""
    histories = []
    for promise in promises:
        if any(part.uses_sessions for part in find_parts(program, promise)):
            histories.append(promise.history)

    for history in dict.fromkeys(histories):
        splits = {code.role: _find_split(code, history) for code in program.codes}
        # A violation may need the session order of several roles, so they have one safe form.
        roles = frozenset(role for role, warning in splits.items() if warning)
        joined = partial(_join_sessions, history, roles)
        for warning in filter(None, splits.values()):
            yield Suspect(warning, safe_form=joined, skips_errors=True)


def list_splits(program: Program) -> list[Diagnostic]:
    """Return the split clients of all histories, since an analysis may try guarantees of its own on them."""
    pairs = product(program.codes, program.histories)
    return list(filter(None, (_find_split(code, history.name) for code, history in pairs)))


def _find_split(code: RoleCode, history: str) -> Diagnostic | None:
    """Return a warning about the first two operations of a role that are in different sessions."""
    invocations = list(_list_invocations(code, history))
    for position, later in enumerate(invocations):
        for earlier in invocations[:position]:
            is_intended = later.is_declared and earlier.is_declared
            if later.thread != earlier.thread and not is_intended:
                return _describe_split(code.role, later.event, earlier.event)
    return None


def _list_invocations(code: RoleCode, history: str) -> Iterator[_Invocation]:
    """Yield the invocations of a role that do not name their session."""

    def select(block: s.Block) -> Iterator[s.Event]:
        reached = list_reached(simplify_block(block))
        events = (statement for statement in reached if isinstance(statement, s.Event))
        for event in events:
            if event.history == history and is_invocation(event) and not is_named(event):
                yield event

    for block in list_blocks(replace(code, processes=())):  # code of one step counts as thread 0
        for event in select(block):
            yield _Invocation(event, thread=0, is_declared=False)
    thread = 0
    for process in code.processes:
        for event in select(process.body):
            yield _Invocation(event, thread, is_declared=not process.is_task)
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


def _join_sessions(history: str, roles: frozenset[t.Role], program: Program) -> Program:
    """Return the program in which each operation of these roles may join a common session of its node.

    An overlap in that session is a range error, which ends the run. So an operation may also stay in the
    session of its thread, and what follows an overlap is still searched.
    """
    common = x.number(_count_sessions(program, history))
    number_type = t.Int(0, common.value)
    has_joined: dict[t.Type, Variable] = {
        role: make_ghost(f"joined {role.name}", t.Map(role, t.Map(number_type, t.BOOL)))
        for role in program.roles
        if role in roles
    }

    def choose_session(event: s.Statement) -> s.Block:
        if not isinstance(event, s.Event) or event.history != history or is_named(event):
            return (event,)
        assert isinstance(event.client, x.Make)
        node, thread = event.client.args
        if node.type not in has_joined or is_recovery(event):
            return (event,)

        flags = has_joined[node.type]
        own_number = x.Convert(thread, number_type)
        number = x.Cond(read(flags, node, own_number), common, own_number, number_type)
        moved = replace(event, client=x.Make(t.Tuple((node.type, number_type)), (node, number)))
        if not is_invocation(event):
            return (moved,)
        choices = ((assign(flags, value, node, own_number),) for value in (x.TRUE, x.FALSE))
        return (s.Atomic((s.Choose(tuple(choices)), moved)),)

    program = map_all(program, lambda block: rewrite_block(block, choose_session))
    return replace(program, variables=(*program.variables, *has_joined.values()))


def _count_sessions(program: Program, history: str) -> int:
    """Return a number that is greater than that of any session of a history."""
    highest = 0
    for event in list_events(program, history):
        _, number_type = t.parts(event.client.type)
        assert isinstance(number_type, t.Int)
        highest = max(highest, number_type.high)
    return highest + 1
