"""The machine for random runs of a system whose wide choices are too many to enumerate.

Example: if a spec tests `amount > 5000`, a choice of `amount` takes some uniform values and one of 4999, 5000
and 5001. Each lies in the range of the choice, so a run is always real. Finding none proves nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from random import Random
from typing import Any, NamedTuple

from dsmc.backends.choices import TooManyChoices
from dsmc.backends.codec import Register, decode, encode
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.combinations import Combination, Ends, Offers, Sampling
from dsmc.backends.symbolic.operations import list_part_types
from dsmc.backends.symbolic.sampled import SampledMachine
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import NOWHERE
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of
from dsmc.ir.types import Type
from dsmc.ir.width import NARROW, WideChoices, has_wide_integer

#: One of so many values of a wide field is at or next to a constant of the spec.
_CONSTANT_INTERVAL = 3


class _Steps(NamedTuple):
    """The first choices that lead to each state, and those that violate each property."""

    targets: dict[State, Combination]
    violated: dict[int, Combination]


class _Recorder(list[Any]):
    """Stands in for a list of generated code. It keeps the current `choices` for each new item."""

    def __init__(self, copy_choices: Callable[[], Combination]) -> None:
        super().__init__()
        self._copy_choices = copy_choices
        self.choices: dict[Any, Combination] = {}

    def append(self, item: Any) -> None:
        if item not in self.choices:
            self.choices[item] = self._copy_choices()

    def extend(self, items: Iterable[Any]) -> None:
        for item in items:
            self.append(item)


class RandomisedMachine(SampledMachine):
    """A wide choice also takes a few random values, and one at or next to a constant of the spec.

    These depend only on the seed, the number of the run and the state, so any process can repeat a run.
    """

    def __init__(self, system: y.System, seed: int, offers: Offers | None = None) -> None:
        self._generator = Random()  # noqa: S311
        super().__init__(system, offers, self._generator)
        self._seed = seed
        self._run = 0
        self._restarts = 0
        #: That of the step that was listed last.
        self._sampling: Sampling | None = None

    def begin_run(self, number: int) -> None:
        """Switch to the random values of a run, including those of the initial states."""
        self._run = number
        self._restarts += 1

    def count_samples(self) -> int:
        """See `PythonMachine`."""
        return super().count_samples() + self._restarts

    def initial(self, found: list[State] | None = None) -> tuple[list[State], list[int]]:
        """See `Machine`. Raises `TooManyChoices` if it finds no state although there may be one."""
        states, violated = super().initial(found)
        if not (states or violated) and None in self._unsupported:
            message = "no sampled value gives an initial state, and there are too many to try all"
            help = "use a smaller range, or a linear condition on the initial values"
            raise TooManyChoices((Diagnostic("D306", message, NOWHERE, "", help),))
        return states, violated

    def keep_start(self, state: State) -> None:
        """Keep an initial state of the current run in all later runs."""
        self._offers.add(self._record_steps(None).targets.get(state, {}))

    def build_replayer(self, number: int, run: Run) -> PythonMachine:
        """Return a machine without random values for a part of the current run that decides a property."""
        offers = Offers()
        for here, there in pairwise((None, *run.path)):
            offers.add(self._record_steps(here).targets.get(there, {}))
        if run.in_step and run.target is None:
            last = run.path[-1] if run.path else None
            offers.add(self._record_steps(last).violated.get(number, {}))
        return SampledMachine(self.system, offers)

    def _record_steps(self, state: State | None) -> _Steps:
        """Take the steps from a state, or the initialisation, and note their choices."""
        targets = _Recorder(self._copy_taken)
        violated = _Recorder(self._copy_taken)
        self._sampling = None
        if state is None:
            self._initial(targets, violated)
        else:
            self.expand(state, targets, violated)
        return _Steps(targets.choices, violated.choices)

    def _copy_taken(self) -> Combination:
        return dict(self._sampling.taken) if self._sampling else {}

    def _begin_sampling(self, step: WideChoices, state: State | None) -> Sampling:
        self._sampling = super()._begin_sampling(step, state)
        return self._sampling

    def _prepare_random(self, state: State | None, ends: Ends) -> Random:
        self._generator.seed(repr((self._seed, self._run, self._identify(state), ends)))
        return self._generator

    def _draw(self, state: State | None, count: int, of: Type, ends: Ends) -> list[Register]:
        values = super()._draw(state, count, of, ends)
        if ends and (near := self._list_boundaries(*ends)):
            values.append(self._generator.choice(near))
        return values

    def _list_boundaries(self, low: int, high: int) -> list[int]:
        return [value for value in self._boundaries if low < value < high]

    def _identify(self, state: State | None) -> object:
        """Return a state without its observers, whose states each process numbers in its own order."""
        if state is None or not self.system.observers:
            return state
        return self.encode(
            self.decode(state) | {observer.variable: 0 for observer in self.system.observers}
        )

    @cached_property
    def _boundaries(self) -> Sequence[int]:
        """The large constants of the spec, such as thresholds, and their neighbours."""
        system = self.system
        code = (*system.init, *(part for action in system.actions for part in action.body))
        roots = [e for statement in s.walk(code) for e in s.exprs_of(statement)]
        roots += (e for action in system.actions for e in head_of(action))
        roots += (function.body for function in system.functions)
        conditions = y.Invariant | y.Reachable | y.Quiescent | y.Transition
        roots += (prop.expr for prop in system.properties if isinstance(prop, conditions))
        literals = (e.value for root in roots for e in x.find_all(root, x.Lit))
        constants = {value for value in literals if type(value) is int and abs(value) >= NARROW}
        return sorted({constant + step for constant in constants for step in (-1, 0, 1)})


class AdvancingMachine(RandomisedMachine):
    """A wide choice also takes values a little above the smallest of a path, as a clock does.

    They are above it by at most `stride`. Without one, that distance has any order of magnitude, whereas
    nearly all uniform values have the largest. Each wide field of a record is sampled in the same ways.
    """

    stride: int | None = None

    def _draw(self, state: State | None, count: int, of: Type, ends: Ends) -> list[Register]:
        values = super()._draw(state, count, of, ends)
        witnesses = self._find_witnesses(state).values.get(of, ())
        if ends:
            low, _ = ends
            bases = [low, *(witness for witness in witnesses if isinstance(witness, int))]
            for _ in range(count):
                values.append(self._draw_advance(ends) + self._generator.choice(bases))
        else:
            # There is a witness for each value of the narrow fields, but its wide ones are the smallest.
            shapes = [*values, *witnesses]
            for shape in shapes * count:
                values.append(encode(of, self._redraw(of, decode(of, shape))))
        return values

    def _draw_advance(self, ends: Ends) -> int:
        random = self._generator
        low, high = ends
        most = self.stride or 1 << random.randint(0, (high - low).bit_length())
        return random.randint(0, most)

    def _redraw(self, of: Type, value: t.Value) -> t.Value:
        """Return a value of the same shape, with other wide integers."""
        if not has_wide_integer(of) or t.is_sparse(of) or isinstance(of, t.Set | t.Bag):
            return value
        if not isinstance(of, t.Int):
            return tuple(map(self._redraw, list_part_types(of, value), value))
        near = self._list_boundaries(of.low, of.high)
        if near and not self._generator.randrange(_CONSTANT_INTERVAL):
            return self._generator.choice(near)
        return min(value + self._draw_advance((of.low, of.high)), of.high)
