"""Orders the entries that one node has in several files.

A *series* is a file and its rotated predecessors, whose order their times, their names or the arguments
give. Different series, such as the logs of two replicas, are merged by time, which is only as exact as
the clocks.
"""

from __future__ import annotations

import enum
import heapq
import math
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import chain, pairwise
from pathlib import Path

from dsmc.analyses.conformance.reading.model import Entry
from dsmc.analyses.conformance.reading.times import DEFAULT_DATE

#: The date or the number that rotation puts in the name of a file.
DATE = re.compile(r"[._-]20\d\d-?[01]\d-?[0-3]\d(?:[T_.-]?\d)*(?=(?:\.[A-Za-z]+)?$)")
_NUMBER = re.compile(r"\.(\d{1,3})$")
_HOUR, _DAY = 3600, 86400


class Rotation(enum.Enum):
    """An order of a series. The value is the direction of the numbers in the names."""

    GIVEN = 0
    LOGROTATE = -1
    LOG4J = 1


def list_joins(parts: Sequence[Sequence[Entry]]) -> list[tuple[Entry, ...]]:
    """Return a node's entries under each `Rotation`, the likeliest first, given those of each file."""
    if any(entry.time is None for part in parts for entry in part):
        by_name = (_chain_series(parts, one) for one in (Rotation.LOGROTATE, Rotation.LOG4J))
        return [tuple(chain(*chains)) for chains in (parts, *by_name)]
    rotations = Rotation.LOGROTATE, Rotation.LOG4J, Rotation.GIVEN
    return [_merge(_chain_series(parts, one)) for one in rotations]


def _chain_series(parts: Sequence[Sequence[Entry]], rotation: Rotation) -> list[list[Entry]]:
    series: dict[str, list[Sequence[Entry]]] = defaultdict(list)
    for part in parts:
        series[_parse_name(part[0].file)[0]].append(part)
    return [list(chain(*_order_rotated(files, rotation))) for files in series.values()]


def _merge(chains: list[list[Entry]]) -> tuple[Entry, ...]:
    chains.sort(key=lambda entries: (entries[0].time, entries[-1].time))
    return tuple(heapq.merge(*chains, key=lambda entry: entry.time or 0))


def list_orders(entries: Sequence[Entry], skew: float | None) -> Iterator[tuple[Entry, ...]]:
    """Yield every order of a node's entries that its series and the clocks allow, the given one first."""
    names = {file: _parse_name(file)[0] for file in {entry.file for entry in entries}}
    series: dict[str, list[int]] = defaultdict(list)
    for number in reversed(range(len(entries))):
        series[names[entries[number].file]].append(number)

    def list_next() -> list[int]:
        heads = sorted((left[-1] for left in series.values() if left), reverse=True)
        times = [time for number in heads if (time := entries[number].time) is not None]
        latest = min(times) + skew if times and skew is not None else math.inf
        return [n for n in heads if n == heads[-1] or (entries[n].time or -math.inf) <= latest]

    order: list[Entry] = []
    taken: list[int] = []
    choices = [list_next()]
    while choices:
        if len(order) == len(entries):
            yield tuple(order)
        if choices[-1]:
            taken.append(choices[-1].pop())
            order.append(entries[taken[-1]])
            series[names[order[-1].file]].pop()
            choices.append(list_next())
        else:
            choices.pop()
            if taken:
                series[names[order.pop().file]].append(taken.pop())


def _parse_name(file: str) -> tuple[str, list[int], int]:
    """Return the series of a file, the parts of its date, and its number or -1."""
    path = Path(file.removesuffix(".gz"))
    if date := DATE.search(path.name):
        parts = [int(part) for part in re.findall(r"\d+", date[0])]
        return str(path.parent / DATE.sub("", path.name)), parts, -1
    number = _NUMBER.search(path.name)
    return str(path.parent / _NUMBER.sub("", path.name)), [], int(number[1]) if number else -1


def _order_rotated(parts: list[Sequence[Entry]], preferred: Rotation) -> list[Sequence[Entry]]:
    """Use the preferred order unless the times contradict it, or the arguments confirm logrotate's."""

    def sort(rotation: Rotation) -> list[Sequence[Entry]]:
        def rank(part: Sequence[Entry]) -> tuple[bool, list[int], int]:
            _, date, number = _parse_name(part[0].file)
            return not date and number < 0, date, rotation.value * number

        return parts if rotation is Rotation.GIVEN else sorted(parts, key=rank)

    usual = sort(Rotation.LOGROTATE)
    orders = usual if usual == parts else sort(preferred), usual, sort(Rotation.LOG4J)
    fitting = (o for o in orders if all(_may_follow(a[-1].time, b[0].time) for a, b in pairwise(o)))
    return next(fitting, usual)


def _may_follow(before: float | None, after: float | None) -> bool:
    """Time goes back early in the day: when summer time ends, or if it has no date or year."""
    if before is None or after is None or before <= after:
        return True
    has_wrapped = 0 <= after - DEFAULT_DATE.timestamp() < _DAY and before - after > _DAY / 2
    return has_wrapped or (after % _DAY < 4 * _HOUR and before - after <= _HOUR)
