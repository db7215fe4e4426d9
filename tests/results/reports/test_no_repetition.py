"""A report shows each bug, verdict and warning once, and never omits a different bug."""

import json
from pathlib import Path

import click
import pytest

from dsmc.checker import api

pytest_plugins = ["pytester"]

COUNTER = """spec counter
const START = 0
const TOP = 4
var n: 0..TOP = START
action up when n < TOP { n += 1 }
invariant small { n < 3 }
model long { expect all hold }
model short { const START = 1; expect all hold }
"""
SAGA = """enum Step { pay }
history s: saga<Step>
role Shop { process { s.begin; s.step(pay); %s } }
guarantee all_or_compensated(s)
"""
REPEATED_STEP = SAGA % "s.compensate(pay); s.step(pay); s.end"
DOUBLE_REFUND = (
    SAGA % "either { s[self].compensate(pay); s[self].compensate(pay) } or { skip }; s[self].end"
)
MODEL = "model m { expect all hold }"
UNHEARD = """message Ping
role A { on start { send Ping to self } }
invariant fine { true }
model a { expect all hold }
model b { expect all hold }
"""


@pytest.fixture
def run(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text, command, **env):
        Path("a.dsm").write_text(text)
        return run_dsmc(*command.split(), "a.dsm", env=env, catch_exceptions=False)

    return run


def test_the_shortest_run_is_shown_and_the_headline_comes_last(run):
    output = run(COUNTER, "test --markdown s.md --out out --trace-format text").stdout
    assert output.count("  start\n") == 1
    assert "FAILED counter: short: small violated in 2 steps\n" in output
    assert (
        "FAILED counter: long: small violated in 3 steps\n  it fails as in a.dsm::short" in output
    )
    failed = output.splitlines()[-2]
    assert failed == "FAILED long, short: small is violated: n is 3, not below 3 [a.dsm:5]"

    summary = Path("s.md").read_text()
    assert summary.count("```mermaid") == 1
    assert summary.splitlines()[-1].startswith("- long, short: small is violated")
    assert Path("out/long/small.txt").exists()


def test_the_full_level_and_json_have_every_run(run):
    output = run(COUNTER, "test --detail full").stdout
    assert output.count("small is violated after") == 2
    assert "in all 2 models" not in output
    reports = json.loads(run(COUNTER, "test --json").stdout)
    assert [len(report["properties"][0]["trace"]["steps"]) for report in reports] == [4, 3]


@pytest.mark.parametrize(
    ("code", "values"),
    [
        ("action a when C == 0 { n := 1 }\naction b when C == 1 { n := 1 }", (0, 1)),
        ("action a { if C { n := 1 } else { n := 1 } }", ("false", "true")),
    ],
    ids=["other code", "other design"],
)
def test_two_bugs_with_one_headline_keep_their_runs(run, code, values):
    text = f"""const C = {values[0]}
    var n: 0..2 = 0
    {code}
    action last when n == 1 {{ n := 2 }}
    invariant small {{ n < 2 }}
    model first {{ expect all hold }}
    model second {{ const C = {values[1]}; expect all hold }}"""
    output = run(text, "test").stdout
    assert output.count("  start\n") == 2
    assert "FAILED first, second:" in output


@pytest.mark.parametrize("expectation", ["all hold", "small holds"])
def test_a_model_keeps_its_further_bug_and_its_caveat(run, expectation):
    text = COUNTER.replace("all hold", expectation)
    text += "invariant own { START == 1 or n < 1 }\n"
    text += "invariant idle { (START == 1 and n == 2) implies n > 0 }"
    output = run(text, "test").stdout
    assert "it fails as in a.dsm::short" in output
    assert "own violated in 1 step" in output
    assert output.count("  start\n") == 2
    assert "long: idle holds, but vacuously" in output


def test_shared_constants_are_stated_once(run):
    output = run(COUNTER.replace("all hold", "small violated"), "test").stdout
    assert output.count("TOP = 4") == 1
    assert "counter, in all 2 models: constants: TOP = 4\n" in output
    assert "constants: START = 1\n" in output


def test_remarks_name_their_spec(run):
    text = DOUBLE_REFUND
    accepting = "{ expect all hold; expect all_or_compensated excuses exactly_once }"
    text += f"model x {accepting}\nmodel y {accepting}\n"
    Path("b.dsm").write_text(f"spec bank\n{text}{MODEL}")
    output = run(f"spec shop\n{text}", "test --markdown s.md b.dsm").stdout
    assert "\nnote: bank: x, y; shop, in all 2 models: all_or_compensated holds, but" in output
    assert "FAILED bank: m: exactly_once violated" in output
    assert "- bank: x, y; shop, in all 2 models: " in Path("s.md").read_text()


def test_an_excuse_that_fails_is_not_also_a_remark(run):
    text = DOUBLE_REFUND + MODEL
    output = run(text, "test").stdout
    assert "FAILED m: exactly_once: Duplicate compensation" in output
    assert "holds, but" not in output


def test_remarks_fit_the_width(run):
    text = COUNTER.replace("all hold", "fine holds") + "invariant fine { true }"
    output = run(text, "test", COLUMNS="60").stdout
    assert "regardless of the state" in " ".join(output.split())
    assert max(map(len, output.splitlines())) <= 60


