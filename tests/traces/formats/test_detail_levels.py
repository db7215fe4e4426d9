"""The levels of detail, `--quiet`, and the wrapping of long lines."""

import errno
import os
import re
from functools import cache, partial
from xml.etree import ElementTree as ET

import click
import pytest

from dsmc.checker.api import Options, check, load
from dsmc.cli.detail import get_text_options
from dsmc.traces.formats import Detail
from dsmc.traces.story.build import build_story
from dsmc.traces.wrapping import wrap_lines
from tests.support.common import ROOT
from tests.support.explanations import list_traces
from tests.support.geometry import SVG, find_collisions
from tests.support.pictures.facts import find_falsehoods

CHAIN = """spec chain
record Stamped { first_origin: Relay, latest_origin: Relay, clock: map<Relay, 0..1> }
message Cast(stamp: Stamped)
role Relay[5] {
  var forwarded_stamp_of: option<Relay> = none
  var clock: map<Relay, 0..1>
  action begin_cast when self.index == 0 and forwarded_stamp_of == none {
    clock[self] := 1
    forwarded_stamp_of := some(self)
    send Cast(Stamped(self, self, clock)) to Relay.2
  }
  on Cast(stamp) {
    forwarded_stamp_of := some(stamp.first_origin)
    for r in Relay where r.index == self.index + 1 { send Cast(stamp) to r }
  }
}
invariant p { exists r in Relay: r.forwarded_stamp_of == none }
"""
COUNTER = """spec counter
role A {
  var noise: bool
  var n: 0..1
  process { noise := true; n := 1 }
}
invariant p { A.n == 0 }
"""


@cache
def find_split_decision():
    (job,) = (job for job in load(ROOT / "models/guide/atomic_commit.dsm") if job.name == "bug")
    return check(job, Options(("atomic_commit",), engine="python")).result("atomic_commit").shown


def list_texts(svg):
    return [text.text for text in ET.fromstring(svg).iter(f"{SVG}text")]


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, "check", "--threads", "1")


def test_the_crash_of_a_split_decision_has_three_lines():
    (row,) = (row for row in build_story(find_split_decision()).rows if row.number == 5)
    assert [caption.text for caption in row.captions] == [
        "on Vote(true) from Participant.2",
        "skips `commit_logged := commit`, because LOG_DECISION is false",
        "crashes before it sends Commit to Participant.2",
    ]


def test_the_handlers_of_a_broadcast_are_successive_steps_of_the_run():
    trace = find_split_decision()
    assert [step.title for step in trace.steps[2:4]] == ["on Prepare from Coordinator"] * 2
    numbers = [[step.number for step in row.steps] for row in build_story(trace).rows]
    assert numbers == [[1], [2, 3], [4], [5], [6], [7], [8]]


@pytest.mark.parametrize("format", ["text", "svg", "dot", "mermaid"])
def test_a_brief_trace_has_the_anomaly_and_the_fault_but_no_code(format):
    text = find_split_decision().render(format, "brief")
    assert all(word in text for word in ("Split decision", "crash", "restart", "Abort"))
    assert "LOG_DECISION" not in text


def test_a_brief_text_shows_that_time_passes():
    (trace,) = list_traces(COUNTER.replace("noise := true", "sleep 3"))
    assert re.search(r"-- t=3 --\n.*n :?= 1", trace.render("text", "brief"))


def test_a_brief_text_says_whose_drifting_clock_it_shows():
    (trace,) = list_traces("""message M
        role A {
          clock now: 0..3 drift at most 1
          var sent: bool
          action go when now == 2 and not sent { sent := true; send M to B }
        }
        role B { on M { send M to C } }
        role C { clock now: 0..3 drift at most 1; var early: bool; on M { early := now < 2 } }
        invariant p { not C.early }""")
    assert re.findall("-- (.*) --", trace.render("text", "brief")) == ["now=2 at A", "now=1 at C"]


def test_five_lanes_fit_into_1000_pixels_and_arrows_keep_their_clocks():
    (trace,) = list_traces(CHAIN)
    svg = trace.render("svg", "brief")
    assert len(build_story(trace, Detail.BRIEF).order) == 5
    assert int(ET.fromstring(svg).get("width")) <= 1000
    assert "Cast(Stamped(…, [1, 0, 0, 0, 0]))" in list_texts(svg)
    assert not find_collisions(svg)
    assert not find_falsehoods(trace)


