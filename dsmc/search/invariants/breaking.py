"""Finds a step that breaks an unproved property, from a state that is easy to read.

The state satisfies the stated invariants and the inductive lemmas. It also satisfies as many of the other
guesses as it can, so that it lacks no routine lemma. Apart from that, it resembles an initial state.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import system as y
from dsmc.ir.names import shown
from dsmc.search.invariants.atoms import BoundError, Cube, Test, Vocabulary
from dsmc.search.invariants.budget import stop_after
from dsmc.search.invariants.encoding import Encoding
from dsmc.search.invariants.judging import find_deciding_run
from dsmc.search.invariants.learner import Learner, Obligation
from dsmc.search.invariants.lemmas import SHORT
from dsmc.search.invariants.symmetry import Renaming, list_images
from dsmc.search.invariants.wording import LemmaWriter
from dsmc.smt import values as v

#: The work for finding a state, and for each kind of wish about it.
_FINDING_WORK, _WISH_WORK = 2.0, 0.5
_EXCESS = "`{}` gets a value that no random run reached, which the proof must exclude"


class BreakingStep(NamedTuple):
    """A run of at most one step that violates a property, from a state that may be unreachable."""

    machine: PythonMachine
    prop: y.Property
    run: Run
    #: An unproved lemma that would exclude the state, if the learner has guessed one.
    guess: str
    #: What is wrong with the step, if the text of the property does not say so.
    reason: str = ""


class StepFinder:
    """Asks the solver of a learner whose lemmas are settled."""

    def __init__(
        self,
        learner: Learner,
        encoding: Encoding,
        vocabulary: Vocabulary,
        renamings: Sequence[Renaming],
    ) -> None:
        self._learner, self._encoding, self._vocabulary = learner, encoding, vocabulary
        self._renamings, self._lemmas = renamings, learner.lemmas
        self._machine = learner.sampler.stepper.machine
        self._writer = LemmaWriter(encoding, vocabulary)
        #: What is required of the state so far, and a model of that.
        self._required: list[int] = []
        self._model: Mapping[int, int] = {}

    def find(self, number: int) -> BreakingStep | None:
        """Return a step that breaks a property, if one is found soon and the reference engine takes it."""
        if (obligation := self._choose_obligation(number)) is None:
            return None
        for wishes in self._list_wishes():
            with stop_after(_WISH_WORK):
                self._prefer(wishes)
        machine, read = self._machine, partial(self._learner.blaster.read, self._model)
        variables, symbols = machine.system.variables, self._encoding.state
        state = machine.encode(
            {one.name: v.plain(one.type, symbols[one.name], read) for one in variables}
        )
        guess = next(map(self._writer.write, self._list_violated_guesses()), "")
        prop = machine.system.properties[number]
        if run := find_deciding_run(machine, state, number):
            return BreakingStep(machine, prop, run, guess)
        if number == machine.error and obligation.action is not None:
            for target, name in self._list_excesses(state, obligation.action):
                return BreakingStep(
                    machine, prop, Run((state, target)), guess, _EXCESS.format(shown(name))
                )
        return None

    def _choose_obligation(self, number: int) -> Obligation | None:
        """Require an obligation to fail, if possible one that the short guesses do not show either."""
        short = [lemma for lemma, cube in self._lemmas.suspended.items() if len(cube) <= SHORT]
        for guesses in (short, []):
            self._required = []
            with stop_after(_FINDING_WORK):
                for obligation in self._learner.list_open(number):
                    if self._require([*obligation.literals, *guesses]):
                        return obligation
        return None

    def _list_wishes(self) -> Iterator[list[int]]:
        """Yield groups of literals that should be true, the most important first."""
        guesses = self._lemmas.suspended
        yield sorted(guesses, key=lambda lemma: len(guesses[lemma]))
        row, channels = self._learner.sampler.initial[0].row, self._machine.system.channels
        for is_channel in (True, False):
            yield [
                number if row >> number & 1 else -number
                for number, atom in self._vocabulary.atoms.items()
                if (atom.variable in channels) == is_channel and atom.test is not Test.WAS_SENT
            ]

    def _prefer(self, wishes: Sequence[int]) -> None:
        """Require each of some literals in turn, unless it contradicts what is required by then."""
        if all(self._model[abs(one)] == one for one in wishes):
            self._required += wishes
        elif not self._require(wishes) and len(wishes) > 1:
            self._prefer(wishes[: len(wishes) // 2])
            self._prefer(wishes[len(wishes) // 2 :])

    def _require(self, literals: Sequence[int]) -> bool:
        if is_possible := self._lemmas.solve([*self._required, *literals]):
            self._model = self._learner.circuit.get_model()
            self._required += literals
        return is_possible

    def _list_violated_guesses(self) -> Iterator[Cube]:
        unmet = (cube for lemma, cube in self._lemmas.suspended.items() if self._model[lemma] < 0)
        for cube in sorted(unmet, key=len):
            images = [image.cube for image in list_images(cube, self._renamings)]
            if not any(map(self._learner.sampler.samples.select, images)):
                yield from (one for one in images if all(self._model[abs(n)] == n for n in one))

    def _list_excesses(self, state: State, action: int) -> Iterator[tuple[State, str]]:
        """Yield the targets of an action in which a variable exceeds its bound, with its name."""
        targets = (step[-1] for step in self._machine.list_raw_steps(state) if step[0] == action)
        for target in targets:
            for name, value in self._machine.decode(target).items():
                try:
                    self._vocabulary.read(self._vocabulary.cells[name], value)
                except BoundError:
                    yield target, name
