"""Runs the code of `generate` on a state, and records what each way through it reads and writes.

The less a way depends on, the more states share it. So the code has four means of access:

| Access | Effect | The way depends on |
|---|---|---|
| `read` | Returns the value of a slot | That value |
| `view` | Returns a function's result for it, such as whether a queue is empty | That result |
| `write` | Replaces the value | Nothing |
| `change` | Applies a function to it, such as adding a message | Nothing |

A change stays *pending* unless the value is known, and later views of the slot include it.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol, TypeAlias

from dsmc.backends.codec import Register
from dsmc.backends.slots.layout import Slot, SlotLayout
from dsmc.ir.ops import RangeError

#: The result of a view or a change with a range error. No register is equal to it.
UNDEFINED: Any = None


class Function(NamedTuple):
    """A function of a slot's value, with its further arguments."""

    code: Callable[..., Register]
    arguments: tuple[Any, ...] = ()
    may_fail: bool = False


#: Functions that are applied one after another. Without any, the result is the value itself.
Pipeline: TypeAlias = tuple[Function, ...]


def apply_pipeline(pipeline: Pipeline, value: Register) -> Register:
    """Return the result of some functions for a value, or `UNDEFINED` after a range error."""
    try:
        for code, arguments, _ in pipeline:
            value = code(value, *arguments)
    except RangeError:
        value = UNDEFINED
    return value


class MessageTest(NamedTuple):
    """A condition on a message, which cannot fail, and the positions of the fields that it reads."""

    fields: frozenset[int]
    code: Callable[..., Register]
    arguments: tuple[Any, ...]


def _passes(message: Register, tests: Sequence[MessageTest]) -> bool:
    return all(test.code(message, *test.arguments) for test in tests)


def _keep_passing(bag: tuple[Register, ...], *tests: MessageTest) -> Register:
    return tuple(message for message in bag if _passes(message, tests))


def _drop_passing(bag: tuple[Register, ...], *tests: MessageTest) -> Register:
    return tuple(message for message in bag if not _passes(message, tests))


def _ignore(_: Register) -> Register:
    return 0


class Source(Protocol):
    """The state on which code runs."""

    def get_value(self, slot: Slot) -> Register:
        """Return the value of a slot that is no constant."""

    def get_constant(self, slot: Slot) -> Register | None:
        """Return the value of a slot if it is the same in all states, so that no way depends on it."""


class Way(NamedTuple):
    """What one way through the code has done so far."""

    #: The result of each view that it depends on.
    tests: dict[tuple[Slot, Pipeline], Register]
    #: The current value of the slots that it has read or written.
    known: dict[Slot, Register]
    pending: dict[Slot, Pipeline]

    def copy(self) -> Way:
        """Return a way that can go on without changing this one."""
        return Way(self.tests.copy(), self.known.copy(), self.pending.copy())

    def list_writes(self, source: Source) -> Iterator[tuple[Slot, Register]]:
        """Yield the slots that get a known value, unless it is known that they had it before."""
        for slot, value in self.known.items():
            if self.tests.get((slot, ()), source.get_constant(slot)) != value:
                yield slot, value


class Recording(NamedTuple):
    """The result of running some code on one state."""

    #: All that any way has asked, in order. The code does the same in every state with these answers.
    answers: dict[tuple[Slot, Pipeline], Register]
    #: The ways that have reached the end of the code.
    ways: list[Way]
    #: The properties whose assertions have failed on these.
    violated: list[int]
    #: The way that has met a range error, if any. No further ways were tried then.
    failed_way: Way | None
    #: The number of ways that were tried.
    tries: int


