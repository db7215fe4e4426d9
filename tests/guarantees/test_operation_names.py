"""The operation of a custom object is never taken for a built-in event of its name."""

import pytest

from tests.support.common import words
from tests.support.name_errors import is_corrected, list_errors

pytestmark = pytest.mark.verdicts

DISPENSER = """import "std/database.dsm"
use db: Database<1..1, 0..2>
object dispenser { var issued: 0..9 = 0
  fun NAME -> n: 0..9 when n == issued = issued + 1 }
history h: dispenser
role Client { process { db.begin(); db.write(1, 1); CODE } }
guarantee linearizable(h)"""
WRONG_ANSWER = "begin h.NAME; end h.NAME -> 1"


@pytest.mark.parametrize("name", ["take", "deliver"])
def test_a_rollback_drops_no_operation(spec, checked, name):
    text = DISPENSER.replace("CODE", f"{WRONG_ANSWER}; db.rollback()").replace("NAME", name)
    assert words(checked(text))["linearizable"] == "violated"
    assert is_corrected(spec(text), "operation-as-delivery") == (name == "deliver")


@pytest.mark.parametrize("name", ["take", "deliver"])
def test_no_operation_may_stand_in_on_commit(spec, name):
    text = DISPENSER.replace("CODE", f"on commit {{ {WRONG_ANSWER} }}; db.commit()")
    assert {error.code for error in list_errors(spec, text.replace("NAME", name))} == {"D544"}
