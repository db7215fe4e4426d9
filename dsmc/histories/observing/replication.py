"""Observers of replicas that apply updates: do they show the same (Shapiro, Preguiça, Baquero and
Zawirski, Conflict-free Replicated Data Types, 2011)?

An update is known by its value; to apply it again changes nothing.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise
from typing import NamedTuple

from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach, list_sentences
from dsmc.histories.observing.observers import BROKEN, Happening, Memory

_Pairs = frozenset[tuple[Value, Value]]


class Replicas(NamedTuple):
    """Which updates each node has applied, and what was shown where just these had been applied."""

    applied: _Pairs = frozenset()
    shown: _Pairs = frozenset()

    def of(self, node: Value) -> frozenset[Value]:
        """What a node has applied."""
        return frozenset(update for by, update in self.applied if by == node)


class StrongConvergence:
    """Replicas that have applied the same updates show the same, in whatever order they came."""

    def __init__(self) -> None:
        self.initial: Memory = Replicas()
        self.why = ""

    def after(self, memory: Memory, what: Happening) -> Memory:
        """See `Observer`. What a crash takes away, the node says (`forget`)."""
        assert isinstance(memory, Replicas)
        node = what.client[0]
        match what.f:
            case "apply":
                return Replicas(memory.applied | {(node, what.value)}, memory.shown)
            case "forget":
                kept = frozenset(pair for pair in memory.applied if pair[0] != node)
                return Replicas(kept, memory.shown)
            case "show":
                now = (memory.of(node), what.value)
                return BROKEN if self._other(memory, what) else _with_shown(memory, now)
            case _:
                return memory

    def broken(self, memory: Memory, what: Happening) -> tuple[str, ...]:
        """See `Observer`."""
        return list_sentences(self.find_breach(memory, what))

    def find_breach(self, memory: Memory, what: Happening) -> Breach | None:
        """Which other value the same updates gave."""
        assert isinstance(memory, Replicas)
        node, others = what.client[0], self._other(memory, what)
        if what.f != "show" or not others:
            return None
        clause = (
            f"{_told((node, what.value))}, but the same updates, {words.value(memory.of(node))},"
            f" gave {words.value(others[0])} before"
        )
        return Breach("divergence", clause, ((None, "show", others[0]), (node, "show", what.value)))

    def unfinished(self, memory: Memory) -> tuple[str, ...]:
        """See `Observer`."""
        return ()

    @staticmethod
    def _other(memory: Replicas, what: Happening) -> list[Value]:
        """What else was shown where the same was applied."""
        here = memory.of(what.client[0])
        return [value for updates, value in memory.shown if updates == here and value != what.value]


def _with_shown(memory: Replicas, now: tuple[Value, Value]) -> Replicas:
    return Replicas(memory.applied, memory.shown | {now})


class Views(NamedTuple):
    """The replicas that have neither shown a value nor crashed, and the last value of the others."""

    silent: frozenset[Value]
    shown: _Pairs = frozenset()
    #: Whether any update was applied; tracked only while a replica is silent.
    updated: bool = False


class Converged:
    """In a quiescent state, all `members` that have not crashed show the same value.

    A silent replica is taken to hold `default` until any replica applies an update. From then on it
    agrees with no value: nothing shows that the update reached it.
    """

    def __init__(self, members: Iterable[Value] = (), default: Value = None) -> None:
        self._default = default
        self.initial: Memory = Views(frozenset(members))
        self.why = ""

    def after(self, memory: Memory, what: Happening) -> Memory:
        """See `Observer`."""
        assert isinstance(memory, Views)
        if what.kind == "rest":
            return BROKEN if self.find_omission(memory) else memory
        node, silent, shown = what.client[0], memory.silent, memory.shown
        if what.kind == "crash" or what.f == "show":
            silent -= {node}
            shown = frozenset(pair for pair in shown if pair[0] != node)
        if what.f == "show":
            shown |= {(node, what.value)}
        return Views(silent, shown, bool(silent) and (memory.updated or what.f == "apply"))

    def broken(self, memory: Memory, what: Happening) -> tuple[str, ...]:
        """See `Observer`. Nothing breaks it before the end."""
        return ()

    def unfinished(self, memory: Memory) -> tuple[str, ...]:
        """See `Observer`."""
        return list_sentences(self.find_omission(memory))

    def find_omission(self, memory: Memory) -> Breach | None:
        """Two replicas that disagree in a quiescent state."""
        assert isinstance(memory, Views)
        shown = sorted(memory.shown, key=repr)
        cited = [(node, "show", value) for node, value in shown]
        if memory.silent and shown and (memory.updated or shown[0][1] != self._default):
            silent = min(memory.silent, key=repr)
            clause = (
                f"in the end {_told(shown[0])}, and {words.value(silent)} has never shown a value"
            )
            return Breach("divergence", clause, (cited[0],), (silent, "shows no value"))
        for n, (one, other) in enumerate(pairwise(shown)):
            if one[1] != other[1]:
                clause = f"in the end {_told(one)}, but {_told(other)}"
                return Breach("divergence", clause, tuple(cited[n : n + 2]))
        return None


def _told(pair: tuple[Value, Value]) -> str:
    node, value = map(words.value, pair)
    return f"{node} shows {value}"
