"""A trace does not repeat itself."""

import re
import signal

import pytest

from dsmc.checker.api import Options, check
from dsmc.checker.explanations.smaller.instances import label_traces
from dsmc.checker.results import UNEXPLAINED
from dsmc.checker.tracing import trace_building
from dsmc.reports.commands.check import report_text
from dsmc.traces.record import routine
from dsmc.traces.render.json import as_data
from dsmc.traces.render.text import render_for_terminal
from dsmc.traces.story.build import build_story
from tests.support.generator import load_text
from tests.support.geometry import find_collisions
from tests.support.pictures.facts import find_falsehoods
from tests.support.pictures.reading import Picture

# ----------------------------------------------------------------
# Equal answers share a row, a value has one spelling, and a run is printed once.

QUORUM = """message Read
message Data(value: 0..3)
var served: 0..4 = 0
role Replica[4] { on Read { reply Data(0) } }
role Client {
  var done: bool
  process {
    broadcast Read to Replica
    receive { quorum of Data(_) from Replica { skip } }
    done := true
  }
}
invariant p { not Client.done }
"""


@pytest.fixture
def explain(checked):
    return lambda text: checked(text).results[0].trace


def test_equal_answers_to_a_broadcast_share_a_row(explain):
    trace = explain(QUORUM)
    svg = trace.render("svg")
    assert "sends Read to every Replica" in svg
    assert "Replica ×3" in svg
    assert svg.count(">on Read from Client<") == 1
    assert re.search(r"receive Data\(value: 0\) from Replica.\d, Replica.\d, Replica.\d<", svg)
    assert "towards a quorum" not in svg
    labels = [label for arrow in Picture(svg).arrows for label in arrow.labels]
    assert sorted(labels) == ["Data(0)", "Read"]
    assert not find_falsehoods(trace, svg)
    assert not find_collisions(svg)
    assert find_falsehoods(trace, svg.replace(">on Read from Client<", ">on Read from Replica.1<"))


@pytest.mark.parametrize("handler", ["reply Data(self.index)", "served += 1; reply Data(0)"])
def test_different_answers_and_shared_writes_keep_their_rows(explain, handler):
    text = QUORUM.replace("reply Data(0)", handler)
    trace = explain(text.replace("not Client.done", "not Client.done or served == 1"))
    assert not any(row.is_shared for row in build_story(trace).rows)


def test_a_vector_clock_has_one_spelling(explain):
    svg = explain("""record Stamp { origin: Peer, clock: map<Peer, 0..1> }
message Cast(stamp: Stamp)
role Peer[3] {
  var clock: map<Peer, 0..1>
  var last: option<Stamp>
  action cast when self == Peer.1 and clock[self] == 0 {
    clock[self] := 1
    send Cast(Stamp(self, clock)) to Peer.2
  }
  on Cast(stamp) { last := some(stamp) }
}
invariant p { Peer.2.last == none }
""").render("svg")
    drawn = " ".join(re.findall(r"<text[^>]*>([^<]*)", svg))
    spellings = set(re.findall(r"Stamp\((?!self)[^)]*\)", drawn))
    assert spellings == {"Stamp(Peer.1, [1, 0, 0])", "Stamp(origin, clock)"}
    assert "order of values: Stamp(origin, clock), [Peer.1, Peer.2, Peer.3]" in drawn


def test_a_run_of_two_properties_is_printed_once(checked):
    report = checked("""var n: 0..2 = 0
action up when n == 0 { n := 1 }
action jump when n == 0 { n := 2 }
invariant first { n != 1 }
invariant second { n + 1 != 2 }
invariant other { n != 2 }
""")
    text = report_text(report)
    assert (text.count("n: 0 → 1"), text.count("n: 0 → 2")) == (1, 1)
    assert "the run is the same as for first above\n  second is violated" in text

    first, second = report.results[:2]
    assert "n: 0 → 1" in second.trace.render()
    assert "n: 0 → 1" not in report_text(report, printed={"first": first.trace})


def test_the_run_of_a_smaller_instance_is_not_printed_again(checked):
    text = """history b: broadcast<1..1>
role Idle[{}] {{ }}
role Peer {{ on start {{ b.send(1); b.deliver(1); b.deliver(1) }} }}
guarantee exactly_once(b)"""
    smaller = label_traces(checked(text.format(2)).result("exactly_once"), "-D N=2").trace
    report = report_text(checked(text.format(3)), printed={smaller.headline: smaller})
    assert "the steps are the same as in the smaller instance above" in report
    assert "Duplicate delivery" not in report
    assert "on start" not in report


def test_a_shared_run_keeps_the_missing_write_of_each_property(checked):
    report = checked("""role A {
  stable begun: bool = false
  stable logged: bool = false
  process { begun := true; logged := true }
}
faults { crash A at most 1 }
invariant first { A.up or not A.begun }
invariant second { A.up or not A.begun or A.logged }
""")
    _, repeated = report_text(report).split("the run is the same as for first above")
    assert "at step 2, missing: A crashes before `logged := true`" in repeated


# ----------------------------------------------------------------
# A long run lists every step, but explains only the first and the last of each kind.

PERIODS = """message Beat
network unordered delay at most 1
role Poller { var done: bool; on Beat { skip } }
role Job[3] {
  timer wait: 0..7 = 1
  deadline run when wait == 0 { wait := 3 + 2 * self.index; send Beat to Poller }
}
eventually p { Poller.done }"""
WRAPS = """var n: 0..300 = 0
var number: 0..255 = 100
action go when n < 300 { n += 1; number := (number + 1) mod 256 }
invariant p { n < 300 or number > 200 }"""


def find_result(text):
    return check(load_text(f"spec s\n{text}"), Options(("p",), engine="python")).result("p")


@pytest.mark.not_in_ci("safety")
@pytest.mark.parametrize("text", [PERIODS, WRAPS], ids=["lasso", "safety"])
def test_routine_steps_are_listed_but_not_explained(text, monkeypatch):
    whole = find_result(text).trace
    monkeypatch.setattr(routine, "MOST_EXPLAINED", 100)
    trace = find_result(text).trace
    assert len(trace.explained) < len(whole.explained) / 2
    assert as_data(trace) == as_data(whole)
    assert "more steps like earlier ones" in render_for_terminal(trace)
    assert not find_falsehoods(trace)


def test_a_rare_event_within_the_routine_is_explained(monkeypatch):
    monkeypatch.setattr(routine, "MOST_EXPLAINED", 100)
    assert "(255 + 1) mod 256 = 0" in render_for_terminal(find_result(WRAPS).trace)


def test_ctrl_c_ends_the_recording_of_a_long_run_and_keeps_the_verdict(monkeypatch, request):
    handler = signal.signal(
        signal.SIGINT, signal.default_int_handler
    )  # a background job ignores it
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, handler))
    record = trace_building.record

    def interrupt(*args, **named):
        monkeypatch.setattr(trace_building, "record", record)
        signal.raise_signal(signal.SIGINT)
        return record(*args, **named)

    monkeypatch.setattr(trace_building, "record", interrupt)
    monkeypatch.setattr("dsmc.checker.tracing.recording._AFTER_INTERRUPT", -60)
    result = find_result(WRAPS.replace("300", "600"))
    assert (result.word, result.note) == ("violated", UNEXPLAINED)
