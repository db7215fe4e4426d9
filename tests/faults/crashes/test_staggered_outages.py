"""Other nodes can act on an interrupted step before the outage stops them."""

import pytest

from dsmc import Mistakes, load
from dsmc.checker.api import check, compile_job
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.ir.system import Purpose
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.spec_files import check_verdicts

#: After a restart, the participant ignores every message. So it can only commit before the outage.
SPEC = """
{top}
role Coordinator {{
  stable logged: bool = false
  var cached: bool = false
  {coordinator}
}}
role Participant {{
  stable committed: bool = false
  stable back: bool = false
  var prepared: bool = false
  {participant}
  on restart {{ back := true }}
}}
faults {{ {faults} }}
{claim}
"""
PARTS = {
    "top": "message Commit",
    "coordinator": "on start { send Commit to Participant; logged := true }",
    "participant": "on Commit when not back { committed := true }",
    "faults": "outage Coordinator, Participant together at most 1",
    "claim": "invariant p { Participant.committed and Participant.back implies Coordinator.logged }",
}
#: The parts that differ, for each way in which the participant commits before the coordinator has logged.
UNLOGGED_COMMITS = {
    "one handler": {},
    "two messages in a queue": {
        "top": "network fifo\nmessage Prepare\nmessage Commit",
        "coordinator": """on start {
            send Prepare to Participant; send Commit to Participant; logged := true }""",
        "participant": """on Prepare when not back { prepared := true }
            on Commit when prepared { committed := true }""",
    },
    "an exchange with a node that is not struck": {
        "top": """message Commit\nmessage Ask\nmessage Grant
            role Witness { on Ask { reply Grant } }""",
        "participant": """on Commit when not back { prepared := true; send Ask to Witness }
            on Grant when prepared { committed := true }""",
    },
    "a thread": {"participant": "process { receive { Commit { committed := not back } } }"},
    "a timeout after a synchronous handler": {
        "top": "message Commit synchronous\nrole Peer[2] {\n"
        """stable logged: bool = false
            stable committed: bool = false
            var prepared: bool = false
            action go when self == Peer.1 { send Commit to Peer.2; logged := true }
            on Commit { prepared := true }
            timeout finish when prepared { committed := true } }""",
        "coordinator": "",
        "participant": "",
        "faults": "outage Peer at most 1",
        "claim": "invariant p { Peer.2.committed and not Peer.2.up implies Peer.1.logged }",
    },
    "a shared variable": {
        "top": "var decided: bool = false",
        "coordinator": "on start { decided := true; logged := true }",
        "participant": "action commit when decided and not back { committed := true }",
    },
    "a shared variable that is read through functions": {
        "top": """var decided: bool = false
            fun is_decided(): bool = decided
            fun can_commit(back: bool): bool = is_decided() and not back""",
        "coordinator": "on start { decided := true; logged := true }",
        "participant": "action commit when can_commit(back) { committed := true }",
    },
    "a guard that the other node makes false": {
        "top": "var open: bool = true",
        "coordinator": "stable begun: bool\n action go when open { begun := true; logged := true }",
        "participant": "action close when not back { open := false }",
        "claim": "invariant p { open or Coordinator.begun == Coordinator.logged }",
    },
    "a handler that the crash of the sender disables": {
        "top": "message Commit\nvar open: bool = true",
        "coordinator": PARTS["coordinator"] + "\n on crash { open := false }",
        "participant": "on Commit when open { committed := true }",
    },
    "a temporal property": {"claim": "p: Participant.committed leads to Coordinator.logged"},
    "a quiescent property": {
        "claim": "quiescent p { Participant.committed implies Coordinator.logged }"
    },
}
#: A server of the struck role calls another, which tells a third before it writes.
CALLS = """
message Write synchronous
message Note
role Server[3] {
  stable written: bool = false
  stable noted: bool = false
  stable back: bool = false
  action go when self == Server.1 and not back and not written { send Write to Server.2; written := true }
  on Write { send Note to Server.3; written := true }
  on Note when not back { noted := true }
  on restart { back := true }
}
faults { outage Server at most 1 }
invariant noted_last { Server.3.noted implies Server.2.written }
invariant caller_waits { Server.1.written implies Server.2.written }
"""


def write(**parts):
    return SPEC.format(**PARTS | parts)


def load_job(spec, text):
    (job,) = load(spec(text))
    return job


@pytest.mark.parametrize("name", UNLOGGED_COMMITS)
def test_whole_steps_can_follow_an_interrupted_one(spec, name):
    text = write(**UNLOGGED_COMMITS[name])
    assert check_verdicts(load_job(spec, text))["p"] == "violated"
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


