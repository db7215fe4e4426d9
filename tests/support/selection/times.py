"""The recorded CPU time of each test, and whether it is quick. The file is JSON, compressed with xz."""

import json
import lzma
from pathlib import Path
from typing import NamedTuple

PATH = Path(__file__).with_name("times.xz")


class Entry(NamedTuple):
    """What was recorded about one test."""

    seconds: float
    #: `slow` or `smoke` if it has that mark.
    mark: str
    is_quick: bool = False


def parse_entries(text):
    """Return the entries in a JSON text, by pytest's node id."""
    return {test: Entry(*fields) for test, fields in json.loads(text).items()}


def read_entries():
    """Return the stored entries."""
    return parse_entries(lzma.decompress(PATH.read_bytes()))


def write_entries(entries):
    """Replace the stored entries."""
    text = json.dumps(entries, sort_keys=True)
    PATH.write_bytes(lzma.compress(text.encode()))


def update_entries(measured):
    """Store new times for some tests. The quick tests stay the same, since choosing them needs all tests."""
    entries = read_entries()
    for test, entry in measured.items():
        was_quick = test in entries and entries[test].is_quick
        entries[test] = entry._replace(is_quick=was_quick)
    write_entries(entries)
