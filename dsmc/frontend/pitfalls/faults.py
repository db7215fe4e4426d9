"""Finds the places where a declared fault has less effect than it seems to.

Example: `start { broadcast M to B }` is part of the initial state, so with `crash A` every node of B still
gets the message. This matters only if a fault could separate two effects of `start`, and a property could
notice (`_could_split`). The suspect carries the program with `on start`, so that a search can confirm it.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from itertools import takewhile

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.frontend.lower.analyses.routines import list_kinds
from dsmc.frontend.lower.network.wire import can_be
from dsmc.frontend.pitfalls.liveness import checks_progress
from dsmc.frontend.pitfalls.suspect import Suspect
from dsmc.frontend.pitfalls.values import list_values, may_hold
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import conj
from dsmc.ir.faults import BYZANTINE, CASCADE, SEPARATING, SLOW, STOPPING, THROWING
from dsmc.ir.flow import Flow
from dsmc.ir.names import ON_START
from dsmc.ir.protocol import Fault, NetworkKind, Program, RoleAction, RoleCode
from dsmc.ir.system import Fairness, Storage

_RESTARTING = ("restart", "outage")


def list_restarting(program: Program) -> set[t.Role | None]:
    """Return the roles whose nodes can lose their volatile state and continue."""
    return {fault.role for fault in program.faults if fault.name in _RESTARTING}


def check_starts(program: Program) -> Iterator[Suspect]:
    """Warn if a fault would affect the code of a `start`, were that a step.

    A violation may need faults in several roles, so all suspects have one safe form.
    """
    suspects = {code.role: found for code in program.codes if (found := _suspect(program, code))}
    safe_form = partial(_defer_starts, frozenset(suspects))
    for suspect in suspects.values():
        yield replace(suspect, safe_form=safe_form)


def _suspect(program: Program, code: RoleCode) -> Suspect | None:
    start = tuple(statement for block in code.start for statement in block)
    sends = [st for st in s.walk(start) if isinstance(st, s.Send | s.Broadcast)]
    labels = {fault.label for fault in program.faults if fault.name in THROWING}
    never_throwing = [st for st in s.find_all(start, s.Labelled) if st.label in labels]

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
        return None

    effect = "never throws" if never_throwing else "always sent in full"
    warning = Diagnostic(
        "D806",
        "no fault can interrupt `start`",
        spared[0].span,
        f"{effect}, as part of the initial state",
        "write `on start { … }` to make it a step that faults can affect",
    )
    return Suspect(warning, needs_fault=True, likely=is_likely)


def _defer_starts(roles: frozenset[t.Role], program: Program) -> Program:
    """Return the program in which the `start` of each of these roles is a step."""
    codes = tuple(_defer_start(code) if code.role in roles else code for code in program.codes)
    return replace(program, codes=codes)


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
    """Return whether a crash could separate two messages."""
    mutable_locals = {st.name for st in s.find_all(start, s.SetLocal)}
    sends = _Sends(written=s.assigned(start) | mutable_locals)
    sends.run(start, {x.FALSE})
    return sends.are_separable


class _Sends(Flow[x.Expr]):
    """Looks for two sends on one path. Each fact is a condition under which a message was sent before."""

    def __init__(self, written: frozenset[str]) -> None:
        super().__init__()
        self.are_separable = False
        self._written = written
        #: What the tests around the current statement say about the variables that are never written.
        self._condition: x.Expr = x.TRUE
        #: The facts at the last point where a crash could strike.
        self._before_step: set[x.Expr] = set()

    def visit(self, statement: s.Statement, facts: set[x.Expr]) -> set[x.Expr]:
        is_atomic = any(isinstance(outer, s.Atomic) for outer in self.around)
        if not is_atomic:
            self._before_step = facts

        match statement:
            case s.If(test, then, orelse) if self._is_unchanging(test):
                if_true = self._follow_branch(test, then, facts)
                return if_true | self._follow_branch(x.negation(test), orelse, facts)
            case s.Send() | s.Broadcast() if receivers := _count_receivers(statement):
                follows_send = any(
                    may_hold(conj(sent, self._condition)) for sent in self._before_step - {x.FALSE}
                )
                if follows_send or (receivers > 1 and not is_atomic):
                    self.are_separable = True
                return facts | {self._condition}
        return super().visit(statement, facts)

    def _follow_branch(self, test: x.Expr, branch: s.Block, facts: set[x.Expr]) -> set[x.Expr]:
        outer = self._condition
        self._condition = conj(outer, test)
        facts = self.follow(branch, facts)
        self._condition = outer
        return facts

    def _is_unchanging(self, test: x.Expr) -> bool:
        has_calls = any(isinstance(part, x.Call) for part in x.walk(test))
        return not has_calls and self._written.isdisjoint(variables_in([test]) | x.free_names(test))


def _count_receivers(send: s.Send | s.Broadcast) -> int:
    """Return the most nodes to which a statement sends, or 2 if that is not known."""
    if isinstance(send, s.Send):
        return 1
    sets = [value for value in list_values(send.to) or () if isinstance(value, frozenset)]
    return max(map(len, sets), default=2)
