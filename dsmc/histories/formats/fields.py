"""How every kind of recording reads an id or a date.

The clients of one system may be written in several languages, which record the same key as `17` or as `"17"`.
If those were two objects, a stale read of one would pass.
"""

from __future__ import annotations

import re

from dsmc.base.line_errors import BAD_TIME, LineError, quote
from dsmc.base.timestamps import DEFAULT_DATE, parse_nanoseconds
from dsmc.histories.model import Value

_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,999}")


class Ids:
    """Gives each session, key or saga of one file the spelling that it had first."""

    def __init__(self) -> None:
        self._spellings: dict[Value, Value] = {}

    def read(self, id: Value) -> Value:
        """Return the first id that was the same integer, as a number or as a text."""
        if isinstance(id, tuple):
            return tuple(map(self.read, id))
        meaning = int(id) if isinstance(id, str) and _INTEGER.fullmatch(id) else id
        return self._spellings.setdefault(meaning, id)


def parse_date(value: object) -> int:
    """Return a timestamp in nanoseconds. Raises `LineError`."""
    help = 'write a number of seconds, or a date such as "2025-03-04T05:06:07.250Z"'
    try:
        time = parse_nanoseconds(value)
    except LineError as error:
        raise LineError(BAD_TIME, error.message, help) from None
    if _lacks_year(str(value), time / 1e9):
        raise LineError(BAD_TIME, f"the time {quote(value)} has no year", help)
    return time


def _lacks_year(text: str, seconds: float) -> bool:
    """Such times jump back when the day or the year changes, and a late event then looks early."""
    days = (seconds - DEFAULT_DATE.timestamp()) / 86_400
    is_in_default_year = -1 < days < 367  # in any zone
    return is_in_default_year and ":" in text and str(DEFAULT_DATE.year) not in text
