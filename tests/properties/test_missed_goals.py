"""A design that never commits or succeeds, or whose goal is true at the start, does not pass."""

import pytest

import dsmc
from dsmc import Options, Verdict

COMMIT = """
history k: commit<Shard>
role Shard { on start { either { k.vote(true); k.decide(DECISION) } or { k.vote(false); k.decide(false) } } }
guarantee GUARANTEE
"""
SAGA = """
history s: saga<1..2>
role Flow { var ok: bool = false; BODY }
guarantee GUARANTEE(s)
"""
FAILS = "s.begin; s.step(1); s.compensate(1); s.end"
WAITING = """
role Client[2] {
  var waiting: bool = false
  var amount: 0..1000000000
  START
  action ask when not waiting { waiting := true }
}
"""


@pytest.fixture
def explain(spec):
    """Returns why the first property of a text is vacuous, or an empty string if it holds."""

    def run(text, **options):
        (job,) = dsmc.load(spec(text))
        report = dsmc.check(job, Options(threads=1, fail_on_caveats=False, **options))
        result = report.results[0]
        if result.verdict is Verdict.HOLDS:
            assert not result.vacuity
            return ""
        assert result.verdict is Verdict.UNKNOWN
        assert report.unmet_expectations
        return result.note

    return run


@pytest.mark.parametrize("guarantee", ["atomicity(k)", "no_blocking(k)", "atomic_commit(k, ac1)"])
def test_a_commit_guarantee_needs_a_run_that_commits(explain, guarantee):
    text = COMMIT.replace("GUARANTEE", guarantee)
    assert "no run commits" in explain(text.replace("DECISION", "false"))
    assert explain(text.replace("DECISION", "true")) == ""


@pytest.mark.parametrize("guarantee", ["all_or_compensated", "exactly_once"])
@pytest.mark.parametrize(
    ("body", "succeeds"),
    [
        (FAILS, False),
        (f"either {{ {FAILS} }} or {{ s.begin; s.end }}", False),
        (f"either {{ {FAILS} }} or {{ s.begin; s.step(1); s.step(2); s.end }}", True),
        ("s.begin; s.step(1); s.step(2); s.compensate(2); s.compensate(1); s.end", False),
        ("s[self].begin; s[self].step(1); s[self].cancel(1); s[self].end", False),
        ("s[self].begin; s[self].step(1); s[self].compensate(1); s[self].end(ok)", False),
        (
            "s[self].begin; s[self].step(1); s[self].compensate(1); s[self].step(2); s[self].end(true, {2})",
            True,
        ),
        # One saga ends while a step of the other is in effect.
        (
            "s[(self, 1)].begin; s[(self, 1)].step(1); s[(self, 2)].begin; s[(self, 2)].end;"
            " s[(self, 1)].compensate(1); s[(self, 1)].end",
            False,
        ),
    ],
)
def test_a_saga_guarantee_needs_a_saga_that_succeeds(explain, guarantee, body, succeeds):
    text = SAGA.replace("GUARANTEE", guarantee).replace("BODY", f"on start {{ {body} }}")
    reason = explain(text)
    assert reason == "" if succeeds else "no saga succeeds" in reason


def test_any_thread_of_a_node_may_end_its_saga(explain):
    body = "process a { s.begin; s.step(1); s.step(2); ok := true }; process b { await ok; s.end }"
    assert explain(SAGA.replace("GUARANTEE", "all_or_compensated").replace("BODY", body)) == ""


@pytest.mark.parametrize(
    "prop",
    [
        "eventually answered { not Client.1.waiting }",
        "eventually answered { forall c in Client: not c.waiting }",
        "ltl answered { forall c in Client: eventually not c.waiting }",
        "ltl answered { (eventually Client.1.waiting) implies (eventually not Client.1.waiting) }",
        "ltl answered { (false until Client.1.amount == 0) implies (eventually Client.1.amount == 0) }",
        "ltl answered { not (always Client.1.waiting) }",
        "ltl answered { Client.2.waiting until not Client.1.waiting }",
    ],
)
def test_a_wait_that_is_over_at_the_start_is_vacuous(explain, prop):
    reason = explain(WAITING.replace("START", "") + prop)
    assert "already true in every initial state" in reason
    assert "leads to" in reason


@pytest.mark.parametrize("options", [{}, {"engine": "c", "order": "depth"}, {"engine": "z3"}])
def test_a_goal_that_is_reached_at_the_start_is_vacuous(explain, options):
    goal = "reachable served { forall c in Client where c.waiting: c.amount > 0 }"
    text = WAITING.replace("START", "").replace("1000000000", "3") + goal
    assert "already true in every initial state" in explain(text, **options)


@pytest.mark.parametrize(("bound", "is_vacuous"), [(1_000_000_000, True), (999_999_999, False)])
def test_one_initial_state_among_a_billion_exercises_a_goal(explain, bound, is_vacuous):
    start = "start { pick n in 0..1000000000; amount := n }"
    goal = f"reachable small {{ Client.1.amount <= {bound} }}"
    assert bool(explain(WAITING.replace("START", start) + goal)) == is_vacuous


def test_a_deliberate_claim_about_the_start_is_not_vacuous(explain):
    assert (
        explain(WAITING.replace("START", "") + "ltl idle { false until not Client.1.waiting }")
        == ""
    )


def test_a_formula_that_also_constrains_later_states_is_not_vacuous(explain):
    prop = "ltl both { (eventually not Client.1.waiting) and (always Client.1.amount == 0) }"
    assert explain(WAITING.replace("START", "") + prop) == ""


@pytest.mark.parametrize("command", ["check", "prove", "tolerate --faults="])
def test_the_commands_agree_and_accept_the_line(run_dsmc, spec, command):
    text = "var x: 0..1 = 0\naction up { x := 1 }\nreachable low { x == 0 }\n"
    assert run_dsmc(*command.split(), spec(text)).exit_code == 3
    accepted = spec(text + "model m { expect low vacuous }")
    assert run_dsmc(*command.split(), accepted).exit_code == 0


def test_one_model_that_commits_is_enough(spec):
    text = COMMIT.replace("GUARANTEE", "atomicity(k)")
    models = "const DECISION = true\nmodel a { const DECISION = false }\nmodel b {}"
    reports = dsmc.check_strictly(dsmc.load(spec(text + models)))
    assert [report.unmet_expectations for report in reports] == [(), ()]


@pytest.mark.parametrize(
    "more",
    [
        "model hasty { const HASTY = true; expect atomicity violated }",
        "model hasty { const HASTY = true; expect calm violated; expect atomicity holds }",
    ],
)
def test_a_model_with_a_bug_does_not_show_that_the_design_commits(spec, more):
    vote = "true" if "calm" in more else "false"
    text = f"""
    const HASTY = false
    history k: commit<Shard>
    role Shard {{ var done: bool; on start {{ k.vote({vote}); k.decide(HASTY); done := HASTY }} }}
    guarantee atomicity(k)
    invariant calm {{ not Shard.done }}
    model real {{ expect all hold }}
    {more}
    """
    _, last = dsmc.check_strictly(dsmc.load(spec(text)))
    assert [unmet.accepted_by for unmet in last.unmet_expectations] == ["expect atomicity vacuous"]


def test_an_excuse_does_not_hide_that_no_run_commits(explain):
    text = """
    history k: commit<Shard>
    role Shard { on start { k.vote(true); either { k.decide(false) } or { skip } } }
    guarantee atomicity(k)
    model m { expect atomicity excuses no_blocking }
    """
    assert "no run commits" in explain(text)
