"""A trace shows the wide choices that matter, and true equations where it rounds, wraps or caps them."""

import json
import random
import re

import pytest

from dsmc.checker.api import Options, check
from dsmc.traces.page.trace_view import view_trace
from tests.support.generator import load_text
from tests.support.pictures.conditions import calculate
from tests.support.pictures.facts import find_falsehoods
from tests.support.pictures.reading import Picture


def explain(text, engine="python"):
    options = Options(("p",), engine=engine, threads=1)
    return check(load_text(f"spec s\n{text}"), options).results[0].trace


def list_calculations(trace):
    return [line for step in trace.steps for line in step.calculations]


def list_drawn(trace):
    return [text.text for line in Picture(trace.render("svg")).lines for text in line.texts]


STEP = """type Wide = -100000..100000
message Put(used: Wide, unused: Wide)
fun share(cents: Wide, percent: 0..100): Wide = (cents * percent + 50) div 100
role A {
  var n: -1000..1000 = 19
  var m: -1000..1000 = -7
  var k: 0..9 = 3
  var small: 0..3 = 3
  var out: Wide = 0
  var other: Wide = 0
  var done: bool
  action go when not done { %s; done := true }
}
role B { on Put(used, unused) { skip } }
invariant p { not A.done or A.out == 99999 }
"""
SHOWN = {
    "let e = n * 50 div 1000; out := e": "`e` is `n * 50 div 1000`: 19 * 50 div 1000 = 0",
    "out := share(n + 31, 3)": "`share(n + 31, 3)` is `(cents * percent + 50) div 100`:"
    " (50 * 3 + 50) div 100 = 2",
    "out := (n + 0x6d) mod 0x80": "`(n + 0x6d) mod 0x80` is (19 + 109) mod 128 = 0",
    "out += min(n, 10)": "`min(n, 10)` is min(19, 10) = 10",
    "out := max(m, 0)": "`max(m, 0)` is max(-7, 0) = 0",
    "out := n - m div 2": "`n - m div 2` is 19 - (-7) div 2 = 23",
    "out := -(n - m) div (k + 1)": "`-(n - m) div (k + 1)` is (-(19 - (-7))) div (3 + 1) = -7",
    "out := n >> 2": "`n >> 2` is 19 >> 2 = 4",
    "out := (n << k) mod 100": "`(n << k) mod 100` is (19 << 3) mod 100 = 52",
    "out := min(n * 2 ** k, 1_00)": "`min(n * 2 ** k, 1_00)` is min(19 * 2 ** 3, 100) = 100",
    "n := 21; out := n div 2": "`n div 2` is 21 div 2 = 10 (with the new `n`)",
    "out := sum(n div i for i in 1..2)": "`n div i` is 19 div 2 = 9 (with i = 2)",
    "out := if n > 10 then 10 else n": "`if n > 10 then 10 else n` is 10, as 19 > 10",
    "let e = if m < 0 then m + 256 else m; out := e": "`e` is `if m < 0 then m + 256 else m`:"
    " -7 + 256 = 249, as -7 < 0",
    "out := if n <= 1000 - 990 then n + 990 else n - 11": "`if n <= 1000 - 990 then n + 990 else n - 11`"
    " is 19 - 11 = 8, as 19 > 10",
    "n := 1000; out := if n == 1000 then 0 else n + 1": "`if n == 1000 then 0 else n + 1` is 0"
    " (with the new `n`)",
    "if n div 2 == 9 { out := 1 }": "`n div 2` is 19 div 2 = 9",
}
QUIET = [
    "out := n * 100 div 50",
    "out := n mod 20",
    "out := min(n, 20)",
    "out := (small + 1) mod 4 + max(small, k)",
    "other := n div 2",
    "let unused = n div 2; out := 1",
    "out := if n > 100 then n div 2 else 1",
    "out := if n > 100 then 100 else n",
    "out := if n < 100 then n + 1 else n",
    "out := if k <= n then n - k else n",
    "out := if n == 1000 then 0 else n + 1",
    "send Put(n div 2, n div 3) to B",
]


@pytest.mark.parametrize("code", SHOWN)
def test_a_value_that_is_rounded_wrapped_or_capped_has_its_equation(code):
    assert list_calculations(explain(STEP % code)) == [SHOWN[code]]


@pytest.mark.parametrize("code", QUIET)
def test_exact_narrow_and_irrelevant_arithmetic_is_not_shown(code):
    assert not list_calculations(explain(STEP % code))


