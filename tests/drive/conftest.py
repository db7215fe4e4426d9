"""Runs `dsmc drive` on small programs in Python."""

import sys
from functools import partial

import pytest

#: The test's code follows the head. It defines `step(r)`, which answers the requests to nodes, and
#: may replace `answer(r)`, which also answers the first two kinds.
HEAD = """
import json, os, sys, time
def answer(r):
    if r["op"] == "hello":
        return {"protocol": 1, **globals().get("HELLO", {})}
    return {} if r["op"] == "reset" else step(r) or {}
"""
LOOP = """
for r in map(json.loads, sys.stdin):
    print(json.dumps({"id": r["id"], **answer(r)}), flush=True)
"""


@pytest.fixture
def run_drive(run_dsmc):
    return partial(run_dsmc, "drive", catch_exceptions=False)


@pytest.fixture
def program(spec):
    """Writes a program, and gives its command."""
    return lambda code, end="": [sys.executable, "-S", spec(HEAD + code + LOOP + end, "program.py")]


@pytest.fixture
def drive(run_drive, spec, program):
    """Drives the code of a program through the text of a spec."""

    def drive(text, code, *options, end=""):
        return run_drive(spec(text), "--runs", 5, *options, "--", *program(code, end))

    return drive
