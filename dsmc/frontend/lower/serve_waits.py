"""Decides how many blocked runs of `serve` mean that its server cannot go on (see `slow_calls`).

Example: `serve` sends a copy to a backup, and waits for the answer in a `receive`. If the backup crashes,
the caller's timeout must be free, whatever `SLOW_TIMEOUTS` allows.

By default, one blocked run is enough, and one running run if it may poll. There are two exceptions:

* If `serve` has only statements that never block, no condition is needed. A remote call is among these,
  since `slow_calls` follows it to the next server.
* If it otherwise takes only locks that nothing else can hold, a blocked run waits for another run. The
  server then goes on while some run does. Whether one does is still read from the state, so even a
  mistake here cannot keep a call to a blocked server from timing out.

Needs: the procedures, which tell the spec's code from the library's. Leaves: `CallInstance.serve_waits`.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import filterfalse
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.frontend.lower.optional import limits_slow_timeouts
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.transactions import analyse
from dsmc.frontend.prelude.components import REMOTE_CALL
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.faults import STOPPING
from dsmc.ir.protocol import CallInstance, NetworkKind, Proc, Process, Program, RoleCode, ServeWaits
from dsmc.ir.system import Storage
from dsmc.ir.traversal import walk_with_calls

#: The statements that can always run. The blocks inside them are judged by themselves.
_NEVER_BLOCKING = (
    *(s.Assign, s.Let, s.SetLocal, s.Assert, s.Sync, s.Mark, s.Event, s.CallProc),
    *(s.If, s.For, s.Choose, s.Scoped, s.Labelled, s.Try, s.Interruptible, s.Atomic),
    *(s.Leave, s.Return, s.Break, s.Stop, s.Throw),
)
#: The statements with which an operation of a standard component waits for a row, or reads many.
_OF_OPERATIONS = (s.Require, s.Pick, s.Loop, s.While)


def note_serve_waits(program: Program) -> Program:
    """Record how the handlers of each instance may wait.

    This includes the instances without a budget of timeouts, since a `serve` with one may call them.
    """
    if not limits_slow_timeouts(program):
        return program
    analysis = _WaitAnalysis(program)

    def note(instance: CallInstance) -> CallInstance:
        waits = max(analysis.classify_handlers(instance.request), default=ServeWaits.NEVER)
        return replace(instance, serve_waits=waits)

    return replace(program, call_instances=tuple(map(note, program.call_instances)))


class _Wait(NamedTuple):
    """A statement that may block or repeat."""

    statement: s.Statement
    #: The instance of a standard component, if the statement belongs to one of its operations.
    component: str | None

    @property
    def is_loop(self) -> bool:
        return isinstance(self.statement, s.While | s.Loop)

    @property
    def is_for_lock(self) -> bool:
        return self.component is not None or isinstance(self.statement, s.Lock)


class _WaitAnalysis:
    """Reads the code of handlers, together with all procedures that they call."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._procs = {proc.name: proc for proc in program.procs}
        self._has_synchronous = any(m.network is NetworkKind.SYNCHRONOUS for m in program.messages)

    def classify_handlers(self, kind: str) -> Iterator[ServeWaits]:
        """Yield how each handler of a kind of request may wait."""
        for code in self._program.codes:
            for handler in code.handlers:
                # A handler of one step leaves the request in flight while it is blocked. It cannot poll.
                waits = self._list_waits(handler.body) if handler.pattern.kind == kind else []
                if not all(wait.is_loop for wait in waits):
                    yield ServeWaits.AT_ANY_TIME
            for process in code.processes:
                if _handles(process, kind):
                    yield self._classify_thread(code, process)

    def _classify_thread(self, code: RoleCode, process: Process) -> ServeWaits:
        waits = self._list_waits(process.body)
        if not waits:
            return ServeWaits.NEVER
        others = [wait for wait in waits if not wait.is_for_lock]
        if any(wait.is_loop for wait in others):
            return ServeWaits.AT_ANY_TIME  # it may poll, without ever being blocked
        if others or not self._are_locks_private(code, process):
            return ServeWaits.WHEN_BLOCKED

        components = self._find_components(process)
        if components and len(self._find_locks(process)) > 1:
            # Nothing detects such a deadlock, so it shows only if it blocks all runs.
            return ServeWaits.FOR_NESTED_LOCKS if process.count <= 2 else ServeWaits.WHEN_BLOCKED
        if self._nests_mutexes(process.body):
            return ServeWaits.FOR_NESTED_LOCKS
        return ServeWaits.FOR_OWN_LOCKS

    def _nests_mutexes(self, block: s.Block) -> bool:
        return any(self._list_locks(outer.body) for outer in self._list_locks(block))

    def _list_locks(self, block: s.Block) -> list[s.Lock]:
        return [st for st in walk_with_calls(block, self._procs) if isinstance(st, s.Lock)]

    def _list_waits(self, block: s.Block) -> list[_Wait]:
        """Return the statements that may block or repeat, in the code that a handler of `RemoteCall` runs."""
        waits = []
        for proc in self._list_called(block):
            source = proc.span.source
            if source.name == REMOTE_CALL.source_name:
                continue
            for statement in filterfalse(self._never_blocks, s.walk(proc.body)):
                is_operation = is_prelude(source) and isinstance(statement, _OF_OPERATIONS)
                waits.append(_Wait(statement, proc.instance if is_operation else None))
        return waits

    def _never_blocks(self, statement: s.Statement) -> bool:
        match statement:
            case s.Pick(_, of, domain, where):
                return domain == x.whole(of) and where == x.TRUE
            case s.Send() | s.Broadcast():
                return not self._has_synchronous
        return isinstance(statement, _NEVER_BLOCKING)

    def _find_components(self, process: Process) -> set[str]:
        """Return the instances of the library whose operations may block a thread."""
        waits = self._list_waits(process.body)
        return {wait.component for wait in waits if wait.component is not None}

    def _find_locks(self, process: Process) -> set[str]:
        mutexes = {lock.mutex.base.name for lock in self._list_locks(process.body)}
        return mutexes | self._find_components(process)

    def _are_locks_private(self, code: RoleCode, process: Process) -> bool:
        """Can each lock of a process be held only by a living thread of that process on the same node?"""
        locks = self._find_locks(process)
        can_stop = any(f.name in STOPPING and f.role == code.role for f in self._program.faults)
        for mutex in self._program.variables:
            dies_with_holder = mutex.storage is Storage.VOLATILE or not can_stop
            if mutex.name in locks and not (mutex.owner == code.role and dies_with_holder):
                return False
        has_rows = bool(self._find_components(process))
        if has_rows and (code.role.size > 1 or self._may_keep_rows(code, process)):
            return False
        threads = (thread for any_code in self._program.codes for thread in any_code.processes)
        others = (thread for thread in threads if thread is not process)
        return all(locks.isdisjoint(self._find_used(thread)) for thread in others)

    def _find_used(self, process: Process) -> set[str]:
        """Return the locks and instances that a process uses. `claim` locks a row without ever waiting."""
        instances = {proc.instance for proc in self._list_called(process.body)}
        return self._find_locks(process) | instances

    def _may_keep_rows(self, code: RoleCode, process: Process) -> bool:
        """May a run end in a transaction, so that an idle worker has rows for which another one waits?"""
        if process.count == 1:
            return False
        inlined = procs(self._program)
        inlined_code = next(other for other in inlined.codes if other.role == code.role)
        _, analyses = analyse(inlined, inlined_code.processes[code.processes.index(process)])
        return any(analysis.inherits for analysis in analyses)

    def _list_called(self, block: s.Block) -> list[Proc]:
        statements = walk_with_calls(block, self._procs)
        return [self._procs[st.procedure] for st in statements if isinstance(st, s.CallProc)]


def _handles(process: Process, kind: str) -> bool:
    match process.body:
        case (s.Receive((s.Arm(s.Pattern(received)),)),):
            return process.is_handler and received == kind
    return False
