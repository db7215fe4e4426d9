"""What a search says when it cannot or need not see everything."""

from __future__ import annotations

import math
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from dsmc.checker.api import Options, Report, check, load
from dsmc.engine.outcome import Limits, Verdict
from tests.support.common import ROOT, size, words
from tests.support.processes import heed_interrupts, until, worked
from tests.support.specs import GROWING

Checked = Callable[..., Report]

#: Ten million states: more than any of these tests waits for.
ODOMETER = """spec odometer
const N = 7
var digit: map<1..N, 0..9> = [i: 0 for i in 1..N]
action up(i in 1..N) when digit[i] < 9 { digit[i] += 1 }
invariant in_range { forall i in 1..N: digit[i] < 10 }
reachable some_3 { digit[1] == 3 }
reachable all_9 { forall i in 1..N: digit[i] == 9 }
"""


def dsmc(*args: str | Path, **env: str) -> subprocess.Popen[str]:
    """The program, started."""
    return subprocess.Popen(
        [sys.executable, "-m", "dsmc", *map(str, args)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONPATH": str(ROOT), **env},
        preexec_fn=heed_interrupts,  # noqa: PLW1509
    )


# ---------------------------------------------------------------- limits


@pytest.mark.not_in_ci(but=["the limit of 1 MiB of memory"])
@pytest.mark.parametrize(
    ("limits", "why"),
    [
        (Limits(states=2_000), "the limit of 2000 states"),
        (Limits(seconds=0.2), "the limit of 0.2 seconds"),
        (Limits(memory=1 << 20), "the limit of 1 MiB of memory"),
    ],
)
def test_limits(checked: Checked, limits: Limits, why: str) -> None:
    """What is not decided is unknown; how far the search came is said."""
    report = checked(ODOMETER, None, limits)
    assert words(report)["in_range"] == words(report)["all_9"] == "unknown"
    assert report.result("all_9").note == why
    assert report.statistics.stopped == why
    assert not report.statistics.complete
    assert report.statistics.states > 0
    assert all(surprise.unknown for surprise in report.surprises)


def test_what_was_found_before_the_limit_counts(checked: Checked) -> None:
    """A witness is one whatever comes after it."""
    report = checked(ODOMETER, None, Limits(states=2_000))
    assert words(report)["some_3"] == "reachable"
    assert report.result("some_3").steps == 3


def test_the_levels_that_are_complete(checked: Checked) -> None:
    """All states of these levels were expanded: n + 6 over 6 of them are n steps away."""
    statistics = checked(ODOMETER, None, Limits(states=600)).statistics
    complete = statistics.complete_depth
    assert complete > 3
    assert statistics.states >= sum(math.comb(n + 6, 6) for n in range(complete + 1))


def test_a_limit_that_is_not_met(checked: Checked) -> None:
    """A search that ends before its limit is complete."""
    report = checked(ODOMETER.replace("N = 7", "N = 2"), None, Limits(states=101))
    assert size(report) == (100, 180)
    assert words(report)["in_range"] == "holds"


@pytest.mark.not_in_ci("states=1000", "time=0.2")
@pytest.mark.parametrize("limit", ["--max-states=1000", "--max-time=0.2", "--max-memory=1M"])
def test_exit_code_of_a_limit(spec: Callable[[str], Path], limit: str) -> None:
    """3, and what was covered."""
    process = dsmc("check", spec(ODOMETER), "--no-reductions", limit)
    out, err = process.communicate(timeout=60)
    assert process.returncode == 3
    assert "in_range        unknown (the limit of" in out
    assert " states; " in out
    assert not ("complete to depth" in out and "no violation within" in out)
    assert err == ""


def test_control_c(spec: Callable[[str], Path]) -> None:
    """What is known so far is printed. There are a billion states, and none is left out."""
    process = dsmc("check", spec(ODOMETER.replace("N = 7", "N = 9")), "--no-reductions")
    until(lambda: worked(process.pid) > 3)
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=60)
    assert process.returncode == 3
    assert "in_range        unknown (interrupted)" in out
    assert "some_3          reachable in 3 steps" in out
    assert "Traceback" not in err


# ---------------------------------------------------------------- growth


@pytest.fixture
def only_fifo(monkeypatch):
    """Keep the unordered network from deciding what a growing queue leaves unknown."""
    monkeypatch.setattr("dsmc.checker.plan.unordered.without_order", lambda *_: None)


