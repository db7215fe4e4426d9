"""Every run of etcd is a run of the component `Store`.

`python -m tests.servers.etcd --programs 12 --record FILE` renews the recording.
"""

import json
import shutil
import subprocess

import pytest

from bench.real_systems.postgres import waited
from tests.servers.cutting_proxy import HOST, Cut, run_cutting_proxy
from tests.servers.etcd import CLIENTS, TTLS, collect_runs, count_events, explain_missing
from tests.servers.etcd_client import ALL_KEYS, PATIENCE, Request, post
from tests.servers.etcd_runs import OPERATIONS, TICKS_PER_LEASE
from tests.support.common import ROOT
from tests.support.etcd import Cluster

#: A piece of store.dsm, and the wrong code that replaces it.
MISTAKES = {
    "no late write": (
        "unanswered[unknown_outcomes] := request",
        "skip",
    ),
    "no expiry": (
        "Expiring) when is_due(subject)",
        "Expiring) when false",
    ),
    "a write keeps the old lease": (
        "lease_of[key] := number_of(lease)",
        "if lease != no_lease { lease_of[key] := number_of(lease) }",
    ),
    "a revocation without keys takes a version": (
        "if keys != {} { begin_change(keys) }",
        "begin_change(keys)",
    ),
    "a failed write tests its lease": (
        "if is_met(key, condition) and has_ended(lease)",
        "if has_ended(lease)",
    ),
    "the fence is ignored": (
        "version_of(compared) == expected",
        "version_of(key) == expected",
    ),
    "a watch skips the write of an equal value": (
        "entry_at(moment, key) != entry_at(moment + 1, key)",
        "value_at(moment, key) != value_at(moment + 1, key)",
    ),
    "no compaction": (
        "require watched != {} and not is_cancelled",
        "require false",
    ),
}


def read_recording():
    lines = (ROOT / "tests/data/servers/etcd_3.4.jsonl").read_text().splitlines()
    return list(map(json.loads, lines))


def assert_none_missing(runs):
    for run in runs:
        for ttl in TTLS:
            missing = explain_missing(run, ttl)
            assert not missing, f"with TTL = {ttl}, the model lacks the last line of:\n{missing}"


def test_recorded_runs():
    runs = read_recording()
    outcomes = {"changed", "compacted", "unknown_outcome", "lease_not_found"}
    assert set(count_events(runs)) == {*OPERATIONS, *outcomes}
    assert_none_missing(runs)


@pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed")
def test_a_real_server():
    assert_none_missing(collect_runs(seed=7, count=12))


@pytest.mark.skipif(not shutil.which("etcdctl"), reason="etcdctl is not installed")
@pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed")
def test_the_default_client_does_not_resend_a_write(tmp_path):
    with Cluster(tmp_path, 1) as cluster:
        cluster.start(0)
        cluster.await_leader()
        port = cluster.get_client_port(0)

        def list_pairs():
            return post(port, "kv/range", ALL_KEYS).get("kvs")

        def lose_reply(deliver):
            deliver()
            waited(list_pairs)

        with run_cutting_proxy(port) as proxy:
            proxy.cut = Cut(b"payload", lose_reply)
            program, endpoint = shutil.which("etcdctl"), f"--endpoints={HOST}:{proxy.port}"
            command = [program, endpoint, f"--command-timeout={PATIENCE}s", "put", "1", "payload"]
            done = subprocess.run(command, env={}, capture_output=True, check=False)
        (pair,) = list_pairs()
    assert done.returncode != 0
    assert pair["version"] == "1"  # it counts the writes of the key


@pytest.mark.not_in_ci(but=["no expiry"])
@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_in_the_model_is_caught(mistake, tmp_path):
    right, wrong = MISTAKES[mistake]
    text = (ROOT / "dsmc/frontend/prelude/std/store.dsm").read_text(encoding="utf-8")
    assert text.count(right) == 1
    (tmp_path / "std").mkdir()
    (tmp_path / "std/store.dsm").write_text(text.replace(right, wrong), encoding="utf-8")
    path = shutil.copy(CLIENTS, tmp_path)
    assert any(explain_missing(run, 0, path) for run in read_recording())


def call(operation, result, tick=0, **arguments):
    request = Request(operation, **arguments)
    return [[tick, 0, "call", list(request)], [tick, 0, "return", result]]


LEASED = [*call("grant", [1]), *call("put", [1], is_leased=True)]
WATCHED = [*call("watch", [1], expected=1), *call("put", [1]), *call("put", [1], key=2)]
#: Runs whose last event is wrong.
IMPOSSIBLE = {
    "stale read": [*call("put", [1]), *call("get", [0])],
    "two creators": [*call("put", [1]), *call("put_if_absent", [1])],
    "early expiry": [*LEASED, *call("get", [0], tick=3)],
    "useless renewal": [*LEASED, *call("renew", [1], 3, is_leased=True), *call("get", [0], 6)],
    "useless revocation": [*LEASED, *call("revoke", [1], is_leased=True), *call("get", [1])],
    "repeated late write": [*call("put", [-1]), *call("delete", [1]), *call("get", [1])],
    "skipped change": [*WATCHED, [0, 0, "notice", [2, 1, 3]]],
    "repeated change": [*WATCHED, [0, 0, "notice", [1, 1, 2]], [0, 0, "notice", [1, 1, 2]]],
    "change after the end": [*WATCHED, [0, 0, "notice", [2]], [0, 0, "notice", [1, 1, 2]]],
}


@pytest.mark.parametrize("name", IMPOSSIBLE)
def test_the_model_does_not_allow_everything(name):
    assert not explain_missing(IMPOSSIBLE[name][:-1], TICKS_PER_LEASE)
    assert explain_missing(IMPOSSIBLE[name], TICKS_PER_LEASE)
