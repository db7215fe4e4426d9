"""A long run lists every step, but explains only the first and the last of each kind."""

import signal

import pytest

from dsmc.checker.api import Options, check
from dsmc.checker.results import UNEXPLAINED
from dsmc.checker.tracing import trace_building
from dsmc.traces.record import routine
from dsmc.traces.render.json import as_data
from dsmc.traces.render.text import render_for_terminal
from tests.support.generator import load_text
from tests.support.pictures.facts import find_falsehoods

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
