"""A worker that crashes, is killed or does not stop, and output that does not fit in memory."""

import json
import os
import signal
import subprocess
import sys

import psutil
import pytest

from dsmc.checker.results import UNEXPLAINED
from dsmc.cli.process.salvage import report_death
from dsmc.cli.process.supervisor import _Supervisor
from tests.support.common import ROOT
from tests.support.processes import heed_interrupts, lives, until
from tests.support.specs import TWO_COUNTERS

#: Runs a statement in place of the second attempt.
SCRIPT = """
import ctypes, os, signal, time
from dsmc.base import limits
from dsmc.checker.run import searching
from dsmc.cli import entry
from dsmc.cli.process import supervisor
supervisor._GRACE = supervisor._SHORT_GRACE = 0.5
calls, search = [], searching.Searcher._search
@limits.no_overtime()
def fail(self, attempt):
    if attempt.config.engine == "c":
        {}
    return search(self, attempt)
searching.Searcher._search = fail
entry()
"""
STUCK = "os.write(2, b'stuck\\n'); ctypes.PyDLL(None).sleep(600); ctypes.PyDLL(None).sleep(600)"
KILL = "os.kill(os.getpid(), signal.SIGKILL)"
linux = pytest.mark.skipif(sys.platform != "linux", reason="needs fork and /proc")


def start(statement, *args):
    return subprocess.Popen(
        [sys.executable, "-c", SCRIPT.format(statement), "check", *map(str, args)],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=heed_interrupts,  # noqa: PLW1509
    )


@linux
def test_verdicts_survive_a_crash(spec):
    process = start("ctypes.string_at(0)", spec(TWO_COUNTERS))
    out, err = process.communicate(timeout=60)
    assert (process.returncode, "error[D750]" in err) == (4, True)
    assert "shallow  violated" in out
    assert "deep     unknown (crashed)" in out
    assert out.count("right   [line") == 2


@linux
@pytest.mark.parametrize("statement", ["os._exit(1)", "os._exit(0)", "raise SystemExit(1)"])
def test_the_exit_code_of_a_library_is_no_verdict(spec, statement):
    process = start(statement, spec(TWO_COUNTERS), "--json", "--engine=c", "-p", "deep")
    (entry,) = json.loads(process.communicate(timeout=60)[0])
    assert (process.returncode, entry["code"]) == (4, "D750")
    assert [prop["verdict"] for prop in entry["properties"]] == ["unknown"]


def test_only_an_announced_exit_code_counts():
    supervisor = _Supervisor(worker=0, pipe=0, beat=None)
    assert supervisor._conclude(1) == 4
    supervisor._received.write(b'{"exit_code": 1}\n')
    assert supervisor._conclude(1) == 1


@linux
def test_a_lost_head_of_a_cluster_is_unknown(spec, tmp_path, monkeypatch):
    (tmp_path / "ray.py").write_text("import os; os._exit(1)")  # as Ray does without its head
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    process = start("pass", spec(TWO_COUNTERS), "--json", "--cluster=local")
    (entry,) = json.loads(process.communicate(timeout=60)[0])
    assert process.returncode == 3
    assert entry["stopped"] == "a worker or node of the cluster was lost"


@linux
def test_nothing_that_a_library_prints_reaches_the_json(spec):
    statement = (
        "print('in Python'); os.write(1, b'in C'); os.system('echo in a child');"
        " import atexit; atexit.register(print, 'at exit')"
    )
    process = start(statement, spec(TWO_COUNTERS), "--json", "--engine=c", "-p", "shallow")
    out, err = process.communicate(timeout=60)
    assert json.loads(out)[0]["properties"][0]["verdict"] == "violated"
    assert all(text in err for text in ("in Python", "in C", "in a child", "at exit"))


@linux
def test_a_violation_survives_a_kill_during_its_explanation(spec):
    statement = (
        "from dsmc.checker.tracing import trace_building;"
        f" trace_building.record = lambda *a, **k: {KILL}"
    )
    process = start(statement, spec(TWO_COUNTERS), "--engine=c")
    out = process.communicate(timeout=60)[0]
    assert (process.returncode, f"shallow  violated ({UNEXPLAINED})" in out) == (1, True)


