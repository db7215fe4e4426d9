"""Why a node cannot emit its next line at the end of a run.

Each action that contains the `emit` is executed although its conditions are false, with messages that
were never sent if need be. The executions that come closest to the line say what is in the way.
"""

from __future__ import annotations

import functools
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice, product
from typing import Any, NamedTuple

from dsmc.analyses.explorer.guards import explain_conjunct
from dsmc.backends.limits import MAX_ROUNDS
from dsmc.backends.python.events import Envelope, MessageEvent
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.worlds import make_world
from dsmc.base.limits import poll
from dsmc.frontend.lower.network.fifo import QUEUES
from dsmc.frontend.syntax.spans import join_lines
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate, members
from dsmc.ir.execute import Ends, Interpreter, update_variable
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.names import MESSAGE
from dsmc.ir.ops import RangeError
from dsmc.ir.show import show, show_message
from dsmc.ir.system import Action, Origin, Param, Purpose, System
from dsmc.ir.types import Value
from dsmc.log.nodes import address_message
from dsmc.log.reading import Entry
from dsmc.log.replay import Replay
from dsmc.log.timeline import collect_field_types
from dsmc.traces.explanation.why import Why
from dsmc.traces.wording.conditions import describe_inline
from dsmc.traces.wording.titles import place

#: How many executions of an action, and values of a type, are tried; how many actions are reported.
_MOST_EXECUTIONS = 3000
_MOST_VALUES = 8
_MOST_ACTIONS = 3

#: What each kind of obstacle adds to the distance between an execution and the line.
_UNDELIVERABLE = 1
NO_MESSAGE = 2
_FALSE_CONDITION = 3
_OTHER_EVENT = 4
_OTHER_VALUE = 20


class _Execution(NamedTuple):
    """An execution that notes obstacles instead of blocking. It has `emitted` that many of the lines."""

    state: dict[str, Value]
    names: dict[str, Value]
    origin: Origin
    title: str
    obstacles: tuple[str, ...] = ()
    distance: int = 0
    emitted: int = 0

    def add_obstacle(self, distance: int, *obstacles: str) -> _Execution:
        return self._replace(
            obstacles=self.obstacles + obstacles, distance=self.distance + distance
        )


def show_event(system: System, event: str, values: Sequence[Value | None]) -> str:
    """Return an event as the spec would write it. A field that the log leaves open is `_`."""
    fields = zip(collect_field_types(system)[event], values, strict=True)
    shown = ["_" if value is None else show(field, value) for field, value in fields]
    return f"{event}({', '.join(shown)})" if shown else event


