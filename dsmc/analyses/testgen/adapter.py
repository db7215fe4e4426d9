"""Performs the steps of a run on Python objects, and compares what they do with the spec."""

from __future__ import annotations

import dataclasses
import enum
import inspect
import re
from collections.abc import Callable, Collection, Coroutine, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, TypeAlias

from dsmc.analyses.testgen.activations import Activation, Tracker, locate
from dsmc.analyses.testgen.probes import THROW, Probe, Routine
from dsmc.analyses.testgen.steps import (
    EITHER,
    describe_events,
    list_acting,
    list_arguments,
    list_choices,
)
from dsmc.backends.python.machine import Event, PythonMachine, TracedStep
from dsmc.base.diagnostics import did_you_mean
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import STOPPING
from dsmc.ir.names import written
from dsmc.ir.show import show
from dsmc.ir.stmt import EMIT, assigned
from dsmc.traces.record.values import HashableDict, decode_value

#: The name of a method or attribute, or a function whose first argument is the object.
Member: TypeAlias = str | Callable[..., Any]
_Method: TypeAlias = Callable[..., Any]
#: The name of the role, and of its node, that has the actions and variables outside roles.
_TOP_LEVEL = "spec"
_START, _CRASH, _RESTART = _HOOKS = "start", "crash", "restart"


class AdapterError(ValueError):
    """The arguments of `check_code` do not fit the spec or the objects."""


class Mismatch(Exception):
    """The code does something else than the spec in the current step."""


class Adapter(NamedTuple):
    """How the names of a spec map to code. `check_code` describes the fields."""

    roles: Mapping[str, Callable[[Node], Any]]
    steps: Mapping[str, Member]
    state: Mapping[str, Member]
    ignore: Collection[str]
    #: The names of the fields of each message.
    messages: Mapping[str, Sequence[str]]
    #: The names of the instances of components, and the probes in the spec.
    instances: Collection[str] = ()
    probes: Mapping[str, Probe] = {}


class _Effect(NamedTuple):
    """A sent message, or an event if `to` is empty."""

    node: str
    to: str
    name: str
    fields: dict[str, Any]

    def __str__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in self.fields.items())
        if self.to:
            return f"{self.node} sends {self.name}({fields}) to {self.to}"
        return f"{self.node} emits {self.name}({fields})"


class Node:
    """Connects the object of one node to the test. It outlives the object when the node restarts."""

    def __init__(self, name: str, role: str, cluster: Cluster) -> None:
        #: The node's name, such as `Server.2`, or the name of its role if that has one node.
        self.name, self.role, self._cluster = name, role, cluster
        #: Storage that survives a restart.
        self.disk: dict[Any, Any] = {}
        #: The values that the spec's variables have when the object is built.
        self.variables: dict[str, Any] = {}

    def list_nodes(self, role: str) -> list[str]:
        """Return the names of the nodes of a role."""
        return [node.name for node in self._cluster.nodes if node.role == role]

    def send(self, to: str, message: str, /, *values: Any, **fields: Any) -> None:
        """Record a sent message. Named fields that the spec does not declare are ignored."""
        self._cluster.record(self, str(to), message, values, fields)

    def emit(self, event: str, /, *values: Any, **fields: Any) -> None:
        """Record an event. Events and named fields that the spec does not declare are ignored."""
        self._cluster.record(self, "", event, values, fields)

    def choose(self, name: str = EITHER) -> Any:
        """Return the value of the spec's `pick` of a name, or the index of its `either` branch."""
        return self._cluster.take_choice(name)


