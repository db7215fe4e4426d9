"""Takes random runs in the reference engine, and steers them towards states that are rarely seen.

The actions get new random weights every few runs. Most runs continue from a state that showed a new pair
of literals, or in which a rare atom had just become true.

All of this is a heuristic. If the samples miss some states, the learner only guesses more false lemmas.
"""

from __future__ import annotations

import operator
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from math import log
from random import Random
from typing import Any, NamedTuple, TypeAlias, TypeVar

from dsmc.backends import codec
from dsmc.backends.accelerated.leaps import compile_leaps
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.machine import ByAction, PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.work import add_work
from dsmc.engine.growing import Growing
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.ir import types as t
from dsmc.reduce.symmetry.permute import Named, permuted_state
from dsmc.search.invariants.atoms import BoundError, Cell, Vocabulary, build_row, list_bits
from dsmc.search.invariants.budget import DeclinedError, spend
from dsmc.search.invariants.judging import find_deciding_run, weigh_property
from dsmc.search.invariants.samples import Sample, Samples
from dsmc.search.invariants.symmetry import Renaming

_T = TypeVar("_T")
#: The actions in the order in which a step tries them, each with its number.
_Order: TypeAlias = list[tuple[int, ByAction]]

#: All initial states are samples, so a lemma is true in each of them.
_MOST_INITIAL = 50_000
#: The steps of a run from an initial state, of one that continues another, and of one near a cube.
_FULL_RUN = 150
_SHORT_RUN = 35
_NEAR_RUN = 12
#: A run gets new weights for the actions if the old ones have served this many steps.
_STEPS_PER_WEIGHTS = 70
#: The number of orders that are drawn with the same weights.
_ORDERS = 8
#: The factors by which the weights may make faults and requests rarer than other steps.
_RARITIES = (1, 16, 256)
#: The factors by which the weights may favour a single action.
_BOOSTS = (1, 4, 16, 64, 256)
#: It is added to the times that an action was taken, so that the first steps do not skew the weights.
_SMOOTHING = 50
#: Ordinary properties are evaluated on one in this many samples. The learner notices what that misses.
_JUDGED_STRIDE = 16
#: Sampling ends early if `_BATCH` steps find fewer than `_FEW_NEW` new states.
_BATCH = 1_000
_FEW_NEW = 20
#: For each atom, the number of recent samples that are kept in which it has just become true.
_ENTRIES = 8
#: The work of trying an action, of each successor, of recording a sample, and of renaming a variable.
_ACTION_WORK = 1e-6
_SUCCESSOR_WORK = 1.5e-6
_SAMPLE_WORK = 1.2e-5
_VARIABLE_WORK = 2e-5


