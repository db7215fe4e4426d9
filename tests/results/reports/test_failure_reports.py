"""A default report has three concepts: a guarantee, a failure and a note."""

import json
import re
from pathlib import Path

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import check, load
from dsmc.cli.suite.caveats import list_caveat_findings
from dsmc.reports.cases import Case, Status, list_remarks
from dsmc.reports.guarantees import rename_parts
from dsmc.reports.sarif import render_sarif
from tests.support.pages import read_page
from tests.support.specs.transactions import UNDECIDED_VOTER

STREAM = """spec stream
const EAGER = true
message Data(n: 1..2)
history b: broadcast<1..2>
role Sender { on start { for n in 1..2 { b.send(n); send Data(n) to Receiver } } }
role Receiver {
  var last: 0..2 = 0
  on Data(n) { if n == last + 1 or EAGER { last := n; b.deliver(n) } }
}
guarantee fifo_order(b)
faults { lose at most 1 }
model ci { expect all hold }
"""
COUNTER = """spec counter
role Counter { var n: 0..3 = 0; action up when n < 3 { n += 1 } }
invariant low { 3 * Counter.n != 4 }
invariant lower { Counter.n * Counter.n != 2 }
model ci { expect all hold }
"""
HALF_DONE = """spec shop
enum Step { pay }
history s: saga<Step>
role Shop { on start { s.begin; s.step(pay) } }
guarantee all_or_compensated(s)
model ci { expect all hold }
"""
UNDELIVERED = """spec mail
history b: broadcast<1..1>
role Sender { on start { b.send(1) } }
role Receiver { var is_ready: bool; action take when is_ready { b.deliver(1) } }
guarantee exactly_once(b)
model ci { expect all hold }
"""
UNSYNCED = """spec journal
history tx: transactions<1..1, 0..1> = 0
role Store {
  buffered rows: map<1..1, 0..1>
  on start { tx.begin; tx.write(1, 1); rows[1] := 1; tx.commit; sync rows }
  on restart { RECOVERY }
}
faults { restart Store at most 1 }
guarantee durability(tx, Store.rows)
model ci { expect all hold }
"""
UNANSWERED = """spec shop
message Charge
message Answer
enum Step { pay }
history s: saga<Step>
role Shop {
  var waiting: bool = true
  on start { s[self].begin }
  timeout retry when waiting { send Charge to Bank }
  on Answer { if waiting { waiting := false; s[self].end } }
}
role Bank {
  var card_ok: bool in bool
  var paid: bool
  on Charge from o in Shop {
    if card_ok and not paid { paid := true; s[o].step(pay) }
    if card_ok { reply Answer }
  }
}
guarantee all_or_compensated(s)
model ci { expect all hold }
"""


@pytest.fixture
def run(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text, command):
        Path("a.dsm").write_text(text)
        return run_dsmc(*command.split(), "a.dsm", "--threads", 1, catch_exceptions=False).stdout

    return run


def list_page_rows():
    (section,) = read_page(Path("page.html"))["sections"]
    return [(name["text"], verdict["text"], verdict["status"]) for name, verdict in section["rows"]]


def test_a_failure_has_a_headline_a_line_a_run_and_a_cause(run):
    opening, steps, *_, ending, summary = run(STREAM, "test").split("\n\n")
    heading, headline, place, line, carets = opening.splitlines()
    assert heading == "FAILED stream: ci: fifo_order violated in 2 steps"
    assert headline.startswith("FIFO violation: Receiver delivered 2 before 1")
    assert place.startswith("  --> a.dsm:8:")
    assert line[carets.index("^") : len(carets)] == "EAGER"
    assert "on Data(n: 2) from Sender" in steps

    cause, needs = ending.splitlines()
    assert re.fullmatch(r"cause: step 2 runs .*, because EAGER is true", cause)
    assert needs == "needs no fault"
    assert headline not in ending
    assert summary.count(headline) == 1


def test_a_range_error_does_not_repeat_its_headline_below_the_run(run):
    output = run(COUNTER.replace(" when n < 3", ""), "check")
    assert output.count("step 4: 4 is not in 0..3") == 1
    assert "no_range_error is violated:" not in output


def test_only_the_full_level_has_the_search_and_every_cause(run):
    short = run(STREAM, "check")
    assert re.search(r"\n  \d+ states; [^\n]*\n\n\Z", short)
    full = run(STREAM, "check --detail full")
    for phrase in ("transitions", "depth", "Sender broadcasts 1", "with that decision reversed"):
        assert phrase in full
        assert phrase not in short
    assert full.count("\norder: ") > short.count("\norder: ")


def test_a_note_on_the_method_is_left_to_the_full_level_and_to_programs(run):
    text = UNANSWERED.replace("if card_ok { reply Answer }", "reply Answer")
    assert "abstraction" not in run(text, "check")
    assert "abstraction" in run(text, "check --detail full")
    assert "abstraction" in run(text, "check --json")


