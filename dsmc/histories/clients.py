"""The names that a spec gives to the threads which act as clients of a history."""

from __future__ import annotations

from typing import Self


class NamedThread(int):
    """The number of a thread within its node, with the name by which sentences refer to it.

    It sorts like its number, so a checker finds the same anomaly. It does not equal that number,
    because checkers cache their explanations by client.
    """

    name: str

    def __new__(cls, number: int, name: str) -> Self:
        """Give a name to the thread with a number."""
        thread = super().__new__(cls, number)
        thread.name = name
        return thread

    def qualify(self, node: object) -> str:
        """Return its name with that of its node, as in `Store (writer)`."""
        return f"{node} ({self.name})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, NamedThread) and (int(self), self.name) == (int(other), other.name)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash((int(self), self.name))
