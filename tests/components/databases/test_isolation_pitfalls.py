"""A statement that its transaction does not cover gets a warning if a guarantee names the database."""

import pytest

from dsmc import load
from dsmc.frontend.compile import program_of
from dsmc.frontend.pitfalls.isolation import check_boundaries

#: Each line ends with the code of its warning, if it has one.
SPEC = """import "std/database.dsm"
use db: Database<0..0, 0..1>
use joined: Database<0..0, 0..1> with db
use apart: Database<0..0, 0..1>
const OFF = false
role A {
  var kept: 0..1 = 0
  proc fetch(): 0..1 { return joined.scan()[0] } # D871
  proc store(n: 0..1) { db.begin(); db.write(0, n); db.commit() }
  process {
    let a = db.read(0)?; store(a) # D871
    store(fetch())
    db.write(0, db.read(0)?) # D871
    db.begin(); kept := db.read(0)?; db.commit(); store(kept) # D871
    if db.read(0) == none { store(1) } # D871
    match db.read(0) { some(v) => { store(v) }; none => { skip } } # D871
    db.read(0); store(1)
    if OFF { store(db.read(0)?) }
    let b = db.read(0)?; db.update_if(0, b, 1 - b)
    let c = db.read(0)?; db.begin(); if db.read(0)? == c { db.write(0, 1 - c) }; db.commit()
    kept := db.read(0)?; db.begin(); kept := db.read(0)?; joined.write(0, kept); db.commit()
    apart.write(0, apart.read(0)?)
    db.begin(); apart.read(0); db.commit() # D872
    apart.begin(); db.read(0); apart.commit() # D872
    db.begin(); apart.begin(); apart.read(0); apart.commit(); db.commit()
  }
  action once { if db.read(0) != none { return }; store(1) } # D871
}
"""


def list_warned_lines(path):
    (job,) = load(path)
    return sorted(
        {(warning.span.line, warning.code) for warning in check_boundaries(program_of(job))}
    )


def test_the_marked_lines_get_a_warning(spec):
    lines = enumerate(SPEC.splitlines(), 1)
    expected = [(number, line[-4:]) for number, line in lines if "#" in line]
    assert list_warned_lines(spec(SPEC + "guarantee serializable(db)")) == expected


def test_there_is_no_warning_without_a_guarantee(spec):
    assert list_warned_lines(spec(SPEC)) == []


CLERK = """import "std/database.dsm"
use db: Database<0..1, 0..1>
enum Problem { Taken }
role Clerk {
  var kept: 0..1 = 0
  var seen: map<0..1, 0..1>
  var flag: bool = false
  fun next_value(): 0..1 = 1 - kept
  proc store(n: 0..1) { db.begin(); db.write(0, n); db.commit() }
  proc balance(): 0..1 { let row = db.read(0); if row != none { return row? }; return 0 }
  proc is_free(): bool { if db.read(0) == none { return true }; return false }
  proc demand_free() { if db.read(0) == none { return }; throw Taken }
  proc still_is(n: 0..1): bool { if balance() == n { return true }; return false }
  process { CODE }
}
guarantee serializable(db)
"""
FAULTY = {
    "early return": "store(balance())",
    "constant results": "if is_free() { store(1) }",
    "flag": "if db.read(0) == none { flag := true }; if flag { store(1) }",
    "function": "kept := db.read(0)?; store(next_value())",
    "nested exit": "if db.read(0) != none { if not flag { stop } }; store(1)",
    "exception": "try { demand_free(); store(1) } catch Taken { skip }",
    "handler": "try { db.begin(); kept := db.read(0)?; db.commit() } catch { store(kept) }",
    "polling": "loop { if db.read(0) == none { break } }; store(1)",
    "wait": "let row = db.read(0); if not flag { await row == none }; store(1)",
    "scan": "let rows = db.scan(); for k in rows.keys { store(1) }",
    "other entry": "seen[0] := db.read(0)?; seen[1] := 0; store(seen[0])",
    "key": "let k = db.read(0)?; db.delete(k)",
    "claim": "db.begin(); let k = db.claim(0); db.commit(); if k != none { store(1) }",
    "next iteration": "loop { store(kept); kept := db.read(0)? }",
    "optional begin": "if flag { db.begin() }; db.write(0, 1 - db.read(0)?)",
    "optional commit": "db.begin(); kept := db.read(0)?; if flag { db.commit() }; db.write(0, kept)",
    "rollback": "db.begin(); kept := db.read(0)?; db.rollback(); db.write(0, kept)",
    "new begin": "db.begin(); kept := db.read(0)?; db.rollback(); store(kept)",
    "other test": "kept := db.read(0)?; db.begin(); if db.read(0) != none { db.write(0, kept) }",
    "other thread": "store(kept) }\naction fetch { kept := db.read(0)?",
}
CORRECT = {
    "two begins": "either { db.begin(); kept := balance() } or { db.begin() }; db.write(0, kept)",
    "retry": "loop { try { db.begin(); db.write(0, balance()); db.commit(); break } catch { skip } }",
    "finished test": "if is_free() { db.read(1) }; store(1)",
    "finished retry": "loop { if db.update_if(0, balance(), 1) { break } }; store(1)",
    "other iteration": "loop { either { let row = db.read(0); await row == none } or { store(1) } }",
    "later read": "store(kept); kept := db.read(0)?",
    "comparison": "kept := balance(); db.begin(); if still_is(kept) { db.write(0, 1 - kept) }",
    "second test": "if is_free() { db.begin(); if is_free() { db.write(0, 1) } }",
    "refilled map": "loop { db.begin(); for k in 0..1 { seen[k] := balance() }; db.write(0, seen[1]) }",
    "new key": "db.insert(db.read(0)?, 1)",
    "constant begin": "let wanted = true; if wanted { db.begin() }; db.write(0, 1 - db.read(0)?)",
}


@pytest.mark.not_in_ci(but=["constant results", "optional begin", "other test"])
@pytest.mark.parametrize("name", FAULTY)
def test_each_spelling_of_a_race_gets_the_warning(spec, name):
    warned = list_warned_lines(spec(CLERK.replace("CODE", FAULTY[name])))
    assert [code for _, code in warned] == ["D871"]


@pytest.mark.not_in_ci(but=["new key"])
@pytest.mark.parametrize("name", CORRECT)
def test_isolated_and_optimistic_code_gets_none(spec, name):
    assert list_warned_lines(spec(CLERK.replace("CODE", CORRECT[name]))) == []


def test_a_fault_can_lead_to_the_write(spec):
    code = "kept := db.read(0)?; try { call: flag := true } catch { store(kept) }"
    text = CLERK.replace("CODE", code) + "faults { fail call }"
    assert [code for _, code in list_warned_lines(spec(text))] == ["D871"]
