"""Bounded search: it finds what the reference finds, as soon; and never says more than it knows."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from ctypes import ArgumentError
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner, Result

from dsmc.checker.api import Options, compile_job, load
from dsmc.checker.strategies.bounded import asked, check, deepened
from dsmc.cli import main
from dsmc.engine.outcome import Limits
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.smt import values as v
from dsmc.smt.bounded import Bounded
from dsmc.smt.interrupts import heeded
from dsmc.smt.solving import Clock, GaveUp, Solver, give_up
from tests.support import agreement, oracle, random_systems
from tests.support.common import ROOT, small_jobs
from tests.support.encoding import CountedClock, compile_without_observers, limit_solver
from tests.support.interrupts import interrupted
from tests.support.skips import NotCompared, make_counted_test, skip_only

#: Runs of so many steps are looked at.
DEPTH = 3
OF_FORMULAS = (y.Invariant, y.Reachable, y.Transition, y.Assertion, y.NoError, y.Fires)
FORGETFUL = ROOT / "models/forgetful_commit.dsm"


def lengths(system: System, depth: int, solver: Solver | None = None) -> dict[str, int | None]:
    """The lengths of the runs that decide properties, with None for those that have no encoding."""
    search = Bounded(system, asked(system), solver or Solver(Clock()))
    if stopped := deepened(search, depth):
        raise NotCompared(stopped)
    found = {n: max(0, len(f.states) - 1 + f.in_step) for n, f in search.found.items()}
    return {
        system.properties[n].name: found.get(n) for n in search.found.keys() | search.refused.keys()
    }  # fmt: skip


def assert_as_soon(system: System, found: oracle.Found, solver: Solver | None = None) -> None:
    """The solver decides what an exhaustive search decides within the depth, in as many steps."""
    assert not system.observers
    mine = lengths(system, DEPTH, solver)
    names = {p.name for p in system.properties if isinstance(p, OF_FORMULAS)}
    if "no_range_error" in found.decided:
        names = {"no_range_error"}  # after an error the reference leaves out steps
    names -= {name for name, steps in mine.items() if steps is None}
    if not names:
        raise NotCompared("no property has an encoding")
    wanted = {n: steps for n, steps in found.decided.items() if n in names and steps <= DEPTH}
    assert {n: steps for n, steps in mine.items() if n in names} == wanted


#: The models that have no encoding, or exceed the budget.
SKIPPED = (
    "causal_broadcast",
    "causal_broadcast_ends",
    "causal_broadcast_guarantees",
    "collaborative_document",
)


@pytest.mark.not_in_ci(but=["consensus", "heartbeat", "peterson", "saga", "write_skew"])
@pytest.mark.parametrize("job", small_jobs(25))
def test_models(job: Job) -> None:
    system = compile_without_observers(job)
    with skip_only(job, SKIPPED):
        assert_as_soon(system, agreement.by_reference(system), limit_solver(CountedClock()))


def _of_random(system: System) -> None:
    assert_as_soon(system, oracle.explore(system, 400), limit_solver(CountedClock()))


test_random_systems = make_counted_test(
    _of_random, random_systems.all_kinds(), max_skipped=0.25, slow=3
)


@pytest.fixture
def bags_as_sequences(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """As if no bag had few possible elements."""
    monkeypatch.setattr(
        v, "form", lambda of: t.Seq(of.of, of.bound) if isinstance(of, t.Bag) else of
    )
    v._list_constants.cache_clear()
    v._number_constants.cache_clear()
    yield
    v._list_constants.cache_clear()
    v._number_constants.cache_clear()


NETWORKS = {
    "collaborative_document": "causal", "edit_store": "as_written", "fifo_broadcast": "as_written",
    "forgetful_commit": "no_faults", "hlc_database": "inverted", "partition_handler": "bridge",
    "paxos": "corrected_loss", "saga": "as_written_no_faults", "two_phase_commit": "unlogged_no_faults",
    "vector_clock": "maximum_only",
}  # fmt: skip


@pytest.mark.not_in_ci(but=["forgetful_commit", "saga"])
@pytest.mark.usefixtures("bags_as_sequences")
@pytest.mark.parametrize("model", NETWORKS)
def test_bags_of_many_possible_elements(model: str) -> None:
    """They are sequences in formulas, in any order."""
    jobs = load(ROOT / f"models/{model}.dsm")
    system = compile_job(next(job for job in jobs if job.name == NETWORKS[model]))
    assert any(isinstance(variable.type, t.Bag) for variable in system.variables)
    assert_as_soon(system, agreement.by_reference(system))


WIDE = """spec wide
var x: 0..20000 in 0..20000
var y: 0..20000 = 0
action add when x + y <= 20000 { y := x + y; x := x div 3 }
action near { pick z in 0..20000 where z > y and z < y + 10
  y := z }
