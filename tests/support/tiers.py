"""Chooses the tests of `make test`, `make test-slow`, `make test-ci` and `make test-changed`.

The first two together run every test. Without `--tier`, pytest runs the tests that the command line
names, or else the quick ones.
"""

import functools
from pathlib import Path
from subprocess import CalledProcessError

import pytest

from bench.planted.faults import FAULTS
from tests.support.common import MODELS, ROOT, SPECS, LazyJob, is_many_profile
from tests.support.selection import repository, rotation
from tests.support.selection.left_out import LeftOut
from tests.support.selection.packages import select_by_package, take_within_budget
from tests.support.selection.times import TimeRecorder, read_times

_CHANGES = pytest.StashKey()
_LEFT_OUT = pytest.StashKey()
_SHIPPED = {*SPECS, *MODELS}
_TESTS_OF_FAULTS = {fault.test for fault in FAULTS.values()}


def pytest_addoption(parser):
    parser.addoption(
        "--tier",
        choices=("quick", "slow", "all", "ci", "changed"),
        help="the tests to run (default: all that the command line names, or else the quick ones)",
    )
    parser.addoption(
        "--base",
        metavar="COMMIT",
        help="the commit that `--tier changed` compares with (default: see tests/README.md)",
    )
    parser.addoption(
        "--share",
        type=int,
        metavar="NUMBER",
        help="the share of the further cases that `--tier ci` runs (default: it rotates with the commit)",
    )
    parser.addoption(
        "--record-times",
        action="store_true",
        help="store the CPU time of each test that passes, for the budgets of the tiers",
    )


def pytest_configure(config):
    config.addinivalue_line("markers", "quick: runs in `make test`")
    config.addinivalue_line("markers", "slow: never runs in `make test`, even in a quick file")
    config.addinivalue_line("markers", "required: CI runs all its cases for every commit")
    config.addinivalue_line("markers", "verdicts: `checked` omits warnings and fault analysis")
    config.stash[_LEFT_OUT] = LeftOut(config, ROOT / "out/tests-left-out.txt")
    config.pluginmanager.register(config.stash[_LEFT_OUT])

    if config.option.record_times:
        runs_everything = config.option.tier == "all" and not _names_tests(config)
        config.pluginmanager.register(TimeRecorder(runs_everything))

    try:
        if config.getoption("tier") == "changed":
            config.option.base = config.option.base or repository.choose_base(ROOT)
            config.stash[_CHANGES] = repository.list_changes(ROOT, config.option.base)
        elif config.getoption("tier") == "ci" and config.option.share is None:
            config.option.share = repository.number_commit(ROOT)
    except CalledProcessError as error:
        reason = error.stderr.decode(errors="replace").strip()
        raise pytest.UsageError(f"git cannot read the history: {reason}") from error


def pytest_ignore_collect(collection_path, config):
    """Spare `make test` the files without quick tests, whose import would take a third of its time."""
    is_test_file = collection_path.match("test_*.py") or collection_path.suffix == ".dsm"
    if is_test_file and _choose_tier(config) == "quick" and not _has_quick_mark(collection_path):
        return True
    return None


def pytest_collection_modifyitems(config, items):
    duplicates = _find_duplicate_models(items)
    chosen = sorted((item for item in items if item not in duplicates), key=_name_swept_spec)
    match _choose_tier(config):
        case "quick":
            chosen = [item for item in chosen if _is_quick(item)]
        case "slow":
            chosen = [item for item in chosen if not _is_quick(item)]
        case "ci":
            chosen = _choose_share(chosen, config.option.share, config.stash[_LEFT_OUT])
            chosen = [item for item in chosen if not _is_quick(item)]
        case "changed":
            chosen = _choose_affected(chosen, config.stash[_CHANGES], config.stash[_LEFT_OUT])
    config.hook.pytest_deselected(items=[*set(items).difference(chosen)])
    items[:] = chosen


def pytest_sessionstart(session):
    """Name the changed files before the run, since one stray file can select every test."""
    config = session.config
    if _CHANGES in config.stash and not hasattr(config, "workerinput"):
        paths = " ".join(config.stash[_CHANGES])
        config.get_terminal_writer().line(f"Files that differ from {config.option.base}: {paths}")


def _choose_tier(config):
    return config.option.tier or ("all" if _names_tests(config) or is_many_profile() else "quick")


def _names_tests(config):
    """Return whether the command line selects tests: by path, name, mark or last result."""
    options = ("file_or_dir", "keyword", "markexpr", "lf")
    return any(config.getoption(option, default=None) for option in options)


@functools.cache
def _has_quick_mark(path):
    """Return whether a file uses the mark `quick`, without importing it."""
    return b"mark.quick" in path.read_bytes()


def _is_quick(item):
    """Return whether `make test` runs a test. In a quick file, single tests may be marked slow."""
    if not _has_quick_mark(item.path):
        return False  # `make test` does not collect it, so the other tiers must run it
    return bool(item.get_closest_marker("quick")) and not item.get_closest_marker("slow")


def _is_required(item):
    """Return whether a case may never wait for its share, as that of a planted fault or of `make test`."""
    if _is_quick(item) or item.get_closest_marker("required"):
        return True
    return item.nodeid in _TESTS_OF_FAULTS or item.nodeid.partition("[")[0] in _TESTS_OF_FAULTS


def _choose_share(items, number, left_out):
    """Return the tests that always run, and one share of the further cases."""
    times = read_times()
    cases = [
        rotation.Case(
            nodeid=item.nodeid,
            seconds=times.get(item.nodeid),
            is_required=_is_required(item),
            group=_name_swept_spec(item) or item.nodeid,
        )
        for item in items
    ]
    further = rotation.list_further_cases(cases)
    count = rotation.count_shares(cases, further)
    share = (number - 1) % count + 1

    omitted = {
        case.nodeid: case.seconds for case in further if rotation.find_share(case, count) != share
    }
    left_out.record(omitted, f"They are further cases. This run had share {share} of {count}.")
    return [item for item in items if item.nodeid not in omitted]


def _choose_affected(items, changed_files, left_out):
    """Return the quick tests, those that were never recorded, and then those nearest to a change."""
    times = read_times()
    chosen = []
    others = {}
    for item in items:
        if _is_quick(item) or item.nodeid not in times:
            chosen.append(item)
        else:
            others[item.nodeid] = item

    affected = [test for test in select_by_package(times, changed_files) if test in others]
    nearest = take_within_budget(times, affected)
    omitted = {test: times[test] for test in affected[len(nearest) :]}
    left_out.record(
        omitted, "The change can affect them, but the budget was spent on nearer tests."
    )
    return chosen + [others[test] for test in nearest]


def _name_swept_spec(item):
    """Return the shipped spec that is the parameter of a test, or an empty string.

    Tests are sorted by it, so that one worker loads and lowers each spec for all the sweeps.
    """
    for value in item.callspec.params.values() if hasattr(item, "callspec") else ():
        path = value.path if isinstance(value, LazyJob) else value
        if isinstance(path, Path) and path in _SHIPPED:
            return path.name
    return ""


def _find_duplicate_models(items):
    """Return the models that `test_counterexamples` checks anyway."""
    models = {
        f"test_counterexamples[{item.path.stem}-{item.name}]": item
        for item in items
        if item.path.suffix == ".dsm"
    }
    return {models[item.name] for item in items if item.name in models}
