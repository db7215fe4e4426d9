"""Products, quotients and narrow results of wide values are decided at real width."""

import pytest

from dsmc import Options, load
from dsmc.backends.symbolic.paths import Explorer
from dsmc.checker.api import check
from dsmc.smt.linear import solver
from dsmc.smt.linear.constraints import Constraint, is_nonlinear
from tests.support.common import words

HEAD = """const TOP = 1000000000
type Money = 0..TOP
var x: 0..TOP * TOP = 0
var y: 0..TOP * TOP = 0
var n: 0..4 = 0
"""
#: The number of the first line after the head.
LINE = HEAD.count("\n") + 1


@pytest.fixture
def run(spec):
    def run(text):
        (job,) = load(spec(HEAD + text))
        return check(job, Options(threads=1, engine="symbolic"))

    return run


def get_last_state(report, name):
    return report.result(name).trace.states[-1]


def test_partial_refunds_stay_within_the_charge(run):
    report = run("""var price: Money = 0
        var left: Money = 0
        action sell(p in 1..TOP, units in 1..TOP) when n == 0 {
          n := 1; price := p; left := units; x := p * units
        }
        action refund(units in 1..left) when n in 1..2 { n += 1; left -= units; y += price * units }
        invariant within { y <= x }
        invariant below { n < 3 or y < x }""")
    assert words(report) == {"within": "holds", "below": "violated"}
    assert get_last_state(report, "below").items() >= {"x": 2, "y": 2, "price": 1}.items()


@pytest.mark.parametrize(
    ("value", "claim", "last"),
    [("a * a", "x != 1522756", 1234**2), ("a * b * c", "x < 1000000 or x mod 2 == 0", 1_000_001)],
)
def test_a_counterexample_has_the_smallest_factors(run, value, claim, last):
    report = run(f"""action put(a in 0..100000, b in 1..100000, c in 1..100000) when n == 0 {{
          require b > 100; n := 1; x := {value}
        }}
        invariant claim {{ {claim} }}""")
    assert get_last_state(report, "claim")["x"] == last


def test_rounded_shares_of_a_wide_divisor(run):
    report = run("""var pot: Money = 0
        action split(p in 1..TOP, a in 1..TOP, b in 1..TOP) when n == 0 {
          n := 1; pot := p; x := p * a div (a + b); y := p * b div (a + b)
        }
        invariant no_more { x + y <= pot }
        invariant exact { x + y == pot }""")
    assert words(report) == {"no_more": "holds", "exact": "violated"}


def test_a_factor_with_99_values_does_not_fork_and_a_long_run_is_built(run):
    report = run("""var delay: 0..30 = 0
        action buy(a in 1..1000000, k in 1..99, b in 1..1000000, m in 1..99) when n == 0 {
          n := 1; x := ((a * k + b * m) * 23 + 50) div 100
          y := (a * k * 23 + 50) div 100 + (b * m * 23 + 50) div 100
        }
        action wait when n == 1 and delay < 30 { delay += 1 }
        invariant covered { delay < 30 or y <= x }""")
    assert get_last_state(report, "covered").items() >= {"x": 1, "y": 2}.items()
    assert report.statistics.states <= 32


@pytest.mark.parametrize(("most", "word"), [(500_000_000, "holds"), (150_000_000, "violated")])
def test_a_loop_that_adds_products_is_widened(run, most, word):
    report = run(f"""action buy(p in 1..1000000, k in 1..99) when x + p * k <= 500000000 {{ x += p * k }}
        invariant capped {{ x <= {most} }}""")
    assert words(report) == {"capped": word}


@pytest.fixture
def leave_products_open(monkeypatch):
    has_solution = solver.LinearSolver.has_solution

    def give_up(self, facts):
        if is_nonlinear(one for one in facts if isinstance(one, Constraint)):
            raise solver.OpenQueryError
        return has_solution(self, facts)

    monkeypatch.setattr(solver.LinearSolver, "has_solution", give_up)


@pytest.mark.usefixtures("leave_products_open")
def test_an_open_query_names_the_product(run):
    report = run("""action put(a in Money, b in Money) when n == 0 {
          if a * b == 7 { n := 1 }
        }
        invariant low { n < 2 }""")
    assert words(report)["low"] == "unknown"
    assert f"Z3 left open at spec.dsm:{LINE + 1} (`a * b`)" in report.result("low").note


