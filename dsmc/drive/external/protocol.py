"""The adapter for a program: each call is one JSON request, with one JSON answer."""

from __future__ import annotations

import json
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Container, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.escaping import show_controls
from dsmc.base.source import NOWHERE
from dsmc.drive.adapter import (
    GUARDS,
    OPERATIONS,
    AdapterError,
    CallKind,
    NodeCall,
    NodeOutput,
    Reading,
    SpecNode,
    Stage,
)
from dsmc.drive.external import values
from dsmc.drive.external.process import Process, ProgramError
from dsmc.drive.external.stops import SplitCall, shows_progress
from dsmc.drive.external.values import BadValue, expect, expect_keys, expect_name, quote
from dsmc.drive.mismatches import CodeFailure
from dsmc.drive.operations import Operation, OperationOutcome, OperationScript, render_arguments
from dsmc.drive.vocabulary import TOP_LEVEL, Vocabulary, find_type
from dsmc.ir import types as t

VERSION = 1
_ANSWER_KEYS = ("id", "sent", "events", "state", "disk", "error")
_HELLO_KEYS = ("id", "protocol", "implements", "compare", "unguarded", "can_stop", "error")
#: Python takes quadratic time to read a number.
_MOST_DIGITS = 4000
_LOG_HELP = "standard output is for answers only; write logs to standard error"
RESUME_HELP = (
    "a request lacked the outcome of an operation, so the handler had to wait for `resume`;"
    " see `dsmc manual services overlapping-handlers-and-crashes`"
)


class Timeouts(NamedTuple):
    """The seconds that a program has for its first answer, and for each later one."""

    start: float
    step: float


