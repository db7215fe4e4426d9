"""Adds the marks by which the driver recognises the code of a spec in a run.

A *routine* is a callback, or a handler or action that waits. It may take several steps, but stands
for one method of the code under test. If operations are compared, so does a process that makes some.
Marks show where a routine begins and ends, and which locals a labelled statement sees. Further marks
show whose code runs in a step that has code of several nodes.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator
from typing import NamedTuple

from dsmc.analyses.testgen.ports import Port, PortMarker, mark_exits
from dsmc.backends.python.events import STARTS
from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import me
from dsmc.ir.fresh import list_blocks
from dsmc.ir.names import RESULT, own, was_own, written
from dsmc.ir.protocol import Proc, Process, Program, RoleCode
from dsmc.ir.traversal import map_blocks

BEGIN, RETURN, THROW, LABEL, BRANCH, PORT = "begin", "return", "throw", "label", "branch", "port"
#: The name of the routine of a process without a name.
UNNAMED_PROCESS = "process"


class Routine(NamedTuple):
    """`name` is that of the callback, action or message. `labels` are those of its statements."""

    role: str
    name: str
    labels: frozenset[str]
    is_callback: bool = False
    is_handler: bool = False
    is_process: bool = False
    #: The instances whose operations it makes, apart from those in its callbacks.
    instances: frozenset[str] = frozenset()
    #: Unless operations are compared, it is performed statement by statement.
    needs_operations: bool = False


class Probe(NamedTuple):
    """A mark at the `BEGIN`, `RETURN` or `THROW` of a routine, after a statement with a `LABEL`, or in
    a `BRANCH` of a thread's `either`, or at a `PORT`. Its event has the node, then the values of the `names`.
    """

    kind: str
    names: tuple[str, ...]
    routine: Routine | None = None
    label: str = ""
    #: The labelled statement uses an operation of a component, and takes effect in its last step.
    waits: bool = False
    branch: int = 0
    #: The meaning of a `PORT`, and the role whose code has it.
    port: Port | None = None
    role: str = ""
    #: A number that the branches of one `either` share.
    either: int = 0


class Prober:
    """Adds the probes to a program. They are `emit`s, which join the step before them.

    Operations are marked only in the `roles` that have code.
    """

    def __init__(self, program: Program, roles: Collection[str] = ()) -> None:
        #: By the text of their marks.
        self.probes: dict[str, Probe] = {}
        marker = PortMarker(program, roles, self._mark_port)
        program, self.cancelling = marker.program, marker.cancelling
        self._original = {proc.name: proc for proc in program.procs}
        self._procs = dict(self._original)
        codes = tuple(map(self._probe_role, program.codes))
        procs = tuple(self._procs.values())
        self.program = replace(program, codes=codes, procs=procs, marks_handlers=True)

    def _probe_role(self, code: RoleCode) -> RoleCode:
        self._role = code.role
        code = replace(
            code,
            processes=tuple(replace(p, body=self._probe_branches(p.body)) for p in code.processes),
        )
        blocks = list_blocks(replace(code, start=()))  # the initial state is no step
        for proc in {p.name: p for block in blocks for p in self._list_called(block)}.values():
            declared = proc.parameters[:-1] if proc.takes_sender else proc.parameters
            parameters = tuple(x.Local(*one) for one in declared)
            body = self._probe_labels(self._procs[proc.name].body, parameters)
            if proc.handles:
                routine = self._describe(proc.handles, proc.body)._replace(is_callback=True)
                result = () if proc.result == t.UNKNOWN else (x.Local(RESULT, proc.result),)
                body = self._enclose(body, routine, parameters, result)
            self._procs[proc.name] = replace(proc, body=body)
        starts = s.Mark(STARTS, (me(self._role),))
        return replace(
            code,
            start=tuple((starts, *block) for block in code.start),
            processes=tuple(map(self._probe_process, code.processes)),
        )

    def _probe_process(self, process: Process) -> Process:
        body, action = self._probe_labels(process.body, ()), process.action
        if process.is_handler:
            (receive,) = body
            assert isinstance(receive, s.Receive)
            (arm,) = receive.arms
            assert arm.pattern is not None
            routine = self._describe(arm.pattern.kind, arm.body)._replace(is_handler=True)
            arm = replace(arm, body=self._enclose(arm.body, routine))
            body = (replace(receive, arms=(arm,)),)
        elif action is not None and body and isinstance(body[0], s.Await):
            head = body[: 1 + len(action.params)]  # tests the guard, and keeps the parameters
            kept = tuple(x.Local(st.name, st.value.type) for st in head if isinstance(st, s.Let))
            routine = self._describe(process.name, body)
            body = (*head, *self._enclose(body[len(head) :], routine, kept))
        elif self._list_instances(body):
            is_process = action is None or process.is_due != x.FALSE
            routine = self._describe(process.name or UNNAMED_PROCESS, body)
            routine = routine._replace(is_process=is_process, needs_operations=True)
            # A mark needs a step before it. The thread of a hook begins with one that is not the spec's.
            skipped = int(process.is_due != x.FALSE)
            head = body[:skipped] or (s.Await(x.TRUE).at(process.span),)
            number = x.Local(process.thread, t.Int(0, process.count - 1))
            kept = (number,) if action is None and process.count > 1 else ()
            body = (*head, *self._enclose(body[skipped:], routine, kept))
        return replace(process, body=body)

    def _list_called(self, block: s.Block) -> Iterator[Proc]:
        for call in (st for st in s.walk(block) if isinstance(st, s.CallProc)):
            yield (proc := self._original[call.procedure])
            yield from self._list_called(proc.body)

    def _describe(self, name: str, body: s.Block) -> Routine:
        blocks = (body, *(proc.body for proc in self._list_called(body)))
        labels = (st.label for b in blocks for st in s.walk(b) if isinstance(st, s.Labelled))
        instances = self._list_instances(body)
        return Routine(self._role.name, name, frozenset(labels), instances=instances)

    def _list_instances(self, block: s.Block) -> frozenset[str]:
        """Return the instances whose operations a block makes, apart from those in callbacks."""
        found: set[str] = set()
        for statement in s.walk(block):
            if isinstance(statement, s.CallProc):
                proc = self._original[statement.procedure]
                found |= set() if proc.handles else self._list_instances(proc.body)
            elif isinstance(statement, s.Mark) and (probe := self.probes.get(statement.text)):
                found |= {probe.port.instance} if probe.port and probe.port.name else set()
        return frozenset(found)

    def _mark_port(self, role: t.Role, port: Port, values: tuple[x.Local, ...]) -> s.Mark:
        self._role = role
        return self._mark(Probe(PORT, (), port=port, role=role.name), values)

    def _mark(self, probe: Probe, values: tuple[x.Local, ...]) -> s.Mark:
        text = own(f"probe{len(self.probes)}")
        self.probes[text] = probe._replace(names=tuple(written(one.name) for one in values))
        return s.Mark(s.EMIT, (me(self._role), *values), text)

    def _enclose(
        self,
        body: s.Block,
        routine: Routine,
        parameters: tuple[x.Local, ...] = (),
        result: tuple[x.Local, ...] = (),
    ) -> s.Block:
        """Mark the beginning of a routine, and every way in which it ends."""
        returns = self._mark(Probe(RETURN, (), routine), result)
        throws = (self._mark(Probe(THROW, (), routine), ()), s.Throw())
        begins = self._mark(Probe(BEGIN, (), routine), parameters)
        return (begins, s.Try(mark_exits(body, returns), throws), *(() if result else (returns,)))

    def _probe_branches(self, block: s.Block) -> s.Block:
        """Mark the branches that become steps of their own. `mark_choices` marks those within a step."""

        def probe(statement: s.Statement) -> s.Statement:
            if isinstance(statement, s.Atomic):
                return statement
            if isinstance(statement, s.CallProc):
                proc = self._original[statement.procedure]
                if self._procs[proc.name] is proc and not proc.is_hidden:
                    self._procs[proc.name] = replace(proc, body=self._probe_branches(proc.body))
                elif proc.is_hidden:
                    self._probe_branches(proc.body)  # for the callbacks that it calls
            probed = map_blocks(statement, self._probe_branches)
            if not isinstance(probed, s.Choose):
                return probed
            first = Probe(BRANCH, (), either=len(self.probes))
            marks = (self._mark(first._replace(branch=n), ()) for n in itertools.count())
            return replace(probed, branches=tuple((next(marks), *one) for one in probed.branches))

        return tuple(map(probe, block))

    def _probe_labels(self, block: s.Block, scope: tuple[x.Local, ...]) -> s.Block:
        """Mark the locals that are in scope after each labelled statement."""
        probed: list[s.Statement] = []
        for statement in block:
            probed.append(self._probe_inside(statement, scope))
            scope += tuple(one for one in self._list_declared(statement) if one not in scope)
            if isinstance(statement, s.Labelled):
                waits = any(proc.is_hidden for proc in self._list_called(statement.body))
                visible = tuple(one for one in scope if not was_own(one.name))
                probed.append(self._mark(Probe(LABEL, (), None, statement.label, waits), visible))
        return tuple(probed)

    def _probe_inside(self, statement: s.Statement, scope: tuple[x.Local, ...]) -> s.Statement:
        if isinstance(statement, s.Receive):
            arms = (
                replace(arm, body=self._probe_labels(arm.body, (*scope, *_list_bound(arm))))
                for arm in statement.arms
            )
            return replace(statement, arms=tuple(arms))
        if isinstance(statement, s.For):
            scope += (x.Local(statement.name, statement.type),)
        return map_blocks(statement, lambda block: self._probe_labels(block, scope))

    def _list_declared(self, statement: s.Statement) -> tuple[x.Local, ...]:
        match statement:
            case s.Let(name, value):
                return (x.Local(name, value.type),)
            case s.Pick(name, of) | s.SetLocal(name, of):
                return (x.Local(name, of),)
        return ()


def _list_bound(arm: s.Arm | s.Collect) -> Iterator[x.Local]:
    if isinstance(arm, s.Collect):
        yield x.Local(arm.bound, arm.bound_type)
    elif arm.pattern is not None:
        yield from (x.Local(*one) for one in arm.pattern.bound if one)
        yield x.Local(arm.pattern.sender, arm.pattern.sender_type)
