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
