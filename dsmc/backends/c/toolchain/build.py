"""The system's C compiler, in the background: one run of it for each text in this process.

Whoever wants the code of a text asks for `ready` code, from an earlier run or from the user's cache,
and else orders it. What is ordered is made whatever becomes of who ordered it, until it is given up or
the process ends: then what is done is kept, and what is not is ended. Nobody waits.

The first run with some flags includes the compiler's self-test. No library is loaded or kept without it.
"""

from __future__ import annotations

import atexit
import ctypes
import functools
import hashlib
import json
import os
import platform
import shlex
import shutil
import signal
import subprocess
import threading
from contextlib import suppress
from pathlib import Path

from dsmc.backends.c import RUNTIME
from dsmc.backends.c.toolchain import objects, probe, selftest
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.base.accesses import Temporary, announce
from dsmc.base.lifeline import kill_on_close
from dsmc.base.limits import Interrupts, poll

#: The parts of the search that are C files.
PARTS = (
    "storage/containers.c",
    "storage/table.c",
    "storage/nodes.c",
    "storage/compression.c",
    "storage/keys.c",
    "storage/fingerprints.c",
    "storage/records.c",
    "search/work_edges.c",
    "search/expand.c",
    "storage/growth.c",
    "search/worker.c",
    "search/tasks.c",
    "search/level.c",
    "search/queries.c",
    "search/search.c",
    "search/depth_first.c",
    "search/trace.c",
    "search/checkpoint.c",
    "storage/spill.c",
    "search/observe.c",
    "liveness/graph.c",
    "liveness/expansion.c",
    "liveness/full_graph.c",
    "liveness/prefix.c",
    "liveness/subgraph.c",
    "liveness/reduced.c",
    "liveness/unfolding.c",
    "liveness/shortest_paths.c",
    "liveness/components.c",
    "liveness/fair_components.c",
    "liveness/patterns.c",
    "liveness/cycle_paths.c",
    "liveness/effects.c",
    "liveness/acyclicity.c",
    "liveness/reachability.c",
    "cluster/partition.c",
    "cluster/routing.c",
    "cluster/receiving.c",
    "cluster/counterexamples.c",
    "storage/boxes.c",
    "storage/tree.c",
    "symbolic/subsumption.c",
    "symbolic/work_graph.c",
    "storage/interned_boxes.c",
)
_PLATFORM = (
    "model/model.h",
    "platform/compiler.h",
    "platform/platform.h",
    "platform/posix.h",
    "platform/windows.h",
)
_VALUES = ("model/bits.h", "model/boxes.h", "model/bags.h", "model/choices.h")
_COMMON = (*_PLATFORM, "thresholds.h", *_VALUES, "search/observe.h")
_HEADERS = (
    *_COMMON,
    "storage/table.h",
    "storage/containers.h",
    "storage/box_layouts.h",
    "search/search.h",
    "liveness/liveness.h",
    "liveness/components.h",
    "liveness/effects.h",
    "cluster/partition.h",
)
#: Those of what takes random runs.
SIMULATION = (
    "simulation/memory.c",
    "simulation/states.c",
    "simulation/hash_set.c",
    "simulation/path.c",
    "simulation/schedulers.c",
    "simulation/simulate.c",
    "simulation/walk.c",
    "search/observe.c",
)
_SIMULATION_HEADERS = (*_COMMON, "storage/containers.h", "simulation/simulate.h")
#: Those of the decision diagrams.
DIAGRAMS = (
    "storage/containers.c",
    "diagrams/nodes.c",
    "diagrams/sets.c",
    "diagrams/relations.c",
    "diagrams/learning.c",
    "diagrams/saturation.c",
    "diagrams/backward.c",
    "diagrams/saved_sets.c",
    "diagrams/annealing.c",
    "diagrams/interface.c",
)
_DIAGRAM_HEADERS = (*_COMMON, "storage/table.h", "storage/containers.h", "diagrams/diagrams.h")
#: The search is compiled once for a machine; models are compiled while somebody waits.
SEARCH_FLAGS = ("-O3", "-march=native", "-std=gnu11", "-pthread")
MODEL_FLAGS = ("-O1", "-march=native", "-std=gnu11", "-fno-strict-aliasing", "-w")


@functools.cache
def search_text() -> str:
    """The search as one C file."""
    return _joined((*_HEADERS, *PARTS))


@functools.cache
def simulation_text() -> str:
    """What takes random runs, as one C file."""
    return _joined((*_SIMULATION_HEADERS, *SIMULATION))