@pytest.mark.usefixtures("leave_products_open")
@pytest.mark.parametrize(("guard", "starts_over"), [("a * b != 7", False), ("true", True)])
def test_an_open_query_falls_back_to_forking(run, guard, starts_over):
    """Only a product in a stored state needs a new search, which keeps the earlier counterexample."""
    report = run(f"""action put(a in 1..TOP, b in 11..20 + 60) when n == 0 and b <= 20 and {guard} {{
          n := 1; x := a * b
        }}
        invariant idle {{ n == 0 }}
        invariant not_prime {{ x != 101 }}
        invariant not_square {{ x != 169 }}""")
    assert words(report) == {"idle": "violated", "not_prime": "holds", "not_square": "violated"}
    assert any("started over" in note for note in report.notes) == starts_over


@pytest.mark.parametrize(
    "value", ["min(c, 30)", "c mod 31", "fee_of(c)", "max(0, 30 - c)", "c div 33333333"]
)
def test_a_narrow_result_does_not_fork(run, monkeypatch, value):
    monkeypatch.delattr(Explorer, "settle")
    report = run(f"""var fees: seq<0..30, 2> = []
        fun fee_of(c: Money): 0..30 = if c < 30 then c else 30
        action pay(c in Money) when fees.len < 2 {{ fees += {value} }}
        invariant other {{ fees != [17, 29] }}""")
    assert list(get_last_state(report, "other")["fees"]) == [17, 29]
    assert report.statistics.states <= 7


def test_a_narrow_result_forks_where_it_is_a_key(run):
    report = run("""var seen: set<0..11> = {}
        var hits: map<0..11, bool> = [k: false for k in 0..11]
        action pay(c in Money) when n == 0 { n := 1; seen += c mod 12; hits[c mod 12] := true }
        invariant agree { forall k in 0..11: hits[k] == (k in seen) }""")
    assert words(report) == {"agree": "holds"}
    assert report.statistics.states == 13


#: An action that needs `x`, and the least `x` for which it is not enabled.
AT_REST = {
    "a remainder of the state": ("() when x mod 2 == 0 or x mod 2 == 1", None),
    "a remainder of a quotient": ("() when (x div 10) mod 10 < 7", 70),
    "a remainder of a choice": ("(v in Money) when (x + v) mod 1000 == 0", None),
    "a short choice": ("(v in 0..500) when (x + v) mod 1000 == 0", 1),
    "a check digit": ("(v in Money) when (3 * v + x) mod 1000 == 0", None),
    "two choices": ("(v in Money, w in Money) when (6 * v + 10 * w + x) mod 4 == 0", 1),
    "a product of the state": ("() when x * (x + 1) div 2 <= 500500", 1001),
    "a product of choices": ("(v in 1..1000, w in 1..1000) when v * w >= x", 1_000_001),
    "a chosen divisor": ("(v in 1..TOP) when x div v <= 1", None),
}


@pytest.mark.parametrize("name", AT_REST)
def test_rest_is_decided_with_arithmetic(run, name):
    head, stuck = AT_REST[name]
    report = run(f"""fair action put(v in Money) when n == 0 {{ n := 1; x := v }}
        fair action finish{head.replace("()", "").replace("when", "when n == 1 and (")}) {{ n := 2 }}
        quiescent done {{ n == 2 }}""")
    assert words(report) == {"done": "holds" if stuck is None else "violated"}
    assert stuck is None or get_last_state(report, "done")["x"] == stuck


def test_a_process_that_branches_on_a_remainder_has_no_deadlock(run):
    report = run("""role Shop { process {
          pick cents in Money
          if cents mod 2 == 0 { x := 1 } else { x := 2 }
          atomic { pick k in 1..TOP; if cents * k mod 7 == 3 { y := 1 } else { y := 2 } }
        } }""")
    assert words(report) == {"no_deadlock": "holds"}


def test_an_open_query_for_a_run_names_the_property(spec, monkeypatch):
    def leave_open(*_):
        raise solver.OpenQueryError

    monkeypatch.setattr(solver.LinearSolver, "minimise", leave_open)
    text = "action put(a in Money, b in Money) { x := a * b }\ninvariant low { x != 35 }"
    report = check(*load(spec(HEAD + text)), Options(threads=1, engine="symbolic", hunt=False))
    assert f"Z3 left open at spec.dsm:{LINE + 1}" in report.result("low").note
