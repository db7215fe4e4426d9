"""The benchmark of side work turns each mechanism off, and reports what a check decided."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from bench.mechanisms.side_work import MECHANISMS, Run, disable, has_gain, list_verdicts, render_row
from dsmc import Limits, Options, Reductions, load
from dsmc.checker.api import check
from dsmc.checker.plan import schedule
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.reduce.plan import NO_REDUCTIONS
from dsmc.search.native import lookahead, space
from tests.support.hunts import run_at_once

RUN = Run(["safe holds", "live holds"], (1, False), 1_000, 2.0, 100, False)
BY_NAME = {mechanism.name: mechanism for mechanism in MECHANISMS}
#: `full` needs all 10 ** DIGITS states of the digits, and `easy` none of them.
DIGITS = """spec digits
const DIGITS: 1..9 = 6
var digits: map<1..DIGITS, 0..9>
var n: 0..3
fair action raise(d in 1..DIGITS) when digits[d] < 9 { digits[d] := min(digits[d] + 1, 9) }
fair action count { n := min(n + 1, 3) }
invariant easy { n < 4 }
quiescent full { forall d in 1..DIGITS: digits[d] == 9 }
"""


@pytest.fixture
def check_digits(spec):
    (job,) = load(spec(DIGITS))

    def run(states, threads=1, **listeners):
        early = Reductions(after=100)
        options = Options(limits=Limits(states), engine="c", threads=threads, reductions=early)
        return check(job, options, **listeners)

    return run


def test_smaller_instances_can_be_disabled(check_digits):
    assert "full holds with `-D DIGITS=2`" in list_verdicts(check_digits(2_000))
    with disable(BY_NAME["smaller instances"]):
        assert list_verdicts(check_digits(2_000)) == []


def test_hunts_can_be_disabled(check_digits, monkeypatch):
    run_at_once(monkeypatch, SideWorkKind.HUNTS, first=0.001)
    monkeypatch.setattr("bench.mechanisms.side_work.list_shares", schedule.list_shares)

    def list_reasons():
        return {attempt.reason for attempt in check_digits(50_000, on_smaller=None).attempts}

    assert "random" in list_reasons()
    with disable(BY_NAME["hunts"]):
        assert "random" not in list_reasons()


def test_the_lookahead_can_be_disabled(check_digits, monkeypatch):
    monkeypatch.setattr(space, "_YOUNG", -1)

    def count_starts():
        with patch.object(lookahead.Lookahead, "_record") as record:
            check_digits(300_000, threads=2, on_smaller=None)
        return record.call_count

    assert count_starts() > 0
    with disable(BY_NAME["lookahead"]):
        assert count_starts() == 0


def test_a_check_works_without_each_mechanism(spec):
    """The replacements name private parts of dsmc, which change more often than the benchmark runs."""
    path = spec(DIGITS.replace("= 6", "= 1") + "reachable half { digits[1] == 5 }")
    options = Options(engine="c", reductions=NO_REDUCTIONS)
    for mechanism in MECHANISMS:
        with disable(mechanism):
            (job,) = load(path)
            verdicts = list_verdicts(check(job, options))
        assert verdicts == ["easy holds", "full holds", "half reachable"], mechanism.name


def test_a_row_names_the_faults_but_not_the_constants_of_components():
    _, model, *_ = render_row(BY_NAME["omitted variables"], 30, RUN, RUN)
    assert model == "group_commit: crash Client, Reader at most 1; lose at most 1"


@pytest.mark.not_in_ci(
    but=["a part of the graph after a failed proof", "looking for growth without a second search"]
)
@pytest.mark.parametrize("name", BY_NAME)
def test_a_row_compares_the_two_runs(name):
    mechanism = BY_NAME[name]
    runs = RUN, Run(["live holds"], (0, False), 9_000, 30.0, 200, False)
    _, model, limit, *cells = render_row(mechanism, 30, *runs)
    assert model.startswith(mechanism.case.name)
    assert limit == "30 s" if mechanism.states is None else limit.endswith(",000 states")
    assert cells == ["safe holds", "", "1,000", "9,000", "2.0", "30.0", "100", "200"]


@pytest.mark.parametrize(
    ("enabled", "disabled", "gains"),
    [
        ({"cpu_seconds": 99}, {"progress": (0, True)}, True),
        ({"progress": (0, True)}, {"cpu_seconds": 99}, False),
        ({}, {"cpu_seconds": 2.2, "states": 9_000}, False),
        ({}, {"cpu_seconds": 3}, True),
        ({}, {"peak_mib": 300}, True),
        ({"is_out_of_time": True}, {"is_out_of_time": True, "states": 500}, True),
        ({"is_out_of_time": True}, {"is_out_of_time": True, "cpu_seconds": 9}, False),
    ],
)
def test_a_row_needs_a_gain(enabled, disabled, gains):
    assert has_gain(replace(RUN, **enabled), replace(RUN, **disabled)) == gains
