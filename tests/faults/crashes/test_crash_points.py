"""The specs in `tests/data/crash_points/` each break the argument of a shortcut, which must decline them."""

from pathlib import Path

import pytest

from dsmc import Limits, Options, load
from dsmc.analyses.selfcheck import WAYS, divide_shortcuts, selfcheck
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.lower.faults.crash_points import CrashPoints
from dsmc.ir import stmt as s
from dsmc.ir.names import name_trial_flag
from dsmc.ir.shortcuts import EARLY_CRASH, MERGED_CALL
from dsmc.reduce.plan import Reductions
from tests.support.common import system_of
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.spec_files import check_verdicts

FOLDER = Path(__file__).parents[2] / "data" / "crash_points"
#: For each file, the verdict of its property.
VERDICTS = {path.stem: "violated" for path in sorted(FOLDER.glob("*.dsm"))}
VERDICTS["counted_steps"] = "holds"

#: A spec that has a feature which some shortcuts decline, but where the feature does not meet them.
ONE_CALL = """
message Write synchronous
role Client {
  var done: bool = false
  action run when not done { send Write to Store; done := true }
}
role Store {
  stable written: bool = false
  var cached: bool = false
  on Write { written := true; cached := true }
}
faults { crash Store at most 1 }
"""


def read(name):
    return (FOLDER / f"{name}.dsm").read_text(encoding="utf-8")


def switch_off(job, shortcut):
    return replace(job, disabled_shortcuts=frozenset({shortcut.name}))


