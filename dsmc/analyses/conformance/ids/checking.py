"""Decides logs id by id, and reports the counts and the first divergence."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import NamedTuple, cast

from dsmc.analyses.conformance.gaps import find_lost_batches, find_lost_lines
from dsmc.analyses.conformance.ids.beginning import Beginning, add_start_lines
from dsmc.analyses.conformance.ids.finishing import (
    assume_in_progress,
    assume_values_suffice,
    finish_together,
)
from dsmc.analyses.conformance.ids.guiding import guide_by_id, guide_one_id
from dsmc.analyses.conformance.ids.merging import Merger
from dsmc.analyses.conformance.ids.ownership import Ownership
from dsmc.analyses.conformance.ids.resizing import IdType, resize
from dsmc.analyses.conformance.ids.scripting import Script, Scripter
from dsmc.analyses.conformance.ids.splitting import COMMON, Split, widen
from dsmc.analyses.conformance.late import ADVICE, LATE, find_late_nodes
from dsmc.analyses.conformance.reading import Entry, Logs
from dsmc.analyses.conformance.replay import find_violations
from dsmc.analyses.conformance.report import IdCounts, LogReport, LogVerdict, Violation
from dsmc.analyses.conformance.timeline import Timeline
from dsmc.analyses.conformance.whole import (
    STATES_PER_EVENT,
    Result,
    SystemChecker,
    blame_clocks,
    lower_for_logs,
)
from dsmc.base.caching import cached_property
from dsmc.base.escaping import show_controls
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, overtime, poll
from dsmc.engine.stop import Cause, Stop, Stopped, catch_stop, cause_of
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import types as t
from dsmc.ir.show import show

#: The most ids that are checked together to confirm a suspicion, and to decide all of the logs.
_MOST_SUSPECTS, _MOST_TOGETHER = 4, 64
#: The limit of states for a suspicion.
#: It also applies once an id is undecided, and halves with each further one.
_FEW_STATES, _FEWEST_STATES = 20_000, 1000
#: A role with at most this many nodes is a fixed cluster, unless the logs have more than it declares.
_CLUSTER = 8


class IdChecker:
    """A spec with independent ids. The `omitted` properties are not about each id. Raises `Mistakes`.

    `is_owned` says which variables of the system in the proof of independence belong to the ids.
    """

    def __init__(
        self,
        job: Job,
        of: IdType,
        omitted: Collection[str],
        is_owned: Mapping[str, bool],
        *,
        complete: bool,
    ) -> None:
        self.declaration, self._job = of, job
        single = resize(job, of, 1)
        lowered = lower_for_logs(unchosen(single), complete=complete, omitted=omitted)
        self.single = SystemChecker(single, complete=complete, lowered=lowered)
        self.single.advise = guide_one_id
        self._groups: dict[int, SystemChecker] = {}
        self.lowered = self.single.lowered
        self.type = cast("t.Role | t.Symbols", of.find(self.single.system))
        self.ownership = Ownership(self.single.system, self.type, is_owned)
        #: What the logs are read for, and the type of its ids.
        self.system, self.wide = widen(self.single.system, self.type)

    def check(self, logs: Logs, skew: float | None, max_states: int | None) -> LogReport:
        """Return the report on logs that were read for `system`."""
        return _Check(self, logs, skew, max_states).run()

    def find_lost_lines(self, logs: Logs, skew: float | None) -> list[tuple[Entry, Entry]]:
        """Return the lines that lost batches may have had, each with the line that follows its batch."""
        single, batches, lost = self.single, find_lost_batches(logs), []
        split = Split(single.system, self.type, logs, skew)
        scripter = Scripter(single, self.ownership, split)
        for id in split.ids if scripter.find(COMMON) else ():
            if not scripter.find(id):
                found = find_lost_lines(single.machine, single.offer(split.select(id)), batches)
                lost += [(split.assign(line, id), following) for line, following in found]
        return lost

    def compile(self, size: int) -> SystemChecker:
        """Return the checker of the whole system with so many ids."""
        if size not in self._groups:
            job = resize(self._job, self.declaration, size)
            self._groups[size] = SystemChecker(job, complete=self.single.complete)
            self._groups[size].advise = partial(guide_by_id, lambda: self.single, self.type.name)
            self._groups[size].finish = partial(finish_together, self._job)
        return self._groups[size]

    @cached_property
    def declared(self) -> int:
        """The number of nodes or symbols that the spec declares, or 0 if it does not compile with them."""
        program = check_spec(self._job.files, self._job.instance).program
        found = program and self.declaration.find(program)
        return found.size if found else 0


class _Failure(NamedTuple):
    """The result for the lines of a `group` of ids, and the rank of the line that it blames."""

    rank: float
    group: Sequence[int]
    result: Result

    @property
    def diverges(self) -> bool:
        return self.result.report.verdict is LogVerdict.DIVERGES


class _Check:
    """One check of some logs. Each id gets a script or a failure, or is skipped."""

    def __init__(self, spec: IdChecker, logs: Logs, skew: float | None, most: int | None) -> None:
        self._spec, self._single, self._logs = spec, spec.single, logs
        self._limit = self._most = most
        self._as_read = self._split = Split(self._single.system, spec.type, logs, skew)
        self._report = self._single.begin_report(self._split.whole)
        guess = logs.guesses.get(spec.wide)
        self._names = dict(zip(guess.used, guess.ids, strict=True)) if guess else {}
        self._scripts: dict[int, Script] = {}
        self._failures: dict[int, _Failure] = {}
        self._late: list[int] = []
        self._skipped: set[int] = set()
        self._doubtful: set[int] = set()
        self._unfinished: set[int] = set()
        self._decided: dict[Hashable, tuple[Result, Timeline]] = {}
        self._states, self._has_verdicts = 0, self._single.complete

    def run(self) -> LogReport:
        ids, spec = sorted(self._split.ids), self._spec
        if not any(self._split.whole.ends):
            return self._report
        is_cluster = isinstance(spec.type, t.Role) and len(ids) <= spec.declared <= _CLUSTER
        if is_cluster or self._split.has_open_ids:
            return self._check_as_declared(ids)
        with catch_stop() as caught:
            report = self._check_alone()
        if caught.reason:
            report = self._report.retract(caught.reason)
            diverging = [one for one in self._failures.values() if one.diverges]
            if diverging and self._has_verdicts and not caught.is_interrupt:
                with overtime():
                    report = self._describe(min(diverging, key=lambda one: one.rank))
        names = report.ids.names if report.ids else {}
        return replace(report, ids=replace(self._count(), names=names), states=self._states)

    def _check_as_declared(self, ids: Sequence[int]) -> LogReport:
        size = max(self._spec.declared, len(ids), 1)
        unused = (id for id in range(size) if id not in ids)
        group = sorted([*ids, *unused][:size])
        checker = self._spec.compile(size)
        timeline = self._split.select_group(checker.system, group)
        report = checker.check_timeline(self._report, timeline, self._most)
        if isinstance(self._spec.type, t.Role):
            names = {k: id for k, id in self._name_ids(group).items() if k != id}
            return replace(report, nodes=report.nodes | names)
        title = self._spec.declaration.title
        return replace(
            report, sharing=f"the ids of `{title}` are checked together, because a line has none"
        )

    # ------------------------------------------------------------ each id

    def _check_alone(self) -> LogReport:
        self._decide_each()
        if self._is_common_at_fault and self._late:
            reason = f"{LATE}: the lines without an id do not fit from the start; {ADVICE}"
            return self._describe(self._failures[COMMON]).retract(reason)
        if self._is_common_at_fault:
            late = self._find_late_nodes()  # the first line of such a node is the one to blame
            timeline = self._split.select(self._split.owners[late[0]][0] if late else COMMON)
            return self._single.check_timeline(self._report, timeline, self._limit)
        self._add_witnesses()
        if self._doubtful or (self._skipped and len(self._scripts) == 1):
            id = min(self._doubtful or self._skipped, key=self._split.spans.__getitem__)
            report = self._describe(_Failure(0, [id], Result(self._report)))
            report = report.retract(
                f"{LATE}: {self._name_id(id)} may have begun before them; {ADVICE}"
            )
        elif not self._failures:
            report = self._merge()
        if self._failures:
            first = min(self._failures.values(), key=lambda one: (not one.diverges, one.rank))
            report = self._describe(first)
        may_go_on = not report.conforms and cause_of(report.reason) in (None, Cause.STATE_LIMIT)
        if self._report.skew is not None and may_go_on and self._fits_without_clocks():
            self._has_verdicts = False
            return blame_clocks(report)
        return (
            self._blame_unfinished(report) if report.conforms and self._single.complete else report
        )

    def _blame_unfinished(self, report: LogReport) -> LogReport:
        """Complete logs fail if an id has work left that is not optional."""
        finisher, split = self._scripter.finisher, self._split
        ends = (
            (id, self._scripts[id].run.states[-1]) for id in split.ids if id in self._unfinished
        )
        pending = {id: mark for id, end in ends if (mark := finisher.find_next(end))}
        final = split.whole.sort_lines()[-1]
        for id in [id for id in pending if split.find_last_line(id) == final]:
            del pending[id]
            report = assume_in_progress(report, self._name_id(id))
        if not pending:
            return assume_values_suffice(report, self._single)
        suspects = islice(pending, _MOST_SUSPECTS)
        proved = next((id for id in suspects if finisher.cannot_finish(split.select(id))), None)
        id = next(iter(pending)) if proved is None else proved
        report = replace(report, ids=IdCounts("", names=self._name_ids([id])))
        name, last = self._name_id(id), split.find_last_line(id)
        return finisher.blame(report, name, last, pending[id], is_proved=proved is not None)

    def _decide_each(self) -> None:
        single, split = self._single, self._split
        self._late = [] if single.complete else self._find_late_nodes()
        if self._late:
            logs = add_start_lines(single.machine, self._logs, self._late)
            self._split = Split(single.system, self._spec.type, logs, split.whole.skew)
        scripter = self._scripter
        for id in (COMMON, *self._split.ids):
            poll()
            if script := scripter.find(id) or self._decide(id):
                self._scripts[id] = script
                if id != COMMON and scripter.finisher.is_unfinished(script.run.states[-1]):
                    self._unfinished.add(id)
            elif self._is_common_at_fault:
                return
        self._states += scripter.states
        if not single.complete:
            self._skip_earlier()
        self._has_verdicts = True

    def _find_late_nodes(self) -> list[int]:
        roles = [role for role in self._single.system.roles if role != self._spec.type]
        return find_late_nodes(self._single.machine, self._as_read.whole, roles)

    @cached_property
    def _scripter(self) -> Scripter:
        return Scripter(self._single, self._spec.ownership, self._split)

    @property
    def _is_common_at_fault(self) -> bool:
        """Do the lines without an id fail in a way that every id would?"""
        failure = self._failures.get(COMMON)
        return failure is not None and (failure.diverges or bool(self._late))

    def _fits_without_clocks(self) -> bool:
        """One id may fit with other clocks where all of them do not."""
        with suppress(LimitReached, Stopped, MemoryError):
            for id in islice(self._failures, _MOST_SUSPECTS):
                if not self._single.find_run(self._split.select(id).ignore_clocks()):
                    return False
            other = _Check(self._spec, self._logs, None, _FEW_STATES)
            other._decide_each()
            if not (other._failures or other._doubtful):
                if Merger(other._scripter, other._scripts).merge() is None:
                    return True
                ids = other._split.ids
                if 1 < len(ids) <= _MOST_SUSPECTS:
                    checker = self._spec.compile(len(ids))
                    timeline = other._split.select_group(checker.system, ids)
                    return other._search(checker, timeline, _FEW_STATES).report.conforms
        return False

    def _decide(self, id: int) -> Script | None:
        """Search in earnest, with all common lines."""
        timeline = self._split.select(id)
        key = self._single.summarise(timeline)
        result, other = self._decided.get(key, (None, timeline))
        if result is None or (result.run and other.list_values() != timeline.list_values()):
            result, other = self._search(self._single, timeline, self._most), timeline
            self._decided[key] = result, timeline
            if isinstance(result.report.reason, Stop):
                most = self._most or 2 * _FEW_STATES
                self._most = min(most, max(most // 2, _FEWEST_STATES), _FEW_STATES)
        if result.run:
            run = self._single.find_run(timeline.constrain()) or result.run
            return Script(
                self._scripter.finish(run, timeline, None, set()),
                self._split.select_lines(id),
                is_whole=True,
            )
        self._failures[id] = _Failure(_find_rank(result.report, other, timeline), [id], result)
        return None

    def _search(self, checker: SystemChecker, timeline: Timeline, most: int | None) -> Result:
        """Raises `Stopped` at any limit but that of states."""
        result = checker.decide(self._report, timeline, most, draws=False)
        self._states += result.report.states
        if isinstance(stop := result.report.reason, Stop) and stop.cause is not Cause.STATE_LIMIT:
            raise Stopped(stop)
        return result

    def _skip_earlier(self) -> None:
        fitting, faulty = [id for id in self._scripts if id != COMMON], self._list_interrupted()
        failing = [id for id in self._failures if id != COMMON]
        if failing or (self._late and faulty):
            beginning = Beginning(self._single, self._as_read, fitting, self._late)
            self._skipped, self._doubtful = beginning.sort(failing, faulty)
        for id in self._skipped | self._doubtful:
            self._failures.pop(id, None)
            self._scripts.pop(id, None)
            self._unfinished.discard(id)

    def _list_interrupted(self) -> list[int]:
        """Return the ids that conform only if a crash interrupts one of their steps."""
        actions = self._single.system.actions
        return [
            id
            for id, (run, _, is_whole) in self._scripts.items()
            if is_whole and id != COMMON
            if any(actions[step[0]].origin.is_interrupted for step in run.steps)
        ]

    # ------------------------------------------------------------ several ids

    def _add_witnesses(self) -> None:
        """Check the ids that need a line past the end of a log again, until one stays unfinished."""
        for id, failure in sorted(self._failures.items(), key=lambda item: item[1].rank):
            if failure.result.ends_early:
                if not (found := self._refute([id], self._list_witnesses(id))):
                    return
                self._blame(id, found)

    def _list_witnesses(self, id: int) -> list[int]:
        """Return the ids of the last lines. They may show that a node went on logging after the id."""
        split = self._split
        lasts = [split.owners[lane][-1] for lane in split.list_lanes([id]) if lane in split.owners]
        ids = split.ids if len(split.ids) <= _MOST_SUSPECTS else lasts
        return [one for one in ids if one not in self._skipped and one not in self._doubtful]

    def _refute(self, suspects: Sequence[int], witnesses: Sequence[int] = ()) -> _Failure | None:
        """Return the failure if a few ids diverge together."""
        group = [id for id in dict.fromkeys((*suspects, *witnesses)) if id != COMMON]
        if len(group) < 2:
            return None
        checker = self._spec.compile(len(group))
        timeline = self._split.select_group(checker.system, group)
        result = self._search(checker, timeline, min(self._most or _FEW_STATES, _FEW_STATES))
        failure = _Failure(_find_rank(result.report, timeline, timeline), group, result)
        if result.ends_early and not witnesses:
            return self._refute(group, self._list_witnesses(group[0]) or group)
        return failure if failure.diverges else None

    def _find_owner(self, report: LogReport, group: Sequence[int]) -> int:
        first = report.unexplained[0]
        owners = (
            id
            for lane, ids in self._split.owners.items()
            for id, line in zip(ids, self._split.whole.lines[lane], strict=True)
            if (line.file, line.line) == (first.file, first.line) and id in group
        )
        return next(owners, group[0])

    def _merge(self) -> LogReport:
        """Each id conforms. Find out whether they do so in one run."""
        whole, ids = self._split.whole, [id for id in self._scripts if id != COMMON]
        merger = Merger(self._scripter, self._scripts)
        if (stuck := merger.merge()) is None:
            ends = [end or node == self._split.own_node for node, end in enumerate(whole.ends)]
            report = self._single.describe_steps(self._report, merger.steps, tuple(ends))
            assumptions = (*self._list_assumptions(), *report.assumptions)
            return replace(report, violations=self._find_violations(), assumptions=assumptions)
        suspects = [id for id in dict.fromkeys(reversed(merger.suspects)) if id != COMMON]
        for size in range(2, min(len(suspects), len(ids) - 1, _MOST_SUSPECTS) + 1):
            if found := self._refute(suspects[:size]):
                self._blame(self._find_owner(found.result.report, found.group), found)
                return self._report
        line = whole.lines[stuck[0]][stuck[1]]
        reason = (
            f"each id conforms alone, but no run was found for all of them past {line.file}:{line.line};"
            " they may need more faults than the spec allows, or different ones"
        )
        if len(ids) > max(_MOST_TOGETHER, self._spec.declared):
            return self._report.retract(reason)
        self._limit = self._limit or _FEW_STATES + STATES_PER_EVENT * sum(whole.ends)
        report = self._describe(_Failure(0, ids, Result(self._report)))
        self._states += report.states
        if report.verdict is LogVerdict.DIVERGES:
            self._blame(self._find_owner(report, ids or [COMMON]), _Failure(0, ids, Result(report)))
        elif cause_of(report.reason) is Cause.STATE_LIMIT:
            return report.retract(f"{reason} ({report.reason})")
        return report

    def _list_assumptions(self) -> Iterator[str]:
        yield from (f"the log of {self._single.names[node]} starts late" for node in self._late)
        if self._skipped:
            name = self._name_id(max(self._skipped, key=self._split.spans.__getitem__))
            yield f"the skipped ids began before the logs; the last to appear is {name}"
        for id in self._list_interrupted()[:_MOST_SUSPECTS]:
            yield f"a crash interrupts a step for {self._name_id(id)}"

    def _blame(self, id: int, failure: _Failure) -> None:
        self._scripts.pop(id, None)
        self._unfinished.discard(id)
        self._failures[id] = failure

    # ------------------------------------------------------------ the report

    def _describe(self, failure: _Failure) -> LogReport:
        """Check the lines of a failure again, to explain and draw it."""
        if failure.result.report.trace:
            return failure.result.report
        group = failure.group or [COMMON]
        checker = self._spec.compile(len(group)) if len(group) > 1 else self._single
        timeline = self._split.select_group(checker.system, group)
        stop = failure.result.report.reason
        most = _FEWEST_STATES if isinstance(stop, Stop) else self._limit
        report = checker.decide(self._report, timeline, most).report
        if isinstance(stop, Stop):
            report = report.retract(stop)
        if failure.diverges and report.verdict is not LogVerdict.DIVERGES:
            report = failure.result.report  # a limit was reached this time
        names = self._name_ids(group) if report.unexplained else {}
        shown = " ".join(one.event for one in report.unexplained[:1])
        if len(names) > _MOST_SUSPECTS:
            names = {
                name: id for name, id in names.items() if re.search(rf"{re.escape(name)}\b", shown)
            }
        return replace(report, ids=IdCounts("", names=names))

    def _name_ids(self, group: Sequence[int]) -> dict[str, str]:
        """Return the id in the logs for each name in the system of a group."""
        of = replace(self._spec.type, size=len(group))
        return {
            show(of, n): self._name_id(id) for n, id in enumerate(group) if id in self._split.spans
        }

    def _name_id(self, id: int) -> str:
        return show_controls(self._names.get(id) or show(self._spec.wide, id))

    def _find_violations(self) -> tuple[Violation, ...]:
        """Return the first violation of each property. A run from the start is found to draw it."""
        found: dict[str, Violation] = {}
        tried: set[str] = set()
        runs = {
            id(script.run): (key, script.run) for key, script in reversed(self._scripts.items())
        }
        for key, run in reversed(runs.values()):
            if names := {p.name for p, _ in find_violations(self._single.machine, run)} - tried:
                tried |= names
                for one in self._describe(_Failure(0, [key], Result(self._report))).violations:
                    found.setdefault(one.name, one)
        return tuple(found.values())

    def _count(self) -> IdCounts:
        failures = [failure for id, failure in self._failures.items() if id != COMMON]
        diverging = sum(one.diverges for one in failures) * self._has_verdicts
        unfinished = self._unfinished | {
            id for id, one in self._failures.items() if id != COMMON and one.result.ends_early
        }
        conforming = len(self._scripts.keys() - self._unfinished - {COMMON})
        counts = conforming, diverging, len(unfinished), len(self._skipped)
        lasts = ((id, self._split.find_last_line(id)) for id in self._split.ids if id in unfinished)
        return IdCounts(
            self._spec.declaration.title,
            *counts,
            len(self._split.ids) - sum(counts),
            last_lines={self._name_id(id): f"{last.file}:{last.line}" for id, last in lasts},
        )


def _find_rank(report: LogReport, checked: Timeline, alike: Timeline) -> float:
    """Return the rank of the first unexplained line, in a timeline that has the same shape."""
    places = {(one.file, one.line) for one in report.unexplained}
    return min(
        (
            alike.ranks[node][at]
            for node, lines in enumerate(checked.lines)
            for at, line in enumerate(lines)
            if (line.file, line.line) in places
        ),
        default=math.inf,
    )