class ProgramAdapter:
    """An `Adapter` that speaks the protocol of docs/drive.md. Its methods raise `ProgramError`."""

    def __init__(self, names: Vocabulary, command: Sequence[str], timeouts: Timeouts) -> None:
        self._names = names
        self._command = command
        self._timeouts = timeouts
        self.process = Process(command)
        self._hello: dict[str, Any] = {}
        self._variables = {role: names.list_variables(role) for role in names.roles}
        self.calls = 0
        #: The latest request, for error messages.
        self.request: dict[str, Any] = {}
        #: The labels, and the messages and actions of components, that the program has claimed.
        self._claimed: set[str] = set()
        self.compares: Collection[str] = set()
        self.unguarded: Collection[str] = set()
        #: Whether a handler can stop in an operation; None until the program has said or shown it.
        self.can_stop: bool | None = None
        self._has_stopped_in_run = False
        #: The calls that the current trial has split, if there is one.
        self._trial: list[SplitCall] | None = None
        #: The `id` of the request with which each handler of this run began.
        self._handlers: dict[Hashable, int] = {}
        self._disks: dict[SpecNode, Any] = {}
        self._payloads = Payloads()
        #: What the answers in the current step have reported.
        self._effects: list[NodeOutput] = []
        self._readings: dict[SpecNode, list[Reading]] = {}

    @property
    def is_stop_in_doubt(self) -> bool:
        """Whether this run has withheld an outcome from a program that may be unable to wait for it."""
        return self._has_stopped_in_run and not self.can_stop

    def greet(self, spec: str, constants: Mapping[str, Any]) -> None:
        """Describe the model to the program, and agree on the version of the protocol."""
        roles = dict.fromkeys(node.role for node in self._names.nodes if node.role != TOP_LEVEL)
        self._hello = {
            "op": "hello",
            "protocol": VERSION,
            "spec": spec,
            "roles": list(self._names.roles),
            "nodes": {role: self._names.list_nodes(role) for role in roles},
            "constants": constants,
        }
        with self._ask(self._hello, self._timeouts.start) as answer:
            if answer.get("error"):
                raise BadValue(f"the program refuses the test: {quote(answer['error'])}")
            if expect(answer.get("protocol"), int, "protocol") != VERSION:
                given = quote(answer["protocol"])
                raise BadValue(f"it has protocol {given}, and this dsmc speaks only {VERSION}")
            expect_keys(answer, _HELLO_KEYS, "")
            self._claimed = self._read_steps(answer, "implements")
            self.unguarded = self._read_steps(answer, "unguarded")
            self.compares = {
                expect_name(name, (OPERATIONS, GUARDS), path)
                for path, name in _list_items(answer, "compare")
            }
            if answer.get("can_stop") is not None:
                self.can_stop = expect(answer["can_stop"], bool, "can_stop")
        self.process.note_descendants()

    def restart(self) -> None:
        """Start the program again after a `ProgramError`, and repeat the greeting."""
        self.close()
        self.process = Process(self._command)
        self.request = {}
        self.process.open()
        self._exchange(self._hello, self._timeouts.start)
        self.process.note_descendants()

    def close(self) -> None:
        """End the program."""
        self.process.close()

    def abort(self, error: ProgramError, place: str) -> Diagnostic:
        """End the program, and describe its error with the last request and its standard error."""
        self.close()
        lines = [f"{place}, {error}" if place else str(error)]
        if self.request:
            lines.append(f"  request: {values.shorten(json.dumps(self.request))}")
        if error.output:
            output = error.output.decode(errors="backslashreplace").rstrip("\r\n")
            lines.append(f"  output:  {values.shorten(output)}")
        if errors := self.process.list_error_lines():
            lines.append("  its standard error ends with:")
            lines += (f"  | {values.shorten(line)}" for line in errors)
        text = "\n".join(show_controls(line.replace("\n", " ")) for line in lines)
        help = error.help or (RESUME_HELP if self.is_stop_in_doubt else "")
        return Diagnostic(error.code, text, NOWHERE, help=help)

    @contextmanager
    def split_calls(self) -> Iterator[list[SplitCall]]:
        """Make a trial in the block, as `stops.py` describes it. The list collects its calls."""
        self._trial = []
        try:
            yield self._trial
        finally:
            self._trial = None

    def encode(self, of: t.Type, value: t.Value) -> Any:
        """Return the value as JSON data."""
        return values.encode(of, value)

    def show(self, value: Any) -> str:
        """Return the value as JSON text."""
        return json.dumps(value)

    def names_step(self, node: SpecNode, name: str) -> bool:
        """Did the program list the step under `implements`?"""
        return name in self._claimed or f"{node.role}.{name}" in self._claimed

    def implements(self, op: CallKind, node: SpecNode, name: str) -> bool:
        """A program performs all steps, except labels and those of components unless it lists them."""
        if self.names_step(node, name) or op is CallKind.CALLBACK:
            return True
        return op is not CallKind.LABEL and not self._names.find_instance(name)

    def begin_run(self) -> None:
        """Forget the last run, and tell the program to `reset`."""
        self._disks = {}
        self._handlers = {}
        self._payloads = Payloads()
        self._has_stopped_in_run = False
        with self._ask({"op": "reset"}, self._timeouts.step) as answer:
            expect_keys(answer, ("id", "error"), "")
            if answer.get("error"):
                raise BadValue(f"the program cannot reset: {quote(answer['error'])}")

    def begin_step(self, choices: list[dict[str, Any]]) -> None:
        """Forget the answers of the last step. Each request carries its own choices."""
        self._effects = []
        self._readings = {}

    def perform(self, call: NodeCall) -> Any:
        """Send the request for a call, and keep what the answer reports.

        The program stops at an operation that has no outcome in the request. If the spec allows that
        operation all the same, the program is resumed at once.
        """
        script = call.script
        if not call.op.is_lifecycle:
            self.calls += 1
        if script and script.pauses:
            self._has_stopped_in_run = True
        if call.op is not CallKind.RESUME:
            self._handlers[call.handler] = self._next_id
        elif script and script.awaited:
            call = call._replace(outcomes=[script.awaited, *call.outcomes])

        while True:
            with self._ask_call(call) as answer:
                expect_keys(answer, _list_answer_keys(call), "")
                awaited = self._compare_operations(call, script, answer) if script else None
                self._record_answer(call, answer)
                if not (script and awaited):
                    return self._read_result(call, answer)
            call = _build_resume(call, [awaited, *script.list_outcomes()])

    def list_stages(self) -> Sequence[Stage]:
        """Return none, because an answer lists its operations and its effects separately."""
        return ()

    def duplicate(self, message: NodeOutput) -> None:
        """Copy the message's payload."""
        self._payloads.duplicate(message)

    def take_effects(self) -> list[NodeOutput]:
        """Return the messages and events in the answers of this step."""
        return self._effects

    def read_state(self, busy: Container[SpecNode]) -> list[Reading]:
        """Return the state in each node's last answer of this step."""
        readings: list[Reading] = []
        for node, reported in self._readings.items():
            if node not in busy:
                readings += reported
        return readings

    def _read_steps(self, answer: dict[str, Any], key: str) -> set[str]:
        """Return the names of steps that an answer lists under a key. Raises `BadValue`."""
        names = {expect(name, str, path) for path, name in _list_items(answer, key)}
        try:
            self._names.check_steps(map(values.shorten, sorted(names)))
        except AdapterError as error:
            raise BadValue(f"in `{key}`, {error}") from None
        return names

    def _compare_operations(
        self, call: NodeCall, script: OperationScript, answer: dict[str, Any]
    ) -> OperationOutcome | None:
        """Compare the operations of an answer. Return the outcome of the last, if the request lacked it."""
        # The first outcome of a `resume` belongs to an operation in the previous answer.
        unused = list(call.outcomes[1:] if call.op is CallKind.RESUME else call.outcomes)
        awaited = None
        stopped_at = ""
        for path, data in _list_items(answer, "operations"):
            operation = expect_keys(data, ("name", "arguments"), path)
            name = self._read_operation_name(operation.get("name"), f"{path}.name")
            if stopped_at:
                raise script.report_hasty(stopped_at, name)

            arguments_path = f"{path}.arguments"
            arguments = expect(operation.get("arguments"), dict, arguments_path)
            shown = show_controls(values.shorten(render_arguments(arguments, self.show)))
            outcome = script.take(name, partial(_read_arguments, arguments, arguments_path), shown)
            if unused and unused[0].name == name:
                unused.pop(0)
            else:
                awaited = outcome
                stopped_at = name
        return awaited

    def _read_operation_name(self, data: Any, path: str) -> str:
        name = values.shorten(expect(data, str, path))
        if not (name.isprintable() and self._names.find_instance(name)):
            form = 'an instance of a component and its operation, such as "db.read"'
            raise BadValue(f"`{path}` must be {form}, not {quote(name)}")
        return name

    def _record_answer(self, call: NodeCall, answer: dict[str, Any]) -> None:
        """Store the effects, state and disk in an answer. Raises `CodeFailure` if it has an error."""
        node = call.node
        self._record_effects(node, answer)
        readings = self._list_readings(node, answer.get("state"))
        self._readings[node] = [] if call.op is CallKind.CRASH else readings
        if answer.get("disk") is not None:
            self._disks[node] = answer["disk"]
        if answer.get("error") not in (None, ""):
            error = expect(answer["error"], str, "error")
            raise CodeFailure(f"the code fails with{values.quote_error(error)}")

    def _read_result(self, call: NodeCall, answer: dict[str, Any]) -> Any:
        if call.script:
            call.script.finish()  # a missing operation explains a missing result
        if call.returns is None:
            return None
        return values.normalise(call.returns, answer.get("result"), "result")

    def _build_request(self, call: NodeCall) -> dict[str, Any]:
        """Return the JSON request for a call, without its `id`."""
        node = call.node
        request: dict[str, Any] = {"op": call.op.value, "node": node.name, "role": node.role}
        match call.op:
            case CallKind.CREATE:
                return request | {"variables": call.variables}
            case CallKind.RESTART:
                request |= {"disk": self._disks.get(node), "variables": call.variables}
            case CallKind.DELIVER:
                message = NodeOutput(call.sender, node.name, call.name, call.arguments)
                request |= self._deliver(message, call.is_refused)
            case (
                CallKind.ACTION
                | CallKind.QUORUM
                | CallKind.LABEL
                | CallKind.CALLBACK
                | CallKind.PROCESS
            ):
                request |= {"name": call.name, "arguments": {**call.scope, **call.arguments}}
            case CallKind.RESUME:
                request |= {"handler": self._handlers[call.handler]}

        if call.is_refused:
            request["refused"] = True
        if call.outcomes or call.script:
            request["outcomes"] = list(map(_encode_outcome, call.outcomes))
        if call.received:
            request["received"] = list(map(self._deliver, call.received))
        if call.timeouts:
            request["timeouts"] = call.timeouts
        if call.time:
            request["time"] = call.time
        if call.suspects is not None:
            request["suspects"] = call.suspects
        return request | {"choices": call.choices}

    def _deliver(self, message: NodeOutput, is_refused: bool = False) -> dict[str, Any]:
        """Return a message as its receiver gets it. Unless it is refused, its payload leaves the network."""
        keys = {"from": message.node, "name": message.name, "fields": message.fields}
        payload = self._payloads.peek(message) if is_refused else self._payloads.take(message)
        return keys if payload is None else keys | {"payload": payload}

    @contextmanager
    def _ask_call(self, call: NodeCall) -> Iterator[dict[str, Any]]:
        """Send a call, and yield the answer. A trial splits it at its first operation that waits."""
        seconds = self._timeouts.step
        given = None if self._trial is None else _find_first_stop(call)
        if self._trial is None or given is None:
            with self._ask(self._build_request(call), seconds) as answer:
                yield answer
            return

        split = SplitCall([outcome.name for outcome in call.outcomes], given)
        self._trial.append(split)
        beginning = call._replace(outcomes=call.outcomes[:given])
        with self._ask(self._build_request(beginning), seconds) as answer:
            split.first = answer
        rest = _build_resume(call, call.outcomes[given:])
        with self._ask(self._build_request(rest), seconds) as answer:
            split.second = answer
            yield split.join_answers()

    @property
    def _next_id(self) -> int:
        return int(self.request.get("id", 0)) + 1

    def _exchange(self, request: dict[str, Any], seconds: float) -> bytes:
        self.request = {"id": self._next_id, **request}
        return self.process.exchange(f"{json.dumps(self.request)}\n".encode(), seconds)

    @contextmanager
    def _ask(self, request: dict[str, Any], seconds: float) -> Iterator[dict[str, Any]]:
        """Send a request, and yield the answer. A `BadValue` in the block becomes a `ProgramError`."""
        line = self._exchange(request, seconds)
        number = self.request["id"]
        answer = _parse_answer(line)
        if type(answer.get("id")) is not int or answer["id"] != number:
            help = f"answer each request once, with its `id`; {_LOG_HELP}"
            raise ProgramError("D794", f"the answer does not have the `id` {number}", help, line)
        if (
            self.can_stop is None
            and request["op"] == CallKind.RESUME.value
            and shows_progress(answer)
        ):
            self.can_stop = True
        try:
            yield answer
        except BadValue as error:
            raise ProgramError("D794", f"the answer is invalid: {error}", output=line) from None

    def _record_effects(self, node: SpecNode, answer: dict[str, Any]) -> None:
        """Store the sent messages and the events in an answer. Raises `BadValue`."""
        for path, data in _list_items(answer, "sent"):
            sent = expect_keys(data, ("to", "name", "fields", "payload"), path)
            to = expect_name(sent.get("to"), self._names.node_by_name, f"{path}.to")
            message = self._record_effect(node, to, sent, path)
            self._payloads.add(message, sent.get("payload"))
        for path, data in _list_items(answer, "events"):
            event = expect_keys(data, ("name", "fields"), path)
            self._record_effect(node, "", event, path)

    def _record_effect(
        self, node: SpecNode, to: str, data: dict[str, Any], path: str
    ) -> NodeOutput:
        """Read a message, or an event if `to` is empty, and store it unless it is ignored."""
        declared = self._names.messages if to else self._names.events
        name = expect_name(data.get("name"), declared, f"{path}.name")
        fields = values.normalise_fields(declared[name], data.get("fields"), f"{path}.fields")
        effect = NodeOutput(node.name, to, name, fields)
        if name not in self._names.ignore:
            self._effects.append(effect)
        return effect

    def _list_readings(self, node: SpecNode, state: Any) -> list[Reading]:
        """Return the variables in the `state` of an answer. Raises `BadValue`."""
        variables = self._variables[node.role]
        readings = []
        for name, data in expect_keys(state, variables, "state").items():
            value = values.normalise(find_type(variables[name]), data, f"state.{name}")
            readings.append(Reading(node, variables[name], value))
        return readings


