"""Chooses the tests of `make test`, `make test-slow` and `make test-changed`.

The first two together run every test. The test map (`selection/`) says which tests are quick, and which
a change can affect. A test that it does not know yet counts as affected, and as quick unless it is `slow`.
"""

from pathlib import Path
from subprocess import CalledProcessError

import pytest

from tests.support.common import MODELS, ROOT, SPECS, LazyJob, is_evening
from tests.support.selection import repository
from tests.support.selection.changed import select_tests
from tests.support.selection.source import Source
from tests.support.selection.testmap import read_entries, read_map

_CHANGES = pytest.StashKey()
_SHIPPED = {*SPECS, *MODELS}


def pytest_addoption(parser):
    parser.addoption(
        "--tier",
        choices=("quick", "slow", "all", "changed"),
        help="the tests to run (default: quick, or all with the profile `many`)",
    )
    parser.addoption(
        "--base",
        metavar="COMMIT",
        help="the commit that `--tier changed` compares with (default: see CONTRIBUTING.md)",
    )


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: never runs in `make test`")
    config.addinivalue_line("markers", "smoke: runs in `make test`, however long it takes")
    config.addinivalue_line("markers", "verdicts: `checked` omits warnings and fault analysis")
    if config.getoption("tier") == "changed":
        try:
            config.option.base = config.option.base or repository.choose_base(ROOT)
            config.stash[_CHANGES] = repository.list_changes(ROOT, config.option.base)
        except CalledProcessError as error:
            reason = error.stderr.decode(errors="replace").strip()
            raise pytest.UsageError(f"git cannot list the changes: {reason}") from error


def pytest_collection_modifyitems(config, items):
    dropped = _find_duplicate_models(items)
    match config.getoption("tier") or ("all" if is_evening() else "quick"):
        case "quick":
            dropped |= set(items) - _find_quick(items)
        case "slow":
            dropped |= _find_quick(items)
        case "changed":
            dropped |= _find_unaffected(items, config.stash[_CHANGES])
    config.hook.pytest_deselected(items=[*dropped])
    items[:] = [item for item in items if item not in dropped]
    items.sort(key=_name_swept_spec)


def pytest_sessionstart(session):
    """Name the changed files before the run, since one stray file can select every test."""
    config = session.config
    if _CHANGES in config.stash and not hasattr(config, "workerinput"):
        paths = " ".join(change.path for change in config.stash[_CHANGES])
        config.get_terminal_writer().line(f"Files that differ from {config.option.base}: {paths}")


def _find_quick(items):
    entries = read_entries()

    def is_quick(item):
        if item.get_closest_marker("smoke"):
            return True
        entry = entries.get(item.nodeid)
        return not item.get_closest_marker("slow") and (entry is None or entry.is_quick)

    return set(filter(is_quick, items))


def _find_unaffected(items, changes):
    recorded = read_map()
    selected = select_tests(recorded, Source(repository.read_code(ROOT)), changes)
    unaffected = recorded.tests.keys() - selected
    return {item for item in items if item.nodeid in unaffected}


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
