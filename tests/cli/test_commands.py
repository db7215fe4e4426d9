"""The command line: what it prints, where, and its exit codes."""

from __future__ import annotations

import errno
import importlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

import dsmc.checker.api
import dsmc.cli
from dsmc.base.files import write_file
from dsmc.cli import main
from tests.support.common import ROOT
from tests.support.interrupts import interrupted

COUNTER = """spec counter
const N: 1..9 = 2
var n: 0..9 = 0
message Ping
role A { start { send Ping to B.1 } }
role B { on Ping { n := 0 } }
action up when n < N { n += 1 }
## It stays small.
invariant below_3 { n < 3 }
invariant below_2 { n < 2 }
reachable two { n == 2 }
"""
MODELS = """
model good {
  expect below_3 holds
  expect below_2 violated in 2 steps
}
model bad {
  expect below_2 holds
}
"""


@pytest.fixture
def counter(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A spec in the folder that one is in."""
    monkeypatch.chdir(tmp_path)
    Path("counter.dsm").write_text(COUNTER, encoding="utf-8")
    return Path("counter.dsm")


@pytest.fixture
def models(counter: Path) -> Path:
    """The same with two models."""
    counter.write_text(COUNTER + MODELS, encoding="utf-8")
    return counter


def run(*args: str | Path | int, input: str | None = None) -> Result:
    return CliRunner().invoke(main, [str(a) for a in args], input=input)


def program(*args: str | Path, **rest: object) -> subprocess.CompletedProcess[str]:
    """The program in a process of its own."""
    return subprocess.run(
        [sys.executable, "-m", "dsmc", *map(str, args)],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        **rest,  # type: ignore[call-overload]
    )


# ---------------------------------------------------------------- exit codes


def test_all_as_expected(models: Path) -> None:
    result = run("check", models, "--model", "good")
    assert result.exit_code == 0
    assert "below_2  violated in 2 steps" in result.output


def test_not_as_expected(models: Path) -> None:
    result = run("check", models)
    assert result.exit_code == 1
    assert "below_2 is violated after 2 steps" in result.output


def test_a_spec_as_it_stands_expects_everything(counter: Path) -> None:
    result = run("check", counter)
    assert result.exit_code == 1
    assert "below_2 is violated" in result.output
    assert "It stays small" not in result.output  # that one holds


@pytest.mark.parametrize(
    ("args", "told"),
    [
        (("no_file.dsm",), "D701"),
        (("--model", "goood"), "did you mean `good`"),
        (("-p", "below_4"), "D704"),
        (("-D", "M=2"), "unknown constant `M`"),
        (("-D", "N=12"), "12"),
        (("--faults", "crash C at most 1"), "unknown role `C`"),
        (("--faults", "crahs A at most 1"), "crash"),
        (("--max-states", "0"), "max-states"),
        (("--max-memory", "plenty"), "is not a size"),
        (("--max-memory", "0"), "is not a size"),
        (("--no-such-option",), "no-such-option"),
    ],
)
def test_mistakes(models: Path, args: tuple[str, ...], told: str) -> None:
    """2, with a message on what is wrong, and nothing on standard output."""
    files = () if args[0].endswith(".dsm") else (models,)
    result = run("check", *files, *args)
    assert result.exit_code == 2
    assert told in result.stderr
    assert "Traceback" not in result.stderr
    assert result.stdout == ""


def test_a_mistake_in_the_spec(counter: Path) -> None:
    counter.write_text(COUNTER.replace("n < 3", "m < 3"), encoding="utf-8")
    result = run("check", counter)
    assert result.exit_code == 2
    assert "D201" in result.stderr
    assert "counter.dsm:9:21" in result.stderr


def test_a_limit(counter: Path) -> None:
    text = COUNTER.replace("n < 2 }", "n < 9 }").replace("0..9 = 0", "0..9 in 0..9")
    counter.write_text(text.replace("n < 3 }", "n < 10 }"), encoding="utf-8")
    assert run("check", counter, "--max-states", "1", "-p", "below_3").exit_code == 3


def test_a_surprise_outweighs_a_limit(models: Path) -> None:
    assert run("check", models, "no_file.dsm").exit_code == 2
    grows = "spec grows\nnetwork fifo\nmessage M\nmessage N\nquiescent a { true }\n"
    grows += "role A { action ask { send M to A.1; send N to A.1 } }\n"
    Path("grows.dsm").write_text(grows, encoding="utf-8")
    assert run("check", "grows.dsm", "--no-strict").exit_code == 3
    assert run("check", models, "grows.dsm", "--no-strict").exit_code == 1


@pytest.mark.usefixtures("capsys")  # `entry` forks if its output is not captured
def test_a_bug_of_ours(counter: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """4, a sentence, and a file with the details: no traceback for people."""

    def broken(*_: object) -> None:
        raise ZeroDivisionError("the details")

    monkeypatch.setattr(dsmc.checker.api, "check_design", broken)
    monkeypatch.setattr(sys, "argv", ["dsmc", "check", str(counter)])
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with pytest.raises(SystemExit) as caught:
        dsmc.cli.entry()
    assert caught.value.code == 4
    (details,) = tmp_path.glob("dsmc-bug-*.txt")
    assert "Traceback" in details.read_text(encoding="utf-8")


def test_a_bug_is_told_without_a_traceback(
    counter: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def broken(*_: object, **__: object) -> None:
        raise ZeroDivisionError("the details")

    monkeypatch.setattr(dsmc.checker.api, "check_design", broken)
    monkeypatch.setattr(sys, "argv", ["dsmc", "check", str(counter)])
    monkeypatch.setattr("tempfile.tempdir", str(counter.parent.absolute()))
    with pytest.raises(SystemExit):
        dsmc.cli.entry()
    err = capsys.readouterr().err
    assert "This is a bug in dsmc" in err
    assert "the details" in err
    assert "Traceback" not in err


# ---------------------------------------------------------------- check


def test_constants(counter: Path) -> None:
    assert run("check", counter, "-D", "N=1", "-p", "below_2").exit_code == 0
    assert run("check", counter, "-D", "N=2", "-p", "below_2").exit_code == 1


def test_a_constant_goes_before_the_model(models: Path) -> None:
    models.write_text(COUNTER + "model m { const N = 2; expect below_2 violated }\n")
    assert run("check", models).exit_code == 0
    assert run("check", models, "-D", "N=1").exit_code == 1


def test_faults(counter: Path) -> None:
    """They replace those of the spec."""
    one, two = (
        run("check", counter, "--all", "-p", "below_3", *faults).stdout
        for faults in ((), ("--faults", "lose Ping at most 1"))
    )
    assert "6 states" in one  # n, the message in flight or not
    assert "9 states" in two  # or lost


def test_one_of_a_kind(counter: Path) -> None:
    counter.write_text(
        "spec one\nvar x: bool = false\naction a when not x { x := true }\nreachable no { false }\n"
    )
    assert "2 states, 1 transition, depth 2" in run("check", counter, "--detail", "full").stdout


def test_only_some_properties(counter: Path) -> None:
    result = run("check", counter, "-p", "below_3", "-p", "two")
    assert result.exit_code == 0
    assert "below_3" in result.stdout
    assert "below_2" not in result.stdout


def test_out(counter: Path) -> None:
    """Each trace in each format."""
    result = run("check", counter, "--out", "traces")
    folder = Path("traces/counter")
    written = {path.name for path in folder.iterdir()}
    for name in ("below_2", "two"):
        assert {f"{name}.{end}" for end in ("txt", "svg", "dot", "json", "itf.json")} <= written
    assert not any(name.startswith("below_3") for name in written)
    assert str(folder) in result.stdout
    for path in folder.glob("*.json"):
        json.loads(path.read_text(encoding="utf-8"))


@pytest.mark.not_in_ci("/dev/full", "counter.dsm/traces")
@pytest.mark.parametrize("out", ["counter.dsm", "/dev/full", "counter.dsm/traces"])
def test_out_that_cannot_be_written(counter: Path, out: str) -> None:
    result = program("check", counter, "--out", out)
    assert result.returncode == 2
    assert "Traceback" not in result.stderr
    assert result.stderr.strip()


@pytest.mark.not_in_ci(but=["command1"])
@pytest.mark.parametrize(
    "command",
    [
        ["check"],
        ["check", "--json"],
        ["prove", "-k", "3"],
        ["simulate"],
        ["cap"],
        ["solve", "--for", "N"],
    ],
)
def test_what_is_found_is_told_without_pictures(command: list[str], tmp_path: Path) -> None:
    """A folder that cannot be written to is no reason to lose what a long search found."""
    spec = tmp_path / "spec.dsm"
    text = "const N: 1..2 = 1; var n: 0..2 = 0; action up when n < N { n += 1 }; invariant low { n < 2 }"
    spec.write_text(f"spec s; {text}; invariant zero {{ n == 0 }}\n", encoding="utf-8")
    name, *options = command
    result = program(name, spec, *options, "--out", "/proc/nowhere")
    assert result.returncode == 2
    assert "violated" in result.stdout
    assert "error[D707]" in result.stderr
    if "--json" in options:
        assert json.loads(result.stdout)[0]["properties"]


def test_a_full_disk_for_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It is said which file."""
    monkeypatch.setattr(os, "fdopen", _no_space)
    with pytest.raises(OSError, match="No space left") as raised:
        write_file(tmp_path / "trace.txt", "text")
    assert raised.value.filename == str(tmp_path / "trace.txt")
    assert list(tmp_path.iterdir()) == []


def _no_space(handle: int, *_: object, **__: object) -> None:
    os.close(handle)
    raise OSError(errno.ENOSPC, "No space left on device")


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="there is no device that is full")
def test_a_full_disk(counter: Path) -> None:
    with Path("/dev/full").open("w", encoding="utf-8") as full:
        result = subprocess.run(
            [sys.executable, "-m", "dsmc", "check", str(counter)],
            stdout=full,
            stderr=subprocess.PIPE,
            text=True,
            check=False,
            timeout=60,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
        )
    assert result.returncode == 2
    assert "No space left" in result.stderr
    assert "Traceback" not in result.stderr


