"""The text of PolySI and Plume: `r(KEY,VALUE,SESSION,TRANSACTION)`, `w` for writes.

Transaction -1 was aborted. A 0 that nobody wrote is the initial value; or else a first transaction,
alone in its session, writes the initial values of all keys (IsoVista).
"""

from __future__ import annotations

import re

from dsmc.base.limits import poll
from dsmc.base.source import Source
from dsmc.histories.formats.files import list_lines
from dsmc.histories.formats.mistakes import refuse, span_line
from dsmc.histories.formats.numbers import parse_accesses, parse_column
from dsmc.histories.formats.registers import with_initial, without_initial
from dsmc.histories.model import Access, Status, Transaction, Transactions, Value

LINE = re.compile(r"(?P<f>[rw])\(([^,()]+),([^,()]+),([^,()]+),([^,()]+)\)")
ABORTED = -1

_Name = tuple[Value, Value, int]
"""A session, a transaction, and for aborted ones how many stood before."""


def transactions(source: Source) -> Transactions:
    """The history of a text. Raises `Mistakes`."""
    return without_initial(with_initial(parse(source).transactions, 0))


def parse(source: Source) -> Transactions:
    """Return the transactions as recorded, with no value taken as initial. Raises `Mistakes`."""
    found: dict[_Name, list[Access]] = {}
    ends: dict[_Name, int] = {}
    last: _Name | None = None
    aborted = 0
    lines = {at: _split(source, at, line) for at, line in list_lines(source)}
    rows = list(lines.values())
    sessions, ids = (parse_column([row[field] for row in rows]) for field in (3, 4))
    for at, session, id, access in zip(lines, sessions, ids, parse_accesses(rows), strict=True):
        poll()
        if id == ABORTED and (last is None or last[:2] != (session, ABORTED)):
            aborted += 1
        last = session, id, aborted if id == ABORTED else 0
        found.setdefault(last, []).append(access)
        ends[last] = at
    everything = [
        _transaction(name, accesses).at(span_line(source, ends[name]))
        for name, accesses in found.items()
    ]
    return Transactions(tuple(everything))


def _split(source: Source, at: int, line: str) -> tuple[str, ...]:
    found = LINE.fullmatch(re.sub(r"\s+", "", line))
    if found is None:
        refuse(
            source, at, "expected a read or a write",
            "write `r(KEY,VALUE,SESSION,TRANSACTION)` or `w(KEY,VALUE,SESSION,TRANSACTION)`",
        )  # fmt: skip
    return found.groups()


def _transaction(name: _Name, accesses: list[Access]) -> Transaction:
    session, transaction, aborted = name
    if transaction == ABORTED:
        id = f"aborted {aborted}"
        return Transaction(id, session, tuple(accesses), Status.FAIL)
    return Transaction(f"T{session}.{transaction}", session, tuple(accesses), Status.OK)
