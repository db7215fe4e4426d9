"""Computes the reachable states of a system as a decision diagram, in attempts of growing length.

1. Random runs suggest how to cut the channels, which slots get levels, and an order of those.
2. That order is improved on the states that the transitions of these runs can reach, which are cheap to find.
3. Saturation learns the other transitions. Whenever it has used up an attempt's work, the order is improved
   again, and the search goes on from the states that it has found.

The order decides the cost, but none of these choices affects the set in which the search ends.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.slots.generate import SlotCompiler
from dsmc.engine.machine import State
from dsmc.ir.size import count_statements
from dsmc.ir.system import System
from dsmc.search.diagrams.learning import TRY_WORK, Learner, find_growing_kinds
from dsmc.search.diagrams.levels import choose_levels
from dsmc.search.diagrams.order import insert_level, propose_order
from dsmc.search.diagrams.sample import Sample, Sampler, choose_cut
from dsmc.search.diagrams.steps import Tag, compile_actions
from dsmc.search.native.binding.diagrams import Diagrams, Size, StateSet
from dsmc.search.native.binding.library import Resource

#: The runtime recurses through the levels, so the stack limits their number.
MOST_LEVELS = 500
#: The ways that random runs try before and after the channels are cut.
FIRST_SAMPLE_TRIES = 6_000
SAMPLE_TRIES = 20_000
#: The work (see `base.work`) of compiling one statement, and of dividing one initial state into slots.
_STATEMENT_WORK = 3e-4
_START_WORK = 2e-4
#: The work for improving the first order.
_REHEARSAL_WORK = 1.0
#: The work of the first attempt, and the factor by which each has more than the last.
FIRST_ATTEMPT_WORK = 0.5
_ATTEMPT_GROWTH = 1.5
#: Sifting gets this share of an attempt's work.
_SIFTING_SHARE = 0.25
#: The reversed order is preferred if it needs less than this share of the work.
_CLEAR_GAIN = 0.6


class HopelessError(Exception):
    """The diagrams can prove nothing about a system, for the reason in the message."""


class GrowthError(HopelessError):
    """Some kinds of message pile up, so the states seem to be infinitely many."""

    def __init__(self, kinds: set[str]) -> None:
        super().__init__("messages pile up")
        self.kinds = frozenset(kinds)


class FailingStepError(HopelessError):
    """A reachable step has a range error, which may hide further states."""

    def __init__(self) -> None:
        super().__init__("a step has a range error")


class Exploration(Resource):
    """The states of a system that have been found so far. Each `seed` gives another order of the levels.

    Raises `CompileError`.
    """

    #: From the first attempt on.
    states: StateSet

    def __init__(self, system: System, compiler: str = "", seed: int = 0) -> None:
        self.system = system
        self._seed = seed
        self.machine = PythonMachine(system)
        self.diagrams = Diagrams(compiler)
        #: Whether `states` are all that are reachable.
        self.is_complete = False
        self.size = Size(states=0, edges=0)
        self.initial_count = 0
        self._is_prepared = False
        self._attempt_work = FIRST_ATTEMPT_WORK
        #: The work that the current attempt has left.
        self._work_left = FIRST_ATTEMPT_WORK

    def close(self) -> None:
        """See `Resource`."""
        self.diagrams.close()

    @property
    def has_copies(self) -> bool:
        """Whether some step receives a further copy of a merged message."""
        return any(code.tag == Tag.COPY for code in self._codes)

    def decode_state(self, values: Sequence[int]) -> State:
        """Return the state of its `machine` that has some value at each level."""
        return self.machine.encode(self.compiler.layout.join(self.levels.find_slots(values)))

    def find_values(self, state: State) -> list[int] | None:
        """Return the value of each level in a state of its `machine`, or None if no set can have it."""
        return self.levels.find_values(self.compiler.layout.divide(self.machine.decode(state)))

    def advance(self) -> None:
        """Search until an attempt ends, or the diagrams reach their limit on work. Raises `HopelessError`."""
        diagrams = self.diagrams
        work_limit = diagrams.work_limit
        if not self._is_prepared:
            self._prepare()
        elif self.learner.changed_constants:
            self._add_levels()
        elif self._work_left <= 0:
            self._improve_order()

        began = diagrams.work
        diagrams.work_limit = min(work_limit, began + self._work_left)
        self.states, is_closed = self._reach(self.states, learns=True)
        self._work_left -= diagrams.work - began
        self.size = diagrams.save(self.states)
        self.is_complete = is_closed and not self.learner.changed_constants

    def _reach(self, states: StateSet, *, learns: bool) -> tuple[StateSet, bool]:
        self.learner.is_exploring = True
        reached = self.diagrams.reach(states, learns=learns)
        self.learner.is_exploring = False
        if self.learner.has_range_error or self.diagrams.has_range_error:
            raise FailingStepError
        if self.learner.growing:
            raise GrowthError(self.learner.growing)
        return reached

    # ------------------------------------------------------------ the beginning

    def _prepare(self) -> None:
        self.compiler = SlotCompiler(self.system)
        self._codes = compile_actions(self.system, self.compiler)
        self.diagrams.add_work(_STATEMENT_WORK * count_statements(self.system))

        initial, violated = self.machine.initial()
        if self.machine.error in violated:
            raise FailingStepError
        if not initial:
            raise HopelessError("there is no initial state")
        self.initial_count = len(initial)
        #: The assertions that the initialisation violates.
        self._violated_at_start = frozenset(violated)
        self._initial = list(map(self.machine.decode, initial))

        layout = self.compiler.layout
        if layout.channels:
            first = self._take_sample(FIRST_SAMPLE_TRIES)
            for channel in layout.channels.values():
                channel.cut(choose_cut(channel, first))
        self._sample = self._take_sample(SAMPLE_TRIES)
        self.diagrams.optimise()

        self.levels = choose_levels(self.system, layout, self._starts, self._sample)
        self._learn_anew()
        order = propose_order(self.diagrams, self.levels, self._sample, self._seed)
        self.states = self._rehearse(order)
        self._is_prepared = True

    def _take_sample(self, tries: int) -> Sample:
        self._starts = list(map(self.compiler.layout.divide, self._initial))
        sample = Sampler(self.compiler, self._codes, self._starts, self._seed).take_sample(tries)
        self.diagrams.add_work(_START_WORK * len(self._starts) + TRY_WORK * sample.tries)

        growing: set[str] = set()
        for slot, values in sample.values.items():
            for value in values:
                growing |= find_growing_kinds(self.system, self.compiler.layout, slot, value)
        if growing:
            raise GrowthError(growing)
        return sample

    def _learn_anew(self) -> None:
        if len(self.levels) > MOST_LEVELS:
            raise HopelessError(f"the state has more than {MOST_LEVELS} parts that change")
        self.learner = Learner(
            self.system, self.compiler, self._codes, self.levels, self.diagrams, self._sample
        )
        self.learner.violated |= self._violated_at_start

    def _start_with(self, order: Sequence[int]) -> StateSet:
        """Put the levels in an order, and return the initial states."""
        self.diagrams.arrange(order)
        return self.make_initial_set()

    def make_initial_set(self) -> StateSet:
        """Return the initial states."""
        all_levels = range(len(self.levels))
        return self.diagrams.make_set(
            [
                self.learner.number_value(level, self.levels.gather(level, start))
                for level in all_levels
            ]
            for start in self._starts
        )

    def _rehearse(self, order: list[int]) -> StateSet:
        """Improve an order on what the steps of more and more runs can reach. Return the initial states."""
        diagrams = self.diagrams
        end = diagrams.work + _REHEARSAL_WORK
        runs = self._sample.runs
        self._start_with(order)
        learnt = 0
        is_closed = True
        while is_closed and learnt < len(runs) and diagrams.work < end:
            count = max(2, 2 * learnt)
            self.learner.learn_taken_steps(itertools.chain(*runs[learnt:count]))
            learnt = count

            began = diagrams.work
            diagrams.work_limit = began + (end - began) / 2
            reached, is_closed = self._reach(self._start_with(order), learns=False)
            cost = diagrams.work - began
            if is_closed:
                diagrams.save(reached)
                diagrams.work_limit = diagrams.work + (end - began) / 3
                order = diagrams.sift()

            # The reversed order gives a set of about the same size, but often at a very different cost.
            diagrams.work_limit = diagrams.work + cost * (_CLEAR_GAIN if is_closed else 1)
            _, is_cheaper = self._reach(self._start_with(order[::-1]), learns=False)
            if is_cheaper:
                order.reverse()
        return self._start_with(order)

    # ------------------------------------------------------------ between attempts

    def _add_levels(self) -> None:
        """Give levels to the constants that have changed. All transitions must be learnt again."""
        order = list(self.diagrams.order)
        for slot, neighbours in self.learner.changed_constants.items():
            insert_level(order, self.levels.add([slot]), neighbours)
        self._learn_anew()
        self.diagrams.arrange(order)
        self.states = self.diagrams.load()

    def _improve_order(self) -> None:
        diagrams = self.diagrams
        diagrams.work_limit = diagrams.work + _SIFTING_SHARE * self._attempt_work
        diagrams.arrange(diagrams.sift())
        self.states = diagrams.load()
        self._attempt_work *= _ATTEMPT_GROWTH
        self._work_left = self._attempt_work
