"""`log check` judges the steps that follow the last line, and the properties at rest."""

import json

import pytest

import dsmc
from dsmc.base.diagnostics.codes import CODES

MODES = ({"partial": True}, {}, {"complete": True})


@pytest.fixture
def check(spec, tmp_path):
    def run(text, lines, **options):
        """Each line is a node and an event, with the value of its field `n` if it has one."""
        log = tmp_path / "run.jsonl"
        records = (
            dict(zip(("node", "event", "n"), line.split(), strict=False))
            for line in lines.split(",")
        )
        log.write_text("\n".join(map(json.dumps, records)))
        return dsmc.check_logs(spec(text), log, **options)

    return run


@pytest.fixture
def exit_codes(check):
    def run(text, lines):
        """Return the exit codes with --partial, without an option, and with --complete."""
        reports = [check(text, lines, **mode) for mode in MODES]
        return [0 if report.passes else 1 if report.fails else 3 for report in reports]

    return run


BANK = """
message Charge
message Book
event charged
role Shop { on start { send Charge to Bank; send Charge to Bank } }
role Bank {
  var charges: 0..2 = 0
  var due: 0..2 = 0
  on Book { charges += 1 }
  %s
}
invariant once { Bank.charges <= 1 }
"""
THREAD = "on[1] Charge { emit charged; charges += 1 }"
MESSAGE = "on Charge { emit charged; send Book to self }"
TIMEOUT = """on Charge { emit charged; due += 1 }
  timeout book when due > 0 { due -= 1; charges += 1 }"""
HEARTBEAT = "\n  var odd: bool\n  timeout beat { odd := not odd }"
POLLING = "\n  var odd: bool\n  process { loop { odd := not odd } }"
TWICE = "Bank charged, Bank charged"


@pytest.mark.parametrize(
    ("code", "codes"),
    [
        (THREAD, [1, 1, 1]),
        (MESSAGE, [1, 1, 1]),
        (MESSAGE + POLLING, [1, 1, 1]),
        (THREAD.replace("charges +=", "sleep 3; charges +="), [0, 3, 1]),
        (TIMEOUT, [0, 3, 1]),
        (TIMEOUT + HEARTBEAT, [0, 3, 1]),
        (MESSAGE.replace("send", "either { skip } or { send") + " }", [0, 0, 0]),
    ],
    ids=["thread", "message", "polling", "sleep", "timeout", "heartbeat", "avoidable"],
)
def test_the_steps_after_the_last_line_are_judged(exit_codes, code, codes):
    assert exit_codes(BANK % code, TWICE) == codes


@pytest.mark.parametrize("background", [HEARTBEAT, POLLING], ids=["heartbeat", "polling"])
def test_endless_unlogged_work_does_not_keep_logs_from_passing(exit_codes, background):
    text = (BANK % (THREAD + background)).replace("<= 1", "<= 2")
    assert exit_codes(text, TWICE) == [0, 0, 0]


def test_a_range_error_after_the_last_line_is_unknown(check):
    report = check((BANK % THREAD).replace("charges: 0..2", "charges: 0..1"), TWICE)
    assert report.verdict == "unknown"
    assert "range error" in report.reason


def test_a_reaction_that_owes_a_line_is_unfinished_work(check, exit_codes):
    assert exit_codes(BANK % THREAD, "Bank charged") == [0, 3, 1]
    assert "Bank has yet to emit charged" in str(check(BANK % THREAD, "Bank charged"))
    assert exit_codes(BANK % THREAD + "faults { lose Charge }", "Bank charged") == [0, 0, 0]


def test_a_missing_line_comes_before_the_condition_at_rest_that_it_leaves_false(check):
    text = BANK.replace("invariant once { Bank.charges <= 1", "quiescent both { Bank.charges == 2")
    for options in ({}, {"complete": True}):
        report = check(text % THREAD, "Bank charged", **options)
        assert "Bank has yet to emit charged" in str(report)
        assert not report.violations

    lossy = text % THREAD + "faults { lose Charge at most 1 }"
    (violation,) = check(lossy, "Bank charged", complete=True).violations
    assert violation.name == "both"


def test_a_merged_copy_is_work_too(exit_codes):
    text = """
    message Book
    event charged
    role Bank {
      var charges: 0..9 = 0
      action charge { emit charged; send Book to self; send Book to self }
      on Book when charges < 9 { charges += 1 }
    }
    faults { duplicate Book }
    invariant once { Bank.charges <= 1 }
    """
    assert 0 not in exit_codes(text, "Bank charged")


VOTES = """
event voted
event decided
history k: commit<Shard>
role Shard[2] {
  var stage: 0..2 = 0
  action vote when stage == 0 { stage := 1; k.vote(true); emit voted }
  timeout decide when stage == 1 { stage := 2; k.decide(true); emit decided }
}
guarantee atomicity(k)
"""
ONE_DECIDES = "Shard.1 voted, Shard.2 voted, Shard.1 decided"


def test_a_reading_is_judged_at_rest(check, exit_codes):
    assert exit_codes(VOTES, ONE_DECIDES) == [0, 3, 1]
    assert exit_codes(VOTES, f"{ONE_DECIDES}, Shard.2 decided") == [0, 0, 0]
    assert "excuses no_blocking`" in str(check(VOTES, ONE_DECIDES, complete=True))
    assert check(f"{VOTES.rstrip()} excuses no_blocking", ONE_DECIDES, complete=True).passes


