"""Runs a check, waits until one of its source files is saved, and starts again.

Each check is a plain `dsmc check` in a process of its own. The watcher never parses a user's file,
so no spec can crash it, make it grow, or influence a later check.
"""

from __future__ import annotations

import gc
import os
import signal
import sys
import time
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

import click

from dsmc.base.limits import SIGNALS
from dsmc.base.plurals import many
from dsmc.cli.options import CLOSED_PIPE, LIMIT, OK, SURPRISE
from dsmc.cli.watch.inputs import Alarm, Inputs
from dsmc.cli.watch.outputs import Outputs
from dsmc.cli.watch.preload import preload
from dsmc.cli.watch.process import CheckProcess

#: Seconds between two looks at a running check.
_TICK = 0.02
#: Seconds between two looks at the files when no event comes. Network file systems send none.
_IDLE_TICK = 0.5
#: A save is complete once the files have stayed the same for these seconds.
_SETTLED = 0.02
#: The same if a file is missing or empty, as it is in the middle of a save by some editors.
_SETTLED_EMPTY = 0.5
#: Preloaded code counts towards `--max-memory`. Below this limit, that could change a result.
_AMPLE_MEMORY = 1 << 30


def watch(
    arguments: Sequence[str], files: Sequence[Path], out: Path | None, max_memory: int | None
) -> int:
    """Run dsmc with these arguments after each save. Return the exit code of the last check."""
    if hasattr(os, "fork") and (max_memory is None or max_memory >= _AMPLE_MEMORY):
        preload()
    watcher = _Watcher(arguments, files, out)
    for number in SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, watcher.stop)
    return watcher.run()


class _Watcher:
    def __init__(self, arguments: Sequence[str], files: Sequence[Path], out: Path | None) -> None:
        self._arguments = arguments
        self._files = files
        self._outputs = Outputs(out)
        self._alarm = Alarm()
        self._is_stopped = False
        self._code = LIMIT

    def stop(self, *_: object) -> None:
        """Handle a signal. It raises nothing, so no check is left half started or half killed."""
        self._is_stopped = True
        self._alarm.ring()

    def run(self) -> int:
        while not self._is_stopped:
            self._code = LIMIT  # until this check ends
            inputs = Inputs(self._files)
            check = CheckProcess(self._arguments, inputs, self._outputs)
            # The alarm's threads start after the fork, and end before the next one.
            with closing(self._alarm), closing(check):
                changed = self._wait_for_save(check, inputs)
            if check.was_cancelled:
                _print_status("the check was cancelled")
            self._wait_until_settled(changed)
            if not self._is_stopped:
                _print_status(f"{', '.join(map(str, changed))} changed; checking again\n")
            gc.collect()
        return self._code

    def _wait_for_save(self, check: CheckProcess, inputs: Inputs) -> list[Path]:
        """Return the files that have changed since the check read them; none if watching ends."""
        is_running = True
        next_look = 0.0
        while not self._is_stopped:
            if is_running and (code := check.poll()) is not None:
                is_running = False
                self._finish(code, inputs)
            self._alarm.follow(inputs.paths)
            has_rung = self._alarm.wait(_TICK if is_running else _IDLE_TICK)
            if has_rung or time.monotonic() > next_look:
                if changed := inputs.list_changed():
                    return changed
                next_look = time.monotonic() + _IDLE_TICK
        return []

    def _finish(self, code: int, inputs: Inputs) -> None:
        self._code = code
        if code == CLOSED_PIPE:
            self.stop()
            return
        if code in (OK, SURPRISE, LIMIT) and (removed := self._outputs.remove_stale()):
            _print_status(f"removed stale traces: {' '.join(map(str, removed))}")
        count = inputs.count_existing()
        files = many(count, "file") if count else f"for {', '.join(map(str, self._files))}"
        _print_status(f"watching {files}; press Ctrl-C to stop")

    def _wait_until_settled(self, changed: Sequence[Path]) -> None:
        """Wait for the end of a save that takes several steps."""
        seen = Inputs(changed)
        since = time.monotonic()
        while not self._is_stopped:
            time.sleep(_SETTLED)
            if seen.list_changed():
                seen = Inputs(changed)
                since = time.monotonic()
            elif seen.have_content() or time.monotonic() > since + _SETTLED_EMPTY:
                return


def _print_status(text: str) -> None:
    """Print on standard error. On a terminal, this replaces the progress line of a killed check."""
    is_terminal = sys.stderr.isatty() and os.environ.get("TERM") != "dumb"
    clear_line = "\r\x1b[K" if is_terminal else ""
    click.echo(f"{clear_line}[{time.strftime('%H:%M:%S')}] {text}", err=True)
