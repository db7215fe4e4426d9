"""Searches with reductions: the answers of the system as it is, and runs of it."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.checker.cache.key import key_of
from dsmc.cli import main
from dsmc.engine.outcome import Limits, Run
from dsmc.frontend.project import Job
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.search.loop import _Loop
from dsmc.traces.lifting.stepwise import Lift
from dsmc.traces.runs.steps import ReplayError
from tests.support import random_systems
from tests.support.common import (
    MODELS,
    ROOT,
    VARIED_SPECS,
    compile_once,
    enumerable_jobs,
    system_of,
    words,
)
from tests.support.reduced import assert_same_answers

Write = Callable[[str], Path]

#: From the first state on: all of them, and each alone.
ALL = Reductions(after=0)
SYMMETRY = Reductions(dead_values=False, slices=False, after=0)
DEAD_VALUES = Reductions(symmetry=False, slices=False, after=0)
SLICES = Reductions(symmetry=False, dead_values=False, after=0)


# ---------------------------------------------------------------- the same answers


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(300))
def test_models(job: Job) -> None:
    assert_same_answers(compile_once(job), ALL)


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(80))
def test_each_alone(job: Job) -> None:
    assert_same_answers(compile_once(job), SYMMETRY, DEAD_VALUES, SLICES)


PROPERTIES = (
    "", "quiescent q { forall n in A: n.a == 1 }", "reachable r { exists n in B: n.b == 1 }",
    "invariant i { forall n in A: n.a == 0 }\ninvariant j { forall n in B: n.b == 0 }",
    "transition t { forall n in A: n.a >= old(n.a) }",
)  # fmt: skip


test_random = random_systems.test_of(
    lambda system: assert_same_answers(system, ALL, SYMMETRY, DEAD_VALUES, SLICES),
    random_systems.all_kinds(PROPERTIES),
)


LONG = """spec long
var a: 0..4 = 0
var b: 0..4 = 0
var c: 0..4 = 0
action one when a < 4 { a += 1 }
action two when b < 4 { b += 1 }
action three when c < 4 { c += 1 }
invariant small { a < 2 }
invariant kept { a + b + c <= 12 }
reachable middle { a + b == 5 }
reachable last { a + b + c == 12 }
"""


@pytest.mark.parametrize("after", [0, 5, 40])
def test_what_was_decided_on_the_way_stays_so(spec: Write, after: int) -> None:
    (job,) = load(spec(LONG))
    for reductions in (Reductions(after=after), NO_REDUCTIONS):
        found = {
            r.name: (r.word, r.steps) for r in check(job, Options(reductions=reductions)).results
        }
        assert found == {
            "small": ("violated", 2), "kept": ("holds", None), "middle": ("reachable", 5),
            "last": ("reachable", 12),
        }  # fmt: skip


def test_the_search_that_got_farthest_is_told(spec: Write, monkeypatch: pytest.MonkeyPatch) -> None:
    """A later one, for which too little time was left, does not hide what an earlier one covered."""
    (job,) = load(spec(APART))
    left = iter((None,))

    def in_time(space: Any, goal: Any, limits: Limits, watch: Any) -> _Loop:
        return _Loop(space, goal, replace(limits, seconds=next(left, 1e-9)), watch)

    monkeypatch.setattr("dsmc.search.loop._Loop", in_time)
    reductions = Reductions(after=500, slices=False)
    report = check(job, Options(reductions=reductions, engine="python"))
    assert set(words(report).values()) == {"unknown"}
    assert report.statistics.states >= 500
    assert report.statistics.complete_depth > 10
    assert "seconds" in report.statistics.stopped


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("action a { z := 1; require x + z == 3 }\nreachable r by action a", "reachable"),
        ("action a { pick k in 0..2 where k + x == 4 }\nreachable r by action a", "reachable"),
        (
            "action a { either { z := 1 } or { z := 2 }; assert z == 2 and x < 2; require z == 2 }",
            "violated",
        ),
    ],
)
def test_a_step_that_its_body_blocks_decides_later(spec: Write, text: str, expected: str) -> None:
    (job,) = load(spec(f"var x: 0..2\nvar z: 0..2\naction up when x < 2 {{ x += 1 }}\n{text}"))
    for reductions in (NO_REDUCTIONS, ALL):
        (result,) = check(job, Options(reductions=reductions, engine="python")).results
        assert result.word == expected


# ---------------------------------------------------------------- what was left out comes back

WHOLE = """spec whole
symbols S[3]
enum P { a, b, c }
var p: P = a
var x: 0..2 = 0
var y: 0..2 = 0
var unused: 0..3 = 0
var who: set<S> = {}
init { pick n in 0..2; unused := n }
action put(n in 0..2) when p == a { x := n; unused := n; p := b }
action join(s in S) when p == a { who += s }
action use when p == b and x == 2 { p := c; y := 1 }
action other { unused := 3 - unused }
invariant never { p != c }
invariant outside { not forall s in S: s in who }
transition up { p != c or old(y) == 0 }
reachable there { p == b }
"""


def test_values_of_the_trace(spec: Write) -> None:
    """Traces show all variables, and no value that is forgotten as a change."""
    (job,) = load(spec(WHOLE))
    report = check(job, Options(reductions=ALL))
    assert report.statistics.reductions == (
        "symmetry of S (2.2 times fewer states); dead values of x reset; unused sliced away"
    )
    trace = report.result("never").trace
    assert trace is not None
    assert [values["x"] for values in trace.states] == [0, 2, 2]
    assert [values["unused"] for values in trace.states] == [0, 2, 2]
    assert "dead values of x reset" in assert_same_answers(report.system, ALL, DEAD_VALUES)


def test_dead_values_of_the_tools_own(spec: Write) -> None:
    """What it makes up is named as people would: messages in flight, faults that are left."""
    text = """
