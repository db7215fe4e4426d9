"""Chooses the tests of `make test`, `make test-ci` and `make test-all`, from their marks alone.

Without `--tier`, pytest runs the tests that the command line names, or else the quick ones.
"""

import re
from collections import defaultdict
from pathlib import Path

import pytest

from tests.support.common import MODELS, SPECS, LazyJob
from tests.support.vocabulary import VocabularyCheck

_SHIPPED = {*SPECS, *MODELS}


def pytest_addoption(parser):
    parser.addoption(
        "--tier",
        choices=("quick", "ci", "all"),
        help="the tests to run (default: all that the command line names, or else the quick ones)",
    )


def pytest_configure(config):
    config.pluginmanager.register(VocabularyCheck())
    config.addinivalue_line("markers", "quick: runs in `make test`")
    config.addinivalue_line("markers", "slow: an exception to the mark `quick` of its file or test")
    config.addinivalue_line(
        "markers", "not_in_ci(*names, but=names): only `make test-all` runs these cases"
    )
    config.addinivalue_line("markers", "verdicts: `checked` omits warnings and fault analysis")


def pytest_ignore_collect(collection_path, config):
    """Spare `make test` the files without quick tests, whose import would take a third of its time."""
    is_test_file = collection_path.match("test_*.py") or collection_path.suffix == ".dsm"
    if not is_test_file or _choose_tier(config) != "quick":
        return None
    has_quick_tests = b"mark.quick" in collection_path.read_bytes()
    return None if has_quick_tests else True


def pytest_collection_modifyitems(config, items):
    duplicates = _find_duplicate_models(items)
    chosen = sorted((item for item in items if item not in duplicates), key=_name_swept_spec)
    match _choose_tier(config):
        case "quick":
            chosen = [item for item in chosen if _is_quick(item)]
        case "ci":
            _require_every_function(chosen)
            chosen = [item for item in chosen if _is_in_ci(item)]
    config.hook.pytest_deselected(items=[*set(items).difference(chosen)])
    items[:] = chosen


def _choose_tier(config):
    """Return the tier that was asked for. A command line that selects tests gets all of those."""
    selectors = ("file_or_dir", "keyword", "markexpr", "lf")
    names_tests = any(config.getoption(option, default=None) for option in selectors)
    return config.option.tier or ("all" if names_tests else "quick")


def _is_quick(item):
    if item.get_closest_marker("slow") or not _is_in_ci(item):
        return False
    return item.get_closest_marker("quick") is not None


def _is_in_ci(item):
    return not any(_leaves_out(mark, item) for mark in item.iter_markers("not_in_ci"))


def _leaves_out(mark, item):
    """Return whether a mark `not_in_ci` applies to a case. Without arguments, it applies to all."""
    if mark.args:
        return _has_name(item, mark.args)
    return not _has_name(item, mark.kwargs.get("but", ()))


def _has_name(item, names):
    """Return whether a case's id contains a name as whole words: `crash` names `fifo-crash`."""
    case_id = item.callspec.id if hasattr(item, "callspec") else ""
    patterns = (rf"(?<!\w){re.escape(name)}(?!\w)" for name in names if name in case_id)
    return any(re.search(pattern, case_id) for pattern in patterns)


def _require_every_function(items):
    """Stop the run if CI would leave out every case of some test function."""
    cases_of = defaultdict(list)
    for item in items:
        function = item.nodeid.partition("[")[0]
        cases_of[function].append(item)

    left_out = [function for function, cases in cases_of.items() if not any(map(_is_in_ci, cases))]
    if left_out:
        raise pytest.UsageError(f"`not_in_ci` leaves no case of {', '.join(left_out)}")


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
