"""The liveness corpus, random liveness specs, and conversion of lassos for the oracle."""

from __future__ import annotations

import pytest
from hypothesis import strategies as st

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import load
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.frontend.typecheck.models import ExpectProperty
from dsmc.ir.system import Temporal
from tests.support import lassos
from tests.support.common import ROOT, compile_once
from tests.support.lassos import Owed, Word

CORPUS = sorted((ROOT / "tests/data/liveness").glob("*.dsm"))
JOBS = [pytest.param(job, id=f"{path.stem}-{job.name}") for path in CORPUS for job in load(path)]


def _list_violations(job):
    expected = (one for one in job.expectations if isinstance(one, ExpectProperty))
    return {one.name for one in expected if one.outcome == "violated"} - {"no_range_error"}


JOBS_WITH_LASSOS = [case for case in JOBS if _list_violations(*case.values)]


def list_expected_lassos(job):
    """Return the liveness properties that one of `JOBS_WITH_LASSOS` expects to be violated."""
    temporal = {one.name for one in compile_once(job).properties if isinstance(one, Temporal)}
    expected = _list_violations(job) & temporal
    assert expected
    return expected


def word_of(machine: PythonMachine, slow: lassos.Slow, run: Run, *, fair: bool) -> Word:
    """A run in the terms of the slow decider."""
    names = [v.name for v in machine.system.variables]
    numbers = {state: n for n, state in enumerate(slow.states)}
    plain = [machine.decode(state) for state in run.states]
    states = [numbers[tuple(values[name] for name in names)] for values in plain]
    whose = [
        _owed(machine, *step) if fair else None
        for step in zip(run.states, run.states[1:], run.owed, strict=False)
    ]
    assert run.start is not None
    if run.start == len(run.states) - 1:
        return Word(states, run.start, [*whose, None])
    assert states[run.start] == states[-1]
    return Word(states[:-1], run.start, whose)


def _owed(machine: PythonMachine, here: State, there: State, owed: Owed | None) -> Owed | None:
    """Whose a step is, with plain values."""
    steps = machine.steps_from(here)
    step = next(step for step in steps if step.target == there and step.owed == owed)
    if owed is None:
        return None
    values = {name: value for name, value, _ in step.labels}
    return (step.action.owed or step.action.name, *(values[k] for k in step.action.key))


@st.composite
def guards(draw: st.DrawFn) -> str:
    name = draw(st.sampled_from(["a", "b"]))
    return f"{name} {draw(st.sampled_from(['==', '!=', '<']))} {draw(st.integers(0, 2))}"


@st.composite
def effects(draw: st.DrawFn) -> str:
    name = draw(st.sampled_from(["a", "b"]))
    value = draw(st.sampled_from(["0", "1", "2", "(a + 1) mod 3", "(b + 2) mod 3", "a", "b"]))
    return f"{name} := {value}"


@st.composite
def bodies(draw: st.DrawFn) -> str:
    first, second = draw(effects()), draw(effects())
    return draw(
        st.sampled_from(
            [
                first,
                f"{first}; {second}",
                f"either {{ {first} }} or {{ {second} }}",
                f"if {draw(guards())} {{ {first} }} else {{ {second} }}",
                f"pick k in 0..1; a := k; {second}",
            ]
        )
    )


@st.composite
def formulas(draw: st.DrawFn, depth: int = 3, *, is_at_start: bool = True) -> str:
    if depth == 0 or draw(st.integers(0, 4)) == 0:
        return f"false until ({draw(guards())})" if is_at_start else draw(guards())
    unary = st.sampled_from(["not", "next", "always", "eventually"])
    binary = st.sampled_from(["until", "and", "or", "implies", "iff"])
    is_unary = draw(st.integers(0, 5)) < 4
    word = draw(unary if is_unary else binary)
    is_temporal = word in ("next", "always", "eventually", "until")
    operands = formulas(depth - 1, is_at_start=is_at_start and not is_temporal)
    if is_unary:
        return f"{word} ({draw(operands)})"
    return f"({draw(operands)}) {word} ({draw(operands)})"


@st.composite
def live_specs(draw: st.DrawFn) -> str:
    lines = ["spec random", "var a: 0..2 = 0", "var b: 0..2 in 0..1"]
    for number in range(draw(st.integers(1, 4))):
        word = draw(st.sampled_from(["", "fair ", "fair ", "strong fair "]))
        param = draw(st.sampled_from(["", "", f"(p{number} in 1..2)"]))
        more = f"; b := p{number}" if param else ""
        lines.append(
            f"{word}action act{number}{param} when {draw(guards())} {{ {draw(bodies())}{more} }}"
        )
    for form in ("eventually", "always eventually", "eventually always"):
        lines.append(f"{form} {form.replace(' ', '_')}_ {{ {draw(guards())} }}")
    lines.append(f"response: {draw(guards())} leads to {draw(guards())}")
    lines += [f"ltl ltl{n} {{ {draw(formulas())} }}" for n in range(2)]
    return "\n".join(lines) + "\n"
