"""Parts of packed values, and the objects that generated code refers to by name."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias

from dsmc.backends.codec import Register, low, mask, width
from dsmc.backends.python import runtime
from dsmc.ir.types import Type
from dsmc.ir.width import WideChoices

if TYPE_CHECKING:
    from dsmc.backends.python.iterations import IterationCounter
    from dsmc.engine.sampling import ValueBudget

#: Returns the values to try for a wide choice, given its name, its type, and the ends of a range.
ValueLister: TypeAlias = Callable[..., Iterable[Register]]
#: Begins to list the steps of one action from a state, or with None the initial states.
Sampler: TypeAlias = Callable[[WideChoices, Any], ValueLister]


class Pool:
    """Objects that generated code refers to by name.

    `observe` returns the function that advances an observer, given its variable and an event's number.
    """

    def __init__(
        self,
        observe: Callable[[str, int], Callable[..., int]] | None = None,
        sample: Sampler | None = None,
        count: IterationCounter | None = None,
    ) -> None:
        self._observe, self.sample = observe, sample
        self.objects: dict[str, object] = {
            name: value for name, value in vars(runtime).items() if not name.startswith("_")
        }
        self.counts_iterations = count is not None
        if count is not None:
            from dsmc.backends.python.iterations import build_counting_runtime

            self.objects |= build_counting_runtime(count)
        #: The number of choices that traced steps have tried, in a list so that their code can change it.
        self.tried = self.objects["tried"] = [0]
        self._names: dict[object, str] = {}
        #: Whether the step whose code is being generated enumerates a wide choice.
        self.is_step_wide = False
        #: Receives the number of values of each choice in such a step, before they are tried.
        self.on_wide_choice: Callable[[int], None] | None = None
        #: While a sample is taken, the values that such steps may still try.
        self.budget: ValueBudget | None = None

    def announce(self, values: Sequence[Register]) -> Sequence[Register]:
        """Count the values of a narrow choice in a wide step, and return them. Generated code calls this."""
        if self.on_wide_choice:
            self.on_wide_choice(len(values))
        if self.budget:
            self.budget.values_left -= len(values)
        return values

    def announce_wide(self, values: Sequence[Register]) -> Iterable[Register]:
        """Count the values of a wide choice, and return those that the budget allows."""
        if self.on_wide_choice:
            self.on_wide_choice(len(values))
        return self.budget.take(values) if self.budget else values

    def name(self, prefix: str, value: object, key: object = None) -> str:
        """The name of an object; objects of one key are the same."""
        key = (prefix, value if key is None else key)
        if key not in self._names:
            self._names[key] = f"{prefix}_{len(self._names)}"
            self.objects[self._names[key]] = value
        return self._names[key]

    def name_observation(self, observer: str, event: int) -> str:
        """Return the name of the function that advances an observer by an event."""
        assert self._observe
        return self.name("observe", self._observe(observer, event), (observer, event))


class Access:
    """A part of a fixed value: in the number `word`, `shift` (and `moves`) bits from the right."""

    def __init__(self, word: str, shift: int, moves: tuple[str, ...], type: Type) -> None:
        self.word = word
        self.shift = shift
        self.moves = moves
        self.type = type

    def inner(self, shift: int, type: Type, *moves: str) -> Access:
        """A part of this part."""
        return Access(self.word, self.shift + shift, self.moves + moves, type)

    @property
    def amount(self) -> str:
        """By how much the word must be shifted."""
        return f"({self.shift}{''.join(self.moves)})" if self.moves else str(self.shift)

    @property
    def shifted(self) -> str:
        """The word with the part rightmost, other bits still on its left."""
        return f"{self.word} >> {self.amount}" if self.moves or self.shift else self.word

    def register(self) -> str:
        """The part's register."""
        if not width(self.type) and self.word.isidentifier() and not self.moves:
            return str(low(self.type))
        text = f"({self.shifted} & {mask(self.type)})"
        return f"({text} + {low(self.type)})" if low(self.type) else text
