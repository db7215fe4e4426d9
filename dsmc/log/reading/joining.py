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
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, pairwise
from pathlib import Path
from typing import NamedTuple

from dsmc.base.timestamps import DEFAULT_DATE
from dsmc.log.reading.model import Entry

#: The date or the number that rotation puts in the name of a file.
DATE = re.compile(r"[._-]20\d\d-?[01]\d-?[0-3]\d(?:[T_.-]?\d)*(?=(?:\.[A-Za-z]+)?$)")
_NUMBER = re.compile(r"\.(\d{1,3})$")
#: In nanoseconds, like the times of lines.
_HOUR = 3600 * 10**9
_DAY = 24 * _HOUR


class _FileName(NamedTuple):
    """The series of a file, and the date or the number that rotation has added to its name."""

    series: str
    date: tuple[int, ...] = ()
    number: int = -1


class Rotation(enum.Enum):
    """An order of a series. The value is the direction of the numbers in the names."""

    GIVEN = 0
    LOGROTATE = -1
    LOG4J = 1


def list_joins(parts: Sequence[Sequence[Entry]]) -> list[tuple[Entry, ...]]:
    """Return a node's entries under each `Rotation`, the likeliest first, given those of each file."""
    if any(entry.time is None for part in parts for entry in part):
        by_name = (
            _chain_series(parts, rotation) for rotation in (Rotation.LOGROTATE, Rotation.LOG4J)
        )
        return [tuple(chain(*chains)) for chains in (parts, *by_name)]
    rotations = Rotation.LOGROTATE, Rotation.LOG4J, Rotation.GIVEN
    return [_merge(_chain_series(parts, rotation)) for rotation in rotations]


def _chain_series(parts: Sequence[Sequence[Entry]], rotation: Rotation) -> list[list[Entry]]:
    """Return the entries of each series, given those of each file."""
    series: dict[str, list[Sequence[Entry]]] = defaultdict(list)
    for part in parts:
        series[_parse_name(part[0].file).series].append(part)
    return [list(chain(*_order_rotated(files, rotation))) for files in series.values()]


def _merge(chains: list[list[Entry]]) -> tuple[Entry, ...]:
    chains.sort(key=lambda entries: (entries[0].time, entries[-1].time))
    return tuple(heapq.merge(*chains, key=lambda entry: entry.time or 0))


def list_orders(entries: Sequence[Entry], skew: float | None) -> Iterator[tuple[Entry, ...]]:
    """Yield every order of a node's entries that its series and the clocks allow, the given one first."""
    series_of = {file: _parse_name(file).series for file in {entry.file for entry in entries}}
    # For each series, a stack with the indices of the entries that are not yet in the order.
    remaining: dict[str, list[int]] = defaultdict(list)
    for index in reversed(range(len(entries))):
        remaining[series_of[entries[index].file]].append(index)

    # Backtrack with an explicit stack, because logs are too long for recursion.
    order: list[int] = []
    untried = [_list_next(entries, remaining.values(), skew)]
    while untried:
        if len(order) == len(entries):
            yield tuple(entries[index] for index in order)
        if untried[-1]:
            index = untried[-1].pop()
            order.append(index)
            remaining[series_of[entries[index].file]].pop()
            untried.append(_list_next(entries, remaining.values(), skew))
        else:
            untried.pop()
            if order:
                index = order.pop()
                remaining[series_of[entries[index].file]].append(index)


def _list_next(
    entries: Sequence[Entry], stacks: Iterable[list[int]], skew: float | None
) -> list[int]:
    """Return the tops of the stacks whose entries the clocks allow next. The given order's is last."""
    heads = sorted((stack[-1] for stack in stacks if stack), reverse=True)
    times = [time for index in heads if (time := entries[index].time) is not None]
    if skew is None or not times:
        return heads
    latest = min(times) + round(skew * 1e9)
    *others, given = heads
    allowed = [index for index in others if (entries[index].time or -math.inf) <= latest]
    return [*allowed, given]


def _parse_name(file: str) -> _FileName:
    path = Path(file.removesuffix(".gz"))
    if date := DATE.search(path.name):
        series = path.parent / DATE.sub("", path.name)
        return _FileName(str(series), date=tuple(map(int, re.findall(r"\d+", date[0]))))
    if number := _NUMBER.search(path.name):
        series = path.parent / _NUMBER.sub("", path.name)
        return _FileName(str(series), number=int(number[1]))
    return _FileName(str(path))


def _order_rotated(parts: list[Sequence[Entry]], preferred: Rotation) -> list[Sequence[Entry]]:
    """Sort the files of a series in the preferred way, unless their times contradict that."""
    usual = _sort_files(parts, Rotation.LOGROTATE)
    if usual == parts:  # the order of the arguments confirms it
        preferred = Rotation.LOGROTATE
    for rotation in (preferred, Rotation.LOGROTATE, Rotation.LOG4J):
        order = _sort_files(parts, rotation)
        if all(_may_follow(older[-1].time, newer[0].time) for older, newer in pairwise(order)):
            return order
    return usual


def _sort_files(parts: list[Sequence[Entry]], rotation: Rotation) -> list[Sequence[Entry]]:
    """Sort files by the dates or numbers in their names. The current file has neither, and is last."""

    def rank(part: Sequence[Entry]) -> tuple[bool, tuple[int, ...], int]:
        name = _parse_name(part[0].file)
        is_current = not name.date and name.number < 0
        return is_current, name.date, rotation.value * name.number

    return parts if rotation is Rotation.GIVEN else sorted(parts, key=rank)


def _may_follow(before: float | None, after: float | None) -> bool:
    """Can a file that begins at the time `after` follow one that ends at `before`?"""
    if before is None or after is None or before <= after:
        return True
    # A time without a date or a year wraps round to the default date.
    has_wrapped = (
        0 <= after - int(DEFAULT_DATE.timestamp()) * 10**9 < _DAY and before - after > _DAY / 2
    )
    is_end_of_summer_time = after % _DAY < 4 * _HOUR and before - after <= _HOUR
    return has_wrapped or is_end_of_summer_time