OVERFLOWS = {
    "m := n * 60": ["`n * 60` is 19 * 60 = 1140"],
    "m -= n * 60 + k": ["`m -= n * 60 + k` gives -7 - (19 * 60 + 3) = -1150"],
    "let e = n * 60; m := e": ["`e` is `n * 60`: 19 * 60 = 1140"],
    "m := n * 601 div 10": ["`n * 601 div 10` is 19 * 601 div 10 = 1141"],
    "let e = n div 2; other := n div 3; m := e * 200": [
        "`e` is `n div 2`: 19 div 2 = 9",
        "`e * 200` is 9 * 200 = 1800",
    ],
    "either { m := n } or { send Put(1, n * 6000) to B }": ["`n * 6000` is 19 * 6000 = 114000"],
    "for i in 1..3 { n := n * 10 }": ["`n * 10` is 190 * 10 = 1900 (with the new `n`)"],
    "out := share(n * 5260, 100) + 1; m := out": [
        "`share(n * 5260, 100)` is `(cents * percent + 50) div 100`:"
        " (99940 * 100 + 50) div 100 = 99940"
    ],
    "out := scale(n)": ["`v * 6000` is 19 * 6000 = 114000"],
    "out := endless(n)": [],
    "out := if n div (k - 3) > 0 then 0 else n div 2": [],
    "out := share(1, n * 61 div 10)": ["`n * 61 div 10` is 19 * 61 div 10 = 115"],
    "small += k": [],
    "out := n div (k - 3)": [],
}


@pytest.mark.parametrize("code", OVERFLOWS)
def test_an_overflow_has_its_equation(code):
    functions = "fun scale(v: Wide): Wide = v * 6000\nfun endless(v: Wide): Wide = endless(v)"
    text = f"spec s\n{functions}\n{STEP % code}"
    options = Options(("no_range_error",), engine="python", threads=1)
    trace = check(load_text(text), options).results[0].trace
    assert list_calculations(trace) == OVERFLOWS[code]
    assert not find_falsehoods(trace)


def test_an_overflow_in_a_guard_has_its_equation():
    text = "spec s\nvar n: 0..99 = 60\nfun f(v: 0..99) = v > 1\naction a when f(n + n) { n := 1 }"
    options = Options(("no_range_error",), engine="python", threads=1)
    trace = check(load_text(text), options).results[0].trace
    assert list_calculations(trace) == ["`n + n` is 60 + 60 = 120"]


def test_every_format_has_the_equation():
    trace = explain(STEP % "out := n * 50 div 1000")
    for format in ("text", "svg", "dot", "json"):
        assert "19 * 50 div 1000 = 0" in trace.render(format).replace("&#160;", " "), format
    assert "19 * 50 div 1000 = 0" in view_trace(trace)["steps"][1]["effects"][0]
    assert not find_falsehoods(trace)


@pytest.mark.parametrize("before", ["", "n := 17; n += 1; "])
def test_an_equation_that_a_condition_states_is_not_repeated(before):
    trace = explain(STEP % f"{before}let e = (n + 3) div 4; if e == 5 {{ out := 1 }}")
    assert trace.render().count("+ 3) div 4 = 5") == 1


def test_only_the_fields_that_the_receiver_needs_are_explained():
    text = (STEP % "let rest = n mod 5; send Put(n div 2, rest) to B").replace(
        "on Put(used, unused) { skip }",
        "var a: Wide = 0; var b: Wide = 0; on Put(used, unused) { a := used; b := unused }",
    )
    trace = explain(text.replace("not A.done or A.out == 99999", "B.a == 0"))
    assert list_calculations(trace) == ["`n div 2` is 19 div 2 = 9"]


UNACCEPTED = """message Put(tested: 0..999, other: 0..999)
network %s
role A { var n: 0..999 = 19; process { send Put(n div 2, n div 3) to B } }
role B { var done: bool; var last: 0..999 = 0; %s }
%s p { B.done }
"""


@pytest.mark.parametrize("network", ["fifo", "unordered"])
@pytest.mark.parametrize(
    ("receiver", "kind"),
    [
        ("process { receive { Put(a, b) when a == 1 { last := b; done := true } } }", "eventually"),
        ("on Put(a, b) when a == 1 { last := b; done := true }", "quiescent"),
    ],
)
def test_the_field_that_keeps_a_message_in_flight_is_explained(network, receiver, kind):
    trace = explain(UNACCEPTED % (network, receiver, kind))
    assert list_calculations(trace) == ["`n div 2` is 19 div 2 = 9"]


def test_a_pick_in_loops_names_their_variables():
    loops = "for i in 1..2 { for up in {true} { pick c in 0..99 where c == 7 * i; out += c } }"
    trace = explain(STEP % f"{loops}; pick d in 0..99 where d == 5; out += d")
    assert re.findall("picks .*", trace.render()) == [
        "picks c = 7 (with i = 1, up = true)",
        "picks c = 14 (with i = 2, up = true)",
        "picks d = 5",
    ]
    picks = json.loads(trace.render("json"))["steps"][1]["picks"]
    assert [one.get("iteration") for one in picks[1:]] == ["i = 2, up = true", None]
    assert not find_falsehoods(trace)


def test_the_calculations_of_a_long_loop_are_counted():
    lines = list_calculations(explain(STEP % "for i in 2..11 { out += n div i }"))
    assert lines[5:] == ["`n div i` is 19 div 7 = 2", "… and 4 more calculations"]


