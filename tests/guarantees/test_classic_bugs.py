"""No classic bug passes its named guarantee in silence, and each guarantee separates a bug from its fix.

Each design in `tests/data/classic_bugs/` is broken, as its plain property `real` confirms. Many are
corrected by `FIXED = true`. The designs and the tables below are model-labelled.
"""

import re

import pytest

from dsmc import Options, Overrides, load
from dsmc.checker.api import check, check_variant, program_of
from dsmc.checker.results import Vacuous
from dsmc.engine.outcome import Verdict
from dsmc.frontend.guarantees import find_subject, list_properties, state_guarantee
from dsmc.frontend.variants import derive
from dsmc.histories.declarations import DECLARATIONS
from tests.support.common import ROOT
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial

DESIGNS = {path.stem: path for path in sorted(ROOT.glob("tests/data/classic_bugs/*.dsm"))}
FIXABLE = [name for name, path in DESIGNS.items() if "const FIXED" in path.read_text()]
OPTIONS = Options(threads=1, minimise=False)

#: What the report says about each bug that violates no stated guarantee.
REMARKS = {
    "avail_heals": "faults { partition servers at most 1 }",
    "avail_other_update": "guarantee available(c, each)",
    "causal_side_channel": "D884",
    "commit_blocking_polls": "guarantee atomic_commit(k, ac5) never stuck",
    "commit_endless_polling": "guarantee no_blocking(k) never stuck",
    "commit_in_doubt": "guarantee atomic_commit(k, ac5, recovered)",
    "commit_lost_decision": "guarantee no_blocking(k)",
    "commit_silent_abort": "guarantee no_blocking(k)",
    "commit_unlogged_prepare": "guarantee no_blocking(k)",
    "conv_endless_repair": "guarantee convergent(c) never stuck",
    "conv_no_catch_up": "guarantee convergent(c, recovered)",
    "fifo_stale_copy": "guarantee no_duplication(b)",
    "mw_single_read": "vacuous",
    "once_dual_write": "guarantee exactly_once(b, recovered)",
    "once_early_ack": "guarantee exactly_once(b, recovered)",
    "reliable_deaf_role": "D883",
    "reliable_heartbeat": "guarantee reliable(b) never stuck",
    "reliable_stuck_retry": "guarantee reliable(b) never stuck",
    "ryw_client_restart": "guarantee read_your_writes(h, recovered)",
    "saga_double_refund": "guarantee exactly_once(s)",
    "saga_empty_refund": "guarantee exactly_once(s)",
    "saga_lost_step": "guarantee all_or_compensated(s, any_order)",
    "total_gap": "guarantee uniform_total_order(b)",
    "total_multicast_cycle": "guarantee uniform_total_order(b, global)",
    "total_slot_reused": "guarantee uniform_total_order(b)",
    "tx_acid_crashed_writer": "guarantee no_uncommitted_read(tx)",
    "tx_crashed_writer": "guarantee no_uncommitted_read(tx)",
    "tx_half_installed": "guarantee no_uncommitted_read(tx)",
    "tx_late_request": "guarantee serializable_effects(tx, [1: Store.balance])",
    "tx_unvalidated_replay": "guarantee serializable_effects(tx)",
}
#: The bugs that only a stated guarantee finds, because correct designs with the named one violate it too.
NEEDED_LINES = {
    "mr_time_travel": "guarantee monotonic_reads(h, real_time)",
    "ryw_read_then_write": "guarantee read_your_writes(h, real_time)",
    "ryw_skewed_clock": "guarantee read_your_writes(h, real_time)",
    "tx_double_insert": "no phantom(tx)",
    "tx_fractured_query": "no phantom(tx)",
}
#: The corrected designs that still get a remark.
REMARKS_ON_FIXES = {
    # It declares no partition.
    "avail_no_failover": {"D861"},
    # Both are atomic, but a shard waits forever if the other never votes.
    "commit_timeout": {"guarantee no_blocking(k)"},
    "commit_unlogged_prepare": {"guarantee no_blocking(k)"},
    # Its saga always fails after the second step.
    "saga_order": {"vacuous"},
}

