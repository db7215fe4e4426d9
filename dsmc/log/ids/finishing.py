"""Decides whether an id has work left at the end of its lines."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.frontend.project import Job
from dsmc.ir.faults import Trait, list_faults
from dsmc.ir.show import show
from dsmc.ir.system import Kind, System
from dsmc.log.end_verdicts import cite_missing_line
from dsmc.log.gaps import make_line
from dsmc.log.ids.resizing import list_id_fields
from dsmc.log.moves import Moves, Point, find_plain_bags, is_loss
from dsmc.log.raw import RawMark, get_action_number, list_all_emits
from dsmc.log.reading import Entry
from dsmc.log.replay import Replay, list_steps, replay, without_bags
from dsmc.log.report import LogReport, LogVerdict
from dsmc.log.search import Search
from dsmc.log.timeline import Timeline
from dsmc.log.whole import SystemChecker

#: A walk has at most this many steps. An id that still emits in their second half goes on forever.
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
        is_endless = False
        state = start
        for count in range(_STEPS_LEFT):
            poll()
            steps = [step for n in numbers for step in list_steps(self._machine, n, state)]
            if not steps:
                is_unchanged = without_bags(state, self._bags) == without_bags(start, self._bags)
                return None if self._is_lossy and is_unchanged else first_event
            # Receiving first keeps retries from filling the network.
            handlers = [step for step in steps if self._origins[get_action_number(step)].receives]
            number, _, marks, state = rng.choice(handlers or steps)
            event = next(filter(self._is_work, list_all_emits(marks)), None)
            if event and number in self._id_actions:
                first_event = first_event or event
                is_endless = count > _STEPS_LEFT // 2
        return None if is_endless else first_event

    def cannot_finish(self, timeline: Timeline) -> bool:
        """Prove that every run which emits exactly these lines has work left, whatever its faults."""
        search = self.search_end(timeline)
        return search.is_exhausted and not search.moves.error and self._checker.choices.is_exact

    def search_end(
        self,
        timeline: Timeline,
        like: Replay | None = None,
        is_wanted: Callable[[Point], bool] = lambda _: True,
    ) -> Search:
        """Search for a run without work left, and with no more faults than the run that it is `like`."""
        faults = {n for n, origin in enumerate(self._origins) if origin.kind is Kind.FAULT}
        max_faults = sum(get_action_number(step) in faults for step in like.steps) if like else None

        def accepts(last: Point) -> bool:
            if max_faults and last.count_steps(faults) > max_faults:
                return False
            return not self.find_next(last.state) and is_wanted(last)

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
        if report.violations and not report.doubt and not is_proved:
            return report  # the logs fail anyway
        missing = cite_missing_line(self._checker, mark, last, id)
        report = replace(report, unexplained=(missing,), assumptions=(), unexercised=())
        if is_proved:
            return replace(report, verdict=LogVerdict.DIVERGES)
        return report.retract(f"{id} never finishes, unless a fault lost it")


class _LoggedId(NamedTuple):
    """An id in a line. The name is empty if the line leaves it open."""

    type: str
    name: str


class _WorkFilter:
    """Decides which further events are work for the logged ids."""

    def __init__(
        self, system: System, id_fields: Mapping[tuple[str, str], str], lines: Sequence[Entry]
    ) -> None:
        self._id_fields = id_fields
        self._fields = {event.name: event.fields for event in system.events}
        self._final_line = lines[-1]
        self._last_lines = {id: line for line in lines for id in self._list_ids(line)}

    def is_work(self, emit: RawMark) -> bool:
        """Is the event for logged ids?"""
        ids = self.list_emitted_ids(emit)
        return bool(ids) and all(map(self.find_last_line, ids))

    def find_last_line(self, id: _LoggedId) -> Entry | None:
        """Return the last line of an id, or else the last that leaves its id open and so may be one."""
        return self._last_lines.get(id) or self._last_lines.get(id._replace(name=""))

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
    """Report an id that has work left at the end of a satisfying run of all ids. Complete logs then fail."""
    id_fields = list_id_fields(job)
    if not id_fields:
        return report
    work = _WorkFilter(checker.system, id_fields, timeline.sort_lines())
    finisher = Finisher(checker, range(len(checker.system.actions)), work.is_work)
    run = _omit_last_losses(checker.system, run)
    event = finisher.find_next(run.states[-1])
    if event is None:
        return report

    def is_satisfying(last: Point) -> bool:
        other = replay(checker.machine, timeline, last)
        return other is not None and checker.is_satisfying(other, _MOST_STATES)

    # This run has work left, but another one with the same lines may not.
    if finisher.search_end(timeline, like=run, is_wanted=is_satisfying).found:
        return report
    id = work.list_emitted_ids(event)[0]
    if not checker.complete:
        return replace(report, unfinished=f"{id.name} is unfinished")
    last_line = work.find_last_line(id)
    assert last_line is not None
    is_proved = finisher.cannot_finish(timeline)
    return finisher.blame(report, id.name, last_line, event, is_proved=is_proved)


def _omit_last_losses(system: System, run: Replay) -> Replay:
    """Cut a run before the first loss after its last line. A lost message finishes no id."""
    for length in range(run.positions.index(run.positions[-1]), len(run.steps)):
        if is_loss(system.actions[get_action_number(run.steps[length])]):
            return Replay(run.states[: length + 1], run.positions[: length + 1], run.steps[:length])
    return run
