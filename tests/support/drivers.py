"""Builds and runs the programs and objects that `dsmc drive` and `check_code` test."""

import json
import shutil
import subprocess
import sys

import pytest

from tests.support.common import ROOT

DRIVERS = ROOT / "specs/drivers"
needs_node = pytest.mark.skipif(not shutil.which("node"), reason="Node.js is not installed")

LANGUAGES = pytest.mark.parametrize("language", ["py", pytest.param("js", marks=needs_node)])


def write_program(spec, language, code):
    path = spec(code, f"program.{language}")
    shutil.copy(DRIVERS / f"order_service/protocol.{language}", path.parent)
    return ["node", path] if language == "js" else [sys.executable, "-S", path]


def exchange(command, *ops):
    """Return the answers to requests with these `op`s."""
    text = "".join(json.dumps({"id": n, "op": op, "node": "A"}) + "\n" for n, op in enumerate(ops))
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=True)
    assert not done.stderr
    return list(map(json.loads, done.stdout.splitlines()))


def make_class(**methods):
    """Returns a class whose objects have the `node`, and a dictionary `data`."""

    def build(self, node):
        self.node, self.data = node, {}

    return type("Code", (), {"__init__": build, **methods})
