"""The symbolic engine finds the states, verdicts and lengths of the reference engine."""

from collections import Counter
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
from tests.support.symbolic.compare import compare_engines, compare_handles, has_integer_choice
from tests.support.symbolic.trial import MAX_SKIPPED, run_trial

#: The shipped files with an integer choice. `make test-many` checks that no other has one.
WITH_CHOICES = """alternating_bit approval_threshold bulkhead causal_stamps chang_roberts
circuit_breaker coffee_can collaborative_document commit_wait_ms ewd840 fifo_broadcast
fifo_broadcast_guarantees forged_sender guide/redo_log
hlc_database load_shedder log_partition order_service ot_editor
philosophers refund_rounding remote_payment retry_behind_queue
saga_publish_before_save task_reassignment transaction_manager voting wal"""
SHIPPED = [name for name in list_files() if name.startswith("models")]
CHOOSING = [name for name in SHIPPED if name[len("models/") :] in WITH_CHOICES.split()]

HEAD = "spec tiny\ntype Amount = -4..4\nvar x: Amount = 0\nvar y: Amount = 0\nvar n: 0..2 = 0\n"
#: Each needs one part of the engine to be exact. Planted faults name most of them.
CASES = {
    "multiples": """
        action double(v in Amount) when n == 0 and 2 * v in Amount { n := 1; x := 2 * v }
        action any(v in Amount) when n == 1 { x := v }
        action stay(v in Amount) when n == 0 and x <= 3 * v and 3 * v <= x + 1 { n := 2; y := x }
        action start(v in Amount) when n == 0 { x := v }""",
    "quotients": """
        action split(v in Amount) when n == 0 { n := 1; x := v div 2; y := v mod (-2) }
        action third(v in Amount) when n == 0 { n := 2; x := (4 * v) mod 3; y := v }""",
    "disequalities": """
        action put(v in 0..2) when n == 0 { n := 1; x := v }
        action other(v in 0..1) when n == 1 and v != x and v != 1 - x { n := 2 }""",
    "growing regions": """
        action some_values(v in -2..2) when n == 0 and v != 0 { n := 1; x := v }
        action all_values(v in -2..2) when n == 1 { x := v }
        action more_values(v in -2..3) when n == 1 and x == 0 { x := v }""",
    "overlapping regions": """
        action below(v in Amount, w in Amount) when n == 0 and v < w { n := 1; x := v; y := w }
        action above(v in Amount, w in Amount) when n == 0 and v > w { n := 1; x := v; y := w }
        action any(v in Amount, w in Amount) when n == 1 { x := v; y := w }""",
    "regions apart": """
        action put(v in Amount) when n == 0 and (v < -1 or v > 1) { n := 1; x := v }""",
    "partial rest": """
        action put(v in Amount) when n == 0 { n := 1; x := v }
        action lower(v in Amount) when n == 1 and v < x { x := v }
        quiescent not_least { x != -4 }
        quiescent least { x == -4 }""",
    "steps that change nothing": """
        action put(v in Amount) when n == 0 { n := 1; x := v }
        action copy when n == 1 { y := x }
        quiescent differ { x != y }""",
    "hidden choices at rest": """
        action put(v in Amount) when n == 0 { n := 1; x := v }
        action halve(v in Amount) when n == 1 and 2 * v == x { n := 2 }
        quiescent halved { n == 2 }
        quiescent odd { n == 2 or x mod 2 == 1 }
        quiescent not_two { n == 2 or x != 2 }""",
    "own choices at rest": """
        action put(v in Amount) when n == 0 { n := 1; x := v }
        action above(v in -4..2) when n == 1 and 2 * v > x and 3 * v != x + 4 and 3 * v <= x + 6 { n := 2 }
        quiescent zero_moves { n == 2 or x != 0 }
        quiescent one_moves { n == 2 or x != 1 }
        quiescent two_stays { n == 2 or x != 2 }
        quiescent only_high { n == 2 or x >= 2 }""",
    "products at rest": """
        action put(v in Amount) when n == 0 { n := 1; x := v }
        action root(v in Amount) when n == 1 and v * v == x { n := 2 }
        quiescent squares_move { n == 2 or not (x in {0, 1, 4}) }
        quiescent two_stays { n == 2 or x != 2 }""",
    "hidden factors": """
        action put(v in 2..4, w in -2..2) when n == 0 and v * w in Amount { n := 1; x := v * w }
        action square(v in Amount) when n == 1 and v * v + x in Amount { n := 2; y := v * v + x }
        invariant not_one { x != 1 }
        reachable three { x == 3 and y == 4 }""",
    "stored factors": """
        action put(v in Amount, w in Amount) when n == 0 and v * w == 2 * v + 2 { n := 1; x := v + 1; y := w }
        action cube when n == 1 and x * y * (x - y) in Amount { n := 2; x := x * y * (x - y) }""",
    "high degrees": """
        action put(v in -2..2) when n == 0 { n := 1; x := v; y := v * v * v * v * v mod 5 }""",
    "unknown divisors": """
        action split(v in Amount, w in Amount) when n == 0 and w != 0 { n := 1; x := v div w; y := v mod w }
        action share(w in Amount) when n == 1 and w != 0 and y == 3 { n := 2; x := (-3) div w }""",
    "faults at rest": """
        role R { stable z: Amount = 0; action put(v in 1..4) when z == 0 { z := v } }
        faults { crash R at most 1 }
        quiescent crashed { not R.1.up }""",
    "stale reads": """
        history h: register<Amount> = 0
        role C { process {
          atomic { pick v in 1..2; begin h.write(v); x := v; end h.write }
          atomic { pick v in 1..2; begin h.write(v); end h.write }
          atomic { begin h.read; end h.read -> x }
        } }
        guarantee linearizable(h)""",
    "initial values": """
        history h: register<Amount> = -4
        role C { process { atomic { pick v in Amount; begin h.read; x := v; end h.read -> v } } }
        guarantee linearizable(h)""",
    "counters": """
        history h: counter
        role C { process {
          atomic { pick v in 1..2; begin h.add(v); x := v; end h.add }
          atomic { begin h.add(1); end h.add }
          atomic { pick v in 0..4; begin h.read; y := v; end h.read -> v }
        } }
        guarantee linearizable(h)""",
    "a false variable ends the search": """
        var goes_on: bool = false
        action put(v in Amount) when n < 2 { n += 1; x := v }
        model bounded { explore while n == 0 or goes_on }""",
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


def assert_no_difference(trials):
    assert [(seed, trial.message) for seed, trial in trials.items() if trial.kind] == []
    skipped = Counter(trial.skipped for trial in trials.values() if trial.skipped)
    assert skipped.total() <= MAX_SKIPPED * len(trials), skipped


@pytest.mark.parametrize(
    "seeds",
    [
        range(10),
        pytest.param(range(10, 2_000 if is_many_profile() else 100), marks=pytest.mark.slow),
    ],
    ids=["few", "more"],
)
def test_generated_specs(seeds):
    assert_no_difference({seed: run_trial(seed) for seed in seeds})


@pytest.mark.slow
def test_every_history():
    seeds = enumerate(list(HISTORIES) * (20 if is_many_profile() else 2))
    texts = {seed: write_valued_history(Random(seed), history=history) for seed, history in seeds}
    assert_no_difference({seed: run_trial(seed, text) for seed, text in texts.items()})


#: Its history has a set of integers, which this test treats as wide.
DECLINED_IN_C = {"models/transaction_manager"}


@pytest.mark.slow
@pytest.mark.parametrize("name", SHIPPED if is_many_profile() else CHOOSING)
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