class Cluster:
    """The objects of one run. Its methods raise `Mismatch`, `AdapterError`, or what the code raises."""

    def __init__(
        self,
        machine: PythonMachine,
        adapter: Adapter,
        wait: Callable[[Coroutine[Any, Any, Any]], object],
        driven: Collection[Routine] = (),
    ) -> None:
        self._machine, self._adapter, self._wait = machine, adapter, wait
        system = machine.system
        self.tracker = Tracker(machine, adapter.probes, driven)
        self._counters = y.Purpose.COUNTER.select(system.variables).keys()
        #: By ordinal. The last is the top level.
        self.nodes = [Node(show(r, n), r.name, self) for r in system.roles for n in range(r.size)]
        self.nodes.append(Node(_TOP_LEVEL, _TOP_LEVEL, self))
        self._named = {node.name: node for node in self.nodes}
        self._objects: dict[Node, Any] = {}
        self._events = {event.name: [name for name, _ in event.fields] for event in system.events}
        self._is_fifo = any(
            v.name in system.channels and not isinstance(v.type, t.Bag) for v in system.variables
        )
        self._variables = y.Purpose.DECLARED.select(system.variables)
        #: How many methods of the code have been called for actions and messages.
        self.calls = 0
        self._effects: list[_Effect] = []
        self._choices: list[dict[str, Any]] = []
        self._mismatch: Mismatch | None = None
        self._initial: dict[str, t.Value] = {}

    def start(self, state: State) -> None:
        """Build the objects, and perform the `start` blocks of the spec."""
        events, system = self._machine.starts[state], self._machine.system
        self._initial, self._choices = (
            self._machine.decode(state),
            list_choices(events, decode_value),
        )
        starting = {effect.node for effect in self._list_effects(events)}
        later = {a.origin.role for a in system.actions if a.origin.construct is y.Construct.START}
        for node in self.nodes:
            self._build(node, self._initial)
        for node in self.nodes:
            if node.name in starting or (node.role not in later and self._find_step(node, _START)):
                self._call(node, _START, is_optional=True)
        self._compare(events, state)

    def select_driven(self) -> set[Routine]:
        """Return the routines that have a method, unless one of their labels has."""
        for state in self._machine.initial()[0][:1]:
            for node in self.nodes:
                self._build(node, self._machine.decode(state))
        nodes = {node.role: node for node in self._objects}
        routines = (probe.routine for probe in self._adapter.probes.values() if probe.routine)
        return {
            routine
            for routine in routines
            if routine.role in nodes
            and self._find_routine(nodes[routine.role], routine)
            and not any(self._find_method(nodes[routine.role], one) for one in routine.labels)
        }

    def perform(self, before: State, step: TracedStep) -> None:
        """Perform a step, and compare its effects and the resulting state."""
        origin, system = step.action.origin, self._machine.system
        is_continued = self.tracker.find_running(before, step.target)
        events, ended = self.tracker.split(before, step)
        compared = [*events, *(event for one in ended for event in one.events)]
        self._choices = list_choices(compared, decode_value)
        acting = [
            self.nodes[n] for n in list_acting(system, step.action, [v for _, v, _ in step.labels])
        ]
        passed = [(self._adapter.probes.get(event.text), event) for event in events]
        labels = {probe: event for probe, event in passed if probe and probe.label}
        if origin.fault in STOPPING and not origin.is_forgery:
            for node in acting:
                self._call(node, _CRASH, is_optional=True)
                self._objects.pop(node, None)
        elif origin.construct is y.Construct.RESTART:
            self._build(acting[0], self._machine.decode(before))
            self._call(acting[0], _RESTART, is_optional=True)
        elif not (origin.fault or origin.receives or is_continued):
            self._call_step((acting or self.nodes)[-1], step, labels)
        for probe, event in labels.items():
            if probe.waits:
                scope = _name_values(probe, event)
                self._call(self.nodes[locate(event)], probe.label, scope=scope, is_optional=True)
        for one in self._describe(events):
            if one["kind"] == "receive" and not self._is_played(
                self._named[one["to"]], one["name"]
            ):
                self._call(self._named[one["to"]], one["name"], one["fields"].values(), one["from"])
        for activation in ended:
            self._call_routine(activation)
        self._compare(compared, step.target)

    def _call_step(self, node: Node, step: TracedStep, labels: dict[Probe, Event]) -> None:
        """Call the method of an action, or of a labelled statement that does not wait."""
        name = _name_step(step.action)
        probes = (probe for probe in self._adapter.probes.values() if probe.label == name)
        if not name or self._is_played(node, name) or any(probe.waits for probe in probes):
            return
        scope = next((_name_values(p, e) for p, e in labels.items() if p.label == name), {})
        is_in_thread = not self._counters.isdisjoint(assigned(step.action.body))
        is_optional = name == _START or (is_in_thread and not step.action.origin.labels)
        arguments = list_arguments(step, decode_value).values()
        self._call(node, name, arguments, scope=scope, is_optional=is_optional)

    def _call_routine(self, activation: Activation) -> None:
        """Call the method of a routine that has ended, and compare how the two end."""
        node, routine, probes = (
            self.nodes[activation.node],
            activation.routine,
            self._adapter.probes,
        )
        method, end = self._find_routine(node, routine), activation.end
        assert method is not None
        assert end is not None
        arguments, scope = _name_values(probes[activation.begin.text], activation.begin), {}
        if routine.is_handler:
            receipt = next(self._describe(activation.events))
            arguments, scope = receipt["fields"], {"sender": receipt["from"]}
        self.calls += 1
        run = partial(self._invoke, method, arguments.values(), scope)
        if probes[end.text].kind == THROW:
            with suppress(Exception):
                run()
                if routine.is_callback:
                    self._keep_mismatch(f"spec: `{routine.name}` throws\ncode: it returns")
            return
        found = _normalise(run())
        for wanted in _name_values(probes[end.text], end).values():
            if found != wanted:
                raise Mismatch(
                    f"spec: `{routine.name}` returns {wanted!r}\ncode: it returns {found!r}"
                )

    def record(
        self, node: Node, to: str, name: str, values: Sequence[Any], fields: dict[str, Any]
    ) -> None:
        """Note a message or an event of the code."""
        names = (self._adapter.messages if to else self._events).get(name)
        if name in self._adapter.ignore or (names is None and not to):
            return
        if names is not None:
            if len(values) > len(names):
                raise self._keep_mismatch(f"{node.name} gives `{name}` too many fields: {values!r}")
            given = dict(zip(names, values, strict=False)) | fields
            fields = {field: given[field] for field in names if field in given}
        if to not in self._named:
            to = next((known for known in self._named if known.lower() == to.lower()), to)
        self._effects.append(_Effect(node.name, to, name, _normalise(fields)))

    def take_choice(self, name: str) -> Any:
        """Return the next choice of a name in the current step."""
        for number, choice in enumerate(self._choices):
            if choice["name"] == name:
                return self._choices.pop(number)["value"]
        raise self._keep_mismatch(f"the code chooses `{name}`, and the spec does not")

    def _keep_mismatch(self, reason: str) -> Mismatch:
        """Return an error to raise inside the code. It is kept in case the code catches it."""
        self._mismatch = Mismatch(reason)
        return self._mismatch

    def _build(self, node: Node, values: dict[str, t.Value]) -> None:
        if node.role in self._adapter.roles:
            own = (v for v in self._variables.values() if _find_role(v) == node.role)
            node.variables = {v.short_name: self._read(v, node, values) for v in own}
            self._objects[node] = self._adapter.roles[node.role](node)

    def _find_step(self, node: Node, name: str) -> Member | None:
        return self._adapter.steps.get(f"{node.role}.{name}", self._adapter.steps.get(name))

    def _find_method(self, node: Node, name: str, *, is_message: bool = False) -> _Method | None:
        target, member = self._objects[node], self._find_step(node, name)
        if callable(member):
            return partial(member, target)
        names = [member] if member else _list_method_names(name, is_message=is_message)
        found = next((getattr(target, one) for one in names if hasattr(target, one)), None)
        if member and not callable(found):
            raise _report_missing(node, name, member)
        return found if callable(found) else None

    def _find_routine(self, node: Node, routine: Routine) -> _Method | None:
        if not routine.is_callback or self._find_step(node, routine.name):
            return self._find_method(node, routine.name, is_message=routine.is_handler)
        if not self._is_played(node, routine.name):
            return None  # the code's own version of the component calls it
        short = routine.name.rpartition(".")[2]
        return self._find_method(node, routine.name) or self._find_method(node, short)

    def _is_played(self, node: Node, name: str) -> bool:
        """Is it a member of a component for whose messages and actions the object has no method?"""
        parts = name.split(".")  # the names of imports may come first
        ends = (n for n, part in enumerate(parts[:-1], 1) if part in self._adapter.instances)
        instance = ".".join(parts[: next(ends, 0)])
        if not instance or node not in self._objects:
            return False
        messages = self._adapter.messages
        steps = (*messages, *map(_name_step, self._machine.system.actions))
        return not any(
            self._find_method(node, step, is_message=step in messages)
            for step in steps
            if step.startswith(f"{instance}.")
        )

    def _call(
        self,
        node: Node,
        name: str,
        arguments: Collection[Any] = (),
        sender: str = "",
        *,
        scope: Mapping[str, Any] | None = None,
        is_optional: bool = False,
    ) -> None:
        if node not in self._objects:
            return
        if method := self._find_method(node, name, is_message=bool(sender)):
            self.calls += name not in _HOOKS
            self._invoke(method, arguments, {"sender": sender} if sender else scope or {})
        elif not is_optional:
            raise _report_missing(node, name, _list_method_names(name, is_message=bool(sender))[0])

    def _invoke(self, method: _Method, arguments: Collection[Any], scope: Mapping[str, Any]) -> Any:
        """Call a method. Parameters beyond the `arguments` get the values of their names in `scope`."""
        further = list(inspect.signature(method).parameters)[len(arguments) :] if scope else ()
        result = method(*arguments, **{name: scope[name] for name in further if name in scope})
        return self._wait(result) if inspect.iscoroutine(result) else result

    def _describe(self, events: Sequence[Event]) -> Iterator[dict[str, Any]]:
        real = [event for event in events if event.text not in self._adapter.probes]
        return describe_events(real, self._machine.system, decode_value)

    def _list_effects(self, events: Sequence[Event]) -> list[_Effect]:
        """Return what the spec does at the nodes that have code."""
        effects = (
            _Effect(one.get("node") or one["from"], one.get("to", ""), one["name"], one["fields"])
            for one in self._describe(events)
            if one["kind"] in ("send", EMIT) and one["name"] not in self._adapter.ignore
        )
        return [
            one
            for one in effects
            if (node := self._named[one.node]).role in self._adapter.roles
            and not (one.to and self._is_played(node, one.name))
        ]

    def _compare(self, events: Sequence[Event], state: State) -> None:
        if self._mismatch:
            raise self._mismatch
        expected, actual, self._effects = self._list_effects(events), self._effects, []
        left = list(actual)
        for effect in expected:
            is_ordered = self._is_fifo or not effect.to
            same = [one for one in left if one[:2] == effect[:2]]
            if effect in same[: 1 if is_ordered else None]:
                left.remove(effect)
        if left or len(actual) != len(expected):
            spec, code = ("; ".join(map(str, one)) or "nothing" for one in (expected, actual))
            raise Mismatch(f"spec: {spec}\ncode: {code}")
        values = self._machine.decode(state) if self._adapter.state else {}
        busy = {self.nodes[activation.node] for activation in self.tracker.running}
        for name, member in self._adapter.state.items():
            variable = self._variables[name]
            for node, target in self._objects.items():
                if node.role == _find_role(variable) and node not in busy:
                    found = member(target) if callable(member) else getattr(target, member)
                    self._compare_variable(variable, node, values, _normalise(found))

    def _compare_variable(
        self, variable: y.Variable, node: Node, values: dict[str, t.Value], found: Any
    ) -> None:
        wanted, of = self._read(variable, node, values), variable.type
        of = of.value if variable.owner and isinstance(of, t.Map) else of
        if isinstance(of, t.Map) and not t.is_partial(of) and isinstance(found, dict):
            found = self._read(variable, node, self._initial) | found
        if isinstance(of, t.Bag) and isinstance(found, tuple):
            wanted, found = sorted(wanted, key=repr), sorted(found, key=repr)
        if found != wanted:
            name = f"{node.name}.{variable.short_name}"
            raise Mismatch(f"spec: {name} is {wanted!r}\ncode: {name} is {found!r}")

    def _read(self, variable: y.Variable, node: Node, values: dict[str, t.Value]) -> Any:
        value = decode_value(variable.type, values[variable.name])
        return value[node.name] if variable.owner else value


