"""Runs tests with probes, and stores what they reach: `python -m tests.support.selection.record`.

Arguments go to pytest and select tests. The other tests then keep their times, and their part of the
map. Such a recording does not create a map, since it would hide the other tests from every change.
"""

import json
import os
import subprocess
import sys
import sysconfig
import tempfile
import zlib
from collections import defaultdict
from contextlib import contextmanager
from itertools import compress
from pathlib import Path

import pytest

from tests.support.selection import probes, testmap
from tests.support.selection.quick import choose_quick
from tests.support.selection.repository import read_code
from tests.support.selection.source import split_module
from tests.support.selection.testmap import Map, read_map, write_map
from tests.support.selection.times import Entry, update_entries, write_entries

ROOT = Path(__file__).parents[3]

#: The sweeps over the shipped models share their work, so each is slower alone than it was recorded.
_SWEEP = "tests/support/common.py::LazyJob.load"

_LOADER = """\
import os, sys
if os.environ.get({variable!r}) == {folder!r} and "probes" not in sys.modules:
    from importlib.util import module_from_spec, spec_from_file_location
    spec = spec_from_file_location("probes", {path!r})
    sys.modules["probes"] = module_from_spec(spec)
    spec.loader.exec_module(sys.modules["probes"])
"""


@contextmanager
def _install_probes(folder):
    """Make this Python environment load the probes in each process that records into a folder."""
    hook = Path(sysconfig.get_path("purelib"), f"dsmc_test_map_{os.getpid()}.pth")
    loader = _LOADER.format(variable=probes.FOLDER, folder=str(folder), path=probes.__file__)
    hook.write_text(f"import sys; exec({loader!r}, {{}})\n", encoding="utf-8")
    try:
        yield
    finally:
        hook.unlink()


def run_recorded(arguments, folder, root):
    """Run pytest, which writes its recording into a folder, and return its exit code."""
    (folder / "code").mkdir()
    # pytest's own loader, which rewrites assertions, would leave the tests without probes.
    options = ["-p", "tests.support.selection.recorder", "--assert=plain"]
    with _install_probes(folder):
        return subprocess.call(
            [sys.executable, "-m", "pytest", *options, *arguments],
            cwd=root,
            env=os.environ | {probes.FOLDER: str(folder)},
        )


def _read_tests(folder, numbers):
    """Yield each recorded test, its entry, and its names as bits. `numbers` gets their positions."""
    for path in folder.glob("*.tests"):
        positions = []
        for line in map(json.loads, path.read_text(encoding="utf-8").splitlines()):
            positions += [numbers.setdefault(name, len(numbers)) for name in line["new_names"]]
            own = int.from_bytes(zlib.decompress(bytes.fromhex(line["bits"])), "little")
            reached = list(compress(positions, map("1".__eq__, f"{own:b}"[::-1])))
            if not line["is_complete"]:
                reached.append(numbers.setdefault(probes.UNRECORDED, len(numbers)))
            mark = next((mark for mark in ("smoke", "slow") if mark in line["marks"]), "")
            entry = Entry(max(round(line["seconds"], 3), 0.001), mark)
            yield line["test"], entry, _make_bits(reached, len(numbers))


def _make_bits(positions, count):
    digits = bytearray(b"0" * (count + 1))
    for position in positions:
        digits[count - position] = ord("1")
    return int(digits, 2)


def _transpose(rows, width):
    """Return the columns of a matrix of bits, in which each row is an integer."""
    digits = "".join(f"{row:0{width}b}" for row in reversed(rows))
    return [int(digits[start::width] or "0", 2) for start in reversed(range(width))]


def build_map(folder, root, earlier):
    """Return an earlier map, with the tests of a recording added or replaced."""
    numbers = {name: number for number, name in enumerate(earlier.reach)}
    entries = dict(earlier.tests)
    rows = dict(zip(entries, _transpose(list(earlier.reach.values()), len(entries)), strict=True))
    for test, entry, bits in _read_tests(folder, numbers):
        entries[test], rows[test] = entry, bits
    functions = _make_bits((n for name, n in numbers.items() if "::" in name), len(numbers))
    sweep = _make_bits([numbers[_SWEEP]] if _SWEEP in numbers else [], len(numbers))
    gains = {test: 0 if bits & sweep else bits & functions for test, bits in rows.items()}
    quick = choose_quick(entries, gains)
    tests = {test: entries[test]._replace(is_quick=test in quick) for test in sorted(entries)}
    columns = _transpose([rows[test] for test in tests], len(numbers))
    imports = defaultdict(set, {name: set(paths) for name, paths in earlier.imports.items()})
    for path in folder.glob("*.imports"):
        for module, names in json.loads(path.read_text(encoding="utf-8")).items():
            for name in names:
                imports[name].add(module)
    # After a partial recording, the entries of the other tests still describe the earlier code.
    checksums = earlier.checksums or {
        part.key: part.checksum
        for path, text in read_code(root).items()
        for part in split_module(path, text)
        if part.is_function
    }
    reach = {name: bits for name, bits in zip(numbers, columns, strict=True) if bits}
    return Map(tests, reach, checksums, {name: sorted(imports[name]) for name in sorted(imports)})


def _store_all(folder):
    """Replace the map, the times and the choice of quick tests."""
    recorded = build_map(folder, ROOT, Map({}, {}, {}, {}))
    write_map(recorded)
    write_entries(recorded.tests)


def _store_some(folder):
    """Update the times of the recorded tests, and their part of the map if there is one."""
    update_entries({test: entry for test, entry, _ in _read_tests(folder, {})})
    if testmap.PATH.exists():
        write_map(build_map(folder, ROOT, read_map()))


def main():
    """Record the tests that the arguments select, or all."""
    arguments = sys.argv[1:]
    store = _store_some if arguments else _store_all
    with tempfile.TemporaryDirectory() as folder:
        options = ["-n", "auto", "--dist", "worksteal", "--tier", "all"]
        code = run_recorded([*options, *arguments], Path(folder), ROOT)
        if code in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED):
            store(Path(folder))
    return code


if __name__ == "__main__":
    sys.exit(main())
