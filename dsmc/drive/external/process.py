"""Runs the program under test, and exchanges lines with it without ever blocking.

Threads do the reading and writing, because Windows cannot wait for a pipe with a timeout.
"""

from __future__ import annotations

import errno
import os
import queue
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import IO

import psutil

from dsmc.base.lifeline import kill_on_close
from dsmc.base.limits import poll
from dsmc.drive.adapter import AdapterError

MOST_ANSWER_BYTES = 4 << 20
#: How much of the end of standard error is kept.
_TAIL_BYTES = 16 << 10
_TAIL_LINES = 20
#: Waits are counted in ticks of these seconds, so that a suspended job does not time out.
_TICK = 0.05
#: Seconds for the output of a program that has ended, and for a program to end before it is killed.
_GRACE = 0.5
#: Seconds that the program has to end by itself after the last run, or once its output has ended.
_EXIT_SECONDS = 2.0
_BATCH_SYNTAX = frozenset('"%!^&|<>\r\n')


class ProgramError(AdapterError):
    """The program broke the protocol. `code` is that of the diagnostic, and `output` the line at fault."""

    def __init__(self, code: str, problem: str, help: str = "", output: bytes = b"") -> None:
        super().__init__(problem)
        self.code = code
        self.help = help
        self.output = output


class Process:
    """A running program. `close` ends it, and the processes that it has started."""

    def __init__(self, command: Sequence[str]) -> None:
        self._command = command
        #: None closes the program's input.
        self._requests: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        #: One line for each request, which is empty at the end of the output.
        self._answers: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        self._tail = b""
        self._descendants: set[psutil.Process] = set()
        self._cleanup = ExitStack()

    def open(self) -> None:
        """Start the program. Raises `ProgramError`."""
        with ExitStack() as stack:
            try:
                self._child = self._start(stack)
            except (OSError, ValueError) as error:
                reason = getattr(error, "strerror", None) or error
                help = "give the program and its arguments as separate words; no shell is used"
                problem = f"cannot start `{self._command[0]}`: {reason}"
                raise ProgramError("D791", problem, help) from None
            self._threads: list[threading.Thread] = []
            stack.callback(self._kill)
            for work in (self._exchange_lines, self._read_errors):
                thread = threading.Thread(target=work, name="program under test", daemon=True)
                thread.start()
                self._threads.append(thread)
            self._cleanup = stack.pop_all()

    def close(self) -> None:
        """End the program, if it is running."""
        self._cleanup.close()

    def exchange(self, request: bytes, seconds: float) -> bytes:
        """Send a line, and return the next line of the output. Raises `ProgramError`."""
        self._requests.put(request)
        line = self._await_line(seconds)
        if line is None and self._child.poll() is None:
            help = "end each answer with a newline, and flush standard output"
            raise ProgramError("D793", f"the program did not answer within {seconds:g} s", help)
        if line and len(line) > MOST_ANSWER_BYTES:
            problem = f"the answer is longer than {MOST_ANSWER_BYTES >> 20} MiB"
            raise ProgramError("D794", problem, output=line)
        if not line or not line.endswith(b"\n"):
            raise ProgramError("D792", self._describe_end(), output=line or b"")
        return line

    def finish(self) -> None:
        """Close the program's input, and let it end. Raises `ProgramError` if it does so badly."""
        self.note_descendants()
        self._requests.put(None)
        line = self._await_line(_EXIT_SECONDS)
        if line and line.strip():
            help = "write logs to standard error"
            raise ProgramError("D794", "the program printed a line that is no answer", help, line)
        exit_code = self._await_exit(_GRACE if line is None else _EXIT_SECONDS)
        if exit_code not in (None, 0):
            raise ProgramError("D792", self._describe_end())

    def note_descendants(self) -> None:
        """Remember the processes that the program has started, since they may outlive their parent."""
        if self._child.poll() is None:
            with suppress(psutil.Error):
                self._descendants.update(psutil.Process(self._child.pid).children(recursive=True))

    def list_error_lines(self) -> list[str]:
        """Return the last lines of standard error. They are complete after `close`."""
        text = self._tail.decode(errors="backslashreplace").replace("\r\n", "\n").rstrip()
        return text.split("\n")[-_TAIL_LINES:] if text else []

    def _start(self, stack: ExitStack) -> subprocess.Popen[bytes]:
        """Start the program in a process group of its own, which Ctrl-C does not reach."""
        command = self._command
        pipe = subprocess.PIPE
        if sys.platform == "win32":
            flags = subprocess.CREATE_NEW_PROCESS_GROUP
            start = partial(
                subprocess.Popen, stdin=pipe, stdout=pipe, stderr=pipe, creationflags=flags
            )
            return start_on_windows(start, command)

        # Only this process can write to the pipe, so the pipe closes when this process ends.
        reader, writer = os.pipe()
        stack.callback(os.close, writer)
        try:
            child = subprocess.Popen(  # noqa: S603 - the user's own command
                command,
                stdin=pipe,
                stdout=pipe,
                stderr=pipe,
                pass_fds=(reader,),
                start_new_session=True,
            )
            kill_on_close(reader, -child.pid)  # even if this process is killed
            _start_guard(stack, reader, child.pid)
        finally:
            os.close(reader)
        return child

    def _exchange_lines(self) -> None:
        """In a thread: write each request and read its answer. At the end, read one more line."""
        requests = _require(self._child.stdin)
        answers = _require(self._child.stdout)
        with answers:
            with suppress(OSError), requests:
                while (request := self._requests.get()) is not None:
                    requests.write(request)
                    requests.flush()
                    self._answers.put(answers.readline(MOST_ANSWER_BYTES + 1))
            self._answers.put(answers.readline(MOST_ANSWER_BYTES + 1))

    def _read_errors(self) -> None:
        with _require(self._child.stderr) as errors:
            while data := os.read(errors.fileno(), 1 << 16):
                self._tail = (self._tail + data)[-_TAIL_BYTES:]

    def _await_line(self, seconds: float) -> bytes | None:
        """Return the next line, or None if none comes in time."""
        while seconds > 0:
            poll()
            with suppress(queue.Empty):
                return self._answers.get(timeout=min(seconds, _TICK))
            if self._child.poll() is not None:  # a descendant may hold the pipe open
                seconds = min(seconds, _GRACE)
            seconds -= _TICK
        return None

    def _await_exit(self, seconds: float) -> int | None:
        with suppress(subprocess.TimeoutExpired):
            self._child.wait(seconds)
        return self._child.returncode

    def _describe_end(self) -> str:
        code = self._await_exit(_EXIT_SECONDS)
        if code is None:
            return "the program closed its standard output"
        if code < 0:
            return f"the program was killed by signal {-code} ({signal.strsignal(-code)})"
        return f"the program exited with code {code}"

    def _kill(self) -> None:
        """End all processes. A launcher such as `go run` first gets a moment to remove its files."""
        try:
            self.note_descendants()
            self._requests.put(None)
            self._await_exit(_GRACE)
        finally:
            if sys.platform != "win32":
                with suppress(ProcessLookupError, PermissionError):  # none is left
                    os.killpg(self._child.pid, signal.SIGKILL)
            self._child.kill()
            for process in self._descendants:
                with suppress(psutil.Error):
                    process.kill()
            self._child.wait()
        for thread in self._threads:
            thread.join(_GRACE)


