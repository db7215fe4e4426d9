"""Deadlines are exact, a coarse search only proves, and a search with few zones only finds."""

from random import Random

import pytest

from dsmc import Options, Verdict, load
from dsmc.backends.handles.interface import Question
from dsmc.base.frozen import replace
from dsmc.checker import ledger
from dsmc.checker.api import check, compile_job
from dsmc.checker.ledger import record_search
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import Scheduler
from dsmc.engine.outcome import Precision
from dsmc.reduce.delays.step import add_delays
from dsmc.reduce.plan import Reductions
from dsmc.search.handles.oracle import Oracle
from tests.support.common import ROOT
from tests.support.generator import load_text
from tests.support.generator.shapes.stamps import write_stamps
from tests.support.hunts import run_at_once
from tests.support.laws.law import AGREES
from tests.support.laws.zones import compare_zones
from tests.support.specs import TIMED_MODELS
from tests.support.symbolic.compare import Mismatch, compare_handles
from tests.support.symbolic.planting import plant

LEASE = """role Host {
  clock now: 0..5
  timer lease: 0..3 = 0
  stable offset: 0..2 in 0..2
  var stamp: 0..7 = 0
  var phase: 0..3 = 0
  timeout renew when phase < 2 and now < 3 { phase += 1; stamp := WALL; lease := 3 }
  timeout expire when phase == 2 and WALL > stamp + 1 { phase := 3 }
}
invariant late { Host.phase == 3 implies Host.lease <= 1 }
"""
PAIR = """var x: 0..3 in 0..3
var y: 0..3 in 0..3
var z: 0..6 = 0
var n: 0..3 = 0
"""
AT_REST = "\n".join(
    f"quiescent left_{x}_{y} {{ n == 1 or x != {x} or y != {y} }}"
    for x in range(4)
    for y in range(4)
)
CASES = {
    "a lease": LEASE.replace("WALL", "now + offset"),
    "a time of day": LEASE.replace("WALL", "(now + offset) mod 3"),
    "a stopped clock": """role Host {
      clock now: 0..4
      timer later: 0..5 = 5
      timer lease: 0..8 = 0
      var stamp: 0..4 = 0
      var done: bool = false
      timeout renew(v in 7..8) when not done and now < 4 { done := true; stamp := 4 - now; lease := v }
    }""",
    "a guard on a sum": f"""{PAIR}role Host {{
      timer t: 0..2 = 2
      timeout go when n == 0 and x + y > 3 {{ n := 1 }}
    }}
    {AT_REST}""",
    "related sums": f"""{PAIR}fair action order when n == 0 and x <= y {{ n := 1 }}
    fair action add when n == 1 and x + y > 3 {{ n := 2; z := x + y }}
    quiescent stuck {{ n != 1 or x != 1 or y != 2 }}
    quiescent moves {{ n != 1 or x != 2 }}""",
    "two sums": """var x: 0..4 in 0..4
    var y: 0..1 in 0..1
    var z: 0..2 in 0..2
    invariant ordered { x + y >= x + z }""",
    "a corner": f"""{PAIR}action wide when n == 0 and x <= 1 {{ n := 1 }}
    action tall when n == 0 and y <= 1 {{ n := 1 }}
    action go when n == 1 {{ n := 2 }}
    invariant cornered {{ n == 0 or x <= 1 or y <= 1 }}
    invariant apart {{ n != 2 or x < 2 or y < 2 }}""",
}
EXACT, COARSE, FEW = Precision
#: For each fault, its case and precision, a file of the runtime, and the text that is replaced there.
FAULTS = {
    "deadlines: the links are lost": (
        *("a stopped clock", EXACT, "symbolic/term_trees.h"),
        *("tree->links[node] = MAKE_LINK(parent, is_reversed)", "tree->links[node] = 0"),
    ),
    "deadlines: a moved term keeps node 0": (
        *("a lease", EXACT, "symbolic/deadlines.h"),
        *("renumber_moved_node(term->minus, from, to)", "term->minus"),
    ),
    "deadlines: a distance is lost": (
        *("a stopped clock", EXACT, "symbolic/term_trees.h"),
        *("if (attached & blocks[i])", "if (0)"),
    ),
    "deadlines: rest ignores a move": (
        *("a guard on a sum", EXACT, "symbolic/sums.h"),
        *("p->is_moved |= moves_stored_nodes", "p->is_moved = 0"),
    ),
    "deadlines: a quotient is skipped": (
        *("a time of day", EXACT, "symbolic/terms.h"),
        *("chosen = least + fork_path(c, (u64)count)", "chosen = least"),
    ),
    "relaxation: a range is too short": (
        *("related sums", COARSE, "symbolic/sums.h"),
        *("added->origin, low, high)", "added->origin, low, high - 1)"),
    ),
    "relaxation: different sums share a node": (
        *("two sums", COARSE, "symbolic/sums.h"),
        *("sum->plus && known->plus == narrow.plus", "sum->plus"),
    ),
    "relaxation: a relaxed guard prevents rest": (
        *("related sums", COARSE, "symbolic/rest.h"),
        *("if (WORKSPACE(c)->path.is_relaxed)", "if (0)"),
    ),
    "hull: one side is left out": (
        *("a corner", COARSE, "symbolic/unions.h"),
        *("= bound_hull(&hull, &added, i, j)", "= BOUND(&added, i, j)"),
    ),
    "hull: it is not expanded": (
        *("a corner", COARSE, "symbolic/subsumption.c"),
        *("s->settings.precision != COARSE || !kept->is_united", "1"),
    ),
    "few zones: unpinned values are at rest": (
        *("related sums", FEW, "symbolic/sums.h"),
        *("WORKSPACE(c)->possible_rest = 0;", ""),
    ),
}


