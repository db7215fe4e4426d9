"""Anomalies that are seen without an order of versions."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.histories import words
from dsmc.histories.isolation.facts import Facts, Problem, Seen
from dsmc.histories.model import Value
from dsmc.histories.verdict import Reason, Violated


def from_problem(problem: Problem) -> Violated:
    """The verdict that one wrong read gives."""
    return Violated(problem.anomaly, (f"{problem.sentence}.",), (), problem.involved)


def lost_update(facts: Facts, *, dirty: bool = True) -> Violated | None:
    """Two transactions read the same version of a key, and both wrote the key (P4).

    With `dirty`, the version may be an aborted or intermediate write.
    """
    first: dict[tuple[Value, int, Value], int] = {}
    for node, seen in _overwritten(facts):
        if not (dirty or seen.place >= 0 or facts.is_version(seen)):
            continue
        other = first.setdefault((seen.key, seen.writer, seen.value), node)
        if other != node:
            return _lost(facts, seen, other, node)
    return None


def _overwritten(facts: Facts) -> Iterator[tuple[int, Seen]]:
    for node, reads in enumerate(facts.reads):
        for seen in reads:
            if seen.key in facts.writes[node]:
                yield node, seen


def _lost(facts: Facts, seen: Seen, one: int, other: int) -> Violated:
    a, b = facts.names[one], facts.names[other]
    what, key = facts.shown(seen.key, seen.value), words.key(seen.key)
    sentence = (
        f"{a} and {b} both read {what} from {key} and wrote to it:"
        " whichever came first, its update was lost."
    )
    reasons = tuple(
        Reason("rw", x, y, f"{x} read {what} from {key}, which {y} overwrote", str(seen.key))
        for x, y in ((a, b), (b, a))
    )
    return Violated("lost update", (sentence,), reasons, (a, b))
