"""Properties of whole runs in a table: what they cost, and what is said when two tools disagree."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from bench.peers.liveness import (
    ALONE,
    LIVES,
    SPINS_ALONE,
    SPINS_LIVES,
    Question,
    Row,
    complaints,
    questions,
    render,
)
from bench.peers.spin import Promela, verdict_of, verifier
from bench.peers.tools import Measured, Verdict
from bench.peers.workloads import Tier
from bench.processes import run
from dsmc import Options, Overrides, load
from dsmc.checker.api import check

QUESTION = next(q for q in questions() if q.size.tier is Tier.SHORT)
STATES = QUESTION.size.states
SMALLEST = [q for q in questions() if q.size == q.system.sizes[0]]


def took(search: float | None, verdict: Verdict = Verdict.HOLDS) -> Measured:
    return Measured(verdict, 60, STATES, search)


def row(*found: Measured) -> Row:
    """Of dsmc alone and with the property, then of SPIN."""
    columns = (ALONE, LIVES, SPINS_ALONE, SPINS_LIVES)
    return Row(QUESTION, dict(zip(columns, found, strict=False)))


def cells(row: Row) -> list[str]:
    """The last line of the table."""
    lines = [line for line in render(["a day"], [row]).splitlines() if line.startswith("|")]
    return [each.strip() for each in lines[-1].strip("|").split("|")]


# ---------------------------------------------------------------- the table


def test_the_times_of_both_checks_are_compared() -> None:
    found = row(took(1), took(1.5), took(3), took(9))
    assert cells(found)[2:] == [
        "holds", f"{STATES:,}", "1 s", "1.5 s", "1.5×", "3 s", "9 s", "3×", "6×",
    ]  # fmt: skip
    assert not list(complaints(found))


def test_a_faster_check_with_the_property_is_shown_as_measured() -> None:
    found = row(took(2), took(1.5), took(3), took(9))
    assert cells(found)[4:] == ["2 s", "1.5 s", "0.75×", "3 s", "9 s", "3×", "6×"]


def test_without_spin() -> None:
    assert cells(row(took(1), took(1.5)))[4:] == ["1 s", "1.5 s", "1.5×"]


def test_a_limit_is_said() -> None:
    found = row(took(1), took(1.5), took(3), took(None, Verdict.CUT_OFF))
    assert cells(found)[7:] == ["3 s", "over 60 s", "—", "—"]
    assert not list(complaints(found))


def test_short_searches_say_nothing() -> None:
    assert cells(row(took(0.001), took(0.002)))[6] == "—"


@pytest.mark.parametrize(
    ("found", "why"),
    [
        (
            row(took(1), took(1), took(1), took(1, Verdict.VIOLATED)),
            "the verdicts differ",
        ),
        (row(took(1), took(1, Verdict.FAILED)), f"{LIVES} failed"),
        (row(took(1, Verdict.VIOLATED), took(1)), "an invariant is violated"),
        (
            row(Measured(Verdict.HOLDS, 1, STATES + 1, 1), took(1)),
            f"{STATES + 1:,} states",
        ),
    ],
)
def test_contradictions(found: Row, why: str) -> None:
    """They are said, and mark the row."""
    assert any(why in each for each in complaints(found))
    assert cells(found)[0].startswith("**")
    assert why in render([], [found])


# ---------------------------------------------------------------- what is measured


@pytest.mark.not_in_ci(but=["ewd840_live N=3 liveness", "ewd840_live N=3 termination"])
@pytest.mark.parametrize("question", SMALLEST, ids=lambda question: question.name)
def test_smallest_size(question: Question) -> None:
    """The invariants hold, as many states as the peers count; and what holds of whole runs does not
    without fairness, or never did.
    """
    asked = question.with_property
    (job,) = load(asked.spec, Overrides(asked.constants))
    report = check(job, Options(properties=asked.properties))
    assert report.statistics.states == question.size.states
    assert all(report.result(name).verdict.value == "holds" for name in question.system.safety)
    unfair = check(job, Options(properties=asked.properties, fair=False))
    assert unfair.result(question.prop).verdict.value == "violated"


def test_names_select() -> None:
    """No two questions have one name."""
    names = [question.name for question in questions()]
    assert len(set(names)) == len(names)


TURNS = """
bool on, other;
active proctype Turner() { do :: on = !on od }
active proctype Other() { do :: other = !other od }
ltl its_own { [] !on }
"""


@pytest.mark.skipif(not shutil.which("spin") or not shutil.which("gcc"), reason="needs SPIN")
@pytest.mark.parametrize(
    ("formula", "verdict"),
    [("[] <> on", Verdict.HOLDS), ("<> [] on", Verdict.VIOLATED)],
)
def test_spin_is_fair(
    formula: str, verdict: Verdict, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The turner may not wait for ever; and what it turns on it turns off again. The formula is in the
    place of the model's own.
    """
    monkeypatch.setattr("bench.peers.spin.MODELS", tmp_path)
    (tmp_path / "turns.pml").write_text(TURNS)
    promela = Promela("turns", formula=formula)
    *made, last = verifier(promela, tmp_path, ("-O0",), ("-a", "-f"))
    assert [run(command, tmp_path, 60).code for command in made] == [0, 0]
    assert verdict_of(run(last, tmp_path, 60).text) is verdict
