"""Bounded searches that settle a warning where a sample cannot."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.coverage.faults import describe_fault
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.nested.probes import Probes
from dsmc.checker.nested.purposes import CheckPurpose, Request, Traits, choose_options
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.checker.verdicts import find_result
from dsmc.engine.outcome import Statistics
from dsmc.engine.stop import Cause, raise_stop
from dsmc.frontend.variants import JobVariant, Rewrite, derive
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Property


class Searches:
    """The searches for the warnings of one check."""

    def __init__(self, parent: Check) -> None:
        self._parent = parent
        self.job = replace(parent.job, expectations=())
        request = Request(parent.options, parent.statistics, Traits(properties=()))
        #: The options on which the answers depend.
        self.options = choose_options(request, CheckPurpose.IMPOSSIBLE_FAULTS)
        self._rechecked: dict[Program, Report | None] = {}
        #: A note on each warning that a budget has kept from being confirmed or refuted.
        self.undecided: list[str] = []

    def find_impossible_faults(
        self, machine: PythonMachine, faults: Mapping[int, Fault]
    ) -> list[Fault] | None:
        """Return the faults that certainly never occur; None if channels grow without bound.

        Each fault is given under the number of the assertion that it violates when it occurs.
        """
        if not faults:
            return []
        probes = Probes(machine, frozenset(faults))
        outcome = run_nested(self._parent, probes, CheckPurpose.IMPOSSIBLE_FAULTS)
        _pass_on_limit(outcome.statistics)
        if outcome.statistics.cause is Cause.UNBOUNDED_CHANNEL:
            return None
        if machine.error in outcome.ledger.runs:
            return []  # a fault may lie behind the range error, which the check reports
        for number, fault in faults.items():
            if number not in outcome.ledger.decided:
                self.note_undecided_fault(fault, outcome.statistics.stopped)
        return [fault for number, fault in faults.items() if number in outcome.ledger.proved]

    def note_undecided_fault(self, fault: Fault, reason: str) -> None:
        """Record that no run with a fault was found, although there may be one."""
        self.undecided.append(
            f"it is unknown whether the fault `{describe_fault(fault)}` can occur: {reason}"
        )

    def recheck(
        self, rewrite: Rewrite | None, properties: Collection[Property]
    ) -> dict[str, Result]:
        """Return the result of each property in the changed spec; none if that is not valid."""
        variant = derive(self.job, properties=[p.name for p in properties], rewrite=rewrite)
        if variant.program not in self._rechecked:  # several suspects may have one safe form
            self._rechecked[variant.program] = self._decide(variant)
        report = self._rechecked[variant.program]
        return {prop.name: find_result(report, prop) for prop in properties} if report else {}

    def _decide(self, variant: JobVariant) -> Report | None:
        try:
            report = run_nested(
                self._parent, ProgramVariant.compile(variant), CheckPurpose.PITFALLS
            )
        except Mistakes:
            return None
        _pass_on_limit(report.statistics)
        return report


def _pass_on_limit(statistics: Statistics) -> None:
    """A search absorbs the time and memory limits of the enclosing check, which must end the caller."""
    if statistics.cause in (Cause.TIME_LIMIT, Cause.MEMORY_LIMIT):
        raise_stop(statistics.stopped)
