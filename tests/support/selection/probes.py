"""Records which functions and files of the repository a Python process reaches.

During `make test-map`, Python imports this file as `probes` at the start of pytest and of every process
that a test starts. It may import nothing from the repository.

Each outermost function is compiled with one more statement, which looks up its name in the global
mapping `_reached_by_test`. A process appends each new name to a log at once, because it may be killed.
A worker of pytest collects the names in memory instead, with `capture`.
"""

import builtins
import functools
import marshal
import os
import sys
import threading
from collections import defaultdict
from importlib.machinery import SourceFileLoader

#: The variables that name the folder of a recording, and the log of the current worker.
FOLDER, LOG = "TEST_MAP_FOLDER", "TEST_MAP_LOG"
#: Recorded for a test that starts a process without this file.
UNRECORDED = "an unrecorded process"
#: These read every source file, but only to tell one version of dsmc from another.
_VERSION_READERS = ("tool", "hash_package")

_ROOT = os.path.abspath(os.path.join(__file__, *[os.pardir] * 4)) + os.sep
_lru_cache, _get_code = functools.lru_cache, SourceFileLoader.get_code

#: What ran while each module was imported, by the module's path.
imports = {}


class _Logged(dict):
    def __missing__(self, name):
        self[name] = None
        try:
            log = os.open(os.environ[LOG], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
        except (KeyError, OSError):
            return  # no test is running
        try:
            os.write(log, os.fsencode(f"{name}\n"))
        except OSError:
            pass  # a test has limited the size of files
        finally:
            os.close(log)


class capture:  # noqa: N801 - used as a function
    """Collect in memory what a block reaches, and keep it from the enclosing block."""

    def __enter__(self):
        self._outer = builtins._reached_by_test
        builtins._reached_by_test = defaultdict(bool)
        return builtins._reached_by_test

    def __exit__(self, *_):
        if _is_worker():  # a process that was forked in the block keeps its log
            builtins._reached_by_test = self._outer


def _is_worker():
    return not isinstance(builtins._reached_by_test, _Logged)


def _can_capture():
    return _is_worker() and threading.current_thread() is threading.main_thread()


def _start_log():
    builtins._reached_by_test = _Logged()


def _relate(path):
    """Return a path relative to the repository, or None if it is outside or made by a tool."""
    if not isinstance(path, str | os.PathLike):
        return None
    try:
        whole = os.path.abspath(path)
    except OSError:  # the current folder was removed
        return None
    if not whole.startswith(_ROOT) or "__pycache__" in whole:
        return None
    relative = whole.removeprefix(_ROOT)
    return None if relative.startswith((".venv", ".git" + os.sep, "build" + os.sep)) else relative


# ---------------------------------------------------------------- functions


def list_functions(body, prefix=""):
    """Yield the outermost functions and methods among some statements, with their dotted names."""
    import ast

    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from list_functions(node.body, f"{prefix}{node.name}.")
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield prefix + node.name, node


def _compile_with_probes(path, relative):
    import ast

    with open(path, "rb") as file:
        tree = ast.parse(file.read(), path)
    for name, function in list_functions(tree.body):
        probe = ast.parse(f"_reached_by_test[{f'{relative}::{name}'!r}]").body[0]
        for node in ast.walk(probe):
            ast.copy_location(node, function)
        function.body.insert(ast.get_docstring(function) is not None, probe)
    return compile(tree, path, "exec", dont_inherit=True)


def _get_probed_code(loader, name):
    relative = _relate(loader.path)
    if relative is None:
        return _get_code(loader, name)
    stored = os.path.join(_CODE, relative.replace(os.sep, "-"))
    try:
        with open(stored, "rb") as file:
            return marshal.loads(file.read())
    except (OSError, EOFError, ValueError):
        reached, builtins._reached_by_test = builtins._reached_by_test, defaultdict(bool)
        try:
            code = _compile_with_probes(loader.path, relative)
        finally:
            builtins._reached_by_test = reached
        with open(f"{stored}.{os.getpid()}", "wb") as file:
            file.write(marshal.dumps(code))
        os.replace(file.name, stored)
        return code


def _execute_module(loader, module):
    code, relative = loader.get_code(module.__name__), _relate(loader.path)
    if relative is None or not _can_capture():
        exec(code, vars(module))
        return
    with capture() as imports[relative]:
        exec(code, vars(module))


def _cache_with_reach(maxsize=128, typed=False):
    """Replace `lru_cache`: a caller that gets a cached value reaches all that computing it did."""
    if callable(maxsize):
        return _cache_with_reach()(maxsize)

    def decorate(function):
        module = getattr(function, "__module__", None) or ""
        if not module.startswith(("dsmc", "tests", "bench")):
            return _lru_cache(maxsize, typed)(function)

        @_lru_cache(maxsize, typed)
        def compute(*arguments, **keywords):
            if not _can_capture():
                return function(*arguments, **keywords), {}
            outer = builtins._reached_by_test
            with capture() as reached:
                try:
                    value = function(*arguments, **keywords)
                except BaseException:
                    outer.update(reached)
                    raise
            return value, {} if function.__name__ in _VERSION_READERS else reached

        @functools.wraps(function)
        def recall(*arguments, **keywords):
            value, reached = compute(*arguments, **keywords)
            builtins._reached_by_test.update(reached)
            return value

        recall.cache_clear, recall.cache_info = compute.cache_clear, compute.cache_info
        return recall

    return decorate


# ---------------------------------------------------------------- files


def _audit(event, arguments):
    if event == "open":
        _reach_path(arguments[0])
    elif event in ("os.listdir", "os.scandir"):
        if not sys._getframe(1).f_code.co_filename.startswith("<frozen importlib"):
            _reach_path(arguments[0], os.sep)
    elif event == "subprocess.Popen":
        _, command, _, environment = arguments
        for word in map(str, command):
            if os.sep in word:
                _reach_path(word)
        if environment is not None and LOG not in environment:
            builtins._reached_by_test[UNRECORDED]


def _reach_path(path, suffix=""):
    if relative := _relate(path):
        builtins._reached_by_test[relative + suffix]


if __name__ == "probes":
    _CODE = os.path.join(os.environ[FOLDER], "code")
    _start_log()
    os.register_at_fork(after_in_child=_start_log)
    SourceFileLoader.get_code, SourceFileLoader.exec_module = _get_probed_code, _execute_module
    functools.lru_cache = _cache_with_reach
    sys.addaudithook(_audit)
