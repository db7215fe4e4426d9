"""Turns a chain of symbolic states into a concrete run, with the smallest choices that work."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.machine import SymbolicMachine, Values, describe_unsupported
from dsmc.backends.symbolic.operations import sort_bags
from dsmc.backends.symbolic.paths import OPEN_QUERY, Path, UnsupportedError, list_terms, map_terms
from dsmc.base.source import NOWHERE, Span
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.engine.stop import Cause, Stop
from dsmc.ir.types import Value
from dsmc.reduce.symmetry.permute import Named, Permutation, permuted
from dsmc.search.space import LostTraceError, OpenRunError, Recovered
from dsmc.search.symbolic.store import Node, Store
from dsmc.smt.linear.constraints import EQUAL, Constraint, Linear, constrain, shift_form
from dsmc.smt.linear.exclusions import Exclusion
from dsmc.smt.linear.solver import OpenQueryError


class Hit(NamedTuple):
    """Where a property was decided: on a `path` from a stored state, or through the initialisation.

    The path is a step if `in_step`, and then leads to `target` if that matters. Otherwise it is a path
    through the property. The `exclusions` hold there too.
    """

    node: Node | None
    path: Path
    in_step: bool = False
    target: Values | None = None
    exclusions: Sequence[Exclusion] = ()

    def list_nodes(self) -> list[Node]:
        """Return the stored states on the way to it."""
        return self.node.list_ancestors() if self.node else []


class _Solution(NamedTuple):
    """The `values` of the choices and then of the blanks along a run. `sizes` are those of the choices."""

    faults: int
    sizes: list[int]
    hit: Hit
    values: list[int]


class RunBuilder:
    """Builds runs of the `concrete` machine. It computes the `hidden` variables, such as observers."""

    def __init__(
        self,
        machine: SymbolicMachine,
        store: Store,
        concrete: PythonMachine,
        hidden: frozenset[str],
    ) -> None:
        self._machine, self._store, self._concrete, self._hidden = machine, store, concrete, hidden

    def build(
        self, hits: Sequence[Hit], is_wanted: Callable[[Run], bool], span: Span = NOWHERE
    ) -> Run:
        """Return the simplest run to one of the hits that `is_wanted`.

        Raises `LostTraceError`, which names the `span` if a query stays open.
        """
        solutions, failure = [], LostTraceError()
        for hit in hits:
            try:
                solutions.append(self._solve(hit))
            except LostTraceError:
                continue
            except OpenQueryError:
                detail = describe_unsupported(UnsupportedError(OPEN_QUERY), span)
                failure = OpenRunError(Stop(Cause.UNSUPPORTED, detail=detail))
        for _, _, hit, values in sorted(solutions, key=lambda one: (one.faults, one.sizes)):
            for path in self._follow(list(self._read(hit, iter(values)))):
                has_target = hit.target is not None
                run = Run(path[:-1], True, path[-1]) if has_target else Run(path, hit.in_step)
                if is_wanted(run):
                    return run
        raise failure

    def _solve(self, hit: Hit) -> _Solution:
        """Find the smallest choices along the run to a hit, and the integers of its states."""
        nodes = hit.list_nodes()
        paths = [*(node.path for node in nodes), hit.path]
        # Each step gets its own range of unknowns. The last keeps its numbers, for the exclusions.
        starts = [sum(later.condition.fresh for later in paths[n + 1 :]) for n in range(len(paths))]
        facts: list[Constraint | Exclusion] = [*hit.exclusions]
        for path, start in zip(paths, starts, strict=True):
            facts += (
                c._replace(form=_shift(c.difference, start).form)
                for c in path.condition.constraints
            )
        for node, before, after in zip(nodes, starts, starts[1:], strict=False):
            for result, slot in self._store.list_links(node):
                link = constrain(_shift(result, before).plus(_shift(slot, after), -1), EQUAL)
                facts += [link] if isinstance(link, Constraint) else []
        targets = [
            _shift(term.linear, start)
            for path, start in zip(paths, starts, strict=True)
            for term in list_terms(tuple(chosen.value for chosen in path.chosen))
        ]
        choices = len(targets)
        for node, start in zip(nodes, starts, strict=False):
            targets += (_shift(slot, start) for slot in node.slots)
        targets += (term.linear for term in list_terms(hit.target))
        if (values := self._machine.explorer.solver.minimise(facts, targets, choices)) is None:
            raise LostTraceError
        actions = self._machine.system.actions
        faults = sum(not actions[node.action].origin.kind.is_own for node in nodes[1:])
        return _Solution(faults, sorted(map(abs, values[:choices]), reverse=True), hit, values)

    def _read(self, hit: Hit, values: Iterator[int]) -> Iterator[dict[str, Value]]:
        """Yield the states of a solution without permutations, and offer its choices to the machine."""
        nodes = hit.list_nodes()
        undo: list[Permutation] = [{}]
        for node in nodes:
            undo.append(compose_inverse(undo[-1], node.permutation))
        for path, back in zip((*(node.path for node in nodes), hit.path), undo, strict=True):
            self._concrete.offer(
                [
                    (name, permuted(of, map_terms(value, lambda _: next(values)), back), of)
                    for name, value, of in path.chosen
                ]
            )
        for node, back in zip(nodes, undo[1:], strict=True):
            yield self._name(self._store.shapes.fill(node.shape, values), back)
        if hit.target is not None:
            yield self._name(map_terms(hit.target, lambda _: next(values)), undo[-1])

    def _name(self, state: Values, back: Permutation) -> dict[str, Value]:
        return {
            v.name: sort_bags(v.type, permuted(v.type, value, back))
            for v, value in zip(self._machine.system.variables, state, strict=False)
            if v.name not in self._hidden
        }

    def _follow(self, states: Sequence[dict[str, Value]]) -> list[tuple[State, ...]]:
        """Return the paths of the concrete machine through some states, one for each last state."""
        paths: list[tuple[State, ...]] = [()]
        for wanted in states:
            longer = self._extend(paths, wanted)
            if paths and not longer:  # a permutation has reordered the choices of a loop
                self._concrete.aim(paths[0][-1] if paths[0] else None, wanted)
                longer = self._extend(paths, wanted)
            paths = longer
        return paths

    def _extend(
        self, paths: Sequence[tuple[State, ...]], wanted: dict[str, Value]
    ) -> list[tuple[State, ...]]:
        """Add one step to a state with some values."""
        machine = self._concrete
        reached: dict[State, tuple[State, ...]] = {}
        for path in paths:
            for state in expand(machine, path[-1]).successors if path else machine.initial()[0]:
                if state not in reached and wanted.items() <= machine.decode(state).items():
                    reached[state] = (*path, state)
        return list(reached.values())


def excuse_lost_runs(lost: frozenset[int], hits: Sequence[int], error: int) -> Recovered:
    """Return which of the hits without a run are none in the reference engine.

    There, a range error hides the later choices of its action, and so each run that needs one of them.
    """
    return Recovered({}, lost if error in hits and error not in lost else frozenset())


def _shift(value: Linear, by: int) -> Linear:
    return Linear(shift_form(value.form, by), value.offset)


def compose_inverse(undo: Permutation, applied: Permutation) -> Permutation:
    """Return the permutation that reverses `applied`, and then does `undo`."""
    composed: dict[Named, tuple[int, ...]] = dict(undo)
    for of, names in applied.items():
        earlier = undo.get(of, range(of.size))
        composed[of] = tuple(earlier[names.index(name)] for name in range(of.size))
    return composed
