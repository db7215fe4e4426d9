"""Checks logs against a spec: reads both, decides, and explains the result."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import islice, product
from pathlib import Path

from dsmc.analyses.conformance.gaps import find_lost_batches, insert_lines
from dsmc.analyses.conformance.ids.checking import IdChecker
from dsmc.analyses.conformance.ids.finding import choose_checker
from dsmc.analyses.conformance.numbering import MOST_MAPPINGS, list_mappings, renumber
from dsmc.analyses.conformance.reading import Logs, load_rules, read_logs
from dsmc.analyses.conformance.reading.errors import OUT_OF_RANGE
from dsmc.analyses.conformance.reading.joining import list_orders
from dsmc.analyses.conformance.report import NO_EVENTS, LogReport, LogVerdict
from dsmc.analyses.conformance.skew import parse_skew
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.interpreter import raised_limits
from dsmc.base.limits import LimitReached, enforce
from dsmc.base.source import NOWHERE
from dsmc.checker.configuration import Configuration, evaluate_configuration
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import Cause, Stop, catch_stop, cause_of, stop_of
from dsmc.frontend.compile import load
from dsmc.frontend.project import Job
from dsmc.ir.types import Role

#: How many orders of the lines that nodes have in several files are checked.
_MOST_ORDERS = 32
#: The stops after which no other order of rotated files is checked.
_FINAL_CAUSES = frozenset(Cause) - {Cause.STATE_LIMIT}


@raised_limits()
def check_logs(
    spec: Job | Path | str,
    logs: Iterable[Path | str] | Path | str,
    *,
    rules: Path | str | None = None,
    skew: float | str | None = None,
    limits: Limits = Limits(),  # noqa: B008
    complete: bool = False,
) -> LogReport:
    """Check whether a run of a spec emits the events in some log files. Raises `SpecError` on bad input.

    `spec` is a file, or a job from `load`. Clocks differ by at most `skew`, which is a number of
    seconds or a duration such as "50ms". None or "any" ignores them. If the logs are `complete`, they
    cover the whole run of every node and show every crash.
    """
    skew = parse_skew(skew)
    name = (spec.name or spec.path.stem) if isinstance(spec, Job) else Path(spec).stem
    report = LogReport(name, LogVerdict.UNKNOWN)
    try:
        with enforce(limits.seconds, limits.memory):
            job = spec if isinstance(spec, Job) else take_only(load(spec))
            report = LogReport(job.name or name, LogVerdict.UNKNOWN)
            paths = [logs] if isinstance(logs, str | Path) else list(logs)
            report = LogChecker(job, complete=complete).check(paths, rules, skew, limits.states)
    except (LimitReached, MemoryError) as error:
        return report if report.files else replace(report, reason=stop_of(error))
    if cause_of(report.reason) is Cause.INTERRUPTED:
        raise KeyboardInterrupt
    return report


def take_only(jobs: Sequence[Job]) -> Job:
    """Return the one model that describes the logged system. Raises `Mistakes` if there are several."""
    if len(jobs) > 1:
        message = f"`{jobs[0].path}` has {len(jobs)} models, and logs are checked against one"
        help = f"choose one of {', '.join(job.name for job in jobs)} with `--model`"
        raise Mistakes((Diagnostic("D781", message, NOWHERE, "", help),))
    return jobs[0]


class LogChecker:
    """A spec, compiled for checking logs. Raises `Mistakes`."""

    def __init__(self, job: Job, *, complete: bool = False) -> None:
        self._job, self._complete = job, complete
        self._checker, self._sharing = choose_checker(job, complete=complete)
        self._system = self._checker.system

    def evaluate_configuration(self) -> Configuration:
        """Return the constants, faults and assumptions for the report.

        The spec with a single id has the same ones unless the ids are nodes, and is already type-checked.
        """
        checker = self._checker
        if isinstance(checker, IdChecker) and not isinstance(checker.type, Role):
            return evaluate_configuration(checker.single.job)
        return evaluate_configuration(self._job)

    def check(
        self,
        paths: Sequence[Path | str],
        rules: Path | str | None = None,
        skew: float | None = None,
        max_states: int | None = None,
    ) -> LogReport:
        """Return the report. Once the logs are read, a limit or an interrupt makes its verdict unknown."""
        began, system = time.monotonic(), self._system
        loaded = load_rules(Path(rules), system) if rules else None
        try:
            logs = read_logs(paths, system, loaded, job=self._job, uses_clocks=skew is not None)
        except Mistakes as error:
            raise Mistakes(tuple(map(self._add_sharing, error.diagnostics))) from None
        reports: list[tuple[Logs, LogReport]] = []
        for joined in (logs, *logs.alternatives):
            report = self._check_joined(joined, skew, max_states)
            reports.append((joined, report))
            if report.conforms or cause_of(report.reason) in _FINAL_CAUSES:
                break
        else:
            _, report = min(reports, key=lambda pair: _rate_fit(*pair))
        if report.reason == NO_EVENTS and not rules:
            report = replace(report, reason=f"{NO_EVENTS}; map lines to events with `--rules`")
        sharing = next((one.text for one in self._sharing if one.is_notable), "")
        return replace(report, sharing=report.sharing or sharing, seconds=time.monotonic() - began)

    def _check_joined(self, logs: Logs, skew: float | None, max_states: int | None) -> LogReport:
        """Return the report for one order of the rotated files."""
        report = self._check_orders(logs, skew, max_states)
        if report.unexplained and not isinstance(report.reason, Stop):
            with catch_stop() as caught:
                restored = self._restore_batches(logs, skew, max_states)
                report = restored or self._try_other_mappings(report, logs, max_states)
            if caught.reason:
                report = report.retract(caught.reason)
        return report

    def _add_sharing(self, error: Diagnostic) -> Diagnostic:
        """Say why a spec with too few ids needs their number."""
        about = (one.text for one in self._sharing if f"`{one.type}`" in error.message)
        text = next(about, "") if error.code == OUT_OF_RANGE else ""
        return replace(error, message=f"{error.message}; {text}") if text else error

    def _check_orders(self, logs: Logs, skew: float | None, max_states: int | None) -> LogReport:
        """Logs diverge only if nothing is lost, and in every order that a node's files allow."""
        first = self._checker.check(logs, skew, max_states)
        if first.verdict is not LogVerdict.DIVERGES:
            return first
        if gap := next((file.gap for file in logs.files if file.gap), ""):
            return first.retract(f"the logs do not fit, but an event may be lost at {gap}")
        doubtful = (f"{file.name}:{file.doubtful}" for file in logs.files if file.doubtful)
        if (place := first.unexplained[0].place) in doubtful:
            return first.retract(f"a log may end early: the id at {place} may be cut short")
        each = [
            islice(list_orders(lines, skew), _MOST_ORDERS + 1) for lines in logs.entries.values()
        ]
        doubt = "the logs may fit if the files of one node interleave differently; " + (
            "give --skew" if skew is None else "lower --skew, or give each replica its own node"
        )
        with catch_stop() as caught:
            for number, order in enumerate(islice(product(*each), 1, None), 1):
                if number == _MOST_ORDERS:
                    return first.retract(doubt)
                entries = dict(zip(logs.entries, order, strict=True))
                other = self._checker.check(replace(logs, entries=entries), skew, max_states)
                if isinstance(other.reason, Stop) or (other.conforms and skew is not None):
                    return other
                if other.verdict is not LogVerdict.DIVERGES:
                    first = first.retract(doubt)
        if caught.reason:
            return first.retract(caught.reason)
        return first

    def _restore_batches(
        self, logs: Logs, skew: float | None, max_states: int | None
    ) -> LogReport | None:
        """Return the report if the logs conform with the events that kills may have kept from them."""
        if self._complete or not find_lost_batches(logs):
            return None
        lost = self._checker.find_lost_lines(logs, skew)
        report = self._checker.check(insert_lines(logs, lost), skew, max_states) if lost else None
        if report is None or not report.conforms:
            return None
        counts = Counter((line.event, f"{after.file}:{after.line}") for line, after in lost)
        assumed = (
            f"{count:,} × `{event}` lost in the last batch before the restart at {place}"
            for (event, place), count in counts.items()
        )
        return replace(report, assumptions=(*report.assumptions, *assumed))

    def _try_other_mappings(
        self, first: LogReport, logs: Logs, max_states: int | None
    ) -> LogReport:
        """Logs diverge only if they do so whichever nodes their ids stand for."""
        mappings = list_mappings(self._checker.lowered, logs.guesses)
        if len(mappings) > MOST_MAPPINGS:
            names = " and ".join(f"`{of.name}`" for of in mappings[0])
            advice = "name them under `[nodes]` or `[values]` in a rules file"
            return first.retract(f"the ids of {names} may be in the wrong order; {advice}")
        reports = [first]
        for mapping in mappings[1:]:
            last = self._check_orders(renumber(self._system, logs, mapping), first.skew, max_states)
            reports.append(last)
            if last.conforms or isinstance(last.reason, Stop):
                break
        else:
            last = min(reports, key=lambda report: _rate_fit(logs, report))
        return replace(last, states=sum(report.states for report in reports))


def _rate_fit(logs: Logs, report: LogReport) -> tuple[bool, int, int]:
    """Lower is better: no divergence, then few lines left unexplained, then a late first one."""
    places = [(one.file, one.line) for one in report.unexplained]
    left = sum(
        len(lines) - number
        for lines in logs.entries.values()
        for number, line in enumerate(lines)
        if (line.file, line.line) in places
    )
    return report.verdict is LogVerdict.DIVERGES, left, -places[0][1] if places else 0
