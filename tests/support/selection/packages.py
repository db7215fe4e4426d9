"""Selects the tests of a change by package, for a clone that has no test map.

A change of `dsmc/reduce/dead.py` selects the tests in `tests/reduce/` and the quick tests, which reach
most functions of every package. In the folder, tests with `dead` in their name come first.
"""

from pathlib import PurePosixPath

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


def select_by_package(entries, changes):
    """Return the node ids of the recorded tests that belong to some changes, nearest first."""
    paths = [PurePosixPath(change.path) for change in changes]
    files = tuple(f"{path}::" for path in paths)
    folders = tuple(folder for path in paths for folder in _list_folders(path))
    stems = {path.stem for path in paths}

    cheapest_first = sorted(entries, key=lambda test: (entries[test].seconds, test))
    in_files = [test for test in cheapest_first if test.startswith(files)]
    in_folders = [test for test in cheapest_first if test.startswith(folders)]
    namesakes = [test for test in in_folders if any(stem in test for stem in stems)]
    quick = [test for test in cheapest_first if entries[test].is_quick]
    return list(dict.fromkeys(in_files + quick + namesakes + in_folders))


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
        case ("tests", *_):
            return ["tests/"]  # any test may use a fixture or a stored file
    return ["tests/project/"]
