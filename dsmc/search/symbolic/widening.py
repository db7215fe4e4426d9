"""Over-approximates the regions of a loop that would take too many rounds to close.

Example: a loop adds the same amount, from 0 to 10, to `x` and `y`. One round gives
`x = y, 0 <= x <= 10`, the next `x = y, 0 <= x <= 20`, and so on. Widening keeps what the rounds have in
common, `x = y, 0 <= x`, and the bounds of the types. That region covers all later rounds.

A search with widening has every reachable state, and perhaps others. So it can prove a safety property,
but its hits show nothing. This holds because a region is only ever replaced by a larger one:

1. either the region implies each constraint of its replacement (`WideningStore._implies`),
2. or products are replaced by unknowns that can take all their values (`_forget_factors`).

Which constraints are tried is a heuristic. `space` decides when to widen, and what that has proved.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.backends.symbolic.machine import SymbolicMachine
from dsmc.backends.symbolic.paths import Condition
from dsmc.ir import types as t
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.symbolic.regions import Region
from dsmc.search.symbolic.store import Node, Store
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    EQUAL,
    Constraint,
    Linear,
    constrain,
    estimate_product,
    is_nonlinear,
    name_unknown,
    select_connected,
    unpack_form,
)
from dsmc.smt.linear.products import UNKNOWNS, list_factors

#: For this many rounds of a loop, a region with products only loses its hidden factors.
_GENTLE_ROUNDS = 8


class WideningStore(Store):
    """Stores a larger region in place of one that a loop has produced."""

    def __init__(self, machine: SymbolicMachine, symmetric: tuple[Symmetric, ...]) -> None:
        super().__init__(machine, symmetric)
        self._solver = machine.explorer.solver

    def keep(self, node: Node) -> None:
        """Store a state that is not covered. Widen it if its run has been in its shape before."""
        ancestors = node.list_ancestors()[:-1]
        earlier_rounds = [ancestor.region for ancestor in ancestors if ancestor.shape == node.shape]
        if not earlier_rounds:
            super().keep(node)
            return

        # In the widened constraints, unknown `i` is blank `i`. Projection turns them into regions.
        blanks = tuple(map(name_unknown, range(len(node.slots))))
        widened = Condition(tuple(self._widen(node, earlier_rounds)), fresh=len(blanks))
        for region in self.regions.project(blanks, widened):
            if not self.regions.is_covered(region, self.visited[node.shape]):
                super().keep(node._replace(region=region))

    def _widen(self, node: Node, earlier_rounds: list[Region]) -> list[Constraint]:
        """Return the description of a region that includes that of a state.

        `earlier_rounds` has the regions that the run to the state has had in the same shape, oldest
        first.
        """
        if len(earlier_rounds) <= _GENTLE_ROUNDS and node.region.has_products:
            # This loses less, and a linear region may be enough to close the loop.
            constraints = _forget_factors(node.region)
            if not is_nonlinear(constraints):
                return constraints
        return self._list_common_constraints(node, earlier_rounds[-1])

    def _list_common_constraints(self, node: Node, previous: Region) -> list[Constraint]:
        """Return constraints on the blanks that hold both in a state and in the previous round."""
        candidates = list(_split_equations(previous))
        # The previous round may satisfy an equation without stating it: `x = 0, y = 0` implies `x = y`.
        for constraint in node.region.description:
            if constraint.relation is EQUAL and self._implies(previous, constraint):
                candidates.append(constraint)
        candidates += self._list_type_bounds(node)

        common = []
        for constraint in candidates:
            # Unknowns numbered past the blanks are private to one region, and mean nothing in another.
            has_hidden_unknown = max(unpack_form(constraint.form)) >= len(node.slots)
            if not has_hidden_unknown and self._implies(node.region, constraint):
                common.append(constraint)
        return common

    def _implies(self, region: Region, constraint: Constraint) -> bool:
        """Return whether every value of a region satisfies a constraint."""
        if constraint in region.description:
            return True
        # Look for a counterexample. The region is not empty, so unrelated constraints cannot prevent one.
        related = select_connected(region.description, constraint.form)
        return not self._solver.is_satisfiable((*related, constraint.negate()))

    def _list_type_bounds(self, node: Node) -> Iterator[Constraint]:
        """Yield the constraints that keep each blank of a state within the range of its type."""
        for blank, blank_type in enumerate(self.shapes.list_blank_types(node.shape)):
            form = name_unknown(blank).form
            yield Constraint(form, AT_LEAST, blank_type.low)
            yield Constraint(form, AT_MOST, blank_type.high)


def _forget_factors(region: Region) -> list[Constraint]:
    """Describe a larger region, in which each product of hidden unknowns is any integer within its bounds.

    Example: `x = a * b` with `a` and `b` in 2..3 becomes `x = p` with `p` in 4..9.
    """
    products = sorted(_collect_hidden_products(region))
    # The numbers from `region.size` on are free for new unknowns.
    replacements = {product: region.size + index for index, product in enumerate(products)}

    constraints = []
    for constraint in region.description:
        summands = [
            (replacements.get(number, number), weight) for number, weight in constraint.form
        ]
        # Rewrite `sum <= bound` as `sum - bound <= 0`, which `constrain` brings into normal form.
        difference = Linear(tuple(sorted(summands)), -constraint.bound)
        replaced = constrain(difference, constraint.relation)
        assert isinstance(replaced, Constraint)
        constraints.append(replaced)

    for product, unknown in replacements.items():
        bounds = estimate_product(product, region.intervals)
        constraints += bounds.list_constraints(name_unknown(unknown).form)
    return constraints


def _collect_hidden_products(region: Region) -> set[int]:
    """Return the numbers of the products in a region whose factors are all hidden unknowns.

    An unknown is *hidden* if it is not the value of a blank. Blanks have the lowest numbers, hidden
    unknowns come next, and products are numbered above `UNKNOWNS`.
    """
    first_hidden = len(region.slots)
    products = set()
    for constraint in region.description:
        for number, _ in constraint.form:
            is_product = number > UNKNOWNS
            if is_product and min(list_factors(number)) >= first_hidden:
                products.add(number)
    return products


def _split_equations(region: Region) -> Iterator[Constraint]:
    """Yield the constraints of a region, with each equation as two bounds, since one of them may last."""
    for constraint in region.description:
        if constraint.relation is EQUAL:
            yield constraint._replace(relation=AT_LEAST)
            yield constraint._replace(relation=AT_MOST)
        else:
            yield constraint


# ---------------------------------------------------------------- loops
# Recognises a symbolic search that is unlikely to end, so that it can widen, or give up and name the loop.
#
# A run goes through a *loop* if it returns to a shape. The loop *closes* once a round gives no new values.
# For example, `x += 1` gives a new value in every round, until `x` reaches the end of its range.
#
# Whether a loop closes is undecidable, so the signs of an open one count only after some counted effort.
# All of this is a heuristic, on which soundness does not rest.

#: A search gives up only on a loop that some run has gone through this many times.
MOST_ROUNDS = 6
#: It must also have spent this much `Store.effort` on one shape, or this much work if a collection grows.
MOST_EFFORT = 15_000
MOST_WORK = 2.0
#: The effort and the rounds after which a search tries a proof with widening.
WIDENING_EFFORT = 20
WIDENING_ROUNDS = 4


class OpenLoop(NamedTuple):
    """What a loop does, and the number of an action in it."""

    description: str
    action: int


class Loops:
    """Examines the runs to the new states of one search."""

    def __init__(self, machine: SymbolicMachine, store: Store) -> None:
        self._store = store
        #: Whether some variable can hold any number of wide values.
        self._has_unbounded_collection = False
        #: The variables that return to their templates in each round of a loop that fills a collection.
        #: Observers are not among them, since their states change with each new value.
        self._control_variables: list[int] = []

        for index, variable in enumerate(machine.system.variables):
            if variable.name in machine.flow.variables and t.size(variable.type) is None:
                self._has_unbounded_collection = True
            elif variable.name not in machine.flow.observers:
                self._control_variables.append(index)

    def may_need_widening(self, node: Node) -> bool:
        """Return whether a state comes from a loop that is slow to close."""
        is_costly = self._store.effort[node.shape] > WIDENING_EFFORT
        return is_costly and _count_rounds(node) >= WIDENING_ROUNDS

    def find_open_loop(self, node: Node, work: float) -> OpenLoop | None:
        """Return a loop on the run to a state that keeps giving new values or new unknowns.

        `work` is that of the solver in this search so far.
        """
        if self._store.effort[node.shape] > MOST_EFFORT:
            rounds = _count_rounds(node)
            if rounds >= MOST_ROUNDS:
                return OpenLoop(f"a loop that does not close within {rounds} rounds", node.action)

        if work > MOST_WORK and self._keeps_adding_blanks(node):
            description = "a loop that keeps adding wide values to a collection or channel"
            return OpenLoop(description, node.action)
        return None

    def _keeps_adding_blanks(self, node: Node) -> bool:
        """Return whether the run to a state often returns to one control state, with ever more blanks.

        Example: each round appends a new amount to a list. No shape repeats, so `_count_rounds` sees no
        loop. But the *control state* does: the shape without unbounded collections of wide values, and
        without observers.
        """
        if not (self._has_unbounded_collection and _adds_blanks(node)):
            return False

        control_state = self._get_control_state(node)
        blank_counts = set()
        for ancestor in node.list_ancestors():
            if _adds_blanks(ancestor) and self._get_control_state(ancestor) == control_state:
                blank_counts.add(len(ancestor.slots))
        return len(blank_counts) >= MOST_ROUNDS

    def _get_control_state(self, node: Node) -> list[int]:
        return [node.shape[variable] for variable in self._control_variables]


def _count_rounds(node: Node) -> int:
    """Return how often the run to a state has been in the shape of that state."""
    return sum(ancestor.shape == node.shape for ancestor in node.list_ancestors())


def _adds_blanks(node: Node) -> bool:
    """Return whether a state has more wide integers than its predecessor."""
    return node.parent is not None and len(node.slots) > len(node.parent.slots)
