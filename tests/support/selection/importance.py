"""Says which tests are quick, and which others CI runs for every commit."""

import functools

from bench.planted.faults import FAULTS

#: A test of fewer recorded CPU seconds is not worth leaving out.
CHEAP_SECONDS = 0.08

_TESTS_OF_FAULTS = {fault.test for fault in FAULTS.values()}


@functools.cache
def has_quick_mark(path):
    """Return whether a file uses the mark `quick`, without importing it."""
    return b"mark.quick" in path.read_bytes()


def is_quick(item):
    """Return whether `make test` runs a test. In a quick file, single tests may be marked slow."""
    if not has_quick_mark(item.path):
        return False  # `make test` does not collect it, so the other tiers must run it
    return bool(item.get_closest_marker("quick")) and not item.get_closest_marker("slow")


def is_always_run(item, times):
    """Return whether a test is too important, too new or too cheap for CI to leave it out."""
    is_model = item.path.suffix == ".dsm"
    if is_model or item.get_closest_marker("required"):
        return True
    if _catches_planted_fault(item.nodeid):
        return True
    return item.nodeid not in times or times[item.nodeid] < CHEAP_SECONDS


def _catches_planted_fault(test):
    """Return whether a fault names a test, with its parameters or without them."""
    function = test.partition("[")[0]
    return test in _TESTS_OF_FAULTS or function in _TESTS_OF_FAULTS
