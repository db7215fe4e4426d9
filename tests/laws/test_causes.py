"""Each sentence on a cause has an alternative run that confirms it, and the law rejects false ones."""

import pytest

from dsmc.base.frozen import replace
from dsmc.traces.explanation import culprits
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.record import findings
from tests.support.explanations import explain, falsify, list_differences
from tests.support.specs.explained import GUARD, LOST_UPDATE, THREAD

CALLER = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool>
role Client { var done: bool; var n: 0..1; process { %s } }
role Server { on rpc.serve(client, request) { return true } }
invariant p { not Client.done }
"""
IGNORED = CALLER % "rpc.call(Server, true); done := true"
LOST = """message Pay
role Customer { on start { send Pay to Bank } }
role Bank { var paid: bool; on Pay { paid := true } }
faults { lose at most 1 }
quiescent p { Bank.paid }
"""
LATE = """role A {
  timer lease: 0..2 = 2
  var holds: bool = true
  process { holds := false }
}
invariant p { not (A.holds and A.lease == 0) }
"""
BUSY = """role Server {
  var load: 0..2
  var served: 0..2
  action admit when served < 2 { load += 1; served += 1 }
  timeout finish when load > 0 { load -= 1 }
}
invariant p { Server.load < 2 }
"""
#: In the other order, the late step gives another synchronous answer.
SYNCHRONOUS = """message Write
message Fence
message Fenced(written: bool) synchronous
role Old { on start { send Write to Disk } }
role New { var saw: bool; on start { send Fence to Disk }; on Fenced(written) { saw := written } }
role Disk {
  var fenced: bool
  var written: bool
  on Write { if not fenced { written := true } }
  on Fence { fenced := true; reply Fenced(written) }
}
invariant p { not New.saw }
"""
EXAMPLES = [
    (findings.Missed, LOST),
    (findings.TurningPoint, LOST),
    (findings.Failure, CALLER % "if rpc.call(Server, true) == none { done := true }"),
    (findings.Race, LOST_UPDATE),
    (findings.Race, SYNCHRONOUS),
    (findings.Unfinished, BUSY),
    (findings.Reversal, GUARD),
    (findings.Reversal, THREAD),
    (findings.Neglect, LATE),
]


@pytest.mark.parametrize(("kind", "text"), EXAMPLES, ids=[kind.__name__ for kind, _ in EXAMPLES])
def test_the_law_confirms_a_finding_only_by_its_evidence(kind, text):
    job, trace = explain(text)
    (finding,) = [one for one in trace.findings if isinstance(one, kind)]
    assert list_differences(job, trace) == []
    assert len(list_differences(job, falsify(trace, finding))) == 1


def test_a_sentence_needs_a_finding():
    job, trace = explain(LOST_UPDATE)
    assert list_differences(job, replace(trace, findings=())) == ["a sentence without evidence"]


@pytest.mark.parametrize(
    ("code", "failures"),
    [
        ("rpc.call(Server, true); done := true", 0),
        ("rpc.call(Server, true); sleep 40; done := true", 0),
        ("if rpc.call(Server, true) != none { n := 1 }; done := true", 0),
        ("rpc.call(Server, true); if rpc.call(Server, false) == none { done := true }", 1),
    ],
)
def test_a_failure_that_the_code_ignores_is_no_cause(code, failures):
    _, trace = explain(CALLER % code)
    blamed = [
        trace.steps[one.step].title for one in trace.findings if isinstance(one, findings.Failure)
    ]
    assert blamed == ["timeout; rpc: the outcome of false is unknown"] * failures


def test_the_law_rejects_a_replay_in_which_the_caller_only_blocks(monkeypatch):
    def stop(replays, outcome):
        system, first = replays._machine.system, replays.states[outcome.start - 1]
        return findings.Alternative(system, outcome.start, first, outcome.paths[0].list_steps())

    monkeypatch.setattr(culprits, "_find_success", lambda *_: [])
    monkeypatch.setattr(Replays, "finish", stop)
    job, trace = explain(IGNORED)
    assert (
        "without the timeout in step 2, the run could have avoided this violation" in trace.causes
    )
    assert list_differences(job, trace) == ["Failure: the thread only blocks"]
