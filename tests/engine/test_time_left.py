"""The time of a model is for all searches that are made of it."""

from __future__ import annotations

import itertools
import operator
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import dsmc.analyses.mutation
import dsmc.analyses.selfcheck
import dsmc.analyses.solve.run
import dsmc.checker.api
from dsmc.checker.api import Options, load
from dsmc.checker.parallel import run_checks
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import time_limit
from dsmc.frontend.project import Job

TEXT = """spec s
const N: 1..4 = 2
var x: 0..4 = 0
action up when x < N { x += 1 }
invariant small { x <= N }
"""
REGISTER = """history h: register<0..1> = 0
role Client { process { begin h.read; end h.read -> 0 } }
faults { crash Client at most 1 }
"""


def _solved(job: Job, limits: Limits) -> None:
    dsmc.analyses.solve.run.solve(job, ["N"], {}, Options(limits=limits))


def _compared(job: Job, limits: Limits) -> None:
    dsmc.analyses.selfcheck.selfcheck(job, limits, ways=dsmc.analyses.selfcheck.WAYS[:2])


def _mutated(job: Job, limits: Limits) -> None:
    dsmc.analyses.mutation.mutate([job], Options(limits=limits))


@pytest.mark.parametrize(
    ("module", "function", "ask"),
    [
        (dsmc.analyses.solve.run, "check", _solved),
        (dsmc.analyses.selfcheck, "check_program", _compared),
        (dsmc.analyses.mutation, "check_variant", _mutated),
    ],
)
def test_the_time_is_for_all_searches(
    module: Any, function: str, ask: Callable[[Job, Limits], None], spec: Callable[[str], Path],
    monkeypatch: pytest.MonkeyPatch,
) -> None:  # fmt: skip
    """What one does not need, the others have."""
    real, given = getattr(module, function), []

    def recorded(*asked: Any, **named: Any) -> Any:
        given.extend(one.limits.seconds for one in asked if isinstance(one, Options))
        return real(*asked, **named)

    monkeypatch.setattr(module, function, recorded)
    ask(load(spec(TEXT))[0], Limits(seconds=1000))
    assert given[0] <= 500 < given[-1] < 1000


@pytest.fixture
def clock(monkeypatch):
    """A clock that moves only when a test adds to `now`."""
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(
        "dsmc.engine.time_left.time", SimpleNamespace(perf_counter=lambda: clock.now)
    )
    return clock


@pytest.mark.parametrize(
    ("needs", "finished", "turns"),
    [
        ([15, 1, 1, 1], [True] * 4, [10, 10, 14.5, 28, 27]),
        ([99, 1, 1, 1], [False, True, True, True], [10, 10, 14.5, 28, 27]),
        ([99, 99], [False, False], [20, 20]),
    ],
)
def test_a_task_that_timed_out_gets_the_time_that_is_left(clock, needs, finished, turns):
    given = []

    def work(need, options, _):
        given.append(options.limits.seconds)
        clock.now += min(need, given[-1])
        return need <= given[-1]

    options = Options(limits=Limits(seconds=40))
    found = run_checks(work, needs, options, lambda *_: None, has_timed_out=operator.not_)
    assert (found, given) == ((finished, ""), turns)


def test_no_task_begins_after_the_limit(clock):
    def work(number, *_):
        clock.now += 3
        return number

    options = Options(limits=Limits(seconds=2))
    found = run_checks(work, (1, 2, 3), options, lambda *_: None, has_timed_out=lambda _: False)
    assert found == ([1], "the limit of 2 seconds")


@pytest.mark.parametrize(
    ("command", "late"),
    [
        ("mutate", 0),  # the original
        ("mutate", 2),
        ("solve --for N", 1),
        ("tolerate", 0),
        ("cap", 1),
        ("classify", 1),
        ("selfcheck", 1),
    ],
)
def test_a_command_returns_to_a_check_that_timed_out(
    run_dsmc, spec, monkeypatch, clock, command, late
):
    real, calls = dsmc.checker.api.run_limited, itertools.count()

    def time_out_once(check, limits, report_stop):
        if next(calls) == late:
            return report_stop(time_limit(1000), 0.0)
        return real(check, limits, report_stop)

    monkeypatch.setattr(dsmc.checker.api, "run_limited", time_out_once)
    monkeypatch.setattr(dsmc.analyses.selfcheck, "WAYS", dsmc.analyses.selfcheck.WAYS[:3])
    path = spec(TEXT + REGISTER + "model one {}\nmodel other { const N = 3 }")
    selection = [] if command == "mutate" else ["--model", "one"]
    result = run_dsmc(*command.split(), path, *selection, "--max-time", "1000")
    assert next(calls) > late
    assert result.exit_code != 3, result.output
    assert "the limit of" not in result.output