def assert_plain_meaning(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("name", VERDICTS)
def test_the_verdict_is_that_of_the_plain_meaning(name):
    (job,) = load(FOLDER / f"{name}.dsm")
    assert check(job).results[0].verdict.value == VERDICTS[name]
    assert_plain_meaning(read(name))


@pytest.mark.parametrize("name", VERDICTS)
def test_earlier_checkpoints_are_corrected(name):
    (job,) = load(FOLDER / f"{name}.dsm")
    corrections = {correction.name for correction in list_corrections(job, compile_job(job))}
    assert corrections & {"moved-crash", "merged-call", "jump-past-crash-point"}


def test_a_step_that_its_reply_disables_does_not_begin(spec):
    (job,) = load(spec(read("granted_call").replace("require granted", "require not granted")))
    assert check_verdicts(job) == {"together": "holds"}


def test_an_interrupted_step_does_not_satisfy_strong_fairness(spec):
    """If `prepare` must run to its end again and again, so must `finish`."""
    text = read("starved_worker").replace("  action prepare", "  strong fair action prepare")
    (job,) = load(spec(text))
    assert check_verdicts(job) == {"finishes": "holds"}
    assert_plain_meaning(text)


def test_a_tried_handler_leaves_no_trace(run_dsmc):
    """The client crashes before its send, so the trace shows nothing that the server did."""
    output = run_dsmc("check", FOLDER / "granted_call.dsm").output
    assert "missing: Client crashes before `gave := true`" in output
    assert "gave: false" not in output
    assert "sends" not in output


@pytest.mark.parametrize(
    ("text", "shortcut"),
    [
        pytest.param(ONE_CALL, EARLY_CRASH, id="early crash before one synchronous call"),
        pytest.param(
            read("late_save").replace("when not closed", ""), MERGED_CALL, id="unconditional fault"
        ),
    ],
)
def test_a_shortcut_stays_where_its_argument_holds(spec, text, shortcut):
    (job,) = load(spec(text))
    assert compile_job(job) != compile_job(switch_off(job, shortcut))


def test_the_cache_keeps_the_results_without_a_shortcut_apart(spec, tmp_path):
    (job,) = load(spec(ONE_CALL))
    cache = Cache(Store(tmp_path / "answers"))
    check(job, cache=cache)
    assert check(job, cache=cache).cached
    assert not check(switch_off(job, EARLY_CRASH), cache=cache).cached


def test_selfcheck_finds_a_shortcut_that_is_taken_wrongly(monkeypatch):
    def list_differences():
        (job,) = load(FOLDER / "session_hook.dsm")
        shortcut_ways, _ = divide_shortcuts(job, compile_job(job))
        ways = (WAYS[0], *shortcut_ways)
        found = selfcheck(job, Limits(), ways=ways).found
        return {one.way.name: one.differences for one in found}

    assert not any(list_differences().values())
    monkeypatch.setattr(
        CrashPoints, "_can_advance", lambda points, _: not points._program.disabled_shortcuts
    )
    assert list_differences()["without early crash"]


#: `{procs}` and `{body}` are two ways to write a step in which a `pick` lies between two effects.
PICKS = """
role Store {{
  stable began: bool = false
  stable saved: bool = false
  var seen: set<bool> = {{true}}
  var chosen: bool = false
  {procs}
  action run when not began {{ {body} }}
}}
faults {{ crash Store at most 1 }}
"""
BEGIN, PICK, SAVE = "began := true", "pick v in seen; chosen := v", "saved := chosen"


def count_crash_points(text, role="Store"):
    """Return how many choices the interrupted steps make, and whether one of them is tried."""
    system = system_of(text)
    bodies = [action.body for action in system.actions if action.origin.is_interrupted]
    choices = sum(isinstance(st, s.Choose) for body in bodies for st in s.walk(body))
    return choices, any(name_trial_flag(role) in s.assigned(body) for body in bodies)


@pytest.mark.parametrize(
    ("procs", "body"),
    [
        pytest.param(f"proc p() {{ {SAVE} }}", f"{BEGIN}; {PICK}; p()", id="effect"),
        pytest.param(f"proc p() {{ {PICK} }}", f"{BEGIN}; p(); {SAVE}", id="pick"),
        pytest.param(f"proc p() {{ {BEGIN}; {PICK} }}", f"p(); {SAVE}", id="effect and pick"),
        pytest.param(
            f"proc q() {{ {SAVE} }}\nproc p() {{ {PICK}; q() }}", f"{BEGIN}; p()", id="nested"
        ),
        pytest.param(
            "proc p(): bool { pick v in seen; return v }",
            f"{BEGIN}; let v = p(); saved := v",
            id="result",
        ),
        pytest.param(
            f"proc p() {{ if saved {{ return }}; {PICK} }}", f"{BEGIN}; p(); {SAVE}", id="return"
        ),
    ],
)
def test_a_procedure_has_the_crash_points_of_inline_code(procs, body):
    inline = PICKS.format(procs="", body=f"{BEGIN}; {PICK}; {SAVE}")
    called = PICKS.format(procs=procs, body=body)
    assert count_crash_points(called) == count_crash_points(inline) == (1, False)
    assert_plain_meaning(called)


@pytest.mark.parametrize(
    ("procs", "body"),
    [
        pytest.param(f"proc p() {{ if not chosen {{ return }}; {SAVE} }}", "p()", id="return"),
        pytest.param(
            f"proc p() {{ atomic {{ if not chosen {{ return }} }}; {SAVE} }}", "p()", id="atomic"
        ),
        pytest.param("proc p() { if not chosen { throw } }", f"p(); {SAVE}", id="throw"),
        pytest.param("proc p() { let _ = chosen }", "p()", id="last call"),
    ],
)
def test_a_crash_point_stays_if_no_effect_must_follow(spec, procs, body):
    """Only a crash within the step changes `began` and `up` together."""
    apart = "transition apart { old(Store.began) == Store.began or Store.up }"
    text = PICKS.format(procs=procs, body=f"{BEGIN}; {body}") + apart
    (job,) = load(spec(text))
    assert check_verdicts(job)["apart"] == "violated"
    assert_plain_meaning(text)


#: The leader can crash between its write and the `pick`, so the rest of that step is tried.
NOTED_VOTES = """
message Vote(value: bool)
role Voter[3] { on start { either { send Vote(true) to Leader } or { send Vote(false) to Leader } } }
role Leader {
  stable has_counted: bool = false
  stable has_won: bool = false
  on quorum of Vote(v) from Voter as votes {
    has_counted := true
    pick yes in votes where yes
    has_won := true
  }
}
faults { restart Leader at most 1 }
invariant counted_first { Leader.has_won implies Leader.has_counted }
"""


def test_a_tried_step_leaves_its_quorum_to_the_reductions(spec):
    _, is_tried = count_crash_points(NOTED_VOTES, "Leader")
    assert is_tried
    (job,) = load(spec(NOTED_VOTES))
    report = check(job, Options(reductions=Reductions(after=0), threads=1))
    assert "quorum transitions (Vote)" in report.statistics.reductions
    assert_plain_meaning(NOTED_VOTES)


def test_a_tried_step_restores_the_votes_that_its_crash_code_can_count(spec):
    """The leader crashes on taking the second vote, and its own vote then completes the quorum."""
    text = """
        message Vote synchronous
        role Voter[2] { stable voted: bool = false; on start { send Vote to Leader; voted := true } }
        role Leader {
          stable has_won: bool = false
          var options: set<bool> = {true}
          on 2 of Vote { pick yes in options; has_won := yes }
          on crash { send Vote to self }
        }
        faults { restart Leader at most 1 }
        transition apart {
          Leader.up or old(Leader.has_won) == Leader.has_won or forall v in Voter: old(v.voted) == v.voted
        }
    """
    (job,) = load(spec(text))
    assert check_verdicts(job)["apart"] == "violated"
