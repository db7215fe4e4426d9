"""The monitors of atomicity and durability miss no violation, and decide endless specs."""

from random import Random

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.checker.api import check
from dsmc.histories.observing.observers import VIOLATED
from dsmc.histories.observing.outcome_monitors import (
    LatestMonitor,
    PromptMonitor,
    SingleStoreMonitor,
)
from dsmc.reduce.plan import AFTER
from tests.support.common import words
from tests.support.definitions import outcomes
from tests.support.definitions.recovery_histories import (
    METHODS,
    X,
    draw_event,
    follow,
    interrupt,
    recover,
)

REMOTE = ("b", 0)


def draw_until_alarm(rng, monitor, crash):
    """Return random events, leaving out each that would ring the alarm."""
    events, state = (), monitor.initial
    for _ in range(24):
        event = draw_event(rng, events, crash)
        after = follow(monitor, [event], state)
        if after is not VIOLATED:
            events, state = (*events, event), after
    return events


@pytest.mark.not_in_ci(but=["LatestMonitor-0-interrupt", "PromptMonitor-2-crash"])
@pytest.mark.parametrize("crash", ["crash", "interrupt"])
@pytest.mark.parametrize("least_keys", [0, 2])
@pytest.mark.parametrize("make", [PromptMonitor, LatestMonitor])
def test_a_run_without_an_alarm_has_outcomes(make, least_keys, crash):
    monitor = make(0, METHODS, is_delegated=crash == "interrupt", least_keys=least_keys)
    rng = Random(1)
    for _ in range(400):
        events = draw_until_alarm(rng, monitor, crash)
        assert outcomes.list_worlds(events, 0), events


def test_a_single_store_without_an_alarm_is_atomic():
    monitor, rng = SingleStoreMonitor(0, is_delegated=False), Random(1)
    for _ in range(400):
        events = draw_until_alarm(rng, monitor, "crash")
        assert outcomes.holds("atomicity", events, 0, has_shards=False), events


def test_a_vanished_transaction_rings_the_alarm():
    for make in (PromptMonitor, LatestMonitor):
        monitor = make(0, METHODS, is_delegated=False)
        assert follow(monitor, interrupt(1) + recover(1)) is not VIOLATED
        assert follow(monitor, interrupt(1) + recover(1) + recover(0)) is VIOLATED


def test_a_single_store_rings_where_recoveries_must_be_compared():
    monitor = SingleStoreMonitor(0, is_delegated=False)
    shown = [(REMOTE, "begin"), (REMOTE, "write", X, 1), *recover(1)]
    assert follow(monitor, shown + recover(0)) is not VIOLATED
    assert follow(monitor, [*shown, (REMOTE, "abort")]) is VIOLATED
    assert follow(monitor, interrupt(1) + recover(0, "b") + recover(1, "b")) is VIOLATED


ENDLESS = """history tx: transactions<1..2, 0..2> = 0
var rows: map<1..2, 0..2>
var box: option<0..2>
role Client[{clients}] {{ {client} }}
role Store {{
  {store}
  on restart {{ {recovery}; tx.recover(rows) }}
}}
faults {{ restart Store; restart Client }}
guarantee atomicity(tx)
guarantee durability(tx)
"""
WRITES = "tx.begin; for k in 1..2 { tx.write(k, v) }"
UPDATE = f"action update(v in 0..2) {{ {WRITES}; rows := [k: v for k in 1..2]; tx.commit }}"
SHAPES = {
    "two values": {"client": UPDATE.replace("0..2", "0..1")},
    "three values": {"client": UPDATE},
    "two clients": {"client": UPDATE, "clients": 2},
    "the store's own": {"store": UPDATE},
    "reads": {"client": UPDATE.replace("tx.begin", "tx.begin; tx.read(1, rows[1])")},
    "timeouts": {"client": UPDATE.replace("tx.commit", "either { tx.commit } or { tx.unknown }")},
    "ready": {"client": UPDATE.replace("0..2", "0..1").replace("rows :=", "tx.ready; rows :=")},
    "one key": {
        "client": "action put(k in 1..2, v in 0..2) { tx.begin; tx.write(k, v); rows[k] := v; tx.commit }"
    },
    "late requests": {
        "client": f"""process {{ loop {{
          pick v in 0..1; {WRITES}; await box == none; box := some(v); await box == none; tx.commit
        }} }}""",
        "store": "action apply when box != none { atomic { rows := [k: box? for k in 1..2]; box := none } }",
    },
}


def judge(spec, after=0, **parts):
    text = ENDLESS.format(**{"clients": 1, "client": "", "store": "", "recovery": "skip"} | parts)
    options = Options(
        limits=Limits(10_000), hunt=False, minimise=False, reductions=Reductions(after=after)
    )
    found = words(check(load(spec(text))[0], options))
    return found["atomicity"], found["durability"]


@pytest.mark.not_in_ci(but=["the store's own", "three values"])
@pytest.mark.parametrize("shape", SHAPES)
def test_endless_crashes_of_clients_are_decided(spec, shape):
    after = AFTER if shape == "two values" else 0  # the default must reach the monitors too
    assert judge(spec, after, **SHAPES[shape]) == ("holds", "holds")


def test_monitors_keep_the_rule_of_one_outcome(spec):
    client = SHAPES["two values"]["client"].replace("tx.commit", "box := some(0); tx.commit")
    forgets = "if box == none { either { rows := [k: 0 for k in 1..2] } or { skip } }"
    verdicts = judge(spec, client=client, recovery=forgets)
    assert verdicts == ("holds", "violated")
