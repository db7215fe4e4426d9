"""`--explain-pruning`, and what a plain report says about Z3 and the reductions."""

import itertools
import re

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.cache.store import Cache, Store
from dsmc.reduce.plan import at_once, only
from dsmc.reports.basis import get_basis
from dsmc.reports.commands.check import build_check_document, report_text
from dsmc.reports.html import render_section
from dsmc.reports.json import as_data
from dsmc.search.symbolic import space
from dsmc.traces.formats import Detail
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial

BANK = """var balance: 0..70 = 70; var paid: 0..2 = 0; var flagged: bool = false
action pay(a in 1..70) when paid < 2 {
  if a > 70 { flagged := true }
  if balance >= a { balance -= a }
  if balance + a <= 0 { flagged := true }
  paid += 1
}
invariant p { not flagged }
"""
VOTES = """message Stop
role A[2] { on start { send Stop to B } }
role B { var stopped: bool = false; var n: 0..2 = 0
  on Stop { if not stopped { stopped := true; n += 1 } } }
invariant p { B.n < 2 }
"""
AT_ONCE = at_once(Reductions())


@pytest.fixture
def run(spec):
    def run(text, cache=None, **options):
        (job,) = load(spec(text))
        return check(job, Options(**{"explain_pruning": True, "threads": 1} | options), cache=cache)

    return run


def test_the_audit_adds_nothing_to_the_counts(run, monkeypatch):
    def count():
        statistics = run(BANK, engine="symbolic", explain_pruning=False).statistics
        return statistics.pruned, statistics.pruned_by_intervals

    audited = count()
    monkeypatch.setattr(space, "audit_search", lambda *_: "")
    assert count() == audited
    assert all(audited)


def test_each_example_excludes_its_side_by_enumeration(run):
    sides = [side for side in run(BANK).pruning.sides if not side.range]
    assert [(side.span.text, side.outcome, side.every_time) for side in sides] == [
        ("a > 70", True, True),
        ("balance >= a", False, False),
        ("balance + a <= 0", True, True),
    ]
    for side in sides:
        example = " and ".join(side.example).replace("old(balance)", "before")
        names = sorted(set(re.findall(r"[a-z]+", f"{example} {side.span.text}")) - {"and"})
        evaluate = eval(f"lambda {', '.join(names)}: ({example}, {side.span.text})")
        rows = itertools.starmap(evaluate, itertools.product(range(-2, 73), repeat=len(names)))
        assert {outcome for applies, outcome in rows if applies} == {not side.outcome}


@pytest.mark.not_in_ci(but=["a in 0..2", "not (a > 7)"])
@pytest.mark.parametrize(
    ("condition", "count"),
    [
        ("a not in 6..7", 1),
        ("a in 0..2", 0),
        ("a in {0, 2}", 0),
        ("a not in {0, 9}", 1),
        ("not (a > 7)", 1),
        ("a > 2 and a in 3..8", 1),
        ("(a, a) < (4, 9)", 1),
        ("(a, a) < (3, 9)", 0),
        ("some(a) != some(0)", 1),
        ("a div 2 > 2", 1),
    ],
)
def test_the_interpreter_never_takes_a_side_that_is_marked(condition, count):
    text = f"""role A {{ var a: 0..9 = 0
    process {{ pick n in 1..4; a := n; if {condition} {{ a := 0 }} }} }}"""
    trial = run_trial(Spec("marked", text), [LAWS["pruned-sides"]])
    outcomes = trial.outcomes.get("pruned-sides", ())
    # The law repeats each comparison with a crash.
    assert [outcome.agrees for outcome in outcomes] == [True] * 2 * count


FOLDED = """var big: bool = false; var low: 0..9 = 0
fun is_big(cents: 0..9999): bool = cents > 5000
proc book(cents: 0..9999, counts: bool) { if cents not in 0..5000 and counts { big := true } }
action small(a in 0..1000) { book(a, true); if is_big(a) { big := true } }
invariant p { low == 0 }
"""


