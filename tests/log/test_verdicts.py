"""The verdicts of log validation: on recordings of etcd, on other specs, and against brute force."""

import functools
import gzip
import json
from collections import Counter
from random import Random

import pytest

import dsmc
from dsmc.log.api import LogChecker
from tests.support.common import ROOT
from tests.support.log_trials import compile_spec, run_trial, simulate, write_log

RECORDING, RULES = ROOT / "tests/data/logs/long", ROOT / "specs/etcd_election.toml"
M1, M2, M3 = "849fe4f32167ab51", "bac7efc361f1457e", "eccff28ed7ae2d11"


@functools.cache
def compile_etcd():
    (job,) = dsmc.load(ROOT / "specs/etcd_election.dsm", dsmc.Overrides(("TERMS=1000",)))
    return LogChecker(job, partial=True)


def check_etcd(folder, edited="", edit=None, skew=1):
    paths = [folder / f"{name}.log" for name in ("m1", "m2", "m3")]
    for path in paths:
        lines = (
            gzip.decompress((ROOT / f"specs/recordings/etcd_election/{path.name}.gz").read_bytes())
            .decode()
            .splitlines()
        )
        path.write_text("\n".join(edit(lines) if path.stem == edited else lines))
    return compile_etcd().check(paths, RULES, skew)


def change(line, old, new):
    return lambda lines: [*lines[: line - 1], lines[line - 1].replace(old, new), *lines[line:]]


def delete(line):
    return lambda lines: [*lines[: line - 1], *lines[line:]]


def vote_twice(lines):
    vote = f"{M3} [vote: 0] cast MsgVote for {M1} [index: 3] at term 15"
    return [*lines[:50], json.dumps(json.loads(lines[49]) | {"msg": vote}), *lines[50:]]


def set_clock_forward(lines):
    return [line.replace("T11:", "T12:") for line in lines]


@pytest.mark.not_in_ci(but=["m1-<lambda>", "m2-<lambda>-m2.log:7", "m3-<lambda>-m3.log:5"])
@pytest.mark.parametrize(
    ("file", "edit", "place", "reason"),
    [
        ("m1", lambda lines: [*lines[:319], *lines[318:]], "m1.log:320", "was sent once"),
        ("m2", change(7, f"leader {M3}", f"leader {M1}"), "m2.log:7", "has not been sent"),
        ("m3", change(5, "term 2", "term 3"), "m3.log:5", "it would emit stood(2)"),
        ("m3", vote_twice, "m3.log:51", "`voted in {none, some(c)}` is false"),
        ("m3", delete(135), "m3.log:136", "it emits tallied"),
        (
            "m2",
            change(115, ", term: 16", ", term: 15"),
            "m2.log:115",
            "it would emit restarted(16)",
        ),
        ("m3", delete(323), "m2.log:350", "has not been sent"),
    ],
)
def test_a_tampered_recording_diverges_at_the_edit(tmp_path, file, edit, place, reason):
    report = check_etcd(tmp_path, file, edit)
    assert (report.verdict, report.unexplained[0].place) == ("diverges", str(tmp_path / place))
    assert reason in "\n".join(report.unexplained[0].reasons)
    assert "<svg" in report.trace.render("svg")


def test_an_intact_recording_conforms(tmp_path):
    report = check_etcd(tmp_path)
    assert report.conforms, report
    assert [(file.matched, file.skipped) for file in report.files] == [
        (109, 292),
        (119, 248),
        (114, 241),
    ]
    assert report.violations == report.unseen_events == ()


def test_a_long_recording_needs_hardly_any_backtracking():
    report = compile_etcd().check(sorted(RECORDING.iterdir()), RULES, 1)
    assert report.conforms, report
    assert report.states < 2 * 2784


def test_a_wrong_clock_or_a_truncated_file_blames_nobody(tmp_path):
    assert check_etcd(tmp_path, "m2", set_clock_forward, None).conforms
    assert "only if clocks differ" in check_etcd(tmp_path, "m2", set_clock_forward).reason
    assert (
        "the log of Server.2 ends" in check_etcd(tmp_path, "m2", lambda lines: lines[:183]).reason
    )


