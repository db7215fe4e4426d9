"""Finds the places where a declared fault has less effect than it seems to.

Example: `start { broadcast M to B }` is part of the initial state, so with `crash A` every node of B still
gets the message. This matters only if a fault could separate two effects of `start`, and a property could
notice (`_could_split`). The suspect carries the program with `on start`, so that a search can confirm it.

A restart is another such fault: a guarantee about correct nodes says nothing of a node that has crashed
once, even if it runs again.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from itertools import takewhile

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import find_history, has_quiescent_part
from dsmc.frontend.lower.network.wire import can_be
from dsmc.frontend.lower.routines import list_kinds
from dsmc.frontend.pitfalls.liveness import checks_progress
from dsmc.frontend.pitfalls.suspect import Suspect
from dsmc.frontend.pitfalls.traffic import find_events, list_routine_bodies
from dsmc.frontend.pitfalls.values import list_values, may_hold
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import conj
from dsmc.ir.faults import BYZANTINE, CASCADE, SEPARATING, SLOW, STOPPING, THROWING
from dsmc.ir.history import RECOVERED, History
from dsmc.ir.names import ON_START
from dsmc.ir.protocol import Fault, NetworkKind, Program, RoleAction, RoleCode
from dsmc.ir.system import Fairness, Storage

_RESTARTING = ("restart", "outage")


def list_restarting(program: Program) -> set[t.Role | None]:
    """Return the roles whose nodes can lose their volatile state and continue."""
    return {fault.role for fault in program.faults if fault.name in _RESTARTING}


def check_start(program: Program, code: RoleCode, written: Program) -> Iterator[Suspect]:
    """Warn if a fault would affect the code of `start`, were that a step."""
    start = tuple(statement for block in code.start for statement in block)
    sends = [st for st in s.walk(start) if isinstance(st, s.Send | s.Broadcast)]
    labels = {fault.label for fault in program.faults if fault.name in THROWING}
    never_throwing = [
        st for st in s.walk(start) if isinstance(st, s.Labelled) and st.label in labels
    ]

    spared: list[s.Statement] = list(never_throwing)
    for send in sends:
        if any(_could_split(program, fault, send, start) for fault in program.faults):
            spared.append(send)
    is_likely = bool(spared)

    # Less often, it matters that a node cannot stop before it sends anything.
    own_faults = {fault.name for fault in program.faults if fault.role == code.role}
    if own_faults & {*STOPPING, SLOW} and checks_progress(program):
        spared += sends
    if not spared:
        return

    effect = "never throws" if never_throwing else "always sent in full"
    warning = Diagnostic(
        "D806",
        "no fault can interrupt `start`",
        spared[0].span,
        f"{effect}, as part of the initial state",
        "write `on start { … }` to make it a step that faults can affect",
    )
    codes = tuple(_defer_start(c) if c.role == code.role else c for c in written.codes)
    yield Suspect(
        warning, safe_form=partial(replace, codes=codes), needs_fault=True, likely=is_likely
    )


def _defer_start(code: RoleCode) -> RoleCode:
    """Move `start` to the beginning of `on start`. Leading code that sends nothing stays."""
    start = tuple(st for block in code.start for st in block)
    plain = (s.Assign, s.Sync, s.Event, s.Mark)
    kept = tuple(takewhile(lambda statement: isinstance(statement, plain), start))

    body = start[len(kept) :]
    for action in code.actions:
        if action.name == ON_START:
            body += action.body
    step = RoleAction(ON_START, (), when=x.TRUE, body=body, fairness=Fairness.WEAK, timeout=False)
    others = (action for action in code.actions if action.name != ON_START)
    return replace(code, start=(kept,), actions=(step.at(start[0].span), *others))


def _could_split(
    program: Program, fault: Fault, send: s.Send | s.Broadcast, start: s.Block
) -> bool:
    """Return whether a fault could separate a send from other effects of `start`, were that a step."""
    networks = {program.message(kind).network for kind in list_kinds(send.message)}
    stopped_role = fault.role if fault.name in STOPPING else None
    if NetworkKind.SYNCHRONOUS in networks:
        if stopped_role is None:
            return fault.name in SEPARATING
        receiver = send.to.type.of if isinstance(send.to.type, t.Set) else send.to.type
        return can_be(send.sender.type, stopped_role) or can_be(receiver, stopped_role)

    is_between_steps = fault.name in (BYZANTINE, CASCADE) or "between steps" in fault.flags
    if stopped_role != send.sender.type or is_between_steps:
        return False

    # To a safety property an unsent message looks like a late one, unless it leaves a gap in a queue.
    leaves_gap = NetworkKind.FIFO in networks and fault.name in _RESTARTING
    if (leaves_gap or checks_progress(program)) and _sends_several(start):
        return True

    # A crash could also fall between the send and a later write to disk.
    durable = {v.name for v in program.variables if v.storage is Storage.STABLE}
    statements = tuple(s.walk(start))
    later = statements[statements.index(send) :]
    return bool(s.assigned(later) & durable) or any(isinstance(st, s.Sync) for st in later)


def _sends_several(start: s.Block) -> bool:
    """Could a crash separate two messages?"""
    written = s.assigned(start)

    def count(block: s.Block, path: x.Expr) -> tuple[list[x.Expr], bool]:
        """The conditions under which the block sends, and whether it may send twice."""
        sends: list[x.Expr] = []
        several = False
        for st in block:
            paths = [path] * len(s.blocks_of(st))
            if isinstance(st, s.If) and not any(
                isinstance(e, x.Call) or (isinstance(e, x.Global) and e.name in written)
                for e in x.walk(st.condition)
            ):
                paths = [conj(path, st.condition), conj(path, x.negation(st.condition))]
            inner = list(map(count, s.blocks_of(st), paths))
            new = [condition for conditions, _ in inner for condition in conditions]
            match st:
                case s.Send():
                    new = [path]
                case s.Broadcast(_, _, to):
                    sizes = (len(v) for v in list_values(to) or () if isinstance(v, frozenset))
                    new = [path] * max(sizes, default=2)
                    several |= len(new) > 1
                case s.For() | s.While():
                    several |= bool(new)
                case _ if not isinstance(st, s.Atomic):
                    several |= any(twice for _, twice in inner)
            several = several or any(may_hold(conj(a, b)) for a in sends for b in new)
            sends += new
        return sends, several

    return count(start, x.TRUE)[1]


def check_restarts(program: Program) -> Iterator[Diagnostic]:
    """Warn of each guarantee that covers only nodes which never crashed, if a node can restart."""
    restarting = list_restarting(program)
    covered = {(p.guarantee, p.history) for p in program.promises if RECOVERED in p.words}
    for promise in program.promises:
        is_covered = (promise.guarantee, promise.history) in covered
        if is_covered or not has_quiescent_part(program, promise):
            continue
        history = find_history(program, promise)
        roles = [
            c.role.name for c in program.codes if c.role in restarting and _is_excused(c, history)
        ]
        if roles:
            fix = f"{promise.guarantee}({', '.join((history.name, *promise.words, RECOVERED))})"
            if history.object == "replicas":
                fix = f"on restart {{ {history.name}.show(…) }}"
            yield Diagnostic(
                "D807",
                f"`{promise.property}` excuses a `{roles[0]}` that has restarted",
                promise.span,
                "covers only nodes that never crashed",
                f"to cover restarted nodes too, write `{fix}`",
            )


def _is_excused(code: RoleCode, history: History) -> bool:
    """Return whether a role takes part in a history, but is no longer judged after a restart."""
    ordinary_code = (*code.start, *list_routine_bodies(code))
    if history.object == "replicas":
        on_restart = [hook.body for hook in code.on_restart]
        if find_events(on_restart, history.name, "show"):
            return False
        return bool(find_events(ordinary_code, history.name, "show"))
    if history.of == code.role:
        return True
    return history.object == "broadcast" and bool(
        find_events(ordinary_code, history.name, "deliver")
    )