@functools.cache
def diagrams_text() -> str:
    """Return the runtime of the decision diagrams as one C file."""
    return _joined((*_DIAGRAM_HEADERS, *DIAGRAMS))


def _joined(names: tuple[str, ...]) -> str:
    lines: list[str] = []
    for name in names:
        text = (RUNTIME / name).read_text(encoding="utf-8")
        lines += [line for line in text.splitlines() if not line.startswith('#include "')]
    return "\n".join(lines) + "\n"


# ---------------------------------------------------------------- which compiler


@functools.cache
def compiler() -> tuple[str, ...]:
    """The command of the system's C compiler: `CC`, or one of the usual names. Raises `CompileError`
    if there is none.
    """
    if os.name != "posix":  # `platform/windows.h` is written for TinyCC
        raise CompileError("on Windows only TinyCC is used; WSL can use gcc")
    try:
        wanted = shlex.split(os.environ.get("CC", ""))
    except ValueError as error:
        raise CompileError(f"CC is not a valid command: {error}") from error
    for name in wanted[:1] or ("cc", "gcc", "clang"):
        found = shutil.which(name)
        if found:
            return found, *wanted[1:]
    if wanted:
        raise CompileError(f"CC is `{wanted[0]}`, which was not found")
    raise CompileError(f"`cc` was not found; {selftest.suggest_installation()}")


@functools.cache
def _maker() -> str:
    """What makes the objects, and for which machine: with another they are others."""
    command = compiler()
    programs = [selftest.identify_file(Path(word)) for word in _list_programs(command)]
    return "\0".join((*command, *programs, platform.machine(), _processor(), selftest.read_probe()))


def _list_programs(command: tuple[str, ...]) -> list[str]:
    """Return the files that a command may run: `CC` can be `ccache gcc` or `sh wrapper.sh`."""
    return [shutil.which(word) or word for word in command if not word.startswith("-")]


@functools.cache
def _identify() -> selftest.Candidate:
    """Return the system compiler as a candidate for the self-test. Raises `CompileError`."""
    remedy = f"{selftest.suggest_installation()}, or set CC to a compiler that works"
    return selftest.Candidate(f"`{' '.join(compiler())}`", _maker(), search_text(), remedy)


def _processor() -> str:
    """The first of the processors, and what it can do."""
    try:
        first, _, _ = Path("/proc/cpuinfo").read_text().partition("\n\n")
    except OSError:
        return platform.processor()
    telling = ("model name", "flags", "Features", "CPU part")
    return "\n".join(line for line in first.splitlines() if line.startswith(telling))


def key_of(text: str, flags: tuple[str, ...]) -> str:
    """The name of the object of a text. Raises `CompileError` if there is no compiler."""
    key = "\0".join((_maker(), *flags, text))
    return hashlib.sha256(key.encode(errors="surrogatepass")).hexdigest()[:32]


# ---------------------------------------------------------------- a run of it