DOOR = """
event opened
event closed
role Door {
  var is_open: bool = false
  action open when not is_open { is_open := true; emit opened }
  %s close when is_open { is_open := false; emit closed }
}
quiescent shut { not Door.is_open }
"""


def test_a_quiescent_property_is_judged_at_the_end(exit_codes):
    assert exit_codes(DOOR % "timeout", "Door opened") == [0, 3, 1]
    assert exit_codes(DOOR % "timeout", "Door opened, Door closed") == [0, 0, 0]
    assert exit_codes(DOOR % "action", "Door opened") == [0, 3, 1]
    assert exit_codes(DOOR % "action", "Door opened, Door closed") == [0, 0, 0]


def test_a_retry_that_piles_up_messages_does_not_hide_a_violation_at_rest(exit_codes):
    text = DOOR % "timeout" + "message Ring\nrole Bell { timeout ring { send Ring to self } }"
    text = text.replace("role Bell {", "role Bell { on Ring when Bell.len > 1 { skip }\n")
    assert exit_codes(text, "Door opened") == [0, 3, 1]
    assert exit_codes(text, "Door opened, Door closed") == [0, 0, 0]


def test_a_deadlock_is_judged(exit_codes):
    text = "event began\nrole R { var ready: bool\n process { emit began; await ready } }"
    assert exit_codes(text, "R began") == [0, 3, 1]


def test_an_invariant_sees_the_messages_that_no_step_receives(check):
    text = """
    message Ping
    event pinged
    role A { action ping { send Ping to B; emit pinged } }
    role B { on Ping when false { skip } }
    invariant few { network.len <= 2 }
    """
    assert check(text, "A pinged, A pinged").passes
    assert check(text, "A pinged, A pinged, A pinged").fails


ORDERS = """
symbols Order[2]
message Charge(n: Order)
message Book(n: Order)
event placed(n: Order)
event charged(n: Order)
event up
history s: saga<1..1>
role Shop {
  var seen: set<Order> = {}
  action place(n in Order) when n not in seen {
    seen += n; s[(self, n)].begin; emit placed(n); send Charge(n) to Bank
  }
}
role Bank {
  var books: map<Order, 0..2>
  on Charge(n) { s[(Shop, n)].step(1); emit charged(n); send Book(n) to self }
  on Book(n) { books[n] += 1; s[(Shop, n)].end(true) }
  on restart { emit up }
}
"""
SAGA = "guarantee all_or_compensated(s)\n"
ONCE = "invariant once { forall n in Order: Bank.books[n] <= 1 }\n"
BOOKED = "quiescent booked { forall n in Order: n in Shop.seen implies Bank.books[n] == 1 }\n"
MANY = ",".join(f"Shop placed {n}, Bank charged {n}" for n in range(12))


def test_the_end_of_each_id_is_judged(check):
    assert check(ORDERS + SAGA + ONCE + BOOKED, MANY).passes
    text = ORDERS + ONCE + "faults { duplicate Charge at most 1 }"
    (violation,) = check(text, f"{MANY}, Bank charged 7", partial=True).violations
    assert (violation.name, violation.ids) == ("once", ("7",))


@pytest.mark.parametrize("stated", [SAGA, BOOKED], ids=["guarantee", "quiescent"])
def test_an_id_whose_message_is_lost_violates_a_property_at_rest(exit_codes, stated):
    text = ORDERS + stated + "faults { lose Charge }"
    assert exit_codes(text, f"Shop placed 99, {MANY}") == [0, 3, 1]


def test_a_crash_after_the_last_line_of_an_id_counts_at_rest(check):
    text = ORDERS.replace("var books", "volatile books") + BOOKED + "faults { restart Bank }"
    assert check(text, MANY, complete=True).passes
    lines = "Shop placed a, Bank charged a, Bank up"
    booked_at_once = text.replace("send Book(n) to self", "books[n] := 1")
    assert check(booked_at_once, lines, complete=True).fails


def test_ids_do_not_each_spend_the_same_budget_after_their_last_lines(check):
    text = ORDERS + ONCE.replace("<= 1", "== 0") + "faults { lose Book at most 1 }"
    assert not check(text, MANY).passes


def test_an_id_that_began_before_the_logs_leaves_its_properties_unknown(check):
    lines = f"Bank charged early, {MANY}"
    assert check(ORDERS, lines).passes
    assert "began before them" in check(ORDERS + ONCE, lines).reason
    assert check(ORDERS + ONCE, lines, partial=True).passes


def test_an_assertion_of_the_start_is_judged(exit_codes):
    text = "event began\nrole R { var n: 0..1 = 0\n start { emit began; assert n == 1 } }"
    assert exit_codes(text, "R began") == [1, 1, 1]


def test_a_doubt_that_blinds_a_guarantee_is_an_error(check):
    def add_event(text):
        return f"{text}\nevent began\nrole Logger {{ start {{ emit began }} }}"

    assert check(add_event(CODES["D885"].right), "Logger began").passes
    with pytest.raises(dsmc.SpecError, match="D885"):
        check(add_event(CODES["D885"].wrong), "Logger began")


def test_only_the_steps_of_the_spec_are_listed_as_never_exercised(check):
    text = """import "std/store.dsm"
    use kv: Store<bool, bool> { const UNKNOWN_OUTCOMES = 1 }
    event began
    event repeated
    role R {
      process { emit began; try { kv.put(true, true) } catch { skip } }
      action again { emit repeated }
    }"""
    (untaken,) = check(text, "R began").unexercised
    assert untaken.startswith("R again")
