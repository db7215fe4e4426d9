"""The test map: what each test reached when it was recorded. It is large, so it is not committed.

A set of tests is an integer with one bit for each test. The file is compressed with xz, and has a line
of JSON for the tests, a line for the code, and then the bits of each name.
"""

import json
import lzma
from pathlib import Path
from typing import NamedTuple

from tests.support.selection.times import Entry, parse_entries

PATH = Path(__file__).with_name("map.xz")


class Map(NamedTuple):
    """A recording of the whole test suite."""

    #: By pytest's node id, in the order of the bits.
    tests: dict[str, Entry]
    #: The tests that reach each function (`PATH::NAME`), read each file, or list each folder (`PATH/`).
    reach: dict[str, int]
    #: The checksum that each function had.
    checksums: dict[str, int]
    #: The modules whose import reaches each of the same names.
    imports: dict[str, list[str]]

    def list_tests(self, bits):
        """Return the node ids in a set of tests."""
        digits = f"{bits:b}"[::-1]
        return [test for test, digit in zip(self.tests, digits, strict=False) if digit == "1"]


def read_map():
    """Return the whole map."""
    with lzma.open(PATH) as file:
        tests = parse_entries(file.readline())
        names, checksums, imports = json.loads(file.readline())
        size = len(tests) // 8 + 1
        reach = {name: int.from_bytes(file.read(size), "little") for name in names}
    return Map(tests, reach, checksums, imports)


def write_map(recorded):
    """Replace the stored map."""
    names, size = sorted(recorded.reach), len(recorded.tests) // 8 + 1
    with lzma.open(PATH, "wb", preset=9) as file:
        for line in (recorded.tests, [names, recorded.checksums, recorded.imports]):
            file.write(json.dumps(line).encode() + b"\n")
        for name in names:
            file.write(recorded.reach[name].to_bytes(size, "little"))
