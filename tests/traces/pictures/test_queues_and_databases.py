"""A run through queues and databases is told as its design: items are arrows, and transactions are rows."""

import pytest

from dsmc.traces.formats import Detail
from dsmc.traces.record.findings import Overtaking
from dsmc.traces.render.brief_text import render_brief
from dsmc.traces.story.build import build_story
from dsmc.traces.wording.causes import label_claim
from tests.support.explanations import draw, explain, falsify, find_trace, list_differences

LATE_CHARGE = """import "std/database.dsm"
import "std/queue.dsm"
enum Command { charge, refund }
enum Status { paid, paid_back }
use commands: Queue<Payments, Command> { const TIMEOUTS = 0 }
use payments: Database<1..1, Status>
use audit: Database<Command, bool> with payments
role Shop {
  process { commands.publish(charge); commands.publish(refund) }
}
role Payments {
  on commands.deliver(command) {
    let audited = command
    payments.begin()
    if command == charge { payments.insert(1, paid) } else { payments.update_if(1, paid, paid_back) }
    audit.write(audited, true)
    payments.commit()
  }
}
invariant p { refund in audit.rows implies payments.rows.get(1) != some(paid) }
"""
JOBS = """import "std/queue.dsm"
use jobs: Queue<Worker, 1..2> { const TIMEOUTS = %d }
role Boss { process { %s } }
role Worker {
  stable done: seq<1..2, 4> = []
  on jobs.deliver(job) { %s }
}
"""
INTERLEAVED = """import "std/database.dsm"
use db: Database<1..1, 0..2>
init { db.rows[1] := 0 }
role Server {
  var finished: 0..2 = 0
  process request[2] {
    db.begin()
    let seen = db.read(1)
    db.write(1, seen? + 1)
    db.commit()
    finished += 1
  }
}
"""


def list_items(trace):
    return [arrow for arrow in build_story(trace, Detail.BRIEF).arrows if arrow.queue]


def list_lanes(trace):
    story = build_story(trace, Detail.BRIEF)
    return [story.name_lane(lane) for lane in story.order]


@pytest.fixture(scope="module")
def late_charge():
    return draw(LATE_CHARGE)[0]


def test_an_overtaking_is_two_arrows_that_cross(late_charge):
    charge, refund = list_items(late_charge)
    assert (charge.label, refund.label) == ("commands: charge", "commands: refund")
    assert (charge.source, charge.receiver) == (refund.source, refund.receiver) == (0, 1)
    assert charge.sent < refund.sent < refund.ended < charge.ended
    assert charge.emphasis == "missed"


def test_a_queue_has_no_lane_and_tables_share_one(late_charge):
    assert list_lanes(late_charge) == ["Shop", "Payments", "payments, audit"]


def test_a_transaction_is_one_row_with_its_writes(late_charge):
    story = build_story(late_charge, Detail.BRIEF)
    assert len(story.rows) == 6  # for each item: its publication, receipt and transaction
    last = {step.number for step in story.rows[-1].steps}
    labels = {tag.text for tag in story.tags if tag.step in last}
    assert labels == {"payments.rows[1] = paid", "audit.rows[charge] = true"}


@pytest.mark.parametrize("format", ["svg", "dot", "mermaid", "text"])
def test_every_brief_format_tells_the_design(late_charge, format):
    text = late_charge.render(format, "brief")
    assert "begin … commit" in text
    assert "no effect" in text
    for statement in ("→ false", "acknowledge"):
        assert statement not in text or format == "dot"  # its graph has the title of every step


def test_the_order_of_a_queue_is_tested_by_a_replay():
    job, trace = explain(LATE_CHARGE)
    (finding,) = (finding for finding in trace.findings if isinstance(finding, Overtaking))
    claim = label_claim(trace, trace.causes[0])
    assert claim.startswith("order: refund overtakes charge in commands: if step 3 had taken")
    assert list_differences(job, falsify(trace, finding))