@linux
def test_a_killed_check_names_its_spec_and_every_property(spec):
    path = spec(
        TWO_COUNTERS.replace("spec two", "spec other").replace("x < 2", "x < 999")
        + "no deadlock\nhistory reg: register<0..1> = 0\nguarantee linearizable(reg)\n"
        "role Client { process { begin reg.read; end reg.read -> 0 } }"
    )
    (entry,) = json.loads(start(KILL, path, "--json", "--engine=c").communicate(timeout=60)[0])
    verdicts = {one["name"]: one["verdict"] for one in entry["properties"]}
    assert verdicts == dict.fromkeys(["shallow", "deep", "no_deadlock", "linearizable"], "unknown")
    assert entry["spec"] == "other"


@linux
def test_json_keeps_finished_models_after_a_kill(spec):
    path = spec(
        TWO_COUNTERS + "model a { expect shallow violated }\nmodel b { expect shallow holds }"
    )
    statement = f"calls.append(1); len(calls) < 2 or {KILL}"
    process = start(statement, path, "--json", "--no-reductions")
    first, second = json.loads(process.communicate(timeout=60)[0])
    assert (first["model"], first["statistics"]["states"]) == ("a", 10_000)
    assert (second["model"], second["code"], second["stopped"]) == ("b", "D751", "killed")
    verdicts = {one["name"]: (one["verdict"], one["steps"]) for one in second["properties"]}
    assert verdicts == {"shallow": ("violated", 2), "deep": ("unknown", None)}
    assert process.returncode == 1


@pytest.mark.not_in_ci("memory")
@linux
@pytest.mark.parametrize(
    ("statement", "limit", "reason"),
    [
        (STUCK, "--max-time=3", "3 seconds"),
        (f"kept = b'x' * (400 << 20); {STUCK}", "--max-memory=200M", "200 MiB"),
    ],
    ids=["time", "memory"],
)
def test_work_that_does_not_poll_is_killed(statement, limit, reason, spec):
    process = start(statement, spec(TWO_COUNTERS), limit, "-p", "deep")
    err = process.communicate(timeout=60)[1]
    assert (process.returncode, "error[D752]" in err, reason in err) == (3, True, True)


@linux
def test_ctrl_c_kills_work_that_does_not_poll(spec):
    process = start(STUCK, spec(TWO_COUNTERS))
    assert process.stderr.readline() == "stuck\n"
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=60)
    assert (process.returncode, "error[D752]" in err) == (1, True)
    assert "deep     unknown (interrupted)" in out


@pytest.mark.not_in_ci("worker")
@linux
@pytest.mark.parametrize("victim", ["supervisor", "worker"])
def test_no_process_outlives_a_kill(victim, spec, tmp_path, monkeypatch):
    compiler = tmp_path / "slow-cc"
    compiler.write_text("#!/bin/sh\nsleep 600\n")
    compiler.chmod(0o755)
    monkeypatch.setenv("CC", str(compiler))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    order = "from dsmc.backends.c.toolchain.build import order; order('', ())"
    process = start(f"{order}; {STUCK}", spec(TWO_COUNTERS))
    assert process.stderr.readline() == "stuck\n"
    worker, *others = psutil.Process(process.pid).children(recursive=True)
    assert others
    (process if victim == "supervisor" else worker).kill()
    process.communicate(timeout=60)
    until(lambda: not any(lives(one.pid) for one in (worker, *others)), 10)


@linux
def test_closed_output_is_not_an_error(spec):
    command = [sys.executable, "-m", "dsmc", "check", spec(TWO_COUNTERS), "-p", "shallow"]
    done = subprocess.run(
        command, cwd=ROOT, stderr=subprocess.PIPE, preexec_fn=lambda: os.close(1), check=False
    )
    assert (done.returncode, done.stderr) == (1, b"")


def test_output_beyond_the_memory_limit_is_left_out(run_dsmc, spec, tmp_path, monkeypatch):
    def exhaust(*_):
        raise MemoryError

    monkeypatch.setattr("dsmc.traces.render.svg.draw", exhaust)
    path = spec(TWO_COUNTERS + "model m { expect shallow violated }")
    args = ["check", str(path), "-p", "shallow", "--out", str(tmp_path)]
    result = run_dsmc(*args)
    assert (result.exit_code, "error[D753]" in result.stderr) == (3, True)
    assert {path.suffix for path in tmp_path.glob("m/*")} == {".txt", ".dot", ".json"}


def test_a_log_check_that_does_not_stop_points_to_its_patterns(capsys):
    assert report_death(signal.SIGTERM, KeyboardInterrupt(), {"rules": "rules.toml"}) == 3
    assert "a pattern in rules.toml may backtrack" in capsys.readouterr().err
