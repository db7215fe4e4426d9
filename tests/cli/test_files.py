"""Commands lose no data, and accept or explain files as editors save them."""

import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from dsmc.base.files import write_file
from dsmc.checker.api import check, load
from dsmc.cli import pictures
from dsmc.frontend.project import has_models
from dsmc.frontend.syntax import tables
from dsmc.frontend.syntax.tree import make_tree

pytestmark = pytest.mark.quick
needs_modes = pytest.mark.skipif(os.name == "nt", reason="Windows has no modes")

COUNTER = "spec {}\nvar x: 0..3\naction {} when x < 3 {{ x += 1 }}\ninvariant safe {{ x < 2 }}\n"
MESSY, TIDY = b"spec s\nvar x:bool\n", b"spec s\nvar x: bool\n"


@pytest.fixture(autouse=True)
def _in_tmp_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


def assert_both_traces():
    assert sorted(path.name for path in Path("out").iterdir()) == ["m", "m-2"]
    assert "a_one" in Path("out/m/safe.txt").read_text(encoding="utf-8")
    assert "a_two" in Path("out/m-2/safe.txt").read_text(encoding="utf-8")


def test_simultaneous_checks_keep_each_others_traces(monkeypatch):
    reports = []
    for name in ("one", "two"):
        Path(f"{name}.dsm").write_text(COUNTER.format("same", f"a_{name}"))
        reports.append(check(*load(f"{name}.dsm")))

    # Each writer waits after it has chosen its folder, so that the other can choose the same.
    write_trace = pictures._write_trace
    both_have_chosen = threading.Barrier(2, timeout=0.3)

    def wait_and_write(*arguments):
        with suppress(threading.BrokenBarrierError):
            both_have_chosen.wait()
        return write_trace(*arguments)

    monkeypatch.setattr(pictures, "_write_trace", wait_and_write)
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(partial(pictures.write_traces, folder=Path("out")), reports))
    assert sorted(path.name for path in Path("out").iterdir()) == ["same", "same-2"]


@pytest.mark.parametrize("command", ["check", "check --json"])
def test_out_separates_models_with_one_name(run, command):
    for name in ("one", "two"):
        Path(f"{name}.dsm").write_text(COUNTER.format("m", f"a_{name}"))
    for _ in range(2):
        run(*command.split(), "one.dsm", "two.dsm", "--out", "out")
        assert_both_traces()


@pytest.mark.parametrize("command", ["check", "simulate --runs 5"])
def test_out_keeps_another_specs_trace_from_an_earlier_command(run, command):
    for name in ("one", "two", "two", "one"):
        Path(f"{name}.dsm").write_text(COUNTER.format(name, f"a_{name}") + "model m {}")
        run(*command.split(), f"{name}.dsm", "--out", "out")
    assert_both_traces()


def test_graph_without_graphviz_keeps_an_existing_dot_file(run, monkeypatch):
    monkeypatch.setenv("PATH", "")
    Path("s.dsm").write_bytes(TIDY)
    Path("g.dot").write_text("mine")
    assert "g-2.dot" in run("graph", "s.dsm", "--out", "g.svg").stderr
    assert Path("g.dot").read_text() == "mine"


def test_itf_names_are_distinct(run):
    Path("s.dsm").write_text(
        "role A { var n: bool = false; action a { n := true; A_n := 1; A_n_2 := 2 } }\n"
        "var A_n: 0..2\nvar A_n_2: 0..2\ninvariant i { not A.1.n or A_n == A_n_2 }"
    )
    run("check", "s.dsm", "--out", "out")
    trace = json.loads(Path("out/s/i.itf.json").read_bytes())
    assert sorted(trace["vars"]) == ["A_n", "A_n_2", "A_n_3"]
    assert [trace["states"][1][name]["#bigint"] for name in ("A_n", "A_n_2")] == ["1", "2"]


