"""What searches and whole checks have found, before it is turned into results."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.ledger import Ledger
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.outcome import Pump, Run, Statistics
from dsmc.engine.stop import Cause
from dsmc.search.result import SearchResult
from dsmc.traces.record.data import Need
from dsmc.traces.scenarios.enact import Enacted


class SearchOutcome(Frozen):
    """The result of one or more searches, in the states and property numbers of the original system.

    Verdicts come from the `ledger` alone. The statistics serve the report and the search plan.
    """

    ledger: Ledger
    statistics: Statistics
    #: The run along which a channel grows without bound, if one stopped the search.
    pump: Pump | None = None
    notes: tuple[str, ...] = ()
    #: The graph on which the temporal properties were checked, in words.
    graph_note: str = ""
    #: Why the result of a reduced search is not final. The search plan resolves them all.
    doubts: tuple[Doubt, ...] = ()
    #: Whether the plan cut the search for lassos short, because a channel is unbounded.
    is_brief: bool = False
    #: The kinds of message that seem to pile up, if that has stopped a search which gives no `pump`.
    growing: frozenset[str] = frozenset()

    def add(self, ledger: Ledger) -> SearchOutcome:
        """Add evidence."""
        return replace(self, ledger=self.ledger + ledger)

    def doubt(self, *doubts: Doubt) -> SearchOutcome:
        """Add doubts."""
        return replace(self, doubts=(*self.doubts, *doubts))

    def with_stop(self, stopped: str) -> SearchOutcome:
        """Report another reason for stopping, or none."""
        return replace(self, statistics=replace(self.statistics, stopped=stopped))

    def retract_doubted(self) -> SearchOutcome:
        """Withdraw the proofs that the doubts touch, and drop the doubts.

        The search then no longer counts as complete. Nor can its depth be trusted, except after a monitor's
        alarm, which only ends the search.
        """
        ledger = self.ledger
        statistics = self.statistics
        for doubt in self.doubts:
            touches_all = doubt.properties is None
            if touches_all or doubt.properties:
                ledger = ledger.retract(doubt.properties)
                depth = statistics.complete_depth if doubt.kind is DoubtKind.ALARM else 0
                statistics = replace(statistics, complete=False, complete_depth=depth)
        return replace(self, ledger=ledger, statistics=statistics, doubts=())

    def list_stops(self) -> list[str]:
        """Return why the search ended early, and why each property that it examined is open."""
        return [self.statistics.stopped, *(entry.note for entry in self.ledger.open.values())]

    def list_runs(self) -> list[Run]:
        """Return every run that it contains."""
        return [*self.ledger.runs.values(), *([self.pump.run] if self.pump else ())]

    def map_runs(self, change: Callable[[Run], Run]) -> SearchOutcome:
        """Change every run that it contains."""
        ledger = self.ledger.with_runs({n: change(run) for n, run in self.ledger.runs.items()})
        pump = self.pump and replace(self.pump, run=change(self.pump.run))
        return replace(self, ledger=ledger, pump=pump)


def summarise(found: SearchResult, ledger: Ledger, graph_note: str = "") -> SearchOutcome:
    """Return the outcome of one search, given the evidence that it yields."""
    return SearchOutcome(ledger, found.statistics, found.pump, found.notes, graph_note)


def skip_search(stopped: str = "", doubts: Iterable[Doubt] = ()) -> SearchOutcome:
    """Return the outcome of a search that did not begin."""
    statistics = Statistics(0, 0, 0, 0, 0, 0.0, complete=False, stopped=stopped)
    return SearchOutcome(Ledger(), statistics, doubts=tuple(doubts))


class FaultlessRun(Frozen):
    """A counterexample without faults, beside a reported one that has some, and what is said of it."""

    run: Run
    needs: tuple[Need, ...]


class Findings(Frozen):
    """Everything that a check has found about one system, by property number. The cache stores it."""

    outcome: SearchOutcome
    #: How far a run follows each scenario.
    enacted: dict[int, Enacted] = {}  # noqa: RUF012 - immutable
    #: The faults that each violation needs.
    needs: dict[int, tuple[Need, ...]] = {}  # noqa: RUF012 - immutable
    #: The violations whose minimisation used up its budget.
    unminimised: frozenset[int] = frozenset()
    #: The runs to show for the violations that need none of their faults.
    faultless: dict[int, FaultlessRun] = {}  # noqa: RUF012 - immutable
    #: For findings in the cache, the counted work of the searches that they replace.
    work: float = 0.0

    @property
    def is_final(self) -> bool:
        """Whether more time and memory would lead to the same findings."""
        outcome = self.outcome
        is_endless = outcome.statistics.cause is Cause.UNBOUNDED_CHANNEL and not outcome.growing
        is_finished = is_endless or not outcome.statistics.stopped
        return is_finished and not outcome.ledger.open
