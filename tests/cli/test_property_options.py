"""`--property`, `--invariant`, `--reach` and `--show` answer questions without an edit of the spec."""

import json
import re

import pytest

from dsmc import Options, check, load
from dsmc.checker.cache.store import Cache, Store
from dsmc.cli.questions import Questions
from dsmc.reduce.plan import Reductions
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial

COUNTER = """const TOP = 3
var x: 0..3 = 0
var unread: 0..9 = 7
action up when x < TOP { x += 1; if x == 2 { unread := 4 } }
invariant small { x < 1 }
reachable two { x == 2 }
scenario once { up }
"""
MODELS = """model high { expect small violated in 1 step; expect states 4; expect covered }
model low { const TOP = 1; expect states 2 }
"""


@pytest.fixture
def ask(spec, run_dsmc):
    def run(*flags, text=COUNTER):
        return run_dsmc("check", spec(text), "--threads", 1, *flags, catch_exceptions=False)

    return run


def list_shown(ran):
    return re.findall(r"show: (.*)", ran.output)


@pytest.mark.parametrize("name", ["two", "once"])
def test_a_good_run_is_printed_only_if_it_is_named(ask, name):
    headline = rf"(?m)^{name} is (reached|possible)"
    assert re.search(headline, ask("-p", name).output)
    assert not re.search(headline, ask().output)


@pytest.mark.parametrize(
    ("flags", "code"),
    [
        (["--invariant", "x <= TOP"], 0),
        (["--invariant", "x < 2"], 1),
        (["--invariant", "x < 2 # a comment", "-m", "low"], 0),
        (["--invariant", "x < 2", "-m", "high"], 1),
        (["--invariant", "x < 2", "-D", "TOP=1"], 0),
        (["--invariant", "x < 4", "-m", "high", "-p", "small"], 0),
        (["--invariant", "x < 4", "--max-states", 1, "--no-hunt", "--engine", "python"], 3),
        (["--invariant", "let rest = 3 - x; 3 div rest > 0"], 1),
        (["--reach", "x == 3", "-m", "high"], 0),
        (["--reach", "x == 3", "-m", "low"], 1),
    ],
)
def test_the_condition_decides_the_exit_code_whatever_the_model_expects(ask, flags, code):
    ran = ask(*flags, text=COUNTER + MODELS)
    assert ran.exit_code == code, ran.output


def test_repeated_conditions_are_numbered_in_their_order(ask):
    ran = ask("--invariant", "x < 4", "--invariant", "x < 2", "--reach", "x == 1", "--json")
    (report,) = json.loads(ran.stdout)
    names = ["asked_invariant", "asked_invariant_2", "asked_reach"]
    assert report["asked"] == dict(zip(names, ["x < 4", "x < 2", "x == 1"], strict=True))
    verdicts = [(prop["name"], prop["verdict"]) for prop in report["properties"]]
    assert verdicts == list(zip(names, ["holds", "violated", "holds"], strict=True))


def test_an_unreachable_goal_names_a_next_step(ask):
    assert "help: `dsmc check --coverage`" in ask("--reach", "unread == 0").output


@pytest.mark.parametrize("option", ["--invariant", "--reach", "--show"])
def test_an_error_points_into_the_expression_once(ask, option):
    ran = ask(option, "1 < unred", text=COUNTER + MODELS)
    assert ran.exit_code == 2
    assert ran.output.count(f"--> {option}:1:5\n   1 | 1 < unred\n           ^^^^^") == 1


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (["--invariant", ""], "D722"),
        (["--invariant", "(x < 1"], "D722"),
        (["--invariant", "true; false"], "D722"),
        (["--invariant", "true } #"], "D722"),
        (["--reach", "true }\naction more { x := 0"], "D722"),
        (["--show", "x }\ninvariant other { true"], "D722"),
        (["--show", "x\udcff"], "error[D1"),
        (["--invariant", "x"], "D301"),
        (["--invariant", "small"], "`--property small`"),
        (["--show", "once"], "D723"),
        (["--show", "x", "--quiet"], "D724"),
    ],
)
def test_a_question_without_an_answer_is_rejected(ask, flags, message):
    ran = ask(*flags)
    assert (ran.exit_code, message in ran.output) == (2, True), ran.output


def test_the_cache_tells_conditions_apart_and_keeps_no_shown_value(spec, tmp_path):
    (job,) = load(spec(COUNTER))
    cache = Cache(Store(tmp_path / "answers"))

    def check_second(condition, *shown):
        questions = Questions(("true", condition), shown=shown)
        report = check(*questions.apply(job, Options()), cache=cache)
        assert report.asked == {"asked_invariant": "true", "asked_invariant_2": condition}
        return report.cached, report.result("asked_invariant_2")

    assert check_second("x < 4")[1].word == "holds"
    assert check_second("x < 2", "x")[1].word == "violated"
    is_cached, result = check_second("x < 2", "unread")
    assert is_cached
    assert [expression.text for expression in result.trace.shown] == ["unread"]


