"""`log check` judges the guarantees on the matching run, and names the properties that it does not check."""

import json
import random

import pytest

import dsmc
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import LimitReached
from dsmc.frontend.compile import unchosen
from dsmc.log import guarantees
from dsmc.log.choices import Choices
from dsmc.log.guarantees import GuaranteeJudge
from dsmc.log.replay import Replay
from dsmc.log.whole import lower_for_logs
from tests.support.common import ROOT, words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

CHARGES = """
message Charge
event charged
history s: saga<1..1>
role Shop { on start { s[self].begin; send Charge to Bank; send Charge to Bank } }
role Bank { on Charge from shop { s[shop].step(1); emit charged } }
guarantee all_or_compensated(s)
"""
ORDERS = """
%s
message Charge(order: Order)
event placed(order: Order)
event charged(order: Order)
history s: saga<1..1>
history b: broadcast<Order>
role Shop {
  var seen: set<Order> = {}
  action place(o in Order) when o not in seen {
    seen += o; s[(self, o)].begin; b.send(o); emit placed(o); send Charge(o) to Bank
  }
}
role Bank { on Charge(o) { s[(Shop, o)].step(1); b.deliver(o); emit charged(o) } }
faults { duplicate Charge at most 1 }
guarantee all_or_compensated(s)
guarantee no_duplication(b)
"""
SYMBOLS = ORDERS % "symbols Order[2]"
NUMBERS = ORDERS % "type Order = 1..2"
CHARGED = {"node": "Bank", "event": "charged"}


@pytest.fixture
def check_log(spec, tmp_path):
    def check(text, lines, verdict="conforms", **options):
        """Without options the logs are partial, since the sagas here never end."""
        log = tmp_path / "run.jsonl"
        log.write_text("".join(json.dumps(line) + "\n" for line in lines))
        report = dsmc.check_logs(spec(text), log, **(options or {"partial": True}))
        assert report.verdict == verdict, str(report)
        return report

    return check


def log_orders(count, twice=None):
    for order in range(1, count + 1):
        yield {"node": "Shop", "event": "placed", "order": order}
        for _ in range(2 if order == twice else 1):
            yield CHARGED | {"order": order}


def list_violations(report):
    return {one.name: int(one.place.rpartition(":")[2]) for one in report.violations}


def list_unchecked(report):
    return {prop.name: prop.reason for prop in report.unchecked}


def test_a_guarantee_is_judged_on_the_matching_run(check_log):
    assert list_violations(check_log(CHARGES, [CHARGED])) == {}

    report = check_log(CHARGES, [CHARGED, CHARGED])
    assert list_violations(report) == {"all_or_compensated": 2}
    assert "step 1 took effect twice" in str(report)


def test_a_violated_guarantee_fails_the_check(run_dsmc, spec, tmp_path):
    log = tmp_path / "run.jsonl"
    log.write_text(f"{json.dumps(CHARGED)}\n" * 2)
    result = run_dsmc("log", "check", spec(CHARGES), str(log), "--json", "--partial")
    (report,) = json.loads(result.stdout)
    assert result.exit_code == 1
    assert [violation["name"] for violation in report["violations"]] == ["all_or_compensated"]
    assert [prop["name"] for prop in report["unchecked"]] == ["all_or_compensated_at_rest"]


def test_a_run_that_keeps_copies_apart_is_judged_too(check_log):
    text = """
    network fifo
    message Pay
    message Done
    event charged
    history b: broadcast<1..1>
    role Shop { on start { b.send(1); send Pay to Bank; send Pay to Bank; send Done to Bank } }
    role Bank {
      on Pay { b.deliver(1) }
      on Done { emit charged }
    }
    faults { duplicate Pay }
    guarantee exactly_once(b)
    """
    report = check_log(text, [CHARGED])
    assert [violation.name for violation in report.violations] == ["exactly_once"]
    assert set(list_unchecked(report)) == {"exactly_once_at_rest"}


def test_each_property_of_whole_runs_is_named(check_log):
    text = (
        CHARGES + "invariant fine { true }\nquiescent rests { true }\nreachable some_day { true }"
    )
    report = check_log(text + "\nno deadlock", [CHARGED])
    assert set(list_unchecked(report)) == {
        "rests",
        "some_day",
        "no_deadlock",
        "all_or_compensated_at_rest",
    }
    assert "not checked: some_day, because" in str(report)


@pytest.mark.parametrize("text", [SYMBOLS, NUMBERS], ids=["symbols", "numbers"])
def test_guarantees_are_judged_for_each_id(check_log, text):
    correct = check_log(text, log_orders(30))
    assert correct.ids.conforming == 30
    assert list_violations(correct) == {}
    assert set(list_unchecked(correct)) == {"all_or_compensated_at_rest"}

    faulty = check_log(text, log_orders(30, twice=20))
    assert list_violations(faulty) == {"all_or_compensated": 41, "no_duplication": 41}
    assert [violation.ids for violation in faulty.violations] == [("20",), ("20",)]