def _list_items(answer: dict[str, Any], key: str) -> Iterator[tuple[str, Any]]:
    """Yield the path, such as `sent[0]`, and the data of each item in an array. Raises `BadValue`."""
    for index, data in enumerate(expect(answer.get(key), list, key)):
        yield f"{key}[{index}]", data


def _list_answer_keys(call: NodeCall) -> tuple[str, ...]:
    """Return the keys that the answer to a call may have."""
    if call.script:
        return (*_ANSWER_KEYS, "operations", "result")
    if call.op is CallKind.CALLBACK:
        return (*_ANSWER_KEYS, "result")
    return _ANSWER_KEYS


def _find_first_stop(call: NodeCall) -> int | None:
    """Return how many operations of a whole handler precede the first one that waits, if it has one."""
    if not (call.handler and call.script) or call.script.pauses or call.op is CallKind.RESUME:
        return None
    return next((n for n, operation in enumerate(call.script.remaining) if operation.waits), None)


def _build_resume(call: NodeCall, outcomes: Sequence[OperationOutcome]) -> NodeCall:
    """Return the call that continues another one at once, and brings nothing but outcomes."""
    return call._replace(op=CallKind.RESUME, outcomes=outcomes, received=(), timeouts=0, choices=())


def _encode_outcome(outcome: OperationOutcome) -> dict[str, Any]:
    end = {"error": outcome.error} if outcome.error else {"result": outcome.result}
    return {"name": outcome.name, **end}


