"""Laws: tried for few values, proved for many."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from dsmc.checker.api import Report
from dsmc.engine.outcome import Verdict

pytestmark = pytest.mark.quick

STAMPS = """
record Stamp { time: 0..100000, node: 0..3 }
fun later(a: Stamp, b: Stamp): Stamp = if (a.time, a.node) < (b.time, b.node) then b else a
"""
LAWS = {
    "law it(a in Stamp, b in Stamp) { later(a, b) == later(b, a) }": "proved",
    "law it(a in Stamp, b in Stamp where a.time == b.time) { later(a, b).time == a.time }": "proved",
    "law it(x in 0..1000000, y in 0..1000000 where x < y) { max(x, y) == y }": "proved",
    "law it(x in 0..1000000, y in 0..1000000) { x + y != 1900000 or x < y }": "false for x = …",
    "law it(x in 1..1000000) { 12 div (x - 700000) < 13 }": "false for x = 700000",
    "law it(x in 0..9, y in 0..9) { x + y == y + x }": "",
    "law it(x in 0..9, y in 0..9) { x - y == y - x }": "false for x = 0, y = 1",
    "law it() { 1 + 1 == 3 }": "false for ",
    "law it(x in 0..3 where 3 div x > 1) { x == 1 }": "false for x = 0",
}


@pytest.mark.parametrize("law", LAWS)
def test_laws(law: str, checked: Callable[[str], Report]) -> None:
    """Whoever decides: what has no value counts as false."""
    result, expected = checked(STAMPS + law).result("it"), LAWS[law]
    assert result.verdict is (Verdict.VIOLATED if "false for" in expected else Verdict.HOLDS)
    assert result.note.startswith(expected.removesuffix("…"))


def test_what_no_formula_says_is_tried(checked: Callable[[str], Report]) -> None:
    """Of recursive functions a solver knows nothing."""
    text = """
fun sum_to(n: 0..40): 0..820 = if n == 0 then 0 else n + sum_to(n - 1)
law gauss(n in 0..40, m in 0..2000) { 2 * sum_to(n) == n * (n + 1) }
"""
    result = checked(text).result("gauss")
    assert (result.verdict, result.note) == (Verdict.HOLDS, "")
