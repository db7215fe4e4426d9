"""Verdicts and counterexamples of the symbolic engine at real width, through a whole check."""

import os
import subprocess
import sys

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.checker.plan import race
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.reports.commands.check import report_text
from dsmc.reports.json import as_data
from dsmc.search.symbolic import widening

HEAD = "const TOP = 1000000000\ntype Money = 0..TOP\n"


@pytest.fixture
def run(spec):
    def run(text, **options):
        (job,) = load(spec(HEAD + text))
        return check(job, Options(threads=1, **options), on_smaller=None)

    return run


def test_a_false_test_of_a_range_is_quoted_whole(spec):
    (job,) = load(
        spec("""const TOP = 9
        role A {
          var x: 0..3 = 0
          var y: 0..3 = 0
          process { await x + y in 5..TOP; x := 1; y := 1 }
        }
        no deadlock""")
    )
    assert "`x + y in 5..TOP` is false: `x + y` is 0" in check(job).results[0].trace.render("text")


def test_a_range_is_quoted_whole_in_a_bound_and_in_the_coverage(run):
    text = "var x: 0..9 = 3\naction reset when x in 0..1 { x := 0 }\nexplore while x in 0..8"
    report = run(text, coverage=True)
    assert "within `x in 0..8`\n" in report_text(report)
    assert [span.text for span in report.coverage.never_true] == ["x in 0..1"]
    assert not report.coverage.never_false


def test_the_report_shows_what_z3_did(run):
    report = run("""var x: Money = 0
        action add(cents in Money) when x + cents in Money { x += cents }
        invariant fits { x <= TOP }""")
    pruned = report.statistics.pruned
    assert pruned > 0
    assert report.statistics.pruned_by_intervals > 0
    line = f"holds for every `cents` in 0..1,000,000,000; 2 symbolic states; Z3 pruned {pruned} branches"
    assert line in report_text(report)
    data = as_data(report)["symbolic"]
    assert data["choices"] == [{"name": "cents", "values": "0..1,000,000,000"}]
    assert (data["states"], data["pruned"]) == (2, pruned)


@pytest.mark.parametrize(
    ("condition", "smallest"),
    [("t > -500 and t < 900", -500), ("t > -900 and t < 500", 500), ("t mod 1000 != 999", -1)],
)
def test_a_counterexample_has_the_value_nearest_to_zero(run, condition, smallest):
    report = run(f"""var t: -TOP..TOP = 0
        action put(a in -TOP..TOP) when t == 0 {{ t := a }}
        invariant i {{ {condition} }}""")
    assert report.result("i").trace.states[-1]["t"] == smallest


@pytest.mark.parametrize(("lost", "verdict"), [(-1, Verdict.HOLDS), (777777, Verdict.VIOLATED)])
def test_a_set_of_wide_values_can_be_read(run, lost, verdict):
    report = run(f"""history h: set<Money> = {{5}}
        role C {{
          var s: set<Money> = {{5}}
          process {{
            pick v in Money
            begin h.add(v); if v != {lost} {{ s += v }}; end h.add
            begin h.read; end h.read -> s
          }}
        }}
        guarantee linearizable(h)""")
    assert report.result("linearizable").verdict is verdict


@pytest.mark.parametrize(("limit", "verdict"), [("TOP", Verdict.HOLDS), (500000, Verdict.VIOLATED)])
def test_liveness_is_decided_if_every_run_ends(run, limit, verdict):
    report = run(f"""message Pay(cents: Money)
        message Ok
        role Client {{
          var paid: bool = false
          process {{ pick c in Money; send Pay(c) to Bank; receive {{ Ok {{ paid := true }} }} }}
        }}
        role Bank {{ on Pay(cents) {{ if cents <= {limit} {{ reply Ok }} }} }}
        eventually done {{ Client.1.paid }}""")
    assert report.result("done").verdict is verdict


def test_other_liveness_is_unknown(run):
    report = run("""var x: Money = 0
        fair action put(v in Money) { x := v }
        eventually done { x == 7 }
        invariant fits { x + x <= 2 * TOP }""")
    assert report.result("fits").verdict is Verdict.HOLDS
    assert cause_of(report.result("done").note) is Cause.UNSUPPORTED


def test_a_loop_that_collects_wide_values_is_unknown(run, monkeypatch):
    monkeypatch.setattr(widening, "MOST_WORK", 0.0)
    report = run("""var seen: set<Money> = {}
        action add(v in Money) { seen += v }
        invariant fits { forall v in seen: v + v <= 2 * TOP }""")
    note = report.result("fits").note
    assert "keeps adding wide values" in note
    assert ":4" in note


def test_widening_proves_a_loop_of_many_rounds(run):
    report = run(
        """var a: Money in 0..100
        var b: Money = 0
        var total: Money = a
        action deposit(n in 1..10000) when total + n in Money { a += n; total += n }
        action move(n in 1..5000) when n <= a { a -= n; b += n }
        invariant conserved { a + b == total }""",
        engine="symbolic",
    )
    assert report.result("conserved").verdict is Verdict.HOLDS
    assert any("widened" in note for note in report.notes)


@pytest.mark.usefixtures("early_open_loops")
def test_widening_does_not_prove_what_fails_after_many_rounds(run):
    report = run(
        """var now: Money = 0
        action advance(ms in 1..1000) when now + ms in Money { now += ms }
        invariant early { now < 900000000 }
        invariant fits { now + now <= 2 * TOP }""",
        engine="symbolic",
        hunt=False,
    )
    assert report.result("fits").verdict is Verdict.HOLDS
    assert "does not close" in report.result("early").note
    assert report.statistics.stopped == report.result("early").note
    assert "exhaustive" not in report_text(report)


def test_a_cached_run_with_an_observer_is_checked_again(spec, tmp_path):
    path = spec(
        HEAD
        + """history h: register<Money> = 0
        role C { process { pick v in Money; begin h.write(v); end h.write; begin h.read; end h.read -> 0 } }
        guarantee linearizable(h)"""
    )
    command = [sys.executable, "-m", "dsmc", "check", str(path), "--threads", "1"]
    env = os.environ | {"DSMC_CACHE": str(tmp_path / "cache")}
    codes = [
        subprocess.run(command, env=env, capture_output=True, check=False).returncode for _ in "12"
    ]
    assert codes == [1, 1]


MILLION = """var a: 0..1000000 = 0
    var b: 0..1000000 = 0
    action put(v in 0..1000000) { b := a; a := v }
    invariant apart { a - b != 1000001 }"""


def test_the_symbolic_engine_takes_over_from_a_long_search(run, monkeypatch):
    monkeypatch.setattr(race, "HEAD_START", 0.01)
    report = run(MILLION)
    assert report.result("apart").verdict is Verdict.HOLDS
    assert "python" in [one.statistics.engine.name for one in report.attempts]
    assert report.statistics.engine.name == "symbolic"


def test_the_symbolic_engine_takes_over_at_a_limit_on_states(run):
    report = run(MILLION, limits=Limits(100))
    assert report.result("apart").verdict is Verdict.HOLDS
    assert report.statistics.engine.name == "symbolic"


def test_a_range_that_is_wide_only_in_some_state_goes_to_the_symbolic_engine(run):
    report = run("""var left: Money = TOP
        action spend(cents in 0..left) { left -= cents }
        reachable odd { left == 12345 }""")
    assert report.result("odd").steps == 1
    assert report.statistics.engine.name == "symbolic"