def _read_arguments(given: dict[str, Any], path: str, operation: Operation) -> dict[str, Any]:
    """Return the canonical form of the arguments of an operation. `null` omits an optional one."""
    expect_keys(given, operation.types, path)
    return {
        name: values.normalise(operation.types[name], data, f"{path}.{name}")
        for name, data in given.items()
        if data is not None or name not in operation.optional
    }


def _parse_answer(line: bytes) -> dict[str, Any]:
    """Return the JSON object in a line. Raises `ProgramError`."""
    try:
        answer = _DECODER.decode(line.decode("utf-8-sig"))
    except (ValueError, RecursionError) as error:
        reason = error.msg if isinstance(error, json.JSONDecodeError) else error
        problem = f"the program printed a line that is not valid JSON ({reason})"
        raise ProgramError("D794", problem, _LOG_HELP, line) from None
    if not isinstance(answer, dict):
        raise ProgramError("D794", "the answer is not a JSON object", _LOG_HELP, line)
    return answer


def _parse_integer(text: str) -> int:
    if len(text) > _MOST_DIGITS:
        raise ValueError(f"a number has over {_MOST_DIGITS:,} digits")
    return int(text)


def _parse_float(text: str) -> float:
    if not math.isfinite(number := float(text)):
        raise ValueError("a number is not finite")
    return number


