"""Checks of named guarantees give the same results with reductions as without."""

import random

import pytest

from bench.designs.ladder.cases import SPECS
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job, load
from dsmc.checker.options import Options
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.reduce.monitors.rewrite import add_monitors
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from dsmc.traces.runs.validate import decides
from tests.support.common import is_many_profile
from tests.support.generator import load_text
from tests.support.generator.shapes.histories import write_history

MONITORS = replace(NO_REDUCTIONS, monitors=True)
WAYS = (
    replace(MONITORS, symmetry=True, slices=True, dead_values=True, late=True),
    replace(NO_REDUCTIONS, symmetry=True, late=True),
    Reductions(nonblocking=False),
)


def find_lengths(machine, reductions, states=None, only=None):
    """The length of each counterexample; None if the search was stopped."""
    every = frozenset(n for n, p in enumerate(machine.system.properties) if only in (None, p.name))
    limits = Limits(states)
    query = Query(
        Question(every, machine.error, shortest=every),
        SearchConfig(engine="python"),
        at_once(reductions),
        limits,
    )
    found = Runner(limits).decide(machine, query)
    assert all(decides(machine, number, run) for number, run in found.ledger.runs.items())
    lengths = {
        machine.system.properties[n].name: run.length for n, run in found.ledger.runs.items()
    }
    return None if found.statistics.stopped else lengths


def compare(seed):
    text = write_history(random.Random(seed))
    machine = PythonMachine(compile_job(load_text(text)))
    expected = find_lengths(machine, NO_REDUCTIONS, 1_500)
    if expected is not None:
        for reductions in (MONITORS, WAYS[seed % len(WAYS)]):
            assert find_lengths(machine, reductions) == expected, (text, reductions)
    return expected


def test_random_protocols():
    results = [compare(seed) for seed in range(30_000 if is_many_profile() else 10)]
    assert {} in results
    assert any(results)


MUTANTS = (
    ("causal_broadcast", "m.stamp[p] <= clock[p]", "m.stamp[p] >= 0", "causal_order"),
    ("sessions", " where seen <= stored[r]", "", "monotonic_reads"),
    ("transactions", "VALIDATE: bool = true", "VALIDATE: bool = false", "serializable"),
    ("transactions", "reads union writes else", "writes minus writes else", "snapshot_isolation"),
)


@pytest.mark.not_in_ci("sessions", "transactions")
@pytest.mark.parametrize(("name", "right", "wrong", "violated"), MUTANTS)
def test_mutants_of_the_ladder(name, right, wrong, violated, spec):
    text = SPECS[name].read_text()
    job = load(spec(text.replace(right, wrong)))[0]
    machine = PythonMachine(compile_job(job, (violated,)))
    expected = find_lengths(machine, NO_REDUCTIONS, only=violated)
    assert violated in expected
    assert find_lengths(machine, WAYS[2], only=violated) == expected


@pytest.fixture
def reduced(spec):
    def run(text, reductions=MONITORS):
        (job,) = load(spec(text))
        return check(job, Options(reductions=at_once(reductions)))

    return run


def session(*operations):
    steps = (
        f"begin h.write({n}); end h.write" if kind == "w" else f"begin h.read; end h.read -> {n}"
        for kind, n in operations
    )
    return f"""spec s
history h: register<0..3> = 0
role Client {{ process {{ {"; ".join(steps)} }} }}
guarantee read_your_writes(h)
guarantee monotonic_reads(h)
"""


def test_a_false_alarm_hands_over_to_the_observer(reduced):
    report = reduced(session("w1", "w2", "w1", "r1"))
    assert {r.word for r in report.results} == {"holds"}
    assert "monitors" not in report.statistics.reductions
    assert any("full histories" in note for note in report.notes)


def test_a_shared_monitor_blames_only_the_violated_guarantee(reduced):
    report = reduced(session("w1", "w2", "r1"))
    words = {r.name: r.word for r in report.results}
    assert (words["read_your_writes"], words["monotonic_reads"]) == ("violated", "holds")
    assert "monitors" in report.statistics.reductions
    number = next(n for n, p in enumerate(report.system.properties) if p.name == "monotonic_reads")
    assert not add_monitors(report.system, {number}, [number]).system.observers


def test_a_malformed_history_is_still_an_error(reduced):
    report = reduced(session("w1", "r1").replace("begin h.read", "begin h.read; begin h.read"))
    assert {r.name: r.word for r in report.results}["no_range_error"] == "violated"


def test_a_run_comes_to_rest_as_soon_as_a_violated_observer_does(spec):
    """After the violation `close` changes nothing, although it would change a monitor."""
    text = """enum Step { pay, ship }
message Ask
message Place(n: 0..2)
history h: saga<Step>
role Runner[2] {
  stable place: 0..2 = 0
  start { h.begin }
  fair action go when place < 2 { place += 1; h.step(if place == 1 then pay else ship) }
  fair action close { h.end }
  on Ask { reply Place(place) }
}
guarantee all_or_compensated(h)
"""
    (job,) = load(spec(text))
    options = Options(reductions=at_once(Reductions()), minimise=False)
    result = check(job, options).result("all_or_compensated_at_rest")
    assert (result.steps, result.shortest) == (5, True)


def test_a_trace_duplicates_only_what_it_needs(reduced):
    text = """spec s
message Go
message Post
history h: broadcast<0..1>
role A { on Go { send Post to B.1 } }
role B {
  start { send Go to A.1 }
  on Post { h.deliver(0) }
}
faults { duplicate }
guarantee no_duplication(h)
"""
    report = reduced(text, replace(MONITORS, late=True))
    assert "late" in report.statistics.applied
    assert [step.fault for step in report.results[0].trace.steps if step.fault] == ["duplicate"]
