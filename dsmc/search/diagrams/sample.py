"""Takes random runs, to see which slots change and which of them each step uses.

The diagrams choose their levels and a first order from this. So it affects their cost, but never a result.
"""

from __future__ import annotations

import itertools
import random
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from dsmc.backends.codec import Register, decode
from dsmc.backends.slots.generate import SlotCompiler
from dsmc.backends.slots.layout import Channel, PartPath, Slot, get_part
from dsmc.backends.slots.recording import UNDEFINED, Recording, Way, apply_pipeline
from dsmc.base.limits import poll
from dsmc.ir import types as t
from dsmc.search.diagrams.steps import Code, Group, Step, Tag

_MOST_STEPS_OF_RUN = 300
#: How much less often a fault is tried than another step.
_FAULT_WEIGHT = 0.1
#: A channel is cut into at most this many slots for each pair of nodes.
_MOST_SLOTS_OF_LINK = 8


class TakenStep(NamedTuple):
    """A step of a random run, with the values that the slots which it has examined had before it."""

    step: Step
    examined: dict[Slot, Register]


class Sample:
    """What some random runs have shown."""

    def __init__(self) -> None:
        self.runs: list[list[TakenStep]] = []
        #: The slots that the steps of each group have examined, even where they were disabled.
        self.reads: dict[Group, dict[Slot, None]] = defaultdict(dict)
        #: The slots that they have used in any way, where they were taken.
        self.uses: dict[Group, dict[Slot, None]] = defaultdict(dict)
        #: The values that steps have given to each slot.
        self.values: dict[Slot, dict[Register, None]] = defaultdict(dict)
        #: The sets of slots that one step without a fault has changed.
        self.changed_together: dict[tuple[Slot, ...], None] = {}
        #: The number of ways through the code of steps that were tried.
        self.tries = 0


class _Offer(NamedTuple):
    """A step that may be enabled."""

    step: Step
    group: Group


class Sampler:
    """Takes random runs from some initial states."""

    def __init__(
        self,
        compiler: SlotCompiler,
        codes: Sequence[Code],
        starts: Sequence[Mapping[Slot, Register]],
        seed: int,
    ) -> None:
        self._recorder = compiler.recorder
        self._defaults = compiler.layout.defaults
        self._codes = codes
        self._starts = starts
        self._random = random.Random(seed)  # noqa: S311 - runs must be repeatable
        self._state: dict[Slot, Register] = {}

        self._plain_offers: list[_Offer] = []
        #: For each channel, the numbers of the codes that receive from it.
        self._receivers: dict[str, list[int]] = defaultdict(list)
        for number, code in enumerate(codes):
            if code.procedure.channel:
                self._receivers[code.procedure.channel].append(number)
                continue
            for arguments in code.procedure.arguments:
                self._plain_offers.append(_Offer(Step(number, arguments), Group(number, arguments)))

    def get_value(self, slot: Slot) -> Register:
        """See `Source`."""
        return self._state.get(slot, self._defaults[slot[0]])

    def get_constant(self, slot: Slot) -> None:
        """See `Source`. It is not known yet which slots are constant."""

    def take_sample(self, tries: int) -> Sample:
        """Take runs until some number of ways through the code of steps have been tried."""
        sample = Sample()
        while sample.tries < tries:
            self._state = dict(self._random.choice(self._starts))
            sample.tries += 1
            sample.runs.append(self._take_run(sample))
        return sample

    def _list_receipts(self, slot: Slot, bag: Any) -> Iterator[_Offer]:
        for number in self._receivers.get(slot[0], ()):
            for message, arguments in itertools.product(
                bag, self._codes[number].procedure.arguments
            ):
                yield _Offer(Step(number, (message, *arguments)), Group(number, arguments, slot))

    def _take_run(self, sample: Sample) -> list[TakenStep]:
        """Each run gives the actions other weights, so that some runs reach rare situations."""
        weights = [
            self._random.expovariate(1) * (_FAULT_WEIGHT if code.tag == Tag.FAULT else 1) + 1e-6
            for code in self._codes
        ]
        offers = dict.fromkeys(self._plain_offers)
        for slot, value in self._state.items():
            offers |= dict.fromkeys(self._list_receipts(slot, value))
        # A disabled step waits until a slot changes that it has examined.
        waiting: dict[Slot, list[_Offer]] = defaultdict(list)

        run: list[TakenStep] = []
        while offers and len(run) < _MOST_STEPS_OF_RUN:
            poll()
            offer = self._random.choices(list(offers), [weights[one.step.code] for one in offers])[
                0
            ]
            examined, changes = self._try_step(offer, sample)
            if not changes:
                del offers[offer]
                for slot in examined:
                    waiting[slot].append(offer)
                continue

            run.append(TakenStep(offer.step, examined))
            self._state |= changes
            for slot, value in changes.items():
                sample.values[slot][value] = None
                offers |= dict.fromkeys(waiting.pop(slot, ()))
                offers |= dict.fromkeys(self._list_receipts(slot, value))
        return run

    def _try_step(
        self, offer: _Offer, sample: Sample
    ) -> tuple[dict[Slot, Register], dict[Slot, Register]]:
        """Return the slots that a step examines, and what one of its ways changes, if any does."""
        code = self._codes[offer.step.code]
        recording: Recording = self._recorder.run(code.procedure.code, offer.step.arguments, self)
        sample.tries += recording.tries
        examined = {slot: self.get_value(slot) for slot, _ in recording.answers}
        sample.reads[offer.group] |= dict.fromkeys(examined)

        for way in self._random.sample(recording.ways, len(recording.ways)):
            changes = self._list_changes(way)
            if changes and UNDEFINED not in changes.values():
                tested = (slot for slot, _ in way.tests)
                sample.uses[offer.group] |= dict.fromkeys((*tested, *way.known, *way.pending))
                if code.tag != Tag.FAULT:
                    sample.changed_together[tuple(changes)] = None
                return examined, changes
        return examined, {}

    def _list_changes(self, way: Way) -> dict[Slot, Register]:
        values = way.known.copy()
        for slot, changes in way.pending.items():
            values[slot] = apply_pipeline(changes, self.get_value(slot))
        return {slot: value for slot, value in values.items() if value != self.get_value(slot)}


