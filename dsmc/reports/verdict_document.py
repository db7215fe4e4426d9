"""The part of a document that `check`, `simulate` and `prove` share: the verdicts and their scope."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import PurePath
from typing import TYPE_CHECKING

from dsmc.base.caveats import Caveat
from dsmc.base.frozen import replace
from dsmc.checker.api import Report
from dsmc.checker.verdicts import has_counterexample, relies_on_all_runs
from dsmc.ir import types as t
from dsmc.ir.system import NoError, System
from dsmc.reports.acid import describe_acid
from dsmc.reports.basis import Basis
from dsmc.reports.document import Alert, Cell, Document, Table, is_internal, title
from dsmc.reports.expectations import (
    describe_unmet,
    explain_accepted_violations,
    list_failures,
    summarise_expectations,
)
from dsmc.reports.guarantees import map_parts
from dsmc.reports.kinds import describe_further_kinds
from dsmc.reports.verdict_rows import VerdictRows
from dsmc.reports.violations import describe_violation
from dsmc.traces.formats import Detail

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.analyses.simulation import Simulation
    from dsmc.traces.model import Trace


_NO_PROPERTIES = "the spec has no properties; add one, such as `invariant NAME { … }`"


def build_verdict_document(
    report: Report | Simulation | Proof,
    covered: Sequence[str | Alert],
    detail: Detail,
    basis: Basis | None = None,
    selected: Sequence[str] = (),
) -> Document:
    """Return the verdicts, the unmet expectations, and what the verdicts are based on."""
    job = report.job
    rows = VerdictRows(report, detail, selected)
    verdicts = Table(("property", "verdict"), rows.list_for_terminal(), is_list=True)

    notes: list[str | Alert] = [
        Alert(f"{instance}: {advice}", "yellow") for instance, advice in rows.capacities.items()
    ]
    properties = report.system.properties
    if not verdicts.rows and all(isinstance(p, NoError) or is_internal(p) for p in properties):
        notes.append(Alert(_NO_PROPERTIES, "yellow"))
    notes += describe_unmet(report, detail)
    notes += explain_accepted_violations(report)
    notes += filter(None, map(describe_further_kinds, report.results))
    notes += describe_acid(report.system, report.results, detail)
    repeats = _list_repeated_failures(report, basis)
    notes += (note for note in covered if note not in repeats)
    stated = Document("", verdicts, notes).list_stated_caveats()
    if basis:
        remaining = basis.list_notes({*stated, *repeats})
        is_full = detail is Detail.FULL
        notes += remaining if is_full else _abridge_assumptions(report, basis, remaining)
    notes += filter(None, [describe_sizes(report.system)])
    if basis:
        notes += basis.list_settings()

    def export(trace: Trace) -> str:
        from dsmc.traces.scenarios.export import export_scenario, reproduces

        foreign = [result for unmet in report.surprises for result in unmet.counterexamples]
        if any(result.shown is trace for result in foreign):
            return ""  # the model lacks the faults of this run
        scenario = export_scenario(job, trace, PurePath(report.system.file).name)
        is_of_reading = any(result.reading and result.shown is trace for result in report.results)
        if is_of_reading and not reproduces(job, scenario):
            return ""  # some readings are checked with other faults
        return scenario

    is_judged = job.expectations or any(unmet.describe_acceptance() for unmet in report.surprises)
    summary = summarise_expectations(report.surprises) if is_judged else Cell("")
    return Document(
        title(report),
        verdicts,
        notes,
        summary=summary,
        page_table=replace(verdicts, rows=rows.list_for_page()),
        export=export,
        failures=list_failures(report),
        describe=partial(describe_violation, job, report.system),
        parts=map_parts(report.system),
    )


def _abridge_assumptions(
    report: Report | Simulation | Proof, basis: Basis, caveats: Sequence[Caveat]
) -> list[str]:
    """Leave out what components assume if a violation fails the check.

    An assumption only excludes runs, so no counterexample depends on it. A property that holds does, so
    one line remains for those.
    """
    failing = {unmet.property for unmet in report.surprises if not unmet.unknown}
    if not has_counterexample([result for result in report.results if result.name in failing]):
        return list(caveats)
    assumed = basis.configuration.list_component_assumptions()
    notes: list[str] = [caveat for caveat in caveats if caveat not in assumed]
    if assumed and relies_on_all_runs(report.results):
        instances = ", ".join(basis.configuration.group_assumptions())
        notes.append(
            f"note: what holds relies on assumptions of {instances}; `--detail full` lists them"
        )
    return notes


def _list_repeated_failures(
    report: Report | Simulation | Proof, basis: Basis | None
) -> list[Caveat]:
    """Return the caveats that say the same as a failure, such as that of dead code."""
    failing = {(unmet.kind, unmet.span) for unmet in report.surprises}
    caveats = basis.caveats if basis else ()
    return [caveat for caveat in caveats if (caveat.kind, caveat.span) in failing]


def describe_sizes(system: System) -> str:
    """For which sizes the verdicts are: they say nothing of others."""
    sizes = [f"{role.size} {role.name}" for role in system.roles]
    symbols = {
        part.name: part.size for v in system.variables for part in t.inside(v.type)
        if isinstance(part, t.Symbols)
    }  # fmt: skip
    sizes += [f"{size} {name}" for name, size in symbols.items()]
    return f"for {', '.join(sizes)}" if sizes else ""