@pytest.mark.usefixtures("only_fifo")
def test_messages_that_grow_for_ever(checked: Checked) -> None:
    """The search ends by itself, and says who sends them."""
    report = checked(GROWING.format(network="network fifo"))
    assert words(report) == {
        "quiet": "unknown", "deaf": "violated", "silent": "unknown", "no_range_error": "unknown"
    }  # fmt: skip
    assert "grow without bound" in report.statistics.stopped
    (note,) = report.notes
    assert "`A ask` sends Ping, Pong" in note


@pytest.mark.parametrize("sent", ["", "send Ping to B.1; "])
def test_messages_that_are_alike_count_as_one(checked: Checked, sent: str) -> None:
    """Where only these grow for ever, all is decided."""
    report = checked(GROWING.format(network="").replace("send Ping", sent + "send Ping", 1))
    assert words(report) == {"quiet": "holds", "deaf": "violated", "silent": "unreachable"}
    assert report.statistics.complete
    assert "merges identical messages" in report.notes[-1]


def test_that_alike_ones_count_as_one_is_said_once(checked: Checked) -> None:
    """Who asks for ever is answered for ever: the answers grow where the questions no longer do."""
    report = checked("""spec asks
message Ask
message Answer
role A { var heard: 0..1 = 0; action ask { send Ask to B.1 }; on Answer { heard := 1 } }
role B { on Ask from a { send Answer to a } }
invariant quiet { A.1.heard < 2 }
""")
    assert words(report)["quiet"] == "holds"
    assert sum("merges identical messages" in note for note in report.notes) == 1


def test_an_answer_that_is_given_once_does_not_grow(checked: Checked) -> None:
    """Where it could be duplicated, it would be heard twice: that is not taken for what happens."""
    report = checked("""spec asks
message Ask
message Answer
role A { var heard: 0..2 = 0; action ask { send Ask to B.1 }; on Answer when heard < 2 { heard += 1 } }
role B { var said: bool = false; on Ask from a when not said { said := true; send Answer to a } }
invariant once { A.1.heard < 2 }
""")
    assert words(report)["once"] == "holds"


ONCE = """spec once
message Ask
message Answer
role A {
  var heard: bool = false
  timeout ask when not heard { send Ask to B.1 }
  on Answer { heard := true }
}
role B { var said: bool = false; on Ask from a when not said { said := true; send Answer to a } }
eventually told { A.1.heard }
invariant fine { not A.1.heard or B.1.said }
"""


@pytest.mark.not_in_ci(but=["lose Ask at most 3", "lose at most 1"])
@pytest.mark.parametrize(
    ("faults", "told"),
    [
        ("", "holds"), ("lose Ask at most 3", "holds"), ("lose at most 1", "violated"),
        ("lose at most 2", "violated"), ("lose Answer at most 1", "violated"), ("lose", "violated"),
    ],
)  # fmt: skip
def test_who_asks_again_may_wait_for_what_was_lost(
    checked: Checked, faults: str, told: str
) -> None:
    """The shortest run to it may be one with copies, which is none of the system's."""
    report = checked(ONCE, faults)
    assert words(report) == {"told": told, "fine": "holds"}
    trace = report.result("told").trace
    assert trace is None or not any(step.fault == "duplicate" for step in trace.steps)


def test_what_stopped_the_search_in_which_they_count_as_one_is_said(checked: Checked) -> None:
    """What is open then could be decided in more time, or of more states."""
    text = GROWING.format(network="").replace(
        "heard: 0..1 = 0", "heard: 0..1 = 0; var n: 0..9999 = 0"
    )
    text = text.replace("  on Ping {", "  action count when n < 9999 { n += 1 }\n  on Ping {")
    report = checked(text, None, Limits(states=2_000))
    assert words(report)["quiet"] == "unknown"
    assert report.statistics.stopped == "the limit of 2000 states"
    assert "messages in flight is unbounded" in report.notes[0]
    assert "the limit of 2000 states" in report.notes[-1]


COUNTED = """spec counted
{network}
message Ping
role A {{ var sent: 0..1 = 0; action ask {{ sent := 1; send Ping to B.1 }} }}
role B {{ var heard: 0..9 = 0; on Ping when heard < 9 {{ heard += 1 }} }}
invariant few {{ B.1.heard < 3 }}
quiescent none_ {{ false }}
eventually rests {{ A.1.sent == 1 }}
reachable many {{ B.1.heard == 9 }}
"""


