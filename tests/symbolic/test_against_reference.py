"""The symbolic engine finds the states, verdicts and lengths of the reference engine."""

from contextlib import nullcontext, suppress
from random import Random

import pytest

from dsmc.checker.api import compile_job
from tests.support.common import is_many_profile
from tests.support.fuzz.compare import Comparison, Way
from tests.support.generator import load_text
from tests.support.generator.shapes.amounts import HISTORIES, write_valued_history
from tests.support.laws.corpus import list_files, list_small_specs
from tests.support.laws.subject import MAX_STATES, open_subject
from tests.support.skips import NotCompared
from tests.support.symbolic import __main__ as command
from tests.support.symbolic.cases import CASES, HEAD, assert_no_difference
from tests.support.symbolic.compare import compare_engines, compare_handles, has_integer_choice
from tests.support.symbolic.trial import run_trial

#: The shipped files with an integer choice. `make test-all` checks that no other has one.
WITH_CHOICES = """alternating_bit approval_threshold bulkhead causal_stamps chang_roberts
circuit_breaker coffee_can collaborative_document commit_cleanup commit_wait_ms ewd840
expired_leader fifo_broadcast fifo_broadcast_guarantees forged_sender guide/redo_log guide/sharded_transfer
hlc_database load_shedder log_partition order_service ot_editor
philosophers refund_rounding remote_payment retry_behind_queue
saga_publish_before_save stale_controller task_reassignment transaction_manager voting wal"""
SHIPPED = [name for name in list_files() if name.startswith("models")]
CHOOSING = [name for name in SHIPPED if name[len("models/") :] in WITH_CHOICES.split()]
#: These have many models or states, and their kinds of choice also occur in the others.
COSTLY = {
    f"models/{name}"
    for name in (
        "collaborative_document",
        "commit_cleanup",
        "expired_leader",
        "fifo_broadcast",
        "fifo_broadcast_guarantees",
        "guide/sharded_transfer",
        "log_partition",
        "order_service",
        "ot_editor",
        "saga_publish_before_save",
        "stale_controller",
        "task_reassignment",
        "transaction_manager",
        "voting",
        "wal",
    )
}


@pytest.mark.parametrize("name", CASES, ids=lambda name: name.replace(" ", "_"))
def test_case(name, monkeypatch):
    """The engine's own audit is left out, since it would find most faults before the comparison."""
    monkeypatch.setattr("dsmc.search.symbolic.space.audit_search", lambda *_: "")
    space = compare_engines(compile_job(load_text(HEAD + CASES[name] + "\n")), narrow=1)
    assert has_integer_choice(space.machine.system)


@pytest.mark.parametrize(("limit", "is_violated"), [("x + y <= 8", False), ("x != 4", True)])
def test_widening_proves_only_what_holds(limit, is_violated, monkeypatch):
    monkeypatch.setattr("dsmc.search.symbolic.space.audit_search", lambda *_: "")
    text = f"""action add(v in 0..1) when x + v in Amount {{ x += v; y += v }}
        invariant low {{ x == y and {limit} }}\n"""
    space = compare_engines(compile_job(load_text(HEAD + text)), narrow=1, widens=True)
    assert space.is_widened
    assert bool(space.list_hits()) == is_violated


@pytest.mark.not_in_ci("more")
@pytest.mark.parametrize(
    "seeds",
    [
        range(10),
        range(10, 2_000 if is_many_profile() else 50),
    ],
    ids=["few", "more"],
)
def test_generated_specs(seeds):
    assert_no_difference({seed: run_trial(seed) for seed in seeds})


def test_every_history():
    seeds = enumerate(list(HISTORIES) * (20 if is_many_profile() else 2))
    texts = {seed: write_valued_history(Random(seed), history=history) for seed, history in seeds}
    assert_no_difference({seed: run_trial(seed, text) for seed, text in texts.items()})


#: Its history has a set of integers, which this test treats as wide.
DECLINED_IN_C = {"models/transaction_manager"}


@pytest.mark.not_in_ci(but={*CHOOSING} - COSTLY)
@pytest.mark.parametrize("name", SHIPPED)
def test_shipped_models(name):
    compared = 0
    for spec in list_small_specs(name):
        with open_subject(spec) as subject:
            system = compile_job(subject.job)
        if has_integer_choice(system):
            compare_engines(system, max_states=MAX_STATES)
            with suppress(NotCompared) if name in DECLINED_IN_C else nullcontext():
                compare_handles(system, max_states=MAX_STATES)
            compared += 1
    assert bool(compared) == (name in CHOOSING)


def test_the_fuzzer_finds_a_lost_state(monkeypatch):
    comparison = Comparison(HEAD + CASES["growing regions"] + "\ninvariant low { x < 4 }")
    comparison.compare(Way("symbolic"))
    monkeypatch.setattr("tests.support.symbolic.compare.list_points", lambda *_: {(0, 0)})
    with pytest.raises(Exception, match="lost state"):
        comparison.compare(Way("symbolic"))


def test_a_failure_is_saved_with_its_command(tmp_path, monkeypatch, capsys):
    arguments = ["--seed", "0", "--specs", "1", "--processes", "1", "--shrink", "0"]
    with monkeypatch.context() as patch:
        patch.setattr("tests.support.symbolic.compare.list_points", lambda *_: ())
        assert command.main([*arguments, "--out", str(tmp_path)]) == 1
    again = (tmp_path / "0.dsm").read_text().splitlines()[1].removeprefix("# ")
    assert again in capsys.readouterr().out
    assert command.main(again.removeprefix(command.COMMAND).split()) == 0