class Compiling:
    """A run of the system's compiler. Raises `CompileError` if it cannot be begun."""

    def __init__(self, text: str, flags: tuple[str, ...], key: str) -> None:
        self.key = key
        #: The orders that were not given up.
        self.orders = 0
        self._loading = threading.Lock()
        self._library: ctypes.CDLL | None = None
        self._failure = ""
        self._candidate = _identify()
        #: The self-test that this run includes, if the compiler has not passed it yet.
        self._test: probe.Request | None = None
        try:
            self._folder = objects.work_folder()
            announce(Temporary(self._folder))
            self._object = self._folder / "made.so"
            self._process = self._begun(text, flags)
        except OSError as error:
            raise CompileError(str(error)) from error

    def _begun(self, text: str, flags: tuple[str, ...]) -> subprocess.Popen[bytes]:
        source = self._folder / "text.c"
        reader, writer = os.pipe()
        self._lifeline = os.fdopen(writer, "wb")
        try:
            source.write_text(text, encoding="utf-8")
            command = self._choose_command(text, flags, source)
            request = self._folder / "request.json"
            request.write_text(json.dumps(self._test) if self._test else "", encoding="utf-8")
            with request.open("rb") as stdin, (self._folder / "output").open("wb") as output:
                process = subprocess.Popen(  # noqa: S603 - the user's own compiler
                    command, stdin=stdin, stdout=output, stderr=output,
                    pass_fds=(reader,), start_new_session=True,
                    env={**os.environ, "TMPDIR": str(self._folder)},
                )  # fmt: skip
            kill_on_close(reader, -process.pid)
        except (OSError, CompileError):
            self._clean_up()
            raise
        finally:
            os.close(reader)
        return process

    def _choose_command(self, text: str, flags: tuple[str, ...], source: Path) -> list[str]:
        """Run the compiler directly if it has passed, and otherwise from within its self-test."""
        runtime = text if _is_search(text) else ""
        if passed := self._candidate.find_pass(flags, has_runtime=bool(runtime)):
            return probe.build_command(compiler(), flags, source, self._object, passed.is_native)
        self._test = probe.Request(
            selftest.read_probe(), runtime, selftest.SECONDS, compiler(), flags,
            str(source), str(self._object),
        )  # fmt: skip
        return selftest.build_child_command()

    def _clean_up(self) -> None:
        self._lifeline.close()
        shutil.rmtree(self._folder, ignore_errors=True)

    def is_done(self) -> bool:
        """Has the compiler ended?"""
        return self._process.poll() is not None

    def library(self) -> ctypes.CDLL:
        """The library, once it is made. Raises `CompileError`."""
        while not self.is_done():
            poll()
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(0.05)
        with self._loading:
            if self._failure:
                raise CompileError(self._failure)
            if self._library is None:
                try:
                    self._library = self._made()
                except CompileError as error:
                    self._failure = str(error)
                    raise
            return self._library

    def _made(self) -> ctypes.CDLL:
        """Load what was made, and keep it. It is done once: then the files are gone."""
        try:
            self._check_exit()
            self._candidate.refuse_if_failed()  # in another run, meanwhile
            library = ctypes.CDLL(str(self._object))
            objects.keep(self._object, self.key)
        except OSError as error:
            reason = f"its library cannot be loaded: {error}"
            raise CompileError(self._candidate.describe_rejection(reason)) from error
        else:
            return library
        finally:
            self._clean_up()

    def _check_exit(self) -> None:
        """Raise `CompileError` with the reason if the compiler or its self-test failed."""
        code = self._process.returncode
        output = (self._folder / "output").read_text(encoding="utf-8", errors="replace")
        output = output.replace(f"{self._folder}{os.sep}", "")
        if self._test is not None:
            self._candidate.conclude(self._test, output, code)
        elif code != 0:
            reason = output.strip() or selftest.describe_exit(code)
            raise CompileError(self._candidate.describe_rejection(reason))

    def close(self) -> None:
        """Keep what is done; end what is not."""
        with suppress(CompileError):
            if self.is_done():
                self.library()
        with suppress(ProcessLookupError):
            if not self.is_done():
                os.killpg(self._process.pid, signal.SIGKILL)  # and whatever the compiler began
        self._process.wait()
        self._clean_up()


def _is_search(text: str) -> bool:
    return text == search_text()


# ---------------------------------------------------------------- those of this process

_runs: dict[str, Compiling] = {}
#: Guards changes of `_runs` and of the counts of orders.
_ordering = threading.Lock()


def order(text: str, flags: tuple[str, ...]) -> Compiling:
    """The run of the compiler on a text; begun now, if it was not before. Raises `CompileError`."""
    key = key_of(text, flags)
    _identify().refuse_if_failed()
    with Interrupts(), _ordering:  # nobody would end a run that is not among these
        if key not in _runs:
            _runs[key] = Compiling(text, flags, key)
        _runs[key].orders += 1
        return _runs[key]


def prepare() -> bool:
    """Have all that does not depend on a system. False: it could not be kept. Raises `CompileError`."""
    texts = (search_text(), simulation_text(), diagrams_text())
    runs = [order(text, SEARCH_FLAGS) for text in texts if ready(text, SEARCH_FLAGS) is None]
    for run in runs:
        run.library()
    return all(objects.find(key_of(text, SEARCH_FLAGS)) is not None for text in texts)


def ready(text: str, flags: tuple[str, ...]) -> ctypes.CDLL | None:
    """The library of a text, if it need not be made."""
    try:
        key = key_of(text, flags)
        _identify().refuse_if_failed()
        if run := _runs.get(key):
            return run.library() if run.is_done() else None
        path = objects.find(key)
        return ctypes.CDLL(str(path)) if path is not None else None
    except (CompileError, OSError):
        return None


def give_up(run: Compiling) -> None:
    """Withdraw one order. The run ends with the last."""
    with _ordering:
        run.orders -= 1
        if run.orders > 0:
            return
        if not run.is_done():
            _runs.pop(run.key, None)
    run.close()


@atexit.register
def end_all() -> None:
    """Keep what is done; end what is not."""
    while _runs:
        _runs.popitem()[1].close()