@pytest.mark.parametrize("network", ["network unordered", "network fifo"])
def test_no_copies_are_made_up(checked: Checked, network: str) -> None:
    """What needs a copy is not said to happen where nothing is duplicated."""
    report = checked(COUNTED.format(network=network))
    for result in report.results:
        if result.trace is not None:
            assert all(message.copy_of is None for message in result.trace.messages)
            assert not any(step.fault for step in result.trace.steps)
    assert words(report)["few"] == "violated"


ENDLESS = """spec endless
message M
message Ping
role Client {
  start { send M to Server.1; send M to Server.1 }
  action ping { send Ping to Server.1 }
}
role Server {
  var busy: bool = false
  on M when not busy { busy := true }
  timeout finish when busy { busy := false }
}
eventually always idle { not Server.1.busy }
"""


def test_what_goes_on_for_ever_by_copies_needs_them(checked: Checked) -> None:
    """Two messages are no endless supply, though one of them may arrive without being a copy."""
    assert words(checked(ENDLESS))["idle"] == "holds"
    result = checked(ENDLESS, "duplicate").result("idle")
    assert result.verdict is Verdict.VIOLATED
    assert result.trace is not None
    assert any(step.fault == "duplicate" for step in result.trace.steps)
    assert not any("needs no fault" in need.text for need in result.trace.needs)


def test_answers_to_copies_that_grow_for_ever(checked: Checked) -> None:
    """What arrives as a copy stays at the head of its queue, so that it can do so again."""
    report = checked("""spec answered
        network fifo
        message Ask
        message Answer
        message More
        role A { start { send Ask to B.1 }; on Answer { skip } }
        role B { on Ask { reply Answer; reply More } }
        faults { duplicate }
        invariant quiet { true }
        """)
    assert "grow without bound" in report.statistics.stopped
    (note,) = report.notes
    assert "`B on Ask` sends Answer, More, again and again" in note
    assert note.endswith(
        "because Ask may be delivered any number of times."
        " That is no error, but it can keep the search from ending. Give `duplicate` a limit."
    )


@pytest.mark.usefixtures("only_fifo")
def test_growth_before_a_step_that_happens_once(checked: Checked) -> None:
    """The fullest states are those after a fault that can happen once; before it the messages grew."""
    report = checked("""spec once
        network fifo
        message Ping
        message Pong
        role A {
          var out: bool = false
          timeout ping when not out { out := true; send Ping to B.1; send Pong to B.1 }
          timeout again when out { out := false }
        }
        role B { }
        role C { start { send Ping to B.1 } }
        faults { crash C at most 1 }
        reachable never { not A.1.up }
        """)
    assert "grow without bound" in report.statistics.stopped


def test_answers_to_copies_that_join_others_do_not_grow_for_ever(checked: Checked) -> None:
    """With the first copy's answer there is one more in flight; with the next one's there is not."""
    report = checked("""spec joined
        message Ask
        message Answer(yes: bool)
        role A { start { for n in 1..11 { send Ask to B.1 } }; on Answer(yes) { skip } }
        role B { on Ask { either { reply Answer(true) } or { reply Answer(false) } } }
        faults { duplicate }
        reachable never { not A.1.up }
        """)
    assert words(report) == {"never": "unreachable"}


