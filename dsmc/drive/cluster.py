"""Turns the steps of a run into calls of an adapter, and compares what the code does with the spec.

Most steps are one call. A routine takes several steps of the spec, so its code is called when it ends
(`activations.py`). If something must happen in its middle, the code first *catches up*: it runs to the
operation in which the spec's routine waits, and is resumed later.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from dsmc.backends.python.events import Emitted, Event, TypedValue
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.drive.activations import (
    NOTHING_DRIVEN,
    Activation,
    ActivationTracker,
    DrivenRoutines,
    Part,
    is_crash,
)
from dsmc.drive.adapter import (
    OPERATIONS,
    Adapter,
    AdapterError,
    CallKind,
    NodeCall,
    NodeOutput,
    Reading,
    SpecNode,
    Stage,
)
from dsmc.drive.division import Division, find_op
from dsmc.drive.mismatches import Mismatch, OperationMismatch
from dsmc.drive.operations import OperationScript, Transcript, read_operations, render_arguments
from dsmc.drive.probes import RETURN, THROW, Probe, Routine
from dsmc.drive.steps import (
    describe_events,
    list_arguments,
    list_choices,
    list_step_nodes,
    locate,
    make_effect,
    split_start,
)
from dsmc.drive.vocabulary import Vocabulary, find_role, find_type, name_step
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.protocol import NetworkKind
from dsmc.ir.stmt import EMIT

_ADVICE = f'let the code ask for `"{OPERATIONS}"` to be compared (`dsmc manual services`)'


class Cluster:
    """The nodes of one run. Its methods raise `Mismatch`, `AdapterError`, or what the code raises."""

    def __init__(
        self,
        machine: PythonMachine,
        names: Vocabulary,
        adapter: Adapter,
        driven: DrivenRoutines = NOTHING_DRIVEN,
    ) -> None:
        self._machine = machine
        self._names = names
        self._adapter = adapter
        self._compares_operations = OPERATIONS in adapter.compares
        self._played = driven.played
        self.tracker = ActivationTracker(machine, names.probes, driven)
        #: The nodes that have code and are up.
        self._running: set[SpecNode] = set()
        self._division = Division(names, adapter, self._running)

        #: Those that were up at some point of the current step. What a Byzantine node sends is not compared.
        self._active: set[SpecNode] = set()
        #: Those that have been called in the current step.
        self._called: set[SpecNode] = set()
        #: Those whose last call only caught up with earlier steps. Their variables are not compared.
        self._behind: set[SpecNode] = set()
        #: The events of earlier steps that the code has performed in the current one.
        self._earlier: list[Event] = []
        #: The stages of the routines in the current step, each with its events in the spec.
        self._stages: list[tuple[Stage, Sequence[Event]]] = []
        self._initial_values: dict[str, t.Value] = {}
        #: The state before the current step.
        self._before: State | None = None

        #: How many `messages`, `events`, `variables`, `results`, `operations` and `refusals` have agreed.
        self.compared: Counter[str] = Counter()
        #: The roles for which something has agreed, and the routines that have been called. Also the
        #: roles with each instance whose operations have agreed, and with each step that they have refused.
        self.tested: set[str | Routine | tuple[str, str]] = set()
        #: Why correct code could differ from the spec in this run, if it could.
        self.doubt = ""

    def start(self, state: State) -> None:
        """Create the nodes, and perform the `start` blocks of the spec."""
        self._create_nodes(state)
        events = self._machine.starts[state]
        events_by_node = split_start(events, self._names.nodes)
        nodes_with_effects = {effect.node for effect in self._list_effects(events)}
        # An `on start` is a step of its own, which calls the code later.
        roles_with_hook = {
            action.origin.role
            for action in self._machine.system.actions
            if action.origin.construct is y.Construct.START
        }

        for node in self._names.nodes:
            call = self._add_events(
                NodeCall(CallKind.START, node, is_optional=True), events_by_node[node]
            )
            is_named = self._adapter.names_step(node, CallKind.START.value)
            is_requested = is_named and node.role not in roles_with_hook
            has_operations = call.script and call.outcomes
            if node.name in nodes_with_effects or is_requested or has_operations:
                self._call_if_running(call)
        self._compare(events, state)

    def select_driven(self) -> DrivenRoutines:
        """Create the nodes, and ask the code what it performs."""
        initial_states = self._machine.initial()[0]
        if initial_states:
            with suppress(Mismatch):  # the first run reports it
                self._create_nodes(initial_states[0])
        return self._division.select_driven()

    def perform(self, before: State, step: TracedStep) -> None:
        """Perform a step, and compare its effects and the resulting state."""
        parts = self.tracker.split(before, step)
        due_events: list[Event] = []
        for part in parts:
            due_events += part.events
            for activation in part.ended:
                due_events += activation.events[activation.performed :]

        own_part = parts[0]
        self._begin_step(before, due_events)
        self._catch_up_crashed(own_part.crashed)
        self._keep_order(parts, step.target)
        self._call_origin(before, step, own_part)
        for part in parts:
            self._call_part(part)
        self._compare(due_events, step.target)

    def catch_up(
        self, state: State, node: SpecNode | None = None, *, is_final: bool = False
    ) -> None:
        """Between steps, run the code of waiting routines as far as the spec has got, and compare it.

        With a `node`, do so only for the routines that must precede its next call.
        """
        self._begin_step(state)
        for activation in self.tracker.running:
            if node is None or self._must_precede(activation, node):
                self._call_until_paused(activation, is_final=is_final)
        if self._called:
            self._compare((), state)

    def offer(self, state: State, call: NodeCall) -> None:
        """Make a call that the spec refuses in a state. The code may fail, but must have no effect."""
        self._begin_step(state)
        self._call_catching(self._add_events(call._replace(is_refused=True), ()))
        self._compare((), state)
        self._count("refusals", call.node, call.name)

    def list_idle(self) -> set[SpecNode]:
        """Return the nodes whose code can take a call."""
        return self._running - {self._get_node(activation) for activation in self.tracker.busy}

    # ------------------------------------------------------------ calls

    def _begin_step(self, before: State, events: Sequence[Event] = ()) -> None:
        """Forget the last step, and give the adapter the choices among the events of the next."""
        self._before = before
        self._active = set(self._running)
        self._called = set()
        self._behind = set()
        self._earlier = []
        self._stages = []
        self._adapter.begin_step(self._list_choices(events))

    def _create_nodes(self, state: State) -> None:
        self._initial_values = self._machine.decode(state)
        self._adapter.begin_run()
        self._begin_step(state, self._machine.starts[state])
        for node in self._names.nodes:
            self._bring_up(CallKind.CREATE, node, self._initial_values)

    def _bring_up(
        self, op: CallKind, node: SpecNode, values: dict[str, t.Value], events: Sequence[Event] = ()
    ) -> None:
        """Create or restart a node, if it has code."""
        if node.role not in self._names.roles:
            return
        variables = {
            name: self._read_variable(variable, node, values)
            for name, variable in self._names.list_variables(node.role).items()
        }
        call = NodeCall(op, node, variables=variables, is_optional=True)
        self._call(self._add_events(call, events))
        self._running.add(node)
        self._active.add(node)

    def _call_if_running(self, call: NodeCall) -> None:
        if call.node in self._running:
            self._catch_up_before(call.node)
            self._call(call)

    def _call(self, call: NodeCall) -> Any:
        """Run the code, require all operations of the call's script, and return the result."""
        self._called.add(call.node)
        self._behind.discard(call.node)
        result = self._adapter.perform(self._add_observations(call, self._before))
        self._finish_script(call)
        return result

    def _call_catching(self, call: NodeCall) -> bool:
        """Make a call in which the code may fail, and return whether it does."""
        try:
            self._call(call)
        except (AdapterError, OperationMismatch):
            raise
        except Exception:  # noqa: BLE001 - whatever the code under test raises
            self._finish_script(call)
            return True
        return False

    def _finish_script(self, call: NodeCall) -> None:
        if call.script:
            for instance in call.script.finish():
                self._count("operations", call.node, instance)

    def _add_events(self, call: NodeCall, events: Sequence[Event]) -> NodeCall:
        """Return the call with the choices in some events, and the operations that its node completes."""
        ordinal = self._names.nodes.index(call.node)
        probed = [event for event in events if event.text in self._names.probes]
        at_node = [event for event in probed if locate(event) == ordinal]
        transcript = self._read_operations(call.node, at_node)
        complete = [operation for operation in transcript.operations if operation.outcome]
        call = call._replace(choices=self._list_choices(events))
        return self._add_script(call, transcript._replace(operations=complete))

    def _add_script(
        self, call: NodeCall, transcript: Transcript, made: int = 0, acknowledgement: str = ""
    ) -> NodeCall:
        """Return the call with the outcomes of its operations, and with a script to compare them."""
        subject = f"`{call.name or call.op.value}` at {call.node.name}"
        script = OperationScript(
            subject, transcript, self._adapter.show, self._names.rollbacks, made, acknowledgement
        )
        call = call._replace(outcomes=script.list_outcomes())
        return call._replace(script=script) if self._compares_operations else call

    def _read_operations(self, node: SpecNode, events: Iterable[Event]) -> Transcript:
        played = {instance for role, instance in self._played if role == node.role}
        return read_operations(events, self._names.probes, self._adapter.encode, played)

    def _add_observations(self, call: NodeCall, state: State) -> NodeCall:
        """Return the call with the timers, clocks and suspicions that its node has in a state."""
        node = call.node
        timers = [timer for timer in self._names.times if find_role(timer) == node.role]
        detectors = [
            detector for detector in self._names.detectors if find_role(detector) == node.role
        ]
        if not (timers or detectors):
            return call

        values = self._machine.decode(state)
        time = {timer.short_name: self._read_variable(timer, node, values) for timer in timers}
        suspects: list[str] = []
        for detector in detectors:
            opinions = self._read_variable(detector, node, values)
            suspects += [name for name, is_suspected in opinions.items() if is_suspected]
        return call._replace(time=time, suspects=suspects if detectors else None)

    def _call_origin(self, before: State, step: TracedStep, own: Part) -> None:
        """Make the call that a step stands for, unless that is a delivery or a routine."""
        origin = step.action.origin
        acting = [self._names.nodes[n] for n in list_step_nodes(self._machine.system, step)]
        if is_crash(step.action):
            for node in acting:
                call = NodeCall(CallKind.CRASH, node, is_optional=True)
                self._call_if_running(self._add_events(call, own.events))
                self._running.discard(node)
        elif origin.construct is y.Construct.RESTART:
            self._bring_up(CallKind.RESTART, acting[0], self._machine.decode(before), own.events)
        elif origin.construct is y.Construct.LATE_QUORUM:
            arguments = list_arguments(step, self._adapter.encode)
            call = NodeCall(
                CallKind.QUORUM, acting[0], origin.receives, arguments, is_optional=True
            )
            self._call_if_running(self._add_events(call, own.events))
        elif not (origin.fault or origin.receives or own.is_continued):
            top_level = self._names.nodes[-1]
            self._call_step(acting[0] if acting else top_level, step, own)

    def _call_step(self, node: SpecNode, step: TracedStep, own: Part) -> None:
        """Perform an action, `on start`, or a labelled statement that does not wait."""
        name = name_step(step.action)
        if not name or self._division.is_played(node, name):
            return
        if any(probe.label == name and probe.waits for probe in self._names.probes.values()):
            return  # `_call_part` performs the statement when it ends

        origin = step.action.origin
        if origin.construct is y.Construct.START:
            call = NodeCall(CallKind.START, node, is_optional=True)
        elif origin.labels or not origin.starts or self._division.claims(node, name):
            op = CallKind.LABEL if origin.kind is y.Kind.STEP else CallKind.ACTION
            arguments = list_arguments(step, self._adapter.encode)
            call = NodeCall(op, node, name, arguments, scope=self._find_scope(own, name))
        else:
            return  # the step only starts a routine
        self._call_if_running(self._add_events(call, own.events))

    def _call_part(self, part: Part) -> None:
        """Perform the labelled statements and routines that end in a part, and carry its messages."""
        for probe, event in self._find_labels(part).items():
            if probe.waits:
                node = self._names.nodes[locate(event)]
                scope = self._read_probe(event)
                call = NodeCall(CallKind.LABEL, node, probe.label, scope=scope, is_optional=True)
                self._call_if_running(self._add_events(call, part.events))

        if part.interrupted:
            routine = part.interrupted.routine
            self.doubt = (
                f"`{routine.role}` takes a synchronous message in the middle of `{routine.name}`, which"
                " is one call at its end; label its statements, and let the code implement those"
            )
        for description in self._describe(part.events):
            if description["kind"] == "receive":
                self._deliver(make_effect(description), part.events)
            elif description["kind"] == "duplicate":
                self._adapter.duplicate(make_effect(description))

        for activation in part.ended:
            self._call_routine(activation)

    def _deliver(self, message: NodeOutput, events: Sequence[Event]) -> None:
        receiver = self._names.node_by_name[message.to]
        if not self._division.is_played(receiver, message.name):
            call = NodeCall(
                CallKind.DELIVER, receiver, message.name, message.fields, sender=message.node
            )
            self._call_if_running(self._add_events(call, events))

    # ------------------------------------------------------------ routines

    def _get_node(self, activation: Activation) -> SpecNode:
        return self._names.nodes[activation.node]

    def _call_routine(self, activation: Activation) -> None:
        """Perform a routine that has ended in the spec, and compare how the two end."""
        routine = activation.routine
        call = self._build_call(activation, stop=len(activation.events))
        self._catch_up_before(call.node)
        if not self._compares_operations and any(map(activation.shares_data, self.tracker.running)):
            self.doubt = (
                f"`{routine.name}` overlaps with another handler that uses its data; {_ADVICE}"
            )

        end = activation.end
        assert isinstance(end, Emitted)
        if self._names.probes[end.text].kind == THROW:
            has_failed = self._call_catching(call)
            if routine.is_callback:  # only a callback must fail in the code too
                if not has_failed:
                    raise Mismatch(f"spec: `{call.name}` throws\ncode: it returns")
                self._count("results", call.node)
        elif end.fields:
            self._call_expecting(call, result=end.fields[0])
        else:
            self._call(call)
        self._note_stages(activation, activation.performed)

    def _call_expecting(self, call: NodeCall, result: TypedValue) -> None:
        """Make a call, and raise `Mismatch` unless it returns the spec's result."""
        expected = self._adapter.encode(result.type, result.value)
        actual = self._call(call._replace(returns=result.type))
        if actual != expected:
            show = self._adapter.show
            raise Mismatch(
                f"spec: `{call.name}` returns {show(expected)}\ncode: it returns {show(actual)}"
            )
        self._count("results", call.node)

    def _build_call(self, activation: Activation, stop: int) -> NodeCall:
        """Return the call that takes the code from where it is to the event `stop` of an activation."""
        routine = activation.routine
        node = self._get_node(activation)
        first = activation.performed
        events = activation.events[first:stop]
        self.tested.add(routine)

        receipts = self._select_effects(events, kinds=("receive",))
        if first > 0:
            call = NodeCall(CallKind.RESUME, node, routine.name)
        elif routine.is_handler:
            message = receipts.pop(0)
            call = NodeCall(
                CallKind.DELIVER, node, routine.name, message.fields, sender=message.node
            )
        else:
            call = NodeCall(
                find_op(routine), node, routine.name, self._read_probe(activation.begin)
            )

        received = [
            receipt for receipt in receipts if not self._division.is_played(node, receipt.name)
        ]
        call = call._replace(
            choices=self._list_choices(events),
            received=received,
            timeouts=activation.count_timeouts(stop),
            handler=activation,
        )

        earlier = self._read_operations(node, activation.events[:first])
        return self._add_script(
            call,
            transcript=self._read_operations(node, activation.events[:stop]),
            made=len(earlier.operations),
            acknowledgement=self._find_acknowledgement(activation),
        )

    def _find_acknowledgement(self, activation: Activation) -> str:
        """Return the `ack` with which the code may end a queue's callback that returns, or nothing."""
        end = activation.end
        if self._compares_operations and end and self._names.probes[end.text].kind == RETURN:
            return self._names.acknowledgements.get(activation.routine.name, "")
        return ""

    def _call_until_paused(self, activation: Activation, *, is_final: bool = False) -> None:
        """Take the code to the operation in which the spec's activation last began to wait."""
        if not activation.is_ahead:
            return
        call = self._build_call(activation, stop=activation.paused)
        first = activation.performed
        self._earlier += activation.events[first : activation.paused]
        activation.performed = activation.paused
        self._call(call._replace(is_final=is_final))
        self._note_stages(activation, first)
        self._behind.add(call.node)

    def _note_stages(self, activation: Activation, first: int) -> None:
        """Keep the stages of the last call, which began at the event `first` of an activation."""
        for stage in self._adapter.list_stages():
            end = stage.operation.position
            self._stages.append((stage, activation.events[first:end]))
            first = end

    def _catch_up_before(self, node: SpecNode, skipped: Activation | None = None) -> None:
        """Let the routines catch up that must precede the next call of a node."""
        if not self._compares_operations:
            return
        for activation in self.tracker.running:
            if activation is not skipped and self._must_precede(activation, node):
                self._interrupt(activation)

    def _must_precede(self, activation: Activation, node: SpecNode) -> bool:
        """Could the code of a node see what an activation has done so far?"""
        return self._get_node(activation) == node or activation.uses_globals

    def _catch_up_crashed(self, crashed: Sequence[Activation]) -> None:
        """Perform what some routines did before their node crashed."""
        for activation in crashed:
            if not self._compares_operations:
                routine = activation.routine
                self.doubt = f"`{routine.role}` crashes in `{routine.name}`; {_ADVICE}"
            self._interrupt(activation)

    def _keep_order(self, parts: Sequence[Part], after: State) -> None:
        """Let routines catch up before a step advances another one, or changes the time that they see."""
        advancing = [part.unfinished for part in parts]
        for activation in self.tracker.running:
            node = self._get_node(activation)
            if activation in advancing:
                if activation.is_ahead:
                    self._catch_up_before(node, skipped=activation)
            elif self._changes_observations(node, after):
                self._interrupt(activation)

    def _changes_observations(self, node: SpecNode, after: State) -> bool:
        """Does the current step change the timers, clocks or suspicions of a node?"""
        call = NodeCall(CallKind.RESUME, node)
        return self._add_observations(call, self._before) != self._add_observations(call, after)

    def _interrupt(self, activation: Activation) -> None:
        """Let an activation's code catch up, because something else happens in its middle."""
        if activation.is_busy:
            routine = activation.routine
            self.doubt = self.doubt or (
                f"`{routine.name}` of `{routine.role}` is interrupted after it has used a variable,"
                " where its code cannot stop"
            )
        self._call_until_paused(activation)

    # ------------------------------------------------------------ the events of the spec

    def _find_labels(self, part: Part) -> dict[Probe, Event]:
        """Return the labelled statements that end in a part."""
        passed = ((self._names.probes.get(event.text), event) for event in part.events)
        return {probe: event for probe, event in passed if probe and probe.label}

    def _find_scope(self, part: Part, label: str) -> dict[str, Any]:
        """Return the locals that the statement with a label sees, if it ends in a part."""
        for probe, event in self._find_labels(part).items():
            if probe.label == label:
                return self._read_probe(event)
        return {}

    def _list_choices(self, events: Sequence[Event]) -> list[dict[str, Any]]:
        return list_choices(events, self._adapter.encode)

    def _read_probe(self, event: Event) -> dict[str, Any]:
        """Return the values that the event of a probe carries, by name."""
        assert isinstance(event, Emitted)
        values = (self._adapter.encode(*field) for field in event.fields)
        return dict(zip(self._names.probes[event.text].names, values, strict=True))

    def _describe(self, events: Sequence[Event]) -> Iterator[dict[str, Any]]:
        real = [event for event in events if event.text not in self._names.probes]
        return describe_events(real, self._machine.system, self._adapter.encode)

    def _select_effects(self, events: Sequence[Event], kinds: Sequence[str]) -> list[NodeOutput]:
        described = self._describe(events)
        return [make_effect(event) for event in described if event["kind"] in kinds]

    def _list_effects(self, events: Sequence[Event]) -> list[NodeOutput]:
        """Return the sent messages and emitted events that the code must produce too."""
        expected = []
        for effect in self._select_effects(events, kinds=("send", EMIT)):
            node = self._names.node_by_name[effect.node]
            if effect.name in self._names.ignore or node not in self._active:
                continue
            if effect.to and self._is_simulated(node, effect.name):
                continue
            expected.append(effect)
        return expected

    def _is_simulated(self, node: SpecNode, message: str) -> bool:
        """Does the spec send a message for the code? A node that has just crashed cannot be asked."""
        is_port = (node.role, self._names.find_instance(message)) in self._played
        return is_port or self._division.is_played(node, message)

    # ------------------------------------------------------------ comparison

    def _compare(self, events: Sequence[Event], state: State) -> None:
        self._compare_effects(self._list_effects([*self._earlier, *events]))
        self._compare_order()
        self._compare_variables(state)

    def _compare_variables(self, state: State) -> None:
        """Compare the variables of the nodes whose code has got as far as the spec."""
        ahead = [activation for activation in self.tracker.running if activation.is_ahead]
        in_routines = {self._get_node(activation) for activation in (*self.tracker.busy, *ahead)}
        values: dict[str, t.Value] = {}
        for reading in self._adapter.read_state(self._behind | in_routines):
            values = values or self._machine.decode(state)  # decoding is costly, and often needless
            read = partial(self._read_variable, reading.variable, reading.node)
            compare_variable(
                reading,
                wanted=read(values),
                initial=partial(read, self._initial_values),
                show=self._adapter.show,
            )
            self._count("variables", reading.node)

    def _compare_effects(self, expected: list[NodeOutput]) -> None:
        """Raise `Mismatch` unless the code has sent and emitted the same as the spec in this step."""
        nodes = self._names.node_by_name
        try:
            actual = self._adapter.take_effects()
            compare_effects(actual, expected, self._names.networks, self._adapter.show)
        except Mismatch:
            for effect in expected:
                if nodes[effect.node] not in self._called:
                    self.doubt = (
                        f"`{effect.node}` produces `{effect.name}` in a step that does not call"
                        " the code; label the statement"
                    )
            raise
        for effect in actual:
            self._count("messages" if effect.to else "events", nodes[effect.node])

    def _compare_order(self) -> None:
        """Require each message and event between the same operations as in the spec."""
        for stage, events in self._stages:
            expected = self._list_effects(events)
            try:
                compare_effects(stage.effects, expected, self._names.networks, self._adapter.show)
            except Mismatch as error:
                raise Mismatch(f"before {stage.operation.name} has ended\n{error}") from None

    def _count(self, what: str, node: SpecNode, name: str = "") -> None:
        self.compared[what] += 1
        self.tested.update((node.role, (node.role, name)))

    def _read_variable(
        self, variable: y.Variable, node: SpecNode, values: dict[str, t.Value]
    ) -> Any:
        value = values[variable.name]
        if variable.owner:
            value = value[self._names.nodes.index(node) - variable.owner.first]
        return self._adapter.encode(find_type(variable), value)


