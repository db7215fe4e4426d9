"""Confirms that the properties which hold are not vacuous, for `dsmc test --vacuity error`.

The main search does not replay the runs to its vacuity probes, so a reduction or an abstraction may have
invented them. Here the probes are ordinary properties of the original system, whose runs must lift.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.checker.coverage.vacuity import probed as add_probes
from dsmc.checker.expectations import vacuous
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.nested.probes import Probes
from dsmc.checker.nested.purposes import CheckPurpose
from dsmc.checker.options import Report
from dsmc.checker.results import Surprise
from dsmc.checker.strategies.instrumented import Instrumentation
from dsmc.checker.subject import subject
from dsmc.checker.verdicts import add_vacuity
from dsmc.engine.outcome import Verdict
from dsmc.frontend.lower import lower
from dsmc.frontend.variants import derive
from dsmc.ir.protocol import Program
from dsmc.ir.system import Property


def confirm_antecedents(check: Check, report: Report) -> Iterator[Surprise]:
    """Yield each property that the report does not call vacuous, but that is or may be."""
    target = subject(check.job, report.system)
    probed = target.probed
    names = [prop.name for prop in report.system.properties]
    held = {}
    for result in report.results:
        is_vacuous = result.vacuity and result.vacuity.whole
        if result.verdict is Verdict.HOLDS and not is_vacuous:
            held[names.index(result.name)] = result

    claims = (claim for number in held for claim in probed.asked.get(number, ()))
    probes = probed.probes.intersection(
        antecedent.probe for claim in claims for antecedent in claim
    )
    if not probes:
        return

    properties = probed.system.properties
    numbers = {_identify_probe(properties[number]): number for number in sorted(probes)}
    program = derive(check.job, properties=[result.name for result in held.values()]).program
    sought = Probes(target.machine, numbers, program, _instrument, lifts_runs=True)
    outcome = run_nested(check, sought, CheckPurpose.ANTECEDENTS)

    unreached = probes - outcome.ledger.with_run
    for number, result in held.items():
        vacuity = probed.vacuity(number, outcome.ledger.without_run.__contains__)
        doubt = probed.vacuity(number, unreached.__contains__)
        if vacuity and vacuity.whole:
            yield from vacuous(add_vacuity([result], {result.name: vacuity}))
        elif doubt and doubt.whole:
            reason = f"no run showed that before the search stopped: {outcome.statistics.stopped}"
            yield Surprise(f"{result.name} holds non-vacuously", reason, unknown=True)


def _instrument(program: Program) -> Instrumentation:
    probed = add_probes(lower(program))
    properties = probed.system.properties
    numbers = {_identify_probe(properties[number]): number for number in probed.probes}
    return Instrumentation(probed.system, numbers)


def _identify_probe(probe: Property) -> Property:
    """Return a probe without its name, which depends on the other properties."""
    return replace(probe, name="")