def test_every_violating_id_is_named(check_log):
    lines = [*log_orders(30, twice=20), CHARGED | {"order": 3}]
    report = check_log(SYMBOLS.replace("at most 1", "at most 2"), lines)
    assert "for 2 ids: 3, 20" in str(report)


@pytest.mark.parametrize(
    ("text", "name"),
    [
        (SYMBOLS + "guarantee fifo_order(b)", "fifo_order"),
        (SYMBOLS + "invariant few { Shop.seen.len < 2 }", "few"),
        (SYMBOLS.replace("(self, o)", "self").replace("(Shop, o)", "Shop"), "all_or_compensated"),
        (
            SYMBOLS.replace(
                "s[(self, o)].begin", "s[(self, o)].begin; s[(self, o)].end(seen != {o})"
            ),
            "all_or_compensated",
        ),
    ],
    ids=["order of ids", "count of ids", "one saga for all", "event that counts ids"],
)
def test_a_property_of_several_ids_is_named(check_log, text, name):
    report = check_log(text, log_orders(10), "unknown")
    assert report.ids.conforming == 10
    assert list_unchecked(report)[name] == "the ids are checked one at a time"


def test_an_ill_formed_history_is_named(check_log):
    text = """
    event sent
    history b: broadcast<1..1>
    role Peer { action post { b.send(1); b.deliver(1); emit sent } }
    guarantee no_duplication(b)
    """
    report = check_log(text, [{"event": "sent"}] * 2, "unknown")
    assert "range error" in list_unchecked(report)["no_duplication"]


def test_a_limit_leaves_a_guarantee_unchecked(check_log, monkeypatch):
    def stop():
        raise LimitReached("time", 30)

    monkeypatch.setattr(guarantees, "poll", stop)
    report = check_log(CHARGES, [CHARGED, CHARGED], "unknown")
    assert list_unchecked(report)["all_or_compensated"] == "the limit of 30 seconds was reached"


SHARDS = """
event voted(yes: bool)
event decided
history k: commit<Shard>
role Shard[2] {
  var has_voted: bool = false
  action vote(yes in bool) when not has_voted { has_voted := true; k.vote(yes); emit voted(yes) }
  action decide when has_voted { k.decide(true); emit decided }
}
guarantee atomicity(k)
"""


def log_shards(*votes):
    for number, vote in enumerate(votes, 1):
        yield {"node": f"Shard.{number}", "event": "voted", "yes": vote, "time": number}
        yield {"node": f"Shard.{number}", "event": "decided", "time": number}


def test_a_violation_counts_only_if_every_matching_run_has_one(check_log):
    assert check_log(SHARDS, log_shards(True, True)).passes
    assert check_log(SHARDS, log_shards(True, False)).fails
    assert check_log(SHARDS, log_shards(True, True), skew=0).fails


def test_a_violation_that_another_run_may_avoid_is_unknown(check_log):
    text = """
    event charged
    role Bank {
      var count: 0..2 = 0
      var noise: 0..999 = 0
      action charge when count < 2 { count += 1; emit charged }
      action drift when noise < 999 { noise += 1 }
    }
    invariant once { Bank.count <= 1 }
    """
    assert check_log(text, [CHARGED] * 2).fails
    report = check_log(text, [CHARGED] * 2, "unknown", limits=dsmc.Limits(states=100))
    assert "one matching run violates once" in report.reason


def test_a_stricter_reading_is_judged_unless_it_is_excused(check_log):
    text = CHARGES.replace("s[shop].step(1)", "s[shop].compensate(1)").replace(
        "s[self].begin", "s[self].begin; s[self].step(1)"
    )
    report = check_log(text, [CHARGED] * 2)
    assert list_violations(report) == {"exactly_once": 2}
    assert "write `guarantee all_or_compensated(s) excuses exactly_once`" in str(report)
    assert check_log(f"{text.rstrip()} excuses exactly_once", [CHARGED] * 2).passes


def test_a_guarantee_that_judges_nothing_is_unknown(check_log):
    report = check_log(SHARDS, list(log_shards(True))[:1], "unknown")
    assert list_unchecked(report)["atomicity"] == "it is vacuous, since no node decides"


@pytest.mark.parametrize("text", [SYMBOLS, "network fifo\n" + SYMBOLS], ids=["alone", "together"])
def test_an_unfinished_id_is_unknown_unless_the_logs_are_partial(check_log, text):
    lines = list(log_orders(2))[:-1]
    assert "unfinished" in check_log(text, lines, "unknown", partial=False).reason
    assert check_log(text, lines, partial=True).passes


def test_a_property_of_a_few_ids_is_judged_on_all_together(check_log):
    assert check_log(SYMBOLS + "invariant few { Shop.seen.len < 2 }", log_orders(2)).fails
    assert check_log(SYMBOLS + "invariant few { Shop.seen.len < 2 }", log_orders(1)).passes


@pytest.mark.parametrize("form", ['"2026-03-04T05:06:07.0000000%dZ"', "1772600767.0000000%d"])
def test_nanoseconds_order_two_lines(spec, tmp_path, form):
    for charged_at, conforms in ((10, False), (95, True)):
        log = tmp_path / "run.jsonl"
        log.write_text(
            f'{{"node": "Shop", "event": "placed", "order": 1, "time": {form % 90}}}\n'
            f'{{"node": "Bank", "event": "charged", "order": 1, "time": {form % charged_at}}}\n'
        )
        assert dsmc.check_logs(spec(SYMBOLS), log, skew=0, complete=True).conforms == conforms


