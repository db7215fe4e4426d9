"""Every run of RabbitMQ is a run of the component `Queue`.

`python -m tests.servers.rabbitmq --programs 20 --record FILE` renews the recording.
"""

import json

import pytest

from tests.servers.rabbitmq import collect_runs, count_events, explain_missing
from tests.servers.rabbitmq_runs import ENDINGS
from tests.servers.rabbitmq_server import find_server
from tests.support.common import ROOT, is_many_profile

PUBLISHED = [["publish", 1, 1], ["publish", 2, 2]]
TAKEN = [*PUBLISHED, ["deliver", 0, 1, 1]]


def assert_none_missing(runs):
    assert set(count_events(runs)) == {"publish", "deliver", *ENDINGS}
    missing = next(filter(None, map(explain_missing, runs)), "")
    assert not missing, f"the model lacks the last line of:\n{missing}"


@pytest.mark.quick
def test_recorded_runs():
    lines = (ROOT / "tests/data/servers/rabbitmq_3.10.jsonl").read_text().splitlines()
    assert_none_missing(list(map(json.loads, lines)))


@pytest.mark.parametrize(
    ("is_ordered", "events"),
    [
        (False, [*PUBLISHED, ["deliver", 0, 3, 1]]),
        (False, [*TAKEN, ["deliver", 1, 1, 0]]),
        (False, [*TAKEN, ["ack", 0, 2]]),
        (False, [*TAKEN, ["ack", 0, 1], ["deliver", 0, 1, 0]]),
        (False, [*TAKEN, ["reject", 0, 1]]),
        (False, [*TAKEN, ["kill", 0, 1]]),
        (True, [*PUBLISHED, ["deliver", 0, 2, 1]]),
    ],
    ids=["invented", "shared", "kept", "repeated", "dropped", "lost", "reordered"],
)
def test_the_model_does_not_allow_everything(is_ordered, events):
    assert not explain_missing({"ordered": is_ordered, "events": events[:-1]})
    assert explain_missing({"ordered": is_ordered, "events": events})


@pytest.mark.skipif(not find_server(), reason="RabbitMQ is not installed")
@pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated")
def test_a_real_server():
    runs = collect_runs(seed=7, count=100 if is_many_profile() else 30)
    assert_none_missing(runs)

    prefetching = [run for run in runs if run.get("prefetch")]
    reordered = [run for run in prefetching if explain_missing(run | {"prefetch": False})]
    assert {run["consumers"] for run in reordered} == {1, 2}
