"""The text of AWDIT's tests: `=====` ends a session, `-----` a transaction, `r KEY VALUE` reads.

Initial values are written by transactions of their own: what nobody wrote cannot be read.
"""

from __future__ import annotations

import re

from dsmc.base.limits import polled
from dsmc.base.source import Source
from dsmc.histories.formats.files import list_lines
from dsmc.histories.formats.mistakes import refuse, span_line
from dsmc.histories.formats.numbers import parse_accesses
from dsmc.histories.model import Access, Status, Transaction, Transactions

SEPARATOR = re.compile(r"-{3,}|={3,}")
LINE = re.compile(r"(?P<f>[rw])\s+(?P<key>\S+)\s+(?P<value>\S+)")


def transactions(source: Source) -> Transactions:
    """The history of a text. Raises `Mistakes`."""
    found: list[Transaction] = []
    session, accesses, last = 0, list[Access](), 0
    lines = list(list_lines(source))
    rows = [_split(source, at, line) for at, line in polled(lines) if not SEPARATOR.fullmatch(line)]
    parsed = iter(parse_accesses(rows))
    for at, line in [*lines, (len(source.text), "=====")]:
        if SEPARATOR.fullmatch(line):
            if accesses:
                found.append(
                    _transaction(len(found), session, accesses).at(span_line(source, last))
                )
            accesses = []
            session += "=" in line
        else:
            accesses.append(next(parsed))
            last = at
    return Transactions(tuple(found))


def _transaction(number: int, session: int, accesses: list[Access]) -> Transaction:
    return Transaction(f"T{number + 1}", session, tuple(accesses), Status.OK)


def _split(source: Source, at: int, line: str) -> tuple[str, ...]:
    found = LINE.fullmatch(line)
    if found is None:
        refuse(source, at, "expected a read or a write", "write `r KEY VALUE` or `w KEY VALUE`")
    return found.groups()
