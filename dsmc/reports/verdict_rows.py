"""The list of verdicts of one model.

A guarantee is one row. Its part at rest gets a row only if it has more to say, such as a violation.
No list shows a guarantee as passed while one of its parts has failed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

import click

from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.checker.expectations import is_ruled_out, list_unmentioned
from dsmc.checker.ledger import is_witness
from dsmc.checker.options import Report
from dsmc.checker.results import Result, Vacuous
from dsmc.checker.review.clauses.inference import judge_clauses
from dsmc.engine.outcome import Verdict
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.frontend.typecheck.models import ExpectProperty
from dsmc.ir.system import Assertion
from dsmc.reports.clauses import list_clause_rows, needs_clause_rows
from dsmc.reports.consequences import fails_before_rest
from dsmc.reports.document import Cell, build_cell, is_internal, is_listed, name_property
from dsmc.reports.guarantees import (
    FailedPart,
    describe_part,
    find_failed_part,
    map_parts,
    rename_parts,
)
from dsmc.reports.kinds import list_kind_rows
from dsmc.traces.formats import Detail

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.analyses.simulation import Simulation

Row = tuple[str, Cell]


class VerdictRows:
    """Builds the rows of a report. The `selected` properties are listed even inside a component."""

    def __init__(
        self, report: Report | Simulation | Proof, detail: Detail, selected: Sequence[str] = ()
    ) -> None:
        self._report = report
        self._is_full = detail is Detail.FULL
        #: Whether a verdict stands without the method that has proved it.
        self._omits_methods = isinstance(report, Report) and not self._is_full
        self._expected = _list_expected_violations(report)
        self._listed: list[Result] = []
        self._undecided: list[Result] = []
        #: What to do about each instance whose `CALLS` is too small. Each call has an assertion for that.
        self.capacities: dict[str, str] = {}

        expectations = report.job.expectations
        named = {*selected, *(e.name for e in expectations if isinstance(e, ExpectProperty))}
        self._named = named
        has_ended_early = isinstance(report, Report) and report.has_ended_early
        for result in report.results:
            if not (has_ended_early and result.is_unchecked):  # one note lists those
                self._add(result, is_named=result.name in named)

    def _add(self, result: Result, *, is_named: bool) -> None:
        prop = result.prop
        if limits_calls(prop) and result.verdict is Verdict.VIOLATED:
            if prop.component in self.capacities and not is_named:
                return
            self.capacities[prop.component] = prop.doc
        is_open = result.verdict is Verdict.UNKNOWN and not result.trace
        if is_internal(prop) and is_open and not is_named:
            self._undecided.append(result)
        elif is_named or is_listed(result):
            self._listed.append(result)

    def list_for_terminal(self) -> list[Row]:
        """Return a row for each guarantee or other property. The full level adds all parts and clauses."""
        rows = []
        for result in self._listed:
            if not self._is_full and self._is_implied(result):
                continue
            cell = self._build_cell(result)
            if failed := self._find_failed_part(result):
                verdict = f"{failed.text}; otherwise it {click.unstyle(cell.text)}"
                cell = replace(cell, text=click.style(verdict, fg="red"))
            rows.append((name_property(result.prop, self._report.system), cell))
            if self._is_full:
                rows += self._list_clause_rows(result)
            rows += list_kind_rows(result)
        return [*rows, *self._fold_assertions()]

    def _is_implied(self, result: Result) -> bool:
        """Return whether another row of the same guarantee says all that matters about a result."""
        if result.name in self._named or result.counterexamples:
            return False
        if self._find_failed_part(result):
            return not result.caveats
        name = map_parts(self._report.system).get(result.name)
        guarantee = next((other for other in self._listed if other.name == name), None)
        if guarantee is None:
            return False
        if result.verdict is Verdict.VIOLATED:
            return guarantee.verdict is Verdict.VIOLATED and fails_before_rest(result)
        says_the_same = self._build_cell(result).text == self._build_cell(guarantee).text
        return says_the_same or (result.verdict is Verdict.HOLDS and not result.caveats)

    def list_for_page(self) -> list[Row]:
        """Return a row for each guarantee, and below it the parts that have more to show."""
        system = self._report.system
        by_name = {result.name: result for result in self._listed}
        parts = map_parts(system)
        rows = []
        for result in _put_parts_below(self._listed, parts):
            cell = self._build_cell(result)
            if failed := self._find_failed_part(result):
                cell = replace(cell, status=Verdict.VIOLATED.value, failed_part=failed)

            guarantee = by_name.get(parts.get(result.name, ""))
            own_rows = []
            if guarantee is None:
                own_rows.append((name_property(result.prop, system), cell))
            elif self._adds_to(guarantee, result):
                own_rows.append((f"  {describe_part(result.name, guarantee.name)}", cell))
            own_rows += [*self._list_clause_rows(result), *list_kind_rows(result)]

            evidence = failed.result if failed else result
            is_expected = evidence.name in self._expected
            rows += _mark_expected(own_rows) if is_expected else own_rows
        return [*rows, *self._fold_assertions()]

    def _adds_to(self, guarantee: Result, part: Result) -> bool:
        """Return whether a part has anything to show that the row of its guarantee lacks."""
        if part.verdict is Verdict.HOLDS and not part.is_qualified:
            return False
        failed = self._find_failed_part(guarantee)
        if failed is None or len(part.caveats) > 1:
            return True
        return failed.result is not part

    def _build_cell(self, result: Result) -> Cell:
        is_proof = result.verdict is Verdict.HOLDS and not is_witness(result.prop)
        names_method = is_proof and result.note != "; ".join(result.assumptions)
        if names_method and self._omits_methods:
            result = replace(result, note="; ".join(("proved", *result.assumptions)))
        return build_cell(result, expected=is_ruled_out(self._report.job, result))

    def _find_failed_part(self, result: Result) -> FailedPart | None:
        report = self._report
        return find_failed_part(result, report.system, report.results)

    def _list_clause_rows(self, result: Result) -> list[Row]:
        clauses = judge_clauses(self._report.system, result)
        if self._is_full or needs_clause_rows(result, clauses):
            return list_clause_rows(clauses)
        return []

    def _fold_assertions(self) -> Iterator[Row]:
        """Yield one row for all assertions in components that are unknown for the same reason."""
        groups: dict[str, list[Result]] = {}
        for result in self._undecided:
            groups.setdefault(build_cell(result).text, []).append(result)
        for group in groups.values():
            yield f"{many(len(group), 'assertion')} in components", build_cell(group[0])


def summarise_verdicts(report: Report) -> str:
    """Return on one line what a model has checked, so that a summary shows if a property was weakened.

    Assertions that hold are only counted, and a guarantee stands for its parts that hold.
    """
    parts = map_parts(report.system)
    names_by_verdict: dict[str, list[str]] = {}
    assertions = 0
    for result in filter(is_listed, report.results):
        holds = result.verdict is Verdict.HOLDS
        if holds and isinstance(result.prop, Assertion):
            assertions += 1
        elif not (holds and result.name in parts):
            verdict = f"{result.word} vacuously" if result.vacuous is Vacuous.YES else result.word
            names_by_verdict.setdefault(verdict, []).append(rename_parts(result.name, parts))
    if assertions:
        names_by_verdict.setdefault(Verdict.HOLDS.value, []).append(many(assertions, "assertion"))

    groups = [f"{verdict}: {', '.join(names)}" for verdict, names in names_by_verdict.items()]
    return "; ".join(groups) or "no properties"


def _put_parts_below(results: Sequence[Result], parts: Mapping[str, str]) -> list[Result]:
    """Return the results with each part right after its guarantee. The checker may list it first."""
    positions = {result.name: position for position, result in enumerate(results)}

    def rank(result: Result) -> tuple[int, bool]:
        guarantee = parts.get(result.name, "")
        if guarantee in positions:
            return positions[guarantee], True
        return positions[result.name], False

    return sorted(results, key=rank)


def _list_expected_violations(report: Report | Simulation | Proof) -> set[str]:
    """Return the properties that are violated just as the model says."""
    if not report.job.expectations:
        return set()
    violated = {result.name for result in report.results if result.verdict is Verdict.VIOLATED}
    failing = {surprise.property for surprise in report.surprises}
    unmentioned = {result.name for result in list_unmentioned(report.job, report.results)}
    return violated - failing - unmentioned


def _mark_expected(rows: Sequence[Row]) -> list[Row]:
    violated = Verdict.VIOLATED.value
    return [(name, replace(cell, is_expected=cell.status == violated)) for name, cell in rows]