def check_names(system: y.System, adapter: Adapter) -> None:
    """Raise `AdapterError` for a name that the spec lacks: it would leave something unchecked."""
    roles = [*(role.name for role in system.roles), _TOP_LEVEL]
    messages = adapter.messages
    steps = [*_HOOKS, *messages, *filter(None, map(_name_step, system.actions))]
    steps += (p.routine.name if p.routine else p.label for p in adapter.probes.values())
    variables = [
        name
        for name, variable in y.Purpose.DECLARED.select(system.variables).items()
        if _find_role(variable) in adapter.roles
    ]
    checks = (
        ("role", adapter.roles, roles),
        ("step", adapter.steps, [*steps, *(f"{role}.{s}" for role in roles for s in steps)]),
        ("variable with code", adapter.state, variables),
        ("message or event", adapter.ignore, [*messages, *(event.name for event in system.events)]),
    )
    for what, given, known in checks:
        for name in (name for name in given if name not in known):
            hint = did_you_mean(name, known)
            raise AdapterError(f"the spec has no {what} `{name}`" + (hint and f"; {hint}"))


def _list_method_names(name: str, *, is_message: bool) -> list[str]:
    snake = re.sub(r"(?<=[a-z\d])(?=[A-Z])|\.", "_", name).lower()
    return [f"on_{snake}", f"on_{name}"] if is_message else [name, snake]


