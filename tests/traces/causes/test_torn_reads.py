"""A trace marks the code that acts on values of different ages."""

from tests.support.explanations import draw

TORN_READ = """import "std/topic.dsm"
import "std/store.dsm"
use disk: Store<bool, 0..2>
use log: Topic<Sink, bool> { const REBALANCES = 0; const COMMIT = log.manual }
role Source { on start { log.publish(0, true); log.publish(0, true) } }
role Sink { var seen: 0..2 = 0
  var position: 0..2 = 0
  var flushed: bool = false
  on log.deliver(_, offset, _) { seen := offset + 1; flushed := false; position := offset + 1 }
  timeout flush when seen > 0 and not flushed { flushed := true
    disk.put(true, seen); log.commit(0, position) } }
faults { restart Sink at most 1 }
quiescent p { true in disk.values and disk.values[true] == 2 }"""


def test_a_torn_read_is_marked_although_only_a_crash_exposes_it():
    trace, _ = draw(TORN_READ)
    assert "race on Sink.position" in trace.render()