def test_no_node_acts_on_the_crash_of_another_before_the_outage_stops_it(spec):
    text = write(
        top="message Commit\nmessage Bye",
        coordinator=PARTS["coordinator"] + "\n on crash { send Bye to Participant }",
        participant="on Bye when not back { committed := true }",
        claim="invariant p { not Participant.committed }",
    )
    assert check_verdicts(load_job(spec, text)) == {"p": "holds"}


def test_a_node_that_stops_early_loses_its_memory(spec):
    text = write(
        coordinator="on start { cached := true; send Commit to Participant; logged := true }",
        claim="invariant p { Participant.committed implies Coordinator.logged or Coordinator.cached }",
    )
    assert check_verdicts(load_job(spec, text)) == {"p": "violated"}


def test_a_synchronous_handler_that_stops_early_stops_its_caller(spec):
    verdicts = check_verdicts(load_job(spec, CALLS))
    assert verdicts == {"noted_last": "violated", "caller_waits": "holds"}


def test_no_synchronous_message_is_dropped_by_a_node_that_stopped_early(spec):
    text = """
    message Note
    message Confirm synchronous
    role Server[2] {
      stable logged: bool = false
      stable confirmed: bool = false
      stable back: bool = false
      on start { if self == Server.1 { send Note to Server.2; logged := true } }
      on Note when not back { send Confirm to Server.1; confirmed := true }
      on Confirm { skip }
      on restart { back := true }
    }
    faults { outage Server at most 1 }
    invariant p { Server.2.confirmed implies Server.1.logged }
    """
    assert check_verdicts(load_job(spec, text)) == {"p": "holds"}


@pytest.mark.parametrize(
    ("claim", "verdict"),
    [
        ("reachable p { not Coordinator.up and Participant.prepared }", "violated"),
        ("quiescent p { Coordinator.up }", "holds"),
        ("always eventually p { Coordinator.up }", "holds"),
        ("ltl p { always (not Coordinator.up implies eventually Participant.back) }", "holds"),
    ],
)
def test_the_outage_still_stops_all_nodes(spec, claim, verdict):
    text = write(participant="on Commit when not back { prepared := true }", claim=claim)
    assert check_verdicts(load_job(spec, text)) == {"p": verdict}


def test_the_outage_must_end_although_a_history_records_its_crashes(spec):
    text = write(
        top="message Commit\nhistory h: register<bool>\nguarantee linearizable(h)",
        participant="on Commit { atomic { begin h.read; end h.read -> false } }",
        claim="quiescent p { Coordinator.up }",
    )
    assert check_verdicts(load_job(spec, text))["p"] == "holds"


@pytest.mark.parametrize(
    ("parts", "is_staggered"),
    [
        ({"coordinator": "on restart { send Commit to Participant; logged := true }"}, True),
        ({"coordinator": "action go { for i in 0..1 { send Commit to Participant } }"}, True),
        ({"coordinator": "on start { logged := true; send Commit to Participant }"}, False),
        ({"coordinator": "action go { send Commit to Participant; cached := true }"}, False),
        ({"coordinator": "process { send Commit to Participant; logged := true }"}, False),
        (
            {"coordinator": "action go { atomic { send Commit to Participant; logged := true } }"},
            False,
        ),
        ({"faults": PARTS["faults"] + " between steps"}, False),
        ({"faults": "outage Coordinator at most 1"}, False),
    ],
)
def test_only_an_exposed_crash_point_adds_states(spec, parts, is_staggered):
    job = load_job(spec, write(**parts))
    system = compile_job(job)
    assert bool(Purpose.OUTAGE.select(system.variables)) == is_staggered
    corrections = {correction.name for correction in list_corrections(job, system)}
    assert ("staggered-outage" in corrections) == is_staggered


def test_the_trace_shows_both_parts_of_the_outage_and_can_be_saved(spec):
    report = check(load_job(spec, write()))
    trace = report.result("p").trace
    text = trace.render("text")
    assert "on start, interrupted by a crash, as the power fails" in text
    assert "outage of Coordinator and Participant" in text
    assert reproduces(report.job, export_scenario(report.job, trace, "spec.dsm"))


def test_a_condition_needs_a_single_moment(spec):
    """The participant commits only after the coordinator has stopped, so the condition hid that run."""
    with pytest.raises(Mistakes, match=r"D405.*between steps"):
        compile_job(load_job(spec, write(faults=f"{PARTS['faults']} when Participant.committed")))

    faults = f"{PARTS['faults']} between steps when Participant.committed"
    assert compile_job(load_job(spec, write(faults=faults))).actions
