"""Proofs that the runs of timed specs end, compared with their state graphs."""

from random import Random

import pytest

from dsmc.checker.api import compile_job, load
from tests.support.common import system_of
from tests.support.generator.shapes.schedules import write_pollers
from tests.support.laws.law import AGREES
from tests.support.laws.termination import (
    compare_with_graph,
    explore_graph,
    has_cycle,
    is_proved_to_end,
)

RELAY = """message Hop(n: 0..2)
network {} delay at most 2
role R {{ start {{ send Hop(0) to self }}; on Hop(n) {{ if n < 2 {{ send Hop({}) to self }} }} }}
"""
THREAD = """role P {{ clock now: 0..3; timer left: 0..3 = 3; var n: 0..2
punctual process {{ {} }} }}
"""
CALLS = """import "std/rpc.dsm"
use rpc: RemoteCall<C, S, bool, bool> {{ const TIMEOUT = 3; const DELAY = 1; const RETRIES = 1 }}
role C {{ process {{ {} }} }}
role S {{ on rpc.serve(_, request) {{ return request }} }}
"""
COUNT = "n := 0; while n < 2 { n += 1 }"
#: Each spec whose runs end, and a similar one with an endless run.
PAIRS = {
    "bag": (RELAY.format("unordered", "n + 1"), RELAY.format("unordered", "n")),
    "late message in a queue": (
        RELAY.format("fifo", "n + 1") + "faults { delay }",
        RELAY.format("fifo", "n") + "faults { delay }",
    ),
    "calls": (
        CALLS.format("rpc.call(S.1, true); rpc.call(S.1, false)"),
        CALLS.format("loop { rpc.call(S.1, true) }"),
    ),
    "two loops": (
        THREAD.format(f"{COUNT}; {COUNT}"),
        THREAD.format(f"loop {{ {COUNT}; sleep 1; {COUNT} }}"),
    ),
    "stopped clock": (
        THREAD.format("while now < 3 { sleep 1 }"),
        THREAD.format("while now <= 3 { sleep 1 }"),
    ),
    "no wait": (
        THREAD.format("while left > 0 { sleep n + 1 }"),
        THREAD.format("while left > 0 { sleep n }"),
    ),
    "renewed timer": (
        THREAD.format("while left > 0 { sleep 1; left := left div 2 }"),
        THREAD.format("while left > 0 { sleep 1; left := 3 }"),
    ),
}


@pytest.mark.parametrize("name", PAIRS)
def test_runs_end(spec, name):
    assert list(compare_with_graph(compile_job(*load(spec(PAIRS[name][0]))))) == [AGREES]


@pytest.mark.not_in_ci("calls", "renewed timer", "two loops")
@pytest.mark.parametrize("name", PAIRS)
def test_an_endless_run_prevents_the_proof(spec, name):
    system = compile_job(*load(spec(PAIRS[name][1])))
    assert has_cycle(explore_graph(system))
    assert not is_proved_to_end(system)


def test_generated_loops():
    systems = (system_of(write_pollers(Random(seed))) for seed in range(12))
    assert {outcome for system in systems for outcome in compare_with_graph(system)} == {AGREES}
