"""A loop of retries shows why repeating it does not help, and nothing that it does not need."""

import pytest

from dsmc.traces.formats import Detail
from dsmc.traces.story.build import build_story
from dsmc.traces.story.model import ACTION, TEST

CALLER = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool>
role Client {
  var done: bool = false
  process { while not done { let answer = api.call(Server, true); done := answer == some(true) } }
}
never stuck finishes { Client.done }
"""
REFUSED = CALLER + "role Server { on api.serve(_, _) { return false } }\n"
#: The server never answers.
UNANSWERED = """message Ask
message Answer
role Client {
  var done: bool = false
  process { while not done { send Ask to Server; receive { Answer { done := true } timeout { skip } } } }
}
role Server { var is_ready: bool = false; on Ask { if is_ready { reply Answer } } }
role Clock { var ticks: bool = false; timeout beat { ticks := not ticks } }
never stuck finishes { Client.done }
"""
OUT_OF_ORDER = """record Position { segment: 0..1, entry: 0..2, checksum: 0..9, is_compressed: bool }
message Append(first_position: Position, last_position: Position)
role Writer {
  var wanted: 0..2 = 2
  process {
    loop {
      let position = Position(1, wanted, 7, false)
      send Append(position, position) to Log
      wanted := max(wanted, 2)
      await true
    }
  }
}
role Log {
  var stored: 0..2 = 0
  on Append(first, _) { if first.entry == stored + 1 { stored := first.entry } }
}
never stuck finishes { Log.stored == 2 }
"""


@pytest.fixture
def find_trace(checked):
    return lambda text: checked(text).result("finishes").trace


def test_a_timeout_that_only_competes_with_the_answer_is_left_out(find_trace):
    trace = find_trace(REFUSED)
    assert (trace.loop, trace.length) == (0, 5)
    assert not any(step.sort == "timeout" for step in trace.steps)


def test_a_timeout_stays_if_no_answer_comes_while_another_node_keeps_working(find_trace):
    trace = find_trace(UNANSWERED)
    timeouts = [step for step in trace.steps[trace.loop + 1 :] if step.sort == "timeout"]
    assert {trace.lanes[step.lane].role for step in timeouts} == {"Client", "Clock"}


def test_the_brief_picture_has_the_test_with_all_fields_of_its_message(find_trace):
    story = build_story(find_trace(OUT_OF_ORDER), Detail.BRIEF)
    (test,) = (tag.text for tag in story.tags if tag.emphasis == TEST)
    assert test.startswith("`first.entry == stored + 1` is false: 2 != 0 + 1, so skips")
    labels = {form for arrow in story.arrows if arrow.ended for form in arrow.forms}
    assert labels == {"Append(Position(1, 2, 7, false), Position(1, 2, 7, false))"}


def test_a_statement_of_the_loop_is_shown_by_its_effect(find_trace):
    story = build_story(find_trace(OUT_OF_ORDER), Detail.BRIEF)
    assert "wanted = 2" in [tag.text for tag in story.tags]
    assert not [tag.text for tag in story.tags if tag.emphasis == ACTION]


def test_the_report_quotes_the_test_as_its_line(run_dsmc, spec):
    output = run_dsmc("check", spec(OUT_OF_ORDER)).stdout
    assert "| " + OUT_OF_ORDER.splitlines()[-3] in output
    assert "`first.entry == stored + 1` is false: 2 != 0 + 1" in output
    assert "Log.stored is 0, not 2 while the system is stuck in a loop" in output
