"""Adds the marks by which the driver recognises the code of a spec in a run.

A *routine* is a callback, or a handler or action that waits. It may take several steps, but stands
for one method of the code under test. If operations are compared, so does a process that makes some.
Marks show where a routine begins and ends, and which locals a labelled statement sees. Further marks
show whose code runs in a step that has code of several nodes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from dsmc.backends.python.events import STARTS
from dsmc.base.frozen import replace
from dsmc.drive.ports import Port, PortMarker, list_parameters, list_results, mark_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import me
from dsmc.ir.fresh import list_blocks
from dsmc.ir.names import own, was_own, written
from dsmc.ir.protocol import Proc, Process, Program, RoleAction, RoleCode
from dsmc.ir.traversal import map_blocks, walk_with_calls

#: The kinds of `Probe`.
BEGIN = "begin"
RETURN = "return"
THROW = "throw"
LABEL = "label"
BRANCH = "branch"
PORT = "port"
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
        program = marker.program
        self.cancelling = marker.cancelling

        self._original = {proc.name: proc for proc in program.procs}
        self._procs = dict(self._original)
        codes = tuple(map(self._probe_role, program.codes))
        procs = tuple(self._procs.values())
        self.program = replace(program, codes=codes, procs=procs, marks_handlers=True)

    def _probe_role(self, code: RoleCode) -> RoleCode:
        """Probe the processes and `start` blocks of a role, and the procedures that it calls."""
        self._role = code.role
        processes = tuple(
            replace(process, body=self._probe_branches(process.body)) for process in code.processes
        )
        # The initial state is no step, so the calls in `start` blocks do not count.
        blocks = list_blocks(replace(code, start=(), processes=processes))
        called = {proc.name: proc for block in blocks for proc in self._list_called(block)}
        for proc in called.values():
            self._procs[proc.name] = self._probe_procedure(proc)

        starts = s.Mark(STARTS, (me(self._role),))
        return replace(
            code,
            start=tuple((starts, *block) for block in code.start),
            processes=tuple(map(self._probe_process, processes)),
        )

    def _probe_procedure(self, proc: Proc) -> Proc:
        """Probe the labels of a procedure, and make it a routine if it is a callback."""
        parameters = list_parameters(proc)
        body = self._probe_labels(self._procs[proc.name].body, parameters)
        if proc.handles:
            routine = self._build_routine(proc.handles, proc.body)._replace(is_callback=True)
            body = self._enclose(body, routine, parameters, list_results(proc))
        return replace(proc, body=body)

    def _probe_process(self, process: Process) -> Process:
        """Probe the labels of a process, and make it a routine if it stands for one method."""
        body = self._probe_labels(process.body, ())
        if process.is_handler:
            body = self._enclose_handler(body)
        elif process.action is not None and body and isinstance(body[0], s.Await):
            body = self._enclose_action(process.name, process.action, body)
        elif self._list_instances(body):
            body = self._enclose_process(process, body)
        return replace(process, body=body)

    def _enclose_handler(self, body: s.Block) -> s.Block:
        """Make a routine of a handler that waits, whose process is a `receive` with one arm."""
        (receive,) = body
        assert isinstance(receive, s.Receive)
        (arm,) = receive.arms
        assert arm.pattern is not None
        routine = self._build_routine(arm.pattern.kind, arm.body)._replace(is_handler=True)
        arm = replace(arm, body=self._enclose(arm.body, routine))
        return (replace(receive, arms=(arm,)),)

    def _enclose_action(self, name: str, action: RoleAction, body: s.Block) -> s.Block:
        """Make a routine of an action that waits. It begins after the guard and a `let` per parameter."""
        head = body[: 1 + len(action.params)]
        rest = body[len(head) :]
        lets = (statement for statement in head if isinstance(statement, s.Let))
        parameters = tuple(x.Local(let.name, let.value.type) for let in lets)
        return (*head, *self._enclose(rest, self._build_routine(name, body), parameters))

    def _enclose_process(self, process: Process, body: s.Block) -> s.Block:
        """Make a routine of any other process that makes operations, such as a hook like `on start`."""
        is_hook = process.is_due != x.FALSE
        is_declared = process.action is None
        routine = self._build_routine(process.name or UNNAMED_PROCESS, body)
        routine = routine._replace(is_process=is_declared or is_hook, needs_operations=True)

        thread_number = x.Local(process.thread, t.Int(0, process.count - 1))
        parameters = (thread_number,) if is_declared and process.count > 1 else ()
        # A mark needs a step before it. The thread of a hook already begins with a generated one.
        if not is_hook:
            body = (s.Await(x.TRUE).at(process.span), *body)
        return (body[0], *self._enclose(body[1:], routine, parameters))

    def _list_called(self, block: s.Block) -> Iterator[Proc]:
        """Yield the procedures that a block calls, also indirectly."""
        for statement in walk_with_calls(block, self._original):
            if isinstance(statement, s.CallProc):
                yield self._original[statement.procedure]

    def _build_routine(self, name: str, body: s.Block) -> Routine:
        statements = walk_with_calls(body, self._original)
        labels = (statement.label for statement in statements if isinstance(statement, s.Labelled))
        instances = self._list_instances(body)
        return Routine(self._role.name, name, frozenset(labels), instances=instances)

    def _list_instances(self, block: s.Block) -> frozenset[str]:
        """Return the instances whose operations a block makes, apart from those in callbacks."""
        followed = {name: proc for name, proc in self._original.items() if not proc.handles}
        instances = set()
        for statement in walk_with_calls(block, followed):
            if isinstance(statement, s.Mark) and statement.text in self.probes:
                port = self.probes[statement.text].port
                if port and port.name:
                    instances.add(port.instance)
        return frozenset(instances)

    def _mark_port(self, role: t.Role, port: Port, values: tuple[x.Local, ...]) -> s.Mark:
        self._role = role
        return self._mark(Probe(PORT, (), port=port, role=role.name), values)

    def _mark(self, probe: Probe, values: tuple[x.Local, ...]) -> s.Mark:
        """Register a probe, and return its mark, which carries the node and some locals."""
        text = own(f"probe{len(self.probes)}")
        self.probes[text] = probe._replace(names=tuple(written(local.name) for local in values))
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
        rethrow = (self._mark(Probe(THROW, (), routine), ()), s.Throw())
        begins = self._mark(Probe(BEGIN, (), routine), parameters)
        implicit_return = () if result else (returns,)
        return (begins, s.Try(mark_exits(body, returns), rethrow), *implicit_return)

    def _probe_branches(self, block: s.Block) -> s.Block:
        """Mark the branches that become steps of their own. `mark_choices` marks those within a step."""
        probed: list[s.Statement] = []
        for statement in block:
            if isinstance(statement, s.CallProc):
                self._probe_called_branches(self._original[statement.procedure])
            if not isinstance(statement, s.Atomic):
                statement = map_blocks(statement, self._probe_branches)
            if isinstance(statement, s.Choose):
                statement = self._mark_branches(statement)
            probed.append(statement)
        return tuple(probed)

    def _probe_called_branches(self, proc: Proc) -> None:
        if proc.is_hidden:
            self._probe_branches(proc.body)  # only for the callbacks that it calls
        elif self._procs[proc.name] is proc:  # it has no probes yet
            self._procs[proc.name] = replace(proc, body=self._probe_branches(proc.body))

    def _mark_branches(self, choice: s.Choose) -> s.Choose:
        either = len(self.probes)
        branches = []
        for number, branch in enumerate(choice.branches):
            mark = self._mark(Probe(BRANCH, (), branch=number, either=either), ())
            branches.append((mark, *branch))
        return replace(choice, branches=tuple(branches))

    def _probe_labels(self, block: s.Block, scope: tuple[x.Local, ...]) -> s.Block:
        """Put a mark after each labelled statement, which carries the locals that are in scope."""
        probed: list[s.Statement] = []
        for statement in block:
            probed.append(self._probe_inside(statement, scope))
            scope += tuple(local for local in self._list_declared(statement) if local not in scope)
            if isinstance(statement, s.Labelled):
                waits = any(proc.is_hidden for proc in self._list_called(statement.body))
                probe = Probe(LABEL, (), label=statement.label, waits=waits)
                visible = tuple(local for local in scope if not was_own(local.name))
                probed.append(self._mark(probe, visible))
        return tuple(probed)

    def _probe_inside(self, statement: s.Statement, scope: tuple[x.Local, ...]) -> s.Statement:
        """Probe the labels in the blocks of a statement, which also see the names that it binds."""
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
        yield from (x.Local(*binding) for binding in arm.pattern.bound if binding)
        yield x.Local(arm.pattern.sender, arm.pattern.sender_type)
