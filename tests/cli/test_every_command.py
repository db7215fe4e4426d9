"""Every command, once, as a process. These run in `make test` however long they take."""

import json
import os
import re
import shlex
import subprocess
import sys
from urllib.request import ProxyHandler, build_opener

import pytest

from dsmc.cli import main
from tests.support.common import ROOT

pytestmark = pytest.mark.quick

DSMC = [sys.executable, "-m", "dsmc"]
COUNTER = """spec counter
const MAX = 2
var n: 0..3 = 0
action up when n < MAX { n += 1 }
invariant small { n <= 2 }
"""
COUNTER_PROGRAM = """import json, sys
for request in map(json.loads, sys.stdin):
    n = n + 1 if request["op"] == "action" else 0
    answer = {"hello": {"protocol": 1}, "reset": {}}.get(request["op"], {"state": {"n": n}})
    print(json.dumps({"id": request["id"], **answer}), flush=True)
"""
#: The arguments, exit code and part of the output of each command that ends by itself.
COMMANDS = {
    "new": ("first", 0, "Wrote first.dsm"),
    "examples": ("", 0, "two_phase_commit"),
    "check": ("counter.dsm -D MAX=3", 1, "small is violated after 3 steps"),
    "test": ("expected.dsm", 0, "1 model, 0 not as expected"),
    "simulate": ("counter.dsm -D MAX=3 --runs 5", 1, "small is violated"),
    "prove": ("counter.dsm", 0, "proved"),
    "tolerate": ("{specs}/forgetful_commit.dsm", 0, "restart Coordinator"),
    "cap": ("{specs}/guide/quorum_reads.dsm", 0, "CP: availability is lost"),
    "classify": ("{specs}/guide/write_skew.dsm", 0, "serializable"),
    "solve": ("counter.dsm --for MAX --range MAX=1..3", 0, "MAX"),
    "selfcheck": ("counter.dsm", 0, "All results agree"),
    "mutate": ("counter.dsm", 1, "2 killed, 1 survived"),
    "history": ("check {data}/history.jsonl -g linearizable", 1, "linearizable"),
    "log": (
        "check {data}/election.dsm {data}/logs/north.log {data}/logs/south.log"
        " --rules {data}/logs/text.toml --skew 1s --partial",
        0,
        "conforms",
    ),
    "drive": ("counter.dsm -- {python} counter.py", 0, "conforms"),
    "graph": ("counter.dsm", 0, 's1 -> s2 [label="up"]'),
    "lower": ("counter.dsm", 0, "action up"),
    "fmt": ("--check untidy.dsm", 1, "untidy.dsm"),
    "cache": ("", 0, "Caching is off"),
    "manual": ("faults", 0, "restart"),
    "explain": ("D201", 0, "D201"),
}
if os.name == "nt":  # the searches that need a system compiler are left out there
    COMMANDS["selfcheck"] = ("counter.dsm", 3, "results agree")


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "counter.dsm").write_text(COUNTER)
    (tmp_path / "expected.dsm").write_text(COUNTER + "model two { expect small holds }\n")
    (tmp_path / "untidy.dsm").write_text(COUNTER.replace(" = ", "="))
    (tmp_path / "counter.py").write_text(COUNTER_PROGRAM)
    return tmp_path


def test_no_command_is_left_out():
    assert {*main.list_commands(None)} == {*COMMANDS, "explore", "lsp"}


@pytest.mark.parametrize("command", COMMANDS)
def test_command(command, folder, unpack_release):
    arguments, code, text = COMMANDS[command]
    places = {"specs": ROOT / "specs", "data": unpack_release("0.3.0.dev0-1")}
    places["python"] = sys.executable
    words = [word.format_map(places) for word in shlex.split(arguments)]
    # On Windows, a child gets the empty `DSMC_CACHE` only if the variables are passed to it.
    done = subprocess.run(
        [*DSMC, command, *words],
        cwd=folder,
        env=os.environ,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, text in done.stdout + done.stderr) == (code, True), done


def test_explore(folder):
    command = [*DSMC, "explore", "counter.dsm", "--no-open"]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as server:
        try:
            url = re.search(r"http://127\.0\.0\.1:\d+/\w+/", server.stdout.readline())[0]
            with build_opener(ProxyHandler({})).open(url, timeout=60) as page:
                assert b"<html" in page.read()
        finally:
            server.terminate()


def test_lsp():
    requests = (
        {"id": 1, "method": "initialize", "params": {"capabilities": {}}},
        {"id": 2, "method": "shutdown"},
        {"method": "exit"},
    )
    bodies = (json.dumps({"jsonrpc": "2.0", **request}) for request in requests)
    script = "".join(f"Content-Length: {len(body)}\r\n\r\n{body}" for body in bodies)
    done = subprocess.run([*DSMC, "lsp"], input=script.encode(), capture_output=True, check=False)
    assert (done.returncode, b"definitionProvider" in done.stdout) == (0, True), done
