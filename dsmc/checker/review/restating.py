"""Restates a property at rest as `never stuck`, if its design never comes to rest.

Example: a heartbeat never stops, so `quiescent done { asked implies served }` is evaluated in no state. But
its extra property `stuck` judges every state. So it is vacuous only if `asked` is true in none at all.

A property is restated once, as soon as it is known that no run comes to rest. `Report.restated` then names
it, and each later test for vacuity uses that form.
"""

from __future__ import annotations

from collections.abc import Container, Iterable

from dsmc.base.frozen import replace
from dsmc.checker.nested import CheckContext, CheckPurpose, run_nested
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.checker.review.needs import add_vacuous_guarantees
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.checker.verdicts import add_details, add_vacuity, add_vacuity_doubts, find_named_result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.variants import JobVariant, restate_progress
from dsmc.ir.history import ProgressForm
from dsmc.ir.protocol import Program
from dsmc.ir.system import Property, Quiescent, System


def never_rests(result: Result) -> bool:
    """Return whether a property holds vacuously because no run comes to rest after its events."""
    return result.vacuity is not None and result.vacuity.never_rests


def restate(check: CheckContext, variant: JobVariant, report: Report, at_rest: Result) -> Report:
    """Give a property the vacuity of its form `never stuck`, unless a limit leaves that form undecided."""

    def rewrite(program: Program) -> Program:
        program = variant.rewrite(program) if variant.rewrite else program
        return restate_progress(ProgressForm.NEVER_STUCK, program)

    name = at_rest.name
    guarantees = [replace(p, progress=ProgressForm.NEVER_STUCK) for p in variant.guarantees]
    stricter = JobVariant(variant.job, (name,), tuple(guarantees), rewrite)
    compiled = ProgramVariant.compile(stricter, add_vacuous_guarantees)
    restated = find_named_result(run_nested(check, compiled, CheckPurpose.VACUITY), name)
    if restated.verdict is Verdict.UNKNOWN:
        return report

    revised = add_vacuity([at_rest], {name: restated.vacuity})
    revised = add_vacuity_doubts(revised, {name: restated.vacuity_doubt})
    return replace(replace_vacuity(report, revised), restated=report.restated | {name})


def apply_restatements(system: System, names: Container[str]) -> System:
    """Return a system in which the named properties at rest say `never stuck`."""

    def restate_property(prop: Property) -> Property:
        if isinstance(prop, Quiescent) and prop.name in names:
            return replace(prop, is_never_stuck=True)
        return prop

    return replace(system, properties=tuple(map(restate_property, system.properties)))


def replace_vacuity(report: Report, results: Iterable[Result]) -> Report:
    """Put some results with a revised vacuity into a report, and drop its notes on their earlier forms."""
    revised = {result.name: result for result in results}
    replaced = [old for old in report.results if old.name in revised]
    outdated = {caveat for old in replaced for caveat in old.caveats}
    report = replace(report, notes=tuple(note for note in report.notes if note not in outdated))
    return add_details(report, tuple(revised.get(old.name, old) for old in report.results))
