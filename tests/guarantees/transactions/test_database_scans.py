"""Scans of a `Database`, against an oracle that only replays the returned values on a dictionary.

Each spec has few enough transactions that its guarantees forbid exactly the runs with no serial order.
"""

from itertools import permutations
from random import Random

import pytest

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.events import Emitted
from dsmc.backends.python.worlds import make_world
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.ir.evaluate import evaluate
from tests.support.common import words
from tests.support.laws.sentences.reading import confirm_sentences

INITIAL = {0: 1}
ABSENT = 0
HEADER = """import "std/database.dsm"
use db: Database<0..2, 1..3>
init { db.rows[0] := 1 }
event saw(key: 0..2, value: 0..3)
event wrote(key: 0..2, value: 0..3)
"""
PROCEDURES = """
  proc look(k: 0..2) {
    either { let rows = db.scan({k}); emit saw(k, if k in rows then rows[k] else 0) }
    or { let row = db.read(k); emit saw(k, if row == none then 0 else row?) }
  }
  proc put(k: 0..2, v: 1..3) { db.write(k, v); emit wrote(k, v) }
  proc drop(k: 0..2) { db.delete(k); emit wrote(k, 0) }
"""
WRITER = "either { put(0, 2) } or { drop(0) }; put(1, 2)"
#: Each reader lets the other's first row be written before it reads that row.
FORK = [
    "put(1, 2)",
    "put(2, 2)",
    "look(1); await 2 in db.rows; look(2)",
    "look(2); await 1 in db.rows; look(1)",
]
ATOMIC = "guarantee read_atomic(db)\nguarantee causal(db)\nno read_skew(db)"


def write_spec(scripts, guarantees):
    roles = [
        f"role C{number} {{ {PROCEDURES} process {{ db.begin(); {script}; db.commit() }} }}\n"
        for number, script in enumerate(scripts)
    ]
    return HEADER + "".join(roles) + guarantees


def explains(order):
    rows = dict(INITIAL)
    for transaction in order:
        for verb, key, value in transaction:
            if verb == "wrote":
                rows[key] = value
            elif rows.get(key, ABSENT) != value:
                return False
    return True


def run_randomly(machine, rng):
    """Return what each client was told in a complete run, and the last state."""
    (state,) = machine.starts
    speeds = {role.name: rng.choice([1, 4]) for role in machine.system.roles}
    told = {}
    while steps := [step for step in machine.steps_from(state) if step.target != state]:
        (step,) = rng.choices(steps, [speeds[step.action.origin.role] for step in steps])
        for event in Emitted.among(step.events):
            key, value = event.fields
            told.setdefault(event.ordinal, []).append((event.text, key.value, value.value))
        state = step.target
    return told.values(), machine.decode(state)


@pytest.mark.not_in_ci(but=["atomic"])
@pytest.mark.parametrize(
    ("scripts", "guarantees"),
    [
        ([WRITER, "pick k in 0..1; look(k); look(1 - k)"], ATOMIC),
        ([WRITER, "pick k in 0..1; look(k); look(k)"], "no non_repeatable_read(db)"),
        (["look(1); put(1, 2)", "look(1); put(1, 3)"], "no lost_update(db)"),
        (FORK, "no long_fork(db)"),
    ],
    ids=["atomic", "repeatable", "lost update", "long fork"],
)
def test_a_run_is_a_violation_if_no_order_explains_it(lowered, scripts, guarantees):
    system = lowered(write_spec(scripts, guarantees))
    names = [observer.promise.property for observer in system.observers]
    properties = [prop for prop in system.properties if prop.name in names]
    machine, rng = build_machine(system), Random(1)

    inexplicable = 0
    for _ in range(150):
        transactions, state = run_randomly(machine, rng)
        is_serial = any(map(explains, permutations(transactions)))
        inexplicable += not is_serial
        world = make_world(system, state)
        assert {evaluate(prop.expr, world) for prop in properties} == {is_serial}, transactions
    assert 5 < inexplicable < 145


def test_a_lost_insert_is_explained(checked):
    report = checked(write_spec(["db.scan({1}); put(1, 2)"] * 2, "no lost_update(db)"))
    (trace,) = [result.trace for result in report.results if result.trace]
    assert trace.diagnosis.name == "lost update"
    assert "search missed" in trace.diagnosis.sentence
    assert not any(outcome.differences for outcome in confirm_sentences(report.job, trace))


def test_a_skipped_insert_does_not_read_the_value(checked):
    script = "db.insert_if_absent(0, 1); db.read_for_update(0); put(0, 2)"
    guarantees = "no lost_update(db)\nno non_repeatable_read(db)"
    assert set(words(checked(write_spec([script] * 2, guarantees))).values()) == {"holds"}


@pytest.mark.not_in_ci("db.insert_if_absent(0, 1)", "db.write(0, 1)")
@pytest.mark.verdicts
@pytest.mark.parametrize(
    ("script", "level", "is_corrected"),
    [
        ("db.scan()", "causal", True),
        ("db.scan()", "pl_3", False),
        ("db.read(0)", "causal", False),
        ("db.write(0, 1)", "causal", False),
        ("db.insert(0, 1)", "read_atomic", False),
        ("db.insert_if_absent(0, 1)", "causal", True),
    ],
)
def test_only_a_corrected_observer_discards_saved_work(checked, script, level, is_corrected):
    report = checked(write_spec([script], f"guarantee {level}(db)"))
    names = [correction.name for correction in list_corrections(report.job, report.system)]
    assert ("missed-row" in names) == is_corrected
