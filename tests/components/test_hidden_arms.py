"""In a component with `hide`, the `atomic` block that begins an arm is still a step of its own."""

import pytest

from dsmc import load
from dsmc.checker.api import compile_job
from dsmc.checker.checkpoints.corrections import list_corrections
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts
INBOX = """message Go {form}
var is_late: bool = false
var done: bool = false
var saw_late: bool = false
component Inbox<Owner> {{
  {hide}
  role Owner {{
    var taken: bool = false
    proc take() {{ receive {{ {arms} }} }}
  }}
}}
use inbox: Inbox<A>
role A {{ process {{ waiting: inbox.take() }}; {server} }}
role B {{ {sender} }}
{rest}
"""
WORK = "atomic { taken := true; done := true; saw_late := is_late }"
IN_TIME = "final { true }\ninvariant p { not saw_late }"
PLAIN = {
    "form": "",
    "arms": f"Go {{ {WORK} }}",
    "server": "",
    "sender": "on start { send Go to A }",
}
#: Each violates its property only by what happens between the arm and its block.
CASES = {
    "crash": {
        "rest": "faults { restart A at most 1 between steps }\nfinal { true }\nquiescent p { done }"
    },
    "label": {"rest": "invariant p { A.at(waiting) or done }"},
    "partition": {
        "server": "on rpc.serve(_, _) { return true }",
        "sender": "process { send Go to A; is_late := rpc.call(A, true) == none }",
        "rest": 'import "std/rpc.dsm"\n'
        "use rpc: RemoteCall<B, A, bool, bool> { const SLOW_TIMEOUTS = 0 }\n"
        f"faults {{ partition at most 1 }}\n{IN_TIME}",
    },
    "delay bound": {
        "form": "delay at most 1",
        "arms": f"Go {{ skip }} timeout {{ {WORK} }}",
        "sender": "punctual process { send Go to A; sleep 3; is_late := true }",
        "rest": IN_TIME,
    },
    "synchronous send": {
        "arms": "Go { atomic { send Knock to B } } timeout { skip }",
        "sender": "on start { send Go to A }; on Knock when done { skip }",
        "rest": "message Knock synchronous",
    },
}


def write_inbox(case, hide="hide taken"):
    return INBOX.format(hide=hide, **(PLAIN | CASES[case]))


@pytest.mark.parametrize("case", CASES)
def test_hide_changes_no_verdict(checked, case):
    name = "no_deadlock" if case == "synchronous send" else "p"
    for hide in ("hide taken", ""):
        assert checked(write_inbox(case, hide)).result(name).word == "violated"


def test_the_interpreter_agrees():
    with open_text(write_inbox("partition")) as sample:
        outcome = compare(sample, 2_000)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("hide", ["hide taken", ""])
def test_saved_work_is_discarded_only_with_a_hide_line(spec, hide):
    (job,) = load(spec(write_inbox("partition", hide)))
    found = {correction.name for correction in list_corrections(job, compile_job(job))}
    assert ("joined-arm" in found) == bool(hide)
