"""The result of one search, with the certificate from which the ledger derives proofs."""

from __future__ import annotations

import enum
from collections.abc import Mapping

from dsmc.base.frozen import Frozen, replace
from dsmc.engine.outcome import Precision, Pump, Run, Statistics


class Store(enum.Enum):
    """How a search recognises the states that it has visited."""

    EXACT = "exact"
    #: By 64-bit hashes, as in TLC. A collision hides a state.
    FINGERPRINTS = "fingerprints"


class Exhausted(Frozen):
    """A certificate that a search expanded every reachable state. Only `search.loop` makes one."""

    #: The properties of the searched system that were evaluated on every state and step until hit.
    evaluated: frozenset[int]
    store: Store
    #: Whether a state constraint (`explore while`) kept the search from expanding some states.
    is_bounded: bool


class Confirmed(Frozen):
    """A certificate that Z3 confirmed an inductive invariant. Only `search.invariants` makes one."""

    #: The properties that the invariant implies, or for a witness, that it excludes.
    properties: frozenset[int]
    #: The number of its lemmas, without their renamings.
    lemmas: int
    #: The switches of the reductions that it relies on.
    reductions: tuple[str, ...]
    #: The number of the spec's invariants that it includes.
    stated: int = 0


class Unfinished(Frozen):
    """The end of a search that may have left states unvisited, and so proves nothing."""

    #: The limit or other cause. It is empty if the search reached its goal.
    reason: str = ""
    #: Whether an exception cut the engine short, so that its states are fit only for traces.
    is_aborted: bool = False


class SearchResult(Frozen):
    """What a search found. The statistics serve reports and the search plan, never a verdict."""

    end: Exhausted | Unfinished
    #: The properties that some state or step decides.
    hit: frozenset[int]
    #: The run to each hit, or `NOT_TOLD` if the goal wants none. A lost run is missing here.
    runs: dict[int, Run]
    statistics: Statistics
    #: The run along which a channel grows without bound, if that stopped the search.
    pump: Pump | None = None
    notes: tuple[str, ...] = ()
    #: The properties that the engine could not evaluate everywhere, each with the reason.
    refused: Mapping[int, str] = {}
    precision: Precision = Precision.EXACT

    def revoke(self, reason: str) -> SearchResult:
        """Return the result without its certificate, as if the search had stopped for a reason."""
        statistics = replace(self.statistics, complete=False, stopped=reason)
        return replace(self, end=Unfinished(reason), statistics=statistics)


class RestartNote(str):
    """A note that says that a search started again, although another version had saved its states."""

    __slots__ = ()
