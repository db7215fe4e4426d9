"""Hunts among boundary values, and the test for stalls, through a whole check."""

import pytest

from dsmc import Limits, Options, load
from dsmc.backends.symbolic.paths import Explorer, UnsupportedError
from dsmc.checker.api import check
from dsmc.checker.plan import schedule
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.run import boundaries
from dsmc.engine.stop import Cause, cause_of
from dsmc.reduce.plan import NO_REDUCTIONS
from dsmc.reports.commands.check import report_text
from dsmc.search.symbolic import space
from tests.support.common import words
from tests.support.hunts import edit_share, run_at_once
from tests.support.interrupts import interrupted

HEAD = "const TOP = 1000000000\ntype Money = 0..TOP\nvar x: Money = 0\nvar n: 0..2 = 0\n"
#: The symbolic engine gives up at once, because of `refuse_wide_divisors`.
DIVIDES = "var y: Money = 0\naction divide(d in 1..TOP) when y == 0 { y := TOP div d }\n"


@pytest.fixture(autouse=True)
def refuse_wide_divisors(monkeypatch):
    """Stand in for a query that Z3 leaves open, which would take seconds."""

    def refuse(_, operands, few, span):
        raise UnsupportedError("a wide divisor", span)

    monkeypatch.setattr(Explorer, "settle_operand", refuse)


@pytest.fixture
def run(spec):
    def run(text, **options):
        (job,) = load(spec(HEAD + text))
        options = Options(threads=1, compiler="tcc", **options)
        return check(job, options, on_smaller=None)

    return run


def list_hunts(report):
    return [one for one in report.attempts if "wide ranges" in one.variant]


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("action put(v in Money) when n == 0 { n := 1; x := v }\ninvariant p { x < TOP }", 10**9),
        (
            "action put when n == 0 { n := 1; pick v in Money; x := v }\ninvariant p { x != 777 }",
            777,
        ),
        (
            "var left: Money = 987654321\naction put(v in Money) when v < left { x := v }\n"
            "invariant p { x + 1 < left }",
            987654320,
        ),
        (
            "record Line { price: Money, units: 1..TOP }\n"
            "action put(l in Line) when n == 0 { n := 1; x := l.price div l.units }\n"
            "invariant p { x != TOP div 2 }",
            5 * 10**8,
        ),
        (
            "init { pick v in 1..TOP; x := TOP - TOP div v }\ninvariant p { x != TOP div 2 }",
            5 * 10**8,
        ),
        (
            "action put(v in 0..2**64 - 1) when n == 0 { n := 1; x := v div 2**40 }\n"
            "invariant p { x < 2**24 - 1 }",
            2**24 - 1,
        ),
    ],
    ids=["end", "constant", "end in the state", "record", "initial value", "64 bits"],
)
def test_a_hunt_finds_what_the_engine_gives_up_on(run, text, value):
    report = run(text.replace("p {", "p { TOP mod (x + 2) == x + 2 or"))  # never, but unsupported
    result = report.result("p")
    assert (result.word, result.shortest, result.note) == ("violated", False, boundaries.FOUND)
    assert result.trace.states[-1]["x"] == value
    assert not report.statistics.stopped
    assert boundaries.FOUND in report_text(report)


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("action put(v in Wide) when n < 2 { n += 1; a := b; b := v }", (-1, -1)),
        ("action put when n < 2 { n += 1; pick v in Wide; a := b; b := v }", (-1, -1)),
        ("init { pick v in Wide; a := v; pick w in Wide; b := w }", (-1, -1)),
        ("action put(v in Wide, w in Wide) when w < -5 { a := v; b := w }", (-1, -6)),
    ],
    ids=["argument", "pick", "initial value", "narrowed"],
)
def test_a_hunted_run_has_small_values(run, text, values):
    head = "type Wide = -TOP..TOP\nvar a: Wide = 0\nvar b: Wide = 0\n"
    prop = "\ninvariant p { a >= 0 or b > a or TOP mod (1 - b) == 1 - b }"
    result = run(head + text + prop).result("p")
    assert result.note == boundaries.FOUND
    assert tuple(result.trace.states[-1][name] for name in "ab") == values


@pytest.mark.parametrize("head", ["init", "action put when n == 0"])
def test_a_range_error_at_a_small_value_loses_no_run(run, head):
    text = f"{head} {{ pick v in 0..TOP; n := 1; x := if TOP div (v - 2) == 1 then 1 else 0 }}"
    assert "violated" in words(run(text + "\ninvariant p { x == 0 }")).values()


def test_a_hunt_finds_witnesses_and_range_errors_and_proves_nothing(run):
    text = """action add when y > 0 and n < 2 { x += y; n += 1 }
        reachable full { x == TOP }
        invariant p { x == 0 or n > 0 }"""
    report = run(DIVIDES + text)
    assert words(report) == {"full": "reachable", "p": "unknown", "no_range_error": "violated"}


ODD = (
    "role R { timeout finish when n == 0 { pick v in Money where TOP mod (v + 1) == 6; n := 1 } }\n"
)


