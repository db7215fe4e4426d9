"""Applies edits to the running process, by swapping the code of the functions that they change.

An edit of the C runtime changes the text that later searches compile.
"""

from __future__ import annotations

import functools
import gc
import importlib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import CodeType, FunctionType
from unittest import mock

from dsmc.backends.c import RUNTIME, headers
from dsmc.backends.c.toolchain import build
from tests.planted.edits import Edit, Skip, StaleFault

_RUNTIME_PREFIX = "backends.c.runtime."
#: The headers in these folders are compiled with generated code.
_MODEL_FOLDERS = ("model/", "symbolic/")


@contextmanager
def plant(edits: Iterable[Edit | Skip]) -> Iterator[None]:
    """Run a block with the edits applied. Raises `StaleFault`."""
    by_module = defaultdict(list)
    runtime = build.search_text()
    simulation = build.simulation_text()
    diagrams = build.diagrams_text()
    edited_headers: dict[str, str] = {}
    read_original = headers.read_file

    def read_edited(name: str) -> str:
        return edited_headers.get(name) or read_original(name)

    for edit in edits:
        if not edit.module.startswith(_RUNTIME_PREFIX):
            by_module[edit.module].append(edit)
            continue
        name = _find_runtime_file(edit.module)
        if name.startswith(_MODEL_FOLDERS) and name.endswith(".h"):
            edited_headers[name] = edit.apply(read_edited(name))
        elif name.startswith("simulation/"):
            simulation = edit.apply(simulation)
        elif name.startswith("diagrams/"):
            diagrams = edit.apply(diagrams)
        else:
            runtime = edit.apply(runtime)
    swaps = [
        swap for module, some in by_module.items() for swap in _list_swaps(module, tuple(some))
    ]
    originals = [(function, function.__code__) for function, _ in swaps]
    try:
        for function, code in swaps:
            function.__code__ = code
        with (
            mock.patch.object(build, "search_text", return_value=runtime),
            mock.patch.object(build, "simulation_text", return_value=simulation),
            mock.patch.object(build, "diagrams_text", return_value=diagrams),
            mock.patch.object(headers, "read_file", read_edited),
        ):
            yield
    finally:
        for function, code in originals:
            function.__code__ = code


def prepare_forks(edits: Iterable[Edit | Skip]) -> None:
    """Find the functions that some edits may change, so that no forked process searches its whole heap."""
    for edit in edits:
        if not edit.module.startswith(_RUNTIME_PREFIX):
            importlib.import_module(f"dsmc.{edit.module}")
    _index_functions()
    gc.freeze()


def edit_source(module: str, edits: Iterable[Edit | Skip]) -> tuple[str, str, str]:
    """Return the path of a module, its text, and the edited text. Raises `StaleFault`."""
    if module.startswith(_RUNTIME_PREFIX):
        path = str(RUNTIME / _find_runtime_file(module))
    else:
        path = str(importlib.import_module(f"dsmc.{module}").__file__)
    source = edited = Path(path).read_text(encoding="utf-8")
    for edit in edits:
        edited = edit.apply(edited)
    return path, source, edited


def _find_runtime_file(module: str) -> str:
    """Return the C file that an edit names, or else the header of that name."""
    stem = module.removeprefix(_RUNTIME_PREFIX).removesuffix(".h").replace(".", "/")
    is_header = module.endswith(".h") or not (RUNTIME / f"{stem}.c").is_file()
    return f"{stem}.h" if is_header else f"{stem}.c"


@functools.cache
def _list_swaps(module: str, edits: tuple[Edit | Skip, ...]) -> list[tuple[FunctionType, CodeType]]:
    path, *texts = edit_source(module, edits)
    before, after = (_index(compile(text, path, "exec")) for text in texts)
    functions = [f for f in _find_functions(path) if f.__code__.co_qualname in after]
    swaps = [(f, after[f.__code__.co_qualname]) for f in functions]
    changed = [(f, code) for f, code in swaps if code != before[code.co_qualname]]
    if not changed:
        raise StaleFault(f"the edits of {path} change no function")
    return changed


def _index(code: CodeType) -> dict[str, CodeType]:
    """The code of the functions and methods in a module or class, by qualified name."""
    found: dict[str, CodeType] = {}
    for inner in code.co_consts:
        if isinstance(inner, CodeType) and "<" not in inner.co_qualname:
            found |= {inner.co_qualname: inner, **_index(inner)}
    return found


def _find_functions(path: str) -> list[FunctionType]:
    if path not in _index_functions():
        _index_functions.cache_clear()  # the module was imported later
    return _index_functions()[path]


@functools.cache
def _index_functions() -> dict[str, list[FunctionType]]:
    """Return all functions by their file. Decorators hide some from their module, but not from `gc`."""
    gc.unfreeze()  # frozen objects are not searched
    by_file = defaultdict(list)
    for candidate in gc.get_objects():
        if type(candidate) is FunctionType:
            by_file[candidate.__code__.co_filename].append(candidate)
    return by_file
