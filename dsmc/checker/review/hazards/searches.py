"""Bounded searches that settle a warning where a sample cannot."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.nested.probes import Probes
from dsmc.checker.nested.purposes import Purpose, Request, Traits, choose_options
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.checker.verdicts import find_result
from dsmc.engine.outcome import Statistics
from dsmc.engine.stop import Cause, raise_stop
from dsmc.frontend.variants import JobVariant, Rewrite, derive
from dsmc.ir.protocol import Program
from dsmc.ir.system import Property


class Searches:
    """The searches for the warnings of one check."""

    def __init__(self, parent: Check) -> None:
        self._parent, self.job = parent, replace(parent.job, expectations=())
        request = Request(parent.options, parent.statistics, Traits(properties=()))
        #: The options on which the answers depend.
        self.options = choose_options(request, Purpose.IMPOSSIBLE_FAULTS)
        self._rechecked: dict[Program, Report | None] = {}

    def find_unviolated(self, machine: PythonMachine, assertions: set[int]) -> set[int] | None:
        """Return those of the assertions that certainly hold; None if channels grow without bound."""
        if not assertions:
            return set()
        probes = Probes(machine, frozenset(assertions))
        found = run_nested(self._parent, probes, Purpose.IMPOSSIBLE_FAULTS)
        _pass_on_limit(found.statistics)
        if found.statistics.cause is Cause.UNBOUNDED_CHANNEL:
            return None
        return set() if machine.error in found.ledger.runs else assertions & found.ledger.proved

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
            report = run_nested(self._parent, ProgramVariant.compile(variant), Purpose.PITFALLS)
        except Mistakes:
            return None
        _pass_on_limit(report.statistics)
        return report


def _pass_on_limit(statistics: Statistics) -> None:
    """A search absorbs the time and memory limits of the enclosing check, which must end the caller."""
    if statistics.cause in (Cause.TIME_LIMIT, Cause.MEMORY_LIMIT):
        raise_stop(statistics.stopped)
