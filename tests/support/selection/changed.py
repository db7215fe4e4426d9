"""Finds the recorded tests that a change can affect. In doubt it selects more.

* A changed function selects the tests that reached it.
* Other code, such as a constant, a class or an import, selects through the parts that use its name.
* The map knows nothing of calls that were written after the recording. So a function also selects
  through each caller that has changed since, and a new function through all its callers.
* A file selects the tests that read it. A new or removed one also selects those that listed its folder.
* If all this finds no test, the change selects those of its whole file, or else of its folder.
"""

from functools import reduce
from operator import or_
from pathlib import PurePosixPath

from tests.support.selection.nearness import rank_tests
from tests.support.selection.probes import UNRECORDED
from tests.support.selection.repository import is_code
from tests.support.selection.source import split_module

#: These affect tests without being read by them.
_SETTINGS = ("pyproject.toml",)
_LISTING_CALLS = {".glob", ".rglob", ".iterdir", ".listdir", ".scandir", ".walk"}


def select_tests(recorded, source, changes):
    """Return the node ids of the recorded tests that some changes can affect, nearest first."""
    every_test = (1 << len(recorded.tests)) - 1
    try:
        effects = [bits for change in changes for bits in _follow_change(recorded, source, change)]
    except SyntaxError:  # pytest reports it
        effects = [every_test]
    paths = [change.path for change in changes]
    if any(path in _SETTINGS for path in paths):
        effects.append(every_test)
    if any(is_code(path) or path.startswith("dsmc/") for path in paths):
        marks = [entry.mark for entry in recorded.tests.values()]
        smoke = sum(1 << number for number, mark in enumerate(marks) if mark == "smoke")
        effects.append(smoke | recorded.reach.get(UNRECORDED, 0))
    return rank_tests(recorded, effects, paths)


def _follow_change(recorded, source, change):
    """Yield the tests that a changed file affects, and those that each of its changed parts does."""
    path = change.path
    folders = [str(folder) for folder in PurePosixPath(path).parents][:-1]
    names = [path, *folders]  # a program may be given a whole folder
    if change.is_added_or_removed:
        names += [f"{folder}/" for folder in folders[:1]]
    readers = _follow(recorded, source, names, [])
    if not is_code(path):
        yield readers or _select_nearest(recorded, path)
        return
    yield readers
    changed = set(split_module(path, change.old_text)) ^ set(source.list_parts(path))
    # The order of a set differs between workers, and would round their scores differently.
    for part in sorted(changed, key=lambda part: (part.names, part.checksum, part.imported)):
        found = _follow(recorded, source, [], [part])
        # An import that nothing uses has no effect.
        yield found if found or part.imported else _select_nearest(recorded, path)


def _follow(recorded, source, names, parts):
    """Return the tests that depend on some files or parts."""
    bits, seen, waiting = 0, set(), list(parts)

    def reach(name):
        nonlocal bits
        bits |= recorded.reach.get(name, 0)
        for module in recorded.imports.get(name, ()):
            waiting.extend(_list_computed(source, module, name))

    for name in names:
        reach(name)
    while waiting:
        if (part := waiting.pop()) in seen:
            continue
        seen.add(part)
        users = [user for name in part.names for user in source.list_users(part.path, name)]
        if part.is_function:
            reach(part.key)
            is_known = part.key in recorded.checksums
            waiting += [user for user in users if not is_known or _is_rewritten(recorded, user)]
        else:
            waiting += users + _list_members(source, part)
    return bits


def _is_rewritten(recorded, part):
    """Return whether a part may make calls that the recording has not seen."""
    return part.is_function and recorded.checksums.get(part.key) != part.checksum


def _list_computed(source, module, name):
    """Return the parts of a module that may depend on something that its import reached."""
    parts = [part for part in source.list_parts(module) if not part.is_function]
    if name.endswith("/"):
        return [part for part in parts if part.uses & _LISTING_CALLS] or _list_calling(parts)
    return _list_calling(parts)


def _list_calling(parts):
    return [part for part in parts if part.has_call]


def _list_members(source, part):
    """Return the methods of a class, the body of a decorated function, or the file of a side effect."""
    parts = source.list_parts(part.path)
    if not part.names:
        return parts
    return [one for one in parts if one.is_function and one.names[0].split(".")[0] in part.names]


def _select_nearest(recorded, path):
    """Return the tests that reach anything in a file, or else in the nearest folder that any test does."""
    for prefix in (f"{path}::", *(f"{folder}/" for folder in PurePosixPath(path).parents)):
        found = (bits for name, bits in recorded.reach.items() if name.startswith(prefix))
        if bits := reduce(or_, found, 0):
            return bits
    return (1 << len(recorded.tests)) - 1
