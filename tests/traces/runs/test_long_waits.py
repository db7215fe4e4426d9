"""Long waits are recorded as stretches, which changes no trace and makes their cost independent of time."""

import pytest

import dsmc
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker import api
from dsmc.checker.api import compile_job
from dsmc.checker.cache.last import retrace
from dsmc.engine.outcome import Run
from dsmc.traces import replay
from dsmc.traces.formats import FORMATS
from dsmc.traces.lifting.expand import Expansion
from dsmc.traces.minimal import Budget, minimal
from dsmc.traces.record import findings, stretches
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.runs import ticks
from tests.support.common import ROOT
from tests.support.laws.causes import confirm_causes

WAITS = sorted((ROOT / "tests/data/waits").glob("*.dsm"))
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
#: Specs whose causes lie before, in or after a long wait.
CAUSES = {
    findings.Race: """var x: 0..2 = 0
role Slow { var done: bool; punctual process { let seen = x; sleep T; x := seen + 1; done := true } }
role Fast { var done: bool; punctual process { x += 1; done := true; sleep 0 } }
invariant both { Slow.done and Fast.done implies x == 2 }""",
    findings.Neglect: """role Leader {
  timer patience: 0..T = T div 2
  var leading: bool = true
  timeout resign when leading and patience == 0 { leading := false }
}
role Standby {
  timer lease: 0..T = T
  var leading: bool
  deadline take_over when not leading and lease == 0 { leading := true }
}
invariant one_leader { not (Leader.leading and Standby.leading) }""",
    findings.Missed: """message Pay
role Customer { punctual process { send Pay to Bank; sleep T } }
role Bank { var paid: bool; on Pay { paid := true } }
faults { lose at most 1 }
quiescent paid { Bank.paid }""",
    findings.Reversal: """const GUARDED = false
role Job {
  var runs: 0..2
  punctual process { runs += 1; sleep T; if not (GUARDED and runs > 0) { runs += 1 }; sleep T }
}
invariant once { Job.runs < 2 }""",
}


def find_trace(path, duration, **options):
    (job,) = dsmc.load(path, dsmc.Overrides((f"T={duration}",)))
    report = api.check(job, dsmc.Options(engine="python", **options))
    return next(result.trace for result in report.results if result.trace)


@pytest.fixture(params=[*WAITS, TIMERS], ids=[*(path.stem for path in WAITS), "timers"])
def path(request, spec):
    return spec(TIMERS) if request.param is TIMERS else request.param


@pytest.mark.not_in_ci(but=["sleep"])
def test_stretches_change_no_format(path, monkeypatch):
    monkeypatch.setattr(ticks, "SHORTEST", 1000)
    plain = find_trace(path, 48, minimise=False)
    monkeypatch.setattr(ticks, "SHORTEST", 3)
    trace = find_trace(path, 48, minimise=False)
    assert stretches.find_stretches(trace.execution.first, trace.execution.steps, trace.loop)
    assert [step.number for step in trace.steps] == list(range(trace.length + 1))
    assert trace.states == plain.states
    for format in FORMATS:
        assert trace.render(format) == plain.render(format), format


@pytest.mark.not_in_ci(but=["timers"])
def test_a_longer_wait_records_and_interprets_no_more_steps(path, monkeypatch):
    calls = []

    def count(owner, name):
        original = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args: calls.append(name) or original(*args))

    count(replay._Teller, "_step")
    count(Tracer, "list_accesses")
    short = find_trace(path, 240, minimise=False)
    few = len(calls)
    assert find_trace(path, 480, minimise=False).length == short.length + 240
    assert len(calls) == 2 * few < 200


@pytest.mark.not_in_ci(but=["timers"])
def test_minimisation_takes_a_long_wait_as_one_step(path, monkeypatch):
    calls, follow = [], Budget.follow
    monkeypatch.setattr(Budget, "follow", lambda budget: calls.append(1) or follow(budget))

    def count(duration):
        (job,) = dsmc.load(path, dsmc.Overrides((f"T={duration}",)))
        machine = PythonMachine(compile_job(job))
        trace = find_trace(path, duration, minimise=False)
        number = [prop.name for prop in machine.system.properties].index(trace.name)
        run = retrace(machine, number, trace)
        calls.clear()
        found = minimal(machine, number, run)
        assert (found.spent, found.run.length) == (False, run.length)
        return len(calls)

    assert count(360) == count(720)


def test_minimisation_shortens_a_long_wait(spec):
    text = "spec late\nrole R { clock now: 0..200 }\ninvariant early { R.1.now < 90 }"
    machine = PythonMachine(compile_job(dsmc.load(spec(text))[0]))
    states = machine.initial()[0]
    for _ in range(200):
        states += [step.target for step in machine.steps_from(states[-1])]
    assert minimal(machine, 0, Run(tuple(states))).run.states == tuple(states[:91])


@pytest.mark.not_in_ci(but=["Race"])
@pytest.mark.parametrize("kind", CAUSES, ids=lambda kind: kind.__name__)
def test_a_cause_is_found_at_the_same_cost_however_long_the_wait(kind, spec, monkeypatch):
    calls, step = [], Budget.step
    monkeypatch.setattr(Budget, "step", lambda *args: calls.append(1) or step(*args))
    path = spec(f"spec s\nconst T = 0\n{CAUSES[kind]}")

    def count(duration):
        calls.clear()
        trace = find_trace(path, duration, reductions=dsmc.Reductions(after=10**6))
        assert kind in map(type, trace.findings)
        return len(calls), trace

    (few, trace), (many, _) = count(100), count(6000)
    assert many == few
    outcomes = list(confirm_causes(dsmc.load(path, dsmc.Overrides(("T=100",)))[0], trace))
    assert outcomes
    assert not any(outcome.skipped or outcome.differences for outcome in outcomes)


def test_a_wait_is_lifted_through_a_reduction_of_messages_as_one_step(spec, monkeypatch):
    calls, moves = [], Expansion._list_moves
    monkeypatch.setattr(Expansion, "_list_moves", lambda *args: calls.append(1) or moves(*args))
    path = spec(f"spec s\nconst T = 0\n{CAUSES[findings.Missed]}")

    def count(duration):
        calls.clear()
        trace = find_trace(path, duration, minimise=False, reductions=dsmc.Reductions(after=0))
        assert trace.length > duration
        return len(calls)

    assert count(100) == count(400) > 0
