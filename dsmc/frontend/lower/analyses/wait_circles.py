"""Finds the threads that wait for each other in a circle, through remote calls and the locks of a node.

Example: two peers have one worker each, and each worker calls the other peer. Neither request can be
served, because the worker that would take it waits for the other one.

Which threads wait for which depends on the state, and a chain can be as long as there are threads. So the
step of a timeout computes a set of threads in a loop, and `ThreadSets` writes that code. It is needed only
if the code of the processes allows a circle at all, which `WaitGraph` decides.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import reduce
from typing import TypeAlias

from dsmc.frontend.lower.analyses.thread_waits import Keys, Process, ThreadWaits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, default
from dsmc.ir.ops import Op
from dsmc.ir.protocol import CallInstance

#: Given a thread and the set so far, returns the condition that the thread belongs to the next set.
_Rule: TypeAlias = Callable[[Process, Keys, x.Expr], x.Expr]


class WaitGraph:
    """Which processes may wait for which: for the handlers that they call, and perhaps for their locks."""

    def __init__(self, waits: ThreadWaits, *, follows_locks: bool) -> None:
        self._waits = waits
        self._follows_locks = follows_locks

    def list_reachable(self, instance: CallInstance) -> list[Process]:
        """Return the processes for which a call may wait, directly or through others."""
        reached: dict[str, Process] = {}
        pending = list(self._list_handlers(instance))
        while pending:
            process = pending.pop()
            if process.counter.name not in reached:
                reached[process.counter.name] = process
                pending += self._list_awaited(process)
        return list(reached.values())

    def may_lead_to_circle(self, instance: CallInstance) -> bool:
        """Return whether a call may wait for a process that waits for itself through a call."""
        for process in self.list_reachable(instance):
            for called in self._waits.list_called(process):
                if any(other is process for other in self.list_reachable(called)):
                    return True
        return False

    def _list_handlers(self, instance: CallInstance) -> Iterator[Process]:
        for handled in self._waits.program.handled_messages:
            if handled.kind == instance.request:
                yield self._waits.processes[handled.counter.name]

    def _list_awaited(self, process: Process) -> Iterator[Process]:
        for instance in self._waits.list_called(process):
            yield from self._list_handlers(instance)
        if self._follows_locks:
            locks = self._waits.list_locks(process)
            for other in self._waits.processes.values():
                if locks & self._waits.list_locks(other):
                    yield other


class ThreadSets:
    """Collects in `code` the statements that compute sets of threads within one step."""

    def __init__(self, waits: ThreadWaits) -> None:
        self._waits = waits
        self._type = t.Set(waits.thread_type)
        self.code: list[s.Statement] = []

    def has(self, threads: x.Expr, process: Process, keys: Keys) -> x.Expr:
        """Return the condition that a set contains a thread."""
        return apply(Op.IN, self._waits.identify(process, keys), threads)

    def compute_least(self, processes: Sequence[Process], rule: _Rule) -> x.Expr:
        """Return the threads that a rule adds to the empty set, if it is applied again and again."""
        return self._repeat(processes, rule, default(self._type))

    def compute_greatest(self, processes: Sequence[Process], rule: _Rule) -> x.Expr:
        """Return the threads that remain of all, if those that fail a rule are removed again and again."""
        return self._repeat(processes, rule, self._select(processes, lambda _, __: x.TRUE))

    def compute_deadlocked(self, processes: Iterable[Process]) -> x.Expr:
        """Return the threads that wait forever for each other's locks."""
        lockers = [process for process in processes if self._waits.list_locks(process)]
        if not lockers:
            return default(self._type)
        return self.compute_greatest(lockers, self._waits.waits_for_lock)

    def _repeat(self, processes: Sequence[Process], rule: _Rule, start: x.Expr) -> x.Expr:
        threads = self._waits.make_local(self._type)
        selected = self._select(processes, lambda process, keys: rule(process, keys, threads))

        # Each round changes at least one thread, or else no later round does.
        rounds = t.Int(1, sum(process.role.size * process.size for process in processes))
        update = s.SetLocal(threads.name, self._type, selected)
        self.code.append(s.SetLocal(threads.name, self._type, start))
        counter = self._waits.make_local(rounds)
        self.code.append(s.For(counter.name, rounds, x.whole(rounds), (update,)))
        return threads

    def _select(
        self, processes: Sequence[Process], test: Callable[[Process, Keys], x.Expr]
    ) -> x.Expr:
        """Return the set of the threads that pass a test."""
        sets: list[x.Expr] = []
        for process in processes:
            keys = [self._waits.make_local(process.role)]
            if process.size > 1:
                keys.append(self._waits.make_local(t.Int(0, process.size - 1)))
            *outer, last = keys
            binders = [x.Binder(key.name, key.type, x.whole(key.type), x.TRUE) for key in outer]
            passes = test(process, tuple(keys))
            binders.append(x.Binder(last.name, last.type, x.whole(last.type), passes))
            thread = self._waits.identify(process, tuple(keys))
            sets.append(x.Fold(x.Quantifier.SET, tuple(binders), thread, self._type))
        return reduce(lambda left, right: apply(Op.UNION, left, right, type=self._type), sets)
