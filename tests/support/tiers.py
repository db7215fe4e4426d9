"""Divides the tests between `make test` and `make test-slow`, which together run every one.

A test is quick unless it is marked `slow`, left out of a sample, or listed in `deferred.txt` because it
was measured to take too long. `make durations` renews that list. A `smoke` test is always quick.
"""

import zlib
from collections import defaultdict
from pathlib import Path

import pytest

from tests.support.common import is_evening

DEFERRED = Path(__file__).with_name("deferred.txt")
#: A test that takes more seconds than this is deferred.
QUICK_SECONDS = 0.15


def pytest_addoption(parser):
    parser.addoption(
        "--tier",
        choices=("quick", "slow", "all", "measure"),
        help="the tests to run (default: quick, or all with the profile `many`); "
        "`measure` times the candidates for the quick tier and rewrites deferred.txt",
    )


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: runs in `make test-slow`")
    config.addinivalue_line("markers", "sampled: two thirds of its cases run in `make test-slow`")
    config.addinivalue_line("markers", "smoke: runs in `make test`, however long it takes")
    config.addinivalue_line("markers", "verdicts: `checked` omits warnings and fault analysis")


def pytest_collection_modifyitems(config, items):
    dropped = _find_duplicate_models(items)
    tier = config.getoption("tier") or ("all" if is_evening() else "quick")
    if tier != "all":
        slow = _find_slow(items) | (set() if tier == "measure" else _find_deferred(items))
        slow = {item for item in slow if not item.get_closest_marker("smoke")}
        dropped |= set(items) - slow if tier == "slow" else slow
    config.hook.pytest_deselected(items=[*dropped])
    items[:] = [item for item in items if item not in dropped]


def pytest_terminal_summary(terminalreporter, config):
    if config.getoption("tier") == "measure":
        seconds = defaultdict(float)
        for reports in terminalreporter.stats.values():
            for report in reports:
                if isinstance(report, pytest.TestReport) and "smoke" not in report.keywords:
                    seconds[report.nodeid] += report.duration
        write_deferred(seconds)


def write_deferred(seconds):
    """List the tests that took too long. A function stands for its cases if they all did."""
    cases = defaultdict(list)
    for test in seconds:
        cases[_get_function(test)].append(test)
    lines = []
    for function, tests in cases.items():
        long = [test for test in tests if seconds[test] > QUICK_SECONDS]
        lines += [function] if long == tests else long
    DEFERRED.write_text("".join(f"{line}\n" for line in sorted(lines)), encoding="utf-8")


def _get_function(test):
    return test.partition("[")[0]


def _find_deferred(items):
    listed = set(DEFERRED.read_text(encoding="utf-8").splitlines())
    return {item for item in items if {item.nodeid, _get_function(item.nodeid)} & listed}


def _find_slow(items):
    """Return the slow tests and two thirds of the cases of each sampled test and model file."""
    found = {item for item in items if item.get_closest_marker("slow")}
    cases = defaultdict(list)
    for item in items:
        if item.get_closest_marker("sampled"):
            cases[_get_function(item.nodeid)].append(item)
        elif item.path.suffix == ".dsm":
            cases[item.path.name].append(item)
    for group in cases.values():
        group.sort(key=lambda item: zlib.crc32(item.nodeid.encode()))
        found.update(group[(len(group) + 2) // 3 :])
    return found


def _find_duplicate_models(items):
    """Return the models that `test_counterexamples` checks anyway."""
    models = {
        f"test_counterexamples[{item.path.stem}-{item.name}]": item
        for item in items
        if item.path.suffix == ".dsm"
    }
    return {models[item.name] for item in items if item.name in models}
