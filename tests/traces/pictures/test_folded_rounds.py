"""Rounds that differ only in their numbers are folded, apart from the first and the last."""

import pytest

from dsmc.checker.api import Options, check
from dsmc.traces.render.text import render_for_terminal
from dsmc.traces.story.build import build_full_story, build_story
from dsmc.traces.story.repetitions import find_repetitions
from tests.support.generator import load_text
from tests.support.pictures.facts import Comparison, find_falsehoods


def explain(text):
    return check(load_text(f"spec s\n{text}"), Options(("p",), engine="python")).result("p").trace


def list_folds(trace, kept=()):
    return [(one.rounds, one.steps[0], one.steps[-1]) for one in find_repetitions(trace, kept)]


RETRIES = """message Try(n: 0..40)
message Failed
role Client {
  var attempts: 0..40 = 0
  on start { send Try(0) to Server }
  on Failed when attempts < 40 { attempts += 1; send Try(attempts) to Server }
}
role Server { on Try(_) { reply Failed } }
invariant p { Client.attempts < %d }
"""


@pytest.fixture(scope="module")
def retries():
    return explain(RETRIES % 40)


def test_the_first_and_the_last_round_are_drawn(retries):
    assert [row.number for row in build_story(retries).rows] == [1, 2, 3, 79, 80, 81]
    comparison = Comparison(retries, retries.render("svg"))
    assert (comparison.falsehoods, comparison.counts["rounds"]) == ([], 1)


def test_a_fold_says_what_it_hides(retries):
    texts = [render_for_terminal(retries), *map(retries.render, ("svg", "dot"))]
    texts += [retries.render("mermaid").replace("<br/>", " "), retries.render("text", "brief")]
    for text in texts:
        assert "38 more rounds like steps 2 to 3" in text
        assert "4 to 79" in text
        assert "1 → 39" in text
    assert "76 steps" in texts[0]


def test_the_files_and_the_viewer_have_every_step(retries):
    assert retries.render().count("on Failed") == 40
    assert len(build_full_story(retries).rows) == 82
    assert retries.render("dot").count('kind="step"') == 81


def test_a_round_with_a_step_that_is_referred_to_stays(retries):
    assert list_folds(retries, {41}) == [(18, 4, 39), (19, 42, 79)]


def test_a_few_rounds_are_not_folded():
    assert not list_folds(explain(RETRIES % 4))


def test_a_round_that_wraps_is_not_like_the_others():
    trace = explain(
        """var n: 0..30 = 0
    var number: 0..255 = 241
    action go when n < 30 { n += 1; number := (number + 1) mod 256 }
    invariant p { n < 30 or number > 100 }"""
    )
    assert list_folds(trace) == [(12, 2, 13), (13, 17, 29)]
    assert "(255 + 1) mod 256 = 0" in trace.render("svg")
    assert not find_falsehoods(trace)


def test_an_exact_division_does_not_interrupt_rounds_that_round():
    trace = explain("""var n: 0..30 = 0
    var debt: 0..100000 = 10
    action go when n < 30 { n += 1; debt += debt div 3 }
    invariant p { n < 30 or debt == 0 }""")
    assert {bool(step.calculations) for step in trace.steps[2:30]} == {False, True}
    assert list_folds(trace) == [(28, 2, 29)]


def test_rounds_that_differ_in_more_than_numbers_are_not_alike():
    trace = explain("""var n: 0..20 = 0
    var high: bool
    action go when n < 20 { n += 1; high := n >= 10 }
    invariant p { n < 20 or not high }""")
    assert list_folds(trace) == [(6, 3, 8), (8, 12, 19)]


def test_the_step_of_a_cause_is_not_folded():
    trace = explain("""message Tick
    role A { var n: 0..30 = 0
      action go when n < 30 { n += 1; if n == 15 { send Tick to B } } }
    role B { var seen: bool; on Tick { seen := true } }
    faults { lose at most 1 }
    quiescent p { A.n == 30 implies B.seen }""")
    folded = {n for one in find_repetitions(trace) for n in one.steps}
    assert len(folded) > 20
    assert folded.isdisjoint(step.number for step in trace.steps if step.sent or step.lost)
    assert not find_falsehoods(trace)


@pytest.mark.not_in_ci("shared state", "timed calls")
@pytest.mark.parametrize(
    "code",
    [
        "while n < 9 { api.call_and_wait(Server, n); sleep 2; n += 1 }",
        "while n < 9 { send Ping to Server; n += 1 }",
        "while n < 9 { let seen = shared; shared := seen + 1; n += 1 }",
    ],
    ids=["timed calls", "undelivered", "shared state"],
)
def test_the_rounds_of_a_thread_are_folded_truthfully(code):
    trace = explain(f"""import "std/rpc.dsm"
    use api: RemoteCall<Client, Server, 0..9, bool>
    message Ping
    var shared: 0..9
    role Client {{ var n: 0..9 = 0; process {{ {code} }} }}
    role Server {{ on api.serve(_, _) {{ return true }}; on Ping {{ skip }} }}
    invariant p {{ Client.n < 9 or shared == 1 }}""")
    comparison = Comparison(trace, trace.render("svg"))
    assert not comparison.falsehoods
    assert "more rounds" in trace.render("svg")
    assert "more rounds" in trace.render("dot")