# ---------------------------------------------------------------- comparison
# Compares the messages, events and variables of the code with those of the spec.


class _Channel(NamedTuple):
    """The way that an effect takes. The events of a node have no receiver and no network."""

    sender: str
    receiver: str
    network: NetworkKind | None


def compare_effects(
    actual: Sequence[NodeOutput],
    expected: Sequence[NodeOutput],
    networks: Mapping[str, NetworkKind],
    show: Callable[[Any], str],
) -> None:
    """Raise `Mismatch` unless the effects are the same, and in the same order where that matters."""

    def find_channel(effect: NodeOutput) -> _Channel:
        network = networks.get(effect.name) if effect.to else None
        return _Channel(effect.node, effect.to, network)

    unmatched = list(actual)
    for effect in expected:
        channel = find_channel(effect)
        candidates = [other for other in unmatched if find_channel(other) == channel]
        if channel.network is not NetworkKind.UNORDERED:
            candidates = candidates[:1]
        if effect in candidates:
            unmatched.remove(effect)

    if unmatched or len(actual) != len(expected):
        spec = _render_effects(expected, show)
        code = _render_effects(actual, show)
        raise Mismatch(f"spec: {spec}\ncode: {code}")


def compare_variable(
    reading: Reading, wanted: Any, initial: Callable[[], Any], show: Callable[[Any], str]
) -> None:
    """Raise `Mismatch` unless a variable has the wanted value. A key that a map lacks has its initial one."""
    actual = reading.value
    of = find_type(reading.variable)
    if isinstance(of, t.Map) and not t.is_partial(of) and isinstance(actual, dict):
        actual = initial() | actual
    if isinstance(of, t.Bag) and isinstance(actual, tuple):
        wanted = sorted(wanted, key=repr)
        actual = sorted(actual, key=repr)
    if actual != wanted:
        name = f"{reading.node.name}.{reading.variable.short_name}"
        raise Mismatch(f"spec: {name} is {show(wanted)}\ncode: {name} is {show(actual)}")


def _render_effects(effects: Sequence[NodeOutput], show: Callable[[Any], str]) -> str:
    """List the messages before the events, since their order among each other is not compared."""
    messages = [effect for effect in effects if effect.to]
    events = [effect for effect in effects if not effect.to]
    return "; ".join(_render_effect(effect, show) for effect in messages + events) or "nothing"


def _render_effect(effect: NodeOutput, show: Callable[[Any], str]) -> str:
    content = f"{effect.name}({render_arguments(effect.fields, show)})"
    if effect.to:
        return f"{effect.node} sends {content} to {effect.to}"
    return f"{effect.node} emits {content}"
