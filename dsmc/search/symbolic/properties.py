"""Evaluates the properties of a search on symbolic states and steps, by the rules of `engine.judge`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.backends.symbolic.machine import SymbolicMachine, Values, describe_unsupported
from dsmc.backends.symbolic.paths import OPEN_QUERY, Path, UnsupportedError
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.search.goal import Goal
from dsmc.search.symbolic.rest import exclude_moves, has_rest
from dsmc.search.symbolic.runs import Hit
from dsmc.search.symbolic.store import Node, Source
from dsmc.smt.linear.solver import OpenQueryError

#: Of so many hits, the one with the simplest run is reported.
_MOST_HITS = 6
_WITH_CONDITION = (y.Invariant, y.Reachable, y.Transition, y.Quiescent, y.NoDeadlock)


class Judge:
    """Collects the first hits of each property of a goal."""

    def __init__(self, machine: SymbolicMachine, goal: Goal) -> None:
        self._machine, self._goal = machine, goal
        self._properties = machine.system.properties
        #: The first few hits of each property. They are from one level, so their runs are equally long.
        self.hits: dict[int, list[Hit]] = {}
        self._closed: set[int] = set()
        #: The properties that could not be evaluated, each with what the engine cannot do.
        self.refused: dict[int, str] = {}
        self._tests = {
            n: machine.compile_test(prop.final if isinstance(prop, y.NoDeadlock) else prop.expr)
            for n in sorted(goal.properties)
            if isinstance(prop := self._properties[n], _WITH_CONDITION)
        }
        self._of_states = self._select(y.Invariant, y.Reachable)
        self._of_steps, self._of_rest = (
            self._select(y.Transition, y.Fires),
            self._select(*y.AT_REST),
        )

    def _select(self, *kinds: type) -> list[int]:
        return [n for n in sorted(self._goal.properties) if isinstance(self._properties[n], kinds)]

    def list_open(self) -> frozenset[int]:
        """Return the properties that were evaluated everywhere so far, without a hit."""
        return self._goal.properties.difference(self.hits, self.refused)

    def record(self, number: int, hit: Hit) -> None:
        """Add a hit of a property, unless it has enough of them or shorter ones."""
        if number not in self._closed:
            self.hits.setdefault(number, []).append(hit)
            if len(self.hits[number]) == _MOST_HITS:
                self._closed.add(number)

    def end_level(self) -> None:
        """Stop evaluating the properties that have been hit."""
        self._closed.update(self.hits)

    def _keep_open(self, numbers: Sequence[int]) -> list[int]:
        return [n for n in numbers if n not in self._closed and n not in self.refused]

    def _refuse(self, number: int, error: UnsupportedError) -> None:
        if number not in self.hits:
            self.refused[number] = describe_unsupported(error, self._properties[number].span)

    def _list_deciding(self, number: int, paths: Sequence[Path]) -> Iterator[Path]:
        """Yield the paths on which a witness is true, or on which another property is false or undefined."""
        is_witness = isinstance(self._properties[number], y.Reachable)
        for path in paths:
            if isinstance(path.result, UnsupportedError):
                self._refuse(number, path.result)
            elif is_witness == (not isinstance(path.result, RangeError) and bool(path.result)):
                yield path

    def judge_state(self, node: Node, state: Values) -> None:
        """Evaluate the invariants and the witnesses."""
        for number in self._keep_open(self._of_states):
            paths = self._tests[number](state, node.region.condition)
            for path in self._list_deciding(number, paths):
                self.record(number, Hit(node, path))

    def judge_step(self, source: Source, action: int, step: Path) -> None:
        """Evaluate the transition properties, and whether an action fires."""
        target = step.result[0]
        for number in self._keep_open(self._of_steps):
            prop = self._properties[number]
            if isinstance(prop, y.Fires):
                if self._machine.system.actions[action].name in prop.actions:
                    self.record(number, Hit(source.node, step))
                continue
            paths = self._tests[number](target, step.condition, source.state)
            for path in self._list_deciding(number, paths):
                hit = Hit(source.node, step._replace(condition=path.condition), True, target)
                self.record(number, hit)

    def judge_rest(self, source: Source, steps: Sequence[tuple[int, Path]]) -> None:
        """Evaluate quiescence and deadlock, given every path through every action."""
        for number in self._keep_open(self._of_rest):
            try:
                if hit := self._find_bad_rest(number, source, steps):
                    self.record(number, hit)
            except UnsupportedError as error:
                self._refuse(number, error)
            except OpenQueryError:
                self._refuse(number, UnsupportedError(OPEN_QUERY))

    def _find_bad_rest(
        self, number: int, source: Source, steps: Sequence[tuple[int, Path]]
    ) -> Hit | None:
        (node, state, _), actions = source, self._machine.system.actions
        is_quiescent, moves = isinstance(self._properties[number], y.Quiescent), []
        for action, step in steps:
            if isinstance(step.result, UnsupportedError):
                return None  # the search ends without a certificate
            kind = actions[action].origin.kind
            if isinstance(step.result, RangeError) or (
                kind.is_work if is_quiescent else kind.is_own
            ):
                moves.append(step)
        condition = node.region.condition
        if (exclusions := exclude_moves(self._machine, state, condition, moves)) is None:
            return None
        for path in self._list_deciding(number, self._tests[number](state, condition)):
            if has_rest(self._machine.explorer.solver, path.condition, exclusions):
                return Hit(node, path, exclusions=exclusions)
        return None
