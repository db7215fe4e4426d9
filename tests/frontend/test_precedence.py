"""A user's declaration wins over the names that dsmc brings, so a new one breaks no spec."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.compile import compile_job
from dsmc.frontend.prelude.components import STANDARD_FILES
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
IN_PRELUDE = {
    name for file in ("clocks.dsm", *STANDARD_FILES) for name in list_names(PRELUDE / file)
}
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


def test_a_component_wins_over_a_standard_one(checked):
    own = "component Queue { const N = 7 }\nrole R { use q: Queue }\ninvariant won { q.N == 7 }"
    assert words(checked(f'import "std/queue.dsm"\n{own}'))["won"] == "holds"


def test_a_function_wins_over_a_clock_operation_that_also_fits(checked):
    text = "var c: lamport<3>\nfun tick(n: 0..3): 0..3 = 0\ninvariant won { c.tick() == 0 }"
    assert words(checked(text))["won"] == "holds"


@pytest.fixture
def shipped(spec):
    """Copy a shipped spec, as `dsmc examples` does, and return the line that imports it."""

    def copy(name, ending=""):
        (path,) = (ROOT / "specs").rglob(f"{name}.dsm")
        spec(path.read_text(encoding="utf-8") + ending, path.name)
        return f'import "{path.name}"\n'

    return copy


def test_a_guarantee_may_repeat_that_of_a_shipped_spec(spec, shipped):
    system = compile_job(*load(spec(shipped("sequential_store") + "guarantee linearizable(reg)")))
    assert [p.name for p in system.properties].count("linearizable") == 1


def test_a_shipped_spec_keeps_its_meaning_if_the_user_takes_its_names(checked, shipped):
    line = shipped("std_rpc")
    names = sorted(set(list_names(ROOT / "specs" / "std_rpc.dsm")) - {"rpc"})
    alone = checked(line)
    taken = checked(line + "\n".join(f"const {name} = 7" for name in names) + "\nvar n: 7..7")
    assert taken.statistics.states == alone.statistics.states
    assert words(checked(line + "invariant all_end { false }"))["all_end"] == "violated"


def test_a_variable_of_the_user_does_not_capture_a_shipped_pattern(checked, shipped):
    line = shipped("two_phase_commit")
    assert checked(line + "var yes: bool").statistics.states == checked(line).statistics.states


def test_a_name_in_two_of_the_users_files_is_still_an_error(spec, shipped):
    with pytest.raises(Mistakes, match="declared twice"):
        compile_job(*load(spec(shipped("std_rpc", "# changed\n") + "const RETRIES = 7")))


def test_a_shipped_spec_sees_the_values_of_a_changed_one_that_it_imports(spec, shipped):
    shipped("saga", "# changed\n")
    system = compile_job(*load(spec(shipped("saga_ends"))))
    assert "settled" in [prop.name for prop in system.properties]