def choose_recent(random: Random, items: Sequence[_T]) -> _T:
    """Return a random item, with a bias towards the end: the later of two uniform draws."""
    positions = random.choices(range(len(items)), k=2)
    return items[max(positions)]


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
        self.machine = machine
        self.random = Random(seed)  # noqa: S311
        self.initial, self.violated = machine.initial(Growing(_limit_initial_states))
        self._actions = machine.apart()
        #: Walks leap over long waits, but `list_successors` takes the steps that a proof is about.
        self._walked = dict(enumerate(self._actions)) | compile_leaps(machine.system)
        self._is_work = [action.origin.kind.is_work for action in machine.system.actions]
        self._times_taken = [0] * len(self._actions)
        self._orders: list[_Order] = []
        #: The steps until the orders are drawn again.
        self._steps_left = 0

    def list_successors(self, state: State, action: int) -> list[State]:
        """Return the targets of an action's steps."""
        successors: list[State] = []
        if is_within(self.machine, state):
            self._actions[action](state, successors, self.violated)
        spend(_ACTION_WORK + _SUCCESSOR_WORK * len(successors))
        return successors

    def walk(self, state: State, length: int) -> Iterator[State]:
        """Yield the state after each step of a random run of at most `length` steps.

        A step takes the first enabled action in a random order, which avoids computing all successors.
        """
        if self._steps_left <= 0:
            self._orders = self._draw_orders()
            self._steps_left = _STEPS_PER_WEIGHTS

        random = self.random.random  # indexing with it is faster than `Random.choice`
        is_explored = self.machine.is_within
        violated = self.violated
        actions_tried = 0
        successors_built = 0
        for _ in range(length):
            if is_explored and not is_explored(state):
                break

            order = self._orders[int(random() * _ORDERS)]
            successors: list[State] = []
            for position, (number, add_successors) in enumerate(order):
                add_successors(state, successors, violated)
                if successors:
                    self._times_taken[number] += 1
                    actions_tried += position + 1
                    successors_built += len(successors)
                    break
            if not successors:
                break

            self._steps_left -= 1
            state = successors[int(random() * len(successors))]
            yield state

        violated[:] = set(violated)  # remove the duplicates
        spend(_ACTION_WORK * actions_tried + _SUCCESSOR_WORK * successors_built)

    def _draw_orders(self) -> list[_Order]:
        """Return random orders in which to try the actions, all drawn with the same new weights."""
        mean_delays = self._draw_mean_delays()
        actions = list(self._walked.items())
        spend(_ACTION_WORK * _ORDERS * len(actions))

        # A weighted shuffle: each action draws an exponential delay, and the earliest comes first.
        random = self.random.random
        orders = []
        for _ in range(_ORDERS):
            delays = [-log(1 - random()) * mean for mean in mean_delays]
            earliest_first = sorted(zip(delays, actions, strict=True))
            orders.append([action for _, action in earliest_first])
        return orders

    def _draw_mean_delays(self) -> list[float]:
        """Return a random inverse weight for each action.

        Actions that were seldom taken tend to get short delays. Faults and requests often get long ones.
        """
        rarity = self.random.choice(_RARITIES)
        mean_delays = []
        for times_taken, is_work in zip(self._times_taken, self._is_work, strict=True):
            delay = times_taken + _SMOOTHING
            if not is_work:
                delay *= rarity
            boost = _BOOSTS[int(self.random.random() * len(_BOOSTS))]
            mean_delays.append(delay / boost)
        return mean_delays


