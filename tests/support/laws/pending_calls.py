"""The law that after a fault, the budget of timeouts never brings a run to rest.

A call that can neither go on nor time out would stay pending. So this is the converse of `slow-timeouts`,
and needs no list of the ways in which a fault can hold up a server.
"""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.engine.judge import is_within
from tests.support.common import TooLarge
from tests.support.laws.calls import list_untimed
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import MAX_STATES
from tests.support.meaning.outcome import describe_rejection


def _expand(machine, state):
    """Return the successors, how many of them need no fault, and whether the state is quiescent."""
    successors, failed = [], []
    work, faultless = machine.expand(state, successors, failed)
    return successors, faultless, machine.error not in failed and set(successors[:work]) <= {state}


def list_resting_after_fault(machine):
    """Return the quiescent states that a run with a fault reaches. Raises `TooLarge`."""
    pending = [(state, False) for state in machine.initial()[0]]
    seen = set(pending)
    resting = []
    while pending:
        state, has_had_fault = pending.pop()
        if not is_within(machine, state):
            continue
        successors, faultless, is_at_rest = _expand(machine, state)
        if has_had_fault and is_at_rest:
            resting.append(state)

        reached = {(after, has_had_fault or n >= faultless) for n, after in enumerate(successors)}
        pending += reached - seen
        seen |= reached
        if len(seen) > MAX_STATES:
            raise TooLarge
    return resting


def _build_machine(subject, uses, budget):
    job = subject.load(constants=[f"{use.name.text}.SLOW_TIMEOUTS={budget}" for use in uses])
    return PythonMachine(compile_job(job))


def _compare_budget(subject, uses, budget):
    """A state at rest must still be at rest if one more timeout is allowed."""
    machine = _build_machine(subject, uses, budget)
    resting = [machine.decode(state) for state in list_resting_after_fault(machine)]
    if not resting:
        return

    larger = _build_machine(subject, uses, budget + 1)
    # Lowering may have removed a variable that never changes, such as a counter with the limit 0.
    unchanged = larger.decode(larger.initial()[0][0])
    for values in resting:
        *_, is_at_rest = _expand(larger, larger.encode(unchanged | values))
        if not is_at_rest:
            yield differ("a call is pending at rest", f"SLOW_TIMEOUTS={budget}")
            return
    yield AGREES


def check_pending_calls(subject, _rng):
    uses = list_untimed(subject)
    if not uses:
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
        "After a fault, no state is at rest only because the budget of timeouts is spent.",
        check_pending_calls,
        rate=4.0,
        reads_traces=False,
    ),
)
