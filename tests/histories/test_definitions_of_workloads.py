"""Jepsen's workloads, and the convergence of a recording, agree with their definitions."""

import random

import pytest

from dsmc.histories.budget import Budget
from dsmc.histories.check import check
from dsmc.histories.objects import register
from tests.support.definitions.driving import Tally, read_verdict
from tests.support.definitions.operation_histories import (
    OBJECTS,
    Event,
    draw_events,
    list_calls,
    record,
)
from tests.support.definitions.workloads import WORKLOADS


def draw_calls(rng, name, *, adds):
    """Draw a run on a counter, add a final read, and give the reads the workload's results."""
    events = draw_events(rng, OBJECTS["counter"])
    events += Event(2, "restart"), Event(2, "begin", "read"), Event(2, "end", "read")
    if name == "constant_total":  # a single read is compared with nothing
        events += Event(2, "begin", "read"), Event(2, "end", "read")
    calls = [call for call in list_calls(events) if adds or call.method == "read"]
    draw_result, _ = WORKLOADS[name]
    return [c._replace(result=draw_result(rng)) if c.method == "read" else c for c in calls]


@pytest.mark.parametrize("name", WORKLOADS)
def test_workloads(name):
    rng, tally = random.Random(name), Tally([name])
    for _ in range(100):
        calls = draw_calls(rng, name, adds=name in ("counter_bounds", "no_lost_adds"))
        verdict = read_verdict(check(record(calls), name, None, Budget()))
        tally.compare({name: verdict}, set() if WORKLOADS[name][1](calls) else {name}, calls)
    tally.require_both_verdicts()


def test_a_recording_has_converged_if_the_final_reads_agree():
    """Otherwise the verdict is unknown, since the replicas may converge later."""
    rng, verdicts = random.Random(0), set()
    for _ in range(200):
        calls = list_calls(draw_events(rng, OBJECTS["register"]))
        writes = [call for call in calls if call.method == "write" and call.status != "fail"]
        reads = [call for call in calls if (call.method, call.status) == ("read", "ok")]
        final = {
            r.session: r.result for r in reads if all((w.end or w.start) < r.start for w in writes)
        }
        verdict = read_verdict(check(record(calls), "convergent", register(0), Budget()))
        assert verdict == ((len(final) > 1 and len({*final.values()}) == 1) or None), calls
        verdicts.add(verdict)
    assert verdicts == {True, None}
