"""The document and the JSON data of `cap`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from dsmc.analyses import cap
from dsmc.analyses.cap import WaitingClients
from dsmc.analyses.families import is_vacuous
from dsmc.base.frozen import replace
from dsmc.checker.comparison.cap.classes import Class, Finding, Row
from dsmc.checker.inputs.partitions import PartitionScope
from dsmc.checker.inputs.unused import describe_unused, list_unused_settings
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import program_of
from dsmc.frontend.guarantees import write_guarantee
from dsmc.frontend.lower.analyses.topology import list_nodes
from dsmc.frontend.syntax.ast import FaultClause
from dsmc.frontend.unpartitioned import describe_kept_links, list_unpartitioned
from dsmc.frontend.variants import derive
from dsmc.ir import system as y
from dsmc.reports.basis import Basis, find_basis, list_analysis_caveats
from dsmc.reports.document import Alert, Cell, Document, Table, build_cell, title
from dsmc.reports.json import describe_surprise, describe_vacuity_doubt, of_job
from dsmc.traces.render.json import as_data as trace_data


def build_document(table: cap.Table) -> Document:
    """Return each property without and during a partition."""
    rows = [
        (row.name, build_cell(row.without, is_brief=True), build_cell(row.during, is_brief=True))
        for row in table.rows
    ]
    for without, during in table.failed_readings:
        baseline = build_cell(without, is_brief=True) if without else Cell("not checked")
        rows.append((during.name, baseline, build_cell(during, is_brief=True)))
    shown = [*map(table.select_shown, table.rows), *(during for _, during in table.failed_readings)]
    head = ("without a partition", "during a partition")
    notes: list[str | Alert] = [*_describe_cut(table), *_list_notes(table)]
    if unmet := table.surprise:
        notes.append(Alert(f"expected: {unmet.expected}; found: {unmet.found}", "red"))
        if advice := unmet.describe_acceptance():
            notes.append(Alert(f"help: {advice}", "yellow"))
    return Document(
        title(table.reports[-1]),
        Table(("", *head), rows),
        notes=notes,
        traces=[result.trace for result in shown if result.trace],
        conclusion=f"{table.summary}\n",
        summary=Cell(table.summary),
        page_table=Table(("property", *head), rows),
    )


def _describe_cut(table: cap.Table) -> Iterator[str]:
    partitions = table.partitions
    if partitions.topology.servers:
        yield f"nodes: {partitions.topology.name_nodes().describe()}"
    yield f"cut: {_describe_scope(table)}"
    if partitions.scope not in (PartitionScope.NONE, PartitionScope.DECLARED, PartitionScope.ANY):
        topology = partitions.topology
        clients = topology.clients
        if partitions.scope is PartitionScope.SERVERS:
            clients = tuple(client.role for client in topology.quorum_clients)
        first, *rest = list_nodes((*topology.servers, *clients))
        example = f"partition {{{first}}} | {{{', '.join(rest)}}} at most 1"
        yield f'help: to choose the cut, name its sides: --faults "{example}"'


def _describe_scope(table: cap.Table) -> str:
    partitions = table.partitions
    nodes = ", ".join(list_nodes(client.role for client in partitions.topology.quorum_clients))
    if partitions.scope is PartitionScope.SERVERS and nodes:
        return f"{partitions.scope.value}, but one that may need several is on one side ({nodes})"
    return partitions.scope.value


def _list_notes(table: cap.Table) -> list[str]:
    """Return what the brief verdicts omit, and what qualifies the class."""
    notes = [note for row in table.rows for note in _explain_row(row)]
    if any(row.during.trace and not row.requirement.is_decisive for row in table.rows):
        decisive = [row.name for row in table.rows if row.requirement.is_decisive]
        notes.append(f"the class depends on {', '.join(decisive)}")
    holding = {row.name for row in table.rows if row.during.verdict is Verdict.HOLDS}
    for report in table.reports:
        for result in report.results:
            is_error = isinstance(result.prop, y.NoError | y.Assertion)
            if is_error and result.verdict is Verdict.VIOLATED:
                notes.append(f"{result.name} is violated; `dsmc check` shows how")
            elif result.name in holding and result.verdict is Verdict.VIOLATED:
                notes.append(f"{result.name} is violated if a partition also cuts off clients")
    if table.waiting:
        notes += _explain_waiting(table.waiting)
    for remainder in table.remainders:
        notes += _explain_remainder(remainder, table.cap_class)
    notes += table.classification.describe_one_way()
    for name in table.perhaps_one_way:
        notes.append(f"it is unknown whether senders deliver their own messages in {name}")
    if table.shared and table.cap_class in (Class.AP, Class.BOTH):
        notes.append(f"this class may rest on shared access to {', '.join(table.shared)}")
    if table.cap_class is Class.BOTH and table.partitions.scope is not PartitionScope.DECLARED:
        notes.append(
            "no replicated object can have both: check that one side can write what the other reads,"
            " and that `begin` is recorded where the client sends its request"
        )
    notes += describe_unused(list_unused_settings(table.job))
    return list(dict.fromkeys(notes))


def _explain_row(row: Row) -> Iterator[str]:
    for result in (row.without, row.during):
        yield from result.caveats
        if result.note and not result.assumptions:
            yield f"{result.name}: {result.note}"
    if row.during.verdict is Verdict.VIOLATED:
        yield f'{row.name} is violated with --faults "{row.partitioned.faults[0].text}"'
        if not row.requirement.is_decisive and row.requirement.promise is None:
            yield f"{row.name} relates several nodes, so it does not count as a request"
    if row.alone:
        word = row.alone.result.word
        yield f"{row.name} under a partition without the other faults, which decides the class: {word}"


def _explain_waiting(waiting: WaitingClients) -> Iterator[str]:
    for timeout in waiting.timeouts:
        place = f"{timeout.place.source.name}:{timeout.place.line}"
        step = f"`{timeout.title}` ({place})"
        if waiting.doubt:
            yield f"a request of {timeout.role} fails after {step}, even without a partition"
        else:
            yield f"{timeout.role} gives up at {step}, which can fire even without a partition"
    if waiting.doubt:
        yield f"the class for clients that wait is unknown ({waiting.doubt})"


def _explain_remainder(remainder: cap.Remainder, cap_class: Class | None) -> Iterator[str]:
    by_reason: dict[str, list[str]] = {}
    for cell in remainder.undecided:
        by_reason.setdefault(cell.note, []).append(cell.guarantee)
    for reason, names in by_reason.items():
        yield f"it may also keep {', '.join(names)} (unknown: {reason})"
    for kept in remainder.strongest:
        if kept.needs_coordination and cap_class is Class.AP:
            name = kept.promise.property
            yield f"{name} needs coordination, so more operations or clients may violate it"


def find_cap_basis(table: cap.Table) -> Basis:
    """State the faults of a check of availability, in which a partition never heals."""
    basis = find_basis(table.job, reports=table.reports, list_own_warnings=table.list_warnings)
    faults = table.partitions.build_faults(heals=False)
    lines: list[FaultClause | str] = [*faults.others, *faults.partitions]
    partitioned = program_of(derive(table.job, faults=lines).job)
    configuration = replace(
        basis.configuration,
        faults=faults.lines,
        unpartitioned=list_unpartitioned(partitioned),
        kept_links=describe_kept_links(partitioned),
    )
    # The reports also have the weaker guarantees that were tried, which the table does not show.
    shown = [result for row in table.rows for result in (row.without, row.during)]
    general = [caveat for caveat in basis.found if not caveat.property]
    basis = replace(basis, configuration=configuration, found=list_analysis_caveats(shown, ()))
    return basis.add_caveats(general)


def as_data(table: cap.Table) -> dict[str, Any]:
    """Return the `dsmc-cap-1` object."""
    keeps = []
    for kept in table.keeps:
        texts = [faults.text for faults in kept.faults if faults.text]
        keeps.append({"declaration": write_guarantee(kept.promise), "faults": texts})
    return {
        **of_job("cap", table.job),
        "rows": [_describe_row(row) for row in table.rows],
        "verdict": table.verdict,
        "summary": table.summary,
        "class": table.cap_class.value if table.cap_class else None,
        **table.partitions.topology.name_nodes().as_data(),
        "cut": _describe_scope(table),
        "keeps": keeps,
        "notes": _list_notes(table),
        "waiting_clients": _describe_waiting(table.waiting) if table.waiting else None,
        "as_expected": table.surprise is None,
        "surprises": [describe_surprise(table.surprise)] if table.surprise else [],
    }


def _describe_waiting(waiting: WaitingClients) -> dict[str, Any]:
    return {
        "class": waiting.cap_class.value if waiting.cap_class else None,
        "timeouts": [
            {"role": timeout.role, "file": timeout.place.source.name, "line": timeout.place.line}
            for timeout in waiting.timeouts
        ],
    }


def _describe_row(row: Row) -> dict[str, Any]:
    promise = None if row.requirement.is_declared else row.requirement.promise
    return {
        "property": row.name,
        "kind": "availability" if row.availability else "consistency",
        "declaration": write_guarantee(promise) if promise else None,
        "decides_class": row.requirement.is_decisive,
        "without": _describe_finding(row.baseline),
        "during": _describe_finding(row.partitioned),
        "partition_alone": _describe_finding(row.alone) if row.alone else None,
    }


def _describe_finding(finding: Finding) -> dict[str, Any]:
    """A violation always has the one argument of `--faults` that reproduces it, even if that is empty."""
    result = finding.result
    is_violation = result.verdict is Verdict.VIOLATED
    return {
        "verdict": result.word,
        "steps": result.steps,
        "note": result.note,
        "trace": None if result.trace is None else trace_data(result.trace),
        "vacuous": is_vacuous(result),
        **describe_vacuity_doubt(result.vacuity_doubt),
        "faults": [faults.text for faults in finding.faults if faults.text or is_violation],
    }
