"""Checks a family of guarantees of one history, the stronger ones first."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.api import Options, Report, check_with_readings
from dsmc.checker.readings.rows import apply_readings
from dsmc.checker.results import Result, Vacuous
from dsmc.checker.verdicts import doubt_if_time_stops, find_named_result, find_worst
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED, Cause, cause_of, time_limit
from dsmc.engine.time_left import TimeShares
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import find_subject, list_properties, state_guarantee
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.histories.objects import list_applicable
from dsmc.frontend.variants import derive
from dsmc.histories import declarations
from dsmc.histories.declarations.transactions import NO_LOST_EFFECT, SERIALIZABLE_EFFECTS
from dsmc.ir.history import RECOVER, History, Promise, RowsPromise

_UNORDERED = (
    declarations.Family.OTHER,
    declarations.Family.CONVERGENCE,
    declarations.Family.RECOVERY,
)


class Cell(Frozen):
    """The verdict on one guarantee. It may follow from the stronger guarantee `by`."""

    guarantee: str
    verdict: Verdict
    result: Result | None = None
    by: str = ""
    #: Why the verdict is unknown.
    note: str = ""
    #: It, or the guarantee from which it follows, holds only vacuously.
    is_vacuous: bool = False
    #: Why that is unknown, if it is.
    vacuity_doubt: str = ""

    @property
    def has_timed_out(self) -> bool:
        """Whether more time might decide the guarantee, or its vacuity."""
        return Cause.TIME_LIMIT in (cause_of(self.note), cause_of(self.vacuity_doubt))


class Family(Frozen):
    """Comparable guarantees, the stronger ones first, each with the titles of those that it implies."""

    name: str
    members: tuple[tuple[str, frozenset[str]], ...]

    def decide(self, check: Callable[[str, int], Cell]) -> tuple[Cell, ...]:
        """Return a cell for each member. One that a stronger member implies needs no check.

        `check` gets the title of a member, and the number of members that are left.
        """
        cells: list[Cell] = []
        implied_by: dict[str, Cell] = {}
        for title, weaker in self.members:
            if stronger := implied_by.get(title):
                cell = replace(
                    stronger, guarantee=title, by=stronger.guarantee, result=None, note=""
                )
            else:
                cell = check(title, len(self.members) - len(cells))
                if cell.verdict is Verdict.HOLDS:
                    for other in weaker:
                        implied_by.setdefault(other, cell)
            cells.append(cell)
        return tuple(cells)

    def find_strongest(self, cells: tuple[Cell, ...]) -> tuple[str, ...]:
        """Return the guarantees of some cells that none of the others implies."""
        names = [cell.guarantee for cell in cells]
        implied = {other for name, weaker in self.members if name in names for other in weaker}
        return tuple(name for name in names if name not in implied)


def is_vacuous(result: Result) -> bool:
    """Return whether a property is known to hold only vacuously. See also `Result.vacuous`."""
    return result.vacuous is Vacuous.YES


def list_families(history: History, promises: Iterable[Promise] = ()) -> list[Family]:
    """Return the families of a history. A guarantee that is comparable to no other is its own family.

    Atomicity and durability need `recover` events, or rows in one of the spec's `promises`. A guarantee
    that is opt-in must be among those.
    """
    own = [promise for promise in promises if promise.history == history.name]
    with_rows = {promise.guarantee for promise in own if isinstance(promise, RowsPromise)}
    titles: dict[str, list[str]] = {}
    for guarantee in list_applicable(history):
        family = guarantee.family
        if guarantee.name in (SERIALIZABLE_EFFECTS, NO_LOST_EFFECT):
            continue  # they only add detail to isolation levels
        if guarantee.is_opt_in and all(promise.guarantee != guarantee.name for promise in own):
            continue
        if guarantee.stands_for or guarantee.parts:
            continue  # other guarantees cover it
        if family in (declarations.Family.COMPLETION, declarations.Family.ANOMALY):
            continue
        sees_rows = history.method(RECOVER) is not None or guarantee.name in with_rows
        if family is declarations.Family.RECOVERY and not sees_rows:
            continue
        name = guarantee.title if family in _UNORDERED else family.value
        titles.setdefault(name, []).append(guarantee.title)
    return [_build_family(history, name, group) for name, group in titles.items()]


def _build_family(history: History, name: str, titles: list[str]) -> Family:
    """Order some guarantees by how many of the others they imply."""
    subject = find_subject(history)
    weaker = {
        title: frozenset(declarations.list_implied(subject, title)).intersection(titles)
        for title in titles
    }
    strongest_first = sorted(titles, key=lambda title: len(weaker[title]), reverse=True)
    return Family(name, tuple((title, weaker[title]) for title in strongest_first))


class FamilyChecker:
    """Checks guarantees of a job one after the other, within one time limit."""

    def __init__(self, job: Job, options: Options, watch: Watcher | None) -> None:
        self._job = job
        self._options = options
        self._watch = watch
        self._shares = TimeShares[tuple[str, str]](options.limits.seconds)
        #: The report of the last check.
        self.report: Report | None = None

    @property
    def stopped(self) -> str:
        """Why no further guarantee is checked, or an empty string."""
        if self.report is None:
            return ""
        if self.report.interrupted:
            return INTERRUPTED
        is_late = self._shares.seconds_left() == 0
        return time_limit(self._options.limits.all_seconds) if is_late else ""

    def decide(self, history: History, family: Family) -> tuple[Cell, ...]:
        """Return a cell for each member of a family. One that times out is checked again if time is left."""
        checked: dict[str, Cell] = {}

        def recall_or_check(title: str, members_left: int) -> Cell:
            if title not in checked:
                checked[title] = self.check(history, title, 1 / members_left)
            return checked[title]

        family.decide(recall_or_check)
        for (_, title), seconds in self._shares.take_further_turns():
            if not self.stopped:
                checked[title] = self._check_within(history, title, seconds)
        return family.decide(recall_or_check)

    def check(self, history: History, title: str, fraction: float = 1.0) -> Cell:
        """Check one guarantee in a fraction of the remaining time."""
        if self.stopped:
            return Cell(title, Verdict.UNKNOWN, note=self.stopped)
        seconds = self._shares.allot((history.name, title), fraction)
        return self._check_within(history, title, seconds)

    def _check_within(self, history: History, title: str, seconds: float | None) -> Cell:
        program = unchosen(self._job)
        promise = state_guarantee(program, history, title)
        variant = derive(self._job, properties=(), guarantees=[promise])
        limits = self._options.limits.with_left(seconds)
        self.report = check_with_readings(
            variant, replace(self._options, limits=limits), self._watch
        )

        results = [find_named_result(self.report, n) for n in list_properties(program, promise)]
        results = [apply_readings(self._job, self.report, result) for result in results]
        worst = find_worst(results)
        worst = doubt_if_time_stops(self.report, worst)
        if worst.has_timed_out:
            self._shares.record_timeout((history.name, title))
        return Cell(
            title,
            worst.verdict,
            worst,
            note=worst.note,
            is_vacuous=is_vacuous(worst),
            vacuity_doubt=worst.vacuity_doubt,
        )
