"""Decides whether an id has work left at the end of its lines."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from dsmc.analyses.conformance.explain import show_event
from dsmc.analyses.conformance.gaps import make_line
from dsmc.analyses.conformance.ids.resizing import list_id_fields
from dsmc.analyses.conformance.moves import Moves, Point, find_plain_bags
from dsmc.analyses.conformance.raw import (
    RawMark,
    find_emitter,
    get_action_number,
    get_kind,
    get_marks,
    list_all_emits,
)
from dsmc.analyses.conformance.reading import Entry
from dsmc.analyses.conformance.replay import Replay, list_steps, replay, restore_end, without_bags
from dsmc.analyses.conformance.report import LogReport, LogVerdict, Unexplained
from dsmc.analyses.conformance.search import Search
from dsmc.analyses.conformance.timeline import Timeline
from dsmc.analyses.conformance.whole import SystemChecker
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.frontend.project import Job
from dsmc.ir.faults import Trait, list_faults
from dsmc.ir.show import show
from dsmc.ir.system import Kind, System

#: After this many steps, an id is taken to go on forever.
_STEPS_LEFT = 300
#: The limit of states for the proof that an id cannot have finished.
_MOST_STATES = 5000


class Finisher:
    """Continues a run without faults, to see whether an id has work left.

    Work is an event that one of the `id_actions` emits, and that `is_work` accepts.
    """

    def __init__(
        self,
        checker: SystemChecker,
        id_actions: Collection[int],
        is_work: Callable[[RawMark], bool] = lambda _: True,
    ) -> None:
        self._checker = checker
        self._machine = checker.machine
        self._id_actions = id_actions
        self._is_work = is_work
        #: The states from which the run did not stop.
        self.endless: set[State] = set()
        self._origins = [action.origin for action in checker.system.actions]
        self._bags = find_plain_bags(self._machine)
        self._next: dict[tuple[State, bool], RawMark | None] = {}
        self._is_lossy = any(origin.fault in list_faults(Trait.REMOVES) for origin in self._origins)

    def is_unfinished(self, state: State) -> bool:
        """Would the id emit more, and then stop? Some ids never stop."""
        # An optional action that stays enabled must not hide work from the check of complete logs.
        has_work = self._checker.complete and self.find_next(state)
        return bool(has_work or self.find_next(state, may_request=True))

    def find_next(self, state: State, *, may_request: bool = False) -> RawMark | None:
        """Return the next event of an unfinished id. Unless it `may_request`, no optional action runs.

        Messages that are left but would change no variable count as lost, if the spec loses any.
        """
        if (state, may_request) not in self._next:
            numbers = []
            for number, origin in enumerate(self._origins):
                may_run = origin.kind.is_work or (origin.kind is Kind.REQUEST and may_request)
                if origin.kind is Kind.RECOVERY or (number in self._id_actions and may_run):
                    numbers.append(number)
            self._next[state, may_request] = self._walk(state, numbers)
        return self._next[state, may_request]

    def _walk(self, start: State, numbers: Sequence[int]) -> RawMark | None:
        """Take random steps of some actions until none is enabled, and return the first work event."""
        rng = random.Random(0)  # noqa: S311
        first_event = None
        state = start
        for _ in range(_STEPS_LEFT):
            poll()
            steps = [step for n in numbers for step in list_steps(self._machine, n, state)]
            if not steps:
                is_unchanged = without_bags(state, self._bags) == without_bags(start, self._bags)
                return None if self._is_lossy and is_unchanged else first_event
            # Receiving first keeps retries from filling the network.
            handlers = [step for step in steps if self._origins[get_action_number(step)].receives]
            number, _, marks, state = rng.choice(handlers or steps)
            if first_event is None and number in self._id_actions:
                first_event = next(filter(self._is_work, list_all_emits(marks)), None)
        self.endless.add(start)
        return None

    def cannot_finish(self, timeline: Timeline) -> bool:
        """Prove that every run which emits exactly these lines has work left, whatever its faults."""
        search = self.search_end(timeline)
        return search.is_exhausted and not search.moves.error and self._checker.choices.is_exact

    def search_end(self, timeline: Timeline, like: Replay | None = None) -> Search:
        """Search for a run without work left, and with no more faults than the run that it is `like`."""
        faults = {n for n, origin in enumerate(self._origins) if origin.kind is Kind.FAULT}
        max_faults = sum(get_action_number(step) in faults for step in like.steps) if like else None

        def accepts(last: Point) -> bool:
            if max_faults and last.count_steps(faults) > max_faults:
                return False
            return not self.find_next(last.state)

        self._checker.offer_values(timeline)
        moves = Moves(
            self._machine,
            timeline,
            omitted=faults if max_faults == 0 else (),
            accepts=accepts,
            keeps_messages=True,
        )
        search = Search(moves)
        search.resume(_MOST_STATES, _MOST_STATES + sum(timeline.ends))
        return search

    def blame(
        self, report: LogReport, id: str, last: Entry, mark: RawMark, *, is_proved: bool
    ) -> LogReport:
        """Return the report on complete logs in which the event `mark` should follow an id's last line."""
        line = make_line(mark, last, time=None)
        event = show_event(self._checker.system, line.event, line.values)
        why = f"this is the last line of {id}, although the logs are complete"
        name = self._checker.names[find_emitter(mark)]
        missing = Unexplained(last.file, last.line, name, event, last.text, (why,), is_missing=True)
        report = replace(report, unexplained=(missing,), assumptions=(), unexercised=())
        if is_proved:
            return replace(report, verdict=LogVerdict.DIVERGES)
        return report.retract(f"{id} never finishes, unless a fault lost it")


