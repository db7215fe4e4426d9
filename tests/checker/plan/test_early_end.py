"""A check does little more after an unexpected violation, and a check that passes decides everything."""

import json

import pytest

import dsmc
from dsmc.checker import countdown
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.countdown import Countdown
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.stuck.driver import Proof, StuckAnswer
from dsmc.checker.strategies.stuck.methods import StuckQuestion
from dsmc.checker.strategies.stuck.search import recall_or_search
from dsmc.frontend.variants import derive

#: `low` is violated at once. The others need all 90,000 states.
GRID = """var a: 0..299 = 0
var b: 0..299 = 0
action left when a < 299 { a += 1; assert a > 0 }
action right when b < 299 { b += 1 }
invariant low { a + b < 2 }
invariant bounded { a + b < 599 }
"""
SMALL = GRID.replace("299", "9").replace("599", "19")
NOT_CHECKED = "not checked after the violation: bounded, 1 assertion; `--keep-going` goes on"


@pytest.fixture(autouse=True)
def _little_work(monkeypatch):
    monkeypatch.setattr(countdown, "SMALL_WORK", 0.02)


@pytest.fixture
def run(spec):
    def check(text, cache=None, **options):
        options = dsmc.Options(engine="python", threads=1, **options)
        return dsmc.check(dsmc.load(spec(text))[0], options, cache=cache)

    return check


def list_words(report):
    return {result.name: result.word for result in report.results}


def test_a_small_check_gets_a_little_more_work():
    clock = Countdown()
    clock.add_work(0.01)
    assert not clock.has_begun
    clock.begin()
    clock.add_work(0.015)
    clock.begin()
    assert not clock.is_over
    clock.add_work(0.015)
    assert clock.is_over


@pytest.mark.parametrize("events", ["work begin", "mark_large begin", "begin mark_large"])
def test_a_large_check_ends_at_once(events):
    clock = Countdown()
    for event in events.split():
        assert not clock.is_over
        if event == "work":
            clock.add_work(3)
        else:
            getattr(clock, event)()
    assert clock.is_over


def test_one_line_lists_what_is_not_checked(run_dsmc, spec):
    done = run_dsmc("check", spec(GRID + "model main { expect all hold }"), "--engine", "python")
    assert done.exit_code == 1
    assert "  low  violated in 2 steps\n" in done.output
    assert NOT_CHECKED in done.output
    assert "unknown" not in done.output


def test_json_has_every_property(run_dsmc, spec):
    done = run_dsmc("check", spec(GRID), "--engine", "python", "--json")
    (report,) = json.loads(done.stdout)
    verdicts = {prop["name"]: prop["verdict"] for prop in report["properties"]}
    assert (verdicts["low"], verdicts["bounded"]) == ("violated", "unknown")
    assert any(NOT_CHECKED in caveat["message"] for caveat in report["caveats"])


@pytest.mark.parametrize("command", ["check", "test"])
def test_keep_going_decides_the_rest(run_dsmc, spec, command):
    done = run_dsmc(
        command, spec(GRID + "model main { expect all hold }"), "--keep-going", "--json"
    )
    assert done.exit_code == 1
    (report,) = json.loads(done.stdout)
    assert {prop["verdict"] for prop in report["properties"]} == {"holds", "violated"}


def test_a_small_spec_is_decided_but_not_reviewed(run):
    text = SMALL + "invariant idle { a > 9 implies b == 0 }"
    report = run(text)
    assert list_words(report)["bounded"] == "holds"
    assert "vacuity; `--keep-going` goes on" in str(report)
    assert [unmet.property for unmet in report.surprises] == ["low"]
    assert [unmet.property for unmet in run(text, keep_going=True).surprises] == ["low", "idle"]


@pytest.mark.parametrize(("work", "note"), [(1, "see D881"), (0, "the check ended at a violation")])
def test_a_doubt_still_takes_a_proof_back(run, monkeypatch, work, note):
    monkeypatch.setattr(countdown, "SMALL_WORK", work)
    text = """var last: 0..2 = 0
action scan { for n in {1, 2} { last := n } }
invariant ascending { last != 1 }
invariant idle { last == 0 }
"""
    result = run(text).result("ascending")
    assert (result.word, result.note) == ("unknown", note)


def test_an_expected_violation_ends_nothing(run, tmp_path):
    cache = Cache(Store(tmp_path / "answers"))
    assert run(GRID, cache).result("bounded").is_unchecked
    report = run(GRID + "model main { expect low violated }", cache)
    assert not report.surprises
    assert not report.has_ended_early
    assert list_words(report)["bounded"] == "holds"


def test_a_violation_against_its_own_line_ends_the_check(run):
    report = run(GRID + "model main { expect low holds; expect bounded violated }")
    assert report.result("bounded").is_unchecked
    assert [unmet.property for unmet in report.surprises] == ["low"]


def test_the_run_is_still_explained(run):
    text = """message Pay
role Customer { on start { send Pay to Till } }
role Till { var cash: 0..2 = 0; on Pay { cash += 1 } }
faults { duplicate Pay at most 1 }
invariant paid_once { Till.cash <= 1 }
"""
    report = run(text + GRID.replace("invariant low { a + b < 2 }", ""))
    assert report.result("bounded").is_unchecked
    assert report.result("paid_once").trace.needs


def test_a_checkpoint_of_a_failed_check_resumes(run_dsmc, spec, tmp_path):
    arguments = ("check", spec(GRID), "--checkpoint", tmp_path / "saved", "--threads", "1")
    assert run_dsmc(*arguments).exit_code == 1
    done = run_dsmc(*arguments, "--resume", "--keep-going")
    assert done.exit_code == 1
    assert "  bounded        holds\n" in done.output


def test_keep_going_excludes_first(run_dsmc, spec):
    done = run_dsmc("check", spec(SMALL), "--first", "--keep-going")
    assert done.exit_code == 2
    assert "--keep-going cannot be combined with --first" in done.output


@pytest.mark.parametrize("word", ["unreachable", "impossible", "reachable", "possible"])
def test_a_word_for_a_witness_accepts_no_verdict_of_an_invariant(run, word):
    with pytest.raises(dsmc.SpecError, match="D406"):
        run(SMALL + f"model main {{ expect low {word} }}")


@pytest.mark.parametrize("has_ended", [False, True])
def test_a_search_for_stuck_states_that_the_end_may_cut_short_is_not_cached(
    spec, tmp_path, has_ended
):
    (job,) = dsmc.load(spec(SMALL))
    variant = derive(job)
    question = StuckQuestion(variant.program, variant.system, ("low",))
    cache = Cache(Store(tmp_path / "answers"))
    check = CheckContext(job, dsmc.Options(), Runner(dsmc.Limits()), cache)
    if has_ended:
        check.runner.countdown.end()
    proof = Proof("fresh messages", needs_rest=False, fails_assertion=False, note="")
    recall_or_search(check, question, lambda: {"low": StuckAnswer(proof=proof)})
    assert bool(recall_or_search(check, question, dict)) is not has_ended
