"""Timestamps as seconds since the epoch. A time without a zone is UTC."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from functools import lru_cache

from dsmc.base.line_errors import BAD_TIME, LineError, as_text, quote

UNITS = {"s": 1.0, "ms": 1e3, "us": 1e6, "ns": 1e9}
#: Hours east of UTC. Names with several common meanings, such as CST, IST and BST, are absent.
ZONES: Mapping[str, float] = {
    name: hours
    for hours, names in {
        -8: "PST",
        -7: "PDT MST",
        -6: "MDT",
        -5: "CDT EST",
        -4: "EDT",
        0: "WET",
        1: "WEST CET",
        2: "CEST EET",
        3: "EEST MSK",
        8: "HKT SGT",
        9: "JST KST",
        10: "AEST",
        11: "AEDT",
    }.items()
    for name in names.split()
}
#: Supplies what a timestamp leaves out. It is in a leap year, so that February 29 exists.
DEFAULT_DATE = datetime(2000, 1, 1, tzinfo=UTC)
#: A larger number counts a smaller unit: as seconds, it would be after the year 5000.
_LATEST = 10**11
_LONGEST = 100
_NUMBER = re.compile(r"-?\d{1,30}(\.\d+)?([eE][-+]?\d{1,2})?")
#: A time such as `20240131_235959`, up to its fraction.
_COMPACT = re.compile(
    r"(20\d\d)([01]\d)([0-3]\d)[-_ ]?([0-2]\d)([0-5]\d)([0-6]\d)(?:\.|(?=\d{3}$)|$)"
)
_BELOW_MICROSECONDS = re.compile(r"(?<=\d\d[.,:]\d{6})\d+")
_CLOCK = re.compile(r"(.*?)[T:_-]?(?<!\d)(\d\d?:\d\d)(?::(\d\d)(?:[.,:](\d+))?)?(?![\d:])(.*)")
#: What Go, Java and JavaScript add around an offset. dateutil would negate it in `GMT+2`, and drop it
#: in `GMT +2`.
_DECORATION = re.compile(r" ?[(\[].*|(?<=[-+]\d{4}) (?!\d{4}$).*|\b(?![AP]M)[A-Z]{1,5} ?(?=[-+]\d)")
#: A zone in brackets that follows no offset, and so is no decoration.
_BRACKETED = re.compile(
    r"^( ?[AP]M)? ?[(\[]([A-Z]{0,3} ?[-+][\d:]+|[A-Z]{2,4}T|(?!UTC|ETC)\w+/.*)\)?$"
)

#: A directive of `strptime` with its modifiers. The group is its letter, or the second sign of `%%`.
_DIRECTIVE = re.compile(r"%[-_0^#:EO]*(.)")
_YEAR_DIRECTIVES = frozenset("YyGCcxDF")
_OFFSET = r"(?P<sign>[-+])(?P<hours>[01]?\d|2[0-3])(?::?(?P<minutes>[0-5]\d))?"
_ZONE_NAME = r"[A-Za-z][A-Za-z_/]*"
#: What `%Z` may stand for, such as `GMT+2`, `CET` or `+03`. The last may touch other letters.
_ZONE_SPELLINGS = (f"{_ZONE_NAME} ?{_OFFSET}", _ZONE_NAME, _OFFSET, "(?i)UTC|GMT")
#: Replaces the zone in both the format and the text.
_PLACEHOLDER = "\0"


def parse_time(value: object, format: str = "", zones: Mapping[str, float] = ZONES) -> float:
    """Parse a timestamp by a unit, by a `strptime` format, or by its shape. Raises `LineError`."""
    text = as_text(value).strip()
    with suppress(ValueError, OverflowError, re.error):  # the last for a format such as `%c %Y`
        if format and format not in UNITS:
            return _parse_by_format(text, format, zones)
        if not format and (compact := _COMPACT.match(text)):
            fraction = text[compact.end() :] or "0"
            text = compact.expand(r"\1-\2-\3 \4:\5:\6.") + fraction
        if _NUMBER.fullmatch(text):
            return _scale(float(text), format)
        with suppress(ValueError):
            return _count_seconds(datetime.fromisoformat(text))
        return _parse_by_shape(text, zones)
    help = 'give its format in the rules file, such as `time_format = "%d/%m/%Y %H:%M:%S"`'
    if format:
        help = f"it does not fit `time_format`, which is {quote(format)}"
    raise LineError(BAD_TIME, f"cannot read the timestamp {quote(value)}", help, value)


def parse_nanoseconds(value: object, format: str = "", zones: Mapping[str, float] = ZONES) -> int:
    """Like `parse_time`, but keep the digits that a float would lose. Raises `LineError`."""
    text = as_text(value).strip()
    if _NUMBER.fullmatch(text):
        if format in UNITS:
            return int(Decimal(text).scaleb(9)) // int(UNITS[format])
        if not format and not _COMPACT.match(text):
            return count_nanoseconds(text)

    nanoseconds = 0
    has_fraction = not format or re.search("[.,]%f", format)
    if has_fraction and (digits := _BELOW_MICROSECONDS.search(text)):
        nanoseconds = int(digits[0][:3].ljust(3, "0"))
        value = text[: digits.start()] + text[digits.end() :]
    return round(parse_time(value, format, zones) * 1e6) * 1000 + nanoseconds


def count_nanoseconds(number: str) -> int:
    """Return a numeric timestamp in nanoseconds, judging its unit by its size."""
    exact = Decimal(number)
    return int(exact.scaleb(9)) // find_divisor(int(exact))


def _scale(number: float, unit: str) -> float:
    return number / (UNITS[unit] if unit else find_divisor(number))


def find_divisor(number: float) -> int:
    """Return how many of the units that a timestamp counts make a second, judging by its size."""
    divisor = 1
    while abs(number) >= _LATEST * divisor:
        divisor *= 1000
    return divisor


def _parse_by_format(text: str, format: str, zones: Mapping[str, float]) -> float:
    """Parse a text by a `strptime` format. Raises `ValueError`, or `LineError` for an unknown zone.

    The result must equal that of `_parse_by_shape` on every machine. So `strptime` is left neither to
    supply the year, for which it takes 1900 or refuses the date, nor to read the name of a zone.
    """
    directives = set(_DIRECTIVE.findall(format))
    if directives.isdisjoint(_YEAR_DIRECTIVES):
        format = f"%Y {format}"
        text = f"{DEFAULT_DATE.year} {text}"
    if re.search("[.,]%f", format):
        text = re.sub(r"(?<=[.,]\d{6})\d+", "", text)  # `%f` stops at microseconds
    if format.endswith("%z"):
        text = re.sub(r"[-+]\d\d$", r"\g<0>00", text)  # `%z` needs the minutes
    leap_seconds = 0
    if "%M:%S" in format:
        text, leap_seconds = re.subn(":59:60", ":59:59", text)

    if "Z" not in directives:
        return _count_seconds(datetime.strptime(text, format)) + leap_seconds  # noqa: DTZ007
    time, zone = _split_off_zone(text, format)
    offset = 0 if time.tzinfo else _find_offset(zone.upper(), zones)
    return _count_seconds(time) + leap_seconds - offset


def _split_off_zone(text: str, format: str) -> tuple[datetime, str]:
    """Return the time in a text, and the part of the text that `%Z` stands for. Raises `ValueError`.

    `strptime` accepts only the names of UTC and of this machine's zone, and ignores their offsets. So each
    part that looks like a zone is taken out in turn, until the rest fits the format.
    """
    if len(text) > _LONGEST:
        raise ValueError(text)
    format = _DIRECTIVE.sub(lambda match: _PLACEHOLDER if match[1] == "Z" else match[0], format)
    for spelling in _ZONE_SPELLINGS:
        candidates = list(re.finditer(spelling, text))
        for zone in reversed(candidates):  # the zone usually comes last
            rest = text[: zone.start()] + _PLACEHOLDER + text[zone.end() :]
            with suppress(ValueError):
                return datetime.strptime(rest, format), zone[0]  # noqa: DTZ007
    raise ValueError(text)


def _find_offset(zone: str, zones: Mapping[str, float]) -> float:
    """Return the seconds by which a zone, given in capitals, is east of UTC. Raises `LineError`."""
    if zone in ("", "UTC", "GMT", "Z"):
        return 0
    if zone in zones:
        return 3600 * zones[zone]
    if offset := re.fullmatch(f"[A-Z]* ?{_OFFSET}", zone):
        seconds = 3600 * int(offset["hours"]) + 60 * int(offset["minutes"] or 0)
        return -seconds if offset["sign"] == "-" else seconds
    key = zone if zone.isalpha() else f'"{zone}"'
    help = f"give its hours east of UTC in the rules file, such as `zones.{key} = -6`"
    raise LineError(BAD_TIME, f"the time zone `{zone}` is unknown or ambiguous", help, zone)


def _parse_by_shape(text: str, zones: Mapping[str, float]) -> float:
    """Parse a text with a time of day in it. Raises `ValueError`, or `LineError` for an unknown zone."""
    if len(text) > _LONGEST:
        raise ValueError(text)
    normalised = " ".join(text.upper().strip("[]").split())
    match = _CLOCK.fullmatch(normalised)
    if match is None:
        raise ValueError(text)
    date, clock, seconds, fraction, rest = match.groups(default="0")
    if int(seconds) > 60:
        raise ValueError(text)

    # Adding the seconds separately admits leap seconds, and lets lines share a parsed minute.
    minute, zone = _parse_minute(date.strip(), clock, rest)
    return minute + float(f"{seconds}.{fraction}") - _find_offset(zone, zones)


@lru_cache(maxsize=64)
def _parse_minute(date: str, clock: str, rest: str) -> tuple[float, str]:
    """Return the time, and the name of a zone whose offset is still to be applied."""
    from dateutil.parser import parse

    date = re.sub(r"^[IWEF]?(\d\d)(\d\d)$", rf"{DEFAULT_DATE.year}-\1-\2", date)  # glog
    if date and not _is_unambiguous(date):
        raise ValueError(date)
    zone = ""

    def find_offset(name: str | None, offset: int | None) -> int:
        nonlocal zone
        if name and offset is None:
            zone = name
        return offset or 0

    rest = _DECORATION.sub("", _BRACKETED.sub(r"\1 \2", rest))
    time = parse(f"{date} {clock}:00 {rest}", default=DEFAULT_DATE, tzinfos=find_offset)
    return _count_seconds(time), zone


def _is_unambiguous(date: str) -> bool:
    """Does a date begin with a full year, or name its month and have only one possible day?"""
    if re.fullmatch(r"([A-Z]+,? )?\d{4}(\D\d\d?\D\d\d?|\d{4})\D*", date):
        return True
    has_name = re.search("[A-Z]{3}", date) is not None
    short_numbers = re.findall(r"(?<!\d)\d\d?(?!\d)", date)
    return has_name and len(short_numbers) == 1


def _count_seconds(time: datetime) -> float:
    return (time if time.tzinfo else time.replace(tzinfo=UTC)).timestamp()
