"""`--counterexamples`: one run for each kind of violation, and whether there are more."""

import json

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.checker.api import check
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.explanations.kinds import collect
from dsmc.reduce.plan import at_once
from dsmc.reports.basis import get_basis
from dsmc.reports.commands.check import build_check_document, report_text
from dsmc.reports.html import render_section
from dsmc.traces.page.document import pack_sections
from tests.support.common import ROOT
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.specs import SEATS

#: The second bug is 60 steps deep.
DEEP = """var n: 0..60 = 0; var bad: bool = false
action early when n == 0 { bad := true }
action count when n < 60 { n += 1 }
action late when n == 60 { bad := true }
invariant p { not bad }"""

#: A restart breaks the property in one handler, and a duplicate in another.
TWO_FAULTS = """message Pay
role Client { on start { send Pay to Bank } }
role Bank {
  stable paid: 0..2 = 0
  proc book(total: 0..2) { paid := total }
  on Pay { book(min(paid + 1, 2)) }
  on restart { book(2) }
}
faults { restart Bank at most 1; duplicate at most 1 }
invariant p { Bank.paid < 2 }
"""


@pytest.fixture
def run(spec):
    def run(text, most=9, cache=None, **options):
        (job,) = load(spec(text))
        return check(job, Options(counterexamples=most, threads=1, **options), cache=cache)

    return run


def list_statements(result):
    return sorted(kind.statement.text for kind, _ in result.counterexamples if kind.statement)


def list_last_actions(result):
    return sorted(
        trace.execution.steps[-1].action.origin.text for _, trace in result.counterexamples
    )


@pytest.mark.parametrize(
    "reductions", [Reductions.none(), at_once(Reductions())], ids=["plain", "reduced"]
)
def test_other_nodes_and_orders_make_no_new_kind(run, reductions):
    report = run(SEATS, reductions=reductions)
    result = report.result("p")
    assert list_last_actions(result) == ["on Book", "on Restore"]
    assert result.counterexamples[0].trace is result.shown
    assert "p: 2 kinds of violation, and no further kinds" in report_text(report)


@pytest.mark.parametrize(
    ("text", "statements"),
    [
        pytest.param(
            """action a { either { x := 2 } or { x := 3 }; y := 1 }
            action after when x > 1 { x := 4 }
            invariant p { x < 2 and y < 2 }""",
            ["`x := 2`", "`x := 3`"],
            id="later writes are not blamed",
        ),
        pytest.param(
            "action a { x := 4; x := 0; x := 3 }\ninvariant p { x < 2 }",
            ["`x := 3`"],
            id="a repaired write is not blamed",
        ),
        pytest.param(
            """action up when x < 3 { x += 1 }
            action down when x == 2 { x -= 1 }
            action reset when x == 3 { x := 0 }
            transition p { x >= old(x) }""",
            ["`x -= 1`", "`x := 0`"],
            id="transition",
        ),
        pytest.param(
            """fair action a when y == 0 { y := 1; either { x := 1 } or { x := 2 } }
            fair action idle when y == 1 { let kept = x; x := 0; x := kept }
            quiescent p { x == 0 }""",
            ["`x := 1`", "`x := 2`"],
            id="quiescent",
        ),
        pytest.param(
            """var cents: 0..4_000_000_000 = 0
            action a(n in 0..1_000_000_000) { cents := n }
            action b(n in 0..1_000_000_000) { cents := n + 7 }
            action c(n in 0..1_000) { cents := 2 * n }
            invariant p { cents != 987_654_321 }""",
            ["`cents := n + 7`", "`cents := n`"],
            id="wide",
        ),
    ],
)
def test_each_statement_that_breaks_a_property_is_a_kind(run, text, statements):
    result = run(f"var x: 0..4 = 0; var y: 0..4 = 0\n{text}").result("p")
    assert list_statements(result) == statements
    assert result.has_more_kinds is False


@pytest.mark.parametrize(
    ("body", "claim"),
    [
        ("x := 1", "invariant p { x == 0 }"),
        ("x := 1", "transition p { x == old(x) }"),
        ("skip", "transition p { x > old(x) }"),
        ("assert x == 1", ""),
        ("x += 2", ""),
    ],
)
def test_handlers_with_the_same_effect_each_get_their_run(run, body, claim):
    text = (
        f"var x: 0..1 = 0\nproc f() {{ {body} }}\naction a {{ f() }}\naction b {{ f() }}\n{claim}"
    )
    (result,) = (result for result in run(text).results if result.trace)
    assert list_last_actions(result) == ["a", "b"]


def test_deadlocks_differ_in_where_threads_wait(run):
    result = run("""var x: 0..2 = 0
    role A { process { pick n in 0..1
      if n == 0 { await x == 1 } else { await x == 2 } } }""").result("no_deadlock")
    waits = sorted(code.text for kind, _ in result.counterexamples for code in kind.waits)
    assert waits == ["A `await x == 1`", "A `await x == 2`"]
    assert result.has_more_kinds is False


def test_one_statement_can_cause_several_anomalies():
    jobs = {job.name: job for job in load(ROOT / "models/isolation.dsm")}
    options = Options(properties="serializable", counterexamples=9, threads=1)
    result = check(jobs["read_committed"], options).result("serializable")
    assert {"lost update", "write skew"} <= {kind.anomaly for kind, _ in result.counterexamples}
    assert all(kind.anomaly == trace.diagnosis.name for kind, trace in result.counterexamples)
    assert result.has_more_kinds is not False


