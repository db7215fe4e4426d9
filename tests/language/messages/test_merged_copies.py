"""Scenarios, logs and corruption get the verdicts that they would have if no messages were merged."""

import json

import pytest

from dsmc import check_logs, load
from dsmc.checker.api import compile_job, program_of
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.lower import lower
from dsmc.frontend.lower.faults.merging import Conclusion, can_conclude, keep_copies_apart
from dsmc.traces.scenarios import merged

pytestmark = pytest.mark.verdicts

SHOP = """network {network}
message Pay
message Done
event sent
event total(n: 0..3)
role Shop {{
  on start {{ send Pay to Bank; send Pay to Bank; send Done to Bank; emit sent }}
  {shop}
}}
role Bank {{
  var cash: 0..3 = 0
  on Pay {{ cash := min(cash + 1, 3); {bank} }}
  on Done {{ emit total(cash) }}
}}
faults {{ {faults} }}
"""
#: Each copy of `Pay` is answered, so the replies pile up unless they are merged.
ANSWERED = {"shop": "on Done { skip }", "bank": "reply Done", "faults": "duplicate"}


def write_shop(network="unordered", faults="duplicate Pay", shop="", bank="skip"):
    return SHOP.format(network=network, faults=faults, shop=shop, bank=bank)


def write_log(folder, lines):
    log = folder / "run.jsonl"
    log.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    return log


SCRIPTS = {
    "one of two is lost": (
        write_shop(faults="duplicate Pay; lose Pay"),
        "lose Pay; Bank on Pay",
        True,
    ),
    "both are lost": (
        write_shop(faults="duplicate Pay; lose Pay"),
        "lose Pay; lose Pay; Bank on Pay",
        False,
    ),
    "one of two is omitted": (
        write_shop(faults="duplicate Pay; omit receive Bank at most 1"),
        "...; lose Pay; lose Pay; Bank on Pay",
        True,
    ),
    "a step for each": (write_shop(), "Bank step; Bank step; expect Bank.cash == 2", True),
    "a step for each after a gap": (
        write_shop(**ANSWERED),
        "...; expect Bank.cash == 0; Bank step; Bank step; expect Bank.cash == 2",
        True,
    ),
    "one vanishes from a queue": (write_shop("fifo"), "Bank on Pay; Bank on Done", False),
    "both leave a queue": (write_shop("fifo"), "Bank on Pay; Bank on Pay; Bank on Done", True),
    "one waits in a bag": (write_shop(), "Bank on Pay; Bank on Done", True),
    "no copy helps after a gap": (
        write_shop(**ANSWERED),
        "Bank on Pay; ...; Bank step; expect Bank.cash == 0",
        False,
    ),
}


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_scenario_sees_every_copy(checked, monkeypatch, name):
    monkeypatch.setattr(merged, "_GAP_STATES", 100)
    text, script, is_possible = SCRIPTS[name]
    lines = f"{{ Shop.start; {script} }}"
    report = checked(f"{text}scenario possible {lines}\nscenario never impossible {lines}\n")
    verdicts = [report.result(name).verdict.value for name in ("possible", "never")]
    assert verdicts == (["holds", "violated"] if is_possible else ["violated", "holds"])


def test_the_trace_of_a_scenario_shows_every_copy_again_with_the_cache(run_dsmc, spec):
    text = write_shop(faults="duplicate Pay; lose Pay")
    path = spec(f"{text}scenario paid impossible {{ Shop.start; lose Pay; Bank on Pay }}\n")
    first, second = (run_dsmc("check", path) for _ in range(2))
    assert first.exit_code == second.exit_code == 1
    assert "paid is possible, in 3 steps" in first.stdout
    assert "paid is possible, in 3 steps" in second.stdout


def test_a_scenario_is_unknown_if_only_merging_ends_its_gap(checked, monkeypatch):
    monkeypatch.setattr(merged, "_GAP_STATES", 100)
    text = write_shop("fifo", **ANSWERED | {"shop": "timeout idle { send Done to Bank }"})
    script = "Shop.start; ...; Bank on Done; expect Bank.cash == 1"
    result = checked(f"{text}scenario early {{ {script} }}\n").result("early")
    assert result.verdict.value == "unknown"
    assert "give `duplicate` a budget" in result.note


@pytest.mark.parametrize(
    ("network", "faults", "total", "verdict"),
    [
        pytest.param("fifo", "duplicate Pay", 1, "diverges", id="vanished"),
        pytest.param("fifo", "duplicate Pay", 2, "conforms", id="both"),
        pytest.param("fifo", "duplicate Pay", 3, "conforms", id="duplicated"),
        pytest.param("fifo", "duplicate Pay; lose Pay", 1, "conforms", id="lost"),
        pytest.param("unordered", "duplicate Pay", 1, "conforms", id="late"),
    ],
)
def test_a_log_sees_every_copy(spec, tmp_path, network, faults, total, verdict):
    lines = [{"node": "Shop", "event": "sent"}, {"node": "Bank", "event": "total", "n": total}]
    report = check_logs(
        spec(write_shop(network, faults)), write_log(tmp_path, lines), complete=True
    )
    assert report.verdict.value == verdict


def test_a_violation_is_not_reported_on_a_run_in_which_a_copy_vanishes(spec, tmp_path):
    lines = [{"node": "Shop", "event": "sent"}, {"node": "Bank", "event": "total", "n": 1}]
    text = write_shop("fifo") + "invariant unpaid { Bank.cash == 0 }"
    assert check_logs(spec(text), write_log(tmp_path, lines), complete=True).verdict == "diverges"


