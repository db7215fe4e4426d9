"""The visibility time of a `Queue`, and the `shared timer` that counts it."""

import pytest

import dsmc
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts
QUEUE = """import "std/queue.dsm"
use jobs: Queue<Worker, 1..2> { const CAPACITY = 2; const VISIBILITY = 2; const MAX_VISIBILITY = 3 }
var deliveries: 0..2 = 0
role Worker[2] {
  punctual on jobs.deliver(item) {
    if item == 2 { deliveries := min(deliveries + 1, 2); %s }
  }
}
role Producer { start { jobs.publish(1); jobs.publish(2) } }
invariant once { deliveries <= 1 }
"""
ALARM = """component Alarm {
  const TICKS = 2
  shared timer left: 0..TICKS = TICKS
}
use alarm: Alarm
"""


def assert_reference_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


@pytest.mark.parametrize(
    ("work", "verdict"),
    [
        ("sleep 1", "holds"),
        ("sleep 2", "violated"),
        ("sleep 1; jobs.extend(item); sleep 1", "holds"),
        ("jobs.extend(item, 3); sleep 2", "holds"),
        ("jobs.extend(1, 3); sleep 2", "violated"),
        ("jobs.extend(item, 0)", "violated"),
    ],
)
def test_an_item_is_repeated_only_after_its_time(work, verdict, checked):
    assert words(checked(QUEUE % work))["once"] == verdict


def test_an_item_stays_hidden_after_a_crash(checked):
    text = """import "std/queue.dsm"
    use jobs: Queue<Worker, bool> { const CAPACITY = 1; const VISIBILITY = 2 }
    role Worker {
      ghost timer since_delivery: 0..2
      start { jobs.publish(true) }
      punctual on jobs.deliver(_) { assert since_delivery == 0; since_delivery := 2 }
    }
    faults { restart Worker at most 1 }
    quiescent drained { jobs.items() == [] }"""
    assert set(words(checked(text)).values()) == {"holds"}
    assert_reference_agrees(text)


def test_extending_needs_a_visibility_time(explained):
    text = """import "std/queue.dsm"
    use jobs: Queue<Worker, bool>
    role Worker { start { jobs.publish(true) }; on jobs.deliver(item) { jobs.extend(item) } }"""
    failed = [result for result in explained(text).results if result.trace]
    assert len(failed) == 1
    assert "`VISIBILITY`" in failed[0].trace.render("text")


@pytest.mark.parametrize("fault", ["crash A", "pause A", "drift"])
def test_a_shared_timer_measures_real_time(fault, checked):
    text = f"""{ALARM}role A {{ timer own: 0..2 = 2; ghost timer real: 0..2 = 2 }}
    faults {{ {fault} at most 1 }}
    invariant is_exact {{ alarm.left == A.real }}
    eventually rings {{ alarm.left == 0 }}"""
    assert set(words(checked(text)).values()) == {"holds"}
    assert_reference_agrees(text)


def test_a_shared_timer_without_ticks_is_no_timer(lowered):
    text = ALARM + "role A[2] { clock now: 0..2 drift at most 1 }"
    with pytest.raises(dsmc.SpecError, match="D523"):
        lowered(text)
    assert_reference_agrees(text.replace("TICKS = 2", "TICKS = 0"))
