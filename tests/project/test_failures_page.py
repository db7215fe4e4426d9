"""The table of failures gives the program's messages and exit codes, and its accepting lines work."""

import re

import pytest

from dsmc.base.diagnostics.severity import SEVERITIES, Severity
from tests.support.manual import read_page

ROWS = [
    line.strip("| ").split(" | ")
    for line in read_page("failures").splitlines()
    if re.search(r"\| \d \|", line)
]
COUNTER = "var x: 0..2 = 0\nfair action count when x < 2 { x += 1 }\n"
BLOCKED_COMMIT = """
message Yes
message Commit
history k: commit<Shard>
role Coordinator { on all of Yes from Shard { send Commit to Shard.1 } }
role Shard[2] {
  on start { k.vote(true); send Yes to Coordinator }
  on Commit { k.decide(true) }
}
guarantee atomicity(k)
"""
UNFINISHED_SAGA = """
history s: saga<1..1>
role Shop { on start { s.begin; either { s[self].step(1); s.end } or { skip } } }
guarantee all_or_compensated(s)
"""
LOST_ANSWER = """
message Put
message Ack
role Client {
  var done: bool = false
  timeout resend when not done { send Put to Server }
  on Ack { done := true }
}
role Server {
  var stored: bool = false
  on Put { if not stored { stored := true; reply Ack } }
}
faults { lose }
quiescent P { Client.done }
"""
UNUSED_HANDLER = """
message SoldOut
role Order { var open: bool = true; on SoldOut { open := false } }
invariant P { Order.open }
"""
OVERFLOW = "var x: 0..2 = 0\naction count { x += 1 }\n"


def find_row(message):
    (row,) = (row for row in ROWS if message in row[0])
    return row


@pytest.mark.parametrize(
    ("message", "text", "guarantee"),
    [
        ("P violated", COUNTER + "invariant P { x < 2 }", ""),
        ("P unreachable", COUNTER + "var y: bool = false\nreachable P { y }", ""),
        ("no_range_error violated", OVERFLOW, ""),
        ("G_at_rest violated", UNFINISHED_SAGA, "all_or_compensated"),
        ("no_blocking violated", BLOCKED_COMMIT, "atomicity"),
        ("P_never_stuck violated", LOST_ANSWER, ""),
        ("found: it never runs", UNUSED_HANDLER, ""),
        ("unknown (vacuous:", COUNTER + "eventually P { x == 0 }", ""),
    ],
    ids=lambda value: value if "\n" not in value else "",
)
def test_a_line_accepts_its_failure(message, text, guarantee, run_dsmc, spec):
    _, _, exit_code, line = find_row(message)

    failed = run_dsmc("check", spec(f"{text}\nmodel m {{}}"))
    assert failed.exit_code == int(exit_code)
    assert message.replace("G", guarantee) in " ".join(failed.stdout.split())

    line = line.strip("`").replace("G", guarantee)
    assert run_dsmc("check", spec(f"{text}\nmodel m {{ {line} }}")).exit_code == 0


@pytest.mark.parametrize(
    ("severity", "exit_code"),
    [(Severity.VIOLATION, "1"), (Severity.HEURISTIC, "2"), (Severity.UNKNOWN, "3")],
)
def test_each_doubt_with_a_rule_of_its_own_has_its_exit_code(severity, exit_code):
    codes = [code for code in SEVERITIES if SEVERITIES[code] is severity]
    assert {find_row(code)[2] for code in codes} == {exit_code}
