"""Long waits are recorded as stretches, which changes no trace and makes their cost independent of time."""

import pytest

import dsmc
from dsmc.traces import replay
from dsmc.traces.formats import FORMATS
from dsmc.traces.record import stretches
from dsmc.traces.record.accesses import Tracer
from tests.support.common import ROOT

WAITS = sorted((ROOT / "bench/waits").glob("*.dsm"))
TIMERS = """spec timers
const T = 0
role Site[2] {
  timer short: option<0..T> = some(T div 3)
  timer leases: map<Site, 0..T>
  timer age: 0..T = T
  var done: bool = false
  start { leases[self] := T div 2 }
  deadline finish when not done and age == 0 { done := true }
}
invariant unfinished { not Site.2.done }
"""


def find_trace(path, ticks, **options):
    (job,) = dsmc.load(path, dsmc.Overrides((f"T={ticks}",)))
    report = dsmc.check(job, dsmc.Options(engine="python", **options))
    return next(result.trace for result in report.results if result.trace)


@pytest.fixture(params=[*WAITS, TIMERS], ids=[*(path.stem for path in WAITS), "timers"])
def path(request, spec):
    return spec(TIMERS) if request.param is TIMERS else request.param


def test_stretches_change_no_format(path, monkeypatch):
    plain = find_trace(path, 48, minimise=False)
    monkeypatch.setattr(stretches, "SHORTEST", 3)
    trace = find_trace(path, 48, minimise=False)
    assert stretches.find_stretches(trace.execution.first, trace.execution.steps, trace.loop)
    assert [step.number for step in trace.steps] == list(range(trace.length + 1))
    assert trace.states == plain.states
    for format in FORMATS:
        assert trace.render(format) == plain.render(format), format


def test_a_longer_wait_records_and_interprets_no_more_steps(path, monkeypatch):
    calls = []

    def count(owner, name):
        original = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args: calls.append(name) or original(*args))

    count(replay._Teller, "_step")
    count(Tracer, "list_accesses")
    short = find_trace(path, 720, minimise=False)
    few = len(calls)
    assert find_trace(path, 1440, minimise=False).length == short.length + 720
    assert len(calls) == 2 * few < 200
