"""The child process of a compiler's self-test: it compiles `probe.c` and runs a search on it.

Faulty code may kill this process, so it reports each stage before entering it. The parent's side is
in `selftest.py`. Few modules are imported, because a first check waits for this process.
"""

from __future__ import annotations

import ctypes
import faulthandler
import json
import os
import sys
from collections.abc import Callable, Sequence
from ctypes import CFUNCTYPE, c_double, c_int, c_uint32, c_uint64, c_void_p
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from dsmc.backends.c.toolchain.tinycc import CompileError, InMemory

#: Starts each line of a report, which shares the output with whatever faulty code prints.
MARK = "dsmc self-test: "
#: Some compilers reject this flag, and are used without it.
NATIVE = "-march=native"
#: The events of `runtime/search/search.h`.
_PAUSED = 1
_DECIDED = 2
_NO_MEMORY = 4
#: Looks up the address of a symbol in compiled code.
_Code = Callable[[str], int]


class Status(StrEnum):
    """The state of a self-test."""

    RUNNING = "running"
    PASSED = "passed"
    MISCOUNTED = "miscounted"
    CRASHED = "crashed"
    HUNG = "hung"
    REJECTED = "rejected"  # the compiler reported an error
    UNFINISHED = "unfinished"  # through no known fault of the compiler


class Outcome(NamedTuple):
    """What a self-test found, and whether the compiler accepts `NATIVE`."""

    status: Status
    detail: str = ""
    is_native: bool = True


class Counts(NamedTuple):
    """The result of a search of the probe."""

    states: int
    transitions: int
    violation_level: int


EXPECTED = Counts(states=5971, transitions=5146, violation_level=3)


class Request(NamedTuple):
    """A self-test of TinyCC or, if there is a `command`, of the system compiler.

    The system compiler also builds `library` from `source`, with the flags that it is tested with.
    """

    probe: str
    #: The search runtime, if it is to be tested too. For the system compiler it is also the `source`.
    runtime: str
    #: How long the search, or the compilation of the probe, may take.
    seconds: float
    command: Sequence[str] = ()
    flags: Sequence[str] = ()
    source: str = ""
    library: str = ""


class _Failure(Exception):
    def __init__(self, status: Status, detail: str = "") -> None:
        self.outcome = Outcome(status, detail)


def build_command(
    compiler: Sequence[str], flags: Sequence[str], source: Path, library: Path, is_native: bool
) -> list[str]:
    """Return the command with which the system compiler builds a shared library."""
    accepted = [flag for flag in flags if is_native or flag != NATIVE]
    return [*compiler, *accepted, "-shared", "-fPIC", "-o", str(library), str(source)]


def main() -> None:
    """Run the request on standard input, and report to standard output."""
    _crash_quietly()
    try:
        request = Request(*json.loads(sys.stdin.buffer.read()))
        outcome = _test_system_compiler(request) if request.command else _test_tinycc(request)
    except _Failure as failure:
        outcome = failure.outcome
    except CompileError as error:
        outcome = Outcome(Status.REJECTED, str(error))
    except MemoryError:
        outcome = Outcome(Status.UNFINISHED, "out of memory")
    _report(outcome)
    os._exit(0)


def _report(outcome: Outcome) -> None:
    os.write(1, f"\n{MARK}{json.dumps(outcome)}\n".encode())


def _crash_quietly() -> None:
    """Prevent a core file, or an error dialog on Windows."""
    if sys.platform == "win32":
        no_dialogs = 0x8003
        ctypes.windll.kernel32.SetErrorMode(no_dialogs)
    else:
        import resource

        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def _begin_running(request: Request) -> None:
    """From here on, the death of this process counts against the compiler."""
    try:
        faulthandler.dump_traceback_later(request.seconds, exit=True)  # it needs no GIL
    except RuntimeError as error:  # no room for its thread
        raise MemoryError from error
    _report(Outcome(Status.RUNNING))


# ---------------------------------------------------------------- compiling


def _test_tinycc(request: Request) -> Outcome:
    _begin_running(request)
    probe = InMemory(request.probe)
    runtime = InMemory(request.runtime)
    _run_searches(probe.address, runtime.address)
    return Outcome(Status.PASSED)


def _test_system_compiler(request: Request) -> Outcome:
    """Build the probe and the requested library, and search the probe."""
    source = Path(request.source)
    library = Path(request.library)
    probe_source = source.with_stem("probe")
    probe_library = library.with_stem("probe")
    probe_source.write_text(request.probe, encoding="utf-8")

    def run(source: Path, library: Path, is_native: bool, seconds: float | None) -> None:
        command = build_command(request.command, request.flags, source, library, is_native)
        _run_compiler(command, seconds)

    # Try `NATIVE` twice, because a transient failure must not cost the flag for good.
    for is_native in (True, True, False):
        try:
            run(probe_source, probe_library, is_native, request.seconds)
            break
        except CompileError:
            if not is_native:
                raise
    run(source, library, is_native, None)
    _begin_running(request)
    _run_searches(_load(probe_library), _load(library) if request.runtime else None)
    return Outcome(Status.PASSED, is_native=is_native)


