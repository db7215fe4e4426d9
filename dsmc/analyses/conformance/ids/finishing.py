"""Decides whether an id has work left at the end of its lines."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Sequence

from dsmc.analyses.conformance.explain import show_event
from dsmc.analyses.conformance.gaps import make_line
from dsmc.analyses.conformance.ids.resizing import list_id_fields
from dsmc.analyses.conformance.moves import Moves, Point, find_plain_bags
from dsmc.analyses.conformance.reading import Entry
from dsmc.analyses.conformance.replay import Replay, list_steps, restore_end, without_bags
from dsmc.analyses.conformance.report import LogReport, LogVerdict, Unexplained
from dsmc.analyses.conformance.search import Search
from dsmc.analyses.conformance.timeline import RawMark, Timeline
from dsmc.analyses.conformance.whole import SystemChecker
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.frontend.project import Job
from dsmc.ir.faults import Trait, list_faults
from dsmc.ir.show import show
from dsmc.ir.stmt import EMIT
from dsmc.ir.system import Kind

#: The steps that an id may have left, and the states of the proof that it cannot have finished.
_STEPS_LEFT, _MOST_STATES = 300, 5000


class Finisher:
    """Continues a run without faults. The events of the steps in `own` are work if they `count`."""

    def __init__(
        self,
        checker: SystemChecker,
        own: Collection[int],
        count: Callable[[RawMark], bool] = lambda _: True,
    ) -> None:
        self._count = count
        #: The states from which the run did not stop.
        self.endless: set[State] = set()
        self._checker, self._machine, self._own = checker, checker.machine, own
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
            numbers = [
                number
                for number, origin in enumerate(self._origins)
                if origin.kind is Kind.RECOVERY
                or (number in self._own and origin.kind.is_work)
                or (number in self._own and origin.kind is Kind.REQUEST and may_request)
            ]
            self._next[state, may_request] = self._walk(state, numbers)
        return self._next[state, may_request]

    def _walk(self, state: State, numbers: Sequence[int]) -> RawMark | None:
        rng, first, start = random.Random(0), None, state  # noqa: S311
        variables = without_bags(state, self._bags)
        for _ in range(_STEPS_LEFT):
            poll()
            steps = [step for n in numbers for step in list_steps(self._machine, n, state)]
            if not steps:
                is_idle = self._is_lossy and without_bags(state, self._bags) == variables
                return None if is_idle else first
            # Receiving first keeps retries from filling the network.
            handlers = [step for step in steps if self._origins[step[0]].receives]
            number, _, marks, state = rng.choice(handlers or steps)
            if number in self._own:
                first = first or next((m for m in marks if m[0] == EMIT and self._count(m)), None)
        self.endless.add(start)
        return None

    def cannot_finish(self, timeline: Timeline) -> bool:
        """Prove that every run which emits exactly these lines has work left, whatever its faults."""
        search = self.search_end(timeline)
        return search.is_exhausted and not search.moves.error and self._checker.choices.is_exact

    def search_end(self, timeline: Timeline, like: Replay | None = None) -> Search:
        """Search for a run without work left, and with no more faults than the run that it is `like`."""
        faults = {n for n, origin in enumerate(self._origins) if origin.kind is Kind.FAULT}
        most = sum(step[0] in faults for step in like.steps) if like else None

        def accepts(last: Point) -> bool:
            is_allowed = not most or sum(p.step[0] in faults for p in last.list_path()) <= most
            return is_allowed and not self.find_next(last.state)

        moves = Moves(
            self._machine,
            self._checker.offer(timeline),
            omitted=faults if most == 0 else (),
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
        line, (_, (node, *_), (role, *_), _) = make_line(mark, last, None), mark
        event = show_event(self._checker.system, line.event, line.values)
        why = f"this is the last line of {id}, although the logs are complete"
        name = self._checker.names[role.first + node]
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
    is_narrowed = any(one != written for one, written in actions if one.origin.kind.is_work)
    if checker.choices.is_exact or not is_narrowed:
        return report
    assumed = "no id has work left that needs an untried value of a wide choice"
    return replace(report, assumptions=(*report.assumptions, assumed))


def finish_together(
    job: Job, checker: SystemChecker, report: LogReport, timeline: Timeline, run: Replay
) -> LogReport:
    """Fail complete logs, whose ids were checked together, if one of these has work left."""
    titles = list_id_fields(job)
    if not titles:
        return report
    fields = {event.name: event.fields for event in checker.system.events}

    def list_ids(line: Entry) -> list[tuple[str, str]]:
        """Return the type and the name of each id in a line. The name is empty if the line omits it."""
        return [
            (title, "" if value is None else show(of, value))
            for (field, of), value in zip(fields[line.event], line.values, strict=True)
            if (title := titles.get((line.event.rpartition(".")[2], field)))
        ]

    lines = timeline.sort_lines()
    lasts = {id: line for line in lines for id in list_ids(line)}
    has_doubt, latest = not all(name for _, name in lasts), ""

    def is_for_logged_ids(mark: RawMark) -> bool:
        nonlocal has_doubt, latest
        ids = list_ids(make_line(mark, lines[-1], None))
        has_doubt |= not ids
        if ids and all(lasts.get(id) is lines[-1] for id in ids):
            latest = ids[0][1]
            return False
        return bool(ids) and all(id in lasts for id in ids)

    finisher = Finisher(checker, range(len(checker.system.actions)), is_for_logged_ids)
    end = restore_end(checker.machine, run)
    if mark := finisher.find_next(end):
        if not (found := finisher.search_end(timeline, run).found):
            id = list_ids(make_line(mark, lines[-1], None))[0]
            is_proved = finisher.cannot_finish(timeline)
            return finisher.blame(report, id[1], lasts[id], mark, is_proved=is_proved)
        end = found.state
    report = assume_in_progress(report, latest) if latest else report
    if end in finisher.endless or has_doubt:
        why = "some events name no id" if has_doubt else "the spec goes on after the logs"
        assumed = f"no id has work left; that is undecided, because {why}"
        return replace(report, assumptions=(*report.assumptions, assumed))
    return assume_values_suffice(report, checker)
