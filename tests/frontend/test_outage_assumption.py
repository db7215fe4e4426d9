"""No whole step runs between the steps that an outage interrupts. The report says so if that can matter."""

import pytest

from dsmc import load
from dsmc.checker.api import compile_job
from dsmc.checker.details.configuration import evaluate_configuration

SPEC = """
message Commit
var shared: bool = false
role Coordinator {
  stable logged: bool = false
  stable twice: bool = false
  var cached: bool = false
  proc tell() { send Commit to Participant }
  CODE
}
role Participant {
  stable committed: bool = false
  stable back: bool = false
  on Commit when not back { committed := true }
  on restart { back := true }
}
faults { FAULTS }
invariant logged_first { Participant.committed implies Coordinator.logged }
"""
EARLY_SEND = "on start { send Commit to Participant; logged := true }"
JOINT = "outage Coordinator, Participant together at most 1"


def write(code, faults=JOINT):
    return SPEC.replace("CODE", code).replace("FAULTS", faults)


def is_stated(path):
    (job,) = load(path)
    compile_job(job)  # a spec with a mistake would assume nothing
    return any(line.startswith("outage: ") for line in evaluate_configuration(job).list_caveats())


@pytest.mark.parametrize(
    ("code", "stated"),
    [
        (EARLY_SEND, True),
        ("on restart { tell(); logged := true }", True),
        ("action go { for i in 0..1 { tell() } }", True),
        ("action go { shared := true; logged := true }", True),
        ("action go when shared { logged := true; twice := true }", True),
        ("action go { tell(); cached := true }\n on crash { logged := cached }", True),
        ("process { broadcast Commit to Participant }", True),
        ("on start { logged := true; tell() }", False),
        ("on start { atomic { tell(); logged := true } }", False),
        ("action go { tell(); cached := true }", False),
        ("action go { if cached { tell() } else { logged := true } }", False),
        ("action go when shared { logged := true }", False),
        ("process { tell(); logged := true }", False),
    ],
)
def test_it_depends_on_what_an_interrupted_step_has_done(spec, code, stated):
    assert is_stated(spec(write(code))) == stated


@pytest.mark.parametrize(
    "faults",
    [f"{JOINT} between steps", "outage Coordinator at most 1", "restart Coordinator at most 1"],
)
def test_other_faults_assume_nothing(spec, faults):
    assert not is_stated(spec(write(EARLY_SEND, faults)))


def test_a_variable_that_other_code_reads_is_shared(spec):
    text = write("action go { logged := true; twice := true }")
    assert not is_stated(spec(text))
    peek = "ghost saw: bool = false\n action peek { saw := Coordinator.logged }\n on restart"
    assert is_stated(spec(text.replace("on restart", peek)))


def test_the_sender_of_a_synchronous_message_is_in_the_middle_of_a_step(spec):
    text = """
    message Call synchronous
    role Client { action go(store in Store) { send Call to store } }
    role Store[2] {
      stable written: bool = false
      on Call { written := true }
    }
    faults { outage Store at most 1 }
    """
    assert is_stated(spec(text))


def test_the_assumption_changes_no_exit_code(spec, run_dsmc):
    path = spec(write(EARLY_SEND))
    result = run_dsmc("check", path)
    assert result.exit_code == 0
    assert "no whole step runs" in result.output
    assert (
        run_dsmc("check", path, "--faults", "restart Coordinator, Participant at most 2").exit_code
        == 1
    )
