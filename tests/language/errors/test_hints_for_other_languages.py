"""Habits from TLA+, Python and C get one hint that fits."""

import pytest

from dsmc.base.source import Source
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.frontend.syntax.parser import parse
from tests.support.common import MODELS, SPECS, jobs_of
from tests.support.spec_files import list_diagnostics

pytestmark = pytest.mark.quick

HEAD = "var x: 0..3\nvar a: bool\nvar b: bool\nvar s: set<0..3>\naction up { x := 1 }\n"
CONDITIONS = {
    "x # 1": "`!=`",
    "(x # 1)": "`!=`",
    "a # b": "`!=`",
    "x == 0 or a # (x > 1) and b": "`!=`",
    "forall p, q in s: p # q => a": "`!=`",
    "x /= 1": "`!=`",
    "x ≤ 1": "`<=`",
    "a \\land b": "`and`",
    "x // 2 == 0": "`div`",
    "ENABLED up": "enabled(action)",
    "(CHOOSE i \\in s: i > 0) == 1": "`choose x in S: p`",
    "IF a THEN b ELSE a": "`if c then a else b`",
    "s in SUBSET s": "`subsets(S)`",
    "<<x, x>> == (1, 1)": "`(a, b)`",
    "x in <<1, 2>>": "`(a, b)`",
    "x in Nat": "`0..9`",
    "a ~> b": "leads to",
    "all(x < n for n in s)": "`forall",
    "any(x < n for n in s)": "`exists",
    "(1 if a else 2) == x": "`if c then a else b`",
    "x is not None": "`!=`",
    "0 <= x < 3": "do not chain",
    "s == set()": "`{}`",
    "s | {1} == s": "`union`",
    "(s and s) == s": "`intersect`",
    "(int) a == 1": "no casts",
    "x < 1.5": "use integers",
    "a whn if a then count(y for y in s if b) > 1 else a": "",
}
STATEMENTS = {
    "pass": "`skip`",
    "do { skip } while (a)": "`while c",
    "try { skip } except { skip }": "`catch`",
    "x *= 2": "`x := x * 2`",
    "for (i = 0; i < 2; i++) { skip }": "`for i in",
    "x := 1 || a := true": "`;`",
    "with i \\in s { x := i }": "`pick",
    'assert(a, "message")': "without parentheses",
    "x := 1 // it's set": "`#`",
    "x := 1 (* set *)": "`#`",
    "if x # 1 { skip }": "`!=`",
    "a := a # b": "`!=`",
}
DECLARATIONS = {
    "/* two\n lines */": "`#`",
    "\\* it's a comment": "`#`",
    '"""A docstring\nof two lines."""': "`#`",
    "---- MODULE m ----": "`spec NAME`",
    "VARIABLES y, z": "`var x",
    "Inv == x < 3": "`invariant`",
    "def f(n): return n": "`fun",
    "int y = 0;": "`var x",
    "var y: list[bool]": "`seq<T, N>`",
    '#include "other.dsm"': "`import`",
    "invariant i { x # 1 }": "`!=`",
    "message M(n: bool)\nrole R { on start { broadcast M(true) } }": "recipient",
    "const N = 1\nmessage M(k: bool, n: 0..1)\nrole R { on M { x := n } }": "`M(k, n)`",
}


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        *((f"invariant i {{\n  {text}\n}}", hint) for text, hint in CONDITIONS.items()),
        *((f"action act {{\n  {text}\n}}", hint) for text, hint in STATEMENTS.items()),
        *DECLARATIONS.items(),
    ],
)
def test_one_hint(spec, text, hint):
    (problem,) = list_diagnostics(spec(HEAD + text))
    assert hint in problem.help if hint else "if c then" not in problem.help


@pytest.mark.parametrize(
    "line",
    [
        "require a # b is set later",
        "x := x # 1",
        "x := 0 # x",
        "require a # up",
        "x := x -- x # a // b",
    ],
)
def test_an_ordinary_comment_gets_no_warning(spec, line):
    assert list_diagnostics(spec(f"{HEAD}action act {{\n  {line}\n}}")) == ()


@pytest.mark.slow
def test_no_shipped_comment_reads_as_code():
    for path in (*SPECS, *MODELS):
        parsed = parse(Source.read(path))
        if parsed.inequalities or "#include" in parsed.source.text:
            assert "D835" not in [
                warning.code for warning in estimate_warnings(jobs_of(path)[0])
            ], path
