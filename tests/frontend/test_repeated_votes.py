"""D811 appears where saving a repeated vote for the next quorum changes a verdict."""

import pytest

from dsmc.checker.api import check, load
from dsmc.frontend.static_warnings import list_unconfirmed_suspects
from tests.support.spec_files import check_warnings

SPEC = """message M(v: 0..1)
message Go
role A[2] {{ {} }}
role B {{ stable n: 0..9; var round: 0..1; {} }}
quiescent done {{ B.1.n >= 2 }}
{}"""
SEND = "send M(0) to B.1"
TWICE = f"start {{ {SEND}; {SEND} }}"
COUNT = "on 2 of M(_) { n += 1 }"


@pytest.mark.not_in_ci(but=["loop", "restart"])
@pytest.mark.parametrize(
    ("sender", "receiver", "faults"),
    [
        (f"start {{ {SEND}; send M(1) to B.1 }}", COUNT, ""),
        (f"start {{ for i in 0..1 {{ {SEND} }} }}", COUNT, ""),
        (f"process p[2] {{ {SEND} }}", COUNT, ""),
        (f"start {{ broadcast Go to A }}; on Go {{ {SEND} }}", COUNT, ""),
        (TWICE, "on 2 of M(self.round) { n += 1 }", ""),
        (TWICE, "timeout t { round := 1 }; on 1 of M(_) when round == 1 { n += 1 }", ""),
        (TWICE, "on 2 of M(_) { n := 2 }", "faults { restart B at most 1 between steps }"),
    ],
    ids=["two values", "loop", "threads", "relay", "same round", "guard", "restart"],
)
def test_warns_if_the_verdict_depends_on_a_repeat(spec, sender, receiver, faults):
    text = SPEC.format(sender, receiver, faults)
    for option, verdict in (("", "holds"), (" counted", "violated")):
        (job,) = load(spec(text.replace("\n", option + "\n", 1)))
        assert check(job).result("done").word == verdict
        assert ("D811" in [w.code for w in check_warnings(job)]) == (verdict == "holds")


@pytest.mark.parametrize(
    ("sender", "receiver"),
    [
        (f"start {{ either {{ {SEND} }} or {{ send M(1) to B.1 }} }}", COUNT),
        ("on Go { reply M(0) }", "start { broadcast Go to A }; " + COUNT),
        (TWICE, "on 2 of M(self.round) { round += 1 }"),
    ],
)
def test_no_warning_without_a_usable_repeat(spec, sender, receiver):
    (job,) = load(spec(SPEC.format(sender, receiver, "")))
    assert "D811" not in [w.code for w in check_warnings(job)]


@pytest.mark.parametrize(
    ("process", "is_likely"),
    [
        ("process { either { collect() } or { collect() } }", False),
        ("process { collect(); collect() }", True),
        ("process { either { collect(); collect() } or { skip } }", True),
        ("process p[2] { either { collect() } or { collect() } }", True),
    ],
)
def test_quorums_in_exclusive_branches_do_not_follow_each_other(spec, process, is_likely):
    receiver = f"{process}; proc collect() {{ receive 2 of M(_) {{ n += 1 }} }}"
    (job,) = load(spec(SPEC.format(TWICE, receiver, "")))
    suspects = [one for one in list_unconfirmed_suspects(job) if one.warning.code == "D811"]
    assert {suspect.likely for suspect in suspects} == {is_likely}
