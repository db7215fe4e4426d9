"""Evaluates the properties of a search on symbolic states and steps, by the rules of `engine.judge`.

Example: in a state with `0 <= x <= 9`, the invariant `x < 7` has two paths. It is false on the one with
`x >= 7`, so that path is a *hit*: it decides the property.

A property without a hit holds for all values of the evaluated states, provided that:

1. every path through it is examined, and an undefined condition counts as false (`Judge._list_deciding`);
2. it is *refused*, and so stays unknown, if some path cannot be evaluated (`Judge._refuse`);
3. only steps of the right kind prevent quiescence or a deadlock (`Judge._counts_as_move`), and only for
   the values that they change (see `rest`);
4. if it is a guarantee, its observer has judged every history. A *probe* is hit where it has not, so the
   guarantee is refused along with that probe (`Judge.list_refused`).

Throughout this module, a property is given by its `number` in the system.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.backends.symbolic.machine import SymbolicMachine, Values, describe_unsupported
from dsmc.backends.symbolic.paths import OPEN_QUERY, Path, UnsupportedError
from dsmc.ir import system as y
from dsmc.ir.access import of_property, variables_in
from dsmc.ir.ops import RangeError
from dsmc.search.goal import Goal
from dsmc.search.symbolic.rest import exclude_moves, has_rest
from dsmc.search.symbolic.runs import Hit
from dsmc.search.symbolic.store import Node, Source
from dsmc.smt.linear.solver import OpenQueryError

#: Up to this many hits of a property are collected. The one with the simplest run is reported.
_MOST_HITS = 6


class Judge:
    """Collects the first hits of each property of a goal."""

    def __init__(self, machine: SymbolicMachine, goal: Goal) -> None:
        self._machine = machine
        self._goal = goal
        self._properties = machine.system.properties
        #: The first few hits of each property. They are from one level, so their runs are equally long.
        self.hits: dict[int, list[Hit]] = {}
        #: The properties that need no more hits.
        self._closed: set[int] = set()
        #: The properties that could not be evaluated, each with the reason.
        self.refused: dict[int, str] = {}

        #: For each property with a condition, the function that lists the paths through it.
        self._tests = {}
        for number in sorted(goal.properties):
            prop = self._properties[number]
            if isinstance(prop, y.NoDeadlock):
                self._tests[number] = machine.compile_test(prop.final)
            elif isinstance(prop, y.Invariant | y.Reachable | y.Transition | y.Quiescent):
                self._tests[number] = machine.compile_test(prop.expr)

        self._state_properties = self._select(y.Invariant, y.Reachable)
        self._step_properties = self._select(y.Transition, y.Fires)
        self._rest_properties = self._select(*y.AT_REST)

    def _select(self, *kinds: type) -> list[int]:
        """Return the properties of the goal that are of some kinds."""
        numbers = sorted(self._goal.properties)
        return [number for number in numbers if isinstance(self._properties[number], kinds)]

    def list_open(self) -> frozenset[int]:
        """Return the properties that were evaluated everywhere so far, without a hit."""
        return self._goal.properties.difference(self.hits, self.refused)

    def list_refused(self) -> dict[int, str]:
        """Return the properties that have no hit but cannot be proved, each with the reason."""
        reasons = dict(self.refused)
        for number, reason in self.refused.items():
            reasons |= dict.fromkeys(self.list_dependent(number), reason)
        return reasons

    def list_dependent(self, number: int) -> list[int]:
        """Return the open guarantees and refinements that hold only if a probe is never hit.

        Such a probe is the only other property that reads their observer.
        """
        probe = self._properties[number]
        variables = variables_in(of_property(probe))
        names: list[str] = []
        for observer in self._machine.system.observers:
            if observer.variable in variables and probe.name not in observer.properties:
                names += observer.properties

        candidates = self.list_open()
        if isinstance(probe, y.Quiescent):  # the invariant of a guarantee needs no rows at rest
            candidates = candidates.intersection(self._rest_properties)
        return [other for other in sorted(candidates) if self._properties[other].name in names]

    def record(self, number: int, hit: Hit) -> None:
        """Add a hit of a property, unless it has enough of them or shorter ones."""
        if number in self._closed:
            return
        hits = self.hits.setdefault(number, [])
        hits.append(hit)
        if len(hits) == _MOST_HITS:
            self._closed.add(number)

    def end_level(self) -> None:
        """Stop evaluating the properties that have been hit, since later hits have longer runs."""
        self._closed.update(self.hits)

    def _keep_pending(self, numbers: Sequence[int]) -> list[int]:
        """Return those of some properties that are still being evaluated."""
        return [
            number
            for number in numbers
            if number not in self._closed and number not in self.refused
        ]

    def _refuse(self, number: int, error: UnsupportedError) -> None:
        """Record that a property could not be evaluated, unless a hit has already decided it."""
        if number not in self.hits:
            self.refused[number] = describe_unsupported(error, self._properties[number].span)

    def _list_deciding(self, number: int, paths: Sequence[Path]) -> Iterator[Path]:
        """Yield those paths through the condition of a property that decide it.

        A `reachable` property is decided where it is true, and any other where it is false or undefined.
        """
        is_decided_if_true = isinstance(self._properties[number], y.Reachable)
        for path in paths:
            if isinstance(path.result, UnsupportedError):
                self._refuse(number, path.result)
                continue
            is_true = not isinstance(path.result, RangeError) and bool(path.result)
            if is_true == is_decided_if_true:
                yield path

    def judge_state(self, node: Node, state: Values) -> None:
        """Evaluate the invariants and the `reachable` properties in a state."""
        for number in self._keep_pending(self._state_properties):
            paths = self._tests[number](state, node.region.condition)
            for path in self._list_deciding(number, paths):
                self.record(number, Hit(node, path))

    def judge_step(self, source: Source, action: int, step: Path) -> None:
        """Evaluate the transition properties on a step, and those that ask whether its action fires."""
        target, _ = step.result
        for number in self._keep_pending(self._step_properties):
            prop = self._properties[number]
            if isinstance(prop, y.Fires):
                if self._machine.system.actions[action].name in prop.actions:
                    self.record(number, Hit(source.node, step))
                continue

            paths = self._tests[number](target, step.condition, source.state)
            for path in self._list_deciding(number, paths):
                # The run needs the choices of the step, narrowed to the values that violate the property.
                violating_step = step._replace(condition=path.condition)
                self.record(number, Hit(source.node, violating_step, in_step=True, target=target))

    def judge_rest(self, source: Source, steps: Sequence[tuple[int, Path]]) -> None:
        """Evaluate quiescence and deadlock in a state, given every path from it with its action."""
        for number in self._keep_pending(self._rest_properties):
            try:
                if hit := self._find_violation_at_rest(number, source, steps):
                    self.record(number, hit)
            except UnsupportedError as error:
                self._refuse(number, error)
            except OpenQueryError:
                self._refuse(number, UnsupportedError(OPEN_QUERY))

    def _find_violation_at_rest(
        self, number: int, source: Source, steps: Sequence[tuple[int, Path]]
    ) -> Hit | None:
        """Look for values of a state from which the system cannot move, and that violate a property."""
        moves = []
        for action, step in steps:
            if isinstance(step.result, UnsupportedError):
                return None  # the step may be enabled; the search will prove nothing anyway
            if self._counts_as_move(number, action, step):
                moves.append(step)

        # Each exclusion says that a move is disabled, so together they describe the values at rest.
        condition = source.node.region.condition
        exclusions = exclude_moves(self._machine, source.state, condition, moves)
        if exclusions is None:
            return None  # the system can move from every value

        paths = self._tests[number](source.state, condition)
        for path in self._list_deciding(number, paths):
            if has_rest(self._machine.explorer.solver, path.condition, exclusions):
                return Hit(source.node, path, exclusions=exclusions)
        return None

    def _counts_as_move(self, number: int, action: int, step: Path) -> bool:
        """Return whether a step is of a kind that prevents the quiescence or deadlock of a property.

        A fault, for example, prevents neither, because it need not happen.
        """
        if isinstance(step.result, RangeError):
            return True  # the error is reported instead
        kind = self._machine.system.actions[action].origin.kind
        is_quiescent = isinstance(self._properties[number], y.Quiescent)
        # `is_own` rules out faults. `is_work` also rules out new requests, which a quiescent system may
        # get.
        return kind.is_work if is_quiescent else kind.is_own
