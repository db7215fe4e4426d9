"""The tasks that look for further reductions once a search promises to be long."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.checker.plan.requests import Preparation, Prepared, Reason, Steps
from dsmc.checker.plan.schedule import Kind
from dsmc.checker.plan.side_work import Gain, Pause, Turn
from dsmc.ir.system import AT_REST, System
from dsmc.reduce.interface import Reduced, uses_switch


class _Analysis:
    """Continues the `request` for the `static` reductions. A `better` system restarts the search."""

    def __init__(self, request: Preparation, static: Prepared) -> None:
        self._request, self._static, self._allowed = request, static, request.reductions
        self._is_open = True
        self.better: tuple[Reduced, ...] = ()

    def _conclude(self, prepared: Prepared, *, is_better: bool) -> Gain:
        """A defect of the analysis touches no property, because the search has not used its result."""
        self.better = prepared.parts if is_better else ()
        self._is_open = prepared.is_partial
        doubts = tuple(replace(doubt, properties=frozenset()) for doubt in prepared.doubts)
        return Gain(doubts=doubts, restarts=bool(self.better), work=prepared.work)


class OrderFinder(_Analysis):
    """Lets the solver prepare a partial-order reduction and a smaller slice."""

    kind = Kind.STUBBORN_SETS

    def list_options(self, pause: Pause) -> Iterator[Reason]:
        """See `Task`."""
        is_needless = self._allowed.solves or self._static.parts[0].is_rewritten
        if self._is_open and self._allowed.partial_order and not is_needless:
            yield Reason.SOLVER_REDUCTIONS

    def run(self, pause: Pause, turn: Turn) -> Steps[Gain]:
        """See `Task`."""
        at_once, sought = replace(self._allowed, patience=0), pause.attempt.properties - pause.hit
        prepared: Prepared = yield replace(
            self._request, reason=turn.option, properties=sought, reductions=at_once, work=turn.work
        )
        size = len(self._static.parts[0].system.variables)
        is_better = any(p.hints.stubborn or len(p.system.variables) < size for p in prepared.parts)
        return self._conclude(prepared, is_better=is_better)


class Reanalyser(_Analysis):
    """Asks the questions that the static analysis left open, and whether steps can be sorted by round."""

    kind = Kind.REANALYSIS

    def list_options(self, pause: Pause) -> Iterator[Reason]:
        """See `Task`."""
        allowed, static, part = self._allowed, self._static, pause.attempt.part
        may_sort = allowed.allows("rounds") and allowed.sorting > 0 and not allowed.keep_lengths
        may_sort &= not uses_switch("rounds", static.parts)
        if self._is_open and (static.is_partial or (may_sort and part and _can_sort(part.system))):
            yield Reason.STATIC_REDUCTIONS

    def run(self, pause: Pause, turn: Turn) -> Steps[Gain]:
        """See `Task`."""
        static, at_once = self._static, replace(self._allowed, sorting=0.0)
        prepared: Prepared = yield replace(self._request, reductions=at_once, work=turn.work)
        is_new = static.is_partial and not prepared.is_partial and prepared.parts != static.parts
        return self._conclude(prepared, is_better=is_new or uses_switch("rounds", prepared.parts))


def _can_sort(system: System) -> bool:
    """Sorting by round needs messages, and would create states without a successor."""
    return bool(system.channels) and not any(isinstance(p, AT_REST) for p in system.properties)


class SaturationFinder(_Analysis):
    """Tries once to saturate the system that is searched."""

    kind = Kind.SATURATION

    def list_options(self, pause: Pause) -> Iterator[Reason]:
        """See `Task`."""
        allowed, part = self._allowed, pause.attempt.part
        may_try = allowed.allows("saturation") and allowed.saturating and not allowed.keep_lengths
        if self._is_open and may_try and part and part.system.channels and not part.hints.stubborn:
            yield Reason.SATURATION

    def run(self, pause: Pause, turn: Turn) -> Steps[Gain]:
        """See `Task`."""
        at_once, sought = replace(self._allowed, saturating=0), pause.attempt.properties - pause.hit
        request = replace(self._request, reason=turn.option, properties=sought, reductions=at_once)
        prepared: Prepared = yield replace(request, parts=(pause.attempt.part,), work=turn.work)
        return self._conclude(replace(prepared, is_partial=False), is_better=True)