# ---------------------------------------------------------------- cutting channels


def choose_cut(channel: Channel, sample: Sample) -> list[PartPath]:
    """Return the parts of a channel's messages that best separate those which were in flight together.

    A slot with n independent messages has 2^n values, while n slots have two each. But messages that exclude
    each other are cheaper in one slot, since every level adds to the size of a diagram.
    """
    plain = {message: decode(channel.message, message) for message in channel.slots}
    bags: Iterable[Any] = (bag for slot in channel.examples for bag in sample.values.get(slot, ()))
    together = {pair for bag in bags for pair in itertools.combinations(dict.fromkeys(bag), 2)}
    offered = [path for path in _list_parts(channel.message) if path not in channel.node_parts]

    def count_slots(parts: Sequence[PartPath]) -> int:
        return len({tuple(get_part(value, path) for path in parts) for value in plain.values()})

    def list_unseparated(path: PartPath) -> set[tuple[Register, Register]]:
        return {(a, b) for a, b in together if get_part(plain[a], path) == get_part(plain[b], path)}

    cut: list[PartPath] = []
    while together:
        sizes = {path: count_slots([*cut, path]) for path in offered}
        affordable = (path for path in offered if sizes[path] <= _MOST_SLOTS_OF_LINK)
        best = min(
            affordable, key=lambda path: (len(list_unseparated(path)), sizes[path]), default=None
        )
        if best is None or list_unseparated(best) == together:
            break
        together = list_unseparated(best)
        cut.append(best)
    return cut


def _list_parts(message: t.Record) -> Iterator[PartPath]:
    """Yield each field of a message, and the fields or the case of each that is a variant itself."""
    for index, field in enumerate(t.field_types(message, 0), start=1):
        yield (index,)
        if isinstance(field, t.Record | t.Tuple):
            yield from ((index, inner + 1) for inner in range(len(t.field_types(field, 0))))
        elif isinstance(field, t.Option | t.Message):
            yield (index, 0)