def start_on_windows(
    start: Callable[[Sequence[str]], subprocess.Popen[bytes]], command: Sequence[str]
) -> subprocess.Popen[bytes]:
    """Start a command, or its batch file if the name is missing or is a shell script, as `gradlew` is."""
    try:
        return start(command)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENOEXEC):  # the latter is error 193 of Windows
            raise
        return start(resolve_launcher(command))


def resolve_launcher(command: Sequence[str]) -> list[str]:
    """Replace a name such as `npx` by its batch file, which Windows does not find by itself.

    Raises `ValueError` for an argument that the interpreter of batch files would take for a command.
    """
    name, *arguments = command
    batch_file = shutil.which(f"{name}.cmd") or shutil.which(f"{name}.bat")
    if not batch_file:
        return list(command)
    if not _BATCH_SYNTAX.isdisjoint("".join(arguments)):
        raise ValueError(
            'it is a batch file, whose arguments cannot contain any of " % ! ^ & | < >'
        )
    # That interpreter would take the slash in `./gradlew.bat` for an option.
    return [str(Path(batch_file).absolute()), *arguments]


def _start_guard(stack: ExitStack, reader: int, group: int) -> None:
    """Start a process that kills a process group once a pipe loses its writer.

    The kernel does that only on Linux, and only while the program keeps the pipe open, which `ssh` does not.
    """
    script = 'read -r _; kill -s KILL -- "-$0"'
    with suppress(OSError):  # a system without a shell
        guard = subprocess.Popen(  # noqa: S603 - a fixed script
            ["/bin/sh", "-c", script, str(group)],
            stdin=reader,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        stack.callback(guard.wait)
        stack.callback(guard.kill)


def _require(pipe: IO[bytes] | None) -> IO[bytes]:
    assert pipe is not None
    return pipe
