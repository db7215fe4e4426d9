"""Recognises a deadlock that consists of idle servers, and writes the `final` that allows it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterator
from itertools import count
from typing import TypeGuard

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen
from dsmc.base.source import Span
from dsmc.frontend.lower.procs import procs
from dsmc.histories.words import join
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import up_of
from dsmc.ir.protocol import Program, RoleCode
from dsmc.traces.model import Trace


class _Wait(Frozen):
    """The first statement of an endless loop, where a process waits for work."""

    role: t.Role
    process: int
    span: Span
    label: str
    is_labelled: bool


def advise_on_idle(written: Program, trace: Trace, system: y.System) -> Iterator[Diagnostic]:
    """Warn if a deadlock consists only of processes that wait for new work, and suggest a `final` for it.

    Such a server is idle, and probably not stuck. There is no warning if a message to it is in flight, or if
    the spec has a `final` already, since its author has then said which ends are valid.
    """
    if any(isinstance(p, y.NoDeadlock) and p.final != x.FALSE for p in written.properties):
        return
    program = procs(written)
    waits = [wait for code in program.codes for wait in _find_waits(code)]
    with_message_in_flight = {m.receiver for m in trace.messages if m.fate == "in flight"}
    idle: dict[str, _Wait] = {}
    for role, lane, spans in _list_blocked(trace, system):
        wait = _find_wait_at(waits, role, spans)
        if wait is None or lane in with_message_in_flight:
            return
        idle[trace.lanes[lane].name] = wait
    if not idle:
        return

    edits = [
        f"write `{wait.label}:` before the wait on line {wait.span.line}"
        for wait in waits
        if not wait.is_labelled
    ]
    clauses = [
        _write_clause(code, waits, system, edits) for code in program.codes if code.processes
    ]
    final = " and ".join(f"({clause})" if len(clauses) > 1 else clause for clause in clauses)
    edits.append(f"add `final {{ {final} }}`")
    help = f"if that is a valid end, {join(list(dict.fromkeys(edits)))}"
    if any(process.count > 1 for code in program.codes for process in code.processes):
        help += "; `at` is true as soon as one thread is there"
    verb = "waits" if len(idle) == 1 else "wait"
    yield Diagnostic(
        "D824",
        f"in this deadlock, {join(list(idle))} only {verb} for more work",
        next(iter(idle.values())).span,
        "a process that waits forever is deadlocked unless `final` allows it",
        help,
    )


def _find_wait_at(waits: list[_Wait], role: t.Role, spans: list[Span]) -> _Wait | None:
    """Return the first wait of a role that contains one of some places."""
    for wait in waits:
        if wait.role == role and any(_contains(wait.span, span) for span in spans):
            return wait
    return None


def _find_waits(code: RoleCode) -> Iterator[_Wait]:
    """Yield the wait at the head of each endless loop of a role.

    A wait in a procedure with several calls is omitted: its label would also allow the other calls.
    """
    bodies = [list(s.walk(process.body)) for process in code.processes]
    statements = [st for body in bodies for st in body]
    labels = Counter(st.label for st in statements if isinstance(st, s.Labelled))
    waits_at = Counter(st.span for st in statements if isinstance(st, s.Receive | s.Await))
    for number, body in enumerate(bodies):
        for loop in filter(_is_endless, body):
            for statement, label in _find_head(loop.body):
                copies = labels[label] if label else waits_at[statement.span]
                if copies == 1:
                    name = label or _choose_name("idle", labels)
                    labels[name] = 1  # so that no other wait gets this name
                    yield _Wait(code.role, number, statement.span, name, bool(label))


def _choose_name(stem: str, taken: Container[str]) -> str:
    names = (f"{stem}{number or ''}" for number in count())
    return next(name for name in names if name not in taken)


def _is_endless(loop: s.Statement) -> TypeGuard[s.Loop | s.While]:
    """Is it a loop that nothing leaves?"""
    if not (isinstance(loop, s.Loop) or (isinstance(loop, s.While) and loop.condition == x.TRUE)):
        return False
    inner = list(s.walk(loop.body))
    scopes = {st.name for st in inner if isinstance(st, s.Scoped)}
    for statement in inner:
        jumps_out = isinstance(statement, s.Leave) and statement.name not in scopes
        if jumps_out or isinstance(statement, s.Stop):
            return False
    return not _breaks(loop.body)


def _breaks(block: s.Block) -> bool:
    """Return whether a loop's body has a `break` of that loop. One in a nested loop does not count."""
    own = (st for st in block if not isinstance(st, s.Loop | s.While | s.For))
    return any(isinstance(st, s.Break) or any(map(_breaks, s.blocks_of(st))) for st in own)


def _find_head(block: s.Block, label: str = "") -> Iterator[tuple[s.Statement, str]]:
    """Yield the wait with which a block begins, if any, and its label."""
    match block[:1]:
        case (s.Receive() | s.Await() as wait,):
            yield wait, label
        case (s.Labelled(name, body),):
            yield from _find_head(body, name)
        case (s.Scoped(_, body) | s.Try(body),):
            yield from _find_head(body, label)


def _list_blocked(trace: Trace, system: y.System) -> Iterator[tuple[t.Role, int, list[Span]]]:
    """Yield each thread that is up and unfinished at the end of a deadlock's trace.

    It is given by its role, its node's lane in the trace, and the places of the steps that it could take
    next.
    """
    state = trace.states[-1]
    for program_counter in y.Purpose.COUNTER.select(system.variables).values():
        role = program_counter.owner
        assert role is not None
        point_type = next(
            part for part in t.inside(program_counter.type) if isinstance(part, t.Enum)
        )
        is_up = state.get(up_of(role).name, (True,) * role.size)
        for node, value in enumerate(state[program_counter.name]):
            points = value if isinstance(value, tuple) else (value,)  # one for each thread
            for point in points:
                if point and is_up[node]:  # a finished thread is at point 0
                    here = x.Lit(point, point_type)
                    steps = (action for action in system.actions if here in x.walk(action.guard))
                    yield role, role.first + node, [step.origin.span for step in steps]


def _contains(outer: Span, inner: Span) -> bool:
    return outer.source == inner.source and outer.start <= inner.start < outer.end


def _write_clause(code: RoleCode, waits: list[_Wait], system: y.System, edits: list[str]) -> str:
    """Return the text of the condition that each process of a role is idle or finished.

    Example: `forall node in Server: not node.up or node.at(idle)`. If the condition needs a name for a
    process, the advice to add one is appended to `edits`.
    """
    role = code.role
    has_one_process = len(code.processes) == 1
    node = f"{role.name}.1" if role.size == 1 else "node"
    taken = {process.name for process in code.processes}

    parts = []
    for number, process in enumerate(code.processes):
        valid_ends = [
            f"{node}.at({w.label})" for w in waits if (w.role, w.process) == (role, number)
        ]
        never_finishes = valid_ends and _is_endless(process.body[-1])
        if not never_finishes:
            name = process.name or _choose_name("main", taken)
            taken.add(name)
            valid_ends.append(f"{node}.finished" if has_one_process else f"{node}.finished({name})")
            if not (has_one_process or process.name):
                edits.append(f"name the process on line {process.span.line} `{name}`")
        part = " or ".join(valid_ends)
        parts.append(part if has_one_process or len(valid_ends) == 1 else f"({part})")

    clause = " and ".join(parts)
    can_crash = any(v.name == up_of(role).name for v in system.variables)
    if can_crash:
        clause = f"not {node}.up or {clause}"
    return clause if role.size == 1 else f"forall {node} in {role.name}: {clause}"
