"""Time never waits for a step that can run only with a fault."""

from random import Random

import pytest

from dsmc import load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from tests.support.common import words
from tests.support.generator.shapes.timing import write_overflows
from tests.support.meaning.assertions import assert_interpreter_agrees

INBOX = """component Inbox {
  message Job delay at most 1
  var is_full: bool = true
  var done: bool = false
  start { send Job to self }
  %s
}
role Worker { use inbox: Inbox; timer limit: 0..2 = 2 }
invariant in_time { Worker.limit == 0 implies Worker.inbox.done }
"""
FAULT = 'emit fault "overflow"'
TRIGGERS = (
    "on Job { done := true; %s }",
    "deadline expire when not done { done := true; %s }; on Job { skip }",
    "on majority of Job from Worker { done := true; %s }",
    "on start { %s }; on Job { done := true }",
)


@pytest.mark.parametrize("trigger", TRIGGERS)
@pytest.mark.parametrize(
    ("code", "verdict"),
    [
        ("skip", "holds"),
        (FAULT, "violated"),
        (f"if is_full {{ {FAULT} }}", "violated"),
        (f"var is_lost = false; is_lost := is_full; if is_lost {{ {FAULT} }}", "violated"),
        (f"either {{ require not is_full }} or {{ {FAULT} }}", "violated"),
        (f"either {{ skip }} or {{ {FAULT} }}", "holds"),
    ],
)
def test_time_waits_only_for_a_path_without_a_fault(checked, trigger, code, verdict):
    text = INBOX % (trigger % code)
    assert words(checked(text))["in_time"] == verdict
    assert_interpreter_agrees(text)


@pytest.mark.parametrize("trigger", TRIGGERS[:3])
def test_time_waits_in_the_states_where_no_fault_occurs(checked, trigger):
    text = INBOX % (trigger % f"if not is_full {{ {FAULT} }}")
    assert words(checked(text))["in_time"] == "holds"
    assert_interpreter_agrees(text)


def test_time_does_not_wait_for_the_throw_of_a_step_that_blocks(checked):
    text = """role A {
      timer left: 0..1 = 1
      var done: bool = false
      deadline finish when not done { done := true; work: require left > 1 }
    }
    faults { fail work }
    invariant in_time { A.done or A.left > 0 }"""
    assert words(checked(text))["in_time"] == "violated"


@pytest.mark.parametrize("seed", range(12))
def test_the_interpreter_agrees_on_generated_specs(seed):
    assert_interpreter_agrees(write_overflows(Random(seed)))


@pytest.mark.parametrize(("code", "expected"), [("skip", []), (FAULT, ["awaited-fault"])])
def test_saved_work_is_discarded_only_if_it_may_be_wrong(spec, code, expected):
    (job,) = load(spec(INBOX % (TRIGGERS[0] % code)))
    assert [one.name for one in list_corrections(job, compile_job(job))] == expected