class Explainer(Interpreter[_Execution]):
    """Explains lines at the end of one run. `relaxed` is the system with unordered channels."""

    def __init__(self, machine: PythonMachine, relaxed: System, run: Replay) -> None:
        super().__init__(MAX_ROUNDS)
        self._system = relaxed
        self._nodes = t.NodeId(relaxed.roles)

        last_state = machine.decode(run.states[-1])
        self._state = {variable.name: t.default(variable.type) for variable in relaxed.variables}
        for name, value in last_state.items():
            if name not in relaxed.channels:
                self._state[name] = value

        events = list(machine.starts[run.states[0]])
        for step in run.steps:
            events += machine.decode_step(step).events
        traffic = MessageEvent.among(events)
        self._sent = Counter(e.envelope for e in traffic if e.kind in ("send", "duplicate"))
        self._taken = Counter(e.envelope for e in traffic if e.kind in ("receive", "lose", "drop"))
        self._kinds = traffic[0].message_type.kinds if traffic else ()
        self._queues = _show_queues(machine.system, last_state)
        self._lines: Sequence[Entry] = ()

    def explain(self, lines: Sequence[Entry]) -> tuple[int, list[str]]:
        """Return how far the spec is from emitting these lines of one node in one step, and why."""
        self._lines = lines
        executions = sorted(self._list_closest(), key=lambda execution: execution.distance)
        if not executions:
            role, _ = t.node_role(self._nodes, lines[-1].node)
            return _OTHER_VALUE, [f"no step of {role.name} can emit `{lines[-1].event}` here"]

        least_distance = executions[0].distance
        reasons = []
        for execution in executions[:_MOST_ACTIONS]:
            if execution.distance < least_distance + _OTHER_VALUE:
                where = place(execution.origin.span, self._system.file)
                obstacles = execution.obstacles or (
                    "it is possible here, but then other lines are not",
                )
                reasons.append(f"{execution.title} ({where}):")
                reasons += (f"  {text}" for text in dict.fromkeys(obstacles))
        return least_distance, reasons

    def _list_closest(self) -> Iterator[_Execution]:
        """Yield, for each action that can emit the lines, the execution with the least distance."""
        for action in self._system.actions:
            is_faulty_variant = action.origin.is_interrupted or action.origin.fault == BYZANTINE
            if is_faulty_variant or not self._can_emit(action.body):
                continue
            attempts = islice(self._force(action), _MOST_EXECUTIONS)
            complete = [attempt for attempt in attempts if attempt.emitted == len(self._lines)]
            if complete:
                yield min(complete, key=lambda attempt: attempt.distance)

    def _can_emit(self, block: s.Block) -> bool:
        return any(s.is_emit(st) and st.text == self._lines[-1].event for st in s.walk(block))

    def _force(self, action: Action) -> Iterator[_Execution]:
        """Yield the executions of an action for all arguments, whether or not its guards hold."""
        start = _Execution(self._state, {}, action.origin, f"`{action.origin.title}`")
        definitions = tuple(s.Let(name, value) for name, value in action.names)
        filters = tuple(s.Require(param.where) for param in action.params)
        code = (*filters, s.Require(action.guard), *action.body)

        # Only synchronous handlers emit for another node than the acting one.
        emitters = [statement.args[0] for statement in s.walk(action.body) if s.is_emit(statement)]
        emits_for_others = any(getattr(node, "name", "") != action.origin.node for node in emitters)
        for arguments in self._list_arguments(action.params, {}):
            # A loop may be long, or endless where the guard is false.
            with suppress(RangeError, RecursionError):
                for execution in self.run(definitions, start._replace(names=arguments)):
                    if emits_for_others or self._is_taken_by_emitter(action, execution.names):
                        yield from self.run(code, execution)

    def _is_taken_by_emitter(self, action: Action, names: dict[str, Value]) -> bool:
        role, index = t.node_role(self._nodes, self._lines[-1].node)
        return (action.origin.role, names.get(action.origin.node)) == (role.name, index)

    def _list_arguments(
        self, params: Sequence[Param], names: dict[str, Value]
    ) -> Iterator[dict[str, Value]]:
        """Yield `names` extended by each combination of values for the parameters."""
        if not params:
            yield names
            return
        param, *rest = params
        with suppress(RangeError):
            if param.name == MESSAGE and isinstance(param.type, t.Record):
                values: Iterable[Value] = chain(
                    self._guess_messages(param.type), self._list_sent_messages(param.type)
                )
            else:
                domain = evaluate(param.domain, make_world(self._system, self._state), names)
                values = members(param.domain.type, domain)
            for value in values:
                yield from self._list_arguments(rest, {**names, param.name: value})

    def _guess_messages(self, record: t.Record) -> Iterator[Value]:
        """Yield messages that are made of the values in the lines, and of a few others."""
        field_types = collect_field_types(self._system)
        logged = []
        for line in self._lines:
            for source, value in zip(field_types[line.event], line.values, strict=True):
                if value is not None:
                    logged.append((source, value))

        candidates_by_field = []
        for _, field in record.fields:
            candidates = [value for source, value in logged if _fits(value, source, field)]
            candidates += islice(t.values(field), _MOST_VALUES)
            candidates_by_field.append(dict.fromkeys(candidates))
        for values in islice(product(*candidates_by_field), _MOST_EXECUTIONS // 4):
            yield (0, *values)  # a record has only case 0

    def _list_sent_messages(self, record: t.Record) -> Iterator[Value]:
        """Yield the messages of a type that the run sent to the node of the lines, the latest first."""
        channels = Purpose.CHANNEL.select(self._system.variables).values()
        kinds = [channel.subject for channel in channels if record in t.parts(channel.type)]
        for sender, receiver, (case, *payload) in reversed(self._sent):
            if receiver == self._lines[-1].node and self._kinds[case].name in kinds:
                yield address_message(record, self._nodes, sender, receiver, payload)

    def _evaluate(self, e: x.Expr, at: _Execution) -> Value:
        return evaluate(e, make_world(self._system, at.state), at.names)

    def execute(self, statement: s.Statement, at: _Execution) -> Ends[_Execution]:
        """A range error ends only its own path. Nothing matters after the last line."""
        poll()
        with suppress(RangeError):
            if at.emitted == len(self._lines):
                yield at, None
            elif isinstance(statement, s.Mark):
                yield self._execute_mark(statement, at), None
            else:
                yield from super().execute(statement, at)

    def assign(self, statement: s.Assign, at: _Execution) -> _Execution:
        """Perform an assignment, unless it changes a channel."""
        name = statement.place.base.name
        value_of = functools.partial(self._evaluate, at=at)
        if name in self._system.channels:
            return at
        new = update_variable(statement.place, at.state[name], value_of(statement.value), value_of)
        return at._replace(state={**at.state, name: new})

    def bind(self, name: str, value: x.Expr, at: _Execution) -> _Execution:
        """See `Interpreter`."""
        return at._replace(names={**at.names, name: self._evaluate(value, at)})

    def list_elements(self, statement: s.Pick | s.For, at: _Execution) -> list[Value]:
        """See `Interpreter`."""
        return list(members(statement.domain.type, self._evaluate(statement.domain, at)))

    def branch(
        self, statement: s.If | s.While, at: _Execution
    ) -> Iterator[tuple[bool, _Execution]]:
        """Yield the branch that is taken. Force the other one too, if it may change what is emitted."""
        condition = statement.condition
        if isinstance(statement, s.While):
            goes_on = statement.body and at.emitted < len(self._lines)
            with suppress(RangeError):
                yield bool(goes_on and self._evaluate(condition, at)), at
            return
        holds = bool(self._evaluate(condition, at))
        yield holds, at
        taken = statement.then if holds else statement.orelse
        other = statement.orelse if holds else statement.then
        emits_or_jumps = any(s.is_emit(st) or isinstance(st, s.Leave) for st in s.walk(taken))
        if self._can_emit(other) or emits_or_jumps:
            if holds:
                yield False, self._object_to_true(condition, at)
            else:
                yield True, self.require(condition, at)

    def require(self, condition: x.Expr, at: _Execution) -> _Execution:
        """Note each false conjunct as an obstacle, and go on."""
        world = make_world(self._system, at.state)
        for conjunct in x.conjuncts(condition):
            explanation = explain_conjunct(self._system, at.origin, conjunct, world, at.names)
            if not explanation or explanation["value"]:
                continue
            text = explanation["text"]
            if text == join_lines(conjunct.span):  # it quotes the spec
                text = f"`{text}` is false"
            reasons = "; ".join(reason.strip() for reason in explanation["why"])
            at = at.add_obstacle(
                _FALSE_CONDITION, ": ".join(part for part in (text, reasons) if part)
            )
        return at

    def _object_to_true(self, condition: x.Expr, at: _Execution) -> _Execution:
        why = Why(make_world(self._system, at.state)).explain(condition, at.names, wanted=True)
        return at.add_obstacle(_FALSE_CONDITION, describe_inline(why) or "another branch is taken")

    def _execute_mark(self, mark: s.Mark, at: _Execution) -> _Execution:
        """Check an event of the lines' node, or the receipt that triggers a handler."""
        value_of = functools.partial(self._evaluate, at=at)
        match mark:
            case s.Mark(s.EMIT, (node, *args), event):
                assert isinstance(node.type, t.Role)
                if node.type.first + value_of(node) == self._lines[-1].node:
                    return self._emit(event, list(map(value_of, args)), at)
            case s.Mark("receive", (sender, receiver, message)):
                is_first_receipt = at.title == f"`{at.origin.title}`"  # a receipt changes the title
                if MESSAGE in at.names and is_first_receipt:
                    envelope = Envelope(value_of(sender), value_of(receiver), value_of(message))
                    return self._receive(message.type, envelope, at)
        return at

    def _emit(self, event: str, values: Sequence[Value], at: _Execution) -> _Execution:
        """Compare an event with the next line, and note any difference as an obstacle."""
        line = self._lines[at.emitted]
        shown = show_event(self._system, event, values)
        if event != line.event:
            return at.add_obstacle(_OTHER_EVENT, f"it emits {shown} first")

        at = at._replace(emitted=at.emitted + 1)
        pairs = zip(line.values, values, strict=True)
        wrong_fields = sum(logged is not None and logged != value for logged, value in pairs)
        if wrong_fields:
            return at.add_obstacle(_OTHER_VALUE * wrong_fields, f"it would emit {shown}")
        return at

    def _receive(self, message_type: t.Type, envelope: Envelope, at: _Execution) -> _Execution:
        """Name the execution after a message, and note an obstacle if that cannot be delivered now."""
        sender, receiver, message = envelope
        shown = show_message(message_type, message)
        at = at._replace(title=f"`on {shown}` from {show(self._nodes, sender)}")

        sent = self._sent[envelope]
        if not sent:
            return at.add_obstacle(NO_MESSAGE, "that message has not been sent")
        if self._taken[envelope] >= sent:
            times = "once" if sent == 1 else f"{sent} times"
            return at.add_obstacle(
                _UNDELIVERABLE, f"that message was sent {times} and is no longer in flight"
            )
        queue = self._queues.get((sender, receiver), [])
        if shown in queue and shown != queue[0]:
            return at.add_obstacle(
                _UNDELIVERABLE, f"that message is behind {queue[0]} in its queue"
            )
        return at


def _show_queues(system: System, state: dict[str, Any]) -> dict[tuple[Value, ...], list[str]]:
    """Return the messages in each FIFO queue, by sender and receiver."""
    if QUEUES not in state:
        return {}
    table_type: Any = system.variable(QUEUES).type  # map<Node, map<Node, seq<Message>>>
    message_type = table_type.value.value.of
    return {
        (sender, receiver): [show_message(message_type, message) for message in queue]
        for sender, row in enumerate(state[QUEUES])
        for receiver, queue in enumerate(row)
    }


def _fits(value: Value, source: t.Type, target: t.Type) -> bool:
    if isinstance(source, t.Int) and isinstance(target, t.Int):
        return bool(target.low <= value <= target.high)
    return source == target
