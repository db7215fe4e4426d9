"""A write that loses an update is shown, although it leaves the value as it is."""

import pytest

from dsmc.checker.api import Options, check
from tests.support.generator import load_text
from tests.support.pictures.facts import find_falsehoods

STOCK = """record Shelf { units: 0..2 }
message Ask
message Left(n: 0..2)
message Set(n: 0..2)
role Stock {
  DECLARATION
  ghost sold: 0..2 = 0
  on Ask { reply Left(PLACE) }
  on Set(n) { PLACE := VALUE; sold += 1 }
}
role Till[2] {
  on start { send Ask to Stock.1 }
  on Left(n) when n > 0 { reply Set(n - 1) }
}
invariant p { Stock.PLACE + Stock.sold == 2 }
"""
SHARED = """var count: 0..2
var copy: map<0..1, 0..2>
var stage: map<0..1, 0..2>
action load(i in 0..1) when stage[i] == 0 { copy[i] := count; stage[i] := 1 }
action store(i in 0..1) when stage[i] == 1 { count := copy[i] + 1; stage[i] := 2 }
invariant p { stage[0] + stage[1] == 4 implies count == 2 }
"""


def write_stock(declaration, place, value="n"):
    return STOCK.replace("DECLARATION", declaration).replace("PLACE", place).replace("VALUE", value)


def explain(text):
    return check(load_text(f"spec s\n{text}"), Options(("p",), engine="python")).result("p").trace


@pytest.mark.parametrize(
    ("text", "line"),
    [
        (write_stock("var units: 0..2 = 2", "units"), "units := 1"),
        (write_stock("var units: 0..2 = 2", "units", "1"), "units := 1"),
        (
            write_stock("var units: map<bool, 0..2> = [k: 2 for k in bool]", "units[true]"),
            "units[true] := 1",
        ),
        (write_stock("var shelf: Shelf = Shelf(2)", "shelf.units"), "shelf := Shelf(1)"),
        (SHARED, "count := 1"),
    ],
    ids=["handler", "constant", "entry", "field", "shared"],
)
def test_the_losing_write_is_in_the_text_and_the_picture(text, line):
    trace = explain(text)
    assert str(trace).count("(unchanged)") == 1
    assert f"{line} (unchanged)" in str(trace).replace("units: 1)", "1)")
    assert f"{line} (unchanged)" in trace.render("svg")
    assert not find_falsehoods(trace)


@pytest.mark.parametrize(
    "declaration", ["var x: 0..2\nrole A { %s }", "role A { var x: 0..2\n %s }"]
)
def test_a_thread_that_repeats_its_own_write_loses_nothing(declaration):
    code = "var done: bool\n process { x := 1; x := 1; done := true }"
    owner = "" if declaration.startswith("var") else "A."
    trace = explain(declaration % code + f"\ninvariant p {{ not A.done or {owner}x == 0 }}")
    assert "x: 0 → 1" in str(trace)
    assert "(unchanged)" not in str(trace) + trace.render("svg")


def test_a_thread_that_serves_two_clients_can_lose_the_update_of_one():
    text = write_stock("var units: 0..2 = 2", "units").replace(
        "on Set(n) { units := n; sold += 1 }",
        "process { while true { receive { Set(n) { atomic { units := n; sold += 1 } } } } }",
    )
    assert "units := 1 (unchanged)" in str(explain(text))


def test_an_update_that_changes_nothing_is_left_out():
    trace = explain(write_stock("var units: 0..2 = 2", "units", "min(units, n)"))
    assert "(unchanged)" not in str(trace)
