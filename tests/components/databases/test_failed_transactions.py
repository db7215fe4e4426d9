"""A statement that follows an error in its transaction is an error, because PostgreSQL refuses it."""

import pytest

from dsmc import load
from dsmc.frontend.compile import program_of
from dsmc.frontend.pitfalls.transactions import check_transactions

SPEC = """import "std/database.dsm"
use db: Database<0..0, 0..1> {{ const DISCONNECTS = 1 }}
use joined: Database<0..0, 0..1> with db
use apart: Database<0..0, 0..1>
const OFF = false
enum Problem {{ missing }}
role A {{
  var is_open: bool = false
  proc add(): bool {{ try {{ db.insert(0, 1) }} catch duplicate_key {{ return false }}; return true }}
  action serve {{ {code} }}
}}
"""
CAUGHT = "db.begin(); try { db.insert(0, 1) } catch duplicate_key"
NOTED = "db.begin(); var ok = false; try { db.insert(0, 1); ok := true } catch { skip }"
#: Code, and the statements in it that are refused.
CASES = {
    "in the catch": (f"{CAUGHT} {{ db.read(0); return }}; db.commit()", ["db.read(0)"]),
    "after the catch": (f"{CAUGHT} {{ skip }}; db.delete(0); db.commit()", ["db.delete(0)"]),
    "of a joined table": (f"{CAUGHT} {{ joined.read(0) }}; db.rollback()", ["joined.read(0)"]),
    "after a procedure": ("db.begin(); if not add() { db.read(0) }; db.rollback()", ["db.read(0)"]),
    "a new transaction": (f"{CAUGHT} {{ db.begin() }}; db.commit()", ["db.begin()"]),
    "a retry of one statement": (
        "db.begin(); loop { try { db.write(0, 1); break } catch deadlock { skip } }; db.commit()",
        ["db.write(0, 1)"],
    ),
    "a flag says that it failed": (f"{NOTED}; if not ok {{ db.read(0) }}", ["db.read(0)"]),
    "in a later run": (
        "if not is_open { db.begin(); is_open := true } else { add() }",
        ["db.begin()", "db.insert(0, 1)"],
    ),
    "after a rollback": (f"{CAUGHT} {{ db.rollback(); db.read(0); return }}; db.commit()", []),
    "the try has the begin": (
        "try { db.begin(); db.insert(0, 1); db.commit() } catch { db.read(0) }",
        [],
    ),
    "thrown again": (f"try {{ {CAUGHT} {{ throw }}; db.commit() }} catch {{ db.read(0) }}", []),
    "outside a transaction": ("try { db.insert(0, 1) } catch { db.read(0) }", []),
    "after a failed commit": ("db.begin(); try { db.commit() } catch { db.read(0) }", []),
    "of another database": (f"{CAUGHT} {{ apart.read(0); return }}; db.commit()", []),
    "turned off": (f"{CAUGHT} {{ if OFF {{ db.read(0) }}; return }}; db.commit()", []),
    "a flag says that it succeeded": (f"{NOTED}; if ok {{ db.read(0) }}; db.rollback()", []),
    "a result says so": ("db.begin(); let ok = add(); if ok { db.read(0) }; db.rollback()", []),
    "an error of the spec": (
        "db.begin(); try { db.read(0); throw missing } catch missing { db.write(0, 1) }; db.commit()",
        [],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_the_refused_statements(spec, name):
    code, expected = CASES[name]
    (job,) = load(spec(SPEC.format(code=code)))
    doubts = [doubt for doubt in check_transactions(program_of(job)) if doubt.code == "D895"]
    assert sorted(doubt.span.text for doubt in doubts) == expected


def test_no_allowance_accepts_a_refused_statement(run_dsmc, spec):
    code = f"{CAUGHT} {{\n db.write(0, 1) allow D895\n}}; db.commit()"
    result = run_dsmc("check", spec(SPEC.format(code=code)))
    assert "error[D895]" in result.output
    assert "`allow` cannot accept D895" in result.output
