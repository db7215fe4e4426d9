"""The adapter for Python objects: one object for each node, and one method for each step."""

from __future__ import annotations

import asyncio
import dataclasses
import enum
import inspect
import re
from collections.abc import (
    Callable,
    Collection,
    Container,
    Coroutine,
    Hashable,
    Iterator,
    Mapping,
    Sequence,
)
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from inspect import iscoroutinefunction
from typing import Any, TypeAlias

from dsmc.drive.adapter import (
    GUARDS,
    OPERATIONS,
    AdapterError,
    CallKind,
    NodeCall,
    NodeOutput,
    Reading,
    RunAbandoned,
    SpecNode,
    Stage,
)
from dsmc.drive.mismatches import Mismatch, OperationMismatch
from dsmc.drive.operations import Operation, OperationOutcome, OperationScript, render_arguments
from dsmc.drive.ports import CONNECTION_LOST, TIMEOUT
from dsmc.drive.steps import EITHER
from dsmc.drive.tasks import LoopRunner, Task, ThreadRunner, Wait
from dsmc.drive.vocabulary import TOP_LEVEL, Vocabulary, check_names, find_role
from dsmc.ir import types as t
from dsmc.traces.record.values import HashableDict, decode_value

# ---------------------------------------------------------------- stubs
# The stubs of components for Python objects.

#: Makes the operation of a name with some positional and named arguments, and gives its `OperationOutcome`.
Operate: TypeAlias = Callable[[str, Sequence[Any], Mapping[str, Any]], Any]
#: Builds the exception for the error of each name.
Errors: TypeAlias = Mapping[str, Callable[[str], BaseException]]
_ERRORS: Errors = {
    TIMEOUT: TimeoutError,
    CONNECTION_LOST: ConnectionError,
    "unknown_outcome": TimeoutError,
}


class Abandoned(BaseException):
    """Unwinds a method whose operation has no outcome. `except Exception` does not catch it."""


class Stub:
    """Has a method for each operation of an instance, which returns or raises as in the spec's run.

    The methods are `async` if `operate` is.
    """

    def __init__(self, instance: str, operate: Operate, errors: Errors) -> None:
        self._instance = instance
        self._operate = operate
        self._errors = {**_ERRORS, **errors}

    def __getattr__(self, name: str) -> Callable[..., Any]:
        if name.startswith("_"):
            raise AttributeError(name)
        operation = f"{self._instance}.{name}"

        def call(*values: Any, **named: Any) -> Any:
            return self._unwrap(self._operate(operation, values, named))

        async def call_async(*values: Any, **named: Any) -> Any:
            return self._unwrap(await self._operate(operation, values, named))

        return call_async if iscoroutinefunction(self._operate) else call

    def _unwrap(self, outcome: OperationOutcome) -> Any:
        if outcome.error:
            raise self._errors.get(outcome.error, RuntimeError)(outcome.error)
        return outcome.result