def test_json(models: Path) -> None:
    result = run("check", models, "--json")
    assert result.exit_code == 1
    good, bad = json.loads(result.stdout)
    assert (good["model"], good["as_expected"]) == ("good", True)
    assert (bad["model"], bad["as_expected"]) == ("bad", False)
    verdicts = {p["name"]: (p["verdict"], p["steps"]) for p in good["properties"]}
    assert verdicts == {
        "below_3": ("holds", None), "below_2": ("violated", 2), "two": ("holds", 2)
    }  # fmt: skip
    assert good["statistics"]["states"] >= 3
    assert bad["surprises"] == [
        {"expected": "below_2 holds", "found": "violated", "unknown": False}
    ]


@pytest.mark.parametrize(
    ("command", "where"),
    [("test", "checker.api.check_design"), ("check", "checker.api.check_design"),
     ("prove", "analyses.prove.prove"), ("simulate", "analyses.simulation.simulate"),
     ("cap", "analyses.cap.cap")],
)  # fmt: skip
@pytest.mark.parametrize("as_json", [False, True])
def test_ctrl_c_between_models(
    command: str, where: str, as_json: bool, models: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What was found of the first is told."""
    models.write_text(f"{COUNTER}servers B\n{MODELS}", encoding="utf-8")
    module, name = where.rsplit(".", 1)
    function = getattr(importlib.import_module(f"dsmc.{module}"), name)
    monkeypatch.setattr(f"dsmc.{where}", interrupted(function, after=1))
    told = run(command, models, *["--json"] * as_json)
    assert told.exit_code in {1, 3}
    assert "interrupted" in told.stderr
    assert [one["model"] for one in json.loads(told.stdout)] == ["good"] if as_json else told.stdout


@pytest.mark.parametrize("command", ["prove", "simulate", "cap", "classify", "selfcheck", "mutate"])
def test_mistakes_as_json_of_each_command(command: str, counter: Path) -> None:
    """As `check` has them."""
    counter.write_text("spec s\nvar n: 0..m\n", encoding="utf-8")
    told = run(command, counter, "--json")
    assert told.exit_code == 2
    (data,) = json.loads(told.stdout)
    assert data == json.loads(run("check", counter, "--json").stdout)[0]
    assert [d["code"] for d in data["mistakes"]] == ["D201"]


def test_mistakes_of_each_model(counter: Path) -> None:
    """One does not hide those of others, nor what is found of them; what all have is told once."""
    wrong = "model a { expect two_ holds }\nmodel b { const M = 1 }\n"
    counter.write_text(f"{COUNTER}{wrong}model c {{ expect below_3 holds }}\n", encoding="utf-8")
    told = run("test", counter)
    assert told.exit_code == 2
    assert ("D407" in told.stderr, "D201" in told.stderr, "counter: c" in told.stdout) == (
        True,
    ) * 3
    counter.write_text(f"{COUNTER}var x: bool = 3\nmodel a {{}}\nmodel b {{}}\n", encoding="utf-8")
    assert run("test", counter).stderr.count("error[") == 1


#: The second model gives a value to a constant that there is not.
SECOND_IS_WRONG = """spec s
const N: 1..2 = 1
history reg: register<0..1> = 0
var n: 0..2 = 0
action up when n < N { n += 1; begin reg.read; end reg.read -> 0 }
invariant low { n < 3 }
model first {}
model second { const M = 1 }
model third {}
"""


@pytest.mark.not_in_ci(but=["command2"])
@pytest.mark.parametrize("as_json", [False, True])
@pytest.mark.parametrize(
    "command",
    [
        ["check"], ["prove"], ["simulate", "--runs", "5"], ["cap"], ["classify"],
        ["solve", "--for", "N"], ["selfcheck"],
    ],
)  # fmt: skip
def test_mistakes_of_one_model_of_several(
    command: list[str], as_json: bool, tmp_path: Path
) -> None:
    """The others are looked at, with each command, and all is told."""
    path = tmp_path / "spec.dsm"
    path.write_text(SECOND_IS_WRONG, encoding="utf-8")
    name, *options = command
    told = run(name, path, *options, *["--json"] * as_json)
    assert told.exit_code == 2
    assert told.stderr.count("error[D201]") == 1
    if as_json:
        first, second, third = json.loads(told.stdout)
        assert (first["model"], third["model"]) == ("first", "third")
        assert [d["code"] for d in second["mistakes"]] == ["D201"]
    else:
        assert "s: first" in told.stdout
        assert "s: third" in told.stdout


TWO_OF_EACH = """spec s
const N: 0..3 = 3
message A
role R {
  var x: 0..3 = 0
  start { send A to self }
  on A { x += 1 }
}
invariant once { R.1.x < 2 }
quiescent arrives { R.1.x > 0 }
"""


def test_a_model_with_two_blocks_of_faults(tmp_path: Path) -> None:
    """They are one, as in a spec: none of the faults is forgotten."""
    spec = tmp_path / "spec.dsm"
    faults = "faults { duplicate at most 1 }\n  faults { lose at most 1 }"
    spec.write_text(f"{TWO_OF_EACH}model m {{\n  {faults}\n}}\n", encoding="utf-8")
    (data,) = json.loads(run("check", spec, "--json").stdout)
    assert {p["name"]: p["word"] for p in data["properties"]} == {
        "once": "violated",
        "arrives": "violated",
    }


@pytest.mark.parametrize("twice", ["const N = 1; const N = 2", "network fifo; network unordered"])
def test_a_model_that_says_something_twice(twice: str, tmp_path: Path) -> None:
    spec = tmp_path / "spec.dsm"
    spec.write_text(f"{TWO_OF_EACH}model m {{ {twice} }}\n", encoding="utf-8")
    assert "D202" in run("check", spec).stderr


def test_no_colour_without_a_terminal(models: Path) -> None:
    for command in (("check", models), ("test", models)):
        result = program(*command)
        assert "\x1b" not in result.stdout + result.stderr
        assert result.returncode == 1


def test_a_closed_pipe(models: Path) -> None:
    """`dsmc check … | head -1` is no failure."""
    result = subprocess.run(
        f"{sys.executable} -m dsmc check {models} --model good | head -c 1",
        shell=True,
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
    )
    assert "Traceback" not in result.stderr
    assert "Exception" not in result.stderr


# ---------------------------------------------------------------- test


def test_test(models: Path) -> None:
    result = run("test", models)
    assert result.exit_code == 1
    assert "2 models, 1 not as expected" in result.stdout
    assert "below_2 is violated" in result.stdout  # in full for the one that is not


def test_test_of_a_folder(models: Path) -> None:
    Path("deep").mkdir()
    Path("deep/other.dsm").write_text(
        'model again of "../counter.dsm" { expect below_2 violated }\n', encoding="utf-8"
    )
    Path("deep/no_properties.dsm").write_text("message Ping\n", encoding="utf-8")
    result = run("test", "deep")
    assert result.exit_code == 0
    assert "1 model, 0 not as expected" in result.stdout
    assert "3 models, 1 not as expected" in run("test").stdout


def test_test_of_nothing(tmp_path: Path) -> None:
    result = run("test", tmp_path)
    assert result.exit_code == 2
    assert "No models" in result.stderr


def test_mistakes_as_json(tmp_path: Path) -> None:
    wrong = tmp_path / "wrong.dsm"
    wrong.write_text("spec wrong\nvar x: 0..nobody\n", encoding="utf-8")
    result = run("check", wrong, "--json")
    (report,) = json.loads(result.stdout)
    assert not report["as_expected"]
    assert [(m["code"], m["line"]) for m in report["mistakes"]] == [("D201", 2)]


def test_test_as_json(models: Path) -> None:
    result = run("test", models, "--json")
    assert result.exit_code == 1
    assert [report["as_expected"] for report in json.loads(result.stdout)] == [True, False]


# ---------------------------------------------------------------- fmt


def test_fmt(counter: Path) -> None:
    messy = COUNTER.replace("n < 3", "n<3")
    counter.write_text(messy, encoding="utf-8")
    result = run("fmt", "--check", counter)
    assert result.exit_code == 1
    assert counter.read_text(encoding="utf-8") == messy
    assert run("fmt", counter).exit_code == 0
    assert "n < 3" in counter.read_text(encoding="utf-8")
    assert run("fmt", "--check", ".").exit_code == 0


def test_fmt_of_standard_input(counter: Path) -> None:
    result = run("fmt", "-", input="spec a\nvar   x:bool\n")
    assert result.exit_code == 0
    assert result.stdout == "spec a\nvar x: bool\n"


def test_fmt_goes_on_after_a_mistake(counter: Path) -> None:
    """Of several files all are told that would change, and all that have mistakes."""
    Path("bad.dsm").write_text("spec s var\n", encoding="utf-8")
    Path("latin.dsm").write_bytes(b"# caf\xe9\n")
    Path("loose.dsm").write_text("spec   s\n", encoding="utf-8")
    told = run("fmt", ".")
    assert told.exit_code == 2
    assert "changed loose.dsm" in told.stdout
    assert "latin.dsm` is not UTF-8 text" in told.stderr
    assert "bad.dsm:1:8" in told.stderr


def test_fmt_of_what_does_not_parse(counter: Path) -> None:
    counter.write_text("spec a\nvar := 3\n", encoding="utf-8")
    assert run("fmt", counter).exit_code == 2
    assert counter.read_text(encoding="utf-8") == "spec a\nvar := 3\n"
    assert run("fmt", "no_file.dsm").exit_code == 2


# ---------------------------------------------------------------- other commands


def test_new(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A spec whose models are as expected, in the usual layout; never over another."""
    monkeypatch.chdir(tmp_path)
    assert run("new", "shop").exit_code == 0
    assert run("test", "shop.dsm").exit_code == 0
    assert run("fmt", "--check", "shop.dsm").exit_code == 0
    before = Path("shop.dsm").read_text(encoding="utf-8")
    result = run("new", "shop")
    assert result.exit_code == 2
    assert "D706" in result.stderr
    assert Path("shop.dsm").read_text(encoding="utf-8") == before


@pytest.mark.not_in_ci("duplicate")
@pytest.mark.parametrize("fault", ["restart Server", "duplicate"])
def test_the_starter_passes_until_a_fault_is_uncommented(tmp_path, monkeypatch, fault):
    monkeypatch.chdir(tmp_path)
    run("new", "shop")
    result, file = run("check", "shop.dsm"), Path("shop.dsm")
    assert result.exit_code == 0
    assert "exclusive is violated, as expected" in result.stdout
    file.write_text(file.read_text().replace("expect exclusive violated", "expect depth 0"))
    result = run("check", "shop.dsm")
    assert (result.exit_code, "add `expect exclusive violated`" in result.stdout) == (1, True)
    file.write_text(file.read_text().replace(f"# {fault}", fault))
    assert run("check", "shop.dsm", "-m", "declared_faults").exit_code == 1


@pytest.mark.parametrize("name", ["two words", "lock", "a/b", "../a", "9", "é"])
def test_new_needs_a_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    """One that the spec can have."""
    monkeypatch.chdir(tmp_path)
    result = run("new", name)
    assert result.exit_code == 2
    assert "D706" in result.stderr
    assert list(tmp_path.iterdir()) == []


def test_lower(counter: Path) -> None:
    result = run("lower", counter, "-D", "N=3")
    assert result.exit_code == 0
    assert "when n < 3" in result.stdout
    for to, comment in (("python", "#"), ("c", "/*")):
        code = run("lower", counter, "-D", "N=3", "--to", to).stdout
        assert "counter.dsm:" in code
        assert comment in code
    assert run("lower", counter, "--model", "x").exit_code == 2


def test_explain() -> None:
    page = run("explain", "D201")
    assert page.exit_code == 0
    assert page.stdout.startswith("D201: unknown name\n\nNo declaration of this name is in scope.")
    wrong, right = page.stdout.split("This version does not:")
    assert "invariant small { y < 3 }" in wrong
    assert "invariant small { x < 4 }" in right
    assert run("explain", "201").stdout == page.stdout
    assert run("explain", "d201").stdout == page.stdout

    result = run("explain", "D999")
    assert result.exit_code == 2
    assert "D999" in result.stderr


def test_graph(counter: Path) -> None:
    result = run("graph", counter)
    assert result.exit_code == 0
    assert result.stdout.startswith("digraph")
    assert result.stdout.count('[label="n = ') == 6
    assert run("graph", counter, "-p", "nope").exit_code == 2


def test_graph_of_too_many_states(counter: Path) -> None:
    result = run("graph", counter, "--max-states", "4")
    assert result.exit_code == 3
    assert "more than 4 states" in result.stderr
    assert result.stdout.count('[label="n = ') == 4


def graph_to(counter: Path, name: str) -> str:
    """The graph in a file, and what is said about it."""
    result = run("graph", counter, "--out", name, "-p", "below_2")
    assert result.exit_code == 0
    return result.stderr


def test_graph_to_a_file(counter: Path) -> None:
    assert "wrote g.dot" in graph_to(counter, "g.dot")
    assert "color=red" in Path("g.dot").read_text(encoding="utf-8")


@pytest.mark.skipif(shutil.which("dot") is None, reason="Graphviz is not installed")
def test_drawn_graph(counter: Path) -> None:
    assert "wrote g.svg" in graph_to(counter, "g.svg")
    assert "<svg" in Path("g.svg").read_text(encoding="utf-8")


def test_graph_without_graphviz(counter: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What could be drawn is written down."""
    monkeypatch.setenv("PATH", "")
    said = graph_to(counter, "g.svg")
    assert "`dot` is not installed: wrote g.dot instead" in said
    assert "color=red" in Path("g.dot").read_text(encoding="utf-8")


def test_simulate(models: Path) -> None:
    """What a model expects is no surprise."""
    result = run("simulate", models, "-m", "good", "--runs", 5, "--depth", 9, "--out", "out")
    assert result.exit_code == 0
    assert "below_2  violated in 2 steps" in result.output
    assert "below_3  unknown (no violation in 5 runs)" in result.output
    assert Path("out/good/below_2.svg").exists()
    assert run("simulate", models, "--runs", 5).exit_code == 1
    assert run("simulate", models, "-p", "below_4").exit_code == 2


def test_simulate_as_json(counter: Path) -> None:
    result = run("simulate", counter, "--json", "--runs", 5, "-p", "below_2")
    (data,) = json.loads(result.output)
    assert result.exit_code == 1
    assert data["plan"] == {"runs": 5, "depth": 100, "seed": 0, "scheduler": "uniform"}
    assert [p["steps"] for p in data["properties"]] == [2]
    assert sum(a["taken"] for a in data["actions"]) == data["statistics"]["steps"]


@pytest.mark.parametrize(
    "command",
    [
        "",
        "check",
        "test",
        "fmt",
        "lower",
        "graph",
        "explain",
        "new",
        "cache",
        "simulate",
        "mutate",
        "cap",
        "classify",
        "prove",
    ],
)
def test_help(command: str) -> None:
    result = run(*([command] if command else []), "--help")
    assert result.exit_code == 0
    assert "Usage:" in result.stdout


def test_cache_says_that_nothing_is_kept_in_tests() -> None:
    """More of it: test_cache.py."""
    result = run("cache")
    assert (result.exit_code, result.output[:15]) == (0, "Caching is off:")


def test_mutate(counter: Path) -> None:
    result = run("mutate", counter, "-D", "N=2")
    assert result.exit_code == 1
    assert "n < N → n <= N" in result.output
    assert "below_3 violated in 3 steps" in result.output
    assert run("mutate", counter, "-D", "M=2").exit_code == 2


def test_history() -> None:
    """The rest is in tests/histories/test_command.py."""
    result = run(
        "history", "check", ROOT / "tests/data/histories/register.edn", "-g", "linearizable"
    )
    assert result.exit_code == 1
    assert "linearizable is violated" in result.output


def test_cap_and_classify() -> None:
    """The tables are those of `tests/analyses/test_cap.py` and `tests/analyses/test_classify.py`."""
    spec = str(ROOT / "specs/cap_register.dsm")
    table = run("cap", spec, "-D", "VERSION=acknowledged", "-D", "WRITERS=1")
    assert table.exit_code == 0
    assert "CP: availability is lost under a partition" in table.output
    matrix = run("classify", spec, "-D", "VERSION=acknowledged", "-D", "WRITERS=1", "--faults", "")
    assert matrix.exit_code == 0
    assert "linearizable" in matrix.output
    assert run("cap", "nowhere.dsm").exit_code == run("classify", "nowhere.dsm").exit_code == 2


def test_prove() -> None:
    """More of it: `tests/analyses/test_proofs.py`."""
    proof = run("prove", ROOT / "specs/ewd840.dsm", "-p", "dijkstra")
    assert proof.exit_code == 0
    assert "holds (proved, k = 1)" in proof.output
    assert run("prove", "nowhere.dsm").exit_code == 2


def test_solve(counter: Path) -> None:
    """The rest is in test_solve.py."""
    table = run("solve", counter, "--for", "N", "--range", "N=1..5", "--property", "below_3")
    assert table.exit_code == 0, table.output
    assert "below_3 holds if and only if N <= 2 (5 combinations)" in table.output
    assert run("solve", counter, "--for", "M").exit_code == 2


def test_selfcheck(counter: Path) -> None:
    """The rest is in test_selfcheck.py."""
    same = run("selfcheck", counter)
    assert same.exit_code == 0, same.output
    assert "All results agree." in same.output
    assert run("selfcheck", "nowhere.dsm").exit_code == 2


def test_drive(counter: Path) -> None:
    """The rest is in tests/drive."""
    missing = run("drive", counter, "--", counter.parent / "no_such_program")
    assert missing.exit_code == 2
    assert "no_such_program" in missing.output


def test_every_command_is_tested() -> None:
    folders = ("cli", "analyses", "histories", "log", "integration/editor", "results/pages")
    paths = [path for folder in folders for path in (ROOT / "tests" / folder).glob("*.py")]
    text = "".join(path.read_text(encoding="utf-8") for path in paths)
    assert [
        name for name in main.commands if not re.search(rf'([(\[]|run_dsmc, )"{name}"', text)
    ] == []


# ---------------------------------------------------------------- warnings

UNHEARD = """message Ask
message Tell
message Ping
role A {
  var asked: bool = false
  action ask when not asked { asked := true; send Ask to A.1; send Ping to A.1 }
  on Tell { skip }
  on Ping { skip }
}
invariant i { A.1.asked or Ping not in network }
"""


def test_warnings(tmp_path: Path) -> None:
    """Told in order, once for all models; they change neither the exit code nor the data."""
    path = tmp_path / "unheard.dsm"
    path.write_text(f"{UNHEARD}model one {{ expect i holds }}\nmodel two {{ expect i holds }}\n")
    for command in ("check", "test"):
        result = run(command, path, "--json", "--no-strict")
        assert result.exit_code == 0
        assert len(json.loads(result.stdout)) == 2
        told = [line for line in result.stderr.splitlines() if line.startswith("warning")]
        assert told == [
            "warning[D801]: no handler or `receive` accepts `Ask`",
            "warning[D802]: `Tell` is never sent",
        ]


def test_procedures_that_nobody_calls_are_warned_of(tmp_path: Path) -> None:
    """Inside a role and outside."""
    path = tmp_path / "uncalled.dsm"
    roles = "role A[2] { var n: 0..3 = 0\n  proc no() { n := wrong }\n  proc yes() { n := 1 }\n"
    path.write_text(
        f"spec uncalled\n{roles}  action go {{ yes() }} }}\nproc nor() {{ wrong := 1 }}\n"
    )
    told = [line for line in run("check", path).stderr.splitlines() if line.startswith("warning")]
    assert told == [
        f"warning[D803]: the procedure `{name}` is never called" for name in ("no", "nor")
    ]


def test_a_message_held_in_a_variable_may_be_of_any_kind(tmp_path: Path) -> None:
    """So nobody is said not to send another."""
    path = tmp_path / "held.dsm"
    path.write_text(UNHEARD.replace("send Ask to A.1", "let m = Tell; send m to A.1"))
    assert run("check", path).stderr == ""


def test_the_list_of_commands_is_not_cut_short() -> None:
    """What each is for stands in one line."""
    listed = run("--help").output.split("Write and check a spec:")[1]
    assert "..." not in listed
    assert listed.split()[0] == "new"
