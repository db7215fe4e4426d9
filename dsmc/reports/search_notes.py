"""The lines of a report about its search: how far it got, with which reductions, and what to try next."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator

from dsmc.base.caveats import MethodNote, ObstacleNote
from dsmc.base.plurals import count_states, many
from dsmc.checker.api import Report
from dsmc.checker.options import SmallerModel
from dsmc.checker.results import Result
from dsmc.engine.outcome import Engine, ReductionList, Verdict
from dsmc.engine.stop import Cause
from dsmc.reports.document import is_internal
from dsmc.reports.symbolic import describe_symbolic
from dsmc.traces.formats import Detail

_SKIPPED_RANGE_ERRORS = "did not look for later range errors; `--property no_range_error` does"
_RAISE_LIMIT = "help: to decide this, raise the limit that ended the search"
_ALL_DECIDED = "all properties are decided"
_NOTHING_LEFT = "this search could decide nothing more"
#: Other attempts are mentioned if they took this many seconds.
_NOTICEABLE = 5.0
#: The text names this many of the activities that took the time. JSON has all.
_LISTED_ACTIVITIES = 3
#: A longer list of reductions gets several lines.
_WIDTH = 110


def is_undecided(report: Report) -> bool:
    """Return whether a search has failed to decide a property. A vacuous or unchecked one does not count."""
    unknown = (result for result in report.results if result.verdict is Verdict.UNKNOWN)
    return any(not (result.vacuity or result.is_unchecked) for result in unknown)


def list_limiting_notes(report: Report) -> list[str]:
    """Return the notes without those that only say how the verdicts were reached."""
    has_violation = any(result.verdict is Verdict.VIOLATED for result in report.results)
    is_settled = has_violation and not is_undecided(report)
    omitted = (MethodNote, ObstacleNote) if is_settled else (MethodNote,)
    notes = [
        note
        for note in filter(None, report.notes)
        if not isinstance(note, omitted) and note != report.statistics.reductions
    ]

    # A report without a violation reads as if the design had no bug.
    if report.skips_range_errors and not has_violation and not report.surprises:
        notes.append(f"note: {_SKIPPED_RANGE_ERRORS}")
    return notes


def summarise_search(report: Report) -> str:
    """Return the number of states, and whether they are all."""
    if report.rounds is not None:
        return _rounds(report)

    statistics = report.statistics
    ends_at_violation = statistics.cause is Cause.FIRST_FOUND and statistics.states > 0
    if statistics.engine.name == "z3" or (statistics.stopped and not statistics.states):
        return _covered(report)
    if statistics.complete:
        extent = "exhaustive"
    elif statistics.stopped and not ends_at_violation:
        extent = "; ".join(
            filter(None, [_describe_depth(report), f"stopped: {statistics.stopped}"])
        )
    else:
        extent = f"stopped early: {_explain_stop(report)}"
    if report.cached:
        extent += ", cached"
    if statistics.engine.name == "symbolic":  # its states have a line of their own
        return extent
    return f"{count_states(statistics.states)}; {extent}"


def list_search_notes(report: Report, detail: Detail, *, lists_attempts: bool) -> list[str]:
    """Return all lines about the search. After an unknown result, the reductions follow the advice."""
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
    advice = advise_on_unknown(report, Detail.FULL)
    return [*counts, *advice, "", *notes] if advice else [*notes, *counts]


def _name_properties(results: list[Result]) -> str:
    """List properties as the table does, which only counts the assertions in components."""
    names = [result.name for result in results if not is_internal(result.prop)]
    if assertions := len(results) - len(names):
        names.append(f"{many(assertions, 'assertion')} in components")
    return ", ".join(names)


def advise_on_unknown(report: Report, detail: Detail) -> list[str]:
    """Return what a check with an unknown result has covered, and the next step; at the full level, all."""
    is_full = detail is Detail.FULL
    notes = []
    if report.smaller:
        from dsmc.reports.smaller import describe_instances

        notes += ["", *describe_instances(report, with_growth=is_full)]
    found = report.explosion
    if found is None:
        has_help = any(unmet.is_cut_short for unmet in report.surprises)
        needs_help = report.is_limited and report.surprises and not (has_help or report.interrupted)
        return [*notes, _RAISE_LIMIT] if needs_help else notes

    verified: dict[tuple[str, ...], list[Result]] = {}
    for result in report.results:
        verified.setdefault(result.verified, []).append(result)
    sections = {
        "verified": [
            f"{_name_properties(results)}: no violation {'; none '.join(scopes)}"
            for scopes, results in verified.items()
            if scopes
        ],
    }
    if is_full:
        counts = [f"{count:>6,}  {label}" for label, count in found.values]
        sections[f"distinct values in {found.sample:,} sampled states"] = counts
    advice = found.advice if is_full else found.advice[:1]
    sections["to try next"] = [*_describe_model(found.model), *advice]
    notes.append("")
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
    if statistics.is_by_diagrams and statistics.complete:
        how = "cached" if cached else f"in {statistics.seconds:.2f} s"
        return f"{count_states(statistics.states)}; exhaustive, {how}"
    counts = many(statistics.transitions, "transition")
    if statistics.engine.name != "symbolic":  # that has a line of its own
        counts = f"{many(statistics.states, 'state')}, {counts}"
    rate = (statistics.transitions - statistics.earlier) / max(statistics.seconds, 1e-9)
    engine = describe_engine(statistics.engine, rate, "transitions")
    seconds = f"{statistics.seconds:.2f} s{engine}"
    if statistics.complete:
        how = "cached" if cached else f"in {seconds}"
        return f"{counts}, depth {statistics.depth}; exhaustive, {how}"
    why = _explain_stop(report)
    if not statistics.states and statistics.stopped and any(r.steps for r in report.results):
        return f"stopped: {why}"  # the search that found the runs left no counts
    if depth := _describe_depth(report):
        counts += f", {depth}"
    if statistics.cause is Cause.TIME_LIMIT and not cached:  # other work took the rest of the time
        return f"{counts}; this search took {seconds}; the whole check stopped: {why}"
    return f"{counts}; stopped{', cached' if cached else f' after {seconds}'}: {why}"


def _explain_stop(report: Report) -> str:
    is_unknown = any(result.verdict is Verdict.UNKNOWN for result in report.results)
    return report.statistics.stopped or (_NOTHING_LEFT if is_unknown else _ALL_DECIDED)


def _describe_depth(report: Report) -> str:
    """Return how far an unfinished search has seen every state."""
    statistics = report.statistics
    if not statistics.depth:
        return "initial states not fully enumerated"
    # The bound of each property counts steps, not levels, and may come from another search.
    states_bounds = report.explosion and any(result.verified for result in report.results)
    if statistics.complete_depth and not states_bounds:
        return f"complete to depth {statistics.complete_depth}"
    return ""


def describe_engine(engine: Engine, rate: float, what: str) -> str:
    """What ran, and how fast: worth saying of what took a while."""
    if engine.name != "c":
        return ""
    threads = f"{engine.threads} thread{'s' * (engine.threads != 1)}"
    speed = f"{rate / 1e6:.1f} M" if rate >= 1e5 else f"{rate:,.0f}"
    compilers = "tcc and cc" if engine.is_mixed else engine.compiler
    return f" (C by {compilers}, {threads}, {speed} {what}/s)"
