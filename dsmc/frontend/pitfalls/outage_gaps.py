"""Tells whether a model has runs that its outages leave out.

Example: a coordinator runs `send Commit to Participant; logged := true`. In a real system, the participant
can commit, and the power can then fail before the coordinator has logged. The model lacks that run, because
no whole step runs between the steps that one outage interrupts.

Nothing is lost if each interrupted step has so far kept to its own node, since the steps of the other nodes
can then run first. For any other model, the report states the assumption.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.base.source import Span
from dsmc.frontend.lower.faults.noticed import noticed
from dsmc.frontend.lower.faults.outage import list_joint_roles
from dsmc.frontend.lower.network.wire import can_be
from dsmc.frontend.lower.procs import procs
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.fresh import code_of
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Handler, NetworkKind, Program, QuorumHandler, RoleAction, RoleCode
from dsmc.ir.system import Purpose, Storage

_Guarded: TypeAlias = Handler | QuorumHandler | RoleAction
_TELLING = (s.Send, s.Broadcast, s.Event)


def describe_outage_assumption(program: Program) -> str:
    """Return a sentence about the runs that the model's outages leave out, or "" if there are none."""
    struck = set(_list_struck_roles(program))
    if not struck:
        return ""
    gaps = _GapFinder(procs(program)).find_gaps(struck)
    if not gaps:
        return ""
    span = gaps[0]
    place = f", such as the one at {span.source.name}:{span.line}" if span.source.name else ""
    return (
        f"no whole step runs between the steps that it interrupts{place};"
        " to cover such runs, also check with `restart` for each role, and a budget for all nodes"
    )


def _list_struck_roles(program: Program) -> Iterator[t.Role]:
    """Yield the roles of each outage that interrupts steps, and stops two or more nodes."""
    for fault in program.faults:
        if fault.name != "outage" or fault.role is None:
            continue
        roles = list_joint_roles(program, fault) or (fault.role,)
        interrupts = fault.limit != 0 and "between steps" not in fault.flags
        if interrupts and sum(role.size for role in roles) > 1:
            yield from roles


class _Prefix(Frozen):
    """What the statements of a step so far may have done."""

    #: Something that outlasts a crash, such as taking a message.
    has_effect: bool
    #: Something that concerns other nodes, so that their steps cannot be moved before it.
    has_contact: bool


class _GapFinder:
    """Finds the statements before which an outage would have to wait for the steps of other nodes."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._private = _find_private(program)
        hooks = [s.If(hook.when, hook.body) for code in program.codes for hook in code.on_crash]
        read = variables_in((*s.all_exprs(tuple(hooks)), *(fault.when for fault in program.faults)))
        volatile = {v.name for v in program.variables if v.storage is Storage.VOLATILE}
        self._traceless = (volatile & self._private) - read - noticed(program)
        self._gaps: list[Span] = []

    def find_gaps(self, struck: set[t.Role]) -> list[Span]:
        """Return those statements in the code of some roles."""
        for code in self._program.codes:
            if code.role in struck:
                self._scan_role(code)
        return self._gaps

    def _scan_role(self, code: RoleCode) -> None:
        # It matters that these have begun: `on start` is not repeated, and a restart lets the node crash.
        begun = _Prefix(has_effect=True, has_contact=False)
        self._scan(tuple(st for block in code.start for st in block), begun)
        self._scan(tuple(s.If(hook.when, hook.body) for hook in code.on_restart), begun)
        parts: tuple[_Guarded, ...] = (*code.handlers, *code.quorum_handlers, *code.actions)
        for part in parts:
            has_contact = not variables_in(_list_conditions(part)) <= self._private
            self._scan(part.body, _Prefix(not isinstance(part, RoleAction), has_contact))
        for process in code.processes:  # each statement is a step, so only a broadcast has a middle
            self._gaps += (st.span for st in s.walk(process.body) if isinstance(st, s.Broadcast))
        for message in self._program.messages:  # its sender is in the middle of a step too
            if message.network is NetworkKind.SYNCHRONOUS and can_be(message.receiver, code.role):
                self._gaps.append(message.span)

    def _scan(self, block: s.Block, prefix: _Prefix) -> _Prefix:
        """Note the gaps in a block that follows a prefix, and return the longer prefix."""
        for statement in block:
            if isinstance(statement, s.Atomic) or not s.blocks_of(statement):
                prefix = self._scan_indivisible(statement, prefix)
                continue
            reads_others = not variables_in(s.exprs_of(statement)) <= self._private
            prefix = _Prefix(prefix.has_effect, prefix.has_contact or reads_others)
            if isinstance(statement, s.For | s.While):
                prefix = self._scan(statement.body, prefix)  # an earlier iteration
            ends = [self._scan(inner, prefix) for inner in s.blocks_of(statement)]
            prefix = _Prefix(any(e.has_effect for e in ends), any(e.has_contact for e in ends))
        return prefix

    def _scan_indivisible(self, statement: s.Statement, prefix: _Prefix) -> _Prefix:
        block = (statement,)
        assigned = s.assigned(block)
        tells = any(isinstance(st, _TELLING) for st in s.walk(block))
        syncs = any(isinstance(st, s.Sync) for st in s.walk(block))
        has_effect = tells or syncs or not assigned <= self._traceless
        is_too_late = has_effect and prefix.has_effect and prefix.has_contact
        if is_too_late or isinstance(statement, s.Broadcast):
            self._gaps.append(statement.span)
        accessed = variables_in(s.all_exprs(block)) | assigned
        has_contact = tells or not accessed <= self._private
        return _Prefix(prefix.has_effect or has_effect, prefix.has_contact or has_contact)


def _list_conditions(part: _Guarded) -> Iterator[x.Expr]:
    yield part.when
    if isinstance(part, RoleAction):
        yield from (e for param in part.params for e in (param.domain, param.where))
    else:
        yield from part.pattern.expressions


def _find_private(program: Program) -> set[str]:
    """Return the variables of roles that only the steps of their own node access.

    Ghost code and an `assert` can read another node.
    """
    expressions: list[x.Expr] = []
    for statement in (st for block in code_of(program) for st in s.walk(block)):
        if isinstance(statement, s.Assign):
            expressions += (statement.place.value, statement.value)
        else:
            expressions += s.exprs_of(statement)
    owned = {v.name for v in program.variables if v.owner and v.purpose is not Purpose.DETECTOR}
    return owned - _find_foreign_accesses(expressions)


def _find_foreign_accesses(expressions: Iterable[x.Expr]) -> set[str]:
    """Return the variables that occur other than as the entry of `self`."""
    accesses: Counter[str] = Counter()
    for part in (part for e in expressions for part in x.walk(e)):
        match part:
            case x.Global(name):
                accesses[name] += 1
            case x.Apply(Op.GET, (x.Global(name), x.Local(node))) if node == SELF:
                accesses[name] -= 1
    return {name for name, count in accesses.items() if count}
