"""The logs of a real etcd cluster conform to the shipped spec."""

import re
import shutil

import pytest

from tests.support.common import ROOT
from tests.support.etcd import Cluster

SPEC = ROOT / "specs/etcd_election.dsm"


def check_logs(run_dsmc, logs):
    options = ["--rules", SPEC.with_suffix(".toml"), "-D", "TERMS=100000", "--skew", "1s"]
    return run_dsmc("log", "check", SPEC, *logs, *options)


@pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not on PATH: install etcd-server")
def test_a_cluster_whose_leaders_are_killed_conforms(run_dsmc, tmp_path):
    with Cluster(tmp_path, 3) as cluster:
        for member in range(3):
            cluster.start(member)
        for stop, revive in [(cluster.kill, cluster.start)] * 2 + [(cluster.pause, cluster.resume)]:
            leader = cluster.await_leader()
            stop(leader)
            cluster.await_leader()
            revive(leader)
        winner = cluster.logs[cluster.await_leader()]

    result = check_logs(run_dsmc, cluster.logs)
    assert result.exit_code == 0, result.output
    assert not re.search(r"never logged:.*(stood|granted|won|follows|restarted)", result.output)

    lines = winner.read_text().splitlines(keepends=True)
    number = next(n for n, line in enumerate(lines, 1) if "became leader" in line)
    lines[number - 1] = lines[number - 1].replace("at term ", "at term 9")
    winner.write_text("".join(lines))
    result = check_logs(run_dsmc, cluster.logs)
    assert result.exit_code == 1, result.output
    assert f"{winner}:{number}:" in result.output
