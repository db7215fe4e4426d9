"""Marks the operations of standard components, for which the code under test has stubs.

An *operation* is a call of a standard component's procedure from the spec's own code. Each attempt of a
remote call is one, since the code has its own retries. `operations.py` reads these marks from a run.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Collection
from functools import partial
from typing import Any, NamedTuple

from dsmc.base.frozen import replace
from dsmc.frontend.conditions import is_false
from dsmc.frontend.prelude import components
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import RESULT, numbered, split_qualified, written
from dsmc.ir.protocol import Proc, Program, RoleCode
from dsmc.ir.traversal import map_blocks, rewrite_block

DATABASE = components.DATABASE.source_name
QUEUE = components.QUEUE.source_name
REMOTE_CALL = components.REMOTE_CALL.source_name
STORE = components.STORE.source_name
#: The errors that have no name in a spec.
TIMEOUT = "timeout"
CONNECTION_LOST = "connection_lost"
#: The fields of `RoleCode` whose members have a body.
_GROUPS = ("handlers", "quorum_handlers", "actions", "on_crash", "on_restart", "processes")


class Phase(enum.Enum):
    """What happens to the operation of a thread."""

    BEGINS = enum.auto()  # the event has the arguments
    RETURNS = enum.auto()  # the event has the result, if there is one
    FAILS = enum.auto()
    REPEATS = enum.auto()  # it times out, and begins again
    ROLLS_BACK = enum.auto()  # the transaction ends, perhaps without an operation


class Port(NamedTuple):
    """The meaning of a mark. Only one that `BEGINS` has the `name` of the operation, such as `db.read`."""

    phase: Phase
    #: The file of the component, and the first of the instances that share their transactions.
    component: str
    group: str
    name: str = ""
    #: The parameters that the code may leave out.
    optional: frozenset[str] = frozenset()
    error: str = ""

    @property
    def instance(self) -> str:
        """The instance whose operation begins."""
        return split_qualified(self.name)[0]

    @property
    def waits(self) -> bool:
        """Does the code begin to wait here, so that other handlers of its node can run?"""
        begins = self.phase in (Phase.BEGINS, Phase.REPEATS)
        return begins and components.has_waiting_operations(self.component)

    @property
    def table(self) -> str:
        """The member in which the component keeps data that all nodes read, if it has one."""
        return components.find_table(self.component)


class _InnerMark(NamedTuple):
    """The mark at the beginning of a component's inner procedure, and the parameter that it carries."""

    phase: Phase
    parameter: str = ""


_INNER_MARKS = {
    (REMOTE_CALL, "accept"): _InnerMark(Phase.RETURNS, "response"),
    (REMOTE_CALL, "give_up"): _InnerMark(Phase.FAILS),
    (REMOTE_CALL, "resend"): _InnerMark(Phase.REPEATS),
    (DATABASE, "roll_back"): _InnerMark(Phase.ROLLS_BACK),
}


