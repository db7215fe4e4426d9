"""The lines of a report about its search: how far it got, with which reductions, and what to try next."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator

from dsmc.base.caveats import MethodNote
from dsmc.base.plurals import many
from dsmc.checker.api import Report
from dsmc.checker.options import SmallerModel
from dsmc.engine.outcome import Engine, ReductionList, Verdict
from dsmc.engine.stop import Cause
from dsmc.reports.symbolic import describe_symbolic
from dsmc.traces.formats import Detail

_SKIPPED_RANGE_ERRORS = "did not look for later range errors; `--property no_range_error` does"
_ALL_DECIDED = "all properties are decided"
_NOTHING_LEFT = "this search could decide nothing more"
#: Other attempts are mentioned if they took this many seconds.
_NOTICEABLE = 5.0
#: The text names this many of the activities that took the time. JSON has all.
_LISTED_ACTIVITIES = 3
#: A longer list of reductions gets several lines.
_WIDTH = 110


def list_limiting_notes(report: Report) -> list[str]:
    """Return the notes without those that only say how the verdicts were reached."""
    reductions = report.statistics.reductions
    notes = [
        note
        for note in filter(None, report.notes)
        if not isinstance(note, MethodNote) and note != reductions
    ]

    # A report without a violation reads as if the design had no bug.
    has_violation = any(result.verdict is Verdict.VIOLATED for result in report.results)
    if report.skips_range_errors and not has_violation and not report.surprises:
        notes.append(f"note: {_SKIPPED_RANGE_ERRORS}")
    return notes


def summarise_search(report: Report) -> str:
    """Return the number of states, and whether they are all."""
    if report.rounds is not None:
        return _rounds(report)

    statistics = report.statistics
    ends_at_violation = statistics.cause is Cause.FIRST_FOUND and statistics.states > 0
    if statistics.engine.name == "z3" or (statistics.stopped and not ends_at_violation):
        return _covered(report)
    reason = statistics.stopped or _ALL_DECIDED
    extent = "exhaustive" if statistics.complete else f"stopped early: {reason}"
    if report.cached:
        extent += ", cached"
    if statistics.engine.name == "symbolic":  # its states have a line of their own
        return extent
    return f"{many(statistics.states, 'state')}; {extent}"


def list_search_notes(report: Report, detail: Detail, *, lists_attempts: bool) -> list[str]:
    """Return the lines about the search. After an unknown result, the reductions follow the advice."""
    notes: list[str] = []
    used = report.statistics.reductions
    is_unknown = any(result.verdict is Verdict.UNKNOWN for result in report.results)
    for note in sorted(filter(None, report.notes), key=lambda note: is_unknown and note == used):
        if note != used:
            notes.append(note)
        elif lists_attempts:
            notes += _list_reductions(used)
        else:
            notes += _summarise_reductions(used)
    counts = [
        *filter(None, describe_symbolic(report)),
        _rounds(report) or _covered(report),
    ]
    if report.skips_range_errors and detail is Detail.FULL:
        counts.append(_SKIPPED_RANGE_ERRORS)
    counts += _describe_time_spent(report)
    if detail is Detail.FULL and not lists_attempts:
        counts += _other_searches(report)
    advice = _explosion(report, detail)
    if report.smaller:
        from dsmc.reports.smaller import describe_instances

        advice = ["", *describe_instances(report), *advice]
    return [*counts, *advice, "", *notes] if advice else [*notes, *counts]


def _explosion(report: Report, detail: Detail) -> list[str]:
    found = report.explosion
    if found is None:
        return []
    verified: dict[tuple[str, ...], list[str]] = {}
    for result in report.results:
        verified.setdefault(result.verified, []).append(result.name)
    sections = {
        "verified": [
            f"{', '.join(names)}: no violation {'; none '.join(scopes)}"
            for scopes, names in verified.items()
            if scopes
        ],
    }
    if detail is Detail.FULL:
        counts = [f"{count:>6,}  {label}" for label, count in found.values]
        sections[f"distinct values in {found.sample:,} sampled states"] = counts
    sections["to try next"] = [*_describe_model(found.model), *found.advice]
    notes = [""]
    for head, lines in sections.items():
        notes += [f"{head}:", *(f"  {line}" for line in lines)] if lines else []
    return notes


def _describe_model(model: SmallerModel | None) -> list[str]:
    if model is None:
        return []
    return [
        "for CI, paste this model of the largest instance that was decided:",
        *(f"  {line}" for line in model.lines),
        *(f"  it leaves out the runs {omission}" for omission in model.omissions),
    ]


def _summarise_reductions(used: ReductionList) -> list[str]:
    """Name each kind of reduction, in one paragraph for each search."""
    lines: list[str] = []
    for search, reduction in used.brief:
        if search:
            lines.append(f"{search}, with reductions: {reduction}")
        elif not lines:
            lines.append(f"reductions: {reduction}")
        elif len(lines[-1]) + len(reduction) < _WIDTH:
            lines[-1] += f"; {reduction}"
        else:
            lines[-1] += ";"
            lines.append(f"  {reduction}")
    return lines


def _list_reductions(used: ReductionList) -> Iterator[str]:
    """One reduction per line, under a heading for each search."""
    for number, (search, reduction) in enumerate(used.items):
        if search or not number:
            yield f"{search}, with reductions:" if search else "reductions:"
        yield from textwrap.wrap(reduction, _WIDTH, initial_indent="  ", subsequent_indent="    ")


def _describe_time_spent(report: Report) -> list[str]:
    """Return the line that names the longest activities of a check with an unknown result."""
    if not report.time_spent:
        return []
    total = sum(activity.seconds for activity in report.time_spent)
    longest = report.time_spent[:_LISTED_ACTIVITIES]
    parts = [f"{activity.seconds:.2f} s {activity.name}" for activity in longest]
    return [f"time: {total:.2f} s, with {', '.join(parts)}"]


def _other_searches(report: Report) -> list[str]:
    """Account for the time that the reported search does not explain."""
    total = sum(entry.seconds for entry in report.attempts)
    if (
        report.cached
        or len(report.attempts) <= 1
        or total - report.statistics.seconds < _NOTICEABLE
    ):
        return []
    return [f"{len(report.attempts)} attempts took {total:.1f} s; --explain-reductions lists them"]


def _rounds(report: Report) -> str:
    """What a lineage-driven search has looked at."""
    r = report.rounds
    if r is None:
        return ""
    runs = f"{many(r.runs, 'run')} of {r.number} rounds"
    stopped = f"; stopped: {report.statistics.stopped}" if report.statistics.stopped else ""
    return (
        f"{runs}, faults up to round {r.with_faults}, in {report.statistics.seconds:.2f} s{stopped}"
    )


def _covered(report: Report) -> str:
    statistics, cached = report.statistics, report.cached
    if statistics.engine.name == "z3":
        most = max(0, statistics.depth - 1)
        return f"bounded model checking up to {most} steps, in {statistics.seconds:.2f} s"
    counts = many(statistics.transitions, "transition")
    if statistics.engine.name != "symbolic":  # that has a line of its own
        counts = f"{many(statistics.states, 'state')}, {counts}"
    rate = (statistics.transitions - statistics.earlier) / max(statistics.seconds, 1e-9)
    engine = describe_engine(statistics.engine, rate, "transitions")
    seconds = f"{statistics.seconds:.2f} s{engine}"
    if statistics.complete:
        how = "cached" if cached else f"in {seconds}"
        return f"{counts}, depth {statistics.depth}; exhaustive, {how}"
    is_unknown = any(result.verdict is Verdict.UNKNOWN for result in report.results)
    why = statistics.stopped or (_NOTHING_LEFT if is_unknown else _ALL_DECIDED)
    if not statistics.states and statistics.stopped and any(r.steps for r in report.results):
        return f"stopped: {why}"  # the search that found the runs left no counts
    # The bound of each property counts steps, not levels, and may come from another search.
    states_bounds = report.explosion and any(result.verified for result in report.results)
    if not statistics.depth:
        counts += ", initial states not fully enumerated"
    elif statistics.complete_depth and not states_bounds:
        counts += f", complete to depth {statistics.complete_depth}"
    if statistics.cause is Cause.TIME_LIMIT and not cached:  # other work took the rest of the time
        return f"{counts}; this search took {seconds}; the whole check stopped: {why}"
    return f"{counts}; stopped{', cached' if cached else f' after {seconds}'}: {why}"


def describe_engine(engine: Engine, rate: float, what: str) -> str:
    """What ran, and how fast: worth saying of what took a while."""
    if engine.name != "c":
        return ""
    threads = f"{engine.threads} thread{'s' * (engine.threads != 1)}"
    speed = f"{rate / 1e6:.1f} M" if rate >= 1e5 else f"{rate:,.0f}"
    compilers = "tcc and cc" if engine.is_mixed else engine.compiler
    return f" (C by {compilers}, {threads}, {speed} {what}/s)"
