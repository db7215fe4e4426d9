"""The shipped programs in Go, JavaScript and Python, as real processes, and the manual's exchange."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import dsmc
from dsmc.cli.shipped_examples import copy_examples
from tests.support.common import ROOT
from tests.support.drivers import DRIVERS, needs_node
from tests.support.manual import find_blocks

COMMIT, RAFT = ROOT / "specs/guide/atomic_commit.dsm", ROOT / "specs/etcd_raft.dsm"
ORDERS = ROOT / "specs/order_service.dsm"
GOPATH = Path("/usr/share/gocode")

needs_go = pytest.mark.skipif(not shutil.which("go"), reason="Go is not installed")
needs_raft = pytest.mark.skipif(
    not (GOPATH / "src/go.etcd.io/etcd/raft").is_dir(),
    reason="golang-etcd-server-dev is not installed",
)


def build(source, folder, *edits):
    """Return the command of a shipped program, after replacing some of its text."""
    text = (DRIVERS / source).read_text(encoding="utf-8")
    for old, new in edits:
        assert text.count(old) == 1
        text = text.replace(old, new)
    path = folder / Path(source).name
    path.write_text(text, encoding="utf-8")
    if path.suffix == ".js":
        return ["node", path]
    if path.suffix == ".py":
        return [sys.executable, path]
    settings = {**os.environ, "GO111MODULE": "off", "GOPATH": str(GOPATH)}
    subprocess.run(["go", "build", "-o", "program", path], cwd=folder, env=settings, check=True)
    return [folder / "program"]


def report(run_drive, *words):
    result = run_drive("--json", *words)
    (found,) = json.loads(result.stdout)
    return result.exit_code, found


@pytest.mark.not_in_ci("go")
@pytest.mark.parametrize(
    "name", [pytest.param("go", marks=needs_go), pytest.param("js", marks=needs_node)]
)
def test_two_phase_commit_conforms(run_drive, name, tmp_path):
    command = build(f"atomic_commit/commit.{name}", tmp_path)
    for options in ([], ["--role", "Coordinator"], ["--faults", "restart Participant at most 1"]):
        code, found = report(run_drive, COMMIT, "--runs", 40, *options, "--", *command)
        assert (code, found["verdict"]) == (0, "conforms")
        assert found["compared"]["messages"] > 100
        assert options or found["uncovered"] == []


@pytest.mark.not_in_ci("go")
@pytest.mark.parametrize(
    ("name", "line"),
    [
        pytest.param("go", "c.disk.Commit = commit", marks=needs_go),
        pytest.param("js", "this.disk.commit = commit;", marks=needs_node),
    ],
)
def test_an_unlogged_decision_is_found(run_drive, name, line, tmp_path):
    result = run_drive(COMMIT, "--", *build(f"atomic_commit/commit.{name}", tmp_path, (line, "")))
    assert result.exit_code == 1
    assert "differs in step 7" in result.stdout
    assert "spec: Coordinator sends Commit() to Participant.1" in result.stdout
    assert "code: Coordinator sends Abort() to Participant.1" in result.stdout


@needs_go
@needs_raft
def test_raft_conforms_under_loss_duplication_and_restarts(run_drive, tmp_path):
    command = build("etcd_raft/main.go", tmp_path)
    code, found = report(run_drive, RAFT, "-D", "TERMS=3", "--runs", 60, "--", *command)
    assert (code, found["uncovered"]) == (0, [])
    assert [fault.split()[0] for fault in found["faults"]] == ["restart", "lose", "duplicate"]


@needs_go
@needs_raft
def test_raft_differs_if_its_vote_is_not_persisted(run_drive, tmp_path):
    edit = "s.disk.HardState = ready.HardState", "s.disk.HardState.Term = ready.HardState.Term"
    command = build("etcd_raft/main.go", tmp_path, edit)
    result = run_drive(RAFT, "-D", "TERMS=3", "--out", tmp_path, "--", *command)
    picture = (tmp_path / "etcd_raft/mismatch.svg").read_text(encoding="utf-8")
    assert result.exit_code == 1
    assert "differs from the spec in step 4" in picture
    assert ".voted is null" in picture
    assert all(line in result.stdout for line in find_blocks("drive", "text")[-1].splitlines())


@pytest.mark.not_in_ci("py")
@pytest.mark.parametrize(
    ("language", "read"),
    [("py", "db.read_for_update"), pytest.param("js", "db.readForUpdate", marks=needs_node)],
)
def test_the_order_service_conforms_and_needs_its_lock(run_drive, language, read, tmp_path):
    copy_examples(["order_service"], tmp_path)
    folder = tmp_path / "specs/drivers/order_service"
    command = find_blocks("services", "sh")[0].split()
    options = command[command.index("--role") : command.index("--")]
    words = [
        ORDERS,
        *options,
        "--runs",
        10,
        "--",
        *build(f"order_service/adapter.{language}", folder),
    ]
    code, found = report(run_drive, *words)
    assert (code, found["not_compared"]["components"]) == (0, [])
    build(f"order_service/service.{language}", folder, (read, "db.read"))
    reasons = "\n".join(report(run_drive, *words)[1]["trace"]["reasons"])
    assert reasons == find_blocks("services", "text")[0].strip()


@needs_node
def test_the_order_service_gives_the_answer_of_the_manual():
    request, answer = (line[2:] for line in find_blocks("services", "text")[1].splitlines())
    hello = {"id": 1, "op": "hello", "constants": {"LIMIT": 1}}
    text = "\n".join(
        [*map(json.dumps, (hello, {"id": 2, "op": "create", "node": "Api"})), request, ""]
    )
    command = ["node", DRIVERS / "order_service/adapter.js"]
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=True)
    assert json.loads(done.stdout.splitlines()[-1]) == json.loads(answer) | {"events": []}


def test_the_python_service_of_the_manual_conforms(monkeypatch):
    monkeypatch.chdir(ROOT)
    names = {"dsmc": dsmc}
    exec(find_blocks("services", "python")[0], names)
    assert names["report"].calls > 10


def read_exchange():
    lines = [
        json.loads(line[2:]) for line in find_blocks("reference/drive", "text")[0].splitlines()
    ]
    return lines[::2], lines[1::2]


def test_dsmc_sends_the_requests_of_the_manual(run_drive, program):
    code = f"""
requests, answers = {read_exchange()!r}
def answer(r):
    assert r == requests.pop(0), r
    return answers.pop(0)
"""
    result = run_drive(COMMIT, "--runs", 1, "--", *program(code, "assert not requests"))
    assert result.exit_code == 0, result.output


@needs_node
def test_the_javascript_example_gives_the_answers_of_the_manual():
    requests, answers = read_exchange()
    text = "".join(f"{json.dumps(request)}\n" for request in requests)
    command = ["node", DRIVERS / "atomic_commit/commit.js"]
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=True)
    assert list(map(json.loads, done.stdout.splitlines())) == answers


def test_the_programs_are_copied_with_their_specs(tmp_path):
    copied = {path.name for path in copy_examples(["atomic_commit", "etcd_raft"], tmp_path)}
    assert {"commit.go", "commit.js", "main.go"} <= copied