def compile_text(text):
    system = compile_job(load_text(text + "\n"))
    return add_delays(system) or system


def name_case(name):
    return name.replace(" ", "_")


@pytest.mark.not_in_ci(but=["a_guard_on_a_sum"])
@pytest.mark.parametrize("name", CASES, ids=name_case)
def test_case(name):
    assert compare_handles(compile_text(CASES[name])).statistics.complete


@pytest.mark.parametrize("wall", ["now + offset", "offset + now", "(offset + now) mod 3"])
def test_a_clock_with_an_offset_stays_in_zones(wall, monkeypatch):
    asked, answer = set(), Oracle.answer
    monkeypatch.setattr(Oracle, "answer", lambda o, n, words: asked.add(n) or answer(o, n, words))
    compare_handles(compile_text(LEASE.replace("WALL", wall)), precisions=[EXACT])
    assert not asked & {Question.APPLY, Question.PROJECT}


@pytest.mark.not_in_ci(but=["few_zones:_unpinned_values_are_at_rest", "hull:_one_side_is_left_out"])
@pytest.mark.parametrize("name", FAULTS, ids=name_case)
def test_a_planted_fault_is_caught(name, monkeypatch):
    case, precision, *edit = FAULTS[name]
    plant(monkeypatch, *edit)
    monkeypatch.setattr("dsmc.search.handles.space.audit_by_runs", lambda *_: "")
    with pytest.raises(Mismatch):
        compare_handles(compile_text(CASES[case]), precisions=[precision])


def test_a_coarse_proof_is_audited(monkeypatch):
    case, precision, *edit = FAULTS["hull: one side is left out"]
    plant(monkeypatch, *edit)
    with pytest.raises(Mismatch, match="a random run reaches a state that the search has missed"):
        compare_handles(compile_text(CASES[case]), precisions=[precision])


def test_the_ledger_takes_only_what_a_precision_can_give():
    found = compare_handles(compile_text(CASES["related sums"]), precisions=[EXACT])
    exact, coarse, few = (record_search(replace(found, precision=one)) for one in Precision)
    assert exact.runs
    assert exact.proved
    assert (coarse.runs, coarse.proved) == ({}, exact.proved)
    assert (few.runs, few.proved, few.not_shortest) == (exact.runs, set(), exact.runs.keys())


def test_generated_specs():
    for seed in range(6):
        assert compare_handles(compile_text(write_stamps(Random(seed)))).statistics.complete


@pytest.mark.not_in_ci("guide/fenced_lock", "lease_renew_forever", "redlock")
@pytest.mark.parametrize("name", TIMED_MODELS)
def test_shipped_models(name):
    systems = map(compile_job, load(ROOT / "models" / f"{name}.dsm"))
    assert next(outcome for system in systems for outcome in compare_zones(system)) == AGREES


# ---------------------------------------------------------------- in a check

WIDE = """var x: 0..1000 in 0..1000
var y: 0..1000 in 0..1000
var n: 0..9 = 0
action wide when n == 0 and x <= 500 { n := 1 }
action tall when n == 0 and y <= 500 { n := 1 }
action count_up when n > 0 and n < 9 { n += 1 }
invariant near { n == 0 or x - y <= 1000 }
"""


def check_with(reason, text, monkeypatch):
    """Check a spec whose search pauses at once for the coarse search, and perhaps for the hunt."""
    run_at_once(monkeypatch, SideWorkKind.ZONES)
    if reason == "coarse":
        monkeypatch.setattr("dsmc.checker.plan.symbolic._ZONE_LIMITS", ())
    report = check(load_text(text), Options(engine="symbolic", threads=1))
    assert any(entry.reason == reason for entry in report.attempts)
    return report, {result.name: result for result in report.results}


