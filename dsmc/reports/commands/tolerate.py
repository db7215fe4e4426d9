"""The result of `dsmc tolerate` as a document, JSON and Graphviz source."""

from __future__ import annotations

from functools import partial
from typing import Any

import click

from dsmc.base.escaping import escape_dot
from dsmc.base.plurals import many
from dsmc.checker.comparison.tolerance.lattice import Point, is_within
from dsmc.checker.comparison.tolerance.pins import describe_pin
from dsmc.checker.comparison.tolerance.results import Profile, Tolerance
from dsmc.checker.ledger import is_witness
from dsmc.checker.options import within
from dsmc.checker.review.availability import demand_partition
from dsmc.checker.review.unseen_rows import list_unseen_rows
from dsmc.engine.outcome import Verdict
from dsmc.reports.basis import Basis, find_basis
from dsmc.reports.document import Document, Table, build_cell, is_listed, name_property, title
from dsmc.reports.json import of_job
from dsmc.traces.model import Trace
from dsmc.traces.render.json import as_data

#: A larger lattice is unreadable, so only its boundary is drawn.
_MAX_DRAWN = 36
_COLOURS = {Verdict.HOLDS: "#d7f0dc", Verdict.VIOLATED: "#fadbd8", Verdict.UNKNOWN: "#fdf0c8"}


def build_document(found: Tolerance, *, traces: bool, pin: bool) -> Document:
    """Return the boundary of each property, and the lattices in which the verdict varies."""
    rows = []
    page_rows = []
    shown: list[Trace | str] = []
    listed = [
        profile
        for profile in found.profiles
        if any(is_listed(result) for _, _, result in profile.list_boundary())
    ]
    for profile in listed or found.profiles:
        name = name_property(profile.prop, found.system)
        for number, (word, point, result) in enumerate(profile.list_boundary()):
            budget = describe_budget(profile, word, point)
            verdict = build_cell(result, is_brief=result.verdict is not Verdict.UNKNOWN)
            rows.append(("" if number else name, verdict, budget))
            page_rows.append((f"{result.name} {budget}", verdict))
            if traces and result.trace and not is_witness(profile.prop):
                shown += [click.style(f"{result.name} {budget}", bold=True), result.trace]

    varying = (profile for profile in found.profiles if len(profile.list_boundary()) > 1)
    return Document(
        title(found),
        Table(("property", "verdict", "faults"), rows),
        list_notes(found),
        shown,
        conclusion=render_pins(found) if pin else "",
        page_table=Table(("property and faults", "verdict"), page_rows),
        lattices=[(f"Fault budgets of {p.prop.name}", partial(render_dot, p)) for p in varying],
    )


def find_tolerance_basis(found: Tolerance) -> Basis:
    """Return the basis of the verdicts at the boundaries."""
    list_own_warnings = partial(demand_partition, found.job, found.results)
    basis = find_basis(found.job, found.results, list_own_warnings=list_own_warnings)
    return basis.add_caveats(list_unseen_rows(found.system))


def render_pins(found: Tolerance) -> str:
    """Return the lines that make a model expect this result."""
    lines = ["", f"faults {{ {'; '.join(found.lattice.list_lines(found.lattice.top))} }}"]
    lines += filter(None, map(_write_expectation, found.profiles))
    lines += [
        f"# {profile.prop.name} is not pinned: unknown with {found.lattice.describe(profile.unknown[0])}"
        for profile in found.profiles
        if profile.unknown and not is_witness(profile.prop)
    ]
    return "\n".join(lines) + "\n"


def describe_budget(profile: Profile, word: str, point: Point) -> str:
    """Return the budgets that a row of the boundary stands for."""
    if word == "up to" and point == profile.lattice.top:
        return "with every budget"
    text = f"{word} {profile.lattice.describe(point)}"
    result = profile.evidence[point].result
    others = profile.count_unknown(result.note) - 1 if result.verdict is Verdict.UNKNOWN else 0
    return f"{text}, and {many(others, 'other budget')}" if others else text


