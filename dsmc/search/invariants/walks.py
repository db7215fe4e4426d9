"""Takes random runs in the reference engine, and steers them towards states that are rarely seen.

Every run gives the actions new weights. Most runs continue from a state that showed a new pair of
literals, or in which a rare atom had just become true.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from math import log
from random import Random

from dsmc.backends.python.machine import ByAction, PythonMachine
from dsmc.backends.python.random_leaps import compile_leaps
from dsmc.base.frozen import replace
from dsmc.engine.growing import Growing
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import types as t
from dsmc.reduce.symmetry.permute import Named, permuted_state
from dsmc.search.invariants.atoms import BoundError, Vocabulary, list_bits
from dsmc.search.invariants.budget import DeclinedError, spend
from dsmc.search.invariants.judging import find_deciding_run, weigh_property
from dsmc.search.invariants.rows import RowReader
from dsmc.search.invariants.samples import Sample, Samples
from dsmc.search.invariants.symmetry import Renaming

#: All initial states are samples, so a lemma is true in each of them.
_MOST_INITIAL = 50_000
#: The steps of a run from an initial state, of one that continues another, and of one near a cube.
_FULL_RUN, _SHORT_RUN, _NEAR_RUN = 150, 35, 12
#: The weights of the actions last for about so many steps, and give so many orders.
_STEPS_PER_WEIGHTS, _ORDERS = 70, 8
#: The factors by which the weights may make faults and requests rarer than other steps.
_RARITIES = (1, 16, 256)
#: Ordinary properties are evaluated on one of so many samples. The learner notices what that misses.
_JUDGED_STRIDE = 16
#: Sampling ends early if a batch of so many steps finds only so many new states.
_BATCH, _FEW_NEW = 1_000, 20
#: For each atom, so many states are kept in which it has just become true.
_ENTRIES = 8
#: The work of trying an action, of each successor, of recording a sample, and of renaming a variable.
_ACTION_WORK, _SUCCESSOR_WORK, _SAMPLE_WORK, _VARIABLE_WORK = 1e-6, 1.5e-6, 1.2e-5, 2e-5


def _limit_initial_states(states: list[State]) -> None:
    if len(states) > _MOST_INITIAL:
        raise DeclinedError(f"there are more than {_MOST_INITIAL:,} initial states")


class OutgrownError(Exception):
    """Some sampled `states` exceed the bounds of the vocabulary."""

    def __init__(self, states: list[State]) -> None:
        super().__init__()
        self.states = states


class Stepper:
    """Takes random steps. `violated` collects the assertions and range errors that it meets."""

    def __init__(self, machine: PythonMachine, seed: int) -> None:
        self.machine, self.random = machine, Random(seed)  # noqa: S311
        self.initial, self.violated = machine.initial(Growing(_limit_initial_states))
        self._actions = machine.apart()
        #: Walks leap over long waits, but `list_successors` takes the steps that a proof is about.
        self._walked = dict(enumerate(self._actions)) | compile_leaps(machine.system)
        self._is_work = [action.origin.kind.is_work for action in machine.system.actions]
        self._taken = [0] * len(self._actions)
        self._orders: list[list[tuple[int, ByAction]]] = []
        self._steps_left = 0

    def list_successors(self, state: State, action: int) -> list[State]:
        """Return the targets of an action's steps."""
        successors: list[State] = []
        if is_within(self.machine, state):
            self._actions[action](state, successors, self.violated)
        spend(_ACTION_WORK + _SUCCESSOR_WORK * len(successors))
        return successors

    def walk(self, state: State, length: int) -> Iterator[State]:
        """Yield the states after each step of a random run."""
        if self._steps_left <= 0:
            self._orders, self._steps_left = self._draw_orders(), _STEPS_PER_WEIGHTS
        random, violated, is_within = self.random.random, self.violated, self.machine.is_within
        orders, tried, made = self._orders, 0, 0
        for _ in range(length):
            if is_within and not is_within(state):
                break
            successors: list[State] = []
            for position, (number, action) in enumerate(orders[int(random() * _ORDERS)]):
                action(state, successors, violated)
                if successors:
                    self._taken[number] += 1
                    tried, made = tried + position + 1, made + len(successors)
                    break
            else:
                break
            self._steps_left -= 1
            yield (state := successors[int(random() * len(successors))])
        violated[:] = set(violated)
        spend(_ACTION_WORK * tried + _SUCCESSOR_WORK * made)

    def _draw_orders(self) -> list[list[tuple[int, ByAction]]]:
        """Return random orders in which to try the actions, all drawn with the same new weights.

        Actions that were seldom taken tend to come first. Faults and requests are often made rare.
        """
        random, actions = self.random.random, list(self._walked.items())
        rarity = self.random.choice(_RARITIES)
        delays = [
            (taken + 50) * (1 if is_work else rarity) / 4 ** int(random() * 5)
            for taken, is_work in zip(self._taken, self._is_work, strict=True)
        ]
        spend(_ACTION_WORK * _ORDERS * len(actions))
        times = ([-log(1 - random()) * delay for delay in delays] for _ in range(_ORDERS))
        return [[action for _, action in sorted(zip(one, actions, strict=True))] for one in times]