@pytest.mark.parametrize(
    ("code", "possible"),
    [
        ("action b { book(9000, true) }", ["cents not in 0..5000"]),
        ("action b(a in 0..9999) { book(a, false) }", ["cents not in 0..5000"]),
        ("role R { process { book(9000, true) } }", ["cents not in 0..5000"]),
        ("init { book(9000, true) }", ["cents not in 0..5000"]),
        ("action b { if is_big(9000) { big := true } }", ["cents > 5000"]),
        ("action b when not is_big(9000) { big := true }", ["cents > 5000"]),
        ("role R { on crash { book(9000, true) } }\nfaults { crash R }", ["cents not in 0..5000"]),
        ("action b { book(7, true) }", []),
        ("action b when low == 1 { book(9000, true) }", []),
    ],
)
def test_a_copy_that_lowering_folds_counts_where_it_runs(run, code, possible):
    pruning = run(FOLDED + code).pruning
    sides = [side for side in pruning.sides if not side.range]
    assert (len(sides), pruning.statistics.complete) == (2, True)
    assert [side.span.text for side in sides if not side.every_time] == possible


def test_a_folded_range_check_counts(run):
    report = run("""var low: 0..9 = 0
    proc store(n: 0..9999) { low := n }
    action constant { store(5) }
    action wide(a in 100..1000) { store(a) }""")
    assert [(side.outcome, side.every_time) for side in report.pruning.sides] == [(True, False)]


def test_a_side_that_known_values_take_after_a_violation_is_not_marked(run):
    report = run("""var x: 0..999 = 0; var n: 0..3 = 0
    action first(a in 1..500) when n < 2 { x := a; n += 1 }
    action last when n == 2 { x := 999; n += 1 }
    invariant p { x < 900 and n == 0 }""")
    assert [(side.span.text, side.every_time) for side in report.pruning.sides] == [
        ("x < 900", False)
    ]
    assert "`x < 900` could not be false, some of the time" in report_text(report)


def test_a_limit_qualifies_the_marks(run):
    report = run(BANK.replace("2", "9"), limits=Limits(states=3))
    assert "could not be true, every time so far" in report_text(report)
    assert not as_data(report)["pruning"]["search"]["complete"]


def test_text_json_and_page_have_the_same_facts(run):
    report = run(BANK)
    line = ":3: `a > 70` could not be true, every time"
    assert line in report_text(report)
    page = render_section(build_check_document(report), get_basis(report))
    assert any(note.endswith(line) for note in page.notes)
    side = as_data(report)["pruning"]["sides"][0]
    assert (side["line"], side["code"], side["example"]) == (3, "a > 70", ["a <= 70"])
    assert (side["by_z3"], side["by_intervals"]) == (0, side["evaluations"])


def test_a_small_spec_needs_no_solver(run):
    assert "Z3 was not needed" in report_text(run(VOTES))


def test_dead_messages_are_brief_until_they_are_explained(run, tmp_path):
    cache = Cache(Store(tmp_path / "answers"))
    for is_cached in (False, True):
        plain = run(VOTES, cache, reductions=AT_ONCE, explain_pruning=False)
        assert plain.cached == is_cached
        assert "dead messages discarded" in report_text(plain, detail=Detail.FULL)
        assert "Stop" not in report_text(plain, detail=Detail.FULL)
    assert (
        "  dead messages discarded (Stop)" in build_check_document(plain, lists_attempts=True).notes
    )

    explained = report_text(run(VOTES, cache, reductions=AT_ONCE))
    assert "`Stop` from A to B can no longer matter once `B.stopped`" in explained


def test_only_independent_steps_are_said_to_commute(run):
    text = """var x: 0..3 = 0; var y: 0..3 = 0
    action left when x < 3 { x += 1 }
    action clear when x == 2 { x := 0 }
    action right when y < 3 { y += 1 }
    invariant p { x + y < 7 }"""
    report = run(text, reductions=replace(at_once(only("partial_order")), pays=1.0))
    facts = [fact.text for fact in report.pruning.facts]
    assert facts == ["`left` commutes with `right`", "`clear` commutes with `right`"]


def test_undecided_assertions_of_components_share_a_row(run):
    text = """import "std/rpc.dsm"
    use api: RemoteCall<A, B, bool, bool>
    role B { var got: bool = false; on api.serve(_, _) { got := true; return true } }
    role A { process { api.call(B, true) } }
    invariant p { not B.got }"""
    printed = report_text(run(text, first=True, explain_pruning=False))
    assert printed.count(" in components ") == 1
    assert "assert_line" not in printed
