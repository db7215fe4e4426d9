"""The recorded CPU seconds of each test, by pytest's node id. The file is JSON, compressed with xz."""

import json
import lzma
import os
import time
from pathlib import Path

import pytest

PATH = Path(__file__).with_name("times.xz")
#: The running servers whose work is charged to the tests that use them, as `psutil.Process` objects.
SERVERS = []


def read_times():
    """Return the recorded times."""
    return json.loads(lzma.decompress(PATH.read_bytes()))


def write_times(times):
    """Replace the recorded times."""
    text = json.dumps(times, sort_keys=True)
    PATH.write_bytes(lzma.compress(text.encode()))


def _measure_cpu():
    """Return the CPU seconds of this process and its children, which depend little on the load."""
    usage = os.times()
    seconds = time.process_time() + usage.children_user + usage.children_system
    for server in SERVERS:  # a child counts in `os.times` only once it has ended
        usage = server.cpu_times()
        seconds += usage.user + usage.system + usage.children_user + usage.children_system
    return seconds


class TimeRecorder:
    """The pytest plugin of `--record-times`. With xdist, the workers measure and the controller writes."""

    def __init__(self, runs_everything):
        self._runs_everything = runs_everything
        self._started = 0.0
        self._measured = {}
        #: The tests that failed or were skipped. Their times would be too low.
        self._unfinished = set()

    def pytest_runtest_logstart(self):
        self._started = _measure_cpu()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        report.cpu_seconds = _measure_cpu() - self._started
        return report

    def pytest_runtest_logreport(self, report):
        if not report.passed:
            self._unfinished.add(report.nodeid)
        if report.when == "teardown" and report.nodeid not in self._unfinished:
            self._measured[report.nodeid] = round(report.cpu_seconds, 3)

    def pytest_sessionfinish(self, session, exitstatus):
        if hasattr(session.config, "workerinput"):
            return
        earlier = read_times()
        if self._runs_everything and exitstatus == pytest.ExitCode.OK:
            # Whatever such a run did not meet no longer exists.
            earlier = {test: earlier[test] for test in self._unfinished if test in earlier}
        write_times(earlier | self._measured)