class Sampler:
    """Adds reachable states to `samples`. Each method that takes steps raises `OutgrownError`."""

    def __init__(self, stepper: Stepper, vocabulary: Vocabulary) -> None:
        self.stepper, self.samples = stepper, Samples(vocabulary)
        self._machine, self._random = stepper.machine, stepper.random
        self._reader = RowReader(vocabulary, stepper.machine.layout)
        self.initial = [
            Sample(state, vocabulary.read_state(self._machine.decode(state)))
            for state in stepper.initial
        ]
        self._novel = [one for one in self.initial if self.samples.add(one)]
        #: For each literal, the set of those that were true just after it had become true.
        self._partners: dict[int, int] = defaultdict(int)
        self._entries: dict[int, list[Sample]] = {}
        self._entered: list[int] = []
        self._entry_counts: dict[int, int] = defaultdict(int)
        self._judged = 0
        self._outside: list[State] = []
        #: A run for each property that a sample was seen to decide.
        self.runs: dict[int, Run] = {}

    def explore(self, steps: int) -> None:
        """Take about so many steps, or fewer if they seldom find a new state."""
        for _ in range(steps // _BATCH):
            before, taken = len(self.samples.members), 0
            while taken < _BATCH:
                taken += self._walk(*self._choose_start())
            if len(self.samples.members) - before < _FEW_NEW:
                break
        self._require_inside()

    def explore_from(self, start: Sample, steps: int) -> None:
        """Take about so many steps in short runs from a sample, and return to it later."""
        self._novel.append(start)
        while steps > 0:
            steps -= self._walk(start, self._random.randint(1, _SHORT_RUN))
        self._require_inside()

    def explore_near(self, columns: Sequence[int], steps: int) -> None:
        """Take about so many steps in very short runs from the samples of some columns."""
        columns = [column for column in columns if column]
        while steps > 0 and columns:
            column = self._random.choice(columns)
            first = self._random.randrange(column.bit_length())
            later = column >> first
            start = self.samples.members[first + (later & -later).bit_length() - 1]
            steps -= self._walk(start, _NEAR_RUN)
        self._require_inside()

    def _require_inside(self) -> None:
        if self._outside:
            raise OutgrownError(self._outside)

    def list_successors(self, source: Sample, action: int, copies: int = 0) -> list[Sample]:
        """Return the targets of an action's steps.

        With `copies`, each element that a bag has several times first gets that many. This leaves the
        row as it is, but the state may be unreachable.
        """
        machine, state = self._machine, self._rename(source.state, source.undone)
        if copies:
            values = machine.decode(state)
            for name in (
                one.name for one in machine.system.variables if isinstance(one.type, t.Bag)
            ):
                counts = Counter[t.Value](values[name]).items()
                values[name] = tuple(
                    one for one, n in counts for _ in range(copies if n > 1 else 1)
                )
            state = machine.encode(values)
        targets = self.stepper.list_successors(state, action)
        try:
            return [
                Sample(one, self._reader.follow(state, source.row, one), (), source)
                for one in targets
            ]
        except BoundError:
            raise OutgrownError(targets) from None

    def decides(self, sample: Sample, number: int) -> bool:
        """Return whether a sample or a step from it decides a property, and record the run if so."""
        end = find_deciding_run(self._machine, self._rename(sample.state, sample.undone), number)
        if end is None:
            return number in self.stepper.violated
        earlier, undone = [], sample.undone
        while sample.source:
            sample = sample.source
            undone = (*sample.undone, *undone)
            earlier.append(self._rename(sample.state, undone))
        self.runs[number] = replace(end, states=(*reversed(earlier), *end.states))
        return True

    def _rename(self, state: State, undone: Sequence[Renaming]) -> State:
        """Return the state of a sample, renamed like its row."""
        if not undone:
            return state
        machine, names = self._machine, dict[Named, tuple[int, ...]]()
        for renaming in undone:
            for of, inverse in renaming.inverse.items():
                names[of] = tuple(inverse[name] for name in names.get(of, range(of.size)))
        spend(_VARIABLE_WORK * len(machine.system.variables))
        return machine.encode(permuted_state(machine.system, machine.decode(state), names))

    def list_decided(self, *, spares_slow: bool = True) -> set[int]:
        """Return the properties that the steps so far have decided, or some of the states.

        With `spares_slow`, a property that is slow to evaluate is tested on fewer states.
        """
        initial, new = self.initial[self._judged :], self.samples.members[self._judged :]
        self._judged = len(self.samples.members)
        for number, decide in self._machine.state_deciders.items():
            prop = self._machine.system.properties[number]
            stride = _JUDGED_STRIDE * (weigh_property(prop) if spares_slow else 1)
            judged = [*initial, *(one for one in new[::stride] if not one.undone)]
            spend(_SUCCESSOR_WORK * len(judged))
            if number not in self.runs and (index := decide([one.state for one in judged])) >= 0:
                self.decides(judged[index], number)
        return {*self.stepper.violated, *self.runs}

    def _choose_start(self) -> tuple[Sample, int]:
        random = self._random
        if self._entered and random.random() < 1 / 2:
            atom = min(random.choices(self._entered, k=2), key=self._entry_counts.__getitem__)
            return random.choice(self._entries[atom]), _SHORT_RUN
        if random.random() < 1 / 4:
            return random.choice(self.initial), _FULL_RUN
        return self._novel[max(random.choices(range(len(self._novel)), k=2))], _SHORT_RUN

    def _walk(self, start: Sample, length: int) -> int:
        """Take one run, and return the number of its states."""
        source, last, count = self._rename(start.state, start.undone), start, 1
        follow, add = self._reader.follow, self.samples.add
        for state in self.stepper.walk(source, length):
            try:
                row = follow(source, last.row, state)
            except BoundError:
                self._outside.append(state)
                break
            if add(sample := Sample(state, row, (), last)):
                self._note_changes(sample, row ^ last.row)
            source, last, count = state, sample, count + 1
        spend(_SAMPLE_WORK * count)
        return count

    def _note_changes(self, sample: Sample, changed: int) -> None:
        literals, partners, is_novel = self.samples.pack_row(sample.row), self._partners, False
        for atom in list_bits(changed):
            literal = atom if sample.row >> atom & 1 else -atom
            if (more := partners[literal] | literals) != partners[literal]:
                partners[literal], is_novel = more, True
            if literal > 0:
                count = self._entry_counts[atom] = self._entry_counts[atom] + 1
                if count == 1:
                    self._entered.append(atom)
                    self._entries[atom] = [sample] * _ENTRIES
                self._entries[atom][count % _ENTRIES] = sample
        if is_novel:
            self._novel.append(sample)
