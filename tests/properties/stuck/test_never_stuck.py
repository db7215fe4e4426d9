"""`never stuck` gets the verdict of its definition from each engine, and no false one from other commands."""

import re
from random import Random

import pytest

from dsmc import Limits, Options, Overrides, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job
from dsmc.checker.cache.store import Cache, Store
from dsmc.engine.outcome import Run
from dsmc.frontend.syntax.format import format_source
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate
from tests.support.generator.shapes.retries import write_retries_with_goal
from tests.support.laws import stuck
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.specs.stuck import DESIGNS, LIMITS

PLAIN = Options(threads=1, minimise=False)
REDUCED = replace(PLAIN, reductions=Reductions(after=0))


@pytest.fixture
def decide(spec):
    def check_text(text, options=PLAIN, constants=()):
        (job,) = load(spec(text), Overrides(constants))
        return check(job, options, on_smaller=None).results[0]

    return check_text


@pytest.mark.not_in_ci(
    but=["nodes in turn", "unfair way out", "at the bound", "top-level", "beyond the bound"]
)
@pytest.mark.parametrize("name", LIMITS)
def test_the_definition(decide, name):
    text, verdicts = LIMITS[name]
    assert decide(text).word in verdicts.split()


@pytest.mark.not_in_ci(but=["only the last node", "unfair way out", "unread loop at the bound"])
@pytest.mark.parametrize("name", LIMITS)
def test_with_reductions(decide, name):
    text, verdicts = LIMITS[name]
    assert decide(text, REDUCED).word in verdicts.split()


@pytest.mark.parametrize(
    ("bound", "verdict"), [("explore while Clock.beats < 2", "unknown"), ("", "violated")]
)
def test_leaving_the_bound_is_no_way_out(spec, bound, verdict):
    # A retry to a crashed node changes nothing, so it is no loop.
    text = """message Ask
    message Answer
    role Client {
      var done: bool
      timeout retry when not done { send Ask to Server }
      on Answer { done := true }
    }
    role Server { on Ask { reply Answer } }
    role Clock { var beats: 0..3; timeout beat when beats < 3 { beats += 1 } }
    faults { crash Server at most 1 }
    never stuck answered { Client.done }
    """
    (job,) = load(spec(text + bound))
    report = check(job, PLAIN)
    assert report.result("answered").word == verdict


def test_a_partial_graph_proves_nothing(decide):
    # The first graph ends long before the stuck states.
    text = """var lit: bool
    var n: 0..200
    role A { action up when n < 200 { n += 1 } }
    fair action spin when n == 200 { lit := not lit }
    never stuck p { n < 200 }"""
    long_run = text.replace("200", "3500")
    assert decide(long_run).word == "violated"
    # C builds this graph whole at its first try, but Python begins with a part of it.
    assert decide(long_run, replace(PLAIN, engine="python")).word == "violated"
    limited = decide(text, replace(PLAIN, limits=Limits(states=50), hunt=False))
    assert (limited.word, limited.verified) in (("unknown", ()), ("violated", ()))


@pytest.mark.not_in_ci("0-reductions1")
@pytest.mark.parametrize("reductions", [NO_REDUCTIONS, Reductions(after=0)])
@pytest.mark.parametrize("seed", [0, 2])
def test_threads_agree_with_brute_force(spec, second_worker, seed, reductions):
    second_worker.is_miniature = True
    protocol = write_retries_with_goal(Random(seed))
    goals = "never stuck q { forall c in Client: c.at > 0 }\nnever stuck r { Client.1.at == 0 }"
    (job,) = load(spec(protocol[: protocol.rindex("final")] + "final { true }\n" + goals))
    expected = stuck.decide_by_backlogs(compile_job(job))
    ways = {"threads": replace(PLAIN, engine="c", threads=3, reductions=reductions)}
    assert [outcome.agrees for outcome in stuck.compare_verdicts(job, expected, ways)] == [
        True,
        True,
    ]


@pytest.mark.not_in_ci("orphan_lock-stuck", "short_watchdog-stuck", "stale_setting-causes")
@pytest.mark.parametrize("law", ["stuck", "causes"])
@pytest.mark.parametrize("name", ["orphan_lock", "short_watchdog", "stale_setting"])
def test_verdicts_and_sentences_agree_with_the_interpreter(law, name):
    outcomes = run_trial(Spec(name, DESIGNS[name]), [LAWS[law]], 0).outcomes[law]
    assert not [outcome for outcome in outcomes if outcome.differences]
    assert any(outcome.agrees for outcome in outcomes)


def test_the_trace_names_the_node_that_is_stuck(decide):
    trace = decide(LIMITS["only the last node"][0]).trace
    assert trace.steps[trace.decisive].title == "quit"
    assert "no work can make `p` true for Worker.3" in trace.render("text")


@pytest.mark.parametrize("law", ["stuck", "causes"])
@pytest.mark.parametrize("name", ["nodes in turn", "any one node", "only the last node"])
def test_each_node_agrees_with_the_interpreter(law, name):
    outcomes = run_trial(Spec(name, LIMITS[name][0]), [LAWS[law]], 0).outcomes[law]
    assert not [outcome for outcome in outcomes if outcome.differences]
    assert law == "causes" or any(outcome.agrees for outcome in outcomes)


def test_a_quiescent_property_is_not_stuck_if_the_nodes_take_turns(decide):
    result = decide(LIMITS["nodes in turn"][0].replace("never stuck", "quiescent"))
    assert [excuse.name for excuse in result.excuses] == ["stuck"]  # it keeps turning false