AVAILABILITY = ["available", "available majority", "available sticky"]
#: The titles of the guarantees that a design violates, and that its fix satisfies.
SEPARATED = {
    "avail_lost_ack_delivery": ["available"],
    "avail_lost_ack_operation": AVAILABILITY,
    "avail_lost_ack_transaction": AVAILABILITY,
    "avail_lost_ack_update": ["available"],
    "causal_only_fifo": ["causal_order"],
    "commit_first_yes": ["atomicity", "atomic_commit", "atomic_commit ac1", "atomic_commit ac2"],
    "commit_needless_abort": ["atomic_commit ac3"],
    "commit_presumed_abort": ["atomic_commit ac4"],
    "commit_silent_abort": ["atomic_commit ac5", "no_blocking"],
    "conv_arrival_order": ["convergent", "strong_convergence"],
    "conv_unreplicated": ["convergent"],
    "fifo_no_numbers": ["fifo_order"],
    "lin_late_write": ["strict_linearizable"],
    "mr_two_replicas": ["monotonic_reads"],
    "once_heartbeat_as_data": ["exactly_once", "no_creation", "no_duplication"],
    "reliable_no_relay": ["reliable"],
    "ryw_other_replica": [
        "linearizable",
        "sequential",
        "causal_memory",
        "causal_convergent",
        "causal",
        "pram",
        "read_your_writes",
    ],
    "saga_double_refund": ["exactly_once"],
    "saga_no_compensation": ["all_or_compensated"],
    "total_own_first": ["total_order", "uniform_total_order"],
    "tx_dirty_write": ["read_uncommitted", "dirty_write"],
    "tx_half_installed": ["no_uncommitted_read"],
    "tx_intermediate_read": [
        "intermediate_read",
        "non_repeatable_read",
        "read_skew",
        "read_atomic",
        "causal",
        "read_committed_monotonic",
    ],
    "tx_long_fork": ["long_fork", "prefix_consistency"],
    "tx_lost_update": [
        "lost_update",
        "strong_snapshot_isolation",
        "snapshot_isolation",
        "generalized_snapshot_isolation",
        "parallel_snapshot_isolation",
    ],
    "tx_mutual_reads": ["circular_information_flow"],
    "tx_phantom": ["phantom", "g2"],
    "tx_rolled_back": ["aborted_read", "dirty_read", "read_committed"],
    "tx_unlogged": ["atomicity", "durability"],
    "tx_unvalidated_replay": ["serializable_effects", "no_lost_effect"],
    "tx_write_skew": [
        "write_skew",
        "g2_item",
        "strict_serializable",
        "serializable",
        "pl_3",
        "repeatable_read",
    ],
    "uniform_early_delivery": ["uniform"],
    "wfr_overtaken": ["writes_follow_reads", "monotonic_writes"],
}


def load_design(name, *, is_fixed=False):
    (job,) = load(DESIGNS[name], Overrides(("FIXED=true",) if is_fixed else ()))
    return job


def list_remarks(report):
    """Return all that a user who has not written `real` would learn beyond "holds"."""
    real = report.result("real")
    remarks = {warning.code for warning in report.warnings if warning.span != real.prop.span}
    for result in report.results:
        if result is real or result.reading:
            continue
        remarks |= {result.word, result.excuse_doubt}
        remarks |= {excuse.statement for excuse in result.excuses}
        if result.vacuity:
            remarks.add("vacuous")
    return remarks - {"holds", ""}


@pytest.mark.parametrize("name", DESIGNS)
def test_no_bug_is_silent(name, spec):
    job = load_design(name)
    if line := NEEDED_LINES.get(name):
        (job,) = load(spec(f"{DESIGNS[name].read_text()}\n{line}"))
    report = check(job, OPTIONS)
    if name != "avail_heals":  # its `real` fails only under a lasting partition
        assert report.result("real").verdict is Verdict.VIOLATED
    assert REMARKS.get(name, "violated") in list_remarks(report)


@pytest.mark.parametrize(
    ("name", "isolation"),
    [
        ("tx_late_request", "guarantee snapshot_isolation"),
        ("tx_unvalidated_replay", "no lost_update"),
    ],
)
def test_a_weaker_level_does_not_hide_an_uncommitted_lost_update(spec, name, isolation):
    text = DESIGNS[name].read_text()
    path = spec(text.replace("guarantee acid", f"{isolation}(tx)\nguarantee atomicity"))
    (broken,) = load(path)
    (fixed,) = load(path, Overrides(("FIXED=true",)))
    remark = REMARKS[name].replace("serializable_effects", "no_lost_effect")
    assert list_remarks(check(broken, OPTIONS)) == {remark}
    assert not list_remarks(check(fixed, OPTIONS))


@pytest.mark.parametrize("name", FIXABLE)
def test_a_fix_passes_without_a_remark(name):
    report = check(load_design(name, is_fixed=True), OPTIONS)
    assert report.result("real").verdict is Verdict.HOLDS
    assert list_remarks(report) == REMARKS_ON_FIXES.get(name, set())


@pytest.mark.not_in_ci(but=["avail_heals", "saga_lost_step", "total_gap", "tx_crashed_writer"])
@pytest.mark.parametrize(
    "name",
    [name for name, remark in REMARKS.items() if re.match("guarantee|no |faults|history", remark)],
)
def test_writing_the_named_line_gives_a_violation(name):
    trial = run_trial(Spec(name, DESIGNS[name].read_text()), [LAWS["excuses"]], 0)
    assert {outcome.agrees for outcome in trial.outcomes["excuses"]} == {True}


@pytest.mark.parametrize("is_fixed", [False, True])
@pytest.mark.parametrize("name", SEPARATED)
def test_a_guarantee_separates_a_bug_from_its_fix(name, is_fixed):
    job = load_design(name, is_fixed=is_fixed)
    program = program_of(job)
    promises = [state_guarantee(program, *program.histories, title) for title in SEPARATED[name]]
    names = [part for promise in promises for part in list_properties(program, promise)]
    report = check_variant(derive(job, properties=names, guarantees=promises), OPTIONS)
    for result in map(report.result, names):
        assert result.word == ("holds" if is_fixed else "violated"), result.name
        assert result.vacuous is Vacuous.NO, result.name


def test_every_guarantee_has_a_broken_and_a_correct_design():
    covered = set()
    for name, titles in SEPARATED.items():
        subject = find_subject(*program_of(load_design(name)).histories)
        covered |= {(subject, title) for title in titles}
    stated = [known for known in DECLARATIONS if not (known.is_for_recordings or known.stands_for)]
    assert {(known.subject, known.title) for known in stated} == covered