def _report_missing(node: Node, step: str, method: str) -> AdapterError:
    advice = f'define it, or give `steps={{"{step}": …}}`'
    return AdapterError(f"the object of {node.name} has no method `{method}`; {advice}")


def _name_values(probe: Probe, event: Event) -> dict[str, Any]:
    values = map(decode_value, event.types[1:], event.values[1:])
    return dict(zip(probe.names, values, strict=True))


def _find_role(variable: y.Variable) -> str:
    return variable.owner.name if variable.owner else _TOP_LEVEL


def _name_step(action: y.Action) -> str:
    """Return the name of the method for a step that takes no message, or nothing if it has none."""
    origin = action.origin
    if origin.construct is y.Construct.START:
        return _START
    if origin.kind is y.Kind.STEP:
        return origin.labels[-1] if origin.labels else ""
    if origin.fault or origin.receives or origin.construct is not y.Construct.OTHER:
        return ""
    return written(action.name).removeprefix(f"{origin.role}.")


def _normalise(value: Any) -> Any:
    """Return a copy of a value of the code, in the form that the values of a spec have."""
    if isinstance(value, enum.Enum):
        return value.value if isinstance(value.value, str) else value.name.lower()
    if dataclasses.is_dataclass(value):
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        return HashableDict((_normalise(key), _normalise(one)) for key, one in value.items())
    if isinstance(value, set | frozenset):
        return frozenset(map(_normalise, value))
    if isinstance(value, Sequence) and not isinstance(value, str | bytes):
        return tuple(map(_normalise, value))
    return value
