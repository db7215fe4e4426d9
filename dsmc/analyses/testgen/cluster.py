"""Turns the steps of a run into calls of an adapter, and compares what the code does with the spec."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from typing import Any

from dsmc.analyses.testgen.activations import Activation, Part, Tracker, locate
from dsmc.analyses.testgen.adapter import (
    Adapter,
    AdapterError,
    Call,
    Effect,
    Mismatch,
    Op,
    Reading,
    SpecNode,
)
from dsmc.analyses.testgen.probes import STARTS, THROW, Probe, Routine
from dsmc.analyses.testgen.steps import describe_events, list_acting, list_arguments, list_choices
from dsmc.analyses.testgen.vocabulary import Vocabulary, find_role, find_type, name_step
from dsmc.backends.python.machine import Event, PythonMachine, TracedStep
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import STOPPING
from dsmc.ir.protocol import NetworkKind
from dsmc.ir.stmt import EMIT


class Cluster:
    """The nodes of one run. Its methods raise `Mismatch`, `AdapterError`, or what the code raises."""

    def __init__(
        self,
        machine: PythonMachine,
        names: Vocabulary,
        adapter: Adapter,
        driven: Collection[Routine] = (),
    ) -> None:
        self._machine, self._names, self._adapter = machine, names, adapter
        self.tracker = Tracker(machine, names.probes, driven)
        #: The nodes that have code and are up.
        self._running: set[SpecNode] = set()
        #: Those that were up at some point of the current step. What a Byzantine node sends is not compared.
        self._active: set[SpecNode] = set()
        #: Those that have been called in the current step.
        self._called: set[SpecNode] = set()
        self._initial: dict[str, t.Value] = {}
        self._before: State | None = None
        #: How many `messages`, `events`, `variables` and `results` have agreed with the spec.
        self.compared: Counter[str] = Counter()
        #: The roles for which something has agreed, and the routines that have been called.
        self.tested: set[str | Routine] = set()
        #: Why correct code could differ from the spec in this run, if it could.
        self.doubt = ""

    def start(self, state: State) -> None:
        """Create the nodes, and perform the `start` blocks of the spec."""
        events, system = self._machine.starts[state], self._machine.system
        self._create_nodes(state)
        starting = {effect.node for effect in self._list_effects(events)}
        later = {a.origin.role for a in system.actions if a.origin.construct is y.Construct.START}
        own_events = self._split_by_node(events)
        for node in self._names.nodes:
            is_named = node.role not in later and self._adapter.names_step(node, Op.START.value)
            if node.name in starting or is_named:
                choices = self._list_choices(own_events[node])
                self._call(Call(Op.START, node, choices=choices, is_optional=True))
        self._compare(events, state)

    def select_driven(self) -> set[Routine]:
        """Return the routines that the code performs as a whole, rather than label by label."""
        for state in self._machine.initial()[0][:1]:
            with suppress(Mismatch):  # the first run reports it
                self._create_nodes(state)
        nodes = {node.role: node for node in self._names.nodes if node in self._running}
        routines = (probe.routine for probe in self._names.probes.values() if probe.routine)
        return {
            one for one in routines if one.role in nodes and self._is_driven(nodes[one.role], one)
        }

    def perform(self, before: State, step: TracedStep) -> None:
        """Perform a step, and compare its effects and the resulting state."""
        self._before, self._active, self._called = before, set(self._running), set()
        parts = self.tracker.split(before, step)
        compared = [
            event
            for part in parts
            for event in chain(part.events, *(one.events for one in part.ended))
        ]
        self._adapter.begin_step(self._list_choices(compared))
        self._call_origin(before, step, parts[0])
        for part in parts:
            self._call_part(part)
        self._compare(compared, step.target)

    # ------------------------------------------------------------ calls

    def _create_nodes(self, state: State) -> None:
        self._before, self._initial = state, self._machine.decode(state)
        self._adapter.begin_run()
        self._adapter.begin_step(self._list_choices(self._machine.starts[state]))
        for node in self._names.nodes:
            self._bring_up(Op.CREATE, node, self._initial)

    def _bring_up(
        self,
        op: Op,
        node: SpecNode,
        values: dict[str, t.Value],
        choices: Sequence[Mapping[str, Any]] = (),
    ) -> None:
        """Create or restart a node, if it has code."""
        if node.role in self._names.roles:
            own = self._names.list_variables(node.role)
            variables = {name: self._read(one, node, values) for name, one in own.items()}
            call = Call(op, node, variables=variables, choices=choices, is_optional=True)
            self._adapter.perform(self._add_observations(call))
            for nodes in (self._running, self._active, self._called):
                nodes.add(node)

    def _call(self, call: Call) -> Any:
        if call.node not in self._running:
            return None
        self._called.add(call.node)
        return self._adapter.perform(self._add_observations(call))

    def _add_observations(self, call: Call) -> Call:
        """Add the node's timers, clocks and suspicions."""
        node, names = call.node, self._names
        times = [one for one in names.times if find_role(one) == node.role]
        detectors = [one for one in names.detectors if find_role(one) == node.role]
        if not (times or detectors):
            return call
        values = self._machine.decode(self._before)
        opinions = (self._read(one, node, values).items() for one in detectors)
        suspects = [name for name, is_suspected in chain(*opinions) if is_suspected]
        time = {one.short_name: self._read(one, node, values) for one in times}
        return call._replace(time=time, suspects=suspects if detectors else None)

    def _call_origin(self, before: State, step: TracedStep, own: Part) -> None:
        """Make the call that a step stands for, unless that is a delivery or a routine."""
        choices, origin = self._list_choices(own.events), step.action.origin
        values = [value for _, value, _ in step.labels]
        acting = [
            self._names.nodes[n] for n in list_acting(self._machine.system, step.action, values)
        ]
        if origin.fault in STOPPING and not origin.is_forgery:
            for node in acting:
                self._call(Call(Op.CRASH, node, choices=choices, is_optional=True))
                self._running.discard(node)
        elif origin.construct is y.Construct.RESTART:
            self._bring_up(Op.RESTART, acting[0], self._machine.decode(before), choices)
        elif origin.construct is y.Construct.LATE_QUORUM:
            arguments = list_arguments(step, self._adapter.encode)
            call = Call(Op.QUORUM, acting[0], origin.receives, arguments, choices=choices)
            self._call(call._replace(is_optional=True))
        elif not (origin.fault or origin.receives or own.is_continued):
            self._call_step(
                (acting or self._names.nodes)[-1], step, self._find_labels(own), choices
            )

    def _call_step(
        self,
        node: SpecNode,
        step: TracedStep,
        labels: dict[Probe, Event],
        choices: list[dict[str, Any]],
    ) -> None:
        """Perform an action, `on start`, or a labelled statement that does not wait."""
        name, origin = name_step(step.action), step.action.origin
        probes = (probe for probe in self._names.probes.values() if probe.label == name)
        if not name or self._is_played(node, name) or any(probe.waits for probe in probes):
            return
        if origin.construct is y.Construct.START:
            self._call(Call(Op.START, node, choices=choices, is_optional=True))
        elif origin.labels or not origin.starts or self._claims(node, name):
            op = Op.LABEL if origin.kind is y.Kind.STEP else Op.ACTION
            arguments = list_arguments(step, self._adapter.encode)
            scope = next((self._name_values(e) for p, e in labels.items() if p.label == name), {})
            self._call(Call(op, node, name, arguments, scope=scope, choices=choices))

    def _claims(self, node: SpecNode, label: str) -> bool:
        """Does the code perform this statement of a thread as a step of its own?"""
        return node in self._running and self._adapter.implements(Op.LABEL, node, label)

    def _call_part(self, part: Part) -> None:
        """Perform the labelled statements and routines that end in a part, and carry its messages."""
        choices = self._list_choices(part.events)
        for probe, event in self._find_labels(part).items():
            if probe.waits:
                node, scope = self._names.nodes[locate(event)], self._name_values(event)
                call = Call(Op.LABEL, node, probe.label, scope=scope, choices=choices)
                self._call(call._replace(is_optional=True))
        if part.interrupted:
            routine = part.interrupted.routine
            self.doubt = (
                f"`{routine.role}` takes a synchronous message in the middle of `{routine.name}`, which"
                " is one call at its end; label its statements, and let the code implement those"
            )
        for one in self._describe(part.events):
            if one["kind"] == "receive":
                node = self._names.node_by_name[one["to"]]
                if not self._is_played(node, one["name"]):
                    fields, sender = one["fields"], one["from"]
                    self._call(Call(Op.DELIVER, node, one["name"], fields, sender, choices=choices))
            elif one["kind"] == "duplicate":
                self._adapter.duplicate(_make_effect(one))
        for activation in part.ended:
            self._call_routine(activation)

    def _call_routine(self, activation: Activation) -> None:
        """Perform a routine that has ended in the spec, and compare how the two end."""
        routine, end = activation.routine, activation.end
        assert end is not None
        node, choices = self._names.nodes[activation.node], self._list_choices(activation.events)
        described = self._describe(activation.events)
        receipts = [_make_effect(one) for one in described if one["kind"] == "receive"]
        call = Call(_find_op(routine), node, routine.name, self._name_values(activation.begin))
        if routine.is_handler:
            first = receipts.pop(0)
            call = call._replace(arguments=first.fields, sender=first.node)
        received = [one for one in receipts if not self._is_played(node, one.name)]
        call = call._replace(choices=choices, received=received, timeouts=activation.timeouts)
        self.tested.add(routine)
        if self._names.probes[end.text].kind == THROW:
            self._call_throwing(call)
        elif results := list(self._name_values(end).values()):
            found, show = self._call(call._replace(returns=end.types[1])), self._adapter.show
            if found != results[0]:
                wanted = f"`{routine.name}` returns {show(results[0])}"
                raise Mismatch(f"spec: {wanted}\ncode: it returns {show(found)}")
            self._count("results", node)
        else:
            self._call(call)

    def _call_throwing(self, call: Call) -> None:
        """Perform a routine that throws in the spec. Only a callback must fail in the code too."""
        try:
            self._call(call)
        except AdapterError:
            raise
        except Exception:  # noqa: BLE001 - whatever the code under test raises
            if call.op is Op.CALLBACK:
                self._count("results", call.node)
        else:
            if call.op is Op.CALLBACK:
                raise Mismatch(f"spec: `{call.name}` throws\ncode: it returns")

    def _is_driven(self, node: SpecNode, routine: Routine) -> bool:
        adapter, name = self._adapter, routine.name
        if routine.is_callback and not (
            adapter.names_step(node, name) or self._is_played(node, name)
        ):
            return False  # the code's own version of the component calls it
        return adapter.implements(_find_op(routine), node, name) and not any(
            self._claims(node, label) for label in routine.labels
        )

    def _is_played(self, node: SpecNode, name: str) -> bool:
        """Is it a member of a component none of whose messages and actions the code implements?"""
        instance = self._names.find_instance(name)
        if not instance or node not in self._running:
            return False
        return not any(
            self._adapter.implements(op, node, step)
            for op, steps in ((Op.DELIVER, self._names.messages), (Op.ACTION, self._names.actions))
            for step in steps
            if step.startswith(f"{instance}.")
        )

    # ------------------------------------------------------------ the events of the spec

    def _split_by_node(self, events: Sequence[Event]) -> dict[SpecNode, list[Event]]:
        """Return the events of each node's `start` blocks."""
        parts: dict[SpecNode, list[Event]] = defaultdict(list)
        node = self._names.nodes[-1]
        for event in events:
            if event.kind == STARTS:
                node = self._names.nodes[locate(event)]
            parts[node].append(event)
        return parts

    def _find_labels(self, part: Part) -> dict[Probe, Event]:
        """Return the labelled statements that end in a part."""
        passed = ((self._names.probes.get(event.text), event) for event in part.events)
        return {probe: event for probe, event in passed if probe and probe.label}

    def _list_choices(self, events: Sequence[Event]) -> list[dict[str, Any]]:
        return list_choices(events, self._adapter.encode)

    def _name_values(self, event: Event) -> dict[str, Any]:
        """Return the values that the event of a probe carries."""
        values = map(self._adapter.encode, event.types[1:], event.values[1:])
        return dict(zip(self._names.probes[event.text].names, values, strict=True))

    def _describe(self, events: Sequence[Event]) -> Iterator[dict[str, Any]]:
        real = [event for event in events if event.text not in self._names.probes]
        return describe_events(real, self._machine.system, self._adapter.encode)

    def _list_effects(self, events: Sequence[Event]) -> list[Effect]:
        """Return what the spec does at the nodes that have code."""
        effects = (
            _make_effect(one)
            for one in self._describe(events)
            if one["kind"] in ("send", EMIT) and one["name"] not in self._names.ignore
        )
        return [
            one
            for one in effects
            if (node := self._names.node_by_name[one.node]) in self._active
            and not (one.to and self._is_played(node, one.name))
        ]

    # ------------------------------------------------------------ comparison

    def _compare(self, events: Sequence[Event], state: State) -> None:
        self._compare_effects(self._adapter.take_effects(), self._list_effects(events))
        busy = {self._names.nodes[activation.node] for activation in self.tracker.running}
        values: dict[str, t.Value] = {}
        for reading in self._adapter.read_state(busy):
            values = values or self._machine.decode(state)
            self._compare_variable(reading, values)

    def _compare_effects(self, actual: list[Effect], expected: list[Effect]) -> None:
        left = list(actual)
        for effect in expected:
            channel = self._find_channel(effect)
            same = [one for one in left if self._find_channel(one) == channel]
            if effect in same[: None if channel[-1] is NetworkKind.UNORDERED else 1]:
                left.remove(effect)
        if left or len(actual) != len(expected):
            for effect in expected:
                if self._names.node_by_name[effect.node] not in self._called:
                    self.doubt = (
                        f"`{effect.node}` produces `{effect.name}` in a step that does not call"
                        " the code; label the statement"
                    )
            spec, code = map(self._show_effects, (expected, actual))
            raise Mismatch(f"spec: {spec}\ncode: {code}")
        for effect in actual:
            self._count(
                "messages" if effect.to else "events", self._names.node_by_name[effect.node]
            )

    def _find_channel(self, effect: Effect) -> tuple[str, str, NetworkKind | None]:
        """Return what the effects have in common whose order is compared, unless they are unordered."""
        return effect.node, effect.to, self._names.networks.get(effect.name) if effect.to else None

    def _show_effects(self, effects: list[Effect]) -> str:
        """List the messages before the events, since their order among each other is not compared."""
        ordered = sorted(effects, key=lambda one: not one.to)
        return "; ".join(map(self._show_effect, ordered)) or "nothing"

    def _show_effect(self, effect: Effect) -> str:
        show = self._adapter.show
        fields = ", ".join(f"{name}={show(value)}" for name, value in effect.fields.items())
        if effect.to:
            return f"{effect.node} sends {effect.name}({fields}) to {effect.to}"
        return f"{effect.node} emits {effect.name}({fields})"

    def _compare_variable(self, reading: Reading, values: dict[str, t.Value]) -> None:
        node, variable, found = reading
        wanted, of = self._read(variable, node, values), find_type(variable)
        if isinstance(of, t.Map) and not t.is_partial(of) and isinstance(found, dict):
            found = self._read(variable, node, self._initial) | found
        if isinstance(of, t.Bag) and isinstance(found, tuple):
            wanted, found = sorted(wanted, key=repr), sorted(found, key=repr)
        if found != wanted:
            name, show = f"{node.name}.{variable.short_name}", self._adapter.show
            raise Mismatch(f"spec: {name} is {show(wanted)}\ncode: {name} is {show(found)}")
        self._count("variables", node)

    def _count(self, what: str, node: SpecNode) -> None:
        self.compared[what] += 1
        self.tested.add(node.role)

    def _read(self, variable: y.Variable, node: SpecNode, values: dict[str, t.Value]) -> Any:
        value = values[variable.name]
        if variable.owner:
            value = value[self._names.nodes.index(node) - variable.owner.first]
        return self._adapter.encode(find_type(variable), value)


def _make_effect(description: dict[str, Any]) -> Effect:
    node = description.get("node") or description["from"]
    return Effect(node, description.get("to", ""), description["name"], description["fields"])


def _find_op(routine: Routine) -> Op:
    return Op.CALLBACK if routine.is_callback else Op.DELIVER if routine.is_handler else Op.ACTION
