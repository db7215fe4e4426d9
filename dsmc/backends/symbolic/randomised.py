"""The machine for random runs of a system whose wide choices are too many to enumerate."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import pairwise
from random import Random

from dsmc.backends.choices import TooManyChoices
from dsmc.backends.codec import Register
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.sampled import Offers, SampledMachine
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import NOWHERE
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of
from dsmc.ir.types import Type
from dsmc.ir.width import NARROW


class RandomisedMachine(SampledMachine):
    """A wide choice also takes a few random values, and one at or next to a constant of the spec.

    These depend only on the seed, the number of the run and the state, so any process can repeat a run.
    """

    def __init__(self, system: y.System, seed: int) -> None:
        self._generator = Random()  # noqa: S311
        self._kept: Offers = {}
        super().__init__(system, self._kept, self._generator)
        self._seed, self._run, self._restarts = seed, 0, 0
        #: While `_keep_needed` works: the values that choices have taken, and those that they may not.
        self._seen: dict[tuple[Type, Register], None] | None = None
        self._withheld: set[tuple[Type, Register]] = set()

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
        if not (states or violated or self._withheld) and None in self._unsupported:
            message = "no sampled value gives an initial state, and there are too many to try all"
            help = "use a smaller range, or a linear condition on the initial values"
            raise TooManyChoices((Diagnostic("D306", message, NOWHERE, "", help),))
        return states, violated

    def keep_start(self, state: State) -> None:
        """Keep an initial state of the current run in all later runs."""
        self._keep_needed(self._kept, partial(self._has_step, None, state))

    def build_replayer(self, number: int, run: Run) -> PythonMachine:
        """Return a machine without random values for a part of the current run that decides a property."""
        offers: Offers = {}
        for here, there in pairwise((None, *run.path)):
            self._keep_needed(offers, partial(self._has_step, here, there))
        last = run.path[-1] if run.path else None
        if run.target is not None:
            self._keep_needed(offers, partial(self._has_step, last, run.target))
        elif run.in_step:
            self._keep_needed(offers, partial(self._can_violate, last, number))
        return SampledMachine(self.system, offers)

    def _has_step(self, here: State | None, there: State) -> bool:
        return there in (self.initial()[0] if here is None else expand(self, here).successors)

    def _can_violate(self, here: State | None, number: int) -> bool:
        return number in (self.initial()[1] if here is None else expand(self, here).violated)

    def _keep_needed(self, offers: Offers, is_possible: Callable[[], bool]) -> None:
        """Add the values without which a step is impossible. Larger values are dropped first."""
        seen = self._seen = {}
        try:
            is_possible()
            self._seen = None
            for of, value in reversed(seen):
                self._withheld.add((of, value))
                if not is_possible():
                    self._withheld.remove((of, value))
                    offers.setdefault(of, set()).add(value)
        finally:
            self._seen, self._withheld = None, set()

    def _sample(self, of: Type, state: State | None, *ends: int) -> Iterable[Register]:
        self._generator.seed(repr((self._seed, self._run, self._identify(state), ends)))
        values = super()._sample(of, state, *ends)
        if not isinstance(values, list):  # a range that is narrow in this state
            return values
        if ends and (near := [n for n in self._boundaries if ends[0] < n < ends[1]]):
            values = sorted({*values, self._generator.choice(near)})
        if self._seen is not None:
            self._seen.update(dict.fromkeys((of, value) for value in values))
        return [value for value in values if (of, value) not in self._withheld]

    def _identify(self, state: State | None) -> object:
        """Leave out the observers, whose states each process numbers in its own order."""
        if state is None or not self.system.observers:
            return state
        return self.encode(self.decode(state) | {one.variable: 0 for one in self.system.observers})

    @cached_property
    def _boundaries(self) -> Sequence[int]:
        """The large constants of the spec, such as thresholds, and their neighbours."""
        system = self.system
        code = (*system.init, *(one for action in system.actions for one in action.body))
        roots = [e for statement in s.walk(code) for e in s.exprs_of(statement)]
        roots += (e for action in system.actions for e in head_of(action))
        roots += (function.body for function in system.functions)
        conditions = y.Invariant | y.Reachable | y.Quiescent | y.Transition
        roots += (prop.expr for prop in system.properties if isinstance(prop, conditions))
        literals = (e.value for root in roots for e in x.walk(root) if isinstance(e, x.Lit))
        constants = {value for value in literals if type(value) is int and abs(value) >= NARROW}
        return sorted({constant + step for constant in constants for step in (-1, 0, 1)})
