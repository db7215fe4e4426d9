"""What steps and operations are called."""

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.traces.formats import Detail
from dsmc.traces.page.trace_view import view_trace
from dsmc.traces.story.build import build_story
from tests.support.pictures.svg import trace_of

# ----------------------------------------------------------------
# What steps, faults, assertions and quorums are called.


@pytest.fixture
def explain(tmp_path):
    return lambda text: trace_of(tmp_path, f"spec s\n{text}", "p")


@pytest.mark.parametrize(
    ("before", "subject", "title"),
    [
        ("", "entry", "match entry: none"),
        ("let k = some(n)\n", "k", "match k: some(0)"),
        (
            "",
            "(if n in {0} then some(1) else entry)",
            "match (if n in {0} then some(1) else entry): some(1)",
        ),
    ],
)
def test_a_match_is_titled_by_its_head_and_value(explain, before, subject, title):
    trace = explain(
        "var entry: option<0..1>\nvar n: 0..1\ninvariant p { n == 0 }\n"
        f"role R {{ process {{ {before}match {subject} {{\n"
        "some(v) => { n := 1 }\n none => { n := 1 }\n } } }"
    )
    assert trace.steps[-2].title == title


def test_a_receive_names_its_thread(explain):
    trace = explain(
        "message Job\nvar busy: 0..2\ninvariant p { busy <= 1 }\n"
        "role Queue { on start { send Job to Host.1; send Job to Host.1 } }\n"
        "role Host { process worker[2] { receive { Job { busy += 1 } } } }"
    )
    titles = {step.title for step in trace.steps if step.received}
    assert titles == {f"receive Job from Queue (worker = {n})" for n in (0, 1)}


def test_the_viewer_lists_a_quorum_by_sender(explain):
    view = view_trace(
        explain(
            "message Ack(n: 0..3)\nvar done: bool\ninvariant p { not done }\n"
            "role A[2] { on start { send Ack(3) to B.1 } }\n"
            "role B { on 2 of Ack(n) { done := true } }"
        )
    )
    row = next(n for n, entry in enumerate(view["entries"]) if entry["name"] == "Ack collected")
    first, second, _ = (step["values"][row] for step in view["steps"] if row in step["values"])
    assert first == "nothing"
    assert second in ("3 from A.1", "3 from A.2")


def test_the_report_names_a_failing_statement_and_an_imported_assertion(run_dsmc, tmp_path):
    (tmp_path / "lib.dsm").write_text("spec lib\nvar n: 0..1\naction a { assert n == 0 }\n")
    (tmp_path / "s.dsm").write_text(
        'spec s\nimport "lib.dsm"\nmessage Put\nrole Client { on start { send Put to Db.1 } }\n'
        "role Db { var lost: bool; on Put { try { write: skip } catch { lost := true } } }\n"
        "faults { fail write at most 1 }\ninvariant p { not Db.1.lost }\n"
    )
    output = run_dsmc("check", tmp_path / "s.dsm", "--threads", "1").output
    assert "needs: `write` throws at Db, or another failure (no such violation" in output
    assert "assert_line_3 (lib.dsm)  holds" in output


@pytest.mark.parametrize(
    ("guard", "reason"),
    [
        ("when promised <= b", "  `promised <= b` is false: `promised` is 2"),
        ("", "`vote(b = 1)` (ballots.dsm:5) would make it, but also changes:"),
    ],
)
def test_a_refinement_names_the_action_that_does_more(tmp_path, guard, reason):
    common = (
        "var promised: 0..2\nvar votes: set<1..2>\n"
        "action promise(b in 1..2) when b > promised { promised := b }\naction vote(b in 1..2)"
    )
    (tmp_path / "ballots.dsm").write_text(
        f"spec ballots\n{common} {guard} {{ votes += b; promised := b }}"
    )
    (tmp_path / "s.dsm").write_text(
        f"spec s\n{common} {{ votes += b; promised := max(promised, b) }}\n"
        'refines ballots of "ballots.dsm" {}'
    )
    (job,) = load(tmp_path / "s.dsm")
    trace = check(job, Options(engine="python")).result("ballots").trace
    assert reason in trace.reasons
    assert bool(guard) == (trace.witness is not None and reason.strip() in trace.witness.sentence)


# ----------------------------------------------------------------
# The labels of operations on components cannot be mistaken for other operations.

ROLLED_BACK = """import "std/rpc.dsm"
import "std/database.dsm"

enum Fence { tried, suspended }
record Instance { arrived: set<1..2>, finished: bool }
use api: RemoteCall<Client, Server, bool, bool>
use fences: Database<1..1, Fence>
use instances: Database<1..1, Instance>
init { instances.rows[1] := Instance({2}, false) }

role Client {
  var done: bool = false
  process { let answer = api.call_and_wait(Server, true); done := answer }
}
role Server {
  on api.serve(_, _) {
    let row = instances.read(1)
    fences.begin()
    fences.insert(1, tried)
    fences.rollback()
    return row?.arrived.len > 0
  }
}
invariant fenced { Client.done implies 1 in fences.rows }
"""


def list_labels(trace, detail):
    arrows = build_story(trace, detail).arrows
    return [arrow.forms[0] for arrow in arrows if arrow.forms]


def test_a_shortened_label_keeps_the_transaction_and_marks_an_omitted_value(checked):
    labels = list_labels(checked(ROLLED_BACK).result("fenced").trace, Detail.NORMAL)
    assert "begin, insert 1 := tried, rollback" in labels
    assert "read 1 → …" in labels


def test_a_brief_label_has_room_for_a_value_and_keeps_the_rollback(checked):
    labels = list_labels(checked(ROLLED_BACK).result("fenced").trace, Detail.BRIEF)
    assert "begin … rollback" in labels
    assert "read 1 → Instance({2}, false)" in labels


def test_the_brief_text_has_no_thread_number_and_each_reply_once(checked):
    text = checked(ROLLED_BACK).result("fenced").trace.render(detail="brief")
    assert "thread" not in text
    assert text.count("sends api.Reply") == 1
