"""Confirms that the properties which hold are not vacuous, for `dsmc test --vacuity error`.

The main search does not replay the runs to its vacuity probes, so a reduction or an abstraction may have
invented them. Here the probes are ordinary properties of the original system, whose runs must lift.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.checker.expectations import vacuous
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.nested.probes import Probes
from dsmc.checker.nested.purposes import CheckPurpose
from dsmc.checker.options import Report
from dsmc.checker.results import Surprise
from dsmc.checker.subject import subject
from dsmc.checker.verdicts import add_vacuity
from dsmc.engine.outcome import Verdict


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

    outcome = run_nested(
        check, Probes(target.machine, probes, lifts_runs=True), CheckPurpose.ANTECEDENTS
    )
    unreached = probes.difference(outcome.ledger.runs)
    for number, result in held.items():
        vacuity = probed.vacuity(number, outcome.ledger.proved.__contains__)
        doubt = probed.vacuity(number, unreached.__contains__)
        if vacuity and vacuity.whole:
            yield from vacuous(add_vacuity([result], {result.name: vacuity}))
        elif doubt and doubt.whole:
            reason = f"no run showed that before the search stopped: {outcome.statistics.stopped}"
            yield Surprise(f"{result.name} holds non-vacuously", reason, unknown=True)
