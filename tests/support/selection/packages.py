"""Selects the tests of a change by package.

A change of `dsmc/reduce/dead.py` selects the tests in `tests/reduce/`. Those with `dead` in their name
come first, in case the budget does not cover the whole folder.
"""

from itertools import accumulate
from pathlib import PurePosixPath

#: The recorded CPU seconds that `make test-changed` may spend, besides the quick and the new tests.
BUDGET = 600.0

#: The folders of `tests/` for the code that has no folder of its own name, or has further ones.
_FOLDERS = {
    "dsmc/backends/handles": ("symbolic",),
    "dsmc/backends/symbolic": ("symbolic",),
    "dsmc/frontend": ("frontend", "meaning"),
    "dsmc/released": ("project",),
    "dsmc/reports": ("checker", "cli"),
    "dsmc/search/handles": ("symbolic",),
    "dsmc/search/symbolic": ("symbolic",),
    "bench": ("bench",),
}


def select_by_package(times, changed_files):
    """Return the node ids of the recorded tests that belong to some changed files, nearest first."""
    paths = [PurePosixPath(file) for file in changed_files]
    files = tuple(f"{path}::" for path in paths)
    folders = tuple(folder for path in paths for folder in _list_folders(path))
    stems = {path.stem for path in paths}

    cheapest_first = sorted(times, key=lambda test: (times[test], test))
    in_files = [test for test in cheapest_first if test.startswith(files)]
    in_folders = [test for test in cheapest_first if test.startswith(folders)]
    namesakes = [test for test in in_folders if any(stem in test for stem in stems)]
    return list(dict.fromkeys(in_files + namesakes + in_folders))


def take_within_budget(times, tests):
    """Return the first tests, as many as fit the budget."""
    totals = accumulate(times[test] for test in tests)
    return [test for test, total in zip(tests, totals, strict=True) if total <= BUDGET]


def _list_folders(path):
    """Return the folders whose tests belong to a file."""
    for prefix, names in _FOLDERS.items():
        if path.is_relative_to(prefix):
            return [f"tests/{name}/" for name in names]
    match path.parts:
        case ("dsmc", package, _, *_):
            return [f"tests/{package}/"]
        case ("specs" | "models", *_):
            return ["models/", "tests/project/"]
        case ("tests", *_) if path.name.startswith("test_"):
            return []
        case ("tests", "reference", *_):
            return ["tests/reference/", "tests/meaning/"]
        case ("tests", *_):
            return ["tests/"]  # any test may use a fixture or a stored file
    return ["tests/project/"]
