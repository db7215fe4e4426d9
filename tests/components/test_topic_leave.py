"""A consumer can leave the group of a `Topic`."""

from tests.support.common import words

TOPIC = """import "std/topic.dsm"
use t: Topic<Reader, 1..1> { const REBALANCES = 0; const CAPACITY = 1 }
var seen: 0..2 = 0
role Writer { on start { t.publish(0, 1) } }
role Reader {
  var has_left: bool = false
  on t.deliver(_, _, _) { seen := min(seen + 1, 2); %s }
  %s
}
invariant once { seen <= 1 }
"""


def test_a_consumer_can_leave_its_group(checked):
    action = "action quit when seen == 1 and not has_left { has_left := true; t.leave() }"
    assert words(checked(TOPIC % ("skip", "")))["once"] == "holds"
    assert words(checked(TOPIC % ("skip", action)))["once"] == "violated"


def test_the_timeout_with_the_name_of_that_procedure_can_be_named_too(checked):
    text = TOPIC % ("throw", "on t.revoked(_) { skip }")
    text += "reachable leaves { enabled(Reader.1.t.leave) }"
    assert words(checked(text))["leaves"] == "reachable"
