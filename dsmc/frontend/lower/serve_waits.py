"""Finds out whether a fault can hold up the `serve` of a remote call, other than by stopping its node.

Example: `serve` sends a copy to a backup, and waits for the answer in a `receive`. If the backup crashes,
the caller's timeout must be free, whatever `SLOW_TIMEOUTS` allows (see `slow_calls`).

Two kinds of wait do not count. `slow_calls` follows a remote call to the next server by itself. And if only
the runs of `serve` on one node take a lock, then its holder is such a run, whose own waits decide.

Needs: the procedures, which tell the spec's code from the library's. Leaves: `CallInstance.serve_waits`.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.lower.optional import limits_slow_timeouts
from dsmc.frontend.prelude.components import REMOTE_CALL
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.protocol import CallInstance, NetworkKind, Proc, Process, Program, RoleCode, ServeWaits
from dsmc.ir.traversal import walk_with_calls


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
                # A handler of one step leaves the request in flight while it is blocked.
                statements = self._list_own_statements(handler.body)
                if handler.pattern.kind == kind and any(map(self._may_block, statements)):
                    yield ServeWaits.AT_ANY_TIME
            for process in code.processes:
                if _handles(process, kind):
                    yield self._classify_thread(code, process)

    def _classify_thread(self, code: RoleCode, process: Process) -> ServeWaits:
        statements = self._list_own_statements(process.body)
        if any(isinstance(statement, s.While | s.Loop) for statement in statements):
            return ServeWaits.AT_ANY_TIME  # it may poll, without ever being blocked
        if any(map(self._may_block, statements)):
            return ServeWaits.WHEN_BLOCKED

        locks = self._find_locks(process)
        if not locks:
            return ServeWaits.NEVER
        if self._may_others_hold(locks, code, process):
            return ServeWaits.WHEN_BLOCKED
        if self._nests_mutexes(process.body):
            return ServeWaits.FOR_NESTED_LOCKS
        return ServeWaits.FOR_OWN_LOCKS

    def _nests_mutexes(self, block: s.Block) -> bool:
        return any(self._list_locks(outer.body) for outer in self._list_locks(block))

    def _list_locks(self, block: s.Block) -> list[s.Lock]:
        return [st for st in walk_with_calls(block, self._procs) if isinstance(st, s.Lock)]

    def _may_block(self, statement: s.Statement) -> bool:
        match statement:
            case s.Await() | s.Receive() | s.Require():
                return True
            case s.Pick(_, of, domain, where):
                return domain != x.whole(of) or where != x.TRUE
            case s.Send() | s.Broadcast():
                return self._has_synchronous
        return False

    def _find_locks(self, process: Process) -> set[str]:
        """Return the mutexes of a thread, and the instances of the library whose operations may block it."""
        locks = {lock.mutex.base.name for lock in self._list_locks(process.body)}
        for proc in self._list_called(process.body):
            source = proc.span.source
            is_operation = is_prelude(source) and source.name != REMOTE_CALL.source_name
            if is_operation and any(isinstance(st, s.Require) for st in s.walk(proc.body)):
                locks.add(proc.instance)
        return locks

    def _may_others_hold(self, locks: set[str], code: RoleCode, process: Process) -> bool:
        """Could one of the locks be held by anything but a running thread of this process on this node?"""
        mutexes = [variable for variable in self._program.variables if variable.name in locks]
        if any(mutex.owner != code.role for mutex in mutexes):
            return True  # it even stays held after a crash
        uses_component = len(mutexes) < len(locks)
        if uses_component and code.role.size > 1:
            return True
        threads = (thread for any_code in self._program.codes for thread in any_code.processes)
        return any(locks & self._find_locks(thread) for thread in threads if thread is not process)

    def _list_own_statements(self, block: s.Block) -> list[s.Statement]:
        """Return the statements of the spec that a handler of the library runs."""
        own = (proc for proc in self._list_called(block) if not is_prelude(proc.span.source))
        return [statement for proc in own for statement in s.walk(proc.body)]

    def _list_called(self, block: s.Block) -> list[Proc]:
        statements = walk_with_calls(block, self._procs)
        return [self._procs[st.procedure] for st in statements if isinstance(st, s.CallProc)]


def _handles(process: Process, kind: str) -> bool:
    match process.body:
        case (s.Receive((s.Arm(s.Pattern(received)),)),):
            return process.is_handler and received == kind
    return False