def test_many_messages_that_do_not_grow_for_ever(checked: Checked) -> None:
    """More than the search first wonders at, and then no more."""
    report = checked("""spec many
        message Ping
        role A {
          var left: 0..30 = 30
          action ask when left > 0 { left -= 1; send Ping to B.1 }
        }
        role B {
          var got: 0..30 = 0
          on Ping { got += 1 }
        }
        reachable all { B.1.got == 30 }
        """)
    assert words(report) == {"all": "reachable"}
    # What was sent, and of that, what has arrived.
    assert size(report) == (31 * 32 // 2, 2 * 30 * 31 // 2)


# ---------------------------------------------------------------- bounds


def test_explore_while(checked: Checked) -> None:
    """States beyond the bound are checked, but neither counted nor explored further."""
    report = checked("""spec bounded
        var n: 0..9 = 0
        explore while n < 3
        action up when n < 9 { n += 1 }
        invariant below_3 { n < 3 }
        invariant below_4 { n < 4 }
        reachable three { n == 3 }
        reachable four { n == 4 }
        transition up_by_one { n == old(n) + 1 }
        """)
    assert words(report) == {
        "below_3": "violated", "below_4": "holds", "three": "reachable", "four": "unreachable",
        "up_by_one": "holds",
    }  # fmt: skip
    assert report.result("below_3").steps == report.result("three").steps == 3
    assert size(report) == (3, 3)


def test_initial_states_beyond_the_bound(checked: Checked) -> None:
    """They are checked too."""
    report = checked("""spec bounded
        var n: 0..9 in 0..9
        explore while n < 3
        action down when n > 0 { n -= 1 }
        reachable nine { n == 9 }
        """)
    assert words(report) == {"nine": "reachable"}
    assert size(report) == (3, 2)


# ---------------------------------------------------------------- counterexamples

PATHS = """spec paths
var x: 0..9 = 0
action slow when x < 9 {{ x += 1 }}
action fast when x < 8 {{ x += 2 }}
{prop}
"""


@pytest.mark.parametrize(
    ("prop", "steps"),
    [
        ("invariant p { x < 7 }", 4),
        ("invariant p { x != 0 }", 0),
        ("transition p { not (old(x) == 3 and x == 5) }", 3),
        ("reachable p { x == 9 }", 5),
        ("quiescent p { x != 9 }", 5),
        ("reachable p by action slow", 1),
        ("no deadlock", 5),
    ],
)
def test_shortest(checked: Checked, prop: str, steps: int) -> None:
    """No run is shorter than the one that is shown."""
    report = checked(PATHS.format(prop=prop))
    result = report.result("no_deadlock" if prop == "no deadlock" else "p")
    assert result.steps == steps
    assert result.trace is not None
    assert result.trace.length == steps


def test_a_range_error_hides_what_comes_after(checked: Checked) -> None:
    """Nobody knows what would hold there."""
    report = checked("""spec error
        var x: 0..2 = 0
        action up { x += 1 }
        invariant small { x < 3 }
        invariant not_2 { x != 2 }
        """)
    assert words(report) == {
        "small": "unknown", "not_2": "violated", "no_range_error": "violated"
    }  # fmt: skip
    assert report.result("no_range_error").steps == 3


# ---------------------------------------------------------------- the same every time


@pytest.mark.not_in_ci("partition_handler.dsm", "wal.dsm")
@pytest.mark.parametrize("model", ["two_phase_commit.dsm", "wal.dsm", "partition_handler.dsm"])
def test_same_output(model: str) -> None:
    """Byte for byte, whatever the hash seed; but for the times."""
    path = ROOT / "models" / model
    name = load(path)[1].name
    outs = []
    for seed in ("1", "2"):
        process = dsmc("check", path, "--model", name, PYTHONHASHSEED=seed)
        out, _ = process.communicate(timeout=120)
        outs.append(_without_times(out))
    assert outs[0] == outs[1]
    assert "is violated after" in outs[0]


def _without_times(text: str) -> str:
    """Without what depends on the machine: seconds, and which code ran how fast."""
    text = re.sub(r" \(C by [^)]*\)", "", text)
    return re.sub(r"\d+\.\d\d s", "… s", text)


def test_stops_when_all_is_decided(spec: Callable[[str], Path]) -> None:
    """Without `--all` the search ends with the last witness that is selected."""
    text = ODOMETER.replace("invariant in_range", "# invariant").replace("reachable all_9", "# ")
    (job,) = load(spec(text))
    report = check(job, Options(properties=("some_3",)))
    assert words(report) == {"some_3": "reachable"}
    assert not report.statistics.complete
    assert report.surprises == ()


LATE = """
var a: 0..3 = 0
action go { a += 1 }
reachable one { a == 1 }
"""


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize(
    ("properties", "model", "is_sought"),
    [
        ("", "expect all hold", True),
        ("", "expect one reachable", True),
        ("invariant small { a < 2 }", "expect small violated", False),
        ("invariant small { a < 2 }", "expect small violated; expect no_range_error holds", True),
    ],
)
def test_range_errors_are_sought_where_they_are_asked_for(
    spec: Callable[[str], Path], engine: str, properties: str, model: str, is_sought: bool
) -> None:
    """Also if all else is decided before."""
    (job,) = load(spec(f"{LATE}{properties}\nmodel late {{ {model} }}"))
    found = {r.name: r.verdict for r in check(job, Options(engine=engine)).results}
    assert (found.get("no_range_error") == Verdict.VIOLATED) is is_sought
