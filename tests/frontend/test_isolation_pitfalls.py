"""A statement that its transaction does not cover gets a warning if a guarantee names the database."""

import pytest

from dsmc import load
from dsmc.frontend.compile import warnings

pytestmark = pytest.mark.slow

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
    found = [(warning.span.line, warning.code) for warning in warnings(*load(path))]
    return [(line, code) for line, code in found if code in ("D871", "D872")]


def test_the_marked_lines_get_a_warning(spec):
    lines = enumerate(SPEC.splitlines(), 1)
    expected = [(number, line[-4:]) for number, line in lines if "#" in line]
    assert list_warned_lines(spec(SPEC + "guarantee serializable(db)")) == expected


def test_there_is_no_warning_without_a_guarantee(spec):
    assert list_warned_lines(spec(SPEC)) == []
