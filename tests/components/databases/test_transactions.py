"""What the transactions of a component do to the code that calls it, and tables that share them."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job
from dsmc.frontend.static_warnings import estimate_warnings
from tests.support.results import list_failed
from tests.support.specs.transactions import BOOK

TABLES = """import "std/database.dsm"
use left: Database<0..0, 0..1>
use right: Database<bool, bool> with left
init { left.rows[0] := 0; right.rows[true] := false }
"""


@pytest.mark.parametrize(
    ("code", "rolls_back"),
    [
        ("db.start(); throw", True),
        ("db.start(); atomic { x := 1; throw }", True),
        ("try { db.start(); throw } catch { skip }", True),
        ("try { db.start(); try { throw } catch { skip } } catch { skip }", False),
        ("db.start(); try { db.stage(true); throw } catch { skip }", False),
        ("db.start(); try { throw other } catch named { skip }", True),
        ("db.start(); try { loop { risk: db.stage(true) } } catch { skip }", True),
        ("db.start(); try { loop { risk: x := 1 } } catch { skip }", False),
        ("db.start(); try { loop { risk: helper() } } catch { skip }", False),
        ("db.start(); try { loop { risk: if x == 0 { db.stage(true) } } } catch { skip }", False),
        ("db.start(); try { loop { risk: inner: db.stage(true) } } catch { skip }", True),
    ],
)
def test_which_exceptions_roll_back(checked, code, rolls_back):
    text = f"""enum Error {{ named, other }}
    role R {{ proc helper() {{ db.stage(true) }}; process {{ {code} }} }}
    reachable open {{ R.1.finished and db.owner != none }}
    reachable closed {{ R.1.finished and db.owner == none }}"""
    report = checked(BOOK + text, "fail risk at most 1" if "risk" in code else None)
    assert {"open", "closed"} & {*list_failed(report)} == {"open" if rolls_back else "closed"}


def test_an_update_commits_with_the_values_of_its_statement(checked):
    text = """role R[2] {
      ghost mine: set<0..2> = {}
      process {
        db.start(); db.stage(true)
        x := 1; g += x; x := 2
        for i in 0..1 { mine += i }
        either { db.finish() } or { throw }
      }
    }
    invariant with_the_commit { (g > 0) == (db.saved != none) }
    invariant counted { g == count(r for r in R if r.mine == {0, 1}) }
    reachable both { g == 2 }
    reachable neither { g == 0 and forall r in R: r.finished }"""
    assert not list_failed(checked(BOOK + text, "crash R at most 1"))


@pytest.mark.parametrize(
    ("code", "warns"),
    [
        ("atomic { g += 1 }; db.finish()", False),
        ("g += 1; g -= 1; db.finish()", True),
        ("g := 1; db.finish(); g := 0", True),
        ("g += 1; assert g == 1; db.finish()", True),
    ],
)
def test_updates_that_the_commit_would_hide_take_effect_at_once(checked, code, warns):
    text = f"""role R {{ process {{ db.start(); {code} }} }}
    reachable seen {{ g == 1 and db.owner != none }}"""
    report = checked(BOOK + text)
    assert not list_failed(report)
    assert ("D851" in [one.code for one in report.warnings]) == warns


@pytest.mark.parametrize(
    ("code", "warns"),
    [
        ("trip.step(1); db.finish(); trip.end", False),
        ("db.finish(); if x == 0 { trip.step(1) }", True),
        ("db.finish(); await x == 0; trip.step(1)", False),
    ],
)
def test_a_saga_event_just_after_the_commit_is_reported(spec, code, warns):
    text = f"history trip: saga<1..1>\nrole R {{ process {{ trip.begin; db.start(); {code} }} }}"
    text += "\nguarantee all_or_compensated(trip)"
    assert ("D851" in [one.code for one in estimate_warnings(*load(spec(BOOK + text)))]) == warns


def test_a_later_transaction_may_take_an_update_back(checked):
    text = """role R { process { db.start(); g += 1; db.finish(); db.start(); g -= 1; throw } }
    quiescent kept { g == 1 }"""
    report = checked(BOOK + text)
    assert not list_failed(report)
    assert not [one for one in report.warnings if "at once" in one.label]


def test_a_late_commit_brings_its_events(checked):
    text = """import "std/database.dsm"
    use db: Database<0..0, bool> { const DISCONNECTS = 1 }
    ghost saved: 0..2 = 0
    role R { process { db.begin(); db.write(0, true); saved += 1; db.commit() } }
    invariant together { saved == db.rows.len }
    ltl late { always (R.1.finished and saved == 0 implies always saved == 0) }"""
    assert list_failed(checked(text)) == ["late"]


@pytest.mark.not_in_ci("serializable")
@pytest.mark.parametrize(
    ("level", "failed"), [("serializable", []), ("snapshot_isolation", ["no_skew"])]
)
def test_tables_share_snapshots_and_conflicts(checked, level, failed):
    text = f"""role A {{ process {{
      left.begin({level})
      if right.read(true) == some(false) {{ left.write(0, 1) }}
      left.commit()
    }} }}
    role B {{ process {{
      right.begin({level})
      if left.read(0) == some(0) {{ right.write(true, true) }}
      right.commit()
    }} }}
    invariant no_skew {{ not (left.rows[0] == 1 and right.rows[true]) }}
    quiescent one_commits {{ left.rows[0] == 1 or right.rows[true] }}"""
    assert list_failed(checked(TABLES + text)) == failed


def test_tables_share_commits_and_deadlocks(checked):
    text = """role A { process { left.begin(); left.write(0, 1); right.write(true, true); left.commit() } }
    role B { process { left.begin(); right.write(true, false); left.write(0, 0); left.commit() } }
    role C { process { right.read(true) } }
    invariant together { (left.rows[0] == 1) == right.rows[true] }
    reachable victim { deadlock in right.errors }"""
    assert not list_failed(checked(TABLES + text, "crash A at most 1"))


def test_a_wait_names_the_holder_of_the_lock(checked):
    text = """role Forgetful { process { left.begin(); left.write(0, 1); await false } }
    role Shop { process { left.update(0, 0) } }"""
    reasons = checked(TABLES + text).result("no_deadlock").trace.reasons
    assert any("Shop waits" in one and "held by Forgetful" in one for one in reasons)


@pytest.mark.parametrize(
    ("code", "warns"),
    [
        ("db.stage(true)", True),
        ("db.start(); db.finish(); db.stage(true)", True),
        ("apart.start(); db.stage(true)", True),
        ("joined.start(); db.stage(true)", False),
        ("if x == 0 { db.start() }; db.stage(true)", False),
    ],
)
def test_a_statement_that_needs_a_transaction_is_reported_outside_one(spec, code, warns):
    text = f"use apart: Ledger<bool>\nuse joined: Ledger<0..1> with db\nrole R {{ process {{ {code} }} }}"
    found = [
        one.span.text for one in estimate_warnings(*load(spec(BOOK + text))) if one.code == "D850"
    ]
    assert found == ["db.stage(true)"] * warns


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("use a: Ledger<bool> with a\nrole R {}", "D543"),
        ("role R { use a: Ledger<bool> with db }", "D543"),
        ("component C { joint y }\nrole R { use c: C }", "D543"),
        ("component C { process { transaction.detach() } }\nrole R { use c: C }", "D542"),
        (
            "component C { action a { transaction.abort(1); transaction.abort(true) } }\nrole R { use c: C }",
            "D542",
        ),
        (
            "component C { process { atomic { transaction.begin(1, x) } } }\nrole R { use c: C }",
            "D542",
        ),
    ],
)
def test_errors(spec, text, code):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(BOOK + text)))
    assert [one.code for one in raised.value.diagnostics] == [code]


def test_gap_locks_apply_to_every_table_of_a_database(checked):
    text = """import "std/database.dsm"
    use left: Database<0..0, bool> { const GAP_LOCKS = true }
    use right: Database<0..0, bool> with left
    role R[2] { process { left.begin(); right.read_for_update(0); right.write(0, true); left.commit() } }
    invariant no_victim { deadlock not in left.errors }"""
    assert list_failed(checked(text)) == ["no_victim"]
