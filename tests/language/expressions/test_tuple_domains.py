"""A tuple of types stands for all its values, wherever a type does."""

import pytest

from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.spec_files import list_diagnostics

pytestmark = pytest.mark.verdicts

PAIRS = """enum Side { left, right }
role R[2] { var idle: bool = true }
var level: map<(Side, 0..2), bool> = [k: false for k in (Side, 0..2)]
var first: (Side, bool) in (Side, bool)
action fill(k in (Side, 0..2)) when k.1 == 0 { level[k] := true }
invariant counted { count(k for k in (Side, (R, 0..2))) == 12 }
invariant member { (left, 2) in (Side, 1..2) and (left, 0) not in (Side, 1..2) }
invariant empty { forall k in (Side, 0..2): not level[k] }
reachable last { first == (right, true) }
"""


def test_a_tuple_of_types_is_a_domain(checked):
    verdicts = {"counted": "holds", "member": "holds", "empty": "violated", "last": "reachable"}
    assert words(checked(PAIRS)) == verdicts
    with open_text(PAIRS) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


def test_a_tuple_of_values_is_no_domain(spec):
    text = "var seen: set<bool>\ninvariant some_seen { exists k in (seen, bool): true }"
    assert "D312" in [diagnostic.code for diagnostic in list_diagnostics(spec(text))]