@pytest.mark.parametrize("prop", ["quiescent p { n == 1 }", "eventually p { n == 1 }"])
def test_rest_for_lack_of_values_is_not_reported(run, prop):
    report = run(ODD + prop)
    assert list_hunts(report)
    assert cause_of(report.result("p").note) is Cause.UNSUPPORTED


def test_rest_with_all_values_is_reported(run):
    report = run(DIVIDES + "quiescent p { y != TOP div 2 }")
    assert report.result("p").note == boundaries.FOUND


@pytest.mark.parametrize(
    "options", [{"hunt": False}, {"reductions": NO_REDUCTIONS}, {"to_the_end": True}], ids=str
)
def test_what_disables_hunts(run, options):
    report = run(DIVIDES + "invariant p { y != 1 }", **options)
    assert words(report)["p"] == "unknown"
    assert not list_hunts(report)


def test_no_hunt_runs_a_step_that_is_too_long(run):
    report = run("action put(v in Money) { for k in 1..v { n := 1 } }\ninvariant p { n == 0 }")
    assert not list_hunts(report)


SLOW = """var rounds: 0..60 = 0
action add(v in 1..TOP) when rounds < 60 and x + v <= TOP { rounds += 1; x += v }
invariant p { rounds < 60 }
"""


@pytest.fixture
def hunts_early(monkeypatch):
    run_at_once(monkeypatch, SideWorkKind.WIDE_HUNTS, first=0.02)
    monkeypatch.setattr(schedule, "SHORTEN_WORK", 0.0)


def test_a_hunt_ends_a_slow_search_repeatably(run, hunts_early):
    reports = [run(SLOW) for _ in range(2)]
    assert reports[0].result("p").note == boundaries.FOUND
    assert reports[0].statistics.depth < 60
    assert not reports[0].statistics.stopped
    logs = [[(one.description, one.statistics.states) for one in r.attempts] for r in reports]
    assert logs[0] == logs[1]


def test_the_search_may_still_find_the_shortest_run(run, hunts_early, monkeypatch):
    monkeypatch.setattr(schedule, "SHORTEN_WORK", 100.0)
    report = run(SLOW)
    assert list_hunts(report)
    assert (report.result("p").shortest, report.result("p").note) == (True, "")


def test_ctrl_c_in_a_hunt_gives_unknown(run, hunts_early, monkeypatch):
    monkeypatch.setattr(boundaries, "cut_choices", interrupted(boundaries.cut_choices, 1))
    report = run(SLOW)
    assert words(report)["p"] == "unknown"
    assert report.statistics.cause is Cause.INTERRUPTED


def test_a_hunt_keeps_the_limit_on_states(run):
    report = run(
        DIVIDES + "action up { x += 1 }\ninvariant p { x + y < 3 * TOP div 2 }", limits=Limits(20)
    )
    searches = [one.statistics for one in list_hunts(report) if one.reason == "breadth_first"]
    assert {one.cause for one in searches} == {Cause.STATE_LIMIT}


# ---------------------------------------------------------------- stalls

#: `blink` keeps runs from ending, but no fairness constraint requires it.
STALLS = """var lit: bool = false
action blink { lit := not lit }
fair action start when n == 0 { pick v in Money; n := 1; x := v }
fair action finish when n == 1 and x != 123456 { n := 2 }
"""


@pytest.mark.parametrize(
    "rest",
    [
        "eventually p { n == 2 }",
        "p: n == 1 leads to n == 2",
        "always eventually p { n == 2 }",
        "eventually always p { n == 2 }",
        "ltl p { (n < 2) until (n == 2) }",
        "ltl p { always (n == 1 implies next (n == 2 or eventually n == 2)) }",
        "eventually p { n == 2 }\nexplore while n < 2",
    ],
)
def test_a_stall_is_found_although_runs_need_not_end(run, rest):
    result = run(STALLS + rest, hunt=False).result("p")
    assert result.word == "violated"
    assert result.trace.states[-1]["x"] == 123456


@pytest.mark.parametrize(
    "rest",
    [
        "eventually p { n == 0 }",  # it was true earlier
        "eventually p { n == 2 }\nfair action help(v in Money) when 2 * v == x and n == 1 { n := 2 }",
        "eventually p { n == 2 }\nexplore while x != 123456",
        "eventually p { n == 2 }\nfair action spin when n == 1 { lit := not lit }",  # a cycle
        "role R { fair action help when n == 1 { n := 2 } }\neventually p { n == 2 }",
    ],
)
def test_without_a_stall_liveness_stays_unknown(run, rest):
    result = run(STALLS + rest).result("p")
    assert result.word == "unknown"
    assert cause_of(result.note) is Cause.UNSUPPORTED


def test_without_fairness_any_state_is_a_stall(run):
    assert run(STALLS + "eventually p { n == 1 }", fair=False).result("p").steps == 0


def test_a_stall_ends_an_endless_search_for_range_errors(run, hunts_early, monkeypatch):
    monkeypatch.setattr(space, "BATCH", 1)
    edit_share(monkeypatch, SideWorkKind.WIDE_HUNTS, first=0.02)
    endless = "var count: Money = 0\naction up when count < TOP { count += 1 }\n"
    report = run(STALLS + endless + "eventually p { n == 2 }", hunt=False)
    assert words(report) == {"p": "violated"}
    assert not report.statistics.stopped