@pytest.mark.parametrize("statement", ["paid := total", "assert total < 2; paid := total mod 2"])
def test_a_further_kind_lists_the_faults_that_it_needs(run, statement):
    report = run(TWO_FAULTS.replace("paid := total", statement))
    (result,) = (result for result in report.results if result.trace)
    _, second = result.counterexamples
    (need,) = second.trace.needs
    assert need.text.endswith("this kind of violation is impossible without duplicates")
    # The property is violated without duplicates too.
    assert "would hold" not in second.trace.render("mermaid").replace("<br/>", " ")


#: A slow client also pays twice, without any fault.
RETRY = """role Client {
  var n: 0..9 = 0
  action wait when n < 9 { n += 1; if n == 9 { send Pay to Bank } }
"""


def test_a_further_kind_may_also_occur_without_its_fault(run):
    text = TWO_FAULTS.replace("role Client {", RETRY).replace("on restart", "action early")
    _, second = run(text).result("p").counterexamples
    (need,) = second.trace.needs
    assert need.text.endswith("also occurs without any fault, in 12 steps")


def test_an_incomplete_search_calls_no_fault_needed(run, monkeypatch):
    monkeypatch.setattr(collect, "_WORK", 0.001)
    monkeypatch.setattr(collect, "_WORK", 0.2)
    text = TWO_FAULTS.replace("role Client {", RETRY.replace("9", "9_000_000"))
    _, second = run(text, hunt=False).result("p").counterexamples
    assert {need.verdict for need in second.trace.needs} == {"unknown"}


def test_each_run_is_saved_as_a_scenario(run_dsmc, spec, tmp_path):
    folder = tmp_path / "saved"
    flags = ["--counterexamples", "3", "--save-scenarios", str(folder)]
    run_dsmc("check", spec(SEATS), *flags)
    assert sorted("on Restore" in path.read_text() for path in folder.iterdir()) == [False, True]


def test_the_report_says_if_kinds_are_left_out(run):
    report = run(f"{DEEP}\naction third when n == 9 {{ bad := true }}", most=2)
    assert list_last_actions(report.result("p")) == ["early", "third"]
    assert "there are further kinds" in report_text(report)
    assert run(DEEP, most=2).result("p").has_more_kinds is False


@pytest.mark.parametrize(
    ("text", "limits", "doubt"),
    [
        (DEEP, Limits(states=20), "limit of 20 states"),
        (DEEP.replace("when n < 60 ", ""), Limits(), "range error"),
        (DEEP.replace("invariant p { not bad }", "eventually p { bad }"), Limits(), "safety"),
        (
            "var o: option<bool> = some(true)\naction a { o := none }\ninvariant p { o? }",
            Limits(),
            "undefined",
        ),
        ("var done: bool = false\nquiescent p { done }", Limits(), "no statement"),
    ],
    ids=["limit", "range error", "liveness", "undefined", "omission"],
)
def test_an_incomplete_search_claims_nothing(run, text, limits, doubt):
    report = run(text, limits=limits)
    assert report.result("p").has_more_kinds is None
    assert doubt in report.result("p").kinds_doubt
    assert "no further kinds" not in report_text(report)


def test_the_search_has_a_budget(run, monkeypatch):
    monkeypatch.setattr(collect, "_WORK", 0.001)
    result = run(DEEP.replace("60", "6_000_000"), hunt=False).result("p")
    assert result.has_more_kinds is None
    assert "budget" in result.kinds_doubt


def test_a_cached_verdict_hides_no_kind(run, tmp_path):
    cache = Cache(Store(tmp_path / "answers"))
    assert not run(DEEP, most=1, cache=cache).result("p").counterexamples
    report = run(DEEP, cache=cache)
    assert report.cached
    assert list_last_actions(report.result("p")) == ["early", "late"]


def test_the_page_draws_each_run(run):
    report = run(SEATS)
    section = render_section(build_check_document(report), get_basis(report))
    first, second = (cell for name, cell in section.rows if "kind" in name.text)
    assert "on Restore" in second.text
    assert first.view != second.view
    assert len(pack_sections([section])["views"]) == 2  # the property and its first kind share one


def test_each_run_is_written_and_later_removed(run_dsmc, spec, tmp_path):
    command = ["check", str(spec(SEATS)), "--out", str(tmp_path / "out"), "--json"]
    ran = run_dsmc(*command, "--counterexamples", "3")
    assert ran.exit_code == 1
    entry = json.loads(ran.stdout)[0]["properties"][0]
    assert [kind["statement"]["line"] for kind in entry["counterexamples"]] == [7, 8]
    assert entry["has_more_kinds"] is False
    second = tmp_path / "out/seats-kind2/p.svg"
    assert "Restore" in second.read_text()

    run_dsmc(*command)
    assert not second.exists()


@pytest.mark.parametrize("flags", ["0", "2 --first", "2 --engine z3", "2 --strategy lineage"])
def test_flags_that_would_have_no_effect_are_rejected(run_dsmc, spec, flags):
    ran = run_dsmc("check", spec(SEATS), "--counterexamples", *flags.split())
    assert ran.exit_code == 2
    assert "--counterexamples" in ran.output


def test_the_kinds_agree_with_an_interpreter():
    text = SEATS + "faults { restart Hall at most 1 }"
    trial = run_trial(Spec("seats", text), [LAWS["kinds"]])
    assert [outcome.agrees for outcome in trial.outcomes["kinds"]] == [True]
