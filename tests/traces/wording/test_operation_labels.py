"""The labels of operations on components cannot be mistaken for other operations."""

from dsmc.traces.formats import Detail
from dsmc.traces.story.build import build_story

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
