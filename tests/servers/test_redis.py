"""Every run of Redis with its default client is a run of the component `Store`."""

import random
import shutil

import pytest
import redis

from tests.servers.cutting_proxy import HOST, Cut, run_cutting_proxy
from tests.servers.etcd import count_events, explain_missing
from tests.servers.redis_runs import OPERATIONS, run_program, run_server
from tests.support.common import is_many_profile

pytestmark = pytest.mark.skipif(not shutil.which("redis-server"), reason="Redis is not installed")


@pytest.fixture(scope="module")
def port():
    with run_server() as port:
        yield port


def test_a_real_server(port):
    count = 300 if is_many_profile() else 25
    runs = [run_program(port, random.Random(seed)) for seed in range(count)]
    assert set(count_events(runs)) == set(OPERATIONS)
    for run in runs:
        missing = explain_missing(run, ttl=0, resends=True)
        assert not missing, f"the model lacks the last line of:\n{missing}"
    assert any(explain_missing(run, ttl=0, resends=False) for run in runs)


def test_a_write_is_refused_by_its_own_first_attempt(port):
    with run_cutting_proxy(port) as proxy, redis.Redis(HOST, proxy.port) as client:
        proxy.cut = Cut(b"seat", lambda deliver: deliver())
        assert not client.set("seat", "mine", nx=True)
        assert client.get("seat") == b"mine"
