"""A condition over constants means its value, however it is spelt."""

import pytest

from dsmc import Mistakes, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job, unchosen
from tests.support.common import words
from tests.support.meaning.assertions import assert_interpreter_agrees
from tests.support.spec_files import find_pitfalls

HEADER = """enum Mode { plain, backoff, jitter }
const MODE = %s
fun waits(mode: Mode): bool = mode != plain
fun both(a: bool, b: bool): bool = a and b
fun depth(n: 0..3): 0..3 = if n == 0 then 0 else min(depth(n - 1) + 1, 3)
"""
#: Each is false for `plain`, and true for `backoff`.
CONSTANT = (
    "MODE != plain",
    "MODE in {backoff, jitter}",
    "waits(MODE)",
    "exists m in Mode: m == MODE and m != plain",
    "forall m in {MODE}: waits(m)",
    "(if waits(MODE) then 1 else 0) > 0",
    "count(m for m in Mode if m == MODE and waits(m)) == 1",
    "depth(if MODE == plain then 0 else 2) > 1",
)
#: Each is false for `plain`, whatever the state.
MIXED = (
    "not writing and waits(MODE)",
    "not (waits(MODE) implies writing)",
    "if writing then false else waits(MODE)",
    "both(not writing, MODE in {backoff})",
    "exists n in 0..2: (n == lease and waits(MODE))",
)
WAITS = (
    "if {0} {{ sleep 1 }}",
    "let is_on = {0}; if is_on {{ sleep 1 }}",
    "rest({0})",
    "receive {{ timeout after 1 when {0} {{ skip }} timeout {{ skip }} }}",
)
HOLDER = """role Holder {
  timer lease: 0..2 = 2
  var writing: bool = false
  proc rest(is_needed: bool) { if is_needed { sleep 1 } }
  punctual process { %s; writing := true; writing := false }
}
invariant within_lease { Holder.writing implies Holder.lease == 2 }
"""


def write_holder(mode, wait):
    return HEADER % mode + HOLDER % wait


@pytest.mark.not_in_ci(
    but=[
        "exists m in Mode: m == MODE and m != plain",
        "if writing then false else waits(MODE)-rest({0})",
    ]
)
@pytest.mark.parametrize("wait", WAITS)
@pytest.mark.parametrize("condition", [*CONSTANT, *MIXED])
def test_a_wait_that_constants_turn_off_takes_no_time(checked, condition, wait):
    text = write_holder("plain", wait.format(condition))
    may_be_late = "receive" in wait  # time does not wait for its plain `timeout` arm
    assert words(checked(text))["within_lease"] == ("violated" if may_be_late else "holds")
    assert_interpreter_agrees(text)


@pytest.mark.not_in_ci(
    but=["depth(if MODE == plain then 0 else 2) > 1", "exists m in Mode: m == MODE and m != plain"]
)
@pytest.mark.parametrize(
    "form", ["if {} {{ await false }}", "while {} {{ await false }}", "let c = {}; await not c"]
)
@pytest.mark.parametrize("condition", CONSTANT)
def test_a_constant_test_takes_no_step(checked, condition, form):
    """A step would commit the thread to a branch in which it then blocks."""
    code = f"either {{ {form.format(condition)} }} or {{ skip }}"
    text = HEADER % "backoff" + f"role A {{ process {{ {code} }} }}"
    assert words(checked(text))["no_deadlock"] == "holds"
    assert_interpreter_agrees(text)


@pytest.mark.parametrize("condition", CONSTANT)
def test_a_deadline_may_block_in_code_that_constants_turn_off(checked, condition):
    text = f"""role A {{
      timer left: 0..1 = 1
      var done: bool = false
      deadline finish when not done {{ if {condition} {{ require left == 0 }}; done := true }}
    }}
    invariant in_time {{ A.done or A.left > 0 }}"""
    assert words(checked(HEADER % "plain" + text))["in_time"] == "holds"
    with pytest.raises(Mistakes, match="D521"):
        checked(HEADER % "backoff" + text)


def test_a_condition_that_is_costly_to_evaluate_is_left_to_the_search(lowered):
    text = """var n: 0..1 = 0
    action find { if exists k in 0..1000000000: k * k == 9 { n := 1 } }"""
    assert lowered(text).actions


@pytest.mark.parametrize(
    ("code", "warns"),
    [
        ("if exists k in 0..900000: k == 3 { skip }", True),
        ("let top = 900000; await x or (exists k in 0..top: k == 3)", True),
        ("let found = exists k in 0..900000: k == 3; if found { skip }", True),
        ("if exists k in 0..900: k == 3 { skip }", False),
    ],
)
def test_a_costly_condition_in_a_role_gets_a_warning(spec, code, warns):
    (job,) = load(spec(f"role A {{ var x: bool = false; process {{ {code} }} }}"))
    assert [one.code for one in find_pitfalls(unchosen(job))] == ["D844"] * warns


def test_an_explanation_still_names_the_constant_that_decided(explained):
    text = """const IS_SAFE = false
    role A { var locked: bool = false; var done: bool = false
      process { if IS_SAFE { locked := true }; done := true } }
    invariant guarded { A.done implies A.locked }"""
    assert "because IS_SAFE is false" in explained(text).result("guarded").trace.render("text")


def test_an_undefined_constant_condition_is_still_a_range_error(checked):
    text = """fun half(n: 0..1): 0..4 = 4 div n
    role A { var x: bool = false; process { if half(0) > 1 { x := true } } }"""
    assert words(checked(text))["no_range_error"] == "violated"


@pytest.mark.parametrize(
    ("wait", "names"),
    [
        (WAITS[0].format(CONSTANT[0]), []),
        (WAITS[0].format(CONSTANT[2]), ["constant-condition"]),
        (WAITS[0].format(MIXED[3]), ["constant-condition"]),
    ],
)
def test_saved_work_is_discarded_only_if_it_may_be_wrong(spec, wait, names):
    (job,) = load(spec(write_holder("plain", wait)))
    assert [one.name for one in list_corrections(job, compile_job(job))] == names