def test_a_guarantee_has_not_passed_if_its_part_at_rest_fails(run):
    checked = run(HALF_DONE, "check --html page.html")
    rows = re.findall(r"\n  (all_or_compensated\w*) +(.*)", checked)
    assert rows == [("all_or_compensated_at_rest", "violated in 1 step")]
    full = run(HALF_DONE, "check --detail full")
    assert re.search(r"\n  all_or_compensated +fails at rest; otherwise it holds\n", full)
    assert list_page_rows() == [("all_or_compensated", "fails at rest", "violated")]

    tested = run(HALF_DONE, "test --markdown s.md --sarif s.sarif")
    for text in (tested, Path("s.md").read_text()):
        assert "all_or_compensated violated in 1 step" in text
        assert "_at_rest" not in text
        assert "holds" not in text
    assert "expected: all_or_compensated_at_rest holds" in Path("s.sarif").read_text()


@pytest.mark.parametrize("recovery", ["skip", "tx.recover(rows)"])
def test_a_guarantee_with_rows_fails_under_its_own_name(run, recovery):
    output = run(UNSYNCED.replace("RECOVERY", recovery), "test --html page.html")
    assert output.startswith("FAILED journal: ci: durability violated in 2 steps\n")
    assert "_on_recovery" not in output
    assert "at rest" not in output

    names = [name for name, _, _ in list_page_rows()]
    assert names == (["durability"] if recovery == "skip" else ["durability", "  on recovery"])


def test_a_warning_does_not_say_that_a_failed_guarantee_holds(run):
    output = run(UNDELIVERED, "test --keep-going --markdown s.md --sarif s.sarif")
    for text in (output, Path("s.md").read_text()):
        assert "exactly_once fails at rest; otherwise it holds, but vacuously" in text
        assert "exactly_once holds," not in text
    assert "exactly_once holds, but vacuously" in Path("s.sarif").read_text()


def test_a_part_is_named_if_an_expect_line_covers_only_the_rest(run):
    output = run(HALF_DONE.replace("all hold", "all_or_compensated holds"), "test")
    assert "all_or_compensated (at rest) violated" in output
    assert "add `expect all_or_compensated_at_rest violated`" in output


def test_a_violated_reading_ends_with_the_line_that_accepts_it(run):
    text = f"{UNDECIDED_VOTER}model ci {{ expect all hold }}"
    output = run(text, "test --html page.html")
    *_, ending, summary = output.split("\n\n")
    *_, acceptance = ending.splitlines()
    assert "`expect atomicity excuses no_blocking`" in acceptance
    assert "no_blocking: " in summary
    assert "holds" not in output

    assert [(name, status) for name, _, status in list_page_rows()] == [
        ("atomicity", "holds"),
        ("no_blocking", "violated"),
    ]
    page = read_page(Path("page.html"))
    assert "--> a.dsm:" in page["views"][page["failures"][0]["view"]]["excerpt"]

    (report,) = json.loads(run(text, "check --json"))
    assert report["surprises"][0]["counterexamples"][0]["name"] == "no_blocking"


def test_a_green_model_states_its_instance_its_properties_and_its_search(run):
    row, instance, verdicts, total = run(COUNTER, "test --markdown s.md").splitlines()
    assert verdicts == "  holds: low, lower"
    summary = Path("s.md").read_text()
    assert "| as expected | holds: low, lower |" in summary
    assert "| for 1 Counter; faults: none |" in summary
    assert re.fullmatch(r"counter: ci  as expected  4 states, exhaustive, [\d.]+ s", row)
    assert instance == "  for 1 Counter; faults: none"
    assert total == "1 model, 0 not as expected"


def test_properties_with_the_same_assumption_share_a_note(spec):
    (job,) = load(spec(COUNTER))
    report = check(job)
    results = tuple(replace(result, assumptions=("probably",)) for result in report.results)
    findings = list_caveat_findings(replace(report, results=results))
    case = Case(job.path, job.name, Status.PASSED, tuple(findings))
    assert [note.message for note in list_remarks([case], "note")] == ["low, lower hold (probably)"]

    case = replace(case, title="counter: ci")
    other = Case(job.path, "other", Status.PASSED, (), title="counter: other")
    (note,) = list_remarks([case, other], "note")
    assert note.message == "counter: ci: low, lower hold (probably)"

    (sarif,) = json.loads(render_sarif([case]))["runs"]
    notices = sarif["invocations"][0]["toolExecutionNotifications"]
    assert [notice["message"]["text"] for notice in notices] == [
        "counter: ci: low holds (probably)",
        "counter: ci: lower holds (probably)",
    ]


def test_a_line_to_paste_keeps_the_name_of_a_part():
    text = "p_at_rest, q: add `expect p_at_rest vacuous` for p_at_rest."
    renamed = rename_parts(text, {"p_at_rest": "p"})
    assert renamed == "p (at rest), q: add `expect p_at_rest vacuous` for p (at rest)."
