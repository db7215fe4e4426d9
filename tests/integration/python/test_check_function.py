"""`dsmc.check`: dispatch, the log of attempts, and handlers that never run."""

import json

import pytest

from dsmc import Limits, Mistakes, Options, Reductions, check, load
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.reduce.plan import NO_REDUCTIONS, at_once
from dsmc.reports.commands.check import report_text

SHADOWED = """spec s
message Append(term: 0..2)
message Hello
role A[2] { start { send Append(2) to B.1; send Hello to B.1 } }
role B {
  stable term: 0..2 = 1
  var accepted: bool = false
  var greeted: bool = false
  on Append(self.term) { accepted := true }
  on Hello { greeted := true }
}
invariant i { not B.1.accepted }
"""


def unused_lines(report):
    found = report.unused_handlers
    return [dead.point.span.line for dead in found], not any(dead.doubt for dead in found)


def forbid_search(monkeypatch, name):
    monkeypatch.setattr(f"dsmc.checker.review.covering.{name}", None)


def test_the_engine_and_the_strategy_are_honoured(spec):
    (job,) = load(spec(SHADOWED))
    assert check(job, Options(engine="z3", depth=1)).statistics.engine.name == "z3"
    assert check(job, Options(strategy="lineage")).result("i").word == "no counterexample"


@pytest.mark.parametrize("field", ["engine", "strategy", "store", "order", "compiler"])
def test_an_unknown_choice_is_rejected(field):
    with pytest.raises(ValueError, match=f"{field} must be one of"):
        Options(**{field: "nonsense"})


def test_attempts_are_listed(run_dsmc, spec):
    path = str(spec("spec s\nvar x: 0..4000 = 0\naction a when x < 4000 { x += 1 }\n"))
    (report,) = json.loads(run_dsmc("check", path, "--json", "--no-cache").stdout)
    attempts = [(a["engine"], a["states"], a["stop"]) for a in report["attempts"]]
    assert attempts == [("python", 3000, "state_budget"), ("c", 4001, None)]
    text = run_dsmc("check", path, "--explain-reductions", "--no-cache").stdout
    assert "stopped: its budget of 3,000 states" in text


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("reductions", [Reductions(), at_once(Reductions())])
def test_a_handler_that_never_runs_is_named(spec, engine, reductions):
    """`on Hello` runs, although slicing removes it from the main search."""
    (job,) = load(spec(SHADOWED))
    assert unused_lines(check(job, Options(engine=engine, reductions=reductions))) == ([9], True)


@pytest.mark.parametrize(
    ("old", "new", "lines"),
    [
        ("on Hello", "on 2 of Hello", [9]),
        ("on Hello", "on 2 of Hello when accepted", [9, 10]),
        (
            "role A[2] { start { send Append(2) to B.1;",
            "network synchronous; role A[2] { start {",
            [9],
        ),
    ],
)
def test_quorum_and_synchronous_handlers(spec, old, new, lines):
    (job,) = load(spec(SHADOWED.replace(old, new)))
    assert unused_lines(check(job)) == (lines, True)


def test_a_partial_search_for_handlers_is_not_certain(spec, monkeypatch):
    text = SHADOWED.replace("on Hello {", "on Hello when n == 999 {")
    text += "var n: 0..999 = 0\naction count { n := (n + 1) mod 1000 }\n"
    (job,) = load(spec(text))
    assert unused_lines(check(job)) == ([9], True)
    few_states = Options(limits=Limits(states=50), reductions=at_once(Reductions()))
    assert unused_lines(check(job, few_states)) == ([9, 10], False)


def test_the_handler_of_an_unsent_message_needs_no_search(spec, monkeypatch):
    forbid_search(monkeypatch, "run_nested")
    text = SHADOWED.replace(
        "start { send Append(2) to B.1;", "on restart { send Append(2) to B.1 }; start {"
    )
    report = check(load(spec(text + "network fifo\n"))[0])
    assert unused_lines(report) == ([9], True)


LONG_EXCHANGE = """spec long_exchange
message Ping(n: 0..30)
message Done
role A {
  var quit: bool = false
  start { send Ping(0) to self }
  action give_up when not quit { quit := true }
  on Ping(n) { if n == 30 { send Done to self } else if not quit { send Ping(n + 1) to self } }
  on Done { skip }
}
"""


def test_random_runs_reach_the_end_of_an_exchange_that_any_step_may_abort(spec, monkeypatch):
    forbid_search(monkeypatch, "search_points")
    report = check(load(spec(LONG_EXCHANGE))[0])
    assert (report.unused_handlers, report.surprises) == ((), ())


