"""Says at the end of a run which tests its budget left out."""

from collections import Counter
from pathlib import PurePosixPath

import pytest


class LeftOut:
    """A pytest plugin. With xdist, the workers choose the tests and the controller reports."""

    def __init__(self, config, listing):
        self._config, self._listing = config, listing
        self._seconds, self._reason = {}, ""

    def record(self, seconds, reason):
        """Note the recorded time of each test that is left out, and a sentence that says why."""
        self._seconds, self._reason = seconds, reason
        if hasattr(self._config, "workeroutput"):
            self._config.workeroutput["left_out"] = (seconds, reason)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node):
        if sent := getattr(node, "workeroutput", {}).get("left_out"):  # a crashed worker has none
            self.record(*sent)

    def pytest_terminal_summary(self, terminalreporter):
        if not self._seconds or hasattr(self._config, "workeroutput"):
            return
        self._listing.parent.mkdir(exist_ok=True)
        self._listing.write_text("".join(f"{test}\n" for test in self._seconds), encoding="utf-8")
        minutes = sum(self._seconds.values()) / 60
        folders = Counter(PurePosixPath(test.partition("::")[0]).parent for test in self._seconds)
        terminalreporter.section(
            f"{len(self._seconds):,} tests left out ({minutes:.0f} CPU minutes)"
        )
        terminalreporter.line(self._reason)
        for folder, count in sorted(folders.items()):
            terminalreporter.line(f"{count:7,} in {folder}")
        terminalreporter.line(f"They are listed in {self._listing}. `make test-all` runs them too.")
