"""The core specs have the numbers of states that are published for them."""

from __future__ import annotations

import pytest

from dsmc.analyses.cap import cap
from dsmc.checker.api import Options, check, check_alone, load
from dsmc.engine.outcome import Statistics, Verdict
from dsmc.frontend.project import Overrides
from tests.support.common import MODELS, ROOT, SPECS, VARIED_SPECS


def explored(name: str, *constants: str) -> Statistics:
    """What the whole of a spec's state space is."""
    (job,) = load(ROOT / f"specs/{name}.dsm", Overrides(constants))
    return check(job, Options(to_the_end=True)).statistics


@pytest.mark.parametrize(
    ("n", "states", "generated", "depth"),
    [
        (3, 288, 1_146, 11),
        (4, 1_568, 8_258, 14),
        (5, 8_832, 58_146, 17),
        (6, 50_816, 402_306, 20),
    ],
)
def test_two_phase(n: int, states: int, generated: int, depth: int) -> None:
    """As TLC counts TwoPhase."""
    found = explored("two_phase", f"N={n}")
    assert (found.states, found.generated, found.depth) == (states, generated, depth)
    assert found.complete


@pytest.mark.parametrize(
    ("name", "states"),
    [
        ("tcommit", 34),
        ("ewd840", 302),
        ("chang_roberts", 137),
        ("alternating_bit", 240),
        ("coffee_can", 5_150),
    ],
)
def test_distinct_states(name: str, states: int) -> None:
    """As TLC counts those of the examples."""
    found = explored(name)
    assert found.states == states
    assert found.complete


def test_every_spec_has_models() -> None:
    """A spec whose expectations nobody states is not checked."""
    specs = {path.relative_to(ROOT / "specs") for path in SPECS}
    assert specs == {path.relative_to(ROOT / "models") for path in MODELS}


@pytest.mark.not_in_ci(but=["redo_log", "rolling_upgrade", "write_skew"])
@pytest.mark.parametrize("path", sorted(ROOT.glob("specs/guide/*.dsm")), ids=lambda p: p.stem)
def test_a_plain_check_of_a_guide_spec_passes_without_warnings(path) -> None:
    (job,) = load(path)
    report = check_alone(job)
    assert {result.verdict for result in report.results} == {Verdict.HOLDS}
    assert not report.warnings
    assert not report.unmet_expectations


_RULED_OUT = ["both_ends_of_a_bridge", "promoted_without_catching_up"]
#: The properties that are false by design, and the runs that a corrected design rules out.
REFUTED = {
    "ewd840": ["termination"],
    "hybrid_clock_converse": ["converse"],
    "op_based_set_reliable": ["converges"],
    "ot_editor": ["tp2"],
    "partition_handler": _RULED_OUT,
    "partition_handler_ends": _RULED_OUT,
    "sequential_store": ["linearizable"],
    "task_reassignment": ["given_to_the_dead"],
}
#: The properties that only the faults or the sizes of a model exercise.
VACUOUS = {
    "causal_broadcast_guarantees": ["fifo_order"],
    "commit_point": ["truthful"],
    "heartbeat": ["both_sides"],
    "hlc_database": ["stamps_grow"],
    "replicated_counter_guarantees": ["linearizable", "sequential"],
    "wal": [
        "failed_is_void",
        "atomic_recovery",
        "recovers_what_was_answered",
        "failed_write_comes_back",
    ],
}
NAMES = sorted(path.stem for path in ROOT.glob("specs/*.dsm"))


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.not_in_ci("redlock", "tendermint")
@pytest.mark.parametrize("name", NAMES)
def test_a_plain_check_of_a_corrected_design_passes_without_warnings(name) -> None:
    (job,) = load(ROOT / f"specs/{name}.dsm")
    report = check(job)
    failed = [one.expected.split()[0] for one in report.unmet_expectations]
    assert failed == REFUTED.get(name, []) + VACUOUS.get(name, [])
    assert all(report.result(vacuous).vacuity for vacuous in VACUOUS.get(name, []))
    no_bridge = ["D812"] if failed == _RULED_OUT else []  # the default faults cannot form one
    assert [warning.code for warning in report.warnings] == no_bridge


def test_the_quiescent_part_of_a_guarantee_can_be_selected() -> None:
    name = "all_or_compensated_at_rest"
    (job,) = load(ROOT / "specs/guide/order_saga.dsm", Overrides(("RETRY_COMPENSATIONS=false",)))
    assert check(job, Options(properties=(name,))).result(name).verdict is Verdict.VIOLATED


@pytest.mark.not_in_ci("1")
@pytest.mark.parametrize(("size", "kind"), [(1, "AP"), (2, "CP")])
def test_quorum_sizes_decide_between_consistency_and_availability(size, kind) -> None:
    (job,) = load(ROOT / "specs/guide/quorum_reads.dsm", Overrides((f"R={size}", f"W={size}")))
    assert cap(job, Options()).summary.startswith(kind)