def list_notes(found: Tolerance) -> list[str]:
    """Return the scope and cost of the result, and the unmet expectations."""
    lattice = found.lattice
    notes = [
        f"{many(len(lattice.points), 'budget')} up to {lattice.describe(lattice.top)}",
        f"{many(found.checks, 'check')}, {many(found.states, 'state')}",
    ]
    return notes + [f"expected: {s.expected}; found: {s.found}" for s in found.surprises]


def _write_expectation(profile: Profile) -> str | None:
    if profile.unknown or is_witness(profile.prop):
        return None
    return f"expect {profile.prop.name} {describe_pin(profile)}"


def render_data(found: Tolerance) -> dict[str, Any]:
    """Return the `dsmc-tolerance-1` object."""
    return {
        **of_job("tolerance", found.job),
        "spec": found.system.title,
        "faults": [axis.describe(axis.top) for axis in found.lattice.axes],
        "within": within(found.system),
        "checks": found.checks,
        "states": found.states,
        "as_expected": not found.surprises,
        "surprises": [{"expected": s.expected, "found": s.found} for s in found.surprises],
        "properties": [_render_profile(profile) for profile in found.profiles],
    }


def _render_profile(profile: Profile) -> dict[str, Any]:
    def list_limits(point: Point) -> list[int | None]:
        return [axis.limit(n) for axis, n in zip(profile.lattice.axes, point, strict=True)]

    def render_point(point: Point) -> dict[str, Any]:
        evidence = profile.evidence[point]
        return {
            "budget": list_limits(point),
            "faults": "; ".join(profile.lattice.list_lines(point)),
            "verdict": evidence.result.verdict.value,
            "note": evidence.result.note,
            "checked_at": None if evidence.checked_at is None else list_limits(evidence.checked_at),
        }

    def render_run(point: Point) -> dict[str, Any]:
        trace = profile.evidence[point].result.trace
        return render_point(point) | {"trace": trace and as_data(trace)}

    return {
        "name": profile.prop.name,
        "witness": is_witness(profile.prop),
        "largest": [render_point(point) for point in profile.largest],
        "smallest": [render_run(point) for point in profile.smallest],
        "expectation": _write_expectation(profile),
        "points": [render_point(point) for point in profile.lattice.points],
    }


def render_dot(profile: Profile) -> str:
    """Return the Hasse diagram of the budgets, coloured by verdict, with the boundary in bold."""
    lattice = profile.lattice
    caption = profile.prop.name
    boundary = {point for _, point, _ in profile.list_boundary()}
    points = lattice.points
    if len(points) > _MAX_DRAWN:
        caption += f" (the boundary of {len(points):,} budgets)"
        points = tuple(p for p in points if p in boundary or p in (points[0], lattice.top))

    lines = [
        f"graph [label={escape_dot(caption)} labelloc=t rankdir=BT fontname=Helvetica]",
        'node [shape=box style="rounded,filled" fontname=Helvetica fontsize=11 color="#999999"]',
        'edge [arrowhead=none color="#999999"]',
    ]
    for number, point in enumerate(points):
        result = profile.evidence[point].result
        label = escape_dot("\n".join([result.word.upper(), lattice.describe(point, "\n"), ""]))
        bold = " penwidth=2.5 color=black" if point in boundary else ""
        lines.append(f'{number} [label={label} fillcolor="{_COLOURS[result.verdict]}"{bold}]')

        below = {n: lower for n, lower in enumerate(points[:number]) if is_within(lower, point)}
        for lower_number, lower in below.items():
            is_indirect = any(
                lower != other and is_within(lower, other) for other in below.values()
            )
            if not is_indirect:
                lines.append(f"{lower_number} -> {number}")
    return "digraph lattice {\n" + "".join(f"  {line}\n" for line in lines) + "}\n"
