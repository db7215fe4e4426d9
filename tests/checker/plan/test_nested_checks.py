"""Nested checks: the table of purposes, and what it passes on from the user's options."""

import re

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.checker.nested import (
    OPTIONS,
    POLICIES,
    CheckPurpose,
    Request,
    VariantTraits,
    choose_options,
)
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import Engine, Limits, Statistics
from dsmc.reduce.plan import NO_REDUCTIONS
from tests.support.common import ROOT

pytestmark = pytest.mark.quick

#: The code that may make a runner, and why that is not a nested check.
OUTERMOST = {
    "api.py": "begins a check",
    "explanations/kinds/collect.py": "makes the parent of the searches for further counterexamples",
    "comparison/cap/search.py": "makes the parent of the review of a verdict that it has inferred",
    "nested.py": "is `run_nested`",
    "readings/decide.py": "makes the parent of the searches for readings",
    "review/hazards/added_guarantees.py": "makes the parent of the searches for an added guarantee's doubts",
    "review/loop.py": "makes the parent of each review's searches",
    "review/warnings.py": "makes the parent of an analysis's searches for warnings",
    "run/runner.py": "defines it",
    "explanations/smaller/trials.py": "makes the parent of a smaller instance",
    "strategies/lineage/checking.py": "makes the parent of its fault analysis",
    "review/dead_code.py": "makes the parent of a search that follows the checks of several models",
}
#: The message is never sent, which a short sample cannot show.
NEVER_SENT = """spec s
message M
role A[2] {
  var n: 0..30 = 0
  action count when n < 30 and self == A[0] { n += 1 }
  action tell when n > 20 and self == A[1] { send M to A[0] }
  on M { n := 0 }
}
faults { lose M at most 1 }
invariant fine { true }
"""


def choose(purpose, statistics=None, **given):
    return choose_options(Request(Options(**given), statistics, VariantTraits()), purpose)


def test_every_option_and_every_purpose_has_a_row():
    assert set(OPTIONS) == set(Options._fields)
    assert set(POLICIES) == set(CheckPurpose)


@pytest.mark.parametrize("purpose", CheckPurpose)
def test_no_purpose_overrides_what_the_user_turned_off(purpose):
    given = {"narrow": False, "fair": False, "hunt": False, "minimise": False, "compiler": "cc"}
    options = choose(purpose, reductions=NO_REDUCTIONS, limits=Limits(7), **given)
    assert {name: getattr(options, name) for name in given} == given
    assert (options.reductions.any, options.limits.states) == (False, 7)


@pytest.mark.parametrize("purpose", CheckPurpose)
def test_every_purpose_keeps_the_engine_unless_the_choice_is_open(purpose):
    in_c = Statistics(10_000, 0, 0, 0, 0, engine=Engine("c"))
    assert choose(purpose, in_c, engine="python").engine == "python"
    # A smaller instance gets the statistics of another instance, whose choices may be narrower.
    assert choose(purpose, in_c).engine == ("auto" if purpose is CheckPurpose.SMALLER else "c")
    assert choose(purpose, Statistics(10, 0, 0, 0, 0, engine=Engine("c"))).engine == "auto"
    assert choose(purpose).engine == choose(purpose, engine="z3").engine == "auto"


def test_warning_searches_follow_the_flags_and_are_logged(spec, monkeypatch):
    asked, decide = [], Runner.decide

    def record(runner, machine, query, label="", *rest):
        asked.append((label, query.reductions.any, machine.system.tries_all))
        return decide(runner, machine, query, label, *rest)

    monkeypatch.setattr(Runner, "decide", record)
    monkeypatch.setattr("dsmc.checker.review.hazards.sample.SAMPLE_STEPS", 5)
    options = Options(engine="python", reductions=NO_REDUCTIONS, narrow=False)
    report = check(*load(spec(NEVER_SENT)), options)
    assert ("warnings", False, True) in asked
    assert {one[1:] for one in asked} == {(False, True)}
    assert {entry.variant for entry in report.attempts} == {one[0] for one in asked}


def test_only_an_outermost_check_makes_a_runner():
    folder = ROOT / "dsmc" / "checker"
    makers = (p for p in folder.rglob("*.py") if re.search(r"\bRunner\(", p.read_text("utf-8")))
    assert {path.relative_to(folder).as_posix() for path in makers} == set(OUTERMOST)