def _run_compiler(command: list[str], seconds: float | None) -> None:
    """Run the compiler. Raises `CompileError` with its output if it fails."""
    import signal
    import subprocess

    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # if ignored, there is no exit status
    try:
        done = subprocess.run(  # noqa: S603 - the user's own compiler
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=seconds,
            check=False,
        )
    except subprocess.TimeoutExpired:
        _report(Outcome(Status.HUNG))
        os.killpg(os.getpid(), signal.SIGKILL)  # this process, and all that the compiler started
        raise
    except OSError as error:
        raise CompileError(str(error)) from error
    if done.returncode < 0:
        raise CompileError(f"killed by signal {-done.returncode}")
    if done.returncode:
        raise CompileError(done.stdout.decode(errors="replace") or f"exit code {done.returncode}")


def _load(path: Path) -> _Code:
    try:
        library = ctypes.CDLL(str(path))
    except OSError as error:
        raise CompileError(f"its library cannot be loaded: {error}") from error

    def find_address(symbol: str) -> int:
        if not hasattr(library, symbol):
            raise CompileError(f"its library lacks {symbol}")
        return ctypes.cast(getattr(library, symbol), c_void_p).value or 0

    return find_address


# ---------------------------------------------------------------- searching


def _run_searches(probe: _Code, runtime: _Code | None) -> None:
    try:
        _compare(_search_alone(probe))
        if runtime is not None:
            _compare(_search_with_runtime(runtime, probe("dsmc_model")))
    except OSError as error:  # on Windows, ctypes catches the crash
        raise _Failure(Status.CRASHED, str(error)) from error


def _compare(counts: Counts) -> None:
    for name, found, expected in zip(Counts._fields, counts, EXPECTED, strict=True):
        if found != expected:
            detail = f"{name.replace('_', ' ')}: {found} instead of {expected}"
            raise _Failure(Status.MISCOUNTED, detail)


def _search_alone(probe: _Code) -> Counts:
    size = c_uint64.from_address(probe("probe_workspace_bytes")).value
    counts = (c_uint64 * len(Counts._fields))()
    search = CFUNCTYPE(None, c_void_p, c_void_p)(probe("probe_search"))
    search(ctypes.create_string_buffer(size), counts)
    return Counts(*counts)


def _search_with_runtime(runtime: _Code, model: int) -> Counts:
    """Search on two threads, after a cancelled search that must jump out of the model's code."""
    open_search = CFUNCTYPE(c_void_p, c_void_p, c_uint32, c_void_p, c_uint64, c_uint32)(
        runtime("dsmc_open")
    )
    close = CFUNCTYPE(None, c_void_p)(runtime("dsmc_close"))
    cancel = CFUNCTYPE(None, c_void_p, c_uint32)(runtime("dsmc_cancel"))
    begin = CFUNCTYPE(c_int, c_void_p)(runtime("dsmc_begin"))
    advance = CFUNCTYPE(c_int, c_void_p, c_double)(runtime("dsmc_run"))
    read_statistics = CFUNCTYPE(None, c_void_p, c_void_p)(runtime("dsmc_read_counts"))
    read_decisions = CFUNCTYPE(None, c_void_p, c_void_p, c_void_p)(runtime("dsmc_read_hits"))

    def search(is_cancelled: bool) -> Counts:
        threads = 2
        both_properties = (c_uint64 * 1)(0b11)
        most_states = 2 * EXPECTED.states
        handle = open_search(model, threads, both_properties, most_states, False)
        if not handle:
            raise MemoryError
        cancel(handle, is_cancelled)
        event = begin(handle)
        while not is_cancelled and event in (_PAUSED, _DECIDED):
            event = advance(handle, 1.0)
        if event == _NO_MEMORY:
            raise MemoryError

        numbers = (c_uint64 * 32)()
        levels = (c_uint32 * 2)()
        kinds = (c_uint32 * 2)()
        read_statistics(handle, numbers)
        read_decisions(handle, levels, kinds)
        close(handle)
        return Counts(states=numbers[0], transitions=numbers[1], violation_level=levels[0])

    if states := search(is_cancelled=True).states:
        raise _Failure(Status.MISCOUNTED, f"a cancelled search stored {states} states")
    return search(is_cancelled=False)
