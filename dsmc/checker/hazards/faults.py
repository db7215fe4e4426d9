"""Declared faults that can never occur."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.checker.coverage.faults import describe_fault
from dsmc.checker.explicit.covering import list_possible
from dsmc.checker.hazards.sample import Sample
from dsmc.checker.hazards.searches import Searches
from dsmc.ir import expr as x
from dsmc.ir.faults import DRIFT, FAULTS, PAUSE, SLOW, Takes
from dsmc.ir.protocol import Fault, Program

#: Without a condition, these can strike a node in the initial state.
_IMMEDIATE = ("crash", "restart", "outage", "byzantine", PAUSE, SLOW)
_REASONS = {
    Takes.MESSAGE: "no message that it could affect is ever in flight",
    Takes.LABEL: "the labelled statement never runs",
    Takes.CODE: "the code can run only where its guard is true",
}


def list_doubtful(program: Program) -> list[Fault]:
    """Return the faults that do not obviously occur. The drift of clocks is no step of its own."""
    has_clocks = any(code.clocks for code in program.codes)
    return [
        fault
        for fault in program.faults
        if fault.limit != 0
        and not (fault.name in _IMMEDIATE and fault.when == x.TRUE)
        and not (fault.name == DRIFT and has_clocks)
    ]


def find_impossible(
    sample: Sample, faults: dict[str, Fault], searches: Searches
) -> Iterator[Diagnostic]:
    """Yield a warning for each fault whose assertion, given by name, is certainly never violated."""
    machine = sample.machine
    numbered = enumerate(machine.system.properties)
    left = {number: faults[prop.name] for number, prop in numbered if prop.name in faults}
    if not left or any(sample.violated >= left.keys() for _ in sample):
        return
    unseen = left.keys() - sample.violated
    if machine.error in sample.violated:  # the fault may lie behind a step without a result
        return
    if not sample.complete:
        possible = unseen & list_possible(machine.system)
        unseen = (unseen - possible) | searches.find_unviolated(machine, possible)
    for fault in (left[number] for number in unseen):
        reason = _REASONS.get(FAULTS[fault.name].takes, "no reachable state enables it")
        yield Diagnostic(
            "D816",
            f"the fault `{describe_fault(fault)}` can never occur",
            fault.span,
            reason if fault.when == x.TRUE else "its condition is never true where it could strike",
            "the verdicts say nothing about this fault; correct its declaration or remove it",
        )
