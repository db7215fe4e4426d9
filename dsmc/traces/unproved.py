"""Counterexamples to induction as traces: runs that begin in a state which may be unreachable."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.judge import judge_states
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir.expr import FALSE
from dsmc.ir.system import Invariant, Property
from dsmc.traces.model import Trace
from dsmc.traces.replay import lanes, replay
from dsmc.traces.wording.states import Labels

_SOME_STATE = "an arbitrary state, possibly unreachable"
_AS_INITIALLY = "(the other variables have their initial values)"


def unproved(
    machine: PythonMachine, prop: Property, run: Run, usual: State, *, spec: str, model: str
) -> Trace:
    """The trace of a counterexample to induction; the tool's own variables are told where they are not as
    `usual`. Raises `ReplayError` if the run cannot be taken.
    """
    trace = _in_flight_before(replay(machine, prop, run, spec=spec, model=model))
    first = machine.decode(run.states[0])
    labels = Labels(machine.system, lanes(machine.system), [first, machine.decode(usual)])
    said = tuple(labels.list_lines(first))  # all of the state, and not only what might differ
    start = replace(trace.steps[0], title=_SOME_STATE, said=said, changes=())
    steps = f"{trace.length} step{'s' * (trace.length != 1)}"
    when = f"{steps} after" if trace.length else "in"
    headline = f"{prop.name} is not proved: it fails {when} a state that may be unreachable"
    return replace(trace, headline=headline, verdict="not proved", steps=(start, *trace.steps[1:]))


def trace_breaking_step(
    machine: PythonMachine, prop: Property, run: Run, *, model: str, guess: str, reason: str
) -> Trace:
    """Return the trace of a step from a state that satisfies the lemmas of an unfinished proof.

    `guess` is a condition that would exclude that state. A `reason` replaces the property's explanation.
    """
    first, *others = machine.initial()[0]
    shown = Invariant(prop.name, FALSE) if reason else prop
    trace = unproved(machine, shown, run, first, spec=machine.system.title, model=model)
    start, reasons = trace.steps[0], (reason,) if reason else trace.reasons
    if not others:
        initial = machine.decode(first)
        usual = Labels(machine.system, trace.lanes, [initial, trace.states[0]]).list_lines(initial)
        said = [line for line in start.said if line not in usual]
        start = replace(
            start, said=(*said, _AS_INITIALLY) if len(said) < len(start.said) else start.said
        )
    if guess:
        reasons += (f"state 0 violates this guess, which random runs support: `{guess}`",)
    steps = (replace(start, title=_describe_start(machine, run.states[0])), *trace.steps[1:])
    return replace(trace, steps=steps, reasons=reasons)


def _describe_start(machine: PythonMachine, state: State) -> str:
    """Say which invariants a state satisfies. The learner assumes none that is false or too large."""
    properties = machine.system.properties
    broken = judge_states(machine, [state], lambda n: isinstance(properties[n], Invariant))
    if names := " or ".join(f"`{properties[number].name}`" for number, _ in broken):
        return f"a state that satisfies the lemmas so far, but not {names}"
    return "a state that satisfies the invariants and the lemmas so far"


def _in_flight_before(trace: Trace) -> Trace:
    """The trace, with the messages that nobody sends in it as sent before it begins."""
    sent = {number for step in trace.steps for number in step.sent}
    messages = tuple(m if m.number in sent else replace(m, sent=0) for m in trace.messages)
    before = tuple(m.number for m in trace.messages if m.number not in sent)
    start = replace(trace.steps[0], sent=(*trace.steps[0].sent, *before))
    return replace(trace, messages=messages, steps=(start, *trace.steps[1:]))