def check_lines(folder, text, lines):
    """Each line is a node and an event, with the value of its field `n` if it has one."""
    records = (
        dict(zip(("node", "event", "n"), line.split(), strict=False)) for line in lines.split(",")
    )
    (folder / "log").write_text("\n".join(map(json.dumps, records)))
    return compile_spec(text)[0].check([folder / "log"])


STREAM = """spec stream
network fifo
message Data(n: 1..3)
event sent(n: 1..3)
event got(n: 1..3)
role A { var count: 0..3 = 0
  action go when count < 3 { count += 1; emit sent(count); send Data(count) to B.1 } }
role B { on Data(n) { emit got(n) } }
faults { lose at most 1 }
"""
TICKETS = """spec tickets
var count: 0..9 = 0
event took(n: 0..9)
role W[2] { action take when count < 9 { count += 1; emit took(count) } }
invariant few { count < 3 }
"""
#: A crash between the write and the line skips a number.
SKIPPING = """spec skipping
event began(n: 0..100000)
role C { stable last: 0..100000 = 0
  action begin when last < 100000 { last += 1; emit began(last) } }
faults { restart C at most 4 }
"""
OVERFLOWING = """spec overflowing
var ticks: 0..2 = 0
event rang
role C { action tick { ticks += 1 }
  action ring when ticks > 2 { emit rang } }
"""
#: Two copies of a message must not pass for any number.
TWICE = """spec twice
message Ping
var heard: 0..9 = 0
event got(n: 0..9)
role A { start { send Ping to B.1; send Ping to B.1 } }
role B { on Ping when heard < 9 { heard += 1; emit got(heard) } }
"""
#: The explanation runs an action although its guard is false, and then this loop never ends.
COUNTDOWN = """spec countdown
event done
role C { var step: 0..1 = 0
  action go when step > 0 { var left: 0..3 = 3; while left > 0 { left -= step }; emit done } }
"""
SENT = "A sent 1, A sent 2, A sent 3"


@pytest.mark.not_in_ci("spec countdown")
@pytest.mark.parametrize(
    ("text", "lines", "verdict", "words"),
    [
        (STREAM, f"B got 1, B got 3, {SENT}", "conforms", ""),
        (STREAM, f"{SENT}, B got 3", "diverges", "in its queue"),
        (STREAM, f"{SENT}, B got 2, B got 1", "diverges", "log:5"),
        (STREAM, "A sent 1, B got 1, B got 2", "unknown", "the log of A ends"),
        (STREAM, "B got 1", "unknown", "A has no log"),
        (TICKETS, "W.1 took 1, W.1 took 3, W.2 took 2", "conforms", "violates few at"),
        (TICKETS, "W.1 took 1, W.2 took 1", "diverges", "it would emit took(2)"),
        (SKIPPING, "C began 1, C began 6", "conforms", ""),
        (SKIPPING, "C began 3, C began 7", "diverges", "log:2"),
        (TWICE, "B got 1, B got 2, B got 3", "diverges", "log:3"),
        (COUNTDOWN, "C done", "diverges", "log:1"),
        (OVERFLOWING, "C rang", "unknown", "range error"),
    ],
    ids=lambda value: value.split("\n")[0],
)
def test_verdicts_on_other_shapes(tmp_path, text, lines, verdict, words):
    report = check_lines(tmp_path, text, lines)
    assert report.verdict == verdict, report
    assert words in str(report)


@pytest.mark.parametrize(
    ("last", "verdict"),
    [("12", "conforms"), ("1", "unknown"), ("1\n", "diverges"), ("2", "diverges")],
)
def test_a_file_may_end_within_a_number(tmp_path, last, verdict):
    checker, _ = compile_spec(SKIPPING.replace("= 0\n", "= 10\n").replace("most 4", "most 0"))
    (tmp_path / "rules.toml").write_text("[events]\nbegan = 'began (?P<n>[0-9]+)'")
    (tmp_path / "C.log").write_text(f"began 11\nbegan {last}")
    report = checker.check([tmp_path / "C.log"], tmp_path / "rules.toml")
    assert report.verdict == verdict, report
    assert ("may lack digits" in report.reason) == (verdict == "unknown")