def test_a_checkpoint_does_not_prove_another_condition(ask, tmp_path):
    flags = ("--checkpoint", tmp_path / "saved", "--resume", "--no-cache")
    assert ask("--invariant", "x < 4", *flags).exit_code == 0
    assert ask("--invariant", "x < 4", "--show", "x", *flags).exit_code == 0
    assert "asked_invariant  violated" in ask("--invariant", "x < 2", *flags).output


def test_a_saved_scenario_declares_the_condition(ask, run_dsmc, tmp_path):
    correct = COUNTER.replace("x < 1", "x < 4")
    ask("--invariant", "x < 3", "--save-scenarios", tmp_path / "saved", text=correct)
    (path,) = (tmp_path / "saved").iterdir()
    assert run_dsmc("check", path).exit_code == 1
    assert run_dsmc("check", path, "-D", "TOP=2").exit_code == 0
    assert "asked_invariant_2  holds" in run_dsmc("check", path, "--invariant", "x < 4").output


def test_files_have_the_shown_values(ask, tmp_path):
    page = tmp_path / "page.html"
    ask("--reach", "x == 3", "--show", "unread", "--quiet", "--out", tmp_path / "o", "--html", page)
    (path,) = tmp_path.glob("o/*/asked_reach.json")
    values = [{"step": 0, "value": "7"}, {"step": 2, "value": "4"}]
    assert json.loads(path.read_bytes())["shown"] == [{"text": "unread", "values": values}]
    assert "show: unread = 4" in path.with_suffix(".txt").read_text(encoding="utf-8")
    assert "asked_reach" in page.read_text(encoding="utf-8")


@pytest.mark.parametrize(
    "engine",
    ["python", "c", "symbolic", "z3"],
)
def test_a_variable_that_reductions_drop_has_its_true_value(spec, engine):
    (job,) = load(spec(COUNTER))
    options = Options(engine=engine, threads=1, reductions=Reductions(after=0))
    report = check(*Questions(("x < 3",), shown=("unread",)).apply(job, options))
    (shown,) = report.result("asked_invariant").trace.shown
    assert [(change.step, change.value) for change in shown.values] == [(0, "7"), (2, "4")]


def test_an_undefined_value_changes_no_verdict(ask):
    ran = ask("-p", "two", "--show", "2 div (1 - x)")
    assert ran.exit_code == 0
    values = [line.partition(" = ")[2] for line in list_shown(ran)]
    assert values == ["2", "undefined (division by zero)", "-2"]


def test_a_scenario_shows_an_unselected_property(ask):
    ran = ask("-p", "once", "--show", "small", "--show", "small")
    assert list_shown(ran) == ["small = true", "small = false"]


def test_show_says_if_it_has_no_run(ask):
    assert "--show has no run" in ask("--invariant", "x < 4", "--show", "x").output


@pytest.mark.parametrize("detail", ["brief", "normal"])
def test_a_change_in_a_hidden_step_is_shown(ask, detail):
    text = "var n: 0..60 = 0\naction up when n < 60 { n += 1 }"
    flags = ("--show", "n == 30", "--show", "n", "--detail", detail)
    ran = ask("--invariant", "n < 60", *flags, text=text)
    assert "true at step 30; false at step 31" in ran.output
    assert "more changes (see --detail full)" in ran.output


def test_the_cycle_of_a_lasso_has_values(ask):
    text = "var b: bool = false\nfair action flip { b := not b }\neventually always p { b }"
    ran = ask("--show", "b", "--detail", "full", text=text)
    cycle = ran.output.partition("the cycle starts here")[2]
    assert sorted(re.findall(r"show: b = (\w+)", cycle)) == ["false", "true"]


@pytest.mark.parametrize("network", ["unordered", "fifo"])
def test_merged_retries_never_give_a_wrong_number_of_messages(ask, network):
    text = f"""network {network}
    message Ping
    role A {{ timeout again {{ send Ping to B }} }}
    role B {{ var open: bool = false; on Ping when open {{ open := false }} }}
    eventually p {{ B.open }}"""
    ran = ask("--show", "network.len", "--max-states", 5000, text=text)
    *exact, merged = list_shown(ran)
    assert exact == [f"network.len = {count}" for count in range(len(exact))]
    assert "unknown (the search has merged" in merged


def test_wide_ranges(ask):
    text = """var paid: 0..1000000000 = 0
    var fee: 0..1000000000 = 0
    action pay(n in 1..1000000000) when paid == 0 { paid := n; fee := n div 10 }"""
    ran = ask("--reach", "paid == 123456789", "--show", "fee", text=text)
    assert list_shown(ran) == ["fee = 0", "fee = 12345678"]


def test_the_law_compares_the_verdict_and_the_shown_value():
    trial = run_trial(Spec("counter", COUNTER), [LAWS["asked"]])
    assert [outcome.agrees for outcome in trial.outcomes["asked"]] == [True, True]