def test_the_property_shows_its_own_rounding():
    trace = explain("var n: 0..1000\naction go { n := 7 }\ninvariant p { n div 2 * 2 == n }")
    assert trace.reasons[-1] == "`n div 2 * 2` is 7 div 2 * 2 = 6"


CHOICES = """var opening: 0..%(top)s in 0..%(top)s
var noise: 0..%(top)s in 0..%(noise)s
var fee: 0..%(top)s = opening div 100
role A {
  var out: 0..%(top)s = 0
  var junk: 0..%(top)s = 0
  %(code)s
}
invariant p { A.out < 3 or fee < 1 }
"""
PICKS = "pick other in 0..%(noise)s; junk := other; pick cents in 0..%(top)s; out := cents div 99"


@pytest.mark.not_in_ci("300-1-thread")
@pytest.mark.parametrize(
    ("code", "line"),
    [
        (f"process {{ {PICKS} }}", "cents = 297"),
        (f"action go when out == 0 {{ {PICKS} }}", "picks cents = 297"),
    ],
    ids=["thread", "action"],
)
@pytest.mark.parametrize(("top", "noise"), [(300, 1), (10**9, 10**9)])
def test_the_wide_choices_that_matter_are_drawn(code, line, top, noise):
    sizes = {"top": top, "noise": noise}
    trace = explain(CHOICES % (sizes | {"code": code % sizes}), "symbolic")
    drawn = list_drawn(trace)
    assert line in drawn
    assert "fee = 1; opening = 100" in drawn
    assert not [text for text in drawn if re.search("other =|noise", text)]
    steps = json.loads(trace.render("json"))["steps"]
    assert [one["now"] for step in steps for one in step.get("picks", ())] == ["100", "297"]
    if top < 1000:  # the comparison enumerates the initial states
        assert not find_falsehoods(trace)


def test_a_pick_that_no_variable_keeps_has_its_own_value_in_the_equation():
    code = "action go { pick n in 1000..1000000000 where n mod 7 == 3; out := n div 1000 }"
    text = f"role A {{ var out: 0..1000000 = 0\n {code} }}\ninvariant p {{ A.out != 5 }}"
    trace = explain(text, "symbolic")
    assert "picks n = 5001" in trace.render()
    assert "`n div 1000` is 5001 div 1000 = 5" in list_calculations(trace)


def test_an_initial_value_shows_its_rounding():
    trace = explain("var a: 0..999 = 150\nvar b: 0..999 = a div 100\ninvariant p { b == 0 }")
    assert trace.steps[0].calculations == ("`a div 100` is 150 div 100 = 1",)


# ---------------------------------------------------------------- random expressions


def write_expression(rng, depth):
    """Return code that means the same in Python, except for the spelling of `div` and `mod`."""
    if not depth:
        return rng.choice(["a", "b", "c", "a", "b", str(rng.randint(2, 9)), "LOW"])
    left, right = (write_expression(rng, rng.randrange(depth)) for _ in range(2))
    divisor = rng.choice(["d", "(-d)", "LOW", "7", "(d + 1)", "(2 * d)"])
    return rng.choice(
        [
            f"({left} {rng.choice('+-*')} {right})",
            f"({left} {rng.choice('+-')} {right} {rng.choice(['div', 'mod'])} {divisor})",
            f"({left} {rng.choice(['div', 'mod'])} {divisor} * {rng.choice(['d', '3'])})",
            f"(-({left}))",
            f"{rng.choice(['min', 'max'])}({left}, {right})",
            f"({left} {rng.choice(['<<', '>>'])} {rng.choice(['d', '2'])})",
            f"({rng.choice(['a', 'LOW', '2'])} ** {rng.choice(['e', '2'])})",
        ]
    )


@pytest.mark.not_in_ci("1", "2", "3")
@pytest.mark.parametrize("seed", range(4))
def test_every_equation_is_true_and_has_the_values_of_the_run(seed):
    rng, count = random.Random(seed), 0
    values = {name: rng.randint(-40, 40) for name in "abc"} | {"d": rng.randint(2, 5), "e": 2}
    types = dict.fromkeys("abc", "-40..40") | {"d": "2..5", "e": "0..2"}
    codes = [f"{write_expression(rng, 3)} div 11" for _ in range(40)]
    trace = explain(
        "const LOW = -3\nvar out: -1000000000000..1000000000000 = 0\nvar n: 0..40 = 0\n"
        + "".join(f"var {name}: {types[name]} = {values[name]}\n" for name in values)
        + "".join(
            f"action go{n} when n == {n} {{ out := {code}; n += 1 }}\n"
            for n, code in enumerate(codes)
        )
        + "invariant p { n < 40 or out == 1000000000000 }"
    )
    for line in list_calculations(trace):
        code, formula, result = re.fullmatch(r"`(.*)` is (.*) = (-?\d+)", line).groups()
        python = code.replace("div", "//").replace("mod", "%")
        assert calculate(formula) == int(result) == eval(python, values | {"LOW": -3}), line
        count += 1
    assert count >= 20
