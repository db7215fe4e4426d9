"""Messages that grow for ever: which action sends which message each time round."""

from __future__ import annotations

from collections import Counter
from itertools import chain

from dsmc.backends.python.events import MessageEvent, Received, Sent
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.engine.outcome import Pump, Run
from dsmc.ir.expr import TRUE
from dsmc.ir.show import show
from dsmc.ir.system import Reachable
from dsmc.traces.record.phrases import join
from dsmc.traces.record.threads import name_node
from dsmc.traces.runs.steps import steps_of


def kinds(machine: PythonMachine, pump: Pump) -> frozenset[str]:
    """The messages that grow: they are sent more often than received each time round."""
    more = Counter[str]()
    for event in chain.from_iterable(step.events for step in _repeated(machine, pump)):
        if isinstance(event, Sent | Received):
            more[event.name] += 1 if isinstance(event, Sent) else -1
    return frozenset(name for name, count in more.items() if count > 0)


def _repeated(machine: PythonMachine, pump: Pump) -> list[TracedStep]:
    return steps_of(machine, Reachable("", TRUE), Run(pump.run.states[pump.start :]))


def describe(machine: PythonMachine, pump: Pump) -> str:
    """The sentence that says why a search was given up."""
    steps = _repeated(machine, pump)
    sent: dict[str, list[str]] = {}
    for step in steps:
        who = join(" ", [name_node(step), step.action.origin.title])
        sent.setdefault(who, []).extend(_messages(step, "send"))
    said = "; ".join(
        f"`{who!s}` sends {', '.join(dict.fromkeys(what))}" for who, what in sent.items() if what
    )
    copied = _name_copied(steps)
    reason = f", because {copied} may be delivered any number of times" if copied else ""
    return (
        f"The number of messages in flight is unbounded: {said}, again and again{reason}."
        " That is no error, but it can keep the search from ending."
    )


def _messages(step: TracedStep, kind: str) -> list[str]:
    """What is sent in a step, or arrives as a copy."""
    events = MessageEvent.among(step.events)
    return [show(event.message_type, event.content) for event in events if event.kind == kind]


def _name_copied(steps: list[TracedStep]) -> str:
    """Return the messages that arrive as copies in some steps."""
    copied = chain.from_iterable(_messages(step, "duplicate") for step in steps)
    return ", ".join(dict.fromkeys(copied))


def advise(machine: PythonMachine, pump: Pump) -> str:
    """Return the sentence that says how to end the growth, if a fault or a constant can."""
    if _name_copied(_repeated(machine, pump)):
        return "Give `duplicate` a limit."

    system = machine.system
    requests = {system.variable(calls.requests).subject for calls in system.private_calls}
    if requests & kinds(machine, pump):
        return (
            "Each call that times out leaves its request in flight."
            " `SLOW_TIMEOUTS` limits the timeouts that no fault causes."
        )
    return ""