action checked when y == 222 { assert x != 74 }
invariant not_magic { not (x == 4115 and y == 12355) }
invariant small { y <= 20000 }
transition never_all { y < 20000 or old(y) < 19900 }
reachable there { x == 41 and y == 140 }
"""


def test_wide_ranges(spec: Callable[[str], Path]) -> None:
    """More states than could ever be seen: the runs are found, taken again, and as short as can be."""
    (job,) = load(spec(WIDE))
    report = check(job, Options(depth=4))
    found = {r.name: r for r in report.results}
    assert {n: (r.word, r.steps) for n, r in found.items()} == {
        "not_magic": ("violated", 2), "small": ("unknown", None), "never_all": ("violated", 2),
        "there": ("reachable", 3), "assert_line_7": ("violated", 2),
        "no_range_error": ("unknown", None),
    }  # fmt: skip
    assert found["small"].note == "no counterexample up to depth 4"
    trace = found["not_magic"].trace
    assert trace is not None
    assert (trace.states[-1]["x"], trace.states[-1]["y"]) == (4115, 12355)
    for result in found.values():
        assert result.trace is None or result.trace.length == result.steps


def test_messages_that_carry_large_numbers(spec: Callable[[str], Path]) -> None:
    text = """spec sums
message Put(v: 0..100000)
role A { var sent: 0..3 = 0
  action go(v in 0..100000) when sent < 3 { sent += 1; send Put(v) to B.1 } }
role B { var sum: 0..400000 = 0
  on Put(v) { sum += v } }
invariant never { B.1.sum != 250001 }
"""
    (job,) = load(spec(text))
    assert lengths(compile_job(job), 6) == {"never": 6}


def test_a_key_that_no_map_has(spec: Callable[[str], Path]) -> None:
    text = """spec keys
var m: map<1..3, bool>
var k: 1..4 = 4
action look { require m[k] }
action go_on { k := 4 }
"""
    (job,) = load(spec(text))
    assert lengths(compile_job(job), 2) == {"no_range_error": 1}


def test_what_has_no_formula_is_said_by_name(spec: Callable[[str], Path]) -> None:
    text = """spec s
const N: 1..3 = 3
var n: 0..N = 0
fair action up when n < N { n += 1 }
quiescent done { n == N }
always eventually top { n == N }
law little(k in 0..3) { k < 4 }
no deadlock
final { n == N }
"""
    (job,) = load(spec(text))
    notes = {r.name: r.note for r in check(job, Options()).results}
    assert notes == {
        "done": "the SMT encoding does not support quiescence",
        "no_deadlock": "the SMT encoding does not support quiescence",
        "top": "the SMT encoding does not support temporal properties",
        "little": "`dsmc check` decides it",
        "no_range_error": "no counterexample up to depth 20",
    }


def test_histories_are_refused() -> None:
    (job, *_) = load(ROOT / "models/linearizable_register.dsm")
    report = check(job, Options(depth=2))
    assert {r.verdict.value for r in report.results} == {"unknown"}
    assert "the SMT encoding does not support histories" in {r.note for r in report.results}


CHOICES = """spec choices
var x: 0..1000000000 = 5
var k: 0..99999 = 0
init { pick first in 0..1000000000; require first mod 1000 == 3; x := first }
action go(a in 0..99999, b in 0..99999) when a + b == 150000 {
  pick v in 0..1000000000
  require v mod 1000 == 7 and v > x
  x := v
  k := a
}
invariant small { x < 900000000 or k < 60000 }
"""


def test_choices_are_not_tried_one_by_one(spec: Callable[[str], Path]) -> None:
    """Of thousands of millions, the run takes the one that the formula found."""
    (job,) = load(spec(CHOICES))
    (small, _) = check(job, Options(depth=3)).results
    assert small.trace is not None
    assert small.steps == 1


@pytest.mark.parametrize("code", ["action a", "init"])
def test_a_wide_choice_in_another_branch_is_not_enumerated(spec, code):
    text = f"""var b: 0..1000000000 = 0
