"""Says why a run cannot follow the next line of a scenario.

Example: for the line `Order.give_up`, it says "it is not enabled: `retries == 2` is false: `retries` is 1".
Other runs may follow the script just as far, but every sentence is about the last state of this one.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import variables_in
from dsmc.ir.evaluate import evaluate
from dsmc.ir.names import SELF, is_own, written
from dsmc.ir.ops import RangeError
from dsmc.ir.selections import PartialValue, fits
from dsmc.ir.show import show
from dsmc.traces.explanation.waits import list_waits
from dsmc.traces.explanation.why import Names, Why, decide, is_bound
from dsmc.traces.record.changes import read_status
from dsmc.traces.record.code import is_quotable, write_span, write_statement
from dsmc.traces.record.data import Message, TraceData
from dsmc.traces.record.phrases import Phrase, equate, fill, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.scenarios.enact import match_steps
from dsmc.traces.scenarios.matching import (
    OF_MESSAGES,
    find_role,
    find_unmatchable,
    list_named_messages,
    may_fit,
)
from dsmc.traces.wording.blocked import choices
from dsmc.traces.wording.conditions import describe_inline
from dsmc.traces.wording.forever import are_apart
from dsmc.traces.wording.impossible import explain_blocked
from dsmc.traces.wording.titles import place
from dsmc.traces.wording.untaken import is_about_message, untaken
from dsmc.traces.wording.waiting import describe_wait
from dsmc.traces.wording.words import describe_route

#: So many reasons are given, and the rest are counted.
_MOST_REASONS = 6
_NO_MESSAGE = "no such message is in flight"


def explain_stuck_line(
    machine: PythonMachine, trace: TraceData, last: State, scenario: y.Scenario, stuck: int
) -> list[str]:
    """Return why the line with the index `stuck` cannot follow a trace, which ends in the state `last`."""
    line = scenario.steps[stuck]
    if line in list(find_unmatchable(machine.system, scenario)):
        return ["no step of this model can match that line"]

    reasons: list[str] = []
    if isinstance(line, y.Expectation):
        world = make_world(machine.system, trace.states[-1])
        if facts := describe_inline(Why(world).explain(line.expr, {})):
            reasons.append(Phrase("it does not hold: ", facts))
    # An enabled step is rejected too if the script omits the crash that interrupts the step before it.
    elif isinstance(line, y.Take) and not match_steps(machine, last, line):
        reasons += dict.fromkeys(_StuckStep(machine.system, trace, line).list_reasons())

    omitted = len(reasons) - _MOST_REASONS
    if omitted > 1:
        reasons[_MOST_REASONS:] = [f"and {omitted} more reasons"]
    if reasons and stuck and isinstance(scenario.steps[stuck - 1], y.AnySteps):
        reasons.insert(0, "for example, if the `...` before it takes no step:")
    return reasons


class _StuckStep:
    """A line that names a step, and a trace at whose end no such step is enabled."""

    def __init__(self, system: y.System, trace: TraceData, line: y.Take) -> None:
        self._system = system
        self._trace = trace
        self._line = line
        self._state = trace.states[-1]
        self._world = make_world(system, self._state)
        self._wanted = dict(line.labels)
        self._lane: int | None = None
        if line.role and SELF in self._wanted:
            self._lane = find_role(system, line).first + self._wanted[SELF]

    def list_reasons(self) -> Iterator[str]:
        sort = self._line.sort
        if sort != "fault" and (status := self._describe_status()):
            yield status
        elif sort == "process":
            yield from self._explain_threads()
        elif sort == "message":
            yield from self._explain_messages()
        elif "message" in self._wanted and not self._list_messages():
            yield _NO_MESSAGE
        else:
            yield from self._explain_actions()

    def _explain_actions(self) -> list[str]:
        """Return the obstacles of the action, timeout or fault that the line names."""
        is_fault = self._line.sort == "fault"
        actions = [action for action in self._system.actions if may_fit(self._line, action)]
        if not actions:  # lowering removes an action whose guard is a false constant
            return ["it is never enabled with the constants and faults of this model"]

        reasons: list[str] = []
        for action in actions:
            if not action.origin.variants:  # a faulty copy has the same guard
                reasons += self._explain_action(action)
        if is_fault and not reasons:
            return ["the faults of this model allow no such step here"]
        return reasons

    def _describe_status(self) -> str:
        """Say what keeps the line's node from taking the step, whatever its guard is, if anything does."""
        if self._lane is None:
            return ""
        name = self._trace.lanes[self._lane].name
        if not read_status(self._system, self._state, "up").get(self._lane, True):
            return Phrase(name, " is down")
        if read_status(self._system, self._state, "paused").get(self._lane):
            return Phrase(name, " is paused")
        is_starting = read_status(self._system, self._state, "starting").get(self._lane)
        if self._line.name == "on start":
            return Phrase(name, " has already run `on start`") if is_starting is False else ""
        if is_starting and self._line.sort in ("action", "message"):
            return Phrase(name, " has yet to run `on start`")
        return ""

    def _explain_threads(self) -> Iterator[str]:
        """Yield what each thread of the node waits for, or where it is instead."""
        if self._lane is None:
            return
        waits = list_waits(self._system, self._world)
        own = [wait for wait in waits if wait.node.lane == self._lane]
        if not own:
            yield Phrase(self._trace.lanes[self._lane].name, " has no running thread")
        for wait in own:
            if all(may_fit(self._line, attempt.action) for attempt in wait.attempts):
                yield describe_wait(self._system, self._world, wait)
            else:
                origin = wait.attempts[0].action.origin
                where = place(origin.span, self._system.file)
                yield fill("{} is at {} ({})", wait.name, quote(write_statement(origin)), where)

    def _list_messages(self) -> list[Message]:
        """Return the messages in flight that the line names."""
        named = {
            (event.sender, event.receiver, show(event.message_type, event.content))
            for event in list_named_messages(self._system, self._state, self._line)
        }
        in_flight = (message for message in self._trace.messages if message.ended is None)
        return [
            message
            for message in in_flight
            if (message.sender, message.receiver, message.renumbered or message.text) in named
        ]

    def _explain_messages(self) -> Iterator[str]:
        lanes = self._trace.lanes
        messages = self._list_messages()
        if not messages:
            yield _NO_MESSAGE
        for message in messages:
            sender = lanes[message.sender].name
            why: str
            if are_apart(message, self._state):
                why = fill("a partition separates {} from {}", sender, lanes[message.receiver].name)
            else:
                why = untaken(self._system, {self._trace.length: self._world}, message, sender)
            yield fill("{} cannot be delivered: {}", describe_route(lanes, message), why)

    def _explain_action(self, action: y.Action) -> Iterator[str]:
        """Yield an obstacle for each choice of an action's arguments that fits the line."""
        # A `where` that excludes the line's arguments is explained like a part of the guard.
        unfiltered = tuple(replace(param, where=x.TRUE) for param in action.params)
        try:
            candidates = list(choices(self._world, replace(action, params=unfiltered)))
        except RangeError:  # a domain relies on an earlier `where`
            candidates = list(choices(self._world, action))

        # `choices` leaves a wide parameter without a value, but the line may give one.
        given = {name: v for name, v in self._wanted.items() if not isinstance(v, PartialValue)}
        fitting = [{**given, **names} for names in candidates if self._fits(action, names)]
        for names in fitting:
            yield from self._explain_choice(action, names)
        if not fitting:
            yield from self._describe_domains(action, given)

    def _fits(self, action: y.Action, names: Names) -> bool:
        """Does a choice of arguments have the node, the values and the message that the line names?"""
        if "message" in self._wanted:
            marks = s.find_all(action.body, s.Mark)
            return any(
                is_about_message(self._world, mark, names, message)
                for mark, message in product(marks, self._list_messages())
                if mark.kind in OF_MESSAGES
            )
        return all(fits(names[name], self._wanted[name]) for name in self._wanted.keys() & names)

    def _describe_domains(self, action: y.Action, given: Names) -> Iterator[str]:
        """Yield the present values of the collections from which an action takes its arguments."""
        for param in action.params:
            domain = param.domain
            if not (
                is_quotable(domain.span) and is_bound(domain, given) and variables_in([domain])
            ):
                continue
            try:
                value = Shown(domain.type, evaluate(domain, self._world, given))
            except RangeError:  # an earlier argument is not in its own domain
                continue
            yield fill("no argument fits: {} is {}", quote(write_span(domain.span)), value)

    def _explain_choice(self, action: y.Action, names: Names) -> Iterator[str]:
        tests = (*(param.where for param in action.params), action.guard)
        conditions = [part for test in tests for part in x.list_written_conjuncts(test)]
        false = [part for part in conditions if decide(part, self._world, names) is False]
        quotable = [part for part in false if is_quotable(part.span)]
        purposes = {self._system.variable(name).purpose for name in variables_in(false)}

        if y.Purpose.STATUS in purposes and (status := self._describe_status()):
            yield status
        elif quotable:
            facts = [fact for part in quotable for fact in Why(self._world).explain(part, names)]
            yield self._describe_disabled(action, names, describe_inline(facts))
        elif y.Purpose.BUDGET in purposes:
            yield "a fault budget that it needs is used up"
        elif self._line.sort == "fault":
            return  # the rest concerns code that the spec has written
        elif y.Purpose.COUNTER in purposes:
            yield from self._explain_threads()
        elif not false and all(param.name in names for param in action.params):
            reason = explain_blocked(self._system, self._world, action, names)
            yield self._describe_disabled(action, names, reason)

    def _describe_disabled(self, action: y.Action, names: Names, reason: str) -> str:
        """Name the arguments that the line leaves open, and the reason."""
        arguments = []
        for param in action.params:
            is_open = param.name in names and param.name not in self._wanted
            if is_open and not is_own(param.name) and param.name != action.origin.node:
                arguments.append(equate(written(param.name), Shown(param.type, names[param.name])))
        subject = join(" with ", ["it is not enabled", join(", ", arguments)])
        return join(": ", [subject, reason])
