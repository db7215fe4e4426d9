"""Drives a `dsmc check --watch` process by waiting for its output."""

import os
import re
import signal
import subprocess
import sys
import threading
from queue import SimpleQueue

import psutil

from tests.support.common import ROOT
from tests.support.processes import heed_interrupts

STATUS = re.compile(r"^\[\d\d:\d\d:\d\d\] .*\n\n?", re.MULTILINE)
_PATIENCE = 180


class Watcher:
    """A watcher in its own process group, as under a shell. `setup` is Python that runs before it."""

    def __init__(self, folder, *args, setup="", **variables):
        program = f"{setup}\nfrom dsmc.cli import entry\nentry()"
        self.process = psutil.Popen(
            [sys.executable, "-c", program, "check", "--watch", *map(str, args)],
            cwd=folder,
            env={**os.environ, "PYTHONPATH": str(ROOT), **variables},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            start_new_session=True,
            preexec_fn=heed_interrupts,
        )
        self._lines = SimpleQueue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        for line in self.process.stdout:
            self._lines.put(line)
        self._lines.put("")

    def read_until(self, text):
        """Return the new output, up to the first line that contains the text."""
        lines = []
        while not lines or text not in lines[-1]:
            lines.append(self._lines.get(timeout=_PATIENCE))
            assert lines[-1], f"the watcher ended after:\n{''.join(lines)}"
        return "".join(lines)

    def read_check(self):
        """Return the new output, up to the end of the next check that finishes."""
        return self.read_until("press Ctrl-C to stop")

    def interrupt(self):
        """Press Ctrl-C. Return the exit code and the remaining output."""
        os.killpg(self.process.pid, signal.SIGINT)
        code = self.process.wait(_PATIENCE)
        return code, "".join(iter(lambda: self._lines.get(timeout=_PATIENCE), ""))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.terminate()
        self.process.wait(_PATIENCE)
        self._reader.join(_PATIENCE)
        self.process.stdout.close()
