"""Local steps beside messages that a guard or a property looks for, against the unreduced search."""

import pytest

from dsmc.checker.api import compile_job
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.plan import only
from tests.support.common import system_of
from tests.support.generator import load_text
from tests.support.rewritten import compare, compare_shape, reduce_whole

MOVERS = only("local_steps")


def write_watched(condition, network="unordered"):
    return f"""spec watched
message Ask
message Answer
network {network}
var stage: 0..3 = 0
role Server {{
  on Ask {{ stage := 2; reply Answer }}
}}
role Client {{
  process {{
    var mine: 0..3 = 2
    stage := 1
    send Ask to Server.1
    receive {{ Answer {{ mine += 1 }} }}
    stage := mine
  }}
}}
invariant unseen {{ not ({condition}) }}
"""


@pytest.mark.parametrize("network", ["unordered", "fifo"])
@pytest.mark.parametrize(
    "condition",
    [
        "stage == 1 and Ask not in network and Answer not in network",  # lost if the send moves left
        "stage == 2 and Answer in network",  # lost if the receipt moves left
        "stage == 2 and Answer not in network",  # lost if it moves right
    ],
)
def test_a_property_still_sees_the_states_around_a_message(condition, network):
    counts = compare(system_of(write_watched(condition, network)), MOVERS)
    assert counts["smaller"] == counts["replayed"] == 1


def test_the_guard_is_named():
    text = """spec caller
import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool>
role Server { on api.serve(_, flag) { return flag } }
role Client { process { api.call_until_answered(Server, true) } }
"""
    with collect_declined() as declined:
        reduce_whole(compile_job(load_text(text)), MOVERS)
    (refusal,) = declined
    assert "call_until_answered" in text.splitlines()[refusal.line - 1]


def test_generated_callers_lose_nothing():
    results = [compare_shape(seed, "persistent calls") for seed in range(8)]
    assert any(counts["local"] for counts in results)
    assert not any(counts["unreplayed"] for counts in results)
