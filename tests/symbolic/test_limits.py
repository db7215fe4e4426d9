"""When the symbolic engine is used, and what it says if it cannot finish."""

import subprocess
import sys

import pytest

from dsmc import Limits, Options, load
from dsmc.backends.symbolic.machine import SymbolicMachine
from dsmc.checker.api import check
from dsmc.engine.stop import Cause
from dsmc.reduce.plan import Reductions
from tests.support.common import ROOT, size, words
from tests.support.interrupts import interrupted

HEAD = """spec wide
const TOP = 1000000000
const SQUARES = [k: k * k for k in 0..299]
var x: 0..TOP = 0
var y: 0..TOP = 0
var n: 0..40 = 0
"""
#: The number of the first line after the head.
LINE = HEAD.count("\n") + 1
LONG = """action put(v in 0..TOP) when n < 40 and v != x { n += 1; y := x; x := v }
invariant differ { n == 0 or x != y }
"""


@pytest.fixture
def run(spec):
    def run(text, **options):
        (job,) = load(spec(HEAD + text))
        return check(job, Options(threads=1, **options))

    return run


@pytest.mark.not_in_ci("1000000000")
@pytest.mark.parametrize(("top", "is_imported"), [(63, False), (10**9, True)])
def test_only_a_wide_choice_imports_the_engine(spec, top, is_imported):
    text = HEAD.replace("1000000000", str(top)) + "action put(v in 0..TOP) { x := v }\n"
    path = spec(text + "invariant low { x < 60 }\ninvariant same { y == 0 }\n")
    program = """import sys, dsmc
(job,) = dsmc.load(sys.argv[1])
print(*(result.word for result in dsmc.check(job).results))
prefixes = ("dsmc.backends.symbolic", "dsmc.search.symbolic", "dsmc.smt.linear")
print(any(name.startswith(prefixes) for name in sys.modules))"""
    command = [sys.executable, "-c", program, str(path)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=True)
    assert done.stdout.split() == ["violated", "holds", str(is_imported)]


@pytest.mark.parametrize("top", [100, 10_000])
def test_a_moderate_range_keeps_its_explicit_counts(run, top):
    text = f"action put(v in 0..{top}) when n == 0 {{ n := 1; x := v }}\n"
    report = run(text + f"invariant low {{ x + n <= {top + 1} }}")
    assert words(report) == {"low": "holds"}
    assert report.statistics.engine.name != "symbolic"
    assert size(report) == (top + 2, top + 1)


@pytest.mark.parametrize("to_the_end", [False, True])
def test_a_condition_on_the_first_choice_can_leave_few_combinations(run, to_the_end):
    text = """action put(v in 0..70000, w in 0..70000)
        when n == 0 and SQUARES[v mod 300] == 49 and v < 300 { n := 1; x := w mod 2 }\n"""
    report = run(text + "invariant low { x < 2 }", to_the_end=to_the_end)
    assert words(report) == {"low": "holds"}
    assert size(report) == (3, 70_001)


UNSUPPORTED = {
    "a loop or quantifier over": (
        "action put(v in 0..TOP) when (exists w in 0..TOP: w * w == v) { x := v }"
    ),
    "does not close": (
        "action add(v in 0..TOP) when x + 1 < TOP and (n == 0 or v == x + 1) and (n > 0 or v == 0)"
        " { n := 1; x := v }"
    ),
}


@pytest.mark.parametrize("operation", UNSUPPORTED)
@pytest.mark.usefixtures("early_open_loops")
def test_an_unsupported_step_is_unknown_with_its_line(run, operation):
    report = run(UNSUPPORTED[operation] + "\ninvariant apart { x + y + n != TOP - 2 }", hunt=False)
    result = report.results[0]
    assert set(words(report).values()) == {"unknown"}
    assert report.statistics.cause is Cause.UNSUPPORTED
    assert operation in result.note
    assert f"spec.dsm:{LINE}" in result.note


def test_an_unsupported_property_leaves_the_others_decided(run):
    root = "invariant root { exists k in 0..40000: k * k >= x }"
    report = run(f"{root}\n{LONG.replace('40', '2')}", hunt=False)
    assert words(report) == {"root": "unknown", "differ": "holds"}
    assert f"a loop or quantifier over 40,001 values at spec.dsm:{LINE}" in report.results[0].note


def test_an_open_query_is_unknown_with_its_line(run, monkeypatch):
    monkeypatch.setattr("z3.Z3_solver_check", lambda *_: 0)
    text = """invariant low { x + y <= 2 * TOP }
    action put(v in 0..TOP, w in 0..TOP) when n == 0 { n := 1; x := v; y := w }"""
    result = run(text).results[0]
    assert result.word == "unknown"
    assert f"a query that Z3 left open at spec.dsm:{LINE}" in result.note


@pytest.mark.parametrize(
    ("limits", "cause"),
    [
        (Limits(states=10), Cause.STATE_LIMIT),
        (Limits(seconds=1e-6), Cause.TIME_LIMIT),
        (Limits(memory=1), Cause.MEMORY_LIMIT),
    ],
)
def test_a_limit_gives_unknown(run, limits, cause):
    report = run(LONG, limits=limits)
    assert words(report)["differ"] == "unknown"
    assert report.statistics.cause is cause


def test_ctrl_c_gives_unknown(run, monkeypatch):
    monkeypatch.setattr(SymbolicMachine, "list_steps", interrupted(SymbolicMachine.list_steps, 5))
    report = run(LONG)
    assert words(report)["differ"] == "unknown"
    assert report.statistics.cause is Cause.INTERRUPTED


def test_results_are_repeatable(spec, monkeypatch):
    """Neither the hashes of a process nor what Z3 was asked before may matter."""
    text = LONG.replace("40", "4") + "invariant odd { n < 3 or (x + y) mod 1000 != 777 or x < y }"
    program = """import sys, dsmc
for _ in range(2):
    report = dsmc.check(dsmc.load(sys.argv[1])[0])
    counts = report.statistics
    trace = report.results[1].trace.render("text")
    print(repr((counts.states, counts.transitions, counts.pruned, counts.queries, trace)))"""
    command, lines = [sys.executable, "-c", program, str(spec(HEAD + text))], []
    for seed in "12":
        monkeypatch.setenv("PYTHONHASHSEED", seed)
        done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=True)
        lines += done.stdout.splitlines()
    assert lines == lines[:1] * 4
    assert "777" in lines[0]


@pytest.mark.parametrize(("size", "is_noted"), [(3, False), (7, True)])
def test_a_symmetry_that_is_too_large_is_noted(spec, size, is_noted):
    text = f"""role R[{size}] {{
      var v: 0..1000000000 = 0
      action put(w in 1..1000000000) when idle {{ v := w; idle := false }}
    }}
    var idle: bool = true
    invariant one {{ forall a in R, b in R: a == b or a.v == 0 or b.v == 0 }}"""
    (job,) = load(spec(text))
    report = check(job, Options(threads=1, reductions=Reductions(after=0)))
    assert words(report) == {"one": "holds"}
    assert any("symmetry of R was not used" in note for note in report.notes) == is_noted