def name_arguments(
    operation: Operation, values: Sequence[Any], named: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the arguments of a call by name. If there are too few, the optional ones are missing."""
    positional = [name for name in operation.types if name not in named]
    if len(values) < len(positional):
        positional = [name for name in positional if name not in operation.optional]
    # Surplus values get names too, so that the mismatch can show them.
    positional += [f"argument {n + 1}" for n in range(len(positional), len(values))]
    return {**dict(zip(positional, values, strict=False)), **named}


# ---------------------------------------------------------------- the adapter

#: The name of a method or attribute, or a function whose first argument is the object.
Member: TypeAlias = str | Callable[..., Any]
#: The turns of the event loop that an `async` operation takes. A parallel one begins in these.
_TURNS = 5
#: What a method may raise. A `TaskGroup` wraps `Abandoned` in a group.
_FAILURES = (Abandoned, BaseExceptionGroup, Exception)


class Node:
    """Connects the object of one node to the test. It outlives the object when the node restarts."""

    def __init__(self, name: str, role: str, adapter: ObjectAdapter) -> None:
        #: The node's name, such as `Server.2`, or the name of its role if that has one node.
        self.name = name
        self.role = role
        self._adapter = adapter
        #: Storage that survives a restart.
        self.disk: dict[Any, Any] = {}
        #: The values that the spec's variables have when the object is built.
        self.variables: dict[str, Any] = {}
        #: How many waits, such as attempts of remote calls, time out in the method that is called.
        self.timeouts = 0

    def list_nodes(self, role: str) -> list[str]:
        """Return the names of the nodes of a role."""
        return self._adapter.names.list_nodes(role)

    def send(self, to: str, message: str, /, *values: Any, **fields: Any) -> None:
        """Record a sent message. Named fields that the spec does not declare are ignored."""
        self._adapter.record(self, str(to), message, values, fields)

    def emit(self, event: str, /, *values: Any, **fields: Any) -> None:
        """Record an event. Events and named fields that the spec does not declare are ignored."""
        self._adapter.record(self, "", event, values, fields)

    def choose(self, name: str = EITHER) -> Any:
        """Return the value of the spec's `pick` of a name, or the index of its `either` branch."""
        return self._adapter.take_choice(name)

    def stub(self, instance: str, *, is_async: bool = False, errors: Errors | None = None) -> Any:
        """Return an object with a method for each operation of a standard component, such as `db`.

        `errors` gives the class of the exception for an error such as `"duplicate_key"`.
        """
        self._adapter.check_stub(instance)
        operate = self._adapter.operate_async if is_async else self._adapter.operate
        return Stub(instance, operate, errors or {})


class ObjectAdapter:
    """An `Adapter` for Python objects. `check_code` describes its arguments."""

    def __init__(
        self,
        names: Vocabulary,
        roles: Mapping[str, Callable[[Node], Any]],
        steps: Mapping[str, Member],
        state: Mapping[str, Member],
        wait: Wait,
        compares: Collection[str] = (),
        unguarded: Collection[str] = (),
    ) -> None:
        names.check_steps([*steps, *unguarded])
        for name in compares:
            if name not in (OPERATIONS, GUARDS):
                raise AdapterError(f'`compare` takes "{OPERATIONS}" and "{GUARDS}", not {name!r}')
        check_names("variable with code", state, names.variables)

        self.names = names
        self._roles = roles
        self._steps = steps
        self._state = state
        self._wait = wait
        self.compares = compares
        self.unguarded = unguarded
        self.calls = 0

        #: The choices of the current step that the code has not asked for yet.
        self._choices: list[dict[str, Any]] = []
        #: The methods that have waited in this run, and the script and task of the current call.
        self._tasks: dict[Hashable, Task] = {}
        self._script: OperationScript | None = None
        self._task: Task | None = None
        #: The `async` operation in progress.
        self._pending = ""
        #: The spec's counterpart of the operation in progress, if it has one.
        self._operation: Operation | None = None
        #: The stages that have ended in the current call, and the effects since the last one.
        self._stages: list[Stage] = []
        self._stage_effects: list[NodeOutput] = []
        #: Whether `async` methods stop in a stub that is not `async`, which would block the shared loop.
        self._needs_own_loops = False
        self.begin_run()

    def encode(self, of: t.Type, value: t.Value) -> Any:
        """Return the value as ordinary Python data."""
        return decode_value(of, value)

    def show(self, value: Any) -> str:
        """Return the value as Python writes it."""
        return repr(value)

    def names_step(self, node: SpecNode, name: str) -> bool:
        """Is the step in `steps`?"""
        return bool(self._find_step(node, name))

    def implements(self, op: CallKind, node: SpecNode, name: str) -> bool:
        """Does the node's object have a method for the step?"""
        return self._find_method(op, node, name) is not None

    def begin_run(self) -> None:
        """Drop the objects and their disks."""
        self.close()
        self._nodes = {node: Node(node.name, node.role, self) for node in self.names.nodes}
        self._objects: dict[SpecNode, Any] = {}
        self._effects: list[NodeOutput] = []
        self._mismatch: Mismatch | None = None
        self._is_run_abandoned = False
        #: Whether the current method could not stop, so that whatever it still does is ignored.
        self._is_unwinding = False

    def close(self) -> None:
        """End the methods that still wait. A crash must not, since it runs no `finally` block."""
        self._script = None
        for task in self._tasks.values():
            if task.is_stopped:
                with suppress(asyncio.CancelledError, *_FAILURES):
                    task.resume(None)
        self._tasks = {}

    def begin_step(self, choices: list[dict[str, Any]]) -> None:
        """Keep the choices. Any object may ask for them, also while it is built."""
        self._choices = choices

    def perform(self, call: NodeCall) -> Any:
        """Run the code of a call. A wrong operation is reported even if the code catches the error."""
        self._script = call.script
        self._task = self._tasks.get(call.handler)
        self._stages = []
        self._stage_effects = []
        step_choices = self._choices
        if call.script and call.script.pauses:
            self._choices = []  # the call stands for earlier steps, and its task has their choices

        try:
            result = self._run(call)
        except _FAILURES:
            is_caused_by_test = self._is_unwinding or isinstance(self._mismatch, OperationMismatch)
            if not is_caused_by_test:
                raise
        finally:
            self._choices = step_choices
            self._script = None
            self._pending = ""
            self._is_unwinding = False

        if self._is_run_abandoned:
            raise RunAbandoned
        if isinstance(self._mismatch, OperationMismatch):
            raise self._mismatch
        return None if call.returns is None else _normalise(result)

    def _run(self, call: NodeCall) -> Any:
        """Build the node's object if it comes up, and call or resume the method of the step."""
        op = call.op
        node = call.node
        self._nodes[node].timeouts = call.timeouts
        if self._task and call.script:  # the method has stopped in an earlier call
            self.calls += 1
            if call.script.pauses:
                self._task.choices += call.choices
            return self._task.resume(call.script.awaited)

        if op in (CallKind.CREATE, CallKind.RESTART):
            self._nodes[node].variables = dict(call.variables)
            build_object = self._roles[node.role]
            self._objects[node] = build_object(self._nodes[node])
        if op is CallKind.CREATE:
            return None

        name = call.name or op.value
        result = None
        if method := self._find_method(op, node, name):
            if not op.is_lifecycle:
                self.calls += 1
            result = self._begin_method(_bind_arguments(method, call), call)
        elif not call.is_optional:
            raise _report_missing(node, name, _list_method_names(op, name)[0])
        if op is CallKind.CRASH:
            del self._objects[node]
        return result

    def _begin_method(self, method: Callable[[], Any], call: NodeCall) -> Any:
        """Run a method to its end, or to the operation in which the call stops."""
        if not (call.script and call.script.pauses):
            return self._invoke(method, self._wait)

        self._task = Task(lambda coroutine: self._wait(self._complete(coroutine)))
        self._task.choices += call.choices
        self._tasks[call.handler] = self._task
        if self._needs_own_loops:
            return self._task.start(partial(self._invoke, method, asyncio.run), in_thread=True)

        # Some objects work only in the test's thread, so a method that is never resumed is unwound there.
        # Its node's state is no longer compared, but its `finally` blocks could change shared variables.
        can_unwind = call.is_final and TOP_LEVEL not in self._roles
        needs_thread = not (can_unwind or inspect.iscoroutinefunction(method))
        return self._task.start(method, in_thread=needs_thread)

    def _invoke(self, method: Callable[[], Any], wait: Wait) -> Any:
        result = method()
        return wait(self._complete(result)) if inspect.iscoroutine(result) else result

    async def _complete(self, method: Coroutine[Any, Any, Any]) -> Any:
        """Await a method, and the operations that its tasks have begun."""
        try:
            return await method
        finally:
            await asyncio.sleep(0)
            while self._pending:  # noqa: ASYNC110 - it takes a few turns, and no time
                await asyncio.sleep(0)

    def list_stages(self) -> Sequence[Stage]:
        """Return what the last method has recorded before each operation that waits."""
        return self._stages

    def duplicate(self, message: NodeOutput) -> None:
        """Do nothing: a message of an object has only the fields that the spec keeps."""

    def take_effects(self) -> list[NodeOutput]:
        """Return what the objects have recorded, or raise the mismatch that one has caught."""
        if self._mismatch:
            raise self._mismatch
        effects, self._effects = self._effects, []
        return effects

    def read_state(self, busy: Container[SpecNode]) -> Iterator[Reading]:
        """Yield the attributes in `state`, for every object."""
        for name, member in self._state.items():
            variable = self.names.variables[name]
            for node, target in self._objects.items():
                if node.role == find_role(variable) and node not in busy:
                    value = member(target) if callable(member) else getattr(target, member)
                    yield Reading(node, variable, _normalise(value))

    def record(
        self, node: Node, to: str, name: str, values: Sequence[Any], fields: dict[str, Any]
    ) -> None:
        """Note a message of the code, or an event if `to` is empty."""
        if self._is_unwinding or name in self.names.ignore:
            return
        declared = self.names.messages.get(name) if to else self.names.events.get(name)
        if declared is not None:
            if len(values) > len(declared):
                raise self._keep_mismatch(f"{node.name} gives `{name}` too many fields: {values!r}")
            given = dict(zip(declared, values, strict=False)) | fields
            fields = {field: given[field] for field in declared if field in given}
        elif not to:
            return  # the code may have further events, but no further messages

        effect = NodeOutput(node.name, self._correct_case(to), name, _normalise(fields))
        self._effects.append(effect)
        self._stage_effects.append(effect)

    def _correct_case(self, node: str) -> str:
        """Return the spec's spelling of a node's name."""
        known = self.names.node_by_name
        if node in known:
            return node
        return next((name for name in known if name.lower() == node.lower()), node)

    def check_stub(self, instance: str) -> None:
        """Raise `AdapterError` unless the code can have a stub for an instance."""
        if OPERATIONS not in self.compares:
            raise AdapterError(f'a stub needs `compare=["{OPERATIONS}"]`')
        if not self.names.find_instance(f"{instance}."):
            check_names("instance of a component", [instance], self.names.instances)

    def operate(
        self, name: str, values: Sequence[Any], named: Mapping[str, Any]
    ) -> OperationOutcome:
        """Compare an operation of the code, and return its outcome once the spec has one."""
        outcome = self._begin_operation(name, values, named)
        self._end_operation()
        return outcome or self._block()

    async def operate_async(
        self, name: str, values: Sequence[Any], named: Mapping[str, Any]
    ) -> OperationOutcome:
        """Like `operate`, but other tasks run between the operation and its outcome."""
        outcome = self._begin_operation(name, values, named)
        self._pending = name
        try:
            for _ in range(_TURNS):
                await asyncio.sleep(0)
        finally:
            self._pending = ""
        self._end_operation()

        runner = self._task.runner if self._task else None
        if outcome is None and isinstance(runner, LoopRunner) and runner.is_current_loop:
            return await runner.stop()
        return outcome or self._block()

    def _begin_operation(
        self, name: str, values: Sequence[Any], named: Mapping[str, Any]
    ) -> OperationOutcome | None:
        """Compare an operation with the script. Return its outcome, or None if the code must wait."""
        if (
            self._script is None
            or self._is_unwinding
            or isinstance(self._mismatch, OperationMismatch)
        ):
            raise Abandoned

        def read_arguments(operation: Operation) -> Any:
            return _normalise(name_arguments(operation, values, named))

        shown = [repr(value) for value in values]
        if named:
            shown.append(render_arguments(named, repr))
        expected = next(iter(self._script.remaining), None)
        self._operation = expected if expected and expected.name == name else None
        try:
            if self._pending:
                raise self._script.report_hasty(self._pending, name)
            return self._script.take(name, read_arguments, ", ".join(shown))
        except OperationMismatch as error:
            self._mismatch = error
            raise Abandoned from None

    def _end_operation(self) -> None:
        if isinstance(self._mismatch, OperationMismatch):
            raise Abandoned
        if self._operation and self._operation.waits:
            self._stages.append(Stage(self._operation, self._stage_effects))
            self._stage_effects = []

    def _block(self) -> OperationOutcome:
        """Block the method's thread until the spec has an outcome for its operation."""
        runner = self._task.runner if self._task else None
        if isinstance(runner, LoopRunner):
            # Blocking would stop the shared loop, so the run begins again with a loop for each method.
            self._needs_own_loops = True
            self._is_run_abandoned = True
        if not isinstance(runner, ThreadRunner):
            self._is_unwinding = True
            raise Abandoned
        outcome = runner.stop()
        if outcome is None:
            raise Abandoned
        return outcome

    def take_choice(self, name: str) -> Any:
        """Return the next choice of a name in the current method or step."""
        if self._is_unwinding:
            raise Abandoned
        task_choices = self._task.choices if self._task else []
        for choices in (task_choices, self._choices):
            for number, choice in enumerate(choices):
                if choice["name"] == name:
                    return choices.pop(number)["value"]
        raise self._keep_mismatch(f"the code chooses `{name}`, and the spec does not")

    def _keep_mismatch(self, reason: str) -> Mismatch:
        """Return an error to raise inside the code. It is kept in case the code catches it."""
        self._mismatch = Mismatch(reason)
        return self._mismatch

    def _find_step(self, node: SpecNode, name: str) -> Member | None:
        return self._steps.get(f"{node.role}.{name}", self._steps.get(name))

    def _find_method(self, op: CallKind, node: SpecNode, name: str) -> Callable[..., Any] | None:
        """Return the method for a step: the one given in `steps`, or else one with a conventional name."""
        target = self._objects[node]
        # An entry in `steps` with the name of a message is for its delivery, not for its quorum.
        member = None if op is CallKind.QUORUM else self._find_step(node, name)
        if callable(member):
            return partial(member, target)

        spellings = [member] if member else _list_method_names(op, name)
        attributes = (
            getattr(target, spelling) for spelling in spellings if hasattr(target, spelling)
        )
        method = next(attributes, None)
        if callable(method):
            return method  # type: ignore[no-any-return]
        if member:
            raise _report_missing(node, name, member)
        if op is CallKind.CALLBACK:  # `jobs.deliver` may simply be `deliver`
            _, _, short_name = name.rpartition(".")
            return self._find_method(CallKind.ACTION, node, short_name)
        return None


def _bind_arguments(method: Callable[..., Any], call: NodeCall) -> Callable[[], Any]:
    """Give a method its arguments. Further parameters get the sender or the locals of their names."""
    arguments = call.arguments.values()
    scope = {"sender": call.sender} if call.sender else call.scope
    further = list(inspect.signature(method).parameters)[len(arguments) :] if scope else ()
    return partial(method, *arguments, **{name: scope[name] for name in further if name in scope})


@contextmanager
def open_event_loop() -> Iterator[Wait]:
    """Yield a function that runs a coroutine. The loop is created when it is first needed.

    If the caller's thread already runs a loop, this one gets a thread of its own.
    """
    runner = asyncio.Runner()
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        thread = None
    else:
        thread = ThreadPoolExecutor(1)

    def call(function: Callable[..., object], *arguments: object) -> object:
        return thread.submit(function, *arguments).result() if thread else function(*arguments)

    with thread or nullcontext():
        try:
            yield partial(call, runner.run)
        finally:
            call(runner.close)


def _list_method_names(op: CallKind, name: str) -> list[str]:
    """Return the conventional names of a step's method, such as `on_vote_request` for `VoteRequest`."""
    snake = re.sub(r"(?<=[a-z\d])(?=[A-Z])|\.", "_", name).lower()
    prefix = {CallKind.DELIVER: "on_", CallKind.QUORUM: "on_quorum_of_"}.get(op)
    return [prefix + snake, prefix + name] if prefix else [name, snake]


def _report_missing(node: SpecNode, step: str, method: str) -> AdapterError:
    advice = f'define it, or give `steps={{"{step}": …}}`'
    return AdapterError(f"the object of {node.name} has no method `{method}`; {advice}")


def _normalise(value: Any) -> Any:
    """Return a copy of a value of the code, in the form that the values of a spec have."""
    if isinstance(value, enum.Enum):
        return value.value if isinstance(value.value, str) else value.name.lower()
    if dataclasses.is_dataclass(value):
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        return HashableDict((_normalise(key), _normalise(item)) for key, item in value.items())
    if isinstance(value, set | frozenset):
        return frozenset(map(_normalise, value))
    if isinstance(value, Sequence) and not isinstance(value, str | bytes):
        return tuple(map(_normalise, value))
    return value
