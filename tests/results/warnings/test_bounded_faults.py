"""A fault that can strike only beyond the `explore while` bound can never occur (D816)."""

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.checker.review.hazards import sample

pytestmark = pytest.mark.verdicts

BANK = """const LIMIT: 1..2 = 1
message Charge(n: 0..1) fifo
role Shop {
  var failed: bool
  var sent: 0..2
  timeout go when sent < 2 { sent += 1; try { pay: send Charge(sent - 1) to Bank } catch { failed := true } }
  action refund when sent > 1 + LIMIT { failed := true }
}
role Bank {
  stable epoch: 0..1
  var got: 0..4
  on Charge(_) { got += 1 }
  on restart { epoch := 1 }
}
invariant fine { Bank.got <= 4 }
"""
IS_ACCOUNTED = "network.len + Bank.got == Shop.sent"
CLOCKS = "role A[2] { clock now: 0..3 }\ninvariant fine { A.1.now <= 3 }\n"
DRIFTING = CLOCKS.replace("0..3", "0..3 drift at most 1")
MIXED = CLOCKS + "role B { clock now: 0..3 drift at most 1 }\n"
IN_STEP = "A.1.now == A.2.now and A.1.now - B.now"
TIMERS = """role A[2] {
  var rang: bool
  timer alarm: 0..2 = 2
  deadline ring when alarm == 0 and not rang { rang := true }
}
invariant fine { A.1.alarm <= 2 }
"""

#: A spec, a fault, a bound that cuts it off, and one that does not.
BOUNDS = [
    (BANK, "restart Bank at most 1", "Bank.up", "Shop.up"),
    (BANK, "restart Bank at most 1", "Bank.epoch == 0", "Bank.epoch == 0 or Shop.sent == 2"),
    (BANK, "restart Bank", "(if Bank.up then some(true) else none)?", "[true, true][Bank.got]"),
    (BANK, "outage Bank at most 1", "Bank.epoch == 0", "Bank.up or Bank.got == 0"),
    (BANK, "crash Bank", "Bank.up", "Bank.up or Shop.sent == 2"),
    (BANK, "cascade Bank over 1", "Bank.up", "Bank.got < 2"),
    (BANK, "cascade Bank over 1", "network.len < 2", "network.len < 3"),
    (BANK, "byzantine Bank at most 1", "Bank.up", "Bank.got < 2"),
    (BANK, "byzantine Bank at most 1 from start", "Bank.up", "Bank.got < 2"),
    (BANK, "lose Charge", IS_ACCOUNTED, "network.len < 2"),
    (BANK, "omit send Shop", IS_ACCOUNTED, "network.len < 2"),
    (BANK, "omit receive Bank", IS_ACCOUNTED, "network.len < 2"),
    (BANK, "duplicate Charge at most 1", "network.len < 2", "network.len < 3"),
    (BANK, "fail pay", "not Shop.failed", "not Shop.failed or Shop.sent == 2"),
    (BANK, "lose reply of pay", "not Shop.failed", "not Shop.failed or Shop.sent == 2"),
    (BANK, "mutate refund at most 1", "not Shop.failed", "not Shop.failed or Shop.sent == 2"),
    (BANK, "corrupt Charge", "Charge(1) not in network", "network.len < 2"),
    (BANK, "reorder", "network.len < 2", "network.len < 3"),
    (BANK, "misconfigure LIMIT in {2} when sent == 2", "Shop.sent < 2", "Bank.got < 2"),
    (BANK, "pause Shop when sent == 2", "Shop.sent < 2", "Bank.got < 2"),
    (BANK, "slow Shop when sent == 2", "Shop.sent < 2", "Bank.got < 2"),
    (BANK, "outage Shop, Bank together", "Bank.up", "Bank.up or Bank.got == 0"),
    (CLOCKS, "drift at most 1", "A.1.now == A.2.now", "A.1.now <= A.2.now"),
    (DRIFTING, "drift at most 2", "A.1.now - A.2.now in -1..1", "A.1.now - A.2.now in -1..2"),
    (MIXED, "drift at most 1", "A.1.now == A.2.now", "A.1.now <= A.2.now"),
    (MIXED, "drift at most 2", f"{IN_STEP} in 0..1", f"{IN_STEP} in 0..2"),
    (TIMERS, "drift at most 1", "A.1.alarm == A.2.alarm", "A.1.alarm <= A.2.alarm"),
]


@pytest.fixture
def list_impossible(spec):
    """Return a function that checks a spec with some faults and a bound, and lists its D816s."""

    def list_impossible(text, faults, bound):
        (job,) = load(spec(f"{text}faults {{ {faults} }}\nexplore while {bound}"))
        warnings = check(job, Options(threads=1)).warnings
        assert "D849" not in [warning.code for warning in warnings]
        return [warning for warning in warnings if warning.code == "D816"]

    return list_impossible


@pytest.mark.parametrize(
    ("text", "fault", "tight", "wide"), BOUNDS, ids=[f"{row[1]}, {row[2]}" for row in BOUNDS]
)
def test_a_fault_must_strike_within_the_bound(list_impossible, text, fault, tight, wide):
    doubts = list_impossible(text, fault, tight)
    assert doubts
    assert all("beyond the `explore while` bound" in doubt.label for doubt in doubts)
    assert list_impossible(text, fault, wide) == []


@pytest.mark.parametrize(("last", "count"), [(300, 0), (299, 1)])
def test_a_search_applies_the_bound_too(list_impossible, monkeypatch, last, count):
    monkeypatch.setattr(sample, "SAMPLE_STEPS", 400)
    text = f"""role A {{ stable n: 0..300; action up when n < {last} {{ n += 1 }} }}
        role Noise[3] {{ var is_on: bool; action flip {{ is_on := not is_on }} }}
        invariant fine {{ A.n <= 300 }}
        """
    assert len(list_impossible(text, "restart A", "A.up or A.n == 300")) == count


def test_no_bound_cuts_off_a_drift_that_the_clocks_declare(list_impossible):
    assert list_impossible(DRIFTING, "drift at most 1", "A.1.now < 2") == []


def test_only_the_fault_that_is_cut_off_is_reported(list_impossible):
    (doubt,) = list_impossible(BANK, "restart Bank, Shop at most 1; lose", "Bank.epoch == 0")
    assert "`restart Bank`" in doubt.message


def test_a_partition_must_drop_a_message_within_the_bound(list_impossible):
    text = """message Ping synchronous
        role A { var sent: bool; action ping when not sent { sent := true; send Ping to B } }
        role B { var got: bool; on Ping { got := true } }
        invariant fine { B.got implies A.sent }
        """
    assert len(list_impossible(text, "partition", "A.sent == B.got")) == 1
    assert list_impossible(text, "partition", "A.sent or not B.got") == []