def test_a_coarse_proof_ends_the_search(monkeypatch):
    report, results = check_with("coarse", WIDE, monkeypatch)
    assert results["near"].verdict is Verdict.HOLDS
    assert any("those of a coarse search" in note for note in report.notes)


@pytest.mark.parametrize("reason", ["coarse", "few_zones"])
def test_the_exact_search_decides_the_rest(reason, monkeypatch):
    text = f"""{WIDE}invariant spurious {{ n < 9 or x <= 500 or y <= 500 }}
    invariant narrow {{ n < 9 or x <= 500 }}
    invariant low {{ n < 9 or y <= 500 }}
    reachable corner {{ n == 9 and x > 500 and y > 500 }}\n"""
    _, results = check_with(reason, text, monkeypatch)
    holding = {name for name, result in results.items() if result.verdict is Verdict.HOLDS}
    assert holding == {"near", "spurious"}
    assert all(results[name].verdict is Verdict.VIOLATED for name in ("narrow", "low", "corner"))


def test_a_coarse_search_with_a_range_error_proves_nothing(monkeypatch):
    _, results = check_with("coarse", f"{WIDE}action over when n == 9 {{ x += 1 }}\n", monkeypatch)
    assert results["near"].verdict is Verdict.UNKNOWN


def test_a_coarse_proof_leaves_vacuity_to_the_exact_search(monkeypatch):
    text = f"{WIDE}invariant idle {{ (n == 9 and x > 500 and y > 500) implies x > 400 }}\n"
    assert check_with("coarse", text, monkeypatch)[1]["idle"].vacuity
    monkeypatch.setattr("dsmc.checker.plan.schedule.SHORTEN_WORK", 0)
    report, results = check_with("coarse", text, monkeypatch)
    assert results["idle"].vacuity, "the search for its antecedent settles the doubt"
    assert not any("unknown whether idle holds vacuously" in note for note in report.notes)


def test_a_failed_audit_gives_a_warning_and_no_proof(monkeypatch):
    plant(monkeypatch, *FAULTS["hull: one side is left out"][2:])
    report, _ = check_with("coarse", WIDE, monkeypatch)
    assert "D825" in [warning.code for warning in report.warnings]
    assert not any(entry.decided for entry in report.attempts if entry.reason == "coarse")


@pytest.mark.parametrize("is_noticed_in_time", [True, False])
def test_a_run_that_the_coarse_search_has_missed_voids_its_proofs(is_noticed_in_time, monkeypatch):
    record = ledger._record_end

    def miss_hits(found, reductions):
        is_coarse = found.precision is Precision.COARSE
        return record(replace(found, hit=found.hit - {1, 2}) if is_coarse else found, reductions)

    monkeypatch.setattr(ledger, "_record_end", miss_hits)
    if not is_noticed_in_time:
        monkeypatch.setattr(Scheduler, "_discard_refuted_proof", lambda *_: None)
    text = f"""{WIDE.replace("9", "60")}invariant early {{ n < 20 }}
    invariant late {{ n < 60 }}
    reachable halfway {{ n == 30 }}\n"""
    report, results = check_with("coarse", text, monkeypatch)
    assert [warning.code for warning in report.warnings] == ["D825"]
    expected = ["holds", "violated"] if is_noticed_in_time else ["unknown", "unknown"]
    assert [results[name].word for name in ("early", "near", "late")] == ["violated", *expected]


ALARM = """history c: replicas<0..1, 0..1>
role R {
  var x: 0..100000 in 0..100000
  var y: 0..100000 in 0..100000
  var n: 0..60 = 0
  timeout count_up when n < 59 and x <= y { n += 1 }
  timeout diverge when n == 59 { c.show(0); c.show(1); n := 60 }
  timeout add when n == 60 { c.apply(0) }
  timeout drop when n == 60 { c.forget() }
}
guarantee strong_convergence(c)
quiescent q { R.n < 60 or R.x + R.x + R.x != 77001 }
"""


def test_an_alarm_that_a_hunt_has_found_still_voids_coarse_proofs(monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.schedule.SHORTEN_WORK", 0)
    run_at_once(monkeypatch, SideWorkKind.WIDE_HUNTS)
    run_at_once(monkeypatch, SideWorkKind.ZONES)
    monkeypatch.setattr("dsmc.checker.plan.symbolic._ZONE_LIMITS", ())
    monkeypatch.setattr(
        "dsmc.checker.plan.symbolic._is_fragmented", lambda p: p.progress.states >= 20
    )
    report = check(load_text(ALARM), Options(engine="symbolic", reductions=Reductions(after=0)))
    assert {result.verdict for result in report.results} == {Verdict.VIOLATED}
