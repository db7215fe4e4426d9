"""Decides logs id by id, and reports the counts and the first divergence."""

from __future__ import annotations

import functools
import math
import re
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import NamedTuple, cast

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
from dsmc.log.gaps import MissingLine, find_lost_batches, find_lost_lines
from dsmc.log.ids.beginning import Beginning, add_start_lines
from dsmc.log.ids.finishing import finish_together
from dsmc.log.ids.guiding import guide_by_id, guide_one_id
from dsmc.log.ids.judging import EndJudge, ScriptJudge
from dsmc.log.ids.merging import Merger
from dsmc.log.ids.ownership import Ownership
from dsmc.log.ids.resizing import IdType, resize
from dsmc.log.ids.scripting import Script, Scripter
from dsmc.log.ids.splitting import COMMON, Split, widen
from dsmc.log.late import ADVICE, LATE, find_late_nodes
from dsmc.log.raw import get_action_number
from dsmc.log.reading import Entry, Logs
from dsmc.log.replay import restore_messages
from dsmc.log.report import IdCounts, LogReport, LogVerdict, UncheckedProperty, Violation
from dsmc.log.search import STATES_PER_EVENT
from dsmc.log.timeline import Timeline
from dsmc.log.whole import Result, SystemChecker, blame_clocks, lower_for_logs

#: The most ids that are checked together to confirm a suspicion.
_MOST_SUSPECTS = 4
#: The most ids that are checked together to decide all of the logs.
_MOST_TOGETHER = 64
#: The limit of states for a suspicion.
#: It also applies once an id is undecided, and halves with each further one.
_FEW_STATES = 20_000
_FEWEST_STATES = 1000
#: A role with at most this many nodes is a fixed cluster, unless the logs have more than it declares.
_CLUSTER = 8

_NEEDS_COPIES = "fits only if identical messages are kept apart; give `duplicate` a budget"
_NOT_CONFIRMED = "an id violates it in the run of all ids, but not in a run of its lines alone"
_NO_JOINT_END = (
    "can end well alone, but not as it is in the run of all ids; that may need more faults than"
    " the spec allows, or a budget for `duplicate`"
)


