"""Bounded searches that settle a warning where a sample cannot."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.checker.options import Options, Report
from dsmc.checker.plan.variants import Variant
from dsmc.checker.results import Result
from dsmc.checker.review.covering import search_assertions
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import Check, decide
from dsmc.checker.verdicts import find_result
from dsmc.engine.outcome import Limits, Statistics
from dsmc.engine.stop import Cause, Stop
from dsmc.frontend.pitfalls.liveness import checks_liveness
from dsmc.frontend.project import Job
from dsmc.frontend.variants import Rewrite, derive
from dsmc.ir.protocol import Program
from dsmc.ir.system import Property
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions

#: The state limit of a search, and the lower one for liveness and for the Python engine.
FAST_STATES, SLOW_STATES = 200_000, 10_000
#: These need no solver, and leave out no fault.
_REDUCTIONS = replace(NO_REDUCTIONS, symmetry=True, dead_values=True)


class Searches:
    """Runs them with the user's engine, and below the user's state limit."""

    def __init__(self, job: Job, options: Options) -> None:
        self.job = replace(job, expectations=())
        self.options = Options(
            engine=options.engine if options.engine in ("python", "c") else "auto",
            limits=Limits(max(0, options.limits.states or 0) or None),
            threads=1,
            compiler=options.compiler,
            fair=options.fair,
            minimise=False,
            hunt=False,
            audit_length=0,
        )
        self._rechecked: dict[Program, Report | None] = {}

    def find_unviolated(self, machine: PythonMachine, assertions: set[int]) -> set[int] | None:
        """Return those of the assertions that certainly hold; None if channels grow without bound."""
        if not assertions:
            return set()
        check = self._prepare(_REDUCTIONS, is_slow=False)
        found = search_assertions(check, machine, assertions, check.options.limits.states)
        _pass_on_interrupt(check, found.statistics)
        if found.statistics.cause is Cause.UNBOUNDED_CHANNEL:
            return None
        return set() if machine.error in found.ledger.runs else assertions & found.ledger.proved

    def recheck(
        self, rewrite: Rewrite | None, properties: Collection[Property]
    ) -> dict[str, Result]:
        """Return the result of each property in the changed spec; none if that is not valid."""
        variant = derive(self.job, properties=[p.name for p in properties], rewrite=rewrite)
        if variant.program not in self._rechecked:  # several suspects may have one safe form
            self._rechecked[variant.program] = self._decide(variant.program)
        report = self._rechecked[variant.program]
        return {prop.name: find_result(report, prop) for prop in properties} if report else {}

    def _decide(self, program: Program) -> Report | None:
        check = self._prepare(NO_REDUCTIONS, is_slow=checks_liveness(program))
        try:
            report = decide(check, Variant(program, "warnings", states=check.options.limits.states))
        except Mistakes:
            return None
        _pass_on_interrupt(check, report.statistics)
        return report

    def _prepare(self, reductions: Reductions, *, is_slow: bool) -> Check:
        states = SLOW_STATES if is_slow or self.options.engine == "python" else FAST_STATES
        limits = Limits(min(states, self.options.limits.states or states))
        options = replace(self.options, limits=limits, reductions=reductions)
        return Check(self.job, options, Runner(limits), optional=True)


def _pass_on_interrupt(check: Check, statistics: Statistics) -> None:
    """A search absorbs Ctrl-C and the limits of the enclosing check, which must end the caller too."""
    if check.runner.interrupted:
        raise KeyboardInterrupt
    if isinstance(stop := statistics.stopped, Stop) and stop.cause is Cause.TIME_LIMIT:
        raise LimitReached("time", stop.limit)
    if statistics.cause is Cause.MEMORY_LIMIT:
        raise MemoryError
