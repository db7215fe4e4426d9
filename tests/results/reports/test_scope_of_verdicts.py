"""Reports state what their verdicts apply to, and hide nothing that was left unchecked."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from dsmc.base.escaping import escape_workflow_commands
from dsmc.reports import github

SPEC = """spec store
const N: 1..2 = 1
const TWICE = 2 * N
network fifo
message Put lossy
message Unheard
history reg: register<0..1> = 0
role Client { action put when false { send Put to Server.1; send Unheard to Server.1 } }
role Server[N] {
  var n: 0..1 = 0
  on Put { n := 1 }
  action read when n == 0 { begin reg.read(); end reg.read() -> 0; n := 1 }
}
invariant small { forall s in Server: s.n <= TWICE }
servers Server
"""
MODEL = "model m { faults { crash Client at most 1 # why\n }; expect all hold }\n"
COUNTER = "spec c\nvar n: 0..3 = 0\naction up when n < 2 { n += 1 }\n"
FACTS = ("TWICE", "crash Client at most 1", "fifo; lossy for Put", "D801")


@pytest.fixture(autouse=True)
def _in_tmp_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")
    Path("s.dsm").write_text(SPEC + MODEL)


def run_process(command, text=""):
    """Return the output that passes through the real standard streams."""
    args = [sys.executable, "-m", "dsmc", *command.split()]
    done = subprocess.run(args, input=text, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


@pytest.fixture
def run(run_dsmc):
    def run(command, *args):
        return run_dsmc(*command.split(), *args, catch_exceptions=False)

    return run


@pytest.mark.not_in_ci("cap", "check", "classify", "mutate", "prove", "test")
@pytest.mark.parametrize(
    "command",
    [
        "check",
        "test",
        "simulate --runs 2",
        "tolerate",
        "cap",
        "solve --for N",
        "classify",
        "prove",
        "mutate",
    ],
)
def test_every_command_states_its_basis(run, command):
    outputs = [run(command, "s.dsm").stdout]
    has_page = "--html" in run(command, "--help").stdout
    outputs.append(run(command, "s.dsm", "--json", *["--html", "p.html"] * has_page).stdout)
    outputs += [Path("p.html").read_text()] if has_page else []
    assert [fact for text in outputs for fact in FACTS if fact not in text] == []


def test_every_file_of_a_test_run_states_the_basis_and_the_gaps(run):
    properties = "invariant zero { n == 0 }\ninvariant low { n < 2 }\n"
    models = "model gap { expect low violated }\nmodel other { expect zero violated; expect low violated }"
    Path("gap.dsm").write_text(COUNTER + properties + models)
    Path("unused.dsm").write_text(COUNTER)
    result = run(
        "test --junit j.xml --sarif s.sarif --markdown m.md --html p.html --github --no-strict"
    )
    assert result.exit_code == 0
    assert (
        "warning: gap.dsm::gap: zero is violated, and no `expect` line covers it" in result.stdout
    )
    assert "skipped: unused.dsm declares no model" in result.stdout
    for name in ("j.xml", "s.sarif", "m.md", "p.html", "summary.md"):
        text = Path(name).read_text()
        assert [
            fact for fact in (*FACTS, "unused.dsm", "zero is violated") if fact not in text
        ] == []
    result = run("test --json")
    assert json.loads(result.stdout)[0]["uncovered_violations"] == ["zero"]
    assert "unused.dsm" in result.stderr


def test_json_has_the_values_of_constants(run):
    (data,) = json.loads(run("check s.dsm -D N=2 --json --fairness none").stdout)
    assert (data["constants"], data["fairness"]) == ({"N": "2", "TWICE": "4"}, "none")


def test_a_spec_without_properties_says_so(run):
    Path("c.dsm").write_text(COUNTER)
    assert "has no properties" in run("check c.dsm").stdout
    assert "has no properties" not in run("check s.dsm").stdout


@pytest.mark.parametrize(
    ("command", "flag"),
    [("check", "--faults"), ("simulate --runs 1", "--faults"), ("tolerate", "--up-to")],
)
def test_faults_add_up(run, command, flag):
    result = run(
        command, "s.dsm", "--json", flag, "crash Server at most 1 # a", flag, "lose at most 1 # b"
    )
    assert json.loads(result.stdout)[0]["faults"] == ["crash Server at most 1", "lose at most 1"]


def test_models_and_varied_constants_add_up(run):
    Path("c.dsm").write_text(
        f"{COUNTER}const A: 0..1 = 0\nconst B: 0..1 = 0\ninvariant i {{ A <= B }}\n"
    )
    assert json.loads(run("solve c.dsm --for A --for B --json").stdout)[0]["constants"]
    assert "A = 0 or 1, B = 0 or 1" in run("solve c.dsm --for A --for B").stdout
    Path("c.dsm").write_text(COUNTER + "model a {}\nmodel b {}\nmodel c {}")
    assert [one["model"] for one in json.loads(run("check c.dsm -m a -m c --json").stdout)] == [
        "a",
        "c",
    ]
    assert run("check c.dsm -m absent -m a").exit_code == 2


@pytest.mark.parametrize(
    ("command", "overridden", "last"),
    [
        ("check c.dsm --no-cache", "--fairness declared", "--fairness none"),
        ("lower two.dsm", "-m a", "-m b"),
        ("graph c.dsm", "-p other", "-p ends"),
        ("solve c.dsm --for N", "--range N=1..1", "--range N=2..2"),
        ("history check h.edn -g linearizable", "--initial 0", "--initial 1"),
    ],
)
def test_the_last_value_counts_with_a_warning(run, command, overridden, last):
    text = COUNTER.replace("action up when n < 2", "const N = 1\nfair action up when n < N")
    Path("c.dsm").write_text(text + "eventually ends { n > 0 }")
    Path("two.dsm").write_text(text + "model a {}\nmodel b { const N = 2 }")
    Path("h.edn").write_text(
        "{:process 0 :type :invoke :f :read :value nil}\n{:process 0 :type :ok :f :read :value 1}"
    )
    alone, both = run(f"{command} {last}"), run(f"{command} {overridden} {last}")
    assert both.exit_code == alone.exit_code != 2
    times = re.compile(r"  time: .*|\d\.\d+ s")
    assert times.sub("", both.stdout) == times.sub("", alone.stdout)
    assert ("using the last" in both.stderr, "using the last" in alone.stderr) == (True, False)


def test_only_files_that_no_model_uses_are_skipped(run):
    Path("s.dsm").write_text('import "part.dsm"\ninvariant small { n < 3 }')
    Path("part.dsm").write_text(COUNTER)
    Path("m.dsm").write_text('model m of "s.dsm" {}')
    Path("upper.DSM").write_text("")
    Path("dangling.dsm").symlink_to("absent")
    Path("env/site-packages").mkdir(parents=True)
    lines = [line.split() for line in run("test").stdout.splitlines()]
    skipped = [words[1] for words in lines if words[0] == "skipped:"]
    assert skipped == ["dangling.dsm", "env/site-packages", "upper.DSM"]


@pytest.mark.parametrize("text", ['Model m of "s.dsm" {}', COUNTER + "modle m { expect all hold }"])
def test_a_misspelt_model_is_an_error(run, text):
    Path("typo.dsm").write_text(text)
    result = run("test")
    assert (result.exit_code, "typo.dsm" in result.stderr) == (2, True)


def test_fmt_leaves_installed_packages(run):
    Path("env/site-packages").mkdir(parents=True)
    Path("env/site-packages/other.dsm").write_text("spec   other")
    assert run("fmt --check env").exit_code == 0


def test_ci_formats_carry_assertion_messages_and_counterexamples():
    text = '## ::stop-commands::x\naction test { assert n < 2, "{n} ##[group] big" }\nmodel m {}'

    def observe(prefix):
        Path("s.dsm").write_text(prefix + COUNTER + text)
        output = run_process("test --github --sarif s.sarif")
        return output, json.loads(Path("s.sarif").read_text())["runs"][0]["results"][0]

    output, result = observe("")
    _cause, annotation = (line for line in output.splitlines() if line.lstrip().startswith("::"))
    assert annotation.endswith("%0A{n} ## [group] big")
    assert "##[" not in output
    assert "{{n}}" in result["message"]["text"]
    steps = [step["location"] for step in result["codeFlows"][0]["threadFlows"][0]["locations"]]
    assert [step["physicalLocation"]["region"]["startLine"] for step in steps] == [3, 3, 5]
    assert observe("\n")[1]["partialFingerprints"] == result["partialFingerprints"]


@pytest.mark.parametrize("encoding", ["utf-8", "ascii"])
def test_recorded_values_are_no_runner_commands(monkeypatch, encoding):
    monkeypatch.setenv("PYTHONIOENCODING", encoding)
    row = {"session": "a", "f": "read", "result": "##[error]x", "invoked": 1, "returned": 2}
    write = {"session": "a", "f": "write", "arg": 1, "invoked": -1, "returned": 0}
    Path("h.jsonl").write_text(json.dumps([write, row]))
    output = run_process("history check h.jsonl -g linearizable")
    assert "## [error]x" in output
    assert "##[" not in output


def test_runner_commands_are_escaped_and_json_keeps_its_value():
    text = "::a\n \t::b\r::c a::b ##[d] ##vso[e] ##teamcity[f] section_start:1:g"
    assert escape_workflow_commands(text) == (
        ": :a\n \t: :b\r: :c a::b ## [d] ##vso [e] ##teamcity [f] section_start :1:g"
    )
    document = escape_workflow_commands(json.dumps({text: [text]}, indent=1))
    assert json.loads(document) == {text: [text]}
    assert not re.search(r"#\w*\[|start:", document)


def test_formatted_source_is_not_escaped():
    text = 'action a { assert false, "##[x]" }\n'
    assert '"##[x]"' in run_process("fmt -", text)


def test_github_limits(run, monkeypatch):
    models = "".join(f"model m{n} {{ expect all hold }}\n" for n in range(11))
    Path("s.dsm").write_text(f"{COUNTER}invariant zero {{ n == 0 }}\n{models}")
    Path("summary.md").write_text("x" * 500)
    monkeypatch.setattr(github, "_MAX_SUMMARY", 4000)
    assert "only 10 of 11 errors" in run("test --github --no-minimise").stdout
    summary = Path("summary.md").read_text()
    assert 3500 < len(summary.encode()) <= 4000
    assert ("Omitted" in summary, summary.count("### s.dsm")) == (True, 11)
    assert "### What went wrong" in summary


@pytest.mark.parametrize("command", ["check", "test"])
@pytest.mark.parametrize(
    "prop",
    [
        "invariant p { n < 2 }",
        "action a { assert n < 2 }",
        "action a when n == 2 { n += 2 }",
        "eventually always p { n < 2 }",
        "final { n < 2 }\nno deadlock",
    ],
)
def test_out_removes_its_own_stale_traces(run, command, prop):
    formats = "text,svg,dot,json,itf,itf-py,mermaid"
    Path("s.dsm").write_text(f"{COUNTER}{prop}\nmodel m {{ expect all hold }}")
    assert run(command, "s.dsm", "--out", "out", "--trace-format", formats).exit_code == 1
    name = next(Path("out/m").glob("*.txt")).stem
    assert len([*Path("out/m").iterdir()]) == 7
    Path(f"out/m/{name}.txt").write_text(f"my notes: {name} is violated")
    Path(f"out/m/{name}.png").write_text("mine")
    Path("s.dsm").write_text(
        "\n" + Path("s.dsm").read_text().replace("up when n < 2", "up when n < 1")
    )
    assert "removed stale traces" in run(command, "s.dsm", "--out", "out").stdout
    assert sorted(path.suffix for path in Path("out/m").iterdir()) == [".png", ".txt"]


@pytest.mark.parametrize("formats", ["itf", "itf-py", "itf,itf-py"])
@pytest.mark.parametrize("prop", ["invariant p { n < N }", "action a { assert n < N }"])
def test_out_handles_extensions_with_dots(run, prop, formats):
    Path("s.dsm").write_text(f"{COUNTER}const N = 2\n{prop}")
    run("check s.dsm --out out --trace-format", formats)
    assert len([*Path("out/c").iterdir()]) == len(formats.split(","))
    run("check s.dsm --out out -D N=3")
    assert [*Path("out/c").iterdir()] == []


def test_out_keeps_traces_that_may_be_current(run):
    text = "invariant p { n < 2 }\ninvariant q { true }\naction a { assert n < 2 }\nmodel m {}"
    Path("s.dsm").write_text(COUNTER + text)
    Path("other.dsm").write_text("spec other\nvar b: bool\ninvariant p { true }\nmodel m {}")
    run("check s.dsm --out out")
    before = sorted(Path("out/m").iterdir())
    for command in (
        "check s.dsm -p q",
        "check s.dsm --max-states 1",
        "check other.dsm",
        "simulate s.dsm --depth 1",
    ):
        run(command, "--out", "out")
        assert sorted(Path("out/m").iterdir()) == before, command


@pytest.mark.skipif(not shutil.which("dot"), reason="needs Graphviz")
def test_out_removes_stale_images(run):
    Path("s.dsm").write_text(COUNTER + "const N = 2\ninvariant p { n < N }")
    run("check s.dsm --out out --trace-format png,pdf")
    assert len([*Path("out/c").iterdir()]) == 2
    run("check s.dsm --out out -D N=3")
    assert [*Path("out/c").iterdir()] == []
