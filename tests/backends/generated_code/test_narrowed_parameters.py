"""Parameters that are not tried out: the same steps and the same errors as if they were."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dsmc.backends import gathered
from dsmc.backends.narrow import staged
from dsmc.base.frozen import replace
from dsmc.ir.system import System
from dsmc.ir.text import expr
from tests.support import agreement
from tests.support.common import system_of, unless_too_large

HEADER = """spec narrow
var x: 0..5 = 0
var y: 0..5 = 3
var z: option<0..5> = none
var s: set<(0..5, 0..5)> = {(1, 2), (0, 3), (4, 4)}
fun after(n: 0..12): 0..12 = (n + 1) mod 12
action free(n in {0, 2, 5}) { y := n; z := if n == 2 then none else some(n) }
"""

TERMS = (
    "p",
    "q",
    "r",
    "x",
    "y",
    "p + 1",
    "q - p",
    "x + y",
    "5 - q",
    "r + p - x",
    "2",
    "after(x)",
    "p * q",
    "2 * (q + 1)",
    "x * r",
    "y - p * y",
)
COMPARED = st.builds(
    " ".join, st.tuples(st.sampled_from(TERMS), st.sampled_from(("==", "<", "<=", ">", ">=", "!=")),
                        st.sampled_from(TERMS)),
)  # fmt: skip
#: Some have no value for some choices: before them nothing may be tested that stands behind.
OTHERS = st.sampled_from(
    (
        "z != none",
        "z? == p",
        "z == some(p)",
        "(p, q) == (x, r)",
        "some((q, z)) == some((y, some(p)))",
        "(z != none and z? <= q)",
        "6 div p > 1",
        "x != y",
        "p in {x, y}",
        "(p, q) in s",
        "(x, r) in s",
        "q in {e.0 for e in s}",
        "(exists k in 0..2: p == k + y and q >= k)",
    )
)
PARTS = st.lists(st.one_of(COMPARED, OTHERS), min_size=1, max_size=3).map(" and ".join)
EITHER = st.lists(PARTS, min_size=2, max_size=3).map(lambda parts: f"({' or '.join(parts)})")
NEITHER = EITHER.map(lambda either: f"not {either}")
GUARDS = st.lists(st.one_of(COMPARED, OTHERS, EITHER, NEITHER), min_size=1, max_size=4).map(
    " and ".join
)
DOMAINS = st.sampled_from(("0..5", "x..5", "0..y", "{1, 2, 3}", "{1, 4}", "0..7", "-2..4"))


@st.composite
def texts(draw: st.DrawFn) -> str:
    """A system with an action whose parameters are compared, and a pick that is."""
    p, q, r = draw(DOMAINS), draw(DOMAINS), draw(DOMAINS)
    chosen = f"pick v in {draw(DOMAINS)} where {draw(GUARDS)}; x := min(5, max(0, v - 1))"
    return (
        f"{HEADER}action all(p in {p}, q in {q}, r in {r}) when {draw(GUARDS)} "
        f"{{ require {draw(GUARDS)}; x := (p + q + r) mod 6; {chosen} }}\n"
    )


@pytest.mark.not_in_ci("0")
@pytest.mark.parametrize("few", [0, gathered.FEW])
def test_random_guards(few: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(gathered, "FEW", few)

    @settings(max_examples=settings.default.max_examples // 2)
    @given(texts())
    def run(text: str) -> None:
        system = system_of(text)
        with unless_too_large():
            agreement.assert_agree(system, limit=300)
            agreement.assert_c_agrees(system, most=300)

    run()


OTHER_TYPES = """spec kinds
symbols C[3]
record Pair { a: 0..9, b: C }
var c: C in C
var p: Pair = Pair(3, C.1)
var q: option<Pair> = none
action move(n in 0..9) when n == p.a + 1 { p.a := n }
action turn(d in C, e in C) when e == d and d == c { pick f in C where f != e; p.b := f; c := e }
action keep(r in Pair) when r == p { q := some(r) }
action back(r in Pair) when q == some(r) and r.a < 5 { p := r }
"""


def test_other_types() -> None:
    """A symbol or a record that is equal to something is that."""
    system = system_of(OTHER_TYPES)
    agreement.assert_agree(system)
    agreement.assert_c_agrees(system)
    assert ranges(system, "turn") == ["[c]", "[d]"]
    assert ranges(system, "keep") == ["[p]"]


def ranges(system: System, name: str) -> list[str]:
    """What is gone through for the parameters of an action, where it is not the whole domain."""
    action = next(a for a in system.actions if a.name == name)
    found = zip(action.params, staged(action, system).action.params, strict=True)
    return ["" if p.domain == now.domain else expr(now.domain) for p, now in found]


@pytest.mark.parametrize(
    ("guard", "found"),
    [
        ("p == x", ["max(0, x)..min(99, x)", ""]),
        (
            "p == q and q == x + 1",
            ["max(0, x + 1)..min(99, x + 1)", "max(max(0, p), x + 1)..min(min(99, p), x + 1)"],
        ),
        ("q < p and p <= y", ["0..min(99, y)", "0..min(99, p - 1)"]),
        ("(x, q) == (p, 7)", ["max(0, x)..min(99, x)", "max(0, 7)..min(99, 7)"]),
        ("z == some(p)", ["max(0, z?)..min(99, z?)", ""]),
        ("10 div y > 1 and p == x", ["", ""]),
        ("z? == p", ["", ""]),
        ("z != none and z? == p", ["max(0, z?)..min(99, z?)", ""]),
        ("not (p != x or q >= y)", ["max(0, x)..min(99, x)", "0..min(99, y - 1)"]),
        ("(p == x or p == y)", ["max(0, min(x, y))..min(99, max(x, y))", ""]),
        ("(p == x or q == y)", ["", ""]),
        (
            "(exists k in 0..1: p == x + k)",
            ["max(0, min(x + 0, x + 1))..min(99, max(x + 0, x + 1))", ""],
        ),
        ("(p, q) in s", ["{in_p.0 for in_p in s}", "{in_q.1 for in_q in s where in_q.0 == p}"]),
    ],
)
def test_ranges_end_where_the_guard_says(guard: str, found: list[str]) -> None:
    text = f"{HEADER}action all(p in 0..99, q in 0..99) when {guard} {{ x := 1 }}\n"
    assert ranges(system_of(text), "all") == found


def test_ten_thousand_million_choices() -> None:
    """Each state of a thousand has one step, and a thousand million choices of parameters."""
    system = system_of(
        "spec wide\nvar x: 0..1000 = 0\n"
        "action go(p in 0..1000, q in 0..1000, r in 0..1000)"
        " when p == q and q == x + 1 and r == p + q - x - 2 { x := p }\n"
        "invariant i { x <= 1000 }\n"
    )
    assert agreement.assert_c_agrees(system).statistics.states == 1001


def test_all_are_tried_out() -> None:
    """Where somebody wants to see what it is worth."""
    system = replace(
        system_of(f"{HEADER}action all(p in 0..99) when p == x {{ x := 1 }}\n"), tries_all=True
    )
    assert ranges(system, "all") == [""]
    agreement.assert_agree(system)
    agreement.assert_c_agrees(system)


BEYOND = """spec beyond
var x: 0..50 = 0
var s: set<(0..50, 0..50)> = {(0, 3), (1, 2), (44, 45)}
action all(p in FIRST, q in 1..60) when (p, q) in s and x < 50 {
  x := p; pick v in 0..7 where x > MORE; x := 2
}
"""


@pytest.mark.not_in_ci("0")
@pytest.mark.parametrize(("first", "more"), [("{1, 4}", 5), ("0..39", 0), ("0..50", 0)])
def test_members_that_no_parameter_can_be(first: str, more: int) -> None:
    """To go through a set whose members may be larger, or smaller, is no error."""
    system = system_of(BEYOND.replace("FIRST", first).replace("MORE", str(more)))
    assert not agreement.assert_agree(system).decided
    agreement.assert_c_agrees(system)