var c: bool = false
{code} {{ either {{ c := true }} or {{ pick n in 0..1000000000; b := n }} }}
invariant never {{ not c }}
"""
    (job,) = load(spec(text))
    assert check(job, Options(depth=2)).result("never").word == "violated"


def test_the_time_runs_out(spec: Callable[[str], Path]) -> None:
    (job,) = load(spec(WIDE))
    report = check(job, Options(limits=Limits(seconds=1e-6)))
    assert {r.note for r in report.results} == {"the limit of 1e-06 seconds"}


def test_ctrl_c_while_the_solver_is_busy() -> None:
    """Its library has three ways to say so, one of which may also mean that the time is over."""
    stopped = SimpleNamespace(reason_unknown=lambda: "canceled")
    with pytest.raises(KeyboardInterrupt):
        give_up(stopped, Clock(1000))  # type: ignore[arg-type]
    with pytest.raises(GaveUp):
        give_up(stopped, Clock(1e-9))  # type: ignore[arg-type]
    with pytest.raises(KeyboardInterrupt), heeded():
        raise ArgumentError("argument 1: KeyboardInterrupt: ")
    with pytest.raises(ArgumentError), heeded():
        raise ArgumentError("argument 1: TypeError: wrong type")


def test_what_was_found_before_ctrl_c(
    spec: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Bounded, "go_on", interrupted(Bounded.go_on, after=2))
    text = "spec s; var n: 0..9; action a when n < 9 { n += 1 }; invariant i { n < 1 }; invariant j { n < 2 }"
    (job,) = load(spec(text))
    report = check(job, Options(depth=5))
    assert [r.word for r in report.results] == ["violated", "unknown", "unknown"]
    assert report.interrupted


def run(*args: str) -> Result:
    return CliRunner().invoke(main, ["check", *args])


def test_from_the_command_line() -> None:
    """The same counterexample as that of the search; nothing holds, so a limit was reached."""
    told = run(str(FORGETFUL), "--model", "restart", "--engine", "z3", "--depth", "8", "--json")
    (data,) = json.loads(told.stdout)
    assert told.exit_code == 3
    (agreement_,) = (p for p in data["properties"] if p["name"] == "agreement")
    assert (agreement_["verdict"], agreement_["steps"]) == ("violated", 8)
    assert data["statistics"]["engine"]["name"] == "z3"
    text = run(str(FORGETFUL), "--model", "no_faults", "--engine", "z3", "--depth", "3")
    assert text.exit_code == 3
    assert "agreement       unknown (no counterexample up to depth 3)" in text.output
    assert "bounded model checking up to 3 steps" in text.output


@pytest.mark.parametrize(
    ("asked_", "says"),
    [
        (["--depth", "3"], "--depth needs --engine z3"),
        (
            ["--engine", "z3", "--all", "--store", "fingerprint"],
            "cannot be combined with --store, --all",
        ),
    ],
)
def test_refused(asked_: list[str], says: str) -> None:
    told = run(str(FORGETFUL), *asked_)
    assert told.exit_code == 2
    assert says in told.output.replace("\n", " ")