spec s
message Ask
message Answer
role A {
  var done: bool = false
  start { send Ask to B.1 }
  on Answer when not done { done := true }
}
role B { on Ask { reply Answer } }
faults { crash A at most 1 }
invariant i { not A.1.done }
"""
    (job,) = load(spec(text))
    said = check(job, Options(reductions=replace(DEAD_VALUES, late=False))).statistics.reductions
    assert said.split("; ")[0] == "dead values of the `crash A` budget, Answer messages reset"


def test_a_run_of_another_system() -> None:
    """What the system itself does not do is never shown."""
    text = "spec s\nvar x: 0..2 = 0\naction a when x < {} {{ x := x + 1 }}\n"
    short, long = (PythonMachine(system_of(text.format(n))) for n in (1, 2))
    (state,) = long.initial()[0]
    states = [state]
    for _ in range(2):
        (step,) = long.steps_from(states[-1])
        states.append(step.target)  # type: ignore[arg-type]
    assert Lift(long, long, ()).run(Run(tuple(states))).length == 2
    with pytest.raises(ReplayError):
        Lift(short, long, ()).run(Run(tuple(states)))


APART = """spec apart
var x: 0..40 = 0
var y: 0..40 = 0
action a { x := (x + 1) mod 41 }
action b { y := (y + 1) mod 41 }
invariant i { x < 40 }
invariant j { y <= 40 }
"""


# ---------------------------------------------------------------- names and range errors

FAILS = """spec fails
symbols S[3]
var got: set<S> = {}
var n: 0..2 = 0
action take(s in S) when not (s in got) { got += s; n += 1 }
invariant few { got.len < 3 }
invariant one { n < 2 }
"""


def test_range_errors(spec: Write) -> None:
    """A step without a value is found, and hides what it hides without reductions."""
    (job,) = load(spec(FAILS))
    full, less = (check(job, Options(reductions=r)) for r in (NO_REDUCTIONS, ALL))
    assert words(full) == words(less)
    assert [r.steps for r in full.results] == [r.steps for r in less.results]


# ---------------------------------------------------------------- when they are used

LARGE = "spec large\n" + "".join(
    f"var x{n}: 0..9 = 0\naction a{n} {{ x{n} := (x{n} + 1) mod 10 }}\n" for n in range(6)
)  # a million states
LARGE += "invariant i { x0 < 10 }\n"
SLICED = "variables sliced away"


def dsmc(*arguments: str) -> str:
    """Return the output at the level of detail that names the reductions."""
    return CliRunner().invoke(main, [*arguments, "--detail", "full"]).output


def test_of_what_is_large_only(spec: Write) -> None:
    """Small spaces are counted as they are."""
    assert "10 states" in dsmc("check", str(spec(LARGE)))
    assert SLICED in dsmc("check", str(spec(LARGE)))
    assert "1,681 states" in dsmc("check", str(spec(APART)))


def test_switched_off(spec: Write) -> None:
    """One by one, or all."""
    path = str(spec(LARGE))
    for flag in ("--no-slices", "--no-reductions", "--all"):
        assert SLICED not in dsmc("check", path, flag, "--max-states", "60000")
    assert SLICED in dsmc("check", path, "--no-symmetry", "--no-dead-values")
    assert SLICED not in dsmc("test", path, "--no-slices", "--max-states", "60000")


def test_from_the_first_state_on() -> None:
    """A small space is searched with reductions if that is asked for."""
    path = str(ROOT / "specs" / "two_phase.dsm")
    alone = ("--no-dead-values", "--no-slices")
    assert "288 states" in dsmc("check", path, *alone)
    assert "80 states" in dsmc("check", path, "--always-reduce", *alone)
    assert "288 states" in dsmc("check", path, "--always-reduce", "--no-reductions")


def test_expected_counts() -> None:
    """Counts that a model states are those of the system as it is."""
    path = next(path for path in MODELS if path.stem == "two_phase")
    job = next(job for job in load(path) if job.name == "three")
    counted = check(job, Options(reductions=ALL))
    assert (counted.statistics.states, counted.statistics.reductions) == (288, "")
    less = check(replace(job, expectations=()), Options(reductions=ALL))
    assert less.statistics.states < 288


def test_reports(spec: Write) -> None:
    """The report says what was used, and why names are not interchangeable if it is asked."""
    text = "spec s\nsymbols S[2]\nvar x: S in S\naction a { x := S.1 }\ninvariant i { true }\n"
    path = str(spec(text))
    assert "S is not symmetric: `S.1` is named (" in dsmc("check", path, "--explain-reductions")
    assert "symmetric" not in dsmc("check", path)
    (report,) = json.loads(dsmc("check", path, "--json"))
    assert report["reductions"]["used"] == ""
    assert report["reductions"]["not_symmetric"][0]["type"] == "S"
    (report,) = json.loads(dsmc("check", str(spec(LARGE)), "--json"))
    assert report["reductions"]["used"] == "x1, x2, x3, x4, x5 sliced away"


def test_part_of_the_question() -> None:
    """An answer with reductions is not one without."""
    kinds = (ALL, SYMMETRY, DEAD_VALUES, SLICES, NO_REDUCTIONS, replace(ALL, after=1))
    assert len({key_of(Options(reductions=r)) for r in kinds}) == len(kinds)


def test_an_analysis_before_the_search_has_a_limit(monkeypatch) -> None:
    monkeypatch.setattr("dsmc.checker.run.preparing.MAX_SOLVER_WORK", 1e-9)
    (job,) = load(ROOT / "specs/two_phase_commit.dsm")
    report = check(job, Options(reductions=Reductions(after=0, sorting=0.0)))
    assert report.statistics.complete
    assert any("reached its budget" in attempt.prepared for attempt in report.attempts)


def test_each_cause_of_asymmetry_is_explained_once(spec: Write) -> None:
    text = "spec s\nsymbols S[2]\nvar x: S in S\naction a { x := S.1 }\naction b { x := S.1 }\n"
    output = dsmc("check", str(spec(text)), "--explain-reductions")
    (line,) = (line for line in output.splitlines() if "is not symmetric" in line)
    assert line.endswith(":4, 5)")
