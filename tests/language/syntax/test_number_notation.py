"""Numbers as code writes them: digit groups, hexadecimal, powers and shifts."""

import re

import pytest

from dsmc.base.source import Source
from dsmc.checker.api import load, program_of
from dsmc.frontend.project import Overrides, jobs_in
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.literals import NUMBER
from dsmc.frontend.syntax.parser import parse, tokenize
from dsmc.frontend.typecheck.numbers import Numbers
from tests.support.common import words
from tests.support.engines import PROVERS, run_engine
from tests.support.meaning.assertions import assert_agrees
from tests.support.spec_files import list_diagnostics

pytestmark = [pytest.mark.quick, pytest.mark.verdicts]

HEAD = "var x: 0..255\nvar n: 0..3\nvar a: bool\nvar b: bool\nconst MASK = 15\nconst SIZE = 16\n"


def compute(spec, text, *constants):
    (job,) = jobs_in(spec(f"fun id(n: 0..9999) = n\nconst V = {text}"), Overrides(constants))
    return Numbers(job.files, job.instance).value("V")


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("10_000", 10000),
        ("0x7fff_FFFF", 2147483647),
        ("0X_1f", 31),
        ("010", 10),
        ("2 ** 3 ** 2", 512),
        ("-2 ** 2", -4),
        ("(-2) ** 2", 4),
        ("3 * 2 ** 2 + 1", 13),
        ("0 ** 0", 1),
        ("2 ** id(4)", 16),
        ("2 ** if true then 3 else 4", 8),
        ("if true then 1 else 2 ** (1 div 0)", 1),
        ("sum(10 ** i for i in 0..2)", 111),
        ("3 * 2 << 2", 24),
        ("1 << 2 << 3", 32),
        ("1 << 2 ** 3", 256),
        ("(1 << 4) - 1", 15),
        ("-7 >> 1", -4),
        ("-7 >> 5000", -1),
        ("256>>2>>1", 32),
        ("256\n  >> 2", 64),
        ("2 **\n  3", 8),
        ("if 1 < 2 and 3 < 8 >>\n 1 then 1 else 0", 1),
        ("if (1 < 2, 3 < 8 >> 1) == (true, true) then 1 else 0", 1),
        ("count(1..1 << 3)", 8),
    ],
)
def test_values(spec, text, value):
    assert compute(spec, text) == value
    assert compute(spec, "0", f"V={text}") == value


@pytest.mark.parametrize("text", ["0", "1_0", "0x_f", "0XaB_c", "1_", "1__0", "0x", "0xg", "0b1"])
def test_highlighting_knows_the_same_numbers_as_the_grammar(text):
    kinds = [token.type for token in tokenize(Source("t", text))]
    assert (kinds == ["INT"]) == bool(re.fullmatch(NUMBER, text))


@pytest.mark.parametrize(
    "expression",
    ["3 ** n", "x ** 0", "x ** 1", "x ** 5", "x ** n", "(-2) ** n", "x << n", "x >> n", "x >> 9",
     "x >> (n * 1000)", "x << 2", "2 ** (n + 2)", "2 ** (4 div n)", "(4 div x) ** 0", "n ** x ** 0",
     "(x ** 2) ** 2 + x ** 2"],
)  # fmt: skip
def test_variable_operands_agree_with_the_reference_interpreter(expression):
    """Each `n` is tried alone, because a range error ends the search."""
    for counts in ("0..3", "1..3", "-1..-1"):
        assert_agrees(
            f"var x: -3..3 in -3..3\nvar n: -1..3 in {counts}\nvar out: -999..999 = 0\n"
            f"action compute when out == 0 {{ out := {expression} }}"
        )


@pytest.mark.slow
@pytest.mark.parametrize("engine", PROVERS)
def test_every_engine_computes_them(spec, engine):
    text = """var x: -2000..2000 in -2000..2000
    var n: 0..4 = 0
    var scale: 1..81 = 1
    action grow when n < 4 { n += 1; scale := scale * 3 }
    invariant powers { 3 ** n == scale and (n + 1) ** n in {1, 2, 9, 64, 625} }
    invariant round_trip { x << n >> n == x }
    invariant loses_no_bits { x >> n << n == x or n < 4 }
    """
    verdicts = words(run_engine(load(spec(text))[0], engine))
    assert [verdicts[name] for name in ("powers", "round_trip", "loses_no_bits")] == [
        "holds", "holds", "violated",
    ]  # fmt: skip


def test_literals_wherever_numbers_are_read():
    text = """message M(v: 0..0xf) delay at most {one}
    role R[{two}] {{
      var got: option<0..{ten}>
      var log: seq<seq<bool, {two}>, {two}> = []
      action go(v in 1..{ten}) when got == none {{ got := some(v); broadcast M(v) to R }}
      on {two} of M({ten}) {{ match got {{ some({ten}) => {{ log := [] }} else => {{ skip }} }} }}
    }}
    faults {{ lose at most {two} }}
    scenario s {{ R.1.go({ten}); expect R.1.got == some({ten}) }}
    model m {{ explore depth {ten}; expect {ten} states }}
    """
    spellings = [("1", "2", "10"), ("0x1", "0x2", "0xa"), ("0_1", "0_2", "1_0")]
    files = [
        parse(Source("t", text.format(one=one, two=two, ten=ten))) for one, two, ten in spellings
    ]
    assert [parsed.problems for parsed in files] == [()] * 3
    assert files[0].file == files[1].file == files[2].file


