"""Reads from the lowered steps what a thread waits for: the reply to a remote call, a lock, or nothing.

Example: a thread is at `api.call(Server.2, x)`. Its step that takes the reply demands the number of this
call and the sender `Server.2`. So a message belongs to the call only if it meets these demands.

The conditions here are made of the guards and bodies of the steps themselves. So they need no list of the
statements that can block, or of the faults that can stop a step (see `slow_calls`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import reduce
from itertools import count
from typing import NamedTuple, TypeAlias

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.lower.build import as_node
from dsmc.frontend.lower.enabled import Precondition
from dsmc.frontend.lower.faults.unforced import block_inner_faults
from dsmc.frontend.lower.scratch import lower_locals_alone
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import any_of, apply, conj, default, exists, narrowed, read
from dsmc.ir.fresh import Fresh, code_of
from dsmc.ir.names import MESSAGE
from dsmc.ir.ops import Op
from dsmc.ir.positions import find_position
from dsmc.ir.protocol import CallInstance, Program
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Action, Pace, Purpose, Variable

#: What selects a thread of a process: its node, and its number if the process has several.
Keys: TypeAlias = tuple[x.Expr, ...]
#: The fields by which a caller recognises its reply: the sender, the receiver and the number.
_ADDRESS_FIELDS = 3


class Call(NamedTuple):
    """The remote call of one instance, if any, for which a thread waits."""

    instance: CallInstance
    client: x.Expr
    #: Given a server and a number, returns the condition that the thread can take such a reply now.
    can_take: Callable[[x.Expr, x.Expr], x.Expr]


class Process(NamedTuple):
    """The threads of a `process`, or of a handler or action that waits, on all nodes of its role."""

    counter: Variable
    role: t.Role
    #: How many threads each node has, and the number of the first among all threads of the node.
    size: int
    first: int
    #: Its steps that need no fault, each with the control point at which it starts.
    steps: tuple[tuple[x.Lit, Action], ...]


class ThreadWaits:
    """Builds conditions on the threads of a program that has its channels."""

    def __init__(self, program: Program) -> None:
        self.program = program
        self.fresh = Fresh(code_of(program))
        self.processes = {process.counter.name: process for process in _list_processes(program)}
        most_threads = max((p.first + p.size for p in self.processes.values()), default=1)
        #: The type by which a lock names its holder.
        self.thread_type = t.Tuple((t.NodeId(program.roles), t.Int(0, most_threads - 1)))
        self._numbers = count(1)
        self._replies = {instance.reply: instance for instance in program.call_instances}
        self._preconditions: dict[str, x.Expr | None] = {}

    def exists(self, of: t.Type, domain: x.Expr, test: Callable[[x.Local], x.Expr]) -> x.Expr:
        """Return the condition that some element of a domain passes a test."""
        element = self.make_local(of)
        return exists(element, domain, test(element))

    def make_local(self, of: t.Type) -> x.Local:
        """Return a local with an unused name."""
        return x.Local(self.fresh.make_own("slow"), of)

    def has_thread(self, process: Process, node: x.Expr, test: Callable[[Keys], x.Expr]) -> x.Expr:
        """Return the condition that one of a node's threads of a process passes a test."""
        if process.size == 1:
            return test((node,))
        numbers = t.Int(0, process.size - 1)
        return self.exists(numbers, x.whole(numbers), lambda thread: test((node, thread)))

    def identify(self, process: Process, keys: Keys) -> x.Expr:
        """Return a thread as a value of `thread_type`."""
        _, numbers = t.parts(self.thread_type)
        number: x.Expr = x.Lit(process.first, numbers)
        if process.size > 1:
            number = x.Apply(Op.ADD, (keys[1], number), numbers)
        return x.Make(self.thread_type, (as_node(self.program, keys[0]), number))

    # ------------------------------------------------------------ remote calls

    def find_call(self, timeout: Action, instance: CallInstance) -> Call:
        """Return the call that a step gives up or resends."""
        for process in self.processes.values():
            if at := find_position(timeout, {process.counter.name}):
                keys = tuple(x.Local(param.name, param.type) for param in timeout.params)
                receipts = [step for start, step in process.steps if start == at.point]
                return self._make_call(instance, receipts, keys)
        raise AssertionError(timeout.name)

    def list_called(self, process: Process) -> list[CallInstance]:
        """Return the instances whose calls a process makes."""
        kinds = (step.origin.receives for _, step in process.steps if self._awaits_reply(step))
        return [self._replies[kind] for kind in dict.fromkeys(kinds)]

    def has_call(self, process: Process, keys: Keys, test: Callable[[Call], x.Expr]) -> x.Expr:
        """Return the condition that a thread waits for a call that passes a test."""
        conditions = []
        for instance in self.list_called(process):
            receipts = {
                step: point for point, step in process.steps if self._awaits_reply(step, instance)
            }
            points = dict.fromkeys(receipts.values())
            is_waiting = any_of(_is_at(process, keys, point) for point in points)
            call = self._make_call(instance, list(receipts), keys)
            conditions.append(conj(is_waiting, test(call)))
        return any_of(conditions)

    def _awaits_reply(self, step: Action, instance: CallInstance | None = None) -> bool:
        """Does a step take a reply, of the given instance or of any, whatever its response is?"""
        kinds = [instance.reply] if instance else self._replies
        if step.origin.receives not in kinds:
            return False
        fields = (e for e in x.walk(_read_demands(step)) if _is_message_field(e))
        return all(field.index < _ADDRESS_FIELDS for field in fields if isinstance(field, x.Field))

    def _make_call(self, instance: CallInstance, steps: list[Action], keys: Keys) -> Call:
        reply = self.program.message(instance.reply)
        client, *thread = keys

        def can_take(server: x.Expr, number: x.Expr) -> x.Expr:
            address = (narrowed(server, reply.sender), narrowed(client, reply.receiver), number)
            conditions = []
            for step in steps:
                if self._awaits_reply(step, instance):
                    _, *params = step.params
                    given = {param.name: key for param, key in zip(params, thread, strict=True)}
                    demands = x.substitute(_read_demands(step), given)
                    conditions.append(_insert_address(demands, address))
            return any_of(conditions)

        return Call(instance, client, can_take)

    # ------------------------------------------------------------ locks

    def list_locks(self, process: Process) -> set[str]:
        """Return the locks of a node for which a process may wait."""
        locks = (lock for _, step in process.steps for lock in self._find_awaited_locks(step))
        return {_find_root(lock).name for lock in locks}

    def waits_for_lock(self, process: Process, keys: Keys, holders: x.Expr) -> x.Expr:
        """Return the condition that a thread is blocked by a lock of its node that one of `holders` has."""
        conditions = []
        for point, step in process.steps:
            for lock in self._find_awaited_locks(step):
                is_held = x.substitute(self._is_held(lock, step, holders), _bind_thread(step, keys))
                conditions.append(conj(_is_at(process, keys, point), is_held))
        if not conditions:
            return x.FALSE
        return conj(any_of(conditions), x.negation(self.can_go_on(process, keys)))

    def _find_awaited_locks(self, step: Action) -> Iterator[x.Expr]:
        """Yield the locks of the node whose owner a step demands to be nobody."""
        if not _is_spontaneous(step):
            return
        for test in x.conjuncts(step.guard):
            match test:
                case x.IsCase(x.Field(lock, 0, 0), 0) if _is_lock(lock.type):
                    root = _find_root(lock).name
                    if any(v.name == root and v.owner for v in self.program.variables):
                        yield lock

    def _is_held(self, lock: x.Expr, step: Action, holders: x.Expr) -> x.Expr:
        """Return the condition that one of `holders` has a lock, in a way that blocks a step."""
        tested = (e for e in x.find_all(step.guard, x.Field) if e.of == lock)
        owner, *readers = dict.fromkeys(tested)

        def holds(thread: x.Local) -> x.Expr:
            is_owner = x.equal(owner, x.Make(owner.type, (thread,), 1))
            return any_of((is_owner, *(apply(Op.IN, thread, reading) for reading in readers)))

        return self.exists(self.thread_type, holders, holds)

    # ------------------------------------------------------------ enabled steps

    def can_go_on(self, process: Process, keys: Keys) -> x.Expr:
        """Return the condition that a thread waits for a remote call, or can take a step by itself.

        A step that needs another message, a plain timeout or a fault does not count.
        """
        conditions = []
        for point, step in process.steps:
            if self._awaits_reply(step):
                conditions.append(_is_at(process, keys, point))
            elif _is_spontaneous(step):
                conditions.append(x.substitute(self.is_enabled(step), _bind_thread(step, keys)))
        return any_of(conditions)

    def is_enabled(self, step: Action) -> x.Expr:
        """Return the condition that a step can run without a fault. It is false where that is unknown."""
        return conj(step.guard, self.find_precondition(step) or x.FALSE)

    def is_exact(self, process: Process) -> bool:
        """Return whether it is known for each step of a process when it can run."""
        steps = (step for _, step in process.steps if _is_spontaneous(step))
        return all(self.find_precondition(step) is not None for step in steps)

    def find_precondition(self, step: Action) -> x.Expr | None:
        """Return when the body of a step passes every `require` and `pick` without a fault, if known."""
        if step.name not in self._preconditions:
            self._preconditions[step.name] = self._compute_precondition(step)
        return self._preconditions[step.name]

    def _compute_precondition(self, step: Action) -> x.Expr | None:
        body = block_inner_faults(step).body
        if not any(isinstance(statement, s.Require | s.Pick) for statement in s.walk(body)):
            return x.TRUE
        try:
            body = lower_locals_alone(self.program, body)
            return simplify(Precondition(step.span, self._numbers).of_body(body))
        except Mistakes:
            return None


