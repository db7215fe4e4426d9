"""A guarantee that requires no progress says so, and the line that its note names does check it.

Each design retries without end. With `BUG`, it drops its work, and still satisfies its guarantee.
"""

import re
from typing import NamedTuple

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.histories.declarations import DECLARATIONS

STREAM = """message Data(n: 1..2)
message Ack(n: 1..2)
history h: broadcast<1..2>
role Sender {
  var unacked: set<1..2> = {}
  on start { for n in 1..2 { h.send(n); unacked += n } }
  timeout resend when unacked != {} { for n in unacked { send Data(n) to Receiver } }
  on Ack(n) { unacked -= n }
}
role Receiver {
  var last: 0..2 = 0
  on Data(n) {
    if n == last + 1 { atomic { last := n; h.deliver(n) } }
    if n <= last or BUG { reply Ack(n) }
  }
}
guarantee fifo_order(h)
"""
REQUEST = """message Ask
message Answer
history h: %s
role Server {
  var has_answered: bool = false
  on Ask { if not (BUG and has_answered) { has_answered := true; reply Answer } }
}
role Client {
  var is_waiting: bool = true
  on start { %s }
  timeout retry when is_waiting { send Ask to Server }
  on Answer { if is_waiting { is_waiting := false; %s } }
}
guarantee %s(h)
"""
READ = REQUEST % ("register<0..1> = 0", "begin h.read", "end h.read -> 0", "linearizable")
TRANSACTION = REQUEST % (
    "transactions<0..0, 0..1> = 0",
    "h.begin",
    "h.read(0, 0); h.commit",
    "serializable",
)


class Design(NamedTuple):
    text: str
    #: The text with `LINE` where the note's code belongs.
    mended: str


DESIGNS = {
    "fifo_order": Design(STREAM, f"{STREAM}LINE"),
    "linearizable": Design(READ, f"{READ}LINE"),
    "serializable": Design(TRANSACTION, f"{TRANSACTION}LINE"),
}


@pytest.fixture
def run(spec):
    def check_text(text, faults="", *, has_bug=False):
        header = f"spec design\nconst BUG = {str(has_bug).lower()}\nfaults {{ {faults} }}\n"
        return check(*load(spec(header + text)), Options(threads=1, minimise=False))

    return check_text


def list_notes(report):
    return [caveat for caveat in report.caveats if "does not check that" in caveat]


@pytest.mark.not_in_ci("linearizable-lose at most 1")
@pytest.mark.parametrize("faults", ["lose at most 1", "lose"])
@pytest.mark.parametrize("name", DESIGNS)
def test_the_named_line_finds_the_bug_and_passes_the_correct_design(run, name, faults):
    design = DESIGNS[name]
    silent = run(design.text, faults, has_bug=True)
    assert {result.word for result in silent.results} == {"holds"}
    (note,) = list_notes(silent)
    assert note.property == name

    line = re.search("`(.+?)`", note)[1].replace("…", "not Client.is_waiting")
    mended = design.mended.replace("LINE", line)
    assert "violated" in {result.word for result in run(mended, faults, has_bug=True).results}

    correct = run(mended, faults)
    assert {result.word for result in correct.results} == {"holds"}
    assert not any(result.excuses for result in correct.results)
    assert not list_notes(correct)


def test_each_kind_of_note_has_a_design():
    tried = {known.unchecked for known in DECLARATIONS if known.name in DESIGNS}
    assert {known.unchecked for known in DECLARATIONS} == {*tried, None}


def test_the_guarantees_that_silence_a_note_require_progress():
    with_progress = {(known.subject, known.name) for known in DECLARATIONS if known.progress}
    for known in DECLARATIONS:
        for name in known.unchecked.guarantees if known.unchecked else ():
            assert (known.subject, name) in with_progress


@pytest.mark.parametrize(
    ("text", "count"),
    [
        (f"{STREAM}guarantee no_duplication(h)", 1),
        (f"{STREAM}guarantee exactly_once(h)", 0),
        (f"{READ}guarantee available(h)", 0),
        (f"{READ}quiescent done {{ not Client.is_waiting }}", 0),
        (f"{READ}invariant trivial {{ true }}", 1),
        (READ.replace("-> 0", "-> 1"), 0),
    ],
    ids=["two", "reach", "available", "quiescent", "invariant", "violated"],
)
def test_a_history_gets_one_note_unless_the_spec_checks_progress(run, text, count):
    assert len(list_notes(run(text))) == count


@pytest.mark.parametrize("command", ["check", "test"])
def test_a_green_strict_run_shows_it_also_from_the_cache(spec, run_dsmc, command):
    path = spec(f"spec design\nconst BUG = true\n{STREAM}model ci {{ expect all hold }}")
    for _ in range(2):
        result = run_dsmc(command, path, "--strict")
        assert result.exit_code == 0
        assert result.output.count("fifo_order does not check that messages are delivered") == 1