@pytest.mark.parametrize("detail", Detail)
def test_the_option_selects_the_level_of_every_output(run, detail, spec, tmp_path):
    page = tmp_path / "page.html"
    result = run(spec(COUNTER), "--detail", detail, "--out", tmp_path / "out", "--html", page)
    assert ("A  noise := true" in result.stdout) == (detail is not Detail.BRIEF)
    texts = list_texts((tmp_path / "out/counter/p.svg").read_text("utf-8"))
    assert ("noise := true" in texts) == (detail is Detail.FULL)
    assert ("n := 1" in texts) == (detail is not Detail.BRIEF)
    assert f'data-detail="{detail}"' in page.read_text("utf-8")

    run(spec(COUNTER), "--out", tmp_path / "out")  # it recognises the files as its own
    assert [folder.name for folder in (tmp_path / "out").iterdir()] == ["counter"]


def test_an_unknown_level_is_rejected(run, spec):
    assert run(spec(COUNTER), "--detail", "short").exit_code == 2
    with pytest.raises(ValueError, match="brief"):
        find_split_decision().render("svg", "short")


def test_quiet_prints_only_headlines_verdicts_and_warnings(run, spec):
    path = spec(COUNTER + "model m { expect p holds }")
    result = run(path, "--quiet")
    headline, title, verdict, _ = result.stdout.strip().splitlines()
    assert (headline, title) == ("p is violated: A.n is 1, not 0", "counter: m")
    assert re.fullmatch(r"  p +violated in 2 steps", verdict)
    assert result.exit_code == 1

    idle = "message Put\nrole A { var n: 0..1; on Put { n := 1 } }\ninvariant p { A.n == 0 }"
    assert "never ran: A.Put" in run(spec(idle), "--quiet", "--no-strict").output


def test_quiet_still_warns_that_a_checkpoint_was_not_written(run, spec, tmp_path, monkeypatch):
    path = spec("var n: 0..999\naction up when n < 999 { n += 1 }\ninvariant p { n < 900 }")
    options = ["--quiet", "--checkpoint", str(tmp_path / "saved")]
    run(path, *options, "--max-states", "100")

    def fail(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", fail)
    result = run(path, *options, "--resume", "--max-states", "200")
    assert "the last checkpoint could not be written: No space left" in result.stdout


def test_the_effect_of_a_synchronous_message_is_labelled_where_it_arrives():
    (job,) = (job for job in load(ROOT / "models/guide/quorum_reads.dsm") if job.name == "bug")
    trace = check(job, Options(("linearizable",), engine="python")).result("linearizable").shown
    source = trace.render("mermaid")
    assert source.index("n0->>n1: 2. Write(1)") < source.index("Note over n1: 2. stored = 1")


def test_a_long_line_hangs_below_its_last_column():
    line = "   4   Node  on Post from Member.2 with the stamp [1, 1, 0] and more"
    assert wrap_lines(line, 54).splitlines() == [
        "   4   Node  on Post from Member.2 with the stamp",
        "               [1, 1, 0] and more",
    ]
    assert wrap_lines(line, None) == line
    clauses = "it skips the write, because LOG is false"
    assert wrap_lines(clauses, 28) == "it skips the write,\n  because LOG is false"


def test_no_wrapped_line_is_too_long():
    chain = "total: " + " → ".join(map(str, range(60)))
    after_comma = "one two three four five, six seven " + "x" * 28
    for line in (chain, after_comma):
        wrapped = wrap_lines(line, 34)
        assert wrapped.split() == line.split()
        assert max(map(len, wrapped.splitlines())) <= 34


def test_colours_take_no_room_and_no_word_is_split():
    line = f"  p  {click.style('violated', fg='red')} in 4 steps\n"
    assert wrap_lines(line, 24) == line
    assert wrap_lines("in a/very/long/path.svg", 10) == "in\n  a/very/long/path.svg"


@pytest.mark.parametrize(("columns", "width"), [(60, 60), (0, None)])
def test_lines_wrap_only_if_the_terminal_has_a_width(monkeypatch, columns, width):
    monkeypatch.delenv("COLUMNS", raising=False)
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    monkeypatch.setattr(os, "get_terminal_size", lambda _: os.terminal_size((columns, 0)))
    assert get_text_options().width == width