class Sampler:
    """Adds reachable states to `samples`. Each method that takes steps raises `OutgrownError`."""

    def __init__(self, stepper: Stepper, vocabulary: Vocabulary) -> None:
        self.stepper = stepper
        self.samples = Samples(vocabulary)
        self._machine = stepper.machine
        self._random = stepper.random
        self._reader = RowReader(vocabulary, stepper.machine.layout)
        self.initial = [
            Sample(state, vocabulary.read_state(self._machine.decode(state)))
            for state in stepper.initial
        ]

        #: Samples that showed something new, so that runs should start from them. The oldest is first.
        self._novel: list[Sample] = []
        for sample in self.initial:
            if self.samples.add(sample):
                self._novel.append(sample)
        #: For each literal, the packed set of those that were true just after it had become true.
        self._partners: dict[int, int] = defaultdict(int)

        #: An *entry* of an atom is a sample in which it has just become true. These are the atoms that
        #: have one, a ring buffer of the latest entries of each, and the total number of its entries.
        self._entered_atoms: list[int] = []
        self._entries: dict[int, list[Sample]] = {}
        self._entry_counts: dict[int, int] = defaultdict(int)

        #: The number of samples that `list_decided` has dealt with.
        self._judged_count = 0
        self._out_of_bounds: list[State] = []
        #: A run for each property that a sample was seen to decide.
        self.runs: dict[int, Run] = {}

    # ------------------------------------------------------------ random runs

    def explore(self, steps: int) -> None:
        """Take about `steps` steps, or fewer if they seldom find a new state."""
        for _ in range(steps // _BATCH):
            count_before = len(self.samples.members)
            taken = 0
            while taken < _BATCH:
                start, length = self._choose_run()
                taken += self._walk(start, length)
            if len(self.samples.members) - count_before < _FEW_NEW:
                break
        self._require_within_bounds()

    def explore_from(self, start: Sample, steps: int) -> None:
        """Take about `steps` steps in short runs from a sample, and keep it as a start for later runs."""
        self._novel.append(start)
        while steps > 0:
            steps -= self._walk(start, self._random.randint(1, _SHORT_RUN))
        self._require_within_bounds()

    def explore_near(self, columns: Sequence[int], steps: int) -> None:
        """Take about `steps` steps in very short runs from the samples of some columns."""
        columns = [column for column in columns if column]
        while steps > 0 and columns:
            # Start at the first sample of a column from a random position on.
            column = self._random.choice(columns)
            position = self._random.randrange(column.bit_length())
            later_samples = (column >> position) << position
            steps -= self._walk(self.samples.get_oldest(later_samples), _NEAR_RUN)
        self._require_within_bounds()

    def _require_within_bounds(self) -> None:
        if self._out_of_bounds:
            raise OutgrownError(self._out_of_bounds)

    def _choose_run(self) -> tuple[Sample, int]:
        """Return the start and the length of the next run."""
        random = self._random
        if self._entered_atoms and random.random() < 1 / 2:
            # Continue from where the rarer of two atoms has just become true.
            two_atoms = random.choices(self._entered_atoms, k=2)
            rarer = min(two_atoms, key=lambda atom: self._entry_counts[atom])
            return random.choice(self._entries[rarer]), _SHORT_RUN
        if random.random() < 1 / 4:
            return random.choice(self.initial), _FULL_RUN
        return choose_recent(random, self._novel), _SHORT_RUN

    def _walk(self, start: Sample, length: int) -> int:
        """Add the states of one random run as samples. Return their number, counting the start."""
        start_state = self._rename(start.state, start.undone)
        previous = start
        previous_state = start_state
        count = 1
        for state in self.stepper.walk(start_state, length):
            try:
                row = self._reader.follow(previous_state, previous.row, state)
            except BoundError:
                # Further runs may exceed other bounds, so that one restart can widen them all.
                self._out_of_bounds.append(state)
                break

            sample = Sample(state, row, (), previous)
            if self.samples.add(sample):
                self._consider_as_start(sample, changed_atoms=row ^ previous.row)
            previous = sample
            previous_state = state
            count += 1
        spend(_SAMPLE_WORK * count)
        return count

    def _consider_as_start(self, sample: Sample, changed_atoms: int) -> None:
        """Remember a new sample as a start for later runs, under each atom that has just become true.

        It is also *novel* if a literal has become true beside another one for the first time.
        """
        # The partners of a literal are all literals that have held just after it became true, as a bit set.
        true_literals = self.samples.pack_row(sample.row)
        is_novel = False
        for atom in list_bits(changed_atoms):
            if (sample.row >> atom) & 1:
                literal = atom
                self._record_entry(atom, sample)
            else:
                literal = -atom

            old_partners = self._partners[literal]
            partners = old_partners | true_literals
            if partners != old_partners:
                self._partners[literal] = partners
                is_novel = True
        if is_novel:
            self._novel.append(sample)

    def _record_entry(self, atom: int, sample: Sample) -> None:
        """Put a sample in which an atom has just become true into that atom's ring buffer."""
        count = self._entry_counts[atom] + 1
        self._entry_counts[atom] = count
        if count == 1:
            self._entered_atoms.append(atom)
            self._entries[atom] = [sample] * _ENTRIES
        else:
            self._entries[atom][count % _ENTRIES] = sample

    # ------------------------------------------------------------ single steps

    def list_successors(self, source: Sample, action: int, copies: int = 0) -> list[Sample]:
        """Return the targets of an action's steps.

        With `copies`, each element that a bag has several times first gets that many. This leaves the
        row as it is, but the state may be unreachable.
        """
        state = self._rename(source.state, source.undone)
        if copies:
            state = self._recount_duplicates(state, copies)

        targets = self.stepper.list_successors(state, action)
        successors = []
        for target in targets:
            try:
                row = self._reader.follow(state, source.row, target)
            except BoundError:
                raise OutgrownError(targets) from None
            successors.append(Sample(target, row, source=source))
        return successors

    def _recount_duplicates(self, state: State, copies: int) -> State:
        """Return a state in which each element that a bag holds several times has `copies` copies."""
        values = self._machine.decode(state)
        for variable in self._machine.system.variables:
            if isinstance(variable.type, t.Bag):
                counts = Counter[t.Value](values[variable.name])
                for element, count in counts.items():
                    if count > 1:
                        counts[element] = copies
                values[variable.name] = tuple(counts.elements())
        return self._machine.encode(values)

    def _rename(self, state: State, undone: Sequence[Renaming]) -> State:
        """Apply the inverses of some renamings to a sample's state.

        To save time, renaming a sample changes only its row, the truth values of its atoms. The state
        catches up here, when it is needed.
        """
        if not undone:
            return state

        # Compose them first, since permuting a state is slow.
        composed: dict[Named, tuple[int, ...]] = {}
        for renaming in undone:
            for name_type, inverse in renaming.inverse.items():
                names_so_far = composed.get(name_type, range(name_type.size))
                composed[name_type] = tuple(inverse[name] for name in names_so_far)

        machine = self._machine
        spend(_VARIABLE_WORK * len(machine.system.variables))
        return machine.encode(permuted_state(machine.system, machine.decode(state), composed))

    # ------------------------------------------------------------ properties

    def decides(self, sample: Sample, number: int) -> bool:
        """Return whether a sample or a step from it decides a property, and record the run if so."""
        state = self._rename(sample.state, sample.undone)
        ending = find_deciding_run(self._machine, state, number)
        if ending is None:
            # An assertion or a range error may have been met in another step, for which no run is kept.
            return number in self.stepper.violated

        states = (*self._list_earlier_states(sample), *ending.states)
        self.runs[number] = replace(ending, states=states)
        return True

    def _list_earlier_states(self, sample: Sample) -> list[State]:
        """Return the states that lead from an initial state to a sample, without the sample's own."""
        states = []
        undone = sample.undone
        while sample.source:
            sample = sample.source
            # Renaming a sample renames the whole run before it, so the renamings accumulate.
            undone = (*sample.undone, *undone)
            states.append(self._rename(sample.state, undone))
        states.reverse()
        return states

    def list_decided(self, *, spares_slow: bool = True) -> set[int]:
        """Return the properties that the runs so far are known to decide.

        State properties are first tested on the initial states and on a part of the new samples. With
        `spares_slow`, that part is smaller for a property that is slow to evaluate.
        """
        # The initial states are the first samples, so the same count serves both lists.
        new_initial = self.initial[self._judged_count :]
        new_samples = self.samples.members[self._judged_count :]
        self._judged_count = len(self.samples.members)

        for number, find_deciding in self._machine.state_deciders.items():
            stride = _JUDGED_STRIDE
            if spares_slow:
                stride *= weigh_property(self._machine.system.properties[number])
            # A renamed sample is skipped, since its state would have to be computed first.
            unrenamed = [sample for sample in new_samples[::stride] if not sample.undone]
            tested = new_initial + unrenamed
            spend(_SUCCESSOR_WORK * len(tested))

            if number not in self.runs:
                index = find_deciding([sample.state for sample in tested])
                if index >= 0:
                    self.decides(tested[index], number)  # it records the run
        return {*self.stepper.violated, *self.runs}


# ---------------------------------------------------------------- rows
# Computes the row of a successor from that of its source, by reading only what the step has changed.
#
# The reference engine packs all fixed-size variables into one integer, the *word*. If there are unbounded
# collections too, a state is a tuple of the word and one *box* for each of them (see `backends.codec`).
# This module reads that form directly, since decoding every sample would be slow.

#: A packed map with more bits than this is read entry by entry.
_FEW_BITS = 8
#: The most values of one field whose rows are remembered.
_REMEMBERED = 1 << 14
#: The work of reading one atom of a value that is not remembered.
_ATOM_WORK = 1.5e-6


class _RowCache(dict[Any, int]):
    """Maps the encoded values of one cell to their rows, which it computes on demand."""

    def __init__(self, vocabulary: Vocabulary, cell: Cell, offset: int = 0) -> None:
        self._vocabulary = vocabulary
        self._cell = cell
        #: The word stores an integer less the low end of its range, which is this offset.
        self._offset = offset
        self._work = _ATOM_WORK * _collect_atoms(cell).bit_count()

    def __missing__(self, code: Any) -> int:
        if len(self) >= _REMEMBERED:
            self.clear()
        add_work(self._work)

        # The code of a box is a tuple, to which not even 0 can be added.
        full_code = code + self._offset if self._offset else code
        value = codec.decode(self._cell.type, full_code)
        row = self._vocabulary.read(self._cell, value)
        self[code] = row
        return row


class _Field(NamedTuple):
    """Adjacent bits of the word, whose value is `(word >> shift) & mask`."""

    shift: int
    mask: int
    rows: _RowCache


class _Box(NamedTuple):
    """How to update a row when an unbounded collection changes."""

    read: Callable[[Any], int]
    #: The atoms that keep their truth: those of other variables, and those of past messages.
    kept_atoms: int


class _BagReader:
    """Reads the bags of one variable element by element, since they are too many to remember."""

    def __init__(self, vocabulary: Vocabulary, cell: Cell) -> None:
        assert isinstance(cell.type, t.Bag)
        #: For each encoded element, the row of a bag that holds just one copy of it.
        self._single_rows = {
            codec.encode(cell.type.of, element): vocabulary.read(cell, (element,))
            for element in cell.values
        }
        #: The atoms "at least one copy" of all elements.
        self._once_atoms = build_row(count.atoms[0] for count in cell.parts)

    def read(self, bag: tuple[Any, ...]) -> int:
        """Return the row of an encoded bag, which is sorted. Raises `BoundError`."""
        row = 0
        previous = None
        for element in bag:
            single_row = self._single_rows.get(element)
            if single_row is None:
                raise BoundError
            if element == previous:
                # The atom for two copies directly follows that for one.
                row |= (single_row & self._once_atoms) << 1
            else:
                row |= single_row
            previous = element
        return row


class RowReader:
    """Reads the states of the reference engine."""

    def __init__(self, vocabulary: Vocabulary, layout: Layout) -> None:
        #: The field that contains each bit of the word, from the lowest bit.
        self._field_of_bit: list[_Field] = []
        for name, _, shift in layout.packed:
            for field in _list_fields(vocabulary, vocabulary.cells[name], shift):
                width = field.mask.bit_length()
                self._field_of_bit += [field] * width

        self._boxes: list[_Box] = []
        for name, _ in layout.boxed:
            cell = vocabulary.cells[name]
            other_atoms = vocabulary.all & ~_collect_atoms(cell)
            self._boxes.append(_Box(_make_reader(vocabulary, cell), other_atoms | vocabulary.sent))

    def follow(self, source: Any, row: int, target: Any) -> int:
        """Return the row of a step's target, given the `row` of its source. Raises `BoundError`.

        A message that was sent before the source stays sent.
        """
        if self._boxes:
            for index, box in enumerate(self._boxes, start=1):
                if target[index] is not source[index]:
                    row = (row & box.kept_atoms) | box.read(target[index])
            old_word = source[0]
            new_word = target[0]
        else:
            old_word = source
            new_word = target

        # In each changed field, from the highest, swap the atoms of the old value for those of the new.
        changed_bits = old_word ^ new_word
        while changed_bits:
            shift, mask, rows = self._field_of_bit[changed_bits.bit_length() - 1]
            old_atoms = rows[(old_word >> shift) & mask]
            new_atoms = rows[(new_word >> shift) & mask]
            row ^= old_atoms ^ new_atoms
            changed_bits &= (1 << shift) - 1  # only the lower fields are left
        return row


def _make_reader(vocabulary: Vocabulary, cell: Cell) -> Callable[[Any], int]:
    """Return the function that gives the row of a collection. A map of queues is read queue by queue."""
    if isinstance(cell.type, t.Bag):
        return _BagReader(vocabulary, cell).read
    if not isinstance(cell.type, t.Map):
        return _RowCache(vocabulary, cell).__getitem__

    entry_readers = [_make_reader(vocabulary, entry) for entry in cell.parts]

    def read_map(entries: tuple[Any, ...]) -> int:
        # Each entry has its own reader and its own atoms, so the sum is the union.
        return sum(map(operator.call, entry_readers, entries))

    return read_map


def _list_fields(vocabulary: Vocabulary, cell: Cell, shift: int) -> Iterator[_Field]:
    """Yield the fields of a packed value, from the lowest bits."""
    of = cell.type
    if isinstance(of, t.Map) and codec.width(of) > _FEW_BITS:
        # The last entry of a map has the lowest bits.
        for rank in reversed(range(len(cell.parts))):
            entry_shift = shift + codec.entry_shift(of, rank)
            yield from _list_fields(vocabulary, cell.parts[rank], entry_shift)
    else:
        yield _Field(shift, codec.mask(of), _RowCache(vocabulary, cell, offset=codec.low(of)))


def _collect_atoms(cell: Cell) -> int:
    """Return the row of all atoms of a cell and its parts."""
    row = build_row(cell.atoms)
    for part in cell.parts:
        row |= _collect_atoms(part)
    return row
