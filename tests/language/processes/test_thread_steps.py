"""Where the steps of a thread begin and end, and when it counts as blocked."""

import pytest

from dsmc import load
from dsmc.checker.api import compile_job
from dsmc.checker.checkpoints.corrections import list_corrections
from tests.support.common import ROOT
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts
#: For each spec, the property that it violates, and the correction that discards its saved work.
CORRECTED = {
    "client_awaits_message": ("no_deadlock", "blocked-client"),
    "client_awaits_start": ("no_deadlock", "blocked-client"),
    "timeout_in_quorum": ("no_deadlock", "idle-in-quorum"),
    "skipped_argument": ("no_range_error", "skipped-argument"),
    "evident_branch": ("no_deadlock", "first-test"),
    "evident_timeout": ("no_deadlock", "first-test"),
    "match_at_label": ("leaves", "first-test"),
}


def locate(name):
    return ROOT / "tests" / "data" / "laws" / "disagreements" / f"{name}.dsm"


def read(name):
    return locate(name).read_text(encoding="utf-8")


def assert_agreement(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("name", CORRECTED)
def test_a_corrected_verdict(checked, name):
    violated, correction = CORRECTED[name]
    text = read(name).removeprefix(f"spec {name}\n")
    assert checked(text).result(violated).word == "violated"
    assert_agreement(read(name))

    (job,) = load(locate(name))
    assert correction in {found.name for found in list_corrections(job, compile_job(job))}


def test_a_client_may_wait_for_a_message_with_a_guard():
    assert_agreement(read("client_awaits_message").replace("Got(_)", "Got(v) when v == 0"))


def test_a_client_that_has_started_counts_as_terminated():
    assert_agreement(read("client_awaits_start").replace("= false", "= true"))


@pytest.mark.parametrize("call", ["cell.put(n)", "either { cell.put(n) } or { await false }"])
def test_checking_an_argument_takes_no_step(call):
    valid = call.replace("(n)", "(n * n + n - n)")
    assert_agreement(read("skipped_argument").replace("cell.put(n + 1)", valid))


def test_a_loop_may_have_a_round_without_a_step(checked):
    report = checked("""var x: 0..1 = 0
role A { process w[2] { x := 0; loop { match (w, true) { (0, _) => { x := 1 } else => { skip } } } } }
final { true }
reachable is_set { x == 1 }
""")
    assert report.result("is_set").word == "reachable"


def with_process(header, body):
    """Return the spec `evident_branch` with another process."""
    start, _, _ = read("evident_branch").partition("  process")
    return f"{start}  {header} {{ {body} }}\n}}\n"


@pytest.mark.parametrize(
    ("header", "branch", "verdict"),
    [
        ("process", "if is_open and is_positive(LIMIT) { x := 2 }; await is_open", "violated"),
        ("process", "while x == x { await is_open }", "violated"),
        ("process", "mark(false); if x == x { await is_open }", "violated"),
        ("process", "if self == A.1 { await is_open }", "violated"),
        ("process w[1]", "if w == 0 { await is_open }", "violated"),
        (
            "process w[2]",
            "if x == x { match (w, 0) { (0, _) => { await false } else => { } } }",
            "violated",
        ),
        ("process", "if LIMIT == 0 { await is_open }", "holds"),
        ("process", "if is_positive(LIMIT) and is_open { x := 2 }; await is_open", "holds"),
        ("process w[2]", "match (w, 0) { (0, _) => { await is_open } else => { } }", "holds"),
        ("process w[2]", "match (w, 0) { (0, _) => { } else => { } }; await is_open", "holds"),
    ],
)
def test_only_a_test_that_is_not_constant_commits_to_a_branch(checked, header, branch, verdict):
    text = with_process(header, f"either {{ {branch} }} or {{ x := 1 }}")
    report = checked(text.removeprefix("spec evident_branch\n"))
    assert report.result("no_deadlock").word == verdict
    assert_agreement(text)


@pytest.mark.parametrize(
    ("body", "check"),
    [
        ("either { if x == x { inside: x := 2 } } or { }", "invariant p { not A.1.at(inside) }"),
        ("loop { either { if x == x { x := 0 } } or { x := 1 } }", "eventually p { x == 1 }"),
        (
            "loop { either { if x == x { x := 0 }; if x == x { } } or { x := 1 } }",
            "eventually p { x == 1 }",
        ),
    ],
)
def test_an_evident_test_takes_a_step_that_a_property_notices(checked, body, check):
    text = with_process("process", body) + check
    assert checked(text.removeprefix("spec evident_branch\n")).result("p").word == "violated"
    assert_agreement(text)


@pytest.mark.parametrize(
    "branch",
    [
        "x := 1; if TEST { await is_open }",
        "if TEST { x := 2 }",
        "if TEST { if TEST { if is_open { await false } } }",
    ],
)
def test_any_other_evident_test_takes_no_step(branch):
    def count_steps(condition):
        text = with_process("process", f"either {{ {branch} }} or {{ }}")
        with open_text(text.replace("TEST", condition)) as sample:
            return len(compile_job(sample.load()).actions)

    assert count_steps("x == x") == count_steps("LIMIT == 0")


def test_a_thread_with_part_of_a_quorum_is_at_its_label():
    text = read("timeout_in_quorum").replace("receive 2", "counting: receive 2")
    assert_agreement(text + "reachable counts { Leader.at(counting) }\n")


@pytest.mark.parametrize(
    "statement",
    [
        "match (w, 0) { (0, _) => { inner: x := 2 } else => { } }",
        "loop { match (w, 0) { (0, _) => { inner: await is_open } else => { break } } }",
        "loop { match (w, 0) { (0, _) => { } else => { x := 0 } }; inner: x := 2 }",
    ],
)
@pytest.mark.parametrize("faults", ["", "faults { fail outer at most 1 }\n"])
def test_a_label_on_a_constant_match_keeps_the_labels_within(checked, statement, faults):
    text = with_process("process w[2]", f"x := 1; outer: {statement}") + faults
    text += "invariant p { not A.1.at(inner) }\ninvariant q { not A.1.at(outer) }\n"
    assert checked(text.removeprefix("spec evident_branch\n")).result("p").word == "violated"
    assert_agreement(text)
