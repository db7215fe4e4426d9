"""Every name in each released standard library still resolves, to the same kind of declaration."""

import pytest

from tests.support.common import ROOT, words
from tests.support.library_names import read_library

#: Hidden variables of release cf67bfbe. The record `Conflicts` replaced them in the next release.
REPLACED = {
    f"Database.{name}:Variable" for name in ("reads", "others_read", "others_wrote", "pivots_wrote")
}
TOPIC = """import "std/topic.dsm"
use t: Topic<Reader, 1..1> { const REBALANCES = 0; const CAPACITY = 1 }
var seen: 0..2 = 0
role Writer { on start { t.publish(0, 1) } }
role Reader {
  var has_left: bool = false
  on t.deliver(_, _, _) { seen := min(seen + 1, 2); %s }
  %s
}
invariant once { seen <= 1 }
"""


@pytest.mark.parametrize("release", sorted(path.name for path in ROOT.glob("tests/data/release*")))
def test_every_released_name_is_declared(release):
    present = read_library(ROOT / "dsmc/frontend/prelude")
    rows = (ROOT / "tests/data" / release / "library.txt").read_text().splitlines()
    assert rows
    for file, *names in map(str.split, rows):
        assert set(names) - REPLACED - present[file] == set(), file


def test_a_consumer_can_leave_its_group(checked):
    action = "action quit when seen == 1 and not has_left { has_left := true; t.leave() }"
    assert words(checked(TOPIC % ("skip", "")))["once"] == "holds"
    assert words(checked(TOPIC % ("skip", action)))["once"] == "violated"


def test_the_timeout_with_the_name_of_that_procedure_can_be_named_too(checked):
    text = TOPIC % ("throw", "on t.revoked(_) { skip }")
    text += "reachable leaves { enabled(Reader.1.t.leave) }"
    assert words(checked(text))["leaves"] == "reachable"


def test_the_atomic_operations_of_the_first_database_work(checked):
    text = """import "std/database.dsm"
    use db: Database<0..0, 0..3>
    role App {
      var is_refused: bool = false
      process {
        db.begin()
        assert db.do_insert(0, 1, true)
        db.lock_row(0)
        db.check_fresh(0)
        db.do_write(0, 2)
        assert db.do_update_if(0, 2, 3)
        db.commit()
        let me = (self, 0)
        assert db.row_owners(me, 0) union db.match_lockers(me, 0, 3) union db.inserters(me, 0) == {}
        try { db.fail(deadlock) } catch { is_refused := true }
      }
    }
    reachable ends { App.is_refused and db.rows.get(0) == some(3) and db.errors == {deadlock} }"""
    assert words(checked(text))["ends"] == "reachable"
