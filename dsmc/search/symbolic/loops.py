"""Recognises a symbolic search that is unlikely to end, so that it can name the loop and give up.

Whether a loop closes is undecidable. So the signs of one count only once the search has had some trouble,
which is measured by counted effort.
"""

from __future__ import annotations

from typing import NamedTuple

from dsmc.backends.symbolic.machine import SymbolicMachine
from dsmc.ir import types as t
from dsmc.search.symbolic.store import Node, Store

#: A run must have gone through a loop this many times.
MOST_ROUNDS = 6
#: The effort for comparing the regions of one shape, and the work of a search whose collections grow.
MOST_EFFORT, MOST_WORK = 15_000, 2.0
#: The effort and the rounds after which a search tries a proof with widening.
WIDENING_EFFORT, WIDENING_ROUNDS = 20, 4


class OpenLoop(NamedTuple):
    """What a loop does, and the number of an action in it."""

    description: str
    action: int


class Loops:
    """Examines the runs to the new states of one search."""

    def __init__(self, machine: SymbolicMachine, store: Store) -> None:
        self._store = store
        variables = list(enumerate(machine.system.variables))
        self._unbounded = {
            n for n, v in variables if v.name in machine.flow.variables and t.size(v.type) is None
        }
        # An observer's state changes along with the values that it is given.
        ignored = self._unbounded | {n for n, v in variables if v.name in machine.flow.observers}
        self._control = [n for n, _ in variables if n not in ignored]

    def may_need_widening(self, node: Node) -> bool:
        """Return whether a state comes from a loop that is slow to close."""
        return (
            self._store.effort[node.shape] > WIDENING_EFFORT
            and _count_rounds(node) >= WIDENING_ROUNDS
        )

    def find_open_loop(self, node: Node, work: float) -> OpenLoop | None:
        """Return a loop on the run to a state that keeps giving new values or new unknowns.

        `work` is that of the solver in this search so far.
        """
        if self._store.effort[node.shape] > MOST_EFFORT:
            rounds = _count_rounds(node)
            if rounds >= MOST_ROUNDS:
                return OpenLoop(f"a loop that does not close within {rounds} rounds", node.action)
        if self._unbounded and work > MOST_WORK and _adds_blanks(node):
            control = [node.shape[n] for n in self._control]
            run = filter(_adds_blanks, node.list_ancestors())
            alike = (one for one in run if [one.shape[n] for n in self._control] == control)
            if len({len(one.slots) for one in alike}) >= MOST_ROUNDS:
                return OpenLoop(
                    "a loop that keeps adding wide values to a collection or channel", node.action
                )
        return None


def _count_rounds(node: Node) -> int:
    return sum(other.shape == node.shape for other in node.list_ancestors())


def _adds_blanks(node: Node) -> bool:
    return node.parent is not None and len(node.slots) > len(node.parent.slots)