class IdChecker:
    """A spec with independent ids. The `omitted` properties are not about each id. Raises `Mistakes`.

    `is_owned` says which variables of the system in the proof of independence belong to the ids.
    """

    def __init__(
        self,
        job: Job,
        id_type: IdType,
        omitted: Collection[str],
        is_owned: Mapping[str, bool],
        *,
        complete: bool,
        partial: bool,
    ) -> None:
        self.declaration = id_type
        self._job = job
        single = resize(job, id_type, 1)
        lowered = lower_for_logs(
            unchosen(single), complete=complete, partial=partial, omitted=omitted
        )
        self.single = SystemChecker(single, complete=complete, partial=partial, lowered=lowered)
        self.single.advise = guide_one_id
        self._groups: dict[int, SystemChecker] = {}
        self.lowered = self.single.lowered
        self.type = cast("t.Role | t.Symbols", id_type.find(self.single.system))
        self.ownership = Ownership(self.single.system, self.type, is_owned)
        self.single.id_actions = self.ownership.actions
        #: What the logs are read for, and the type of its ids.
        self.system, self.wide = widen(self.single.system, self.type)

    def check(self, logs: Logs, skew: float | None, max_states: int | None) -> LogReport:
        """Return the report on logs that were read for `system`."""
        return _Check(self, logs, skew, max_states).run()

    def find_lost_lines(self, logs: Logs, skew: float | None) -> list[MissingLine]:
        """Return the lines that lost batches may have had, for the ids that have no run without them."""
        split = Split(self.single.system, self.type, logs, skew)
        scripter = Scripter(self.single, self.ownership, split)
        if not scripter.find(COMMON):
            return []
        batches = find_lost_batches(logs)
        missing = []
        for id in split.ids:
            if not scripter.find(id):
                timeline = split.select(id)
                self.single.offer_values(timeline)
                for line, following in find_lost_lines(self.single.machine, timeline, batches):
                    missing.append(MissingLine(split.assign(line, id), following))
        return missing

    def compile(self, size: int) -> SystemChecker:
        """Return the checker of the whole system with `size` ids."""
        if size not in self._groups:
            job = resize(self._job, self.declaration, size)
            self._groups[size] = SystemChecker(
                job, complete=self.single.complete, partial=self.single.partial
            )
            self._groups[size].advise = functools.partial(
                guide_by_id, lambda: self.single, self.type.name
            )
            self._groups[size].finish = functools.partial(finish_together, self._job)
        return self._groups[size]

    @cached_property
    def declared(self) -> int:
        """The number of nodes or symbols that the spec declares, or 0 if it does not compile with them."""
        program = check_spec(self._job.files, self._job.instance).program
        id_type = program and self.declaration.find(program)
        return id_type.size if id_type else 0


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

    def __init__(
        self, spec: IdChecker, logs: Logs, skew: float | None, max_states: int | None
    ) -> None:
        self._spec = spec
        self._single = spec.single
        self._logs = logs
        self._max_states = max_states
        self._states_per_id = max_states
        #: The logs as they were read, and with the start lines of the late nodes added.
        self._as_read = self._split = Split(self._single.system, spec.type, logs, skew)
        self._report = self._single.begin_report(self._split.whole)
        guess = logs.guesses.get(spec.wide)
        self._names = dict(zip(guess.used, guess.ids, strict=True)) if guess else {}
        self._scripts: dict[int, Script] = {}
        self._failures: dict[int, _Failure] = {}
        #: The nodes whose logs lack their start lines.
        self._late: list[int] = []
        #: The ids that began before the logs, and those that may have.
        self._skipped: set[int] = set()
        self._doubtful: set[int] = set()
        self._unfinished: set[int] = set()
        #: The results of full searches and their lines, by the summary of those lines.
        self._decided: dict[Hashable, tuple[Result, Timeline]] = {}
        self._states = 0
        #: Whether the failures are final. Until then, a late start or the clocks may excuse them.
        self._has_verdicts = self._single.complete

    def run(self) -> LogReport:
        """Return the report. A divergence that was proved before a limit was reached still counts."""
        if not any(self._split.whole.ends):
            return self._report
        ids = sorted(self._split.ids)
        is_cluster = (
            isinstance(self._spec.type, t.Role) and len(ids) <= self._spec.declared <= _CLUSTER
        )
        if is_cluster or self._split.has_open_ids:
            return self._check_as_declared(ids)

        with catch_stop() as caught:
            report = self._check_alone()
        if caught.reason:
            report = self._report.retract(caught.reason)
            diverging = [failure for failure in self._failures.values() if failure.diverges]
            if diverging and self._has_verdicts and not caught.is_interrupt:
                with overtime():
                    report = self._describe_failure(
                        min(diverging, key=lambda failure: failure.rank)
                    )
        names = report.ids.names if report.ids else {}
        return replace(report, ids=replace(self._count_ids(), names=names), states=self._states)

    def _check_as_declared(self, ids: Sequence[int]) -> LogReport:
        """Check all ids together, adding unlogged ones up to the number that the spec declares."""
        size = max(self._spec.declared, len(ids), 1)
        unused = (id for id in range(size) if id not in ids)
        group = sorted([*ids, *unused][:size])
        checker = self._spec.compile(size)
        timeline = self._split.select_group(checker.system, group)
        report = checker.check_timeline(self._report, timeline, self._max_states)

        if isinstance(self._spec.type, t.Role):
            names = {name: id for name, id in self._name_ids(group).items() if name != id}
            return replace(report, nodes=report.nodes | names)
        title = self._spec.declaration.title
        sharing = f"the ids of `{title}` are checked together, because a line has none"
        return replace(report, sharing=sharing)

    # ------------------------------------------------------------ each id

    def _check_alone(self) -> LogReport:
        """Decide each id alone, and then combine the results."""
        self._decide_each()
        if self._is_common_at_fault:
            return self._describe_common_failure()
        self._add_witnesses()

        is_all_skipped = self._skipped and len(self._scripts) == 1  # only the common one is left
        if self._doubtful or is_all_skipped:
            id = min(self._doubtful or self._skipped, key=lambda id: self._split.spans[id])
            reason = f"{LATE}: {self._name_id(id)} may have begun before them; {ADVICE}"
            report = self._describe_group([id]).retract(reason)
        elif not self._failures:
            report = self._merge()  # this may add a failure
        if self._failures:
            first = min(
                self._failures.values(), key=lambda failure: (not failure.diverges, failure.rank)
            )
            report = self._describe_failure(first)

        if report.conforms:
            return self._blame_unfinished(report) if self._single.complete else report
        if report.unexplained and report.unexplained[0].is_missing:
            return report  # the lines fit, so the clocks are not at fault
        may_go_on = cause_of(report.reason) in (None, Cause.STATE_LIMIT)
        if self._report.skew is not None and may_go_on and self._fits_without_clocks():
            self._has_verdicts = False
            return blame_clocks(report)
        return report

    def _describe_common_failure(self) -> LogReport:
        """Return the report on logs in which the lines without an id do not fit."""
        if self._late:
            reason = f"{LATE}: the lines without an id do not fit from the start; {ADVICE}"
            return self._describe_failure(self._failures[COMMON]).retract(reason)
        id = COMMON
        if late_nodes := self._find_late_nodes():
            # The first line of such a node is the one to blame, so include the lines of its id.
            id = self._split.owners[late_nodes[0]][0]
        return self._single.check_timeline(self._report, self._split.select(id), self._max_states)

    def _blame_unfinished(self, report: LogReport) -> LogReport:
        """Fail complete logs in which an id has work left that is not optional."""
        finisher = self._scripter.finisher
        split = self._split
        next_events = {}
        for id in split.ids:
            if id in self._unfinished and (
                event := finisher.find_next(self._scripts[id].run.states[-1])
            ):
                next_events[id] = event
        if not next_events:
            return report

        # Prefer an id for which it can be proved that no other run finishes it.
        suspects = list(next_events)[:_MOST_SUSPECTS]
        proved = next((id for id in suspects if finisher.cannot_finish(split.select(id))), None)
        id = suspects[0] if proved is None else proved
        report = replace(report, ids=IdCounts("", names=self._name_ids([id])))
        last_line = split.find_last_line(id)
        return finisher.blame(
            report, self._name_id(id), last_line, next_events[id], is_proved=proved is not None
        )

    def _decide_each(self) -> None:
        """Record a script or a failure for each id, and then skip those that began before the logs."""
        single = self._single
        self._late = [] if single.complete else self._find_late_nodes()
        if self._late:
            logs = add_start_lines(single.machine, self._logs, self._late)
            self._split = Split(single.system, self._spec.type, logs, self._split.whole.skew)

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
        """Do brief searches show that the logs conform if their times are ignored?"""
        with suppress(LimitReached, Stopped, MemoryError):
            for id in islice(self._failures, _MOST_SUSPECTS):
                if not self._single.find_run(self._split.select(id).ignore_clocks()):
                    return False
            # Single ids may fit with other clocks where all of them together do not.
            return _Check(
                self._spec, self._logs, skew=None, max_states=_FEW_STATES
            ).conforms_quickly()
        return False

    def conforms_quickly(self) -> bool:
        """Is a run for all ids found by merging their scripts or, for a few ids, by a short search?"""
        self._decide_each()
        if self._failures or self._doubtful:
            return False
        if Merger(self._scripter, self._scripts).merge() is None:
            return True
        ids = self._split.ids
        if not 1 < len(ids) <= _MOST_SUSPECTS:
            return False
        checker = self._spec.compile(len(ids))
        timeline = self._split.select_group(checker.system, ids)
        return self._search(checker, timeline, _FEW_STATES).report.conforms

    def _decide(self, id: int) -> Script | None:
        """Run a full search for an id and all common lines. Return its script, or record its failure."""
        timeline = self._split.select(id)
        result, searched = self._search_or_recall(timeline)
        if not result.run:
            rank = _find_rank(result.report, searched, timeline)
            self._failures[id] = _Failure(rank, [id], result)
            return None
        # Runs that keep to the order of the ranks are the easiest to interleave.
        run = self._single.find_run(timeline.force_guessed_order())
        if run is None and result.unmerged:
            # That run belongs to another system, so it cannot be merged with those of other ids.
            report = result.report.retract(f"{self._name_id(id)} {_NEEDS_COPIES}")
            self._failures[id] = _Failure(math.inf, [id], result._replace(report=report))
            return None
        run = restore_messages(self._single.machine, run or result.run)
        run = self._scripter.finish(run, timeline, starts=None, omitted=set())
        return Script(run, self._split.select_lines(id), is_whole=True)

    def _search_or_recall(self, timeline: Timeline) -> tuple[Result, Timeline]:
        """Return the result for an id's lines, and the equivalent lines for which it was computed."""
        key = self._single.summarise(timeline)
        if key in self._decided:
            result, searched = self._decided[key]
            # A failure carries over to other wide values, but a run does not.
            if not result.run or searched.list_values() == timeline.list_values():
                return result, searched

        result = self._search(self._single, timeline, self._states_per_id)
        self._decided[key] = result, timeline
        if isinstance(result.report.reason, Stop):
            # Spend less on the remaining ids, which are likely to be as hard.
            limit = self._states_per_id or 2 * _FEW_STATES
            halved = max(limit // 2, _FEWEST_STATES)
            self._states_per_id = min(limit, halved, _FEW_STATES)
        return result, timeline

    def _search(self, checker: SystemChecker, timeline: Timeline, max_states: int | None) -> Result:
        """Decide some lines without explaining them. Raises `Stopped` at any limit but that of states."""
        result = checker.decide(self._report, timeline, max_states, explains=False)
        self._states += result.report.states
        stop = result.report.reason
        if isinstance(stop, Stop) and stop.cause is not Cause.STATE_LIMIT:
            raise Stopped(stop)
        return result

    def _skip_earlier(self) -> None:
        """Find the ids that may have begun before the logs, and discard their results."""
        fitting = [id for id in self._scripts if id != COMMON]
        faulty = self._list_interrupted()
        failing = [id for id in self._failures if id != COMMON]
        if failing or (self._late and faulty):
            beginning = Beginning(self._single, self._as_read, fitting, self._late)
            self._skipped, self._doubtful = beginning.classify(failing, faulty)
        for id in self._skipped | self._doubtful:
            self._failures.pop(id, None)
            self._scripts.pop(id, None)
            self._unfinished.discard(id)

    def _list_interrupted(self) -> list[int]:
        """Return the ids that conform only if a crash interrupts one of their steps."""
        actions = self._single.system.actions
        interrupted = []
        for id, script in self._scripts.items():
            if script.is_whole and id != COMMON:
                numbers = map(get_action_number, script.run.steps)
                if any(actions[number].origin.is_interrupted for number in numbers):
                    interrupted.append(id)
        return interrupted

    # ------------------------------------------------------------ several ids

    def _add_witnesses(self) -> None:
        """Recheck each id whose log may end early, together with ids that show that the log went on.

        This stops at the first id that is not shown to diverge.
        """
        for id in sorted(self._failures, key=lambda id: self._failures[id].rank):
            if self._failures[id].result.ends_early:
                divergence = self._refute([id], self._list_witnesses(id))
                if divergence is None:
                    return
                self._blame(id, divergence)

    def _list_witnesses(self, id: int) -> list[int]:
        """Return the ids of the last lines. They may show that a node went on logging after the id."""
        split = self._split
        if len(split.ids) <= _MOST_SUSPECTS:
            ids = split.ids
        else:
            ids = [
                split.owners[lane][-1] for lane in split.list_lanes([id]) if lane in split.owners
            ]
        return [
            other for other in ids if other not in self._skipped and other not in self._doubtful
        ]

    def _refute(self, suspects: Sequence[int], witnesses: Sequence[int] = ()) -> _Failure | None:
        """Return the failure if a few ids diverge together. If a log may end early, add witnesses once."""
        group = [id for id in dict.fromkeys((*suspects, *witnesses)) if id != COMMON]
        if len(group) < 2:
            return None
        checker = self._spec.compile(len(group))
        timeline = self._split.select_group(checker.system, group)
        result = self._search(
            checker, timeline, min(self._states_per_id or _FEW_STATES, _FEW_STATES)
        )
        failure = _Failure(_find_rank(result.report, timeline, timeline), group, result)
        if result.ends_early and not witnesses:
            return self._refute(group, self._list_witnesses(group[0]) or group)
        return failure if failure.diverges else None

    def _find_owner(self, report: LogReport, group: Sequence[int]) -> int:
        """Return the id of the first unexplained line, or the group's first id if that line is common."""
        place = report.unexplained[0].place
        for lane, ids in self._split.owners.items():
            for id, line in zip(ids, self._split.whole.lines[lane], strict=True):
                if id in group and line.place == place:
                    return id
        return group[0]

    def _merge(self) -> LogReport:
        """Given that each id conforms, find out whether they do so in one run."""
        merger = Merger(self._scripter, self._scripts)
        stuck = merger.merge()
        if stuck is None:
            return self._describe_merged(merger)

        # Try to show cheaply that the most suspicious few ids contradict each other.
        ids = [id for id in self._scripts if id != COMMON]
        suspects = [id for id in dict.fromkeys(reversed(merger.suspects)) if id != COMMON]
        largest_group = min(len(suspects), len(ids) - 1, _MOST_SUSPECTS)
        for size in range(2, largest_group + 1):
            if failure := self._refute(suspects[:size]):
                self._blame(self._find_owner(failure.result.report, failure.group), failure)
                return self._report
        return self._check_together(ids, self._split.whole.lines[stuck.lane][stuck.position])

    def _describe_merged(self, merger: Merger) -> LogReport:
        """Return the report on a run that emits the lines of all ids."""
        line_counts = list(self._split.whole.ends)
        if self._split.own_node >= 0:
            # This node's lines were moved to the ids. A count of 0 would report it as silent.
            line_counts[self._split.own_node] = 1
        report = self._single.describe_steps(self._report, merger.steps, tuple(line_counts))
        assumptions = (*self._list_assumptions(), *report.assumptions)
        report = replace(report, assumptions=assumptions)
        report = self._judge_properties(report, merger.judge.violating)
        if not report.violations:
            report = self._judge_ends(report, merger)
        is_unjudged = self._skipped and self._single.has_properties and not self._single.partial
        if is_unjudged and not report.violations:
            name = self._name_id(min(self._skipped))
            doubt = f"no property is judged for {name}, which began before them; give --partial"
            report = replace(report, doubt=doubt)
        ids = sorted(self._split.ids)
        is_small = max(len(ids), self._spec.declared) <= _CLUSTER
        if is_small and report.conforms and report.explain_open_properties() and not self._skipped:
            # The runs of single ids do not decide the properties, but that of all ids may.
            together = self._check_as_declared(ids)
            if together.conforms:
                report = replace(
                    report,
                    violations=together.violations,
                    doubt=together.doubt,
                    unchecked=together.unchecked,
                    unfinished=together.unfinished,
                )
        return report

    def _check_together(self, ids: Sequence[int], stuck: Entry) -> LogReport:
        """Search the system with all ids, if they are few enough. Merging their scripts got `stuck`."""
        reason = (
            f"each id conforms alone, but no run was found for all of them past {stuck.place};"
            " they may need more faults than the spec allows, or different ones"
        )
        if len(ids) > max(_MOST_TOGETHER, self._spec.declared):
            return self._report.retract(reason)
        if not self._max_states:
            self._max_states = _FEW_STATES + STATES_PER_EVENT * sum(self._split.whole.ends)

        report = self._describe_group(ids)
        self._states += report.states
        if report.verdict is LogVerdict.DIVERGES:
            culprit = self._find_owner(report, ids or [COMMON])
            self._blame(culprit, _Failure(rank=0, group=ids, result=Result(report)))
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

    def _describe_failure(self, failure: _Failure) -> LogReport:
        """Check the lines of a failure again, to explain and draw it."""
        original = failure.result.report
        if original.trace or failure.result.run:
            return original
        if isinstance(original.reason, Stop):
            report = self._decide_group(failure.group, _FEWEST_STATES).retract(original.reason)
        else:
            report = self._decide_group(failure.group, self._max_states)
        if failure.diverges and report.verdict is not LogVerdict.DIVERGES:
            report = original  # a limit was reached this time
        return self._add_names(report, failure.group)

    def _describe_group(self, group: Sequence[int]) -> LogReport:
        """Check some ids together, and return the report with its explanations and traces."""
        return self._add_names(self._decide_group(group, self._max_states), group)

    def _decide_group(self, group: Sequence[int], max_states: int | None) -> LogReport:
        checker = self._spec.compile(len(group)) if len(group) > 1 else self._single
        timeline = self._split.select_group(checker.system, group or [COMMON])
        return checker.decide(self._report, timeline, max_states).report

    def _add_names(self, report: LogReport, group: Sequence[int]) -> LogReport:
        """Add the logged ids of a group that fails. Of many, add only those in the blamed event."""
        names = self._name_ids(group) if report.unexplained else {}
        if len(names) > _MOST_SUSPECTS:
            event = report.unexplained[0].event
            names = {
                name: id for name, id in names.items() if re.search(rf"{re.escape(name)}\b", event)
            }
        return replace(report, ids=IdCounts("", names=names))

    def _name_ids(self, group: Sequence[int]) -> dict[str, str]:
        """Return the id in the logs for each name in the system of a group."""
        id_type = replace(self._spec.type, size=len(group))
        return {
            show(id_type, n): self._name_id(id)
            for n, id in enumerate(group)
            if id in self._split.spans
        }

    def _name_id(self, id: int) -> str:
        return show_controls(self._names.get(id) or show(self._spec.wide, id))

    def _judge_properties(self, report: LogReport, in_merge: Mapping[str, set[int]]) -> LogReport:
        """Add the violated properties with their ids. A run from the start is found to draw the first.

        `in_merge` has the ids that violate each property in steps that their scripts lack.
        """
        judge = ScriptJudge(self._single, self._split)
        owners: dict[str, list[int]] = {}
        for id, script in self._scripts.items():
            for name in judge.list_violated(id, script.run):
                owners.setdefault(name, []).append(id)
        for name, violating in in_merge.items():
            further = violating.difference(owners.setdefault(name, []))
            owners[name] += (id for id in self._scripts if id in further)

        violations = []
        doubts = []
        unchecked = dict(judge.unchecked)
        for name, ids in owners.items():
            violation, doubt = self._confirm_violation(name, ids)
            if violation is None:
                unchecked[name] = UncheckedProperty(name, _NOT_CONFIRMED)
                continue
            unchecked.pop(name, None)
            doubts.append(doubt)
            # If the lines without an id violate it, the runs of all ids do too.
            named = () if COMMON in ids else tuple(map(self._name_id, ids))
            violations.append(replace(violation, ids=named))
        return replace(
            report,
            violations=tuple(violations),
            doubt=doubts[0] if doubts and all(doubts) else "",
            unchecked=(*unchecked.values(), *report.unchecked),
        )

    def _judge_ends(self, report: LogReport, merger: Merger) -> LogReport:
        """Judge what follows the last line of each id. An id without an end is checked again in full."""
        single = self._single
        # Unless the logs are complete, one unfinished id already keeps them from passing as final ones.
        is_final = single.complete or not (single.partial or self._unfinished)
        judge = EndJudge(single, self._split, self._max_states, is_final=is_final)
        failing = set()
        for ids, state in merger.list_ends():
            if not judge.can_end_merged(ids[0], state):
                failing.update(ids)
            else:
                scripts = ((id, self._scripts[id].run) for id in ids)
                failing.update(id for id, run in scripts if not judge.can_end_script(id, run))
        suspects = [id for id in self._scripts if id in failing][:_MOST_SUSPECTS]
        if not suspects:
            return report

        reports = {}
        for id in suspects:
            alone = reports[id] = self._describe_group([id])
            if alone.fails and not alone.doubt:
                return self._adopt_end(report, id, alone)
        open_ids = (id for id in suspects if not reports[id].passes or reports[id].unfinished)
        id = next(open_ids, suspects[0])
        return self._adopt_end(report, id, reports[id])

    def _adopt_end(self, report: LogReport, id: int, alone: LogReport) -> LogReport:
        """Add to the report on all ids why one of them has no end, given the report on it `alone`."""
        if not alone.conforms:
            return alone
        name = "the lines without an id" if id == COMMON else self._name_id(id)
        if alone.violations:
            named = () if id == COMMON else (name,)
            violations = tuple(replace(violation, ids=named) for violation in alone.violations)
            return replace(report, violations=violations, doubt=alone.doubt)
        if alone.unfinished:
            return replace(report, unfinished=f"for {name}, {alone.unfinished}")
        return replace(report, doubt=alone.doubt or f"{name} {_NO_JOINT_END}")

    def _confirm_violation(self, name: str, ids: list[int]) -> tuple[Violation | None, str]:
        """Return the violation of the first id that has no satisfying run alone, and any doubt of that.

        The ids before it are removed from the list.
        """
        for id in ids[:_MOST_SUSPECTS]:
            report = self._describe_group([id])
            for violation in report.violations:
                if violation.name == name:
                    return violation, report.doubt
            ids.remove(id)
        return None, ""

    def _count_ids(self) -> IdCounts:
        """Count the ids by their outcome, and cite the last line of each unfinished one."""
        conforming = len(self._scripts.keys() - self._unfinished - {COMMON})
        diverging = 0
        unfinished = set(self._unfinished)
        for id, failure in self._failures.items():
            if id == COMMON:
                continue
            if failure.diverges and self._has_verdicts:
                diverging += 1
            if failure.result.ends_early:
                unfinished.add(id)

        decided = conforming + diverging + len(unfinished) + len(self._skipped)
        last_lines = {
            self._name_id(id): self._split.find_last_line(id).place
            for id in self._split.ids
            if id in unfinished
        }
        return IdCounts(
            self._spec.declaration.title,
            conforming=conforming,
            diverging=diverging,
            unfinished=len(unfinished),
            skipped=len(self._skipped),
            undecided=len(self._split.ids) - decided,
            last_lines=last_lines,
        )


def _find_rank(report: LogReport, checked: Timeline, alike: Timeline) -> float:
    """Return the rank that the first unexplained line of `checked` has in a timeline of the same shape."""
    unexplained = {line.place for line in report.unexplained}
    ranks = (
        alike.ranks[node][position]
        for node, lines in enumerate(checked.lines)
        for position, line in enumerate(lines)
        if line.place in unexplained
    )
    return min(ranks, default=math.inf)