def assume_in_progress(report: LogReport, id: str) -> LogReport:
    """Excuse the work left of the id of the very last line. Nothing shows that the system went on."""
    assumed = f"{id} was in progress, and not lost, when the logs ended with its line"
    return replace(report, assumptions=(*report.assumptions, assumed))


def assume_values_suffice(report: LogReport, checker: SystemChecker) -> LogReport:
    """State the doubt if the work left of an id could need a wide value that was not tried."""
    actions = zip(checker.system.actions, checker.lowered.actions, strict=True)
    is_narrowed = any(
        action != written for action, written in actions if action.origin.kind.is_work
    )
    if checker.choices.is_exact or not is_narrowed:
        return report
    assumed = "no id has work left that needs an untried value of a wide choice"
    return replace(report, assumptions=(*report.assumptions, assumed))


def assume_copies_need_no_work(report: LogReport, runs: Iterable[Replay]) -> LogReport:
    """State the doubt if a run has merged identical messages, and so lacks the work that each would cause."""
    marks = (mark for run in runs for step in run.steps for mark in get_marks(step))
    if not any(get_kind(mark) == "merge" for mark in marks):
        return report
    assumed = "no id has work left for a further copy of a message; to check that, give `duplicate` a budget"
    return replace(report, assumptions=(*report.assumptions, assumed))


class _LoggedId(NamedTuple):
    """An id in a line. The name is empty if the line leaves it open."""

    type: str
    name: str


class _WorkFilter:
    """Decides which further events are work for the logged ids, and notes the events that it excuses."""

    def __init__(
        self, system: System, id_fields: Mapping[tuple[str, str], str], lines: Sequence[Entry]
    ) -> None:
        self._id_fields = id_fields
        self._fields = {event.name: event.fields for event in system.events}
        self._final_line = lines[-1]
        self.last_lines = {id: line for line in lines for id in self._list_ids(line)}
        #: Whether a line or a further event names no id.
        self.has_anonymous = any(not id.name for id in self.last_lines)
        #: The id of the very last line, if it has work left.
        self.in_progress = ""

    def is_work(self, emit: RawMark) -> bool:
        """Is the event for logged ids, and not only for those of the very last line?"""
        ids = self.list_emitted_ids(emit)
        if not ids:
            self.has_anonymous = True
            return False
        if all(self.last_lines.get(id) is self._final_line for id in ids):
            self.in_progress = ids[0].name
            return False
        return all(id in self.last_lines for id in ids)

    def list_emitted_ids(self, emit: RawMark) -> list[_LoggedId]:
        return self._list_ids(make_line(emit, self._final_line, time=None))

    def _list_ids(self, line: Entry) -> list[_LoggedId]:
        _, _, unqualified_event = line.event.rpartition(".")
        ids = []
        for (field, field_type), value in zip(self._fields[line.event], line.values, strict=True):
            if title := self._id_fields.get((unqualified_event, field)):
                ids.append(_LoggedId(title, "" if value is None else show(field_type, value)))
        return ids


def finish_together(
    job: Job, checker: SystemChecker, report: LogReport, timeline: Timeline, run: Replay
) -> LogReport:
    """Report an id that has work left, if the ids were checked together. Complete logs then fail."""
    id_fields = list_id_fields(job)
    if not id_fields:
        return report
    work = _WorkFilter(checker.system, id_fields, timeline.sort_lines())
    finisher = Finisher(checker, range(len(checker.system.actions)), work.is_work)

    end = restore_end(checker.machine, run)
    if event := finisher.find_next(end):
        # This run has work left, but another one with the same lines may not.
        other_end = finisher.search_end(timeline, like=run).found
        if other_end and not report.violations:
            other_run = replay(checker.machine, timeline, other_end)
            if other_run is None or not checker.is_satisfying(other_run):
                other_end = None  # one and the same run must finish and satisfy the properties
        if other_end is None:
            id = work.list_emitted_ids(event)[0]
            if not checker.complete:
                return replace(report, unfinished=id.name)
            is_proved = finisher.cannot_finish(timeline)
            return finisher.blame(report, id.name, work.last_lines[id], event, is_proved=is_proved)
        end = other_end.state

    if not checker.complete:
        return replace(report, unfinished=work.in_progress)
    if work.in_progress:
        report = assume_in_progress(report, work.in_progress)
    if end in finisher.endless or work.has_anonymous:
        why = "some events name no id" if work.has_anonymous else "the spec goes on after the logs"
        assumed = f"no id has work left; that is undecided, because {why}"
        return replace(report, assumptions=(*report.assumptions, assumed))
    report = assume_copies_need_no_work(report, [run])
    return assume_values_suffice(report, checker)