@pytest.mark.parametrize(
    "text",
    [
        "var s: seq<set<bool>>\nvar t: bool",
        "var s: seq<set<bool>>=[]",
        "var s: option<seq<set<bool>>>= none",
        "var s: option<seq<0..8 >> 1, 1 << 2>> = none",
        "var s: option<seq<bool, 8 >> 1>> = none",
        "var s: map<bool,\n  set<bool>>\nvar t: bool",
        "record Box<T> { v: T }\nvar s: Box<Box<bool>> in Box<Box<bool>>",
        "record Box<T> { v: T }\nfun f(b: Box<Box<bool>>): Box<Box<bool>> = b",
        "invariant i { forall s in set<option<bool>> where s != {}: s.len > 0 }",
        "action a { pick s in set<option<bool>>\n  assert s.len >> 2 == 0 }",
        "var x: -2 ** 7..2 ** 7 - 1",
        "message M\nrole R[4] { on start { send M to R.1 }\n on 2 ** 1 of M { skip } }",
    ],
)
def test_types_with_brackets_and_operators(spec, text):
    for layout in (text, format_source("t", text)):
        program_of(load(spec(layout))[0])


@pytest.mark.parametrize(
    ("text", "formatted"),
    [
        ("const A=0X7f_FF+1_000", "const A = 0X7f_FF+1_000"),
        ("const A = 2**8  >>  1", "const A = 2**8 >> 1"),
        ("const A = (1<<8) **  - B", "const A = (1<<8) ** -B"),
        ("var s:seq< set<0..1 << 2> > = []", "var s: seq<set<0..1 << 2>> = []"),
    ],
)
def test_format(text, formatted):
    assert format_source("t", text) == formatted + "\n"


@pytest.mark.parametrize(
    ("expression", "code", "hint"),
    [
        ("1 << 22 + n", "D108", "`(1 << 22) + n` or `1 << (22 + n)`"),
        ("x - 1 >> n", "D108", "`x - (1 >> n)` or `(x - 1) >> n`"),
        ("x >> 4 mod 16", "D108", "`(x >> 4) mod 16` or `x >> (4 mod 16)`"),
        ("2 ** -1", "D326", "`div`"),
        ("x << -1", "D326", "other direction"),
        ("2 ** (x * x)", "D325", "`min(x * x, 1000)`"),
        ("1 << 99_999_999_999", "D325", ""),
        ("10 ** 10 ** 10", "D325", ""),
        ("(9 ** 9) ** x", "D325", "`min(x, 35)`"),
        ("0x" + "f" * 4000, "D308", ""),
        ("a << 1", "D307", "numbers"),
        ("-2 ** n", "D833", "parentheses"),
        ("x & 0xff", "D101", "`x mod 256`"),
        ("(x + 1) & 0xf", "D101", "`(x + 1) mod 16`"),
        ("min(1, x >> 4 & 7)", "D101", "`(x >> 4) mod 8`"),
        ("x & 0xf0", "D101", "`x div 16 mod 16 * 16`"),
        ("x & ~7", "D101", "`x - x mod 8`"),
        ("x & 5", "D101", "`(x >> n) mod 2`"),
        ("x & (SIZE - 1)", "D101", "`x mod SIZE`"),
        ("x & ((1 << n) - 1)", "D101", "`x mod (1 << n)`"),
        ("x & MASK", "D101", "`x mod (MASK + 1)`"),
        ("(x << 2) | n", "D102", "`+`"),
        ("((x << 2) | n)", "D109", "`+`"),
        ("x|4", "D102", "`+`"),
        ("x << 4 + n << 2", "D108", "`(x << 4) + (n << 2)`"),
        ("x << 1 + x << 2 + x << 3 and x >> 4 - 1 > 0", "D108", "`(x << 1) + (x << 2)` or"),
        ("x + min(1, x << 2 + 1) << 3", "D108", "`(x << 2) + 1` or"),
        ("10 000", "D102", "`10_000`"),
        ("pow(2, n)", "D201", "`a ** n`"),
        ("x ^ n", "D102", "`**`"),
        ("x >>> 1", "D102", "`>>`"),
        ("0b101", "D102", "hexadecimal"),
        ("1e9", "D102", "`10 ** 6`"),
        ("10__000", "D102", "single `_`"),
        ("10_", "D102", "single `_`"),
        ("0xffUL", "D102", "suffix"),
        ("0xfg", "D102", "a to f"),
    ],
    ids=lambda text: text[:20],
)
def test_one_diagnostic(spec, expression, code, hint):
    (problem,) = list_diagnostics(spec(f"{HEAD}invariant i {{\n  0 != {expression}\n}}"))
    assert (problem.code, hint in problem.help) == (code, True), problem


@pytest.mark.parametrize("expression", ["-2 ** 7", "-(2 ** n)", "(-2) ** n", "x - 2 ** n"])
def test_a_sign_that_cannot_mislead_gets_no_warning(spec, expression):
    assert list_diagnostics(spec(f"{HEAD}invariant i {{ 0 != {expression} }}")) == ()


def test_a_power_of_constants_may_be_out_of_range_in_dead_code(spec):
    assert list_diagnostics(spec(HEAD + "action grow { if SIZE < 8 { x := 2 ** SIZE } }")) == ()
    assert [one.code for one in list_diagnostics(spec(HEAD + "action grow { x := 2 ** 8 }"))] == [
        "D302"
    ]


def test_each_expression_reports_its_first_ambiguous_shift():
    text = f"const A = {' + '.join(['1 << 2'] * 50)}\nconst B = 3 >> 1 - 1"
    problems = parse(Source("t", text)).problems
    assert [one.span.text for one in problems] == ["1 << 2 + 1 << 2", "3 >> 1 - 1"]