def test_a_symbol_names_a_saga(checked):
    text = SYMBOLS.replace("guarantee no_duplication(b)", "")
    assert words(checked(text))["all_or_compensated"] == "violated"
    without_duplicates = text.replace("faults { duplicate Charge at most 1 }", "")
    assert words(checked(without_duplicates))["all_or_compensated"] == "holds"


def walk(machine, generator, length):
    state, _ = generator.choice(machine.raw_starts)
    run = Replay([state], [], [])
    for _ in range(length):
        steps = machine.list_raw_steps(run.states[-1])
        if not steps:
            break
        run.steps.append(generator.choice(steps))
        run.states.append(run.steps[-1][-1])
    return run


@pytest.mark.parametrize(
    ("name", "violated"),
    [
        ("causal_chat", "causal_order"),
        ("atomic_commit", "atomic_commit"),
        ("trip_saga", "all_or_compensated"),
        ("quorum_reads", "linearizable"),
        ("write_skew", "serializable"),
    ],
)
def test_random_runs_violate_only_the_broken_design(name, violated):
    jobs = {job.name: job for job in dsmc.load(ROOT / f"models/guide/{name}.dsm")}
    for model, expected in (("bug", {violated}), ("fixed", set())):
        lowered = lower_for_logs(unchosen(jobs[model]), complete=False)
        machine = PythonMachine(lowered.system)
        judge = GuaranteeJudge(lowered.program, lowered.promises, machine, Choices())
        generator = random.Random(1)
        found = set()
        for _ in range(150):
            judgement = judge.judge(walk(machine, generator, 30))
            assert not judgement.unchecked
            found |= {prop.name for prop, _ in judgement.violations}
        assert found >= expected if expected else not found


def test_the_reference_interpreter_agrees_on_symbols_as_sagas():
    text = SYMBOLS.replace("guarantee no_duplication(b)", "")
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


COUNTED = """
message Charge
event charged
role Shop { on start { send Charge to Bank; send Charge to Bank } }
role Bank {
  var count: 0..2 = 0
  on Charge { count += 1; emit charged }
}
ltl once { %s }
"""


@pytest.mark.parametrize(
    "formula", ["always Bank.count <= 1", "(always Bank.up) and (always Bank.count <= 1)"]
)
def test_a_formula_that_is_an_invariant_is_judged(check_log, formula):
    assert check_log(COUNTED % formula, [CHARGED]).passes
    assert list_violations(check_log(COUNTED % formula, [CHARGED, CHARGED])) == {"once": 2}


@pytest.mark.parametrize(
    ("formula", "verdict"),
    [
        ("not (eventually Bank.count == 2)", "unknown"),
        ("always (Bank.count == 1 implies (always Bank.count == 1))", "unknown"),
        ("(eventually Bank.count == 1) and (always Bank.count <= 1)", "unknown"),
        ("always (Bank.count == 1 implies (eventually Bank.count == 2))", "conforms"),
        ("not (always Bank.count == 0)", "conforms"),
    ],
)
def test_only_liveness_may_stay_unjudged_in_a_log_that_passes(check_log, formula, verdict):
    assert list(list_unchecked(check_log(COUNTED % formula, [CHARGED, CHARGED], verdict))) == [
        "once"
    ]


def test_an_invariant_is_reported_until_the_run_meets_its_antecedent(check_log):
    text = COUNTED % "always (Bank.count == 2 implies Bank.count > 1)"
    assert list_unchecked(check_log(text, [CHARGED])) == {
        "once": "it is vacuous, since `Bank.count == 2` was never true"
    }
    assert not check_log(text, [CHARGED, CHARGED]).unchecked


SHIPMENTS = """
symbols Order[2]
event placed(order: Order)
event shipped(order: Order)
event alive
role Shop {
  var stage: map<Order, 0..2> = [o: 0 for o in Order]
  var busy: bool = false
  action first(o in Order) when not busy { emit placed(o); stage[o] := %s; busy := true }
  action second(o in Order) when not busy { emit placed(o); stage[o] := %s; busy := true }
  timeout ship(o in Order) when stage[o] == 1 { emit shipped(o); stage[o] := 0; busy := false }
  action beat { emit alive }
}
"""


@pytest.mark.parametrize("stages", [("1", "2"), ("2", "1")])
@pytest.mark.parametrize("options", [{"complete": False}, {"complete": True}])
def test_the_run_that_finishes_an_id_must_satisfy_the_properties(check_log, stages, options):
    text = SHIPMENTS % stages
    lines = [{"node": "Shop", "event": "placed", "order": "a"}, {"node": "Shop", "event": "alive"}]
    assert check_log(text, lines, **options).passes
    check_log(
        f"{text}invariant kept {{ forall o in Order: Shop.stage[o] != 2 }}",
        lines,
        "unknown",
        **options,
    )
