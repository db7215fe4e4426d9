"""Lines of Python code that read and change a packed state.

Assignments of constants are saved up: the packed state changes by one mask and one number at the end.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

from dsmc.backends.python.expressions import Expressions
from dsmc.backends.python.layout import BOXES, Layout
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import reads_state

#: What is written after a statement, in the state that it leaves.
Then: TypeAlias = Callable[[], None]
#: Python nests 20 loops in a function. Choices take at most this many, and leave the rest to the spec.
_MOST_CHOICE_LOOPS = 10


class Writer:
    """The state is in the variables that `Expressions` names. `logs`: is there a variable `ev`, with what
    happened so far?
    """

    def __init__(self, expressions: Expressions, layout: Layout, *, logs: bool) -> None:
        self.e = expressions
        self._layout = layout
        self.logs = logs
        self.lines: list[str] = []
        self._indent = 1
        self._count = 0
        self._choice_loops = 0  # those that are open in the current function
        self._clear = 0  # saved up: bits of the packed state to clear …
        self._set = 0  # … and bits to set
        self._owned: set[str] = set()  # Python variables that may be changed

    # ------------------------------------------------------------ lines

    def line(self, text: str) -> None:
        """One line of code."""
        self.lines.append("    " * self._indent + text)

    def inside(self, head: str, body: Then) -> None:
        """A compound statement."""
        self.line(head)
        self._indent += 1
        start = len(self.lines)
        body()
        if len(self.lines) == start:
            self.line("pass")
        self._indent -= 1

    def write_choice(self, head: str, body: Then) -> None:
        """Write the loop over the values of a choice. Its body is all that comes after the choice."""

        def continue_in_function() -> None:
            name = self.name("rest")
            self._define(name, (), body)
            self.line(f"{name}({', '.join(self.state())})")

        self._choice_loops += 1
        self.inside(head, body if self._choice_loops < _MOST_CHOICE_LOOPS else continue_in_function)
        self._choice_loops -= 1

    def name(self, prefix: str) -> str:
        """A fresh name."""
        self._count += 1
        return f"{prefix}{self._count}"

    # ------------------------------------------------------------ the state

    def state(self) -> tuple[str, ...]:
        """The arguments that pass the state to a local function; what is saved up is written first."""
        self.flush()
        return (self.e.word, *["ev"] * self.logs, *self._list_boxes())

    def result(self) -> tuple[str, ...]:
        """The state as expressions: the packed part, then the others."""
        return (self._changed(), *self._list_boxes())

    def _list_boxes(self) -> list[str]:
        """Return the tuples as the items of a display or a call, with slices for the unchanged ones."""
        if not self._layout.has_box_list:
            return [place for place in self.e.places.values() if isinstance(place, str)]
        changed = self.e.places.items() - self._layout.places().items()
        items, start = [], 0
        for number, box in sorted((self._layout.box_numbers[name], box) for name, box in changed):
            items += [f"*{BOXES}[{start}:{number}]"] * (start < number) + [str(box)]
            start = number + 1
        return [*items, f"*{BOXES}[{start}:]" if start else f"*{BOXES}"]

    def flush(self) -> None:
        """Write the saved up assignments."""
        if self._clear or self._set:
            text = self._changed()
            self._clear = self._set = 0
            self._write_word(text)

    def _changed(self) -> str:
        text = f"{self.e.word} & {~self._clear}" if self._clear & ~self._set else self.e.word
        return f"{text} | {self._set}" if self._set else text

    def _write_word(self, text: str) -> None:
        if self.e.word not in self._owned:
            self.e.word = self.name("p")
            self._owned.add(self.e.word)
        self.line(f"{self.e.word} = {text}")

    def _write_box(self, variable: str, text: str) -> None:
        box = self.e.places[variable]
        if box not in self._owned:
            box = self.e.places[variable] = self.name("b")
            self._owned.add(box)
        self.line(f"{box} = {text}")

    def _settle(self, statement: s.Statement) -> None:
        """Before code that may or may not run: what it changes must have a name to be changed."""
        self.flush()
        for name in sorted(s.assigned((statement,))):
            place = self.e.places[name]
            if isinstance(place, str):
                if place not in self._owned:
                    self._write_box(name, place)
            elif self.e.word not in self._owned:
                self._write_word(self.e.word)

    def _define(self, name: str, parameters: tuple[str, ...], body: Then) -> None:
        """Write a local function that takes these parameters and then the state, which it may change.

        Nothing may be saved up. The function polls, because its calls can multiply.
        """

        def write() -> None:
            if self._layout.has_box_list:
                self.e.places = self._layout.places()
            state = self.state()
            self._owned = set(state)
            self.line(f"def {name}({', '.join((*parameters, *state))}):")
            self._indent += 1
            self.line("if due: poll()")
            outer_loops, self._choice_loops = self._choice_loops, 0
            body()
            self._choice_loops = outer_loops
            self._indent -= 1

        self.apart(write)

    def _reading(self, *parts: x.Expr) -> None:
        """Before the state is read, what is saved up must be written."""
        if (self._clear or self._set) and any(map(reads_state, parts)):
            self.flush()

    def apart(self, body: Then) -> None:
        """Write code that starts from the state as it is, and leaves it so."""
        kept = (self.e.word, dict(self.e.places), self._clear, self._set, self._owned)
        self._owned = set()
        body()
        self.e.word, self.e.places, self._clear, self._set, self._owned = kept