class Recorder:
    """The functions through which generated code reaches the state."""

    def __init__(self, layout: SlotLayout) -> None:
        self._channels = layout.channels

    def run(self, code: Callable[..., None], arguments: Sequence[Any], source: Source) -> Recording:
        """Run some code along each of its ways."""
        self._source = source
        self._way = Way({}, {}, {})
        #: For each choice that is open, the way up to it and the number of ways that had finished by then.
        self._choices: list[tuple[Way, int]] = []
        self._answers: dict[tuple[Slot, Pipeline], Register] = {}
        self._finished: list[Way] = []
        self._violated: list[int] = []
        self._tries = 1
        failed_way = None
        try:
            code(*arguments)
            if not self._finished:
                self._test_pending()
        except RangeError:
            failed_way = self._way
        return Recording(self._answers, self._finished, self._violated, failed_way, self._tries)

    # ------------------------------------------------------------ ways

    def begin_alternative(self) -> None:
        """Take one value or branch of a choice."""
        self._choices.append((self._way, len(self._finished)))
        self._way = self._way.copy()
        self._tries += 1

    def end_alternative(self) -> None:
        """Return to the last choice."""
        way, finished_before = self._choices.pop()
        if len(self._finished) == finished_before:
            self._test_pending()
        self._way = way

    def finish(self, violated: Sequence[int] = ()) -> None:
        """Record that the current way has reached the end of the code, with some failed assertions."""
        self._finished.append(self._way)
        self._violated += violated

    def _test_pending(self) -> None:
        """Raise if a pending change fails. On a way that is disabled later, nothing else would apply it."""
        for slot, changes in self._way.pending.items():
            if any(change.may_fail for change in changes):
                self.view(slot, _ignore, ())

    # ------------------------------------------------------------ slots

    def _ask(self, slot: Slot, pipeline: Pipeline) -> Register:
        result = apply_pipeline(pipeline, self._source.get_value(slot))
        self._answers[slot, pipeline] = self._way.tests[slot, pipeline] = result
        return result

    def _get_known(self, slot: Slot) -> Register | None:
        value = self._way.known.get(slot)
        return self._source.get_constant(slot) if value is None else value

    def read(self, slot: Slot) -> Register:
        """Return the value of a slot."""
        value = self._get_known(slot)
        if value is None:
            value = self._ask(slot, ())
            for code, arguments, _ in self._way.pending.pop(slot, ()):
                value = code(value, *arguments)
            self._way.known[slot] = value
        return value

    def view(
        self, slot: Slot, code: Callable[..., Register], arguments: tuple[Any, ...]
    ) -> Register:
        """Return the result of a function for the value of a slot."""
        value = self._get_known(slot)
        if value is not None:
            return code(value, *arguments)
        result = self._ask(slot, (*self._way.pending.get(slot, ()), Function(code, arguments)))
        if result is UNDEFINED:
            raise RangeError("a view of a slot has no value")
        return result

    def write(self, slot: Slot, value: Register) -> None:
        """Replace the value of a slot."""
        if any(change.may_fail for change in self._way.pending.get(slot, ())):
            self.view(slot, _ignore, ())
        self._way.pending.pop(slot, None)
        self._way.known[slot] = value

    def change(
        self, slot: Slot, code: Callable[..., Register], arguments: tuple[Any, ...], may_fail: bool
    ) -> None:
        """Replace the value of a slot by the result of a function for it."""
        value = self._get_known(slot)
        if value is None:
            earlier = self._way.pending.get(slot, ())
            self._way.pending[slot] = (*earlier, Function(code, arguments, may_fail))
        else:
            self._way.known[slot] = code(value, *arguments)

    # ------------------------------------------------------------ channels

    def find_slot(self, channel: str, message: Register) -> Slot:
        """Return the slot of a channel in which a message belongs."""
        return self._channels[channel].find_slot(message)

    def _list_candidates(self, name: str, tests: Sequence[MessageTest]) -> list[Slot]:
        """Return the slots of a channel that may have a message which passes some tests."""
        channel = self._channels[name]
        decisive = [test for test in tests if test.fields <= channel.fixed_fields]
        return [slot for slot, example in channel.examples.items() if _passes(example, decisive)]

    def generate_messages(self, channel: str, tests: tuple[MessageTest, ...]) -> Iterator[Any]:
        """Yield the messages that pass some tests, in no particular order. Slots are examined on demand."""
        slots = self._list_candidates(channel, tests)
        bags: Iterator[Any] = (
            self.view(slot, _keep_passing, tests) if tests else self.read(slot) for slot in slots
        )
        return itertools.chain.from_iterable(bags)

    def select_messages(self, channel: str, tests: tuple[MessageTest, ...]) -> Register:
        """Return the bag of the messages that pass some tests."""
        return tuple(sorted(self.generate_messages(channel, tests)))

    def drop_messages(self, channel: str, tests: tuple[MessageTest, ...]) -> None:
        """Remove the messages that pass some tests."""
        for slot in self._list_candidates(channel, tests):
            self.change(slot, _drop_passing, tests, may_fail=False)

    def replace_messages(self, name: str, messages: Sequence[Register]) -> None:
        """Give a whole channel another value."""
        channel = self._channels[name]
        bags = channel.divide(messages)
        for slot in channel.examples:
            self.write(slot, bags.get(slot, ()))