@needs_modes
@pytest.mark.parametrize("link", [os.symlink, os.link])
def test_fmt_keeps_links_and_mode(run, link):
    target = Path("m.dsm")
    target.write_bytes(MESSY)
    target.chmod(0o640)
    link(target, "link.dsm")
    assert run("fmt", "link.dsm").exit_code == 0
    assert target.samefile("link.dsm")
    assert (target.read_bytes(), target.stat().st_mode & 0o777) == (TIDY, 0o640)


def test_fmt_keeps_windows_line_ends_and_byte_order_mark(run):
    messy, tidy = (b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n") for text in (MESSY, TIDY))
    Path("m.dsm").write_bytes(messy)
    run("fmt", "m.dsm")
    assert Path("m.dsm").read_bytes() == run("fmt", "-", input=messy).stdout_bytes == tidy


@pytest.mark.parametrize(("text", "code"), [(TIDY, 0), (MESSY, 1), (b"# caf\xe9", 2)])
def test_fmt_checks_standard_input(run, text, code):
    assert run("fmt", "--check", "-", input=text).exit_code == code


def test_new_keeps_a_dangling_link(run):
    Path("a.dsm").symlink_to("elsewhere")
    assert run("new", "a").exit_code == 2


@needs_modes
def test_new_files_follow_the_umask():
    previous = os.umask(0o077)
    try:
        write_file(Path("private"), "")
    finally:
        os.umask(previous)
    assert Path("private").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("encoding", ["UTF-16LE", "UTF-16BE", "UTF-32", "cp1252"])
def test_another_encoding_is_one_error(run, encoding):
    Path("s.dsm").write_text("model m {}\n# café\n", encoding=encoding)
    result = run("test", ".")
    assert (result.exit_code, result.output.count("error[")) == (2, 1)
    assert "save it as UTF-8" in result.output


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_rewritten_spec_keeps_its_encoding(run, encoding):
    text = "\ufeff# café\r\nvar x: bool\r\nmodel m {\r\n  expect states 1\r\n}\r\n"
    spec = Path("s.dsm")
    spec.write_bytes(text.replace(": ", ":").replace("1", "77").encode(encoding))
    assert run("fmt", ".").exit_code == 0
    run("test", ".", "--update")
    assert spec.read_bytes() == text.encode(encoding)
    assert run("test", ".").exit_code == 0


@pytest.mark.parametrize("space", "\u00a0\u2003\u202f\u3000")
def test_unicode_spaces_are_spaces(run, space):
    assert run("fmt", "-", input=TIDY.decode().replace(" ", space)).stdout_bytes == TIDY


def test_an_invisible_character_is_named(run):
    assert "U+200B ZERO WIDTH SPACE" in run("fmt", "-", input="spec s\u200b").stderr


@pytest.mark.parametrize(
    ("data", "ours"),
    [
        (b"digital surface model 1.0", False),
        (b"model of the terrain\n1 2 3", False),
        (b'{\n "model": {}\n}', False),
        (b"\x89\xff\0model\1", False),
        (b"model m of spec.dsm {}", True),
        (b'model m of "spec.dsm"', True),
        (b"model m\n# comment\n{ }", True),
        (b"spec s\nmodel m", True),
    ],
)
def test_only_our_files_are_collected_as_tests(data, ours):
    Path("a.dsm").write_bytes(data)
    assert has_models(Path("a.dsm")) == ours


def test_parse_tables_are_cached_verified_and_cleared(run, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", "cache")
    monkeypatch.delenv("DSMC_CODE_CACHE")
    options = {
        "parser": "lalr",
        "lexer": "basic",
        "postlex": SimpleNamespace(always_accept=(), process=iter),
    }

    def load():
        parser = tables.load_parser('start: "word"', options)
        assert make_tree(parser, list(parser.lex("word"))).rule == "start"
        return parser.source_path == "<deserialized>"

    assert (load(), load()) == (False, True)
    (path,) = Path("cache").iterdir()
    path.write_bytes(path.read_bytes().replace(b"word", b"wore"))
    assert (load(), load()) == (False, True)
    run("cache", "--clear")
    assert not path.exists()
