"""Chooses the tests of `make test`, `make test-slow`, `make test-ci` and `make test-changed`.

The first two together run every test. `selection/` has the recorded times, and says which tests are quick
and which a change can affect. A test without a time counts as affected, and as quick unless it is `slow`.
"""

from pathlib import Path
from subprocess import CalledProcessError

import pytest

from tests.support.common import MODELS, ROOT, SPECS, LazyJob, is_evening
from tests.support.selection import repository, testmap
from tests.support.selection.changed import select_tests
from tests.support.selection.left_out import LeftOut
from tests.support.selection.nearness import take_within_budget
from tests.support.selection.packages import select_by_package
from tests.support.selection.rotation import count_shares, find_share
from tests.support.selection.source import Source
from tests.support.selection.times import read_entries

_CHANGES = pytest.StashKey()
_LEFT_OUT = pytest.StashKey()
_SHIPPED = {*SPECS, *MODELS}


def pytest_addoption(parser):
    parser.addoption(
        "--tier",
        choices=("quick", "slow", "all", "ci", "changed"),
        help="the tests to run (default: quick, or all with the profile `many`)",
    )
    parser.addoption(
        "--base",
        metavar="COMMIT",
        help="the commit that `--tier changed` compares with (default: see CONTRIBUTING.md)",
    )
    parser.addoption(
        "--share",
        type=int,
        metavar="NUMBER",
        help="the share of the tests that `--tier ci` runs (default: it rotates with the commit)",
    )


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: never runs in `make test`")
    config.addinivalue_line("markers", "smoke: runs in `make test`, however long it takes")
    config.addinivalue_line("markers", "required: CI runs it for every commit")
    config.addinivalue_line("markers", "verdicts: `checked` omits warnings and fault analysis")
    config.stash[_LEFT_OUT] = LeftOut(config, ROOT / "out/tests-left-out.txt")
    config.pluginmanager.register(config.stash[_LEFT_OUT])
    try:
        if config.getoption("tier") == "changed":
            config.option.base = config.option.base or repository.choose_base(ROOT)
            config.stash[_CHANGES] = repository.list_changes(ROOT, config.option.base)
        elif config.getoption("tier") == "ci" and config.option.share is None:
            config.option.share = repository.number_commit(ROOT)
    except CalledProcessError as error:
        reason = error.stderr.decode(errors="replace").strip()
        raise pytest.UsageError(f"git cannot read the history: {reason}") from error


def pytest_collection_modifyitems(config, items):
    duplicates = _find_duplicate_models(items)
    chosen = sorted((item for item in items if item not in duplicates), key=_name_swept_spec)
    match config.getoption("tier") or ("all" if is_evening() else "quick"):
        case "quick":
            chosen, _ = _split_quick(chosen)
        case "slow":
            _, chosen = _split_quick(chosen)
        case "ci":
            _, slow = _split_quick(chosen)
            chosen = _choose_share(slow, config.option.share, config.stash[_LEFT_OUT])
        case "changed":
            chosen = _choose_affected(chosen, config.stash[_CHANGES], config.stash[_LEFT_OUT])
    config.hook.pytest_deselected(items=[*set(items).difference(chosen)])
    items[:] = chosen


def pytest_sessionstart(session):
    """Name the changed files before the run, since one stray file can select every test."""
    config = session.config
    if _CHANGES in config.stash and not hasattr(config, "workerinput"):
        paths = " ".join(change.path for change in config.stash[_CHANGES])
        config.get_terminal_writer().line(f"Files that differ from {config.option.base}: {paths}")
        if not testmap.PATH.exists():
            config.get_terminal_writer().line(
                "There is no test map, so tests are chosen by package."
            )


def _split_quick(items):
    """Return the quick tests, and the others."""
    entries = read_entries()

    def is_quick(item):
        if item.get_closest_marker("smoke"):
            return True
        entry = entries.get(item.nodeid)
        return not item.get_closest_marker("slow") and (entry is None or entry.is_quick)

    return list(filter(is_quick, items)), [item for item in items if not is_quick(item)]


def _choose_share(items, number, left_out):
    """Return the required tests, those without a recorded time, and one share of the others."""
    entries = read_entries()
    required, others = {}, {}
    for item in items:
        if entry := entries.get(item.nodeid):
            is_required = item.path.suffix == ".dsm" or item.get_closest_marker("required")
            (required if is_required else others)[item] = entry.seconds
    count = count_shares(sum(required.values()), sum(others.values()))
    share = (number - 1) % count + 1
    # The sweeps over one spec are in one share, because they load and lower it only once.
    omitted = {
        item.nodeid: seconds
        for item, seconds in others.items()
        if find_share(_name_swept_spec(item) or item.nodeid, count) != share
    }
    left_out.record(omitted, f"This run had share {share} of {count}.")
    return [item for item in items if item.nodeid not in omitted]


def _choose_affected(items, changes, left_out):
    """Return the tests that were never recorded, and then those nearest to some changes."""
    if testmap.PATH.exists():
        recorded = testmap.read_map()
        entries = recorded.tests
        ranked = select_tests(recorded, Source(repository.read_code(ROOT)), changes)
    else:
        entries = read_entries()
        ranked = select_by_package(entries, changes)

    by_id = {item.nodeid: item for item in items}
    affected = [test for test in ranked if test in by_id]
    nearest = take_within_budget(entries, affected)
    omitted = {test: entries[test].seconds for test in affected[len(nearest) :]}
    left_out.record(
        omitted, "The change can affect them, but the budget was spent on nearer tests."
    )
    new = [item for item in items if item.nodeid not in entries]
    return new + [by_id[test] for test in nearest]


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
