"""Liveness counterexamples that a real system would not produce: time stands still, or a message starves."""

from __future__ import annotations

import functools
from collections.abc import Collection, Iterator
from itertools import count

from dsmc.backends.python.events import Envelope, MessageEvent, Purged, Received
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.results import Result
from dsmc.checker.review.hazards.enabled import build_enabled, compile_facts
from dsmc.checker.review.hazards.sample import build_machine, is_true
from dsmc.checker.review.hazards.timelock import list_ticks
from dsmc.engine.machine import State
from dsmc.engine.outcome import Verdict
from dsmc.frontend.lower.deadlines import complete_guard
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.marks import told_kind
from dsmc.ir.protocol import Program


class Cycle(Frozen):
    """The part of a counterexample that repeats. A run that stutters has one state and no step."""

    prop: y.Property
    system: y.System
    states: tuple[State, ...]
    steps: tuple[TracedStep, ...]


def find_cycle(result: Result) -> Cycle | None:
    """Return the cycle of a violation, if it is a lasso."""
    trace = result.trace
    if result.verdict is not Verdict.VIOLATED or not trace:
        return None
    if trace.loop is None or (run := trace.execution) is None:
        return None
    states = (run.first, *(step.target for step in run.steps))
    return Cycle(result.prop, run.system, states[trace.loop :], run.steps[trace.loop :])


def find_standstill(cycle: Cycle, deadlines: Collection[str]) -> Iterator[Diagnostic]:
    """Warn if the cycle of a counterexample repeats forever without a tick, which no real system could do.

    There is no warning if one of its states has no running timer and nothing due: time passes there without a
    step.
    """
    ticks = list_ticks(cycle.system)
    if not ticks or any(step.action in ticks for step in cycle.steps):
        return
    # Only its guard stops the tick of one node's clock at the end of its range.
    unhindered = [tick if tick.params else replace(tick, guard=x.TRUE) for tick in ticks]
    machine = _restrict(cycle.system, unhindered)
    # Time waits for the steps of punctual threads, and for declared deadlines.
    numbers = count(1)  # for fresh names
    punctual = [complete_guard(a, numbers) for a in cycle.system.actions if a.origin.holds_time]
    declared = [a for a in cycle.system.actions if a.name in deadlines]
    guards = [build_enabled(a) for a in (*declared, *punctual)]
    facts = compile_facts(machine, guards)

    def awaits_tick(state: State) -> bool:
        """Return whether something is due, or a tick would change the state."""
        if any(is_true(facts(state), number) for number in range(len(guards))):
            return True
        return any(step.target not in (None, state) for step in machine.steps_from(state))

    if all(map(awaits_tick, cycle.states)):
        deadline = next((s.action for s in cycle.steps if s.action.name in deadlines), None)
        has_place = cycle.prop.span.source.name
        yield Diagnostic(
            "D815",
            f"time stands still in the counterexample to `{cycle.prop.name}`",
            cycle.prop.span if has_place else (deadline or ticks[0]).span,
            "its cycle repeats forever within one tick",
            "a real system cannot do this; let a timer limit how often the steps of the cycle run",
        )


def find_starvation(cycle: Cycle, program: Program) -> Iterator[Diagnostic]:
    """Warn of a message that stays in flight throughout a cycle, although its handler keeps running.

    Fairness demands only that the handler takes some message, so an endless stream of others can starve this
    one.
    """
    # `owed` identifies the fairness obligation that a step fulfils.
    fairness_met = {step.owed for step in cycle.steps if step.owed and _find_received(step)}
    if not fairness_met:
        return
    starvable_kinds = {m.kind.name for m in program.messages if not (m.fair or m.lossy)}

    # Each fair handler is cut down to its receipt, which shows the messages that it could take.
    receipts: dict[str, y.Action] = {}
    received_kinds: dict[str, str] = {}
    for action in cycle.system.actions:
        for mark in action.body[:2]:  # a synchronous receipt comes later in its sender's step
            kind = told_kind(mark, "receive")
            if kind in starvable_kinds and action.fairness is not y.Fairness.NONE:
                receipts[action.name] = replace(action, body=(mark,))
                received_kinds[action.name] = kind
    machine = _restrict(cycle.system, list(receipts.values()))

    is_removed = functools.cache(lambda message: _is_removed(message, cycle))
    for step in (step for state in cycle.states for step in machine.steps_from(state)):
        message = _find_received(step)
        if message and step.owed in fairness_met and not is_removed(message):
            kind = received_kinds[step.action.name]
            help = f"if every message must arrive, add `fair` to the declaration of `{kind}`"
            if program.message(kind).instance:
                help = "the stream belongs to the same component: bound what makes it repeat"
            yield Diagnostic(
                "D808",
                f"one `{kind}` can be starved by an endless stream of other messages",
                step.action.origin.span,
                "fairness requires only that some message is received here",
                help,
            )


def find_endless_loss(cycle: Cycle, program: Program) -> Iterator[Diagnostic]:
    """Warn of a message that is resent forever, and lost every time."""
    events = [event for step in cycle.steps for event in MessageEvent.among(step.events)]
    received = {event.envelope for event in events if event.kind == "receive"}
    editable = {m.kind.name: m for m in program.messages if not (m.fair or m.instance)}
    for event in events:
        if event.kind != "lose" or event.envelope in received:
            continue
        kind = event.name
        if kind in editable:
            yield Diagnostic(
                "D808",
                f"`{kind}` can be lost every time that it is resent",
                editable[kind].span,
                "fairness does not limit losses",
                f"if a retry must get through in the end, add `fair` to the declaration of `{kind}`,"
                " and to those of the other messages of the exchange",
            )
            return


def _is_removed(message: Envelope, cycle: Cycle) -> bool:
    """Return whether the cycle takes a message out of its channel. Sending it again does not."""
    for step in cycle.steps:
        for event in MessageEvent.among(step.events):
            if event.kind in ("receive", "lose", "drop") and event.envelope == message:
                return True
        for purge in Purged.among(step.events):
            if purge.covers(message.sender, message.receiver):
                return True
    return False


def _find_received(step: TracedStep) -> Envelope | None:
    """Return the sender, receiver and content of the message that a step takes from a channel."""
    first = next((event for event in step.events if event.kind in ("send", "receive")), None)
    return first.envelope if isinstance(first, Received) else None


def _restrict(system: y.System, actions: list[y.Action]) -> PythonMachine:
    """Return a machine with only these actions, to try them in states that are already known."""
    return build_machine(replace(system, init=(), actions=tuple(actions)))