def test_unused_handlers_come_from_the_cache(run_dsmc, spec, tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    path = str(spec(SHADOWED))
    assert "expect B.Append unused" in run_dsmc("check", path).stdout
    forbid_search(monkeypatch, "search_points")
    (report,) = json.loads(run_dsmc("check", path, "--json").stdout)
    assert ([one["line"] for one in report["unused_handlers"]], report["attempts"]) == ([9], [])


COUNTERS = """spec counters
role A[5] { stable n: 0..9 = 0; fair action count when n < 9 { n += 1 } }
invariant low { sum(a.n for a in A) < 46 }
"""


@pytest.mark.parametrize("engine", ["python", "c"])
def test_safety_is_reduced_beside_liveness(spec, engine):
    text = COUNTERS.replace("[5]", "[3]") + "eventually done { A.1.n == 9 }\n"
    (job,) = load(spec(text + "invariant early { exists a in A: a.n < 9 }\n"))
    reductions = Reductions(after=10, quiescence=False, subsystems=False)
    options = Options(engine=engine, reductions=reductions)
    found = [(r.word, r.steps) for r in check(job, options).results]
    assert found == [("holds", None), ("holds", None), ("violated", 27)]
    limited = check(job, replace(options, limits=Limits(300)))
    assert [r.word for r in limited.results] == ["holds", "unknown", "violated"]
    assert "safety checked on 220 states: symmetry of A" in limited.statistics.reductions


def test_unknown_says_what_was_verified_and_what_to_try(spec):
    text = COUNTERS + "invariant first { A.1.n + A.2.n < 19 }\nfaults { crash A at most 2 }\n"
    (job,) = load(spec(text))
    report = check(job, Options(limits=Limits(10_000)))
    assert report.result("low").verified == (
        f"within {report.statistics.complete_depth - 1} steps",
    )
    assert report.explosion.values[0][0] == "A.n"
    assert "  const A = 3" in report.explosion.model.lines
    assert report.explosion.model.omissions == ("that need more than 3 nodes of A",)
    assert report.explosion.advice[0].startswith("make A symmetric: `A.1` is named")


def exceed_time(*_, **__):
    error = LimitReached()
    error.resource, error.limit = "time", 60
    raise error


def test_unknown_gives_advice_even_without_time_to_sample(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.explanations.explosion._Sampler", exceed_time)
    (job,) = load(spec(COUNTERS + "eventually done { A.1.n == 9 }\n"))
    options = Options(engine="c", limits=Limits(10_000), reductions=NO_REDUCTIONS)
    report = check(job, options)
    text = report_text(report)
    assert "low: no violation within" in text
    assert "-p done" in text
    assert not report.explosion.values


def test_a_limit_in_the_cycle_search_is_not_taken_for_a_spurious_lasso(spec, monkeypatch):
    monkeypatch.setattr("dsmc.search.temporal.api.find_violation", exceed_time)
    text = COUNTERS.replace("[5]", "[3]") + "eventually done { forall a in A: a.n == 9 }\n"
    reductions = Reductions(after=0, quiescence=False, subsystems=False)
    report = check(load(spec(text))[0], Options(reductions=reductions))
    assert [r.word for r in report.results] == ["holds", "unknown"]
    assert (report.statistics.states, report.statistics.stopped) == (220, "the limit of 60 seconds")


def test_a_model_names_its_strategy_and_limits(run_dsmc, spec):
    path = spec(
        COUNTERS
        + "invariant far { A.1.n < 2 }\nmodel m { explore depth first; explore at most 900 states }"
    )

    def run(*flags):
        output = run_dsmc("check", path, "--engine", "c", "--json", *flags)
        (report,) = json.loads(output.stdout)
        return report["statistics"]["stopped"], report["not_shortest"]

    assert run() == ("the limit of 900 states", ["far"])
    assert run("--search", "breadth", "--max-states", "800") == ("the limit of 800 states", [])


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("sideways", "D420"),
        ("at most 0 states", "D420"),
        ("at most many GiB", "D420"),
        ("depth first; explore breadth first", "D202"),
    ],
)
def test_an_invalid_setting_is_rejected(spec, line, code):
    with pytest.raises(Mistakes, match=code):
        load(spec(f"{COUNTERS}model m {{ explore {line} }}"))


def test_a_note_says_when_no_allowance_is_left_for_advice(spec, monkeypatch):
    def refuse():
        raise MemoryError

    monkeypatch.setattr("dsmc.checker.explanations.stage.overtime", refuse)
    report = check(*load(spec(COUNTERS)), Options(limits=Limits(10)))
    assert sum(note.startswith("advice may be missing") for note in report.notes) == 1
    assert not report.interrupted


def test_a_witness_has_a_trace_only_on_request(spec):
    text = "var n: 0..3 = 0\naction step when n < 3 { n += 1 }\nreachable two { n == 2 }\n"
    (job,) = load(spec(text))
    traced = check(job).result("two")
    untraced = check(job, Options(traces_witnesses=False)).result("two")
    assert traced.trace is not None
    assert untraced == replace(traced, trace=None)


def test_a_witness_that_fails_its_model_always_has_a_trace(spec):
    text = "var n: 0..3 = 0\naction step when n < 3 { n += 1 }\nreachable two { n == 2 }\n"
    (job,) = load(spec(text + "model never { expect two unreachable }"))
    assert check(job, Options(traces_witnesses=False)).result("two").trace is not None
