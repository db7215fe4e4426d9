"""The pytest plugin of `make test-map`: each worker writes down what its tests reach, and their cost."""

import builtins
import json
import os
import time
import zlib
from collections import defaultdict
from contextlib import contextmanager
from pathlib import Path

import probes
import pytest

_FOLDER = Path(os.environ[probes.FOLDER])
_LOG = _FOLDER / f"{os.getpid()}.log"

#: What was reached by collecting each file, and by setting up each fixture that tests share.
_shared = defaultdict(set)
#: The position of each name among the bits that this worker writes.
_numbers = {}
#: The tests that failed or were skipped, and so did not reach all that they can.
_incomplete = set()


def _measure_cpu():
    """Return the CPU seconds of this process and its children, which depend little on the load."""
    times = os.times()
    return time.process_time() + times.children_user + times.children_system


@contextmanager
def _record(names):
    """Add to a set what a block reaches, here and in other processes."""
    try:
        with probes.capture() as reached:
            yield
    finally:
        with _LOG.open("r+", encoding="utf-8", errors="replace") as log:
            names.update(reached, log.read().splitlines())
            log.truncate(0)


def _pack(names):
    """Return a set of names as compressed bits, since the sets of all tests would take gigabytes."""
    numbers = [_numbers.setdefault(name, len(_numbers)) for name in names]
    bits = bytearray(len(_numbers) // 8 + 1)
    for number in numbers:
        bits[number >> 3] |= 1 << (number & 7)
    return zlib.compress(bits, 1).hex()


def pytest_configure():
    builtins._reached_by_test = defaultdict(bool)
    _LOG.touch()
    os.environ[probes.LOG] = str(_LOG)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    if isinstance(collector, pytest.Directory | pytest.Session):
        return (yield)
    with _record(_shared[collector.nodeid.partition("::")[0]]):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef):
    if fixturedef.scope == "function":
        return (yield)
    # An automatic fixture of the whole session only warms a cache up.
    is_warm_up = fixturedef.scope == "session" and fixturedef._autouse
    with _record(set() if is_warm_up else _shared[fixturedef.argname]):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    names, started, known = set(), _measure_cpu(), len(_numbers)
    with _record(names):
        result = yield
    seconds = _measure_cpu() - started
    for part in (item.nodeid.partition("::")[0], *getattr(item, "fixturenames", ())):
        names.update(_shared.get(part, ()))
    line = {
        "test": item.nodeid,
        "seconds": seconds,
        "marks": [mark.name for mark in item.iter_markers()],
        "is_complete": item.nodeid not in _incomplete,
        "bits": _pack(names),
        "new_names": list(_numbers)[known:],
    }
    with (_FOLDER / f"{os.getpid()}.tests").open("a", encoding="utf-8") as output:
        output.write(json.dumps(line) + "\n")
    return result


def pytest_runtest_logreport(report):
    if not report.passed:
        _incomplete.add(report.nodeid)


def pytest_sessionfinish():
    imports = {path: list(reached) for path, reached in probes.imports.items()}
    (_FOLDER / f"{os.getpid()}.imports").write_text(json.dumps(imports), encoding="utf-8")