#: The first `Pay` can be duplicated, but its copy cannot stand for one of those behind `Close`.
TWO_BATCHES = """network fifo
message Pay
message Close(v: bool)
message Done
role Shop {{ start {{ {sends} }} }}
role Bank {{
  var is_closed: bool = false
  var is_done: bool = false
  var early: 0..2 = 0
  var late: 0..2 = 0
  on Pay {{ if is_closed {{ late := min(late + 1, 2) }} else {{ early := min(early + 1, 2) }} }}
  on Close {{ is_closed := true }}
  on Done {{ is_done := true }}
}}
faults {{ duplicate Pay; {fault} }}
"""
BATCHES = {
    "no further fault": ("Pay Close(true) Pay Pay Done", ""),
    "corruption": ("Pay Close(true) Pay Pay Done", "corrupt Close at most 1"),
    "loss": ("Pay Close(true) Pay Pay Close(true) Done", "lose Close at most 1"),
}


def write_batches(messages, fault):
    sends = "; ".join(f"send {message} to Bank" for message in messages.split())
    return TWO_BATCHES.format(sends=sends, fault=fault)


@pytest.mark.parametrize("name", BATCHES)
def test_a_duplicate_stands_only_for_a_message_next_to_it(checked, name):
    report = checked(
        write_batches(*BATCHES[name])
        + "reachable short { Bank.is_done and Bank.early == 2 and Bank.late == 1 }\n"
        + "reachable full { Bank.is_done and Bank.early == 2 and Bank.late == 2 }\n"
    )
    assert report.result("short").verdict.value == "violated"
    assert report.result("full").verdict.value == "holds"


def test_the_loss_of_a_later_message_does_not_join_two_batches(checked):
    arrivals = "; ".join(f"Bank on {kind}" for kind in ("Pay", "Pay", "Close", "Pay", "Done"))
    scenario = f"scenario short impossible {{ lose Close; {arrivals} }}\n"
    report = checked(write_batches(*BATCHES["loss"]) + scenario)
    assert report.result("short").verdict.value == "holds"


def test_an_earlier_duplicate_does_not_deliver_the_last_message_of_a_queue(checked):
    text = write_batches("Pay Close(true) Pay Pay", "")
    report = checked(f"{text}quiescent paid {{ Bank.early == 2 implies Bank.late == 2 }}\n")
    assert report.result("paid").verdict.value == "holds"


ORDERS_PAID = """symbols Order[2]
message Pay(order: Order)
event placed(order: Order)
event paid(order: Order)
role Shop {{
  var is_placed: map<Order, bool>
  action place(order in Order) when not is_placed[order] {{
    is_placed[order] := true
    for attempt in 1..{sends} {{ send Pay(order) to Bank }}
    emit placed(order)
  }}
}}
role Bank {{ on Pay(order) {{ emit paid(order) }} }}
faults {{ duplicate Pay; {fault} }}
"""


@pytest.mark.parametrize(
    ("sends", "fault", "passes"),
    [(1, "", True), (2, "", False), (2, "lose Pay", True), (2, "lose Pay at most 0", False)],
)
def test_complete_logs_do_not_pass_if_a_merged_copy_leaves_work(
    spec, tmp_path, sends, fault, passes
):
    lines = [
        {"node": "Shop", "event": "placed", "order": "a"},
        {"node": "Bank", "event": "paid", "order": "a"},
    ]
    report = check_logs(
        spec(ORDERS_PAID.format(sends=sends, fault=fault)),
        write_log(tmp_path, lines),
        complete=True,
    )
    assert report.passes == passes


@pytest.mark.parametrize(
    ("network", "allowed"),
    [("unordered", set(Conclusion)), ("fifo", {Conclusion.NO_RUN, Conclusion.ORDERLY_RUN})],
)
def test_what_follows_from_merged_messages(spec, network, allowed):
    (job,) = load(spec(write_shop(network)))
    program = program_of(job)
    assert {each for each in Conclusion if can_conclude(each, program, lower(program))} == allowed

    unmerged = keep_copies_apart(program)
    assert all(can_conclude(each, unmerged, lower(unmerged)) for each in Conclusion)


CORRUPTED = """network fifo
message Set(v: 0..1)
message Open
role Client {{ on start {{ send Open to Server; send Set(0) to Server }} }}
role Server {{
  var is_open: bool = false
  var got: seq<0..1> = []
  on Open {{ is_open := true }}
  on Set(v) {{ if got.len < 3 {{ got := got + [v] }} }}
}}
faults {{ duplicate Set; corrupt Set at most 1 when not Server.is_open }}
invariant never {{ Server.got != {order} }}
"""
ORDERS = {"ahead": "[1, 0]", "behind": "[0, 1]", "between": "[0, 1, 0]"}


@pytest.mark.parametrize("place", ORDERS)
def test_a_conditional_corruption_strikes_a_copy_anywhere_in_a_queue(checked, place):
    report = checked(CORRUPTED.format(order=ORDERS[place]))
    assert report.result("never").verdict.value == "violated"


def test_a_conditional_corruption_keeps_to_its_budget_and_condition(checked):
    text = CORRUPTED.format(order="[1, 0, 1]")
    assert checked(text).result("never").verdict.value == "holds"
    too_late = CORRUPTED.format(order="[0, 1]").replace("not Server.is_open", "Server.got == [1]")
    assert checked(too_late).result("never").verdict.value == "holds"


@pytest.mark.parametrize(
    ("text", "is_corrected"), [(CORRUPTED.format(order="[]"), True), (write_shop("fifo"), False)]
)
def test_saved_work_without_those_corruptions_is_discarded(spec, text, is_corrected):
    (job,) = load(spec(text))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert ("postponed-corruption" in names) == is_corrected
