"""What the report of a check with wide choices claims, and the reasons that it gives for "unknown"."""

import pytest

from dsmc import Limits, Options, load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check
from dsmc.checker.plan import race
from dsmc.checker.review import covering
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.reports.commands.check import report_text
from dsmc.reports.coverage import coverage_text
from dsmc.reports.json import as_data
from tests.support.common import ROOT, words

HEAD = "const TOP = 1000000000\ntype Money = 0..TOP\n"


@pytest.fixture
def run(spec):
    def run(text, **options):
        (job,) = load(spec(HEAD + text))
        return check(job, Options(threads=1, **options), on_smaller=None)

    return run


PAY = "var x: Money = 0\naction pay(cents in 1..TOP) when x == 0 { x := cents }\n"


@pytest.mark.parametrize(
    ("rest", "heading"),
    [
        ("invariant fits { x <= TOP }", "holds for every"),
        ("invariant fits { x <= TOP }\nreachable large { x > 500 }", "holds for every"),
        ("invariant fits { x <= TOP }\nexplore while x < 100", "wide choices:"),
        ("reachable large { x > 500 }", "wide choices:"),
    ],
)
def test_only_a_proof_for_all_values_says_so(run, rest, heading):
    report = run(PAY + rest, to_the_end=True)
    assert report.statistics.complete
    assert f"{heading} `cents` in 1..1,000,000,000" in report_text(report)


HALVE = """var left: Money in Money
var other: Money in Money
var rounds: 0..2 = 0
fair action halve when rounds < 2 { rounds += 1; left := left div 2 }
"""
ENDS = "eventually ends { rounds == 2 }\n"
NOT_AT_END = "a formula that depends on more than the last state of a run"


@pytest.mark.parametrize(
    ("rest", "options", "reason"),
    [
        ("ltl p { (left > 0) until (rounds == 2) }", {}, NOT_AT_END),
        ("ltl p { next (rounds == 1) }", {}, NOT_AT_END),
        ("ltl p { eventually (rounds == 0) or eventually always (left < 0) }", {}, NOT_AT_END),
        (
            "eventually always p { exists k in 0..5000: k * k <= left }",
            {},
            "a loop or quantifier",
        ),
        ("eventually p { rounds == 2 }\nexplore while rounds < 3 - left", {}, "`explore while`"),
        ("eventually p { rounds == 0 }", {"fair": False}, "without fairness"),
        ("eventually p { rounds == 2 }", {"reductions": NO_REDUCTIONS}, "reduction `quiescence`"),
        (
            "var lit: bool\nfair action flip { lit := not lit }\neventually p { lit }",
            {},
            "unless every run is proved to end",
        ),
    ],
)
def test_undecided_liveness_has_its_own_reason(run, rest, options, reason):
    result = run(HALVE + rest, **options).result("p")
    assert result.word == "unknown"
    assert reason in result.note


def test_a_refused_formula_keeps_its_reason_beside_a_decided_one(run):
    report = run(HALVE + ENDS + "ltl lasts { (left > 0) until (rounds == 2) }")
    assert words(report) == {"ends": "holds", "lasts": "unknown"}
    assert NOT_AT_END in report.result("lasts").note


CLOCK = """var now: Money = 0
action tick(ms in 1..1000) when now + ms <= TOP { now += ms }
"""


@pytest.mark.usefixtures("early_open_loops")
def test_a_search_that_gives_up_keeps_its_reason_after_an_earlier_attempt(run):
    text = CLOCK + "invariant early { now < 900000000 }\ninvariant fits { now + now <= 2 * TOP }"
    report = run(text, engine="symbolic", reductions=Reductions(after=5), hunt=False)
    assert words(report) == {"early": "unknown", "fits": "holds"}
    assert report.result("early").verified
    assert "does not close" in report.result("early").note
    assert not report.statistics.complete


@pytest.mark.usefixtures("early_open_loops")
def test_coverage_gives_up_counting_a_wide_space(run, monkeypatch):
    monkeypatch.setattr(covering, "COUNTED_TRANSITIONS", 10_000)
    late = "action late when now > 5000 { now := 0 }\n"
    report = run(CLOCK + late, coverage=True, engine="symbolic")
    assert not report.coverage.is_counted
    assert [count for _, count in report.coverage.counts] == [1, 1]


@pytest.mark.usefixtures("early_open_loops")
def test_coverage_enumerates_nothing_after_the_symbolic_engine_has_won(run, monkeypatch):
    monkeypatch.setattr(race, "HEAD_START", 0.0)
    report = run(CLOCK + "invariant started { now >= 0 }", coverage=True)
    engines = {
        one.statistics.engine.name
        for one in report.attempts
        if one.variant == "coverage" and one.statistics
    }
    assert engines == {"symbolic"}
    assert "runs     4  action tick" in coverage_text(report)


def test_coverage_counts_a_small_space_after_a_symbolic_check(run):
    text = "var x: 0..100 = 0\naction put(v in 1..100) when x == 0 { x := v }"
    report = run(text, coverage=True, engine="symbolic")
    assert report.coverage.is_counted
    assert [count for _, count in report.coverage.counts] == [100]


def test_unfinished_coverage_does_not_say_never(run):
    text = "var x: Money = 0\naction up { x += 1 }\naction late when x > 5000 { x := 0 }"
    shown = coverage_text(run(text, coverage=True, limits=Limits(states=100)))
    assert "not yet     5  action late" in shown
    assert "never" not in shown


def test_the_keys_of_coverage_are_documented(run):
    page = (ROOT / "docs/reference/formats.md").read_text(encoding="utf-8")
    section = page.partition("the key `coverage` has")[2].partition("An entry of")[0]
    coverage = as_data(run(PAY, coverage=True))["coverage"]
    assert coverage["counted"] is False
    assert all(f"`{key}`" in section for key in (*coverage, *coverage["points"][0]))


SIGNED = """message Bid(cents: Money) signed
role A[2] { var seen: bool
  action bid when not seen { broadcast Bid(1) to A }
  on Bid(c) { seen := RULE } }
"""


@pytest.mark.parametrize(
    "text",
    [
        "history tx: transactions<0..1, Money> = 0\n"
        "role C { process { tx.begin; tx.read_where(0, 0, 1..4); tx.commit } }",
        "message V(c: Money)\nrole A[2] { var x: Money = 0\n on start { broadcast V(1) to A }\n"
        "on 2 of V(c) from A { x := c } }",
        SIGNED.replace("RULE", "signed(Bid(c), A.1)"),
        SIGNED.replace("RULE", "true") + "faults { byzantine A at most 1 replaying }",
        "history h: kv<Money, bool>\nrole C { process { begin h.get(1); end h.get -> none } }\n"
        "guarantee convergent(h)",
    ],
    ids=["read_where", "quorum", "signed", "replaying", "convergent"],
)
def test_a_table_for_each_wide_value_is_refused_with_its_limit(run, text):
    with pytest.raises(Mistakes) as caught:
        run(text)
    (error,) = caught.value.diagnostics
    assert error.code == "D306"
    assert "4096" in error.message