def test_the_picture_marks_the_point_of_no_return_and_draws_the_loop_once(decide):
    trace = decide(DESIGNS["stale_epoch"]).trace
    assert trace.steps[trace.decisive].title == "crash"
    assert len(trace.steps[trace.loop + 1 :]) == 3
    picture = re.sub(r"<[^>]*>", "", trace.render("svg"))
    assert "from here on, no work can make `appended` true" in picture
    assert "`n == epoch` is false" in picture


#: After the first step, there are far more states of useless work than the run visits.
BUSY_IN_VAIN = """role Worker {
  var is_broken: bool = false
  var counts: map<1..3, 0..3>
  var is_odd: bool = false
  action slip when not is_broken { is_broken := true }
  timeout count(k in 1..3) when is_broken and counts[k] < 3 { counts[k] += 1 }
  timeout spin when forall k in 1..3: counts[k] == 3 { is_odd := not is_odd }
}
never stuck works { not Worker.is_broken }
"""


def test_the_point_of_no_return_comes_from_the_graph(decide, monkeypatch):
    monkeypatch.setattr("dsmc.traces.runs.stuck._DETAIL_STATES", 5)
    trace = decide(BUSY_IN_VAIN).trace
    assert trace.steps[trace.decisive].title == "slip"
    assert "after step 1, no work can make `works` true\n" in trace.render()


def test_an_inexact_point_of_no_return_is_not_marked(decide, monkeypatch):
    monkeypatch.setattr("dsmc.traces.runs.stuck._DETAIL_STATES", 5)
    monkeypatch.setattr("dsmc.checker.strategies.stuck.graphs.PathEnd.is_stuck", lambda _: False)
    trace = decide(BUSY_IN_VAIN).trace
    assert trace.decisive is None
    assert "perhaps already earlier" in trace.render()
    for detail in ("brief", "normal"):
        assert "point of no return" not in trace.render("svg", detail)


def test_a_guarantee_says_why_its_message_is_never_received(decide):
    text = DESIGNS["polling_shard"].replace("atomicity(k)", "atomic_commit(k, ac5) never stuck")
    trace = decide(text).trace
    assert all("does not accept it" in trace.render(form) for form in ("svg", "text"))


def test_the_validator_rejects_a_loop_with_a_way_out(spec):
    machine = PythonMachine(compile_job(*load(spec(LIMITS["unfair way out"][0]))))
    (dark,), _ = machine.initial()
    (spin,) = machine.steps_from(dark)
    with pytest.raises(ReplayError):
        validate(machine, 0, Run((dark, spin.target, dark), start=0))


def test_a_proof_at_rest_is_not_announced(spec):
    announced = []
    check(*load(spec(LIMITS["plain action"][0])), PLAIN, announce=announced.append)
    assert {result.word for result in announced} == {"violated"}


@pytest.mark.parametrize(
    ("command", "output"),
    [
        ("prove", "cannot show that no run gets stuck"),
        ("simulate --runs 5", "at rest"),
        ("check --engine z3", "needs the state graph"),
        ("check --strategy lineage", "D720"),
        ("check --engine symbolic", "p +violated"),
        ("check --store fingerprint --search depth", "p +violated"),
        ("check --counterexamples 2", "p +violated"),
        ("tolerate", "violated"),
    ],
)
def test_no_command_lets_it_hold(run_dsmc, spec, command, output):
    name, *flags = command.split()
    ran = run_dsmc(name, spec(LIMITS["crash"][0]), *flags)
    assert re.search(output, ran.output), ran.output
    assert not re.search(r"\bp +(holds|proved)", ran.output)


def test_a_proof_survives_a_comment_but_not_a_change(spec, tmp_path):
    cache = Cache(Store(tmp_path / "answers"))
    text = """var n: 0..2 = 0
    role A { timeout retry when n < 2 { either { n := 1 - n } or { n := 2 } } }
    never stuck ends { n == 2 }"""
    first, commented, broken = (
        check(*load(spec(edited)), PLAIN, cache=cache)
        for edited in (text, "# a comment\n" + text, text.replace("n := 2", "n := 0"))
    )
    assert (first.results[0].word, commented.results[0].word) == ("holds", "holds")
    assert first.attempts
    assert not commented.attempts
    assert broken.results[0].word == "violated"


def test_a_cache_or_a_checkpoint_keeps_the_violation(run_dsmc, spec, tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    path = str(spec(LIMITS["plain action"][0]))
    folder = str(tmp_path / "saved")
    for flags in ([], [], ["--checkpoint", folder], ["--checkpoint", folder, "--resume"]):
        ran = run_dsmc("check", path, *flags)
        assert ran.exit_code == 1, ran.output


def test_its_words_stay_names(decide):
    text = "var never: bool\nvar stuck: bool\naction a { never := stuck }\nnever stuck to { not never }\n"
    assert decide(text).word == "holds"
    assert format_source("s.dsm", text.replace("never stuck to {", "never   stuck  to{")) == text


@pytest.mark.parametrize(
    ("line", "is_about_form"),
    [
        ("never stuck { true }", True),
        ("never stuck done: true", True),
        ("never stuck reliable(b)", True),
        ("never stuk done { true }", True),
        ("never_stuck done { true }", True),
        ("not stuck done { true }", True),
        ("quiescent done { true } never stuck", True),
        ("guarantee reliable(b) never", True),
        ("guarantee reliable(b) never_stuck", True),
        ("never stuck done { true true }", False),
    ],
)
def test_a_malformed_declaration_shows_both_forms(decide, line, is_about_form):
    with pytest.raises(Mistakes) as caught:
        decide(line + "\n")
    (error,) = caught.value.diagnostics
    assert ("`never stuck name { condition }`" in error.help) == is_about_form
    assert ("needs a name" in error.message) == line.startswith("never stuck {")
