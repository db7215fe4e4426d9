"""A file that is no spec gets one error, and no file floods the terminal."""

import json
from pathlib import Path

import pytest

pytestmark = pytest.mark.quick

SPEC = "var x: 0..1 = 0\ninvariant small { x < 2 }\n"
TLA = "---- MODULE Clock ----\nVARIABLE hr\nInit == hr \\in 1..12\n====\n"
#: The text of each file, and some words of its error.
FILES = {
    "README.md": (f"# Title\n\nSome words.\n```dsm\n{SPEC}```\n", "Markdown"),
    "Clock.tla": (TLA, "dsmc manual modelling"),
    "renamed.dsm": (TLA, "TLA+"),
    "a.pml": ("byte n;\nactive proctype P() { n++ }\n", "Promela"),
    "a.qnt": ("module a {\n  action step = all { true }\n}\n", "Quint"),
    "a b.edn": ("{:type :invoke, :f :read}\n", "dsmc history check 'a b.edn'"),
    "history.txt": ("0\t:invoke\t:read\tnil\n", "a history"),
    "ops.jsonl": ('{"process": 1, "f": "read"}\n', "a history"),
    "events": ('{"event": "paid"}\n', "dsmc log check SPEC events"),
    "trace.json": ('{"format": "dsmc-trace-1"}', "dsmc manual results"),
    "server.py": ("import os\n\ndef main():\n    pass\n", "dsmc manual drive"),
    "LICENSE": ("Permission is granted, free of charge.\n", "dsmc new"),
}


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run(run_dsmc):
    def run(command, name, text, *flags):
        Path(name).write_text(text)
        return run_dsmc(command, name, *flags, catch_exceptions=False)

    return run


@pytest.mark.parametrize("name", FILES)
def test_a_wrong_file_gets_one_error(run, name):
    text, words = FILES[name]
    for command in ("check", "test", "fmt"):
        result = run(command, name, text)
        assert (result.exit_code, result.stderr.count("error[")) == (2, 1)
        assert "D110" in result.stderr
        assert words in result.stderr


@pytest.mark.parametrize("start", ["", "# ```\n", ";", "\N{NO-BREAK SPACE}"])
def test_a_spec_may_have_any_name(run, start):
    assert run("lower", "spec.md", start + SPEC).exit_code == 0


@pytest.mark.parametrize("name", ["a.dsm", "a.txt", "a"])
@pytest.mark.parametrize("start", ["spce a\n", "// a comment\n", "const N = = 1\n"])
def test_a_spec_with_a_typo_keeps_its_error(run, name, start):
    result = run("check", name, start + SPEC)
    assert result.exit_code == 2
    assert "D110" not in result.stderr


@pytest.mark.parametrize("command", ["check", "test"])
def test_errors_beyond_the_limit_are_counted(run, command):
    text = "".join(f"invariant p{n} {{ typo{n} }}\n" for n in range(23))
    result = run(command, "a.dsm", text, "--json")
    assert result.stderr.count("error[") == 20
    assert "not shown: 3 more errors in `a.dsm`\n\n23 errors." in result.stderr
    assert len(json.loads(result.stdout)[0]["mistakes"]) == 23


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (b"\x89PNG\r\n\x1a\n\0\0", "line 1 has the byte 0x89"),
        ("# a".encode("utf-16-le"), "it contains NUL bytes"),
        ("\n# a".encode("utf-16")[:-1], "line 2 has the byte 0x61"),
        (b"\xef\xbb\xbf\r\n\r# caf\xe9", "line 3 has the byte 0xE9"),
    ],
)
def test_an_undecodable_file_is_told_to_change_its_encoding(run_dsmc, data, words):
    Path("a").write_bytes(data)
    for command in ("check", "test", "fmt"):
        result = run_dsmc(command, "a")
        assert (result.exit_code, result.stderr.count(words)) == (2, 1)
        assert "error[D702]" in result.stderr
        assert "save it as UTF-8" in result.stderr