class PortMarker:
    """Marks the operations in the code of `roles`. `make_mark` builds a mark that carries some locals.

    It also removes the cancellation of their handlers, which no stub can bring about.
    """

    def __init__(
        self,
        program: Program,
        roles: Collection[str],
        make_mark: Callable[[t.Role, Port, tuple[x.Local, ...]], s.Mark],
    ) -> None:
        self._make_mark = make_mark
        self._original = {proc.name: proc for proc in program.procs}
        self._functions = program.functions_by_name
        #: The places of role members. Only the statements of a component's member have the same one.
        self._members = {
            member.span
            for code in program.codes
            for group in _GROUPS
            for member in getattr(code, group)
        }
        self._marked: dict[str, Proc] = {}
        #: The instances that could cancel a handler.
        self.cancelling: set[str] = set()

        codes = tuple(
            self._mark_role(code) if code.role.name in roles else code for code in program.codes
        )
        procs = tuple((self._original | self._marked).values())
        self.program = replace(program, codes=codes, procs=procs)

    def _mark_role(self, code: RoleCode) -> RoleCode:
        mark = partial(self._mark_block, code.role)
        marked: dict[str, Any] = {
            group: tuple(replace(member, body=mark(member.body)) for member in getattr(code, group))
            for group in _GROUPS
        }
        return replace(code, start=tuple(map(mark, code.start)), **marked)

    def _mark_block(self, role: t.Role, block: s.Block) -> s.Block:
        return tuple(new for old in block for new in self._mark_statement(role, old))

    def _mark_statement(self, role: t.Role, statement: s.Statement) -> s.Block:
        """Redirect each operation in a statement to a marked copy of its procedure."""
        if isinstance(statement, s.Interruptible) and (instance := self._find_server(statement)):
            if self._can_interrupt(statement):
                self.cancelling.add(instance)
            return self._mark_block(role, statement.body)  # without the cancellation
        if not isinstance(statement, s.CallProc):
            return (map_blocks(statement, partial(self._mark_block, role)),)

        proc = self._mark_procedure(role, self._original[statement.procedure])
        if _is_standard(proc) and self._is_written_by_user(statement):
            name = numbered(proc.name, len(self._marked))
            self._marked[name] = replace(self._enclose(role, proc, statement), name=name)
            return (replace(statement, procedure=name),)
        return (statement,)

    def _is_written_by_user(self, statement: s.Statement) -> bool:
        span = statement.span
        is_in_component_member = span.source.name and span in self._members
        return not (is_prelude(span.source) or is_in_component_member)

    def _can_interrupt(self, statement: s.Interruptible) -> bool:
        required = (part.condition for part in statement.interrupt if isinstance(part, s.Require))
        return not any(is_false(condition, self._functions) for condition in required)

    def _find_server(self, statement: s.Interruptible) -> str:
        """Return the instance of `RemoteCall` whose server answers a request in a statement, or nothing."""
        for part in statement.body:
            if isinstance(part, s.CallProc):
                proc = self._original[part.procedure]
                instance, name = split_qualified(proc.written_name)
                if proc.span.source.name == REMOTE_CALL and name == "respond":
                    return instance
        return ""

    def _mark_procedure(self, role: t.Role, proc: Proc) -> Proc:
        """Return the procedure with the marks that are the same for all of its calls."""
        if proc.name not in self._marked:
            body = self._mark_block(role, proc.body)
            if _is_standard(proc):
                body = self._mark_throws(role, _build_port(proc, Phase.FAILS), body)
            self._marked[proc.name] = self._add_inner_mark(role, replace(proc, body=body))
        return self._marked[proc.name]

    def _add_inner_mark(self, role: t.Role, proc: Proc) -> Proc:
        """Mark the beginning of a procedure if it is one of `_INNER_MARKS`."""
        _, name = split_qualified(proc.written_name)
        inner = _INNER_MARKS.get((proc.span.source.name, name))
        if inner is None:
            return proc
        parameters = list_parameters(proc)
        carried = tuple(local for local in parameters if written(local.name) == inner.parameter)
        port = _build_port(proc, inner.phase)._replace(error=TIMEOUT)
        mark = self._make_mark(role, port, carried)
        return _rewrite(proc, lambda block: (mark, *block))

    def _mark_throws(self, role: t.Role, port: Port, block: s.Block) -> s.Block:
        """Put a mark with the name of the error before each `throw`."""

        def mark_throw(statement: s.Statement) -> s.Block:
            if not isinstance(statement, s.Throw):
                return (statement,)
            error = split_qualified(statement.error)[1] or CONNECTION_LOST
            return (self._make_mark(role, port._replace(error=error), ()), statement)

        return rewrite_block(block, mark_throw)

    def _enclose(self, role: t.Role, proc: Proc, call: s.CallProc) -> Proc:
        """Return a copy of a procedure that marks the beginning and the return of one operation."""
        port = _build_port(proc, Phase.BEGINS)
        is_remote_call = port.component == REMOTE_CALL
        instance, name = split_qualified(proc.written_name)
        verb = "call" if is_remote_call else name
        port = port._replace(name=f"{instance}.{verb}", optional=_list_optional(proc, call))
        begins = self._make_mark(role, port, list_parameters(proc))
        if is_remote_call:  # its inner procedures mark how each attempt ends
            return _rewrite(proc, lambda block: (begins, *block))

        results = list_results(proc)
        returns = self._make_mark(role, _build_port(proc, Phase.RETURNS), results)
        implicit_return = () if results else (returns,)
        return _rewrite(proc, lambda block: (begins, *mark_exits(block, returns), *implicit_return))


def mark_exits(block: s.Block, mark: s.Mark) -> s.Block:
    """Put a mark before each `return` and `stop`."""

    def mark_exit(statement: s.Statement) -> s.Block:
        return (mark, statement) if isinstance(statement, s.Return | s.Stop) else (statement,)

    return rewrite_block(block, mark_exit)


def list_queues(program: Program) -> set[str]:
    """Return the instances of `Queue`."""
    procs = (proc for proc in program.procs if proc.span.source.name == QUEUE)
    return {split_qualified(proc.written_name)[0] for proc in procs}


def list_parameters(proc: Proc) -> tuple[x.Local, ...]:
    """Return the declared parameters of a procedure, without the implicit sender."""
    declared = proc.parameters[:-1] if proc.takes_sender else proc.parameters
    return tuple(x.Local(name, of) for name, of in declared)


def list_results(proc: Proc) -> tuple[x.Local, ...]:
    """Return the local that holds the result of a procedure, if it has one."""
    return () if proc.result == t.UNKNOWN else (x.Local(RESULT, proc.result),)


def _is_standard(proc: Proc) -> bool:
    return bool(proc.instance) and is_prelude(proc.span.source)


def _build_port(proc: Proc, phase: Phase) -> Port:
    return Port(phase, proc.span.source.name, proc.instance)


def _list_optional(proc: Proc, call: s.CallProc) -> frozenset[str]:
    """Return the parameters that the code may leave out in a call."""
    optional = set()
    for parameter, argument in zip(list_parameters(proc), call.args, strict=False):
        is_default = is_prelude(argument.span.source)
        is_only_node = isinstance(parameter.type, t.Role) and parameter.type.size == 1
        if is_default or is_only_node:
            optional.add(written(parameter.name))
    return frozenset(optional)


def _rewrite(proc: Proc, change: s.Rewrite) -> Proc:
    """Change the code of a procedure. That of an atomic one stays a single statement."""
    if not proc.is_atomic:
        return replace(proc, body=change(proc.body))
    return replace(proc, body=(map_blocks(proc.body[0], change),))
