"""Finds the weaker guarantees that a design keeps although it is not strongly consistent."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.analyses.cap.table import Kept, Remainder
from dsmc.analyses.families import (
    Cell,
    Family,
    FamilyChecker,
    list_families,
)
from dsmc.base.frozen import replace
from dsmc.checker.comparison.cap.search import ClassSearch
from dsmc.checker.inputs.partitions import Faults, Partitions
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED
from dsmc.frontend.cap_requirements import needs_coordination
from dsmc.frontend.guarantees import find_history, find_subject, state_guarantee
from dsmc.frontend.project import Job
from dsmc.histories.declarations import list_declarations
from dsmc.ir.history import History, Promise
from dsmc.ir.protocol import NetworkKind, Program

#: Without a time limit, the time for each guarantee that a design may keep. Their observers store every
#: operation, so the search need not end.
_REMAINDER_SECONDS = 10
_REGISTERS = ("register", "cas_register", "kv")


def find_remainder(
    search: ClassSearch,
    program: Program,
    lost: Promise,
    partitions: Partitions,
    watch: Watcher | None,
) -> Remainder:
    """Return the strongest guarantees that a history keeps, among the family of the one that it loses."""
    faults = Faults(partitions.others)
    if any(
        message.delay or message.network is NetworkKind.SYNCHRONOUS for message in program.messages
    ):
        faults = partitions.build_widest(heals=True)  # otherwise it is no more than a delay
    history = find_history(program, lost)
    family = _select_candidates(history, lost.guarantee)
    cells = _check_family(search, search.derive_job(faults), history, family, watch)
    holding = tuple(cell for cell in cells if cell.verdict is Verdict.HOLDS and not cell.is_vacuous)
    strongest = []
    for title in family.find_strongest(holding):
        promise = state_guarantee(program, history, title)
        strongest.append(Kept(promise, (faults,), needs_coordination(program, promise)))
    undecided = [cell for cell in cells if cell.verdict is Verdict.UNKNOWN]
    return Remainder(tuple(strongest), tuple(undecided))


def _check_family(
    search: ClassSearch, job: Job, history: History, family: Family, watch: Watcher | None
) -> tuple[Cell, ...]:
    """Check a family's guarantees. Once one reaches a limit, skip the rest, which store as much."""
    stopped = INTERRUPTED if search.is_interrupted else ""

    def check(title: str) -> Cell:
        nonlocal stopped
        if stopped:
            return Cell(title, Verdict.UNKNOWN, note=stopped)
        options = replace(search.share_time(), minimise=False)
        if options.limits.seconds is None:
            limits = replace(options.limits, seconds=_REMAINDER_SECONDS)
            options = replace(options, limits=limits)
        checker = FamilyChecker(job, options, watch)
        cell = checker.check(history, title)
        assert checker.report is not None
        search.is_interrupted = checker.report.interrupted
        if cell.vacuity_doubt:
            stopped = cell.vacuity_doubt
            return Cell(title, Verdict.UNKNOWN, note=stopped)
        stopped = checker.report.statistics.stopped if cell.verdict is Verdict.UNKNOWN else ""
        return cell

    return _decide_from_both_ends(family, check)


def _decide_from_both_ends(family: Family, check: Callable[[str], Cell]) -> tuple[Cell, ...]:
    """Return a cell for each member of a family, with few checks.

    A violation of a weak guarantee refutes the stronger ones, and a proof of a strong one proves the
    weaker ones. So we try the weakest until the design keeps one, and go on from the strongest.
    """
    implied = dict(family.members)
    weakest: dict[str, Cell] = {}
    for title, weaker in family.members:
        if weaker.isdisjoint(implied):
            cell = weakest[title] = check(title)
            if cell.verdict is Verdict.HOLDS and not cell.is_vacuous:
                break
    violated = {title for title, cell in weakest.items() if cell.verdict is Verdict.VIOLATED}

    def infer_or_check(title: str, _: int) -> Cell:
        if implied[title] & violated:
            return Cell(title, Verdict.VIOLATED)
        return weakest.get(title) or check(title)

    return family.decide(infer_or_check)


def _select_candidates(history: History, lost: str) -> Family:
    """Return the guarantees of a family that can be decided, and may hold although one is violated."""
    family = next(family for family in list_families(history) if lost in dict(family.members))
    excluded = {lost}
    if history.object not in _REGISTERS:
        declared = list_declarations(find_subject(history))
        excluded |= {guarantee.title for guarantee in declared if guarantee.is_for_registers}
    members = [
        (title, weaker)
        for title, weaker in family.members
        if title not in excluded and lost not in weaker
    ]
    return replace(family, members=tuple(members))