def _list_processes(program: Program) -> Iterator[Process]:
    """Yield the processes in the order in which the threads of a node are numbered."""
    numbered = Counter[t.Role]()
    for counter in Purpose.COUNTER.select(program.variables).values():
        role = counter.owner
        assert role is not None
        assert isinstance(counter.type, t.Map)
        points = counter.type.value
        size = len(list(t.values(points.key))) if isinstance(points, t.Map) else 1

        own_steps = (action for action in program.actions if action.origin.kind.is_own)
        starts = ((find_position(step, {counter.name}), step) for step in own_steps)
        steps = tuple((at.point, step) for at, step in starts if at)
        yield Process(counter, role, size, numbered[role], steps)
        numbered[role] += size


def _is_at(process: Process, keys: Keys, point: x.Lit) -> x.Expr:
    return x.equal(read(process.counter, *keys), point)


def _is_spontaneous(step: Action) -> bool:
    """Is it work that needs no message, request or plain timeout?"""
    return step.origin.kind.is_work and step.origin.pace is not Pace.FREE


def _bind_thread(step: Action, keys: Keys) -> dict[str, x.Expr]:
    return {param.name: key for param, key in zip(step.params, keys, strict=True)}


def _read_demands(receipt: Action) -> x.Expr:
    """Return all that a step demands of the state and of the message that it takes."""
    demands = conj(receipt.params[0].where, receipt.guard)
    for name, value in reversed(receipt.names):
        demands = x.substitute(demands, {name: value})
    return demands


def _is_message_field(e: x.Expr) -> bool:
    return isinstance(e, x.Field) and isinstance(e.of, x.Local) and e.of.name == MESSAGE


def _insert_address(e: x.Expr, address: tuple[x.Expr, ...]) -> x.Expr:
    """Return a condition on a message, for a message whose first fields are given."""
    if isinstance(e, x.Field) and _is_message_field(e):
        return address[e.index]
    return x.map_children(lambda child: _insert_address(child, address), e)


def _is_lock(of: t.Type) -> bool:
    return isinstance(of, t.Record) and of.name in ("mutex", "rwlock")


def _find_root(place: x.Expr) -> x.Global:
    """Return the variable of which an expression reads a part."""
    return next(x.find_all(place, x.Global))


# ---------------------------------------------------------------- wait circles
# Finds the threads that wait for each other in a circle, through remote calls and the locks of a node.
#
# Example: two peers have one worker each, and each worker calls the other peer. Neither request can be
# served, because the worker that would take it waits for the other one.
#
# Which threads wait for which depends on the state, and a chain can be as long as there are threads. So the
# step of a timeout computes a set of threads in a loop, and `ThreadSets` writes that code. It is needed only
# if the code of the processes allows a circle at all, which `WaitGraph` decides.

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
