"""The tasks that look for further reductions once a search promises to be long.

An analysis can cost more than the whole search of a small model. So the search starts with the cheap
reductions, and these tasks run in its pauses. If one finds a smaller system, it stores that in `better`
and has the search abandoned. `escalation` then searches the smaller system.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.checker.plan.requests import Preparation, PreparedSystems, Reason, Steps
from dsmc.checker.plan.schedule import LEFTOVERS_STATES, SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, Turn, TurnFindings
from dsmc.ir.system import AT_REST, System
from dsmc.reduce.interface import Reduced, uses_switch


class _Analysis:
    """Continues the `request` for the `static` reductions. A `better` system restarts the search."""

    def __init__(self, request: Preparation, static: PreparedSystems) -> None:
        self._request = request
        self._static_result = static
        self._allowed = request.reductions
        #: Whether another turn might find more.
        self._may_find_more = True
        self.better: tuple[Reduced, ...] = ()

    def _conclude(self, prepared: PreparedSystems, *, is_better: bool) -> TurnFindings:
        """Store the system that an analysis has prepared if it `is_better`, and then restart the search.

        A doubt about the analysis is reported, but withdraws no proof: the search has not used its result.
        """
        self.better = prepared.parts if is_better else ()
        self._may_find_more = prepared.is_partial
        doubts = tuple(replace(doubt, properties=frozenset()) for doubt in prepared.doubts)
        return TurnFindings(doubts=doubts, restarts=bool(self.better), work=prepared.work)


class OrderFinder(_Analysis):
    """Lets the solver prepare a partial-order reduction and a smaller slice."""

    kind = SideWorkKind.STUBBORN_SETS

    def list_options(self, paused: PausedSearch) -> Iterator[Reason]:
        """Offer a turn, unless the solver has run already or a protocol reduction applies."""
        is_needless = self._allowed.solves or self._static_result.parts[0].is_rewritten
        if self._may_find_more and self._allowed.partial_order and not is_needless:
            yield Reason.SOLVER_REDUCTIONS

    def run(self, paused: PausedSearch, turn: Turn) -> Steps[TurnFindings]:
        """Run the solver's analyses, and restart the search if they give a smaller state space.

        They do if they find stubborn sets (a partial-order reduction), or remove further variables.
        """
        prepared: PreparedSystems = yield replace(
            self._request,
            reason=turn.option,
            properties=paused.attempt.properties - paused.hit,
            reductions=replace(self._allowed, patience=0),  # 0 means "now"
            work=turn.work,
        )
        variables_before = len(self._static_result.parts[0].system.variables)
        is_smaller = any(len(part.system.variables) < variables_before for part in prepared.parts)
        has_stubborn_sets = any(part.hints.stubborn for part in prepared.parts)
        return self._conclude(prepared, is_better=is_smaller or has_stubborn_sets)


class Reanalyser(_Analysis):
    """Asks the questions that the static analysis left open, and tries the expensive reductions."""

    kind = SideWorkKind.REANALYSIS

    def list_options(self, paused: PausedSearch) -> Iterator[Reason]:
        """Offer a turn if the static analysis ran out of work, or an expensive one is untried."""
        if not self._may_find_more:
            return
        part = paused.attempt.part
        is_large = paused.states >= LEFTOVERS_STATES
        if self._needs_all_passes(part) or (is_large and self._may_have_leftovers(part)):
            yield Reason.STATIC_REDUCTIONS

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

    def run(self, paused: PausedSearch, turn: Turn) -> Steps[TurnFindings]:
        """Repeat the static reductions with more work, and restart the search if they now do more.

        That is so if `rounds` or `discard_leftovers` applies, or if an analysis that had run out of work
        ends with another system.
        """
        sort_now = replace(self._allowed, sorting=0.0)
        request = replace(self._request, reductions=sort_now, work=turn.work)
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

    kind = SideWorkKind.SATURATION

    def list_options(self, paused: PausedSearch) -> Iterator[Reason]:
        """Offer a turn if saturation may help: the system has messages, and no stubborn sets.

        Saturation treats a message that can be resent as always in flight. That adds runs, so it is not
        tried when the search is for shortest counterexamples (`keep_lengths`).
        """
        allowed = self._allowed
        part = paused.attempt.part
        may_try = allowed.allows("saturation") and allowed.saturating and not allowed.keep_lengths
        is_suitable = part and part.system.channels and not part.hints.stubborn
        if self._may_find_more and may_try and is_suitable:
            yield Reason.SATURATION

    def run(self, paused: PausedSearch, turn: Turn) -> Steps[TurnFindings]:
        """Saturate the system. The result has no parts if that changes nothing."""
        assert paused.attempt.part is not None
        prepared: PreparedSystems = yield replace(
            self._request,
            reason=turn.option,
            properties=paused.attempt.properties - paused.hit,
            reductions=replace(self._allowed, saturating=0),  # 0 means "now"
            parts=(paused.attempt.part,),
            work=turn.work,
        )
        final = replace(prepared, is_partial=False)  # there is no second turn
        return self._conclude(final, is_better=True)