def test_pytest_refers_to_an_earlier_run(pytester):
    pytester.makefile(".dsm", a=COUNTER + "model again { expect all hold }")
    output = pytester.runpytest("-rN").stdout.str()
    assert output.count("  start\n") == 2
    assert "it fails as in a.dsm::short" in output
    assert "a.dsm::long, a.dsm::short, a.dsm::again: small is violated" in output


@pytest.mark.parametrize(
    ("text", "flags", "is_shown"),
    [
        (REPEATED_STEP, "", False),
        (REPEATED_STEP, "--detail full", True),
        (REPEATED_STEP, "-p all_or_compensated_at_rest", True),
        (SAGA % "either { s.compensate(pay); s.step(pay); s.end } or { skip }", "", True),
    ],
    ids=["consequence", "full", "selected", "own bug"],
)
def test_the_run_of_a_consequence_is_omitted(run, text, flags, is_shown):
    output = run(text, f"check {flags}").stdout
    assert ("all_or_compensated_at_rest  violated" in output) == is_shown
    assert ("in a quiescent state" in output) == is_shown


def test_a_run_at_rest_is_omitted_if_it_violates_the_guarantee_on_the_way(run, monkeypatch):
    # In a large system, the search for the clauses often ends without a verdict.
    monkeypatch.setattr("dsmc.checker.review.clauses.search._may_search", lambda *_: False)
    text = """history s: saga<1..2>
    role Shop { process { s[self].begin; s[self].end; s[self].step(1) } }
    guarantee all_or_compensated(s)"""
    announced = []  # a slow check prints these before its report
    monkeypatch.setattr(
        "dsmc.cli.process.progress.Display.add",
        lambda _, line, trace, text: announced.append(trace),
    )
    output = run(text, "check").stdout
    assert announced
    assert not any("quiescent" in trace.headline for trace in filter(None, announced))
    assert "all_or_compensated  violated" in output
    assert "_at_rest" not in output
    assert "only because" not in output
    assert output.count("  start\n") == 1
    assert "in a quiescent state" not in output


def test_a_consequence_gets_no_diagram(run):
    run(REPEATED_STEP + MODEL, "test --markdown s.md")
    assert Path("s.md").read_text().count("```mermaid") == 1


@pytest.mark.parametrize("text", [SAGA % "s.end", REPEATED_STEP], ids=["holds", "violated"])
def test_clauses_are_listed_only_in_full(run, text):
    assert "requires:" not in run(text, "check").stdout
    assert "requires:" in run(text, "check --detail full").stdout


def test_a_correct_acid_repeats_no_verdict(run):
    text = """history tx: transactions<0..0, 0..1>
    role Store {
      var rows: map<0..0, 0..1>
      on start { tx.begin; tx.read(0, 0); tx.write(0, 1); rows[0] := 1; tx.commit }
    }
    guarantee acid(tx, Store.rows)
    invariant fine { Store.rows[0] <= 1 }"""
    output = run(text, "check").stdout
    assert "acid(tx): consistency is `fine`; isolation is `serializable`\n" in output
    assert "A  atomicity" not in output
    assert "A  atomicity" in run(text, "check --detail full").stdout


@pytest.mark.parametrize("command", ["check", "test"])
def test_a_static_warning_comes_first_and_once_also_from_the_cache(run, command):
    for _ in range(2):
        result = run(UNHEARD, f"{command} --json", DSMC_CACHE="cache")
        assert result.output.startswith("warning[D801]")
        assert result.output.count("warning[D801]") == 1
        for report in json.loads(result.stdout):
            assert [warning["code"] for warning in report["warnings"]] == ["D801"]


@pytest.mark.parametrize("command", ["check", "test"])
def test_a_static_warning_precedes_a_search_and_survives_its_end(run, command, monkeypatch):
    def interrupt(*_):
        click.echo("searching", err=True)
        raise KeyboardInterrupt

    monkeypatch.setattr(api, "decide", interrupt)
    result = run(UNHEARD, f"{command} --json --no-cache")
    assert result.stderr.index("D801") < result.stderr.index("searching")
    assert json.loads(result.stdout)[0]["warnings"][0]["code"] == "D801"


def test_a_warning_that_takes_too_much_work_follows_the_search(run, monkeypatch):
    decide = api.decide

    def announce_search(*arguments):
        click.echo("searching", err=True)
        return decide(*arguments)

    monkeypatch.setattr("dsmc.checker.review.warnings._EARLY_STEPS", 0)
    monkeypatch.setattr(api, "decide", announce_search)
    result = run(UNHEARD, "check --json --no-cache")
    assert result.stderr.index("searching") < result.stderr.index("D801")


def test_an_anomaly_that_violates_two_guarantees_is_told_once(run):
    text = """message M
    history b: broadcast<1..1>
    role A { on start { b.send(1); b.deliver(1); send M to B } }
    role B { on M { either { b.deliver(1) } or { skip } } }
    guarantee reliable(b)
    guarantee exactly_once(b)
    """
    report, ending = run(text + MODEL, "test --detail brief").stdout.split("FAILED m: ")
    assert report.count("Undelivered message") == 1
    assert "the run is the same as for reliable above" in report
    first, second, headline, _ = ending.splitlines()
    assert first == "reliable"
    assert second == "  exactly_once"
    assert headline.startswith("  Undelivered message")
