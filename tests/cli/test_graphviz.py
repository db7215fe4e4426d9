"""Graphviz runs within limits, and its failure loses no picture's source."""

import os
import signal
from pathlib import Path

import psutil
import pytest

from dsmc import check, load
from dsmc.base import graphviz
from dsmc.reports.basis import get_basis
from dsmc.reports.commands.check import build_check_document
from dsmc.reports.html import render_section

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs a shell")

SPEC = """spec s
role A { var n: 0..2 = 0; action go when n < 2 { n += 1 } }
invariant one { A.n < 1 }
invariant two { A.n < 2 }"""
HANGS = "echo $$ > pid; exec sleep 600"
FAILS = "echo 'Error: no fonts' >&2; exit 1"


@pytest.fixture
def run(run_dsmc, tmp_path, monkeypatch):
    """Run a command, with a shell script in the place of `dot`."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    Path("s.dsm").write_text(SPEC)

    def run(script, command):
        Path("dot").write_text(f"#!/bin/sh\n{script}\n")
        Path("dot").chmod(0o755)
        return run_dsmc(*command.split())

    return run


def assert_stopped_with_source(result):
    assert result.exit_code == 3
    assert Path("g.dot").read_text().startswith("digraph")
    assert not Path("g.svg").exists()
    assert not psutil.pid_exists(int(Path("pid").read_text()))


def test_the_deadline_ends_a_layout(run, monkeypatch):
    monkeypatch.setattr(graphviz, "_DEFAULT_SECONDS", 2)
    result = run(HANGS, "graph s.dsm --roles --out g.svg")
    assert_stopped_with_source(result)
    assert "did not finish in 2 seconds: wrote g.dot instead" in result.stderr
    assert "`dot -Tsvg g.dot -o g.svg` draws it without a limit" in result.stderr


def test_the_memory_limit_ends_a_layout(run, monkeypatch):
    monkeypatch.setattr(graphviz, "_measure_memory", lambda _: 9 << 30 if has_started() else 0)
    result = run(HANGS, "graph s.dsm --roles --out g.svg --max-memory 8G")
    assert_stopped_with_source(result)
    assert "8192 MiB" in result.stderr


def has_started():
    return Path("pid").exists() and Path("pid").read_text()


def test_ctrl_c_ends_a_layout(run, monkeypatch):
    monkeypatch.setattr(
        graphviz, "poll", lambda: has_started() and signal.raise_signal(signal.SIGINT)
    )
    assert_stopped_with_source(run(HANGS, "graph s.dsm --roles --out g.svg"))


def test_a_failure_keeps_every_trace(run):
    result = run(FAILS, "check s.dsm --out out --trace-format png,text")
    assert "no fonts" in f"{result.stderr}{result.exception}"
    assert {path.name for path in Path("out/s").iterdir()} == {
        "one.dot",
        "one.txt",
        "two.dot",
        "two.txt",
    }
    assert ".png" not in result.stdout


def test_a_page_keeps_the_source(run):
    assert run(FAILS, "check s.dsm --html page.html").exit_code == 1
    report = check(*load("s.dsm"))
    section = render_section(build_check_document(report), get_basis(report))
    assert any("no fonts" in note and "digraph roles" in note for note in section.notes)


@pytest.mark.parametrize("flags", [[], ["--variable", "n"]])
@pytest.mark.parametrize(("top", "is_dense"), [(3, False), (15, True)])
def test_only_a_dense_graph_gets_the_cheap_layout(run_dsmc, spec, flags, top, is_dense):
    path = spec(f"var n: 0..{top} = 0\naction put(v in 0..{top}) {{ n := v }}")
    source = run_dsmc("graph", path, "--threads", "1", *flags).stdout
    assert source.startswith("digraph")
    assert ("nslimit" in source) == is_dense
