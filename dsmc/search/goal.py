"""What a search has to decide."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import Frozen


class Goal(Frozen):
    """The properties of a search, by their numbers in the searched system, and its early exits.

    A search hits a property when it finds a state or step that decides it: one that violates an
    invariant or an assertion, or one that a reachability property asks for.
    """

    #: The properties to evaluate. Assertions and range errors may be hit without being listed.
    properties: frozenset[int]
    #: A hit of any of these ends the search.
    stop_at_any: frozenset[int] = frozenset()
    #: These are evaluated (for vacuity), but the search does not continue for their sake.
    probes: frozenset[int] = frozenset()
    #: A hit of one of these needs no trace.
    untraced: frozenset[int] = frozenset()
    #: Visit every state, even after all properties are hit.
    exhaustive: bool = False
    #: Also find out whether the steps of work have a cycle. An engine may ignore this, and `restrict` does.
    records_work: bool = False

    def is_reached(self, hit: frozenset[int]) -> bool:
        """Return whether these hits leave nothing to search for."""
        required = self.properties - self.probes
        return not self.exhaustive and required.issubset(hit)

    def restrict(self, kept: Sequence[int]) -> Goal:
        """Return the goal for a system that has only the `kept` properties, in that order."""

        def renumber(numbers: frozenset[int]) -> frozenset[int]:
            return frozenset(new for new, old in enumerate(kept) if old in numbers)

        return Goal(
            properties=renumber(self.properties),
            stop_at_any=renumber(self.stop_at_any),
            probes=renumber(self.probes),
            untraced=renumber(self.untraced),
            exhaustive=self.exhaustive,
        )
