"""A check that passes takes the cheapest way, and does nothing twice."""

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check, check_design, compile_job, program_of
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import list_holding
from dsmc.checker.strategies.stuck.driver import Driver
from dsmc.checker.strategies.stuck.search import StuckQuestion, find_stuck_states
from dsmc.frontend import lower as lowering
from tests.support.common import ROOT

#: Its 3,721 states are too many for Python, and too few for reductions.
COUNTERS = """var a: 0..60 = 0
var b: 0..60 = 0
fair action left when a < 60 { a += 1 }
fair action right when b < 60 { b += 1 }
never stuck done { a + b == 120 }
"""
PINGS = """message Ping
role Client { timeout retry { send Ping to Server } }
role Server { var has_heard: bool = false; on Ping { has_heard := true } }
never stuck answered { Server.has_heard }
"""
SAGA = """history s: saga<1..1>
role Shop {
  var open: bool = false
  on start { open := true; s.begin; s.step(1) }
  timeout finish when open { open := false; s.end }
}
guarantee all_or_compensated(s)
"""


def check_text(spec, text):
    (job,) = load(spec(text))
    return check(job, Options(threads=1))


@pytest.mark.parametrize(("actions", "engine"), [(3, "python"), (120, "c")])
def test_a_spec_with_much_code_begins_in_c(spec, actions, engine):
    steps = "".join(f"action step{n} when at == {n} {{ at += 1 }}\n" for n in range(actions))
    report = check_text(spec, f"var at: 0..200 = 0\n{steps}invariant low {{ at < 200 }}")
    assert report.attempts[0].statistics.engine.name == engine
    assert report.result("low").word == "holds"


def test_after_a_cheap_search_only_the_unreduced_graph_is_built(spec):
    """The step back gives the work a cycle, without which no graph would be needed."""
    report = check_text(spec, COUNTERS + "fair action back when a == 1 { a -= 1 }")
    assert report.result("done").word == "holds"
    (graph,) = (attempt for attempt in report.attempts if attempt.reason == "stuck")
    assert (graph.statistics.states, graph.statistics.complete) == (61 * 61, True)


def test_the_unreduced_graph_finds_a_stuck_state(spec):
    spinning = """var spin: bool = false
fair action toggle when a == 60 and b == 0 { spin := not spin }
"""
    trapped = COUNTERS.replace("when b < 60", "when b < 60 and (a < 60 or b > 0)")
    assert check_text(spec, trapped + spinning).result("done").word == "violated"


def test_a_saga_is_lowered_once_for_its_verdicts_and_once_for_its_reviews(spec, monkeypatch):
    lowerings = []
    run_pass = lowering.run_pass

    def count_lowerings(program, step):
        if step is lowering.PASSES[0]:
            lowerings.append(program)
        return run_pass(program, step)

    monkeypatch.setattr(lowering, "run_pass", count_lowerings)
    (job,) = load(spec(SAGA))
    check_design(job, Options(threads=1))
    assert len(lowerings) == 2


def test_stuck_states_are_sought_in_the_system_of_the_check(spec, monkeypatch):
    monkeypatch.delattr("dsmc.checker.strategies.stuck.verdicts.lower")
    report = check_text(spec, COUNTERS + "invariant bounded { a + b <= 120 }")
    assert report.result("done").word == "holds"


@pytest.mark.parametrize(("premise", "is_searched"), [("a > 3", False), ("a == 400", True)])
def test_a_premise_is_searched_for_only_if_random_runs_miss_it(spec, premise, is_searched):
    text = f"""role Peer[2] {{ var n: 0..1 = 0; action count when n < 1 {{ n += 1 }} }}
var a: 0..400 = 0
action climb when a < 400 {{ a += 1 }}
invariant sane {{ {premise} implies forall p in Peer: p.n + a > 0 }}"""
    (job,) = load(spec(text))
    report = check(job, Options(threads=1, reductions=Reductions(after=0)))
    assert report.statistics.applied
    assert not report.result("sane").is_qualified
    assert any("vacuity" in attempt.variant for attempt in report.attempts) == is_searched


def test_a_graph_that_is_too_large_for_its_early_turn_is_finished_later():
    (job,) = load(ROOT / "tests/data/planning/outbox_dispatch.dsm")
    report = check(job, Options(threads=1))
    graphs = [
        attempt.statistics.complete
        for attempt in report.attempts
        if attempt.description == "state graph" and attempt.statistics.engine.name == "c"
    ]
    assert graphs == [False, True]
    assert report.result("drained").word == "holds"


@pytest.mark.parametrize(
    ("applied", "growing", "first"),
    [
        (("symmetry",), (), "state graph"),
        (("symmetry", "late"), (), "termination of work"),
        (("symmetry",), ("Ping",), "fresh messages"),
        (("saturation",), ("Ping",), "fresh messages"),
    ],
)
def test_the_search_at_rest_chooses_the_first_method(spec, monkeypatch, applied, growing, first):
    (job,) = load(spec(PINGS))
    at_rest = replace(check(job, Options(threads=1, engine="c")).statistics, applied=applied)
    question = StuckQuestion(program_of(job), compile_job(job), ("answered",), at_rest)
    methods = []
    monkeypatch.setattr(Driver, "apply", lambda _, method, _work: methods.append(method.name))

    context = CheckContext(job, Options(), Runner(Limits()))
    find_stuck_states(context, question._replace(growing=frozenset(growing)), list_holding)
    assert methods[:2] == ["acyclic work", first]  # the former searches nothing
