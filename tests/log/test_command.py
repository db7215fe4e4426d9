"""The command `log check` and its outputs."""

import json
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

import dsmc

SPEC = """spec counter
event counted(n: 0..9)
event halted
role Counter { var count: 0..9 = 0
  action add when count < 9 { count += 1; emit counted(count) }
  action halt when count == 9 { emit halted } }
"""
RULES = "[events]\ncounted = 'count=(?P<n>\\d+)'\n"
MARKUP = "</script><b>&"


@pytest.fixture
def check(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(log, *options, spec=SPEC, rules=RULES):
        for name, text in (("c.dsm", spec), ("r.toml", rules), ("c.log", log)):
            (tmp_path / name).write_text(text)
        return run_dsmc("log", "check", "c.dsm", "c.log", "--rules", "r.toml", *options)

    return run


def test_conforming_logs_report_what_they_leave_untested(check):
    result = check("count=1\nnoise\ncount=2\n")
    assert result.exit_code == 0
    for line in ("2 lines matched, 1 skipped", "never logged: halted", "Counter halt (line 6)"):
        assert line in result.output
    assert "compared" not in result.output
    assert dsmc.check_logs("c.dsm", "c.log", rules="r.toml").conforms


@pytest.mark.parametrize(
    ("rule", "caveat"),
    [
        (r"'count=(\d+)'", "`counted.n` was never compared"),
        ("''", "`counted.n` was never compared"),
        (r"['count=(?P<n>1)', 'count=\d+']", "`counted.n` was not compared in 1 of 2 lines"),
    ],
    ids=["unnamed group", "empty pattern", "one of two rules"],
)
def test_a_field_that_no_rule_captures_is_named(check, rule, caveat):
    rules = f"[events]\ncounted = {rule}\n"
    result = check("count=1\ncount=7\n", rules=rules)
    assert result.exit_code == 0
    assert result.output.count(caveat) == 1
    assert "(?P<n>…)" in result.output

    (data,) = json.loads(check("count=1\ncount=7\n", "--json", rules=rules).stdout)
    (found,) = data["caveats"]
    assert found["kind"] == "assumption"
    assert found["message"].startswith(caveat)


def test_every_output_has_the_divergence_and_keeps_log_text_as_text(check, tmp_path):
    outputs = ("--json", "--junit", "r.xml", "--html", "r.html", "--out", "out")
    result = check(f"count=1\ncount=3 {MARKUP}\x07\n", *outputs)
    (data,) = json.loads(result.stdout)
    (line,) = data["unexplained"]
    assert (result.exit_code, data["verdict"], line["file"], line["line"]) == (
        1,
        "diverges",
        "c.log",
        2,
    )
    failure = ET.parse(tmp_path / "r.xml").find(".//failure")
    assert failure.get("message") == "diverges at c.log:2"
    assert MARKUP in failure.text
    page = (tmp_path / "r.html").read_text()
    assert "it would emit counted(2)" in page
    assert MARKUP not in page
    picture = (tmp_path / "out/counter/next_line.svg").read_text()
    assert "the next log line is impossible" in picture
    assert "next_line" not in picture


@pytest.mark.parametrize(("count", "code"), [(3, 1), (99, 2)], ids=["divergence", "bad value"])
def test_bidirectional_controls_in_a_log_are_not_printed(check, count, code):
    result = check(f"count=1\ncount={count} \u202eab\u2066cd\n")
    assert result.exit_code == code
    assert f"count={count} " in result.output
    assert not {"\u202e", "\u2066"} & set(result.output)


def test_the_skew_in_python_is_seconds_or_as_for_the_flag(check):
    assert check("count=1\n", "--skew", "soon").exit_code == 2
    for skew, seconds in (("50ms", 0.05), ("2m", 120), (1.5, 1.5), ("any", None)):
        assert dsmc.check_logs("c.dsm", "c.log", rules="r.toml", skew=skew).skew == seconds
    for skew in ("soon", "-1s", -1, float("nan")):
        with pytest.raises(ValueError, match="not a duration"):
            dsmc.check_logs("c.dsm", "c.log", rules="r.toml", skew=skew)


@pytest.mark.parametrize(
    ("log", "options", "reason"),
    [
        ("noise\n", (), "no line of the logs is an event"),
        ("count=1\ncount=2\ncount=3\n", ("--max-states", "2"), "the limit of 2 states"),
    ],
)
def test_an_unknown_verdict_is_a_junit_error(check, tmp_path, log, options, reason):
    result = check(log, "--junit", "r.xml", *options)
    assert result.exit_code == 3
    assert f"unknown: {reason}" in result.output
    assert ET.parse(tmp_path / "r.xml").find(".//error") is not None


def test_an_interrupt_leaves_the_verdict_unknown(check, monkeypatch):
    def interrupt():
        raise KeyboardInterrupt

    monkeypatch.setattr("dsmc.log.search.poll", interrupt)
    result = check("count=1\n")
    assert (result.exit_code, result.output.splitlines()[0]) == (3, "counter: unknown: interrupted")
    with pytest.raises(KeyboardInterrupt):
        dsmc.check_logs("c.dsm", "c.log", rules="r.toml")


@pytest.mark.parametrize(
    ("spec", "options", "words"),
    [
        ("spec silent\nrole A { action go { skip } }\n", (), "D780"),
        (f"{SPEC}model a {{}}\nmodel b {{}}\n", (), "D781"),
        (SPEC, ("--skew", "soon"), "is not a duration"),
        (SPEC, ("--junit", "c.log"), "does not end in .xml"),
    ],
    ids=("no events", "two models", "skew", "report name"),
)
def test_bad_input_exits_with_2(check, spec, options, words):
    result = check("count=1\n", *options, spec=spec)
    assert result.exit_code == 2
    assert words in result.output


def test_a_spec_among_the_logs_is_refused(check):
    result = check("count=1\n", "c.dsm")
    assert (result.exit_code, "`c.dsm` is a spec" in result.output) == (2, True)


def test_component_assumptions_are_reported_for_any_number_of_ids(run_dsmc, tmp_path):
    nodes = ("api", "relay", "worker1", "worker2")
    lines = (json.dumps({"node": node, "event": "starting"}) for node in nodes)
    (tmp_path / "shop.jsonl").write_text("\n".join(lines))
    spec = Path(__file__).parents[1] / "data/logs/shop/shop.dsm"
    command = ["log", "check", str(spec), str(tmp_path / "shop.jsonl"), "-D", "ORDERS=1000000000"]
    result = run_dsmc(*command)
    assert result.exit_code == 0
    assert "constants: ORDERS = 1000000000" in result.output
    assert "db assumes: no connection is lost" in result.output


def test_rules_are_suggested_only_if_there_are_none(check):
    assert "--rules" not in check('{"msg": "hello"}\n').output
    assert "`--rules`" in dsmc.check_logs("c.dsm", "c.log").reason
