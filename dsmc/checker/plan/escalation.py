"""One round of reduced safety searches, each with the reductions that the last has shown to be worthwhile."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.ledger import Ledger, record_static_proofs
from dsmc.checker.plan import schedule, totals
from dsmc.checker.plan.analyses import OrderFinder, Reanalyser, SaturationFinder
from dsmc.checker.plan.attempts import CUT_SHORT, search
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Budget, Plan, Preparation, Prepared, Reason, Steps
from dsmc.checker.plan.retry import Round
from dsmc.checker.plan.side_work import Scheduler, Task
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.stop import Cause
from dsmc.reduce.interface import Reduced, uses_switch

#: A search of a saturated system is given up after this many states.
SATURATED_STATES = 3_000_000
_NEVER_BLOCKS = "no_deadlock: proved without a search, because no process can block"
_FULL_HISTORIES = "the monitors were inconclusive, so guarantees were checked on full histories"


class Escalation:
    """Searches with ever more expensive reductions, each for the properties that are still open."""

    def __init__(self, query: Query, scheduler: Scheduler, tasks: Sequence[Task] = ()) -> None:
        self._query, self._scheduler, self._tasks = query, scheduler, tasks
        self._open = query.question.wanted
        self._config = query.config
        #: The searches so far, without their proofs: only the last search is audited.
        self._stages: list[Outcome] = []
        self._parts: tuple[Reduced, ...] = ()
        #: The defects of the attempts that were given up.
        self._defects: list[Doubt] = []
        #: Continues the static analysis. A restarted search keeps it while it has found nothing.
        self._reanalyser: Reanalyser | None = None
        #: The work of the static reductions.
        self.preparation = 0.0

    def plan(self) -> Steps[Round]:
        """Prepare the static reductions, and search."""
        query = self._query
        request = Preparation(
            Reason.STATIC_REDUCTIONS,
            self._open,
            query.reductions,
            false_alarms=query.false_alarms,
            work=schedule.ANALYSIS_WORK if query.reductions.sorting else None,
            group=query.group,
        )
        static: Prepared = yield request
        self._parts, self.preparation = static.parts, static.work
        settled = list_settled(query, static.parts)
        claims = [part.number_claims(query.facts.names) for part in static.parts]
        assumed = frozenset(n for one in claims for n in one.assumes)
        self._open = self._open - settled | assumed
        self._scheduler.require(assumed)
        notes = []
        if query.false_alarms and not uses_switch("monitors", static.parts):
            notes.append(_FULL_HISTORIES)
        if not static.parts or (settled and self._open <= query.question.probes):
            last = skip_search(static.stopped, static.doubts)
        else:
            last = (yield from self._saturate_if_large(request, static)).doubt(*self._defects)
            last = self._scheduler.conclude(self._open, last)
        known = last.ledger + self._scheduler.ledger
        proofs = sum((record_static_proofs(one, known) for one in claims), Ledger())
        proofs = proofs.select(settled)
        if proofs.entries:
            notes.append(_NEVER_BLOCKS)
        return Round(totals.join_attempts(self._stages, last.add(proofs), notes), self._parts)

    def _saturate_if_large(self, request: Preparation, static: Prepared) -> Plan:
        """Search, and try a proof by saturation if that is long or endless. If it fails, start again."""
        saturated, found = static.parts, None
        if not uses_switch("saturation", saturated):
            finder = SaturationFinder(request, static)
            found = yield from self._reanalyse_if_large(request, static, finder)
            cause = None if found.doubts else found.statistics.cause
            if cause is Cause.UNBOUNDED_CHANNEL and self._open - self._query.question.probes:
                endless = Attempt(request.reason, self._open, self._config, part=self._parts[0])
                yield from self._scheduler.run_after(finder, endless, found)
            saturated = finder.better
            if not saturated or cause not in (Cause.ABANDONED, Cause.UNBOUNDED_CHANNEL):
                return found
        if ended := (yield from self._prove(saturated)):
            return ended
        if found and found.statistics.cause is Cause.UNBOUNDED_CHANNEL:
            return found
        exact = tuple(part.without_saturation() for part in saturated)
        request = replace(request, reductions=request.reductions.without(("saturation",)))
        return (yield from self._reanalyse_if_large(request, replace(static, parts=exact)))

    def _prove(self, parts: tuple[Reduced, ...]) -> Steps[Outcome | None]:
        """Search an over-approximation whose runs do not lift. Return None if it finds a violation.

        The witnesses that it finds are left to the next round. If it is cut short, so is the plan.
        """
        budget, aside = Budget(SATURATED_STATES), self._query.question.probes
        attempt = Attempt(Reason.SATURATION, self._open, self._config, budget, traces=False)
        attempt = replace(attempt, supervisors=self._query.supervisors)
        found = yield from search(self._scheduler.attach(attempt, *self._tasks), parts)
        defects = (doubt for doubt in found.doubts if doubt.kind.is_defect)
        self._defects += (replace(doubt, properties=frozenset()) for doubt in defects)
        if not found.doubts and found.statistics.cause in CUT_SHORT:
            return Outcome(Ledger(), replace(found.statistics, complete_depth=0))
        if found.doubts or not found.statistics.complete:
            return None
        self._parts = parts
        if not (seen := frozenset(found.ledger.runs) - aside):
            return found
        rest = replace(found, ledger=found.ledger.select(found.ledger.entries.keys() - seen))
        return rest.doubt(Doubt(DoubtKind.SPURIOUS_RUN, ("saturation",), properties=seen))

    def _reanalyse_if_large(self, request: Preparation, static: Prepared, *others: Task) -> Plan:
        """Search, and start again if further analysis gives a smaller system."""
        if self._reanalyser is None or self._reanalyser.better:
            self._reanalyser = Reanalyser(request, static)
            if static.is_partial:  # that was its first instalment
                self._scheduler.given[self._reanalyser] = schedule.ANALYSIS_WORK
        finders = self._reanalyser, OrderFinder(request, static)
        found = yield from self._stage(static.parts, *finders, *others)
        better = finders[0].better or finders[1].better
        if better and not found.doubts and found.statistics.cause is Cause.ABANDONED:
            return (yield from self._stage(better, *others))
        return found

    def _stage(self, parts: tuple[Reduced, ...], *own: Task) -> Plan:
        query = self._query
        keeps_lengths = query.reductions.keep_lengths
        reason = Reason.SHORTEST_TRACE if keeps_lengths else Reason.STATIC_REDUCTIONS
        attempt = Attempt(
            query.reason or reason, self._open, self._config, supervisors=query.supervisors
        )
        self._parts = parts
        found = yield from search(self._scheduler.attach(attempt, *self._tasks, *own), parts)
        self._stages.append(replace(found, ledger=found.ledger.retract()))
        self._open = self._open.difference(found.ledger.runs)
        if found.statistics.engine.name == "c":  # the next stage will need it too
            self._config = replace(self._config, engine="c")
        return found


def list_settled(query: Query, parts: Sequence[Reduced]) -> frozenset[int]:
    """Return the properties that the reductions decide without a search."""
    return query.question.wanted & {
        n for part in parts for n in part.number_claims(query.facts.names).settled
    }
