"""A spec may declare the built-in names, and those of the clocks, which it never imports."""

import pytest

from dsmc.ir.ops import WRITTEN
from dsmc.ir.text import RESERVED
from tests.support.agreement import by_reference
from tests.support.common import ROOT, words
from tests.support.declared_names import list_names

pytestmark = pytest.mark.verdicts

PRELUDE = ROOT / "dsmc" / "frontend" / "prelude"
BUILT_IN = {word for _, word in WRITTEN if word.isidentifier()} | {
    *("thread", "Thread", "network", "signed", "suspects", "enabled", "finished", "reverse"),
    *("keys", "get", "at", "throw"),
}
IN_PRELUDE = set(list_names(PRELUDE / "clocks.dsm"))
NAMES = sorted((BUILT_IN | IN_PRELUDE) - set(RESERVED))
#: Uses the clocks and the components, whose own code must keep its meaning.
LIBRARY = """import "std/database.dsm"
import "std/rpc.dsm"
use rpc_: RemoteCall<Lib, Lib, bool, bool>
role Lib {
  use db_: Database<bool, bool>
  var stamp_: lamport<1>
  process { db_.begin(); db_.write(true, rpc_.call_and_wait(Lib, true)); db_.commit() }
  on rpc_.serve(_, b) { return b }
}
quiescent committed { db_.rows == [true: true] }
"""
#: A declaration of NAME, and a property that holds only if NAME refers to it.
FORMS = [
    ("fun NAME(n: 0..9): 0..9 = 7", "NAME(1) == 7 and (1).NAME() == 7"),
    ("const NAME = 7", "NAME == 7"),
    ("var NAME: 7..7", "NAME == 7"),
    ("enum E_NAME { NAME }", "let v = NAME: v == E_NAME.NAME"),
    ("type NAME = 7..7", "forall v in NAME: v == 7"),
    ("", "forall NAME in 7..7: NAME == 7"),
    ("component C_NAME { const N = 7 }\nuse NAME: C_NAME", "NAME.N == 7"),
]
MEMBERS = [
    ("var NAME: 7..7", "NAME == 7 and self.NAME == 7"),
    ("fun NAME(): 0..9 = 7", "NAME() == 7 and self.NAME() == 7"),
]
PLACES = [
    *(("@", *form) for form in FORMS),
    *(("role R { @ }", *form) for form in MEMBERS),
    *(("component C { @ }\nrole R { use c: C }", *form) for form in MEMBERS),
]


@pytest.mark.not_in_ci(but=["@--forall NAME in 7..7: NAME == 7", "NAME == 7 and self.NAME == 7"])
@pytest.mark.parametrize(("place", "declaration", "claim"), PLACES)
def test_every_built_in_name_can_be_declared(lowered, place, declaration, claim):
    names = [name for name in NAMES if name != "lamport" or "type" not in declaration]
    lines = (f"{declaration}\ninvariant won_NAME {{ {claim} }}".replace("NAME", n) for n in names)
    system = lowered(LIBRARY + place.replace("@", "\n".join(lines)))
    assert len(system.properties) > len(names)
    assert not by_reference(system).decided


def test_a_function_wins_over_a_clock_operation_that_also_fits(checked):
    text = "var c: lamport<3>\nfun tick(n: 0..3): 0..3 = 0\ninvariant won { c.tick() == 0 }"
    assert words(checked(text))["won"] == "holds"