def test_the_logs_may_come_from_a_glob(tmp_path):
    (tmp_path / "tickets.dsm").write_text(TICKETS)
    (tmp_path / "w1.log").write_text('{"event": "took", "n": 1}')
    assert dsmc.check_logs(tmp_path / "tickets.dsm", tmp_path.glob("*.log")).conforms


PRIMARY = """spec primary
message Copy
event led
event stored
role R[3] { start { if self == R.1 { emit led; broadcast Copy to others } }
  on Copy { emit stored } }
"""
#: Only an `emit` tells the nodes apart: by a constant, and by the order of a loop.
NAMING = "spec naming\nevent saw(n: R)\nrole R[2] { start { emit saw(R.2) } }"
LISTING = """spec listing
event saw(n: R)
role R[SIZE] { start { for p in R { emit saw(p) } } }
"""
KEYS = """spec keys
symbols Key[3]
event put(n: Key)
event locked(n: Key)
role C { action put(k in Key) { emit put(k) }
  action seal { emit locked(Key.3) } }
"""
#: Any number of interchangeable nodes needs no second mapping.
PEERS = "spec peers\nevent up(n: R)\nrole R[6] { start { emit up(self) } }"


@pytest.mark.parametrize(
    ("text", "lines", "verdict", "words"),
    [
        (PRIMARY, "oslo led, lima stored, pune stored", "conforms", "R.1 = oslo"),
        (PRIMARY, "oslo led, lima stored, lima stored", "diverges", "log:3"),
        (PRIMARY, "oslo led, lima led", "diverges", ""),
        (NAMING, "a saw a, b saw a", "conforms", "R.2 = a"),
        (NAMING, "a saw a, b saw b", "diverges", ""),
        (LISTING.replace("SIZE", "2"), "a saw b, a saw a, b saw b, b saw a", "conforms", "R.1 = b"),
        (LISTING.replace("SIZE", "6"), "a saw c, a saw b", "unknown", "under `[nodes]`"),
        (KEYS, "C put x, C locked y", "conforms", ""),
        (KEYS, "C locked x, C locked y", "diverges", "log:2"),
        (PEERS, "a up a, b up c, d up d", "diverges", "log:2"),
    ],
    ids=lambda value: value.split("\n")[0],
)
def test_a_verdict_does_not_depend_on_guessed_ids(tmp_path, text, lines, verdict, words):
    report = check_lines(tmp_path, text, lines)
    assert report.verdict == verdict, report
    assert words in str(report)


#: For a spec of the guide: its events, the statements that emit them, and a line that no run has.
GUIDE = {
    "atomic_commit": (
        "event decided(n: bool)\nevent voted(n: bool)\nevent applied(n: bool)",
        {
            "decided := true": "emit decided(commit)",
            **{f"tx.vote({v})": f"emit voted({v})" for v in ("true", "false")},
            **{f"tx.decide({v})": f"emit applied({v})" for v in ("true", "false")},
        },
        "Participant.1 voted false, Participant.1 applied false, Coordinator decided true",
    ),
    "order_saga": (
        "event entered(n: Phase)\nevent refunded",
        {"phase := following": "emit entered(phase)", "payment := undone": "emit refunded"},
        "Orders entered reserving, Orders entered shipping",
    ),
}


@pytest.mark.parametrize("name", GUIDE)
def test_the_specs_of_the_guide_validate_logs(tmp_path, name):
    events, emits, impossible = GUIDE[name]
    text = (ROOT / f"specs/guide/{name}.dsm").read_text() + events
    for statement, emit in emits.items():
        text = text.replace(statement, f"{statement}; {emit}")
    (checker, machine), rng = compile_spec(text), Random(1)
    for _ in range(5):
        log = write_log(machine.system, simulate(machine, rng, 30), tmp_path / "run")
        assert checker.check([log], None, 0).conforms
    assert check_lines(tmp_path, text, impossible).verdict == "diverges"


def test_verdicts_agree_with_brute_force(tmp_path):
    counts = sum((run_trial(seed, tmp_path) for seed in range(30)), Counter())
    assert min(counts[verdict] for verdict in ("conforms", "diverges", "unknown")) > 0