def test_the_normal_text_folds_transactions_and_drops_unused_locals(late_charge):
    normal = late_charge.render()
    assert normal.count("payments: begin read_committed … commit") == 2
    assert "payments.rows[1]: absent → paid" in normal
    assert "update 1 from paid to paid_back → false" in normal
    assert "audited =" not in normal

    full = late_charge.render(detail="full")
    assert "audited = charge" in full
    assert "payments: insert 1 := paid" in full


def test_a_redelivery_is_a_second_arrow():
    trace, _ = draw(
        JOBS % (1, "jobs.publish(1)", "done += job") + "invariant p { Worker.done.len < 2 }"
    )
    first, second = list_items(trace)
    assert first.sent == second.sent < first.ended < second.ended
    assert second.copy_of == first.number
    assert list_lanes(trace) == ["Boss", "Worker"]
    assert "redelivery" in trace.render("svg", "brief")


def test_an_overtaken_item_that_still_waits_is_drawn_to_the_end():
    spec = JOBS % (0, "jobs.publish(1); jobs.publish(2)", "done += job")
    trace, _ = draw(spec + "invariant p { Worker.done != [2] }")
    waiting, _ = list_items(trace)
    assert waiting.fate == "in flight"
    assert [caption.messages for caption in build_story(trace, Detail.BRIEF).late] == [
        (waiting.number,)
    ]


def test_a_redelivery_is_not_taken_for_an_equal_item_behind_it():
    publications = "; ".join(f"jobs.publish_ordered(0, {job})" for job in (1, 2, 1))
    spec = JOBS % (1, publications, "done += job")
    trace, _ = draw(spec + "invariant p { Worker.done != [1, 1] or jobs.items().len < 3 }")
    delivered = [arrow for arrow in list_items(trace) if arrow.ended]
    assert [arrow.sent for arrow in delivered] == [1, 1]


def test_a_lost_item_and_an_early_acknowledgement_are_shown():
    spec = JOBS % (0, "jobs.publish(1)", "jobs.ack(); done += job")
    spec += "quiescent p { Worker.done == [1] }\n"
    (item,) = list_items(draw(spec + "faults { lose jobs at most 1 }")[0])
    assert item.fate == "lost"
    crashed, _ = draw(spec + "faults { restart Worker at most 1 }")
    assert "jobs: acknowledge 1" in crashed.render("svg", "brief")


def test_an_item_of_a_topic_is_an_arrow():
    trace, _ = draw("""import "std/topic.dsm"
        use log: Topic<Reader, 1..2> { const REBALANCES = 0 }
        role Writer { start { log.publish(0, 2) } }
        role Reader {
          stable count: 0..2 = 0
          on log.deliver(_, _, item) { count += 1 }
        }
        faults { restart Reader at most 1 }
        invariant p { Reader.count < 2 }""")
    first, second = list_items(trace)
    assert (first.label, second.copy_of) == ("log: 2", first.number)
    assert list_lanes(trace) == ["Writer", "Reader"]


def test_interleaved_threads_keep_their_lanes_and_their_order():
    trace, _ = draw(INTERLEAVED + "invariant p { Server.finished == 2 implies db.rows[1] == 2 }")
    assert sum("thread" in lane for lane in list_lanes(trace)) == 2
    assert trace.render(detail="brief").count("… commit") < 2


def test_threads_that_take_turns_share_a_lane():
    trace = find_trace(INTERLEAVED + "invariant p { db.rows[1] < 2 }")
    assert list_lanes(trace) == ["Server", "db"]


@pytest.mark.parametrize(
    "ending",
    ["if fresh { done := true }; db.commit()", "db.commit(); if fresh { done := true }"],
    ids=["inside a transaction", "after it"],
)
def test_a_brief_picture_shows_the_skip_that_leaves_work_undone(ending):
    trace = find_trace(f"""import "std/database.dsm"
    use db: Database<1..1, bool>
    init {{ db.rows[1] := true }}
    var done: bool = false
    role Worker {{ process {{ db.begin(); let fresh = db.insert_if_absent(1, true); {ending} }} }}
    quiescent p {{ done }}""")
    skip = "`fresh` is false, so skips `done := true`"
    assert skip in [tag.text for tag in build_story(trace, Detail.BRIEF).tags]
    assert skip in " ".join(render_brief(trace).split())
