"""One check of the watcher: a process that runs dsmc and reports which files it accesses."""

from __future__ import annotations

import hashlib
import multiprocessing
import os
import runpy
import shutil
import signal
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from multiprocessing.connection import Connection
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import NamedTuple, assert_never

import psutil

from dsmc.backends.c.toolchain.build import end_all
from dsmc.base import accesses
from dsmc.base.lifeline import die_on_close
from dsmc.cli.options import BUG
from dsmc.cli.watch.inputs import Inputs, Version, read_version
from dsmc.cli.watch.outputs import Outputs


class _Input(NamedTuple):
    path: Path
    version: Version | None


class _Output(NamedTuple):
    path: Path
    digest: bytes


_Message = _Input | _Output | accesses.Temporary


class CheckProcess:
    """A running check, which adds to `inputs` and `outputs`. Start it while there is no other thread."""

    def __init__(self, arguments: Sequence[str], inputs: Inputs, outputs: Outputs) -> None:
        self._inputs = inputs
        self._outputs = outputs
        self._temporaries: list[Path] = []
        self.was_cancelled = False
        outputs.begin_check()
        self._messages, sender = multiprocessing.Pipe(duplex=False)
        context = (
            multiprocessing.get_context("fork")
            if hasattr(os, "fork")
            else multiprocessing.get_context("spawn")
        )
        self._process = context.Process(target=_run_check, args=(arguments, sender))
        with sender:
            self._process.start()

    def poll(self) -> int | None:
        """Record the accesses so far. Return the exit code once the check has ended."""
        code = self._process.exitcode
        with suppress(EOFError, OSError):
            while self._messages.poll():
                self._record(self._messages.recv())
        return BUG if code is not None and code < 0 else code

    def _record(self, message: _Message) -> None:
        match message:
            case _Input(path, version):
                self._inputs.add(path, version)
            case _Output(path, digest):
                self._outputs.add(path, digest)
            case accesses.Temporary(path):
                self._temporaries.append(path)
            case _:
                assert_never(message)

    def close(self) -> None:
        """Kill the check if it still runs, and remove the temporary files that it has left.

        An interrupt would not do: the check would go on to explain and write an outdated result.
        """
        if self._process.is_alive():
            self.was_cancelled = True
            _kill_tree(psutil.Process(self._process.pid))
        self._process.join()
        self.poll()
        self._messages.close()
        self._process.close()
        for path in self._temporaries:
            with suppress(OSError):
                if path.is_dir():
                    shutil.rmtree(path)
                else:
                    path.unlink()


def _kill_tree(root: psutil.Process) -> None:
    """Kill a process and its descendants, and wait for them. Compilers have their own sessions."""
    processes = list(_suspend_tree(root))
    for process in reversed(processes):
        with suppress(psutil.Error):
            process.kill()
    for process in processes:
        with suppress(psutil.Error):
            while process.is_running() and process.status() != psutil.STATUS_ZOMBIE:
                time.sleep(0.001)


def _suspend_tree(process: psutil.Process) -> Iterator[psutil.Process]:
    """Suspend and yield each process before listing its children, so that it starts no more."""
    with suppress(psutil.Error):
        process.suspend()
        yield process
        for child in process.children():
            yield from _suspend_tree(child)


def _run_check(arguments: Sequence[str], sender: Connection) -> None:
    """Do what `python -m dsmc` does with these arguments. This runs in the new process."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the watcher answers Ctrl-C
    if watcher := multiprocessing.parent_process():
        _end_with(watcher)
    sending = threading.Lock()

    def send(access: accesses.Access) -> None:
        with sending:
            sender.send(_summarise(access))

    accesses.listen(send)
    sys.argv[1:] = arguments
    try:
        runpy.run_module("dsmc", run_name="__main__")
    finally:
        end_all()  # `multiprocessing` skips the functions of `atexit`


def _end_with(watcher: BaseProcess) -> None:
    """End this process when the watcher ends, even if that one is killed."""

    def wait() -> None:
        watcher.join()
        os._exit(BUG)

    if os.name == "posix":
        die_on_close(watcher.sentinel)
    else:  # the sentinel is no pipe
        threading.Thread(target=wait, daemon=True).start()


def _summarise(access: accesses.Access) -> _Message:
    match access:
        case accesses.Read(path):
            return _Input(path, read_version(path))
        case accesses.Write(path, data):
            return _Output(path, hashlib.sha256(data).digest())
        case _:
            return access
