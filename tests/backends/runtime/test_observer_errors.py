"""An exception in an observer stops the C engine."""

from __future__ import annotations

from dsmc.backends.observing import Numbered
from dsmc.checker.api import Options, check
from dsmc.reduce.plan import NO_REDUCTIONS
from tests.support.common import ROOT, jobs_of, words


def test_an_observer_without_memory_gives_unknown(monkeypatch):
    def fail(*_):
        raise MemoryError

    monkeypatch.setattr(Numbered, "after", fail)
    jobs = {job.name: job for job in jobs_of(ROOT / "models/linearizable_register.dsm")}
    report = check(jobs["stale"], Options(engine="c", reductions=NO_REDUCTIONS, hunt=False))
    assert words(report)["linearizable"] == "unknown"
    assert "memory" in report.statistics.stopped