def _build_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    if len(built := dict(pairs)) < len(pairs):
        raise ValueError("an object repeats a key")
    return built


_DECODER = json.JSONDecoder(
    parse_int=_parse_integer,
    parse_float=_parse_float,
    parse_constant=_parse_float,
    object_pairs_hook=_build_object,
)


# ---------------------------------------------------------------- payloads
# Keeps the parts of a program's messages that the spec does not model, while they are in flight.


@dataclass
class _Link:
    """The payloads that one node has sent to another."""

    payloads: list[Any] = field(default_factory=list)
    #: For each message as the spec sees it: the positions of its payloads, and its undelivered copies.
    positions: dict[str, list[int]] = field(default_factory=lambda: defaultdict(list))
    copies: Counter[str] = field(default_factory=Counter)
    #: The positions of the delivered payloads, and that of the last one.
    delivered: set[int] = field(default_factory=set)
    latest: int = -1

    def list_candidates(self, key: str) -> list[int]:
        """Return the positions of a message's undelivered payloads, or else that of its last one."""
        positions = self.positions[key]
        waiting = [position for position in positions if position not in self.delivered]
        return waiting or positions[-1:]


class Payloads:
    """The payloads of one run.

    A run does not say which of several equal messages was lost or copied. So a delivery takes the first
    payload that keeps the order of its link, which a FIFO network requires and any other allows.
    """

    def __init__(self) -> None:
        self._links: dict[tuple[str, str], _Link] = defaultdict(_Link)

    def add(self, message: NodeOutput, payload: Any) -> None:
        """Keep the payload of a sent message, which may be None."""
        link, key = self._locate(message)
        link.positions[key].append(len(link.payloads))
        link.payloads.append(payload)

    def duplicate(self, message: NodeOutput) -> None:
        """Let one payload of a message arrive once more."""
        link, key = self._locate(message)
        link.copies[key] += 1

    def take(self, message: NodeOutput) -> Any:
        """Return the payload for a delivery, or None if the program did not send the message."""
        link, key = self._locate(message)
        candidates = link.list_candidates(key)
        if not candidates:
            return None
        repeats_latest = link.copies[key] > 0 and link.latest in link.positions[key]
        if repeats_latest:
            link.copies[key] -= 1
        else:
            in_order = (position for position in candidates if position > link.latest)
            link.latest = next(in_order, candidates[0])
        link.delivered.add(link.latest)
        return link.payloads[link.latest]

    def peek(self, message: NodeOutput) -> Any:
        """Return a payload of a message in flight, and leave it there."""
        link, key = self._locate(message)
        candidates = link.list_candidates(key)
        return link.payloads[candidates[0]] if candidates else None

    def _locate(self, message: NodeOutput) -> tuple[_Link, str]:
        return self._links[message.node, message.to], json.dumps([message.name, message.fields])
