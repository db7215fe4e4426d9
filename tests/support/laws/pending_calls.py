"""The law that after a fault, no state at rest has a pending `call`, whatever the budget of timeouts.

A call that can neither go on nor time out would stay pending. So this is the converse of `slow-timeouts`,
and needs no list of the ways in which a fault can hold up a server.
"""

from __future__ import annotations

import re

from dsmc import Mistakes
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job, program_of
from dsmc.engine.judge import is_within
from tests.support.common import TooLarge
from tests.support.laws.calls import list_instances
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import MAX_STATES
from tests.support.meaning.outcome import describe_rejection

#: These calls never give up, or have a timeout of their own. A slow client need not take its timeout.
_NOT_PROMISED = re.compile(r"\b(call_and_wait|call_until_answered|TIMEOUT|slow)\b")


def list_resting_after_fault(machine):
    """Return the quiescent states that a run with a fault reaches. Raises `TooLarge`."""
    pending = [(state, False) for state in machine.initial()[0]]
    seen = set(pending)
    resting = []
    while pending:
        state, has_had_fault = pending.pop()
        if not is_within(machine, state):
            continue
        successors, failed = [], []
        work, faultless = machine.expand(state, successors, failed)
        if has_had_fault and machine.error not in failed and set(successors[:work]) <= {state}:
            resting.append(state)

        reached = {(after, has_had_fault or n >= faultless) for n, after in enumerate(successors)}
        pending += reached - seen
        seen |= reached
        if len(seen) > MAX_STATES:
            raise TooLarge
    return resting


def _compare_budget(subject, uses, budget):
    job = subject.load(constants=[f"{use.name.text}.SLOW_TIMEOUTS={budget}" for use in uses])
    system = compile_job(job)
    machine = PythonMachine(system)
    resting = [machine.decode(state) for state in list_resting_after_fault(machine)]
    if not resting:
        return

    instances = program_of(job).call_instances
    variables = [v for instance in instances for v in instance.select("pending", system.variables)]
    assert variables
    has_pending = any(any(values[v.name]) for values in resting for v in variables)
    yield differ("a call is pending at rest", f"SLOW_TIMEOUTS={budget}") if has_pending else AGREES


def check_pending_calls(subject, _rng):
    uses = list_instances(subject)
    if not uses or _NOT_PROMISED.search(subject.text):
        return
    for budget in (0, 1):
        try:
            yield from _compare_budget(subject, uses, budget)
        except TooLarge:
            yield skip("too large")
        except Mistakes as mistakes:
            yield skip(describe_rejection(mistakes))


LAWS = (
    Law(
        "pending-calls",
        "After a fault, no state at rest has a pending `call`, whatever the budget of timeouts.",
        check_pending_calls,
        rate=4.0,
        reads_traces=False,
    ),
)
