"""The trace of a stuck run singles out the write that keeps the needed work disabled."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check

#: Job 1 may be ready first, and the cursor then passes job 0. Undoing the later writes would not help.
SCANNER = """type Job = 0..1
message Ready(job: Job)
role Worker { start { send Ready(0) to Scanner; send Ready(1) to Scanner } }
role Scanner {
  var ready: set<Job> = {}
  var queued: set<Job> = {}
  var done: set<Job> = {}
  var cursor: 0..2 = 0
  var is_reported: bool = false
  var blinks: bool = false
  on Ready(job) { ready += job }
  timeout scan(job in Job) when job >= cursor and job in ready { queued += job; cursor := job + 1 }
  timeout run(job in Job) when job in queued and job not in done { done += job }
  timeout report when done.len > 0 and not is_reported { is_reported := true }
}
never stuck finishes { Scanner.done == {0, 1} }
"""
LOOPING = SCANNER.replace("  on Ready", "  timeout blink { blinks := not blinks }\n  on Ready")


@pytest.mark.parametrize("text", [SCANNER, LOOPING], ids=["at rest", "in a loop"])
def test_the_write_of_the_cursor_is_deciding(spec, text):
    (job,) = load(spec(text))
    trace = check(job, Options(engine="python")).result("finishes").trace
    deciding = [(change.name, change.now) for step in trace.steps for change in step.deciding]
    assert ("cursor", "2") in deciding
    assert "is_reported" not in dict(deciding)
