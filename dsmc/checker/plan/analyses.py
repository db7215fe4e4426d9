"""The tasks that look for further reductions once a search promises to be long.

An analysis can cost more than the whole search of a small model. So the search starts with the cheap
reductions, and these tasks run in its pauses. If one finds a smaller system, it stores that in `better`
and has the search abandoned. `escalation` then searches the smaller system.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.plan.requests import Preparation, PreparedSystems, Reason, Steps
from dsmc.checker.plan.schedule import (
    ANALYSIS_WORK,
    SOLVER_WORK,
    SearchKind,
    SideWorkKind,
    classify_search,
)
from dsmc.checker.plan.side_work import PausedSearch, TurnFindings
from dsmc.ir.system import AT_REST, System
from dsmc.reduce.interface import Reduced, uses_switch

#: No further analysis pays for a search with fewer states.
REANALYSIS_STATES = 50_000
#: The analysis of absent messages restarts the search, so saturation comes before it.
LEFTOVERS_STATES = 150_000
#: The expected work of a search for which the solver's analysis pays, and a repeated analysis.
_SOLVING_PAYS = 12.0
_REPEATING_PAYS = 32.0
#: Saturation gets only one turn, which is therefore longer than the others.
_SATURATION_WORK = 20.0


def _promises_work(paused: PausedSearch, work: float) -> bool:
    """Return whether the searches of a query are expected to take at least some work."""
    return paused.progress.forecast(paused.progress.work) >= work


class _Analysis:
    """Continues the `request` for the `static` reductions. A `better` system restarts the search."""

    kind = SideWorkKind.REDUCTIONS

    def __init__(self, request: Preparation, static: PreparedSystems) -> None:
        self._request = request
        self._static_result = static
        self._allowed = request.reductions
        #: Whether another turn might find more.
        self._may_find_more = True
        #: Whether an analysis has run out of work, so that the next would repeat it.
        self._has_run_out = False
        self.better: tuple[Reduced, ...] = ()

    def _conclude(self, prepared: PreparedSystems, *, is_better: bool) -> TurnFindings:
        """Store the system that an analysis has prepared if it `is_better`, and then restart the search.

        A doubt about the analysis is reported, but withdraws no proof: the search has not used its result.
        """
        self.better = prepared.parts if is_better else ()
        self._may_find_more = self._has_run_out = prepared.is_partial
        doubts = tuple(replace(doubt, properties=frozenset()) for doubt in prepared.doubts)
        return TurnFindings(doubts=doubts, restarts=bool(self.better))

    def _can_use_turn(self, paused: PausedSearch) -> bool:
        """Return whether a turn might find more, and is worth repeating an analysis that ran out of work."""
        return self._may_find_more and (
            not self._has_run_out or _promises_work(paused, _REPEATING_PAYS)
        )


class OrderFinder(_Analysis):
    """Lets the solver prepare a partial-order reduction and a smaller slice."""

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether the search is large, and has neither the solver's reductions nor a protocol's."""
        allowed = self._allowed
        if allowed.solves or self._static_result.parts[0].is_rewritten or not allowed.partial_order:
            return False
        progress = paused.progress
        is_long = progress.states >= REANALYSIS_STATES and _promises_work(paused, _SOLVING_PAYS)
        is_large = progress.states >= allowed.patience / 2 and progress.growth >= 1
        is_explicit = classify_search(paused.attempt) is SearchKind.EXPLICIT
        return is_explicit and (is_long or is_large) and self._can_use_turn(paused)

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Run the solver's analyses, and restart the search if they give a smaller state space.

        They do if they find stubborn sets (a partial-order reduction), or remove further variables.
        """
        prepared: PreparedSystems = yield replace(
            self._request,
            reason=Reason.SOLVER_REDUCTIONS,
            properties=paused.attempt.properties - paused.progress.decided,
            reductions=replace(self._allowed, patience=0),  # 0 means "now"
            work=max(work, SOLVER_WORK),
        )
        variables_before = len(self._static_result.parts[0].system.variables)
        is_smaller = any(len(part.system.variables) < variables_before for part in prepared.parts)
        has_stubborn_sets = any(part.hints.stubborn for part in prepared.parts)
        return self._conclude(prepared, is_better=is_smaller or has_stubborn_sets)


class Reanalyser(_Analysis):
    """Asks the questions that the static analysis left open, and tries the expensive reductions."""

    def __init__(self, request: Preparation, static: PreparedSystems) -> None:
        super().__init__(request, static)
        self._has_run_out = static.is_partial

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether the search is long, and an analysis is unfinished or an expensive one untried."""
        if not (self._is_long(paused) and self._can_use_turn(paused)):
            return False
        part = paused.attempt.part
        is_large = paused.progress.states >= LEFTOVERS_STATES
        return self._needs_all_passes(part) or (is_large and self._may_have_leftovers(part))

    def _is_long(self, paused: PausedSearch) -> bool:
        is_large = paused.progress.states >= REANALYSIS_STATES
        return is_large and _promises_work(paused, self._allowed.sorting)

    def _needs_all_passes(self, part: Reduced | None) -> bool:
        """Return whether an early pass may find more, so that the reductions have to start from the spec."""
        return self._static_result.is_partial or self._may_sort(part)

    def _may_have_leftovers(self, part: Reduced | None) -> bool:
        """Return whether the searched system may keep messages that are dead once others are gone."""
        if part is None or part.discards_leftovers or not part.is_rewritten:
            return False
        from dsmc.reduce.protocol.passes import can_have_leftovers

        return can_have_leftovers(part, self._allowed)

    def _may_sort(self, part: Reduced | None) -> bool:
        """Return whether the reduction `rounds` is allowed, untried, and possible for the searched system.

        It reorders steps so that terms or ballots run one after another, and so loses the shortest runs.
        """
        allowed = self._allowed
        if not allowed.allows("rounds") or allowed.keep_lengths:
            return False
        was_due_at_once = allowed.sorting <= 0  # so the static reductions have tried it
        was_tried = was_due_at_once or uses_switch("rounds", self._static_result.parts)
        return not was_tried and part is not None and _can_sort(part.system)

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Repeat the static reductions with more work, and restart the search if they now do more.

        That is so if `rounds` or `discard_leftovers` applies, or if an analysis that had run out of work
        ends with another system.
        """
        sort_now = replace(self._allowed, sorting=0.0)
        request = replace(self._request, reductions=sort_now, work=max(work, ANALYSIS_WORK))
        if not self._needs_all_passes(paused.attempt.part):
            request = replace(request, parts=self._static_result.parts)
        prepared: PreparedSystems = yield request

        has_finished = self._static_result.is_partial and not prepared.is_partial
        is_new = has_finished and prepared.parts != self._static_result.parts
        discarded_before = any(part.discards_leftovers for part in self._static_result.parts)
        discards_now = any(part.discards_leftovers for part in prepared.parts)
        discards_more = discards_now and not discarded_before
        is_better = is_new or discards_more or uses_switch("rounds", prepared.parts)
        return self._conclude(prepared, is_better=is_better)


def _can_sort(system: System) -> bool:
    """Sorting by round needs messages, and would create states without a successor."""
    return bool(system.channels) and not any(isinstance(p, AT_REST) for p in system.properties)


class SaturationFinder(_Analysis):
    """Tries once to saturate the system that is searched."""

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether saturation may help: the search is long, with messages and no stubborn sets.

        Saturation treats a message that can be resent as always in flight. That adds runs, so it is not
        tried when the search is for shortest counterexamples (`keep_lengths`).
        """
        allowed = self._allowed
        part = paused.attempt.part
        may_try = allowed.allows("saturation") and allowed.saturating and not allowed.keep_lengths
        is_suitable = part and part.system.channels and not part.hints.stubborn
        is_explicit = classify_search(paused.attempt) is SearchKind.EXPLICIT
        if not (self._may_find_more and may_try and is_suitable and is_explicit):
            return False
        is_large = paused.progress.states >= allowed.saturating
        return paused.has_given_up or (is_large and _promises_work(paused, allowed.sorting))

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Saturate the system. The result has no parts if that changes nothing."""
        assert paused.attempt.part is not None
        prepared: PreparedSystems = yield replace(
            self._request,
            reason=Reason.SATURATION,
            properties=paused.attempt.properties - paused.progress.decided,
            reductions=replace(self._allowed, saturating=0),  # 0 means "now"
            parts=(paused.attempt.part,),
            work=max(work, _SATURATION_WORK),
        )
        final = replace(prepared, is_partial=False)  # there is no second turn
        return self._conclude(final, is_better=True)
