"""What holds of whole runs: a corpus with known verdicts, decided twice; random systems likewise."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check, compile_job, load
from dsmc.engine.liveness.properties import list_temporal
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.search.temporal.api import check_temporal_in_python
from dsmc.search.temporal.result import TemporalResult
from dsmc.traces.replay import replay
from tests.support import lassos
from tests.support.common import ROOT, compile_once, system_of
from tests.support.interrupts import interrupted
from tests.support.liveness import (
    CORPUS,
    JOBS,
    live_specs,
    word_of,
)
from tests.support.oracle import TooLarge
from tests.support.protocols import Protocol
from tests.support.random_systems import PLAIN

NODES = st.sampled_from(["A.1", "B.1"])
FACTS = st.sampled_from(["a == 0", "a == 1", "b == 0", "b == 1"])
#: So many states have subsets that can all be tried.
TINY = 10


def test_the_corpus_is_large() -> None:
    assert len(JOBS) >= 60


@pytest.mark.not_in_ci(but=["bound", "each_is_served", "no_faults", "sent_again"])
@pytest.mark.parametrize("job", JOBS)
def test_is_as_expected(job: Job) -> None:
    assert not check(job, Options(engine="python")).surprises


@pytest.mark.parametrize("path", CORPUS, ids=lambda path: path.stem)
def test_says_something_of_each_property(path: Path) -> None:
    jobs = load(path)
    lines = (line for job in jobs for line in (*job.expectations, *job.acceptances))
    named = {line.name for line in lines if hasattr(line, "name")}
    assert named >= {p.name for _, p in list_temporal(compile_job(jobs[0]))}


@pytest.mark.not_in_ci(but=["blocked_queue", "bound", "delivered", "sent_again", "timeouts"])
@pytest.mark.parametrize("job", JOBS)
def test_is_decided_alike_by_brute_force(job: Job) -> None:
    assert_agree(compile_once(job))


@pytest.mark.not_in_ci(but=["bound_and_a_real_cycle", "delivered", "sent_again"])
@pytest.mark.parametrize("job", JOBS)
def test_is_decided_alike_without_fairness(job: Job) -> None:
    assert_agree(compile_once(job), fair=False)


@pytest.mark.parametrize(
    ("engine", "where"),
    [
        ("python", "search.temporal.api.check_temporal_in_python"),
        ("c", "search.temporal.api._check_in_c"),
    ],
)
def test_ctrl_c_between_the_search_and_the_runs(
    engine: str, where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What was found of the states is told all the same."""
    (job,) = load(ROOT / "specs/ewd840.dsm")
    monkeypatch.setattr(f"dsmc.{where}", interrupted(lambda: None, after=0))
    report = check(job, Options(engine=engine))
    assert report.interrupted
    assert report.result("detection").verdict is Verdict.HOLDS
    assert {report.result(p.name).word for _, p in list_temporal(report.system)} == {"unknown"}


def assert_agree(system: y.System, *, fair: bool = True) -> None:
    """Verdicts are those of brute force, and lassos are fair runs that break what they shall."""
    machine = PythonMachine(system)
    found = check_temporal_in_python(machine, fair=fair)
    slow = lassos.slow(system, fair=fair)
    for number, prop in list_temporal(system):
        lived = found.found[number]
        if lived.run is not None:
            word = word_of(machine, slow, lived.run, fair=fair)
            assert lassos.is_run(slow, word)
            assert lassos.is_fair(slow, word)
            assert not lassos.holds(slow, word, prop.formula)
            trace = replay(machine, prop, lived.run, spec="", model="")
            assert trace.loop == lived.run.start
            assert trace.reasons
        if lived.verdict is not Verdict.UNKNOWN:
            assert_verdict(slow, prop, lived)


def assert_verdict(slow: lassos.Slow, prop: y.Temporal, lived: TemporalResult) -> None:
    broken = lived.verdict is Verdict.VIOLATED
    if prop.form != "ltl":
        assert lassos.violated(slow, prop) == broken
        if len(slow.states) <= TINY:
            assert lassos.violated(slow, prop, by_hand=True) == broken
    elif not broken and len(slow.states) <= TINY:
        for word in lassos.words(slow, 5):
            assert lassos.holds(slow, word, prop.formula) or not lassos.is_fair(slow, word)


# ---------------------------------------------------------------- random systems


@given(live_specs())
def test_random_systems(text: str) -> None:
    system = system_of(text)
    try:
        assert_agree(system)
    except TooLarge:
        assume(False)


@given(live_specs(), st.booleans())
def test_a_formula_and_its_opposite(text: str, fair: bool) -> None:
    """Of two opposites at most one holds: there is always a fair run, and it breaks one of them."""
    opposite = text.replace("ltl ltl0 { ", "ltl opposite { not (").replace(
        " }\nltl ltl1", ") }\nltl ltl1"
    )
    lines = [line for line in opposite.splitlines() if "opposite" in line]
    system = system_of(text + lines[0] + "\n")
    found = check_temporal_in_python(PythonMachine(system), fair=fair).found
    verdicts = {p.name: found[n].verdict for n, p in list_temporal(system)}
    assert Verdict.VIOLATED in (verdicts["ltl0"], verdicts["opposite"])


@given(PLAIN, st.lists(st.tuples(NODES, FACTS), min_size=4, max_size=4))
def test_random_protocols(protocol: Protocol, asked: list[tuple[str, str]]) -> None:
    """Crashes, losses and copies: what is owed there, and what is not."""
    one, two, three, four = (f"{node}.{fact}" for node, fact in asked)
    lines = [
        f"eventually e {{ {one} }}", f"always eventually ae {{ {two} }}",
        f"eventually always ea {{ {three} }}", f"resp: {four} leads to {one}",
    ]  # fmt: skip
    try:
        lassos.slow(system_of(protocol.text()), limit=150)
    except TooLarge:
        assume(False)
    assert_agree(system_of("\n".join([protocol.text(), *lines, ""])))


def test_the_slow_decider_is_not_the_one_under_test() -> None:
    text = (ROOT / "tests/support/lassos.py").read_text(encoding="utf-8")
    assert "import dsmc.engine.liveness" not in text
    assert "from dsmc.engine.liveness" not in text


def test_an_automaton_of_a_nested_formula_has_an_end(spec: Callable[[str], Path]) -> None:
    """Many ways of taking it apart lead to the same node; each is gone once."""
    (job,) = load(
        spec("""spec nested
        var x: 0..2 = 0
        var y: 0..1 = 0
        fair action flip { y := 1 - y }
        ltl holds_ {
          eventually ((always y == 0) until ((eventually x == 2) iff (x == 1 until x != 0)))
        }
        """)
    )
    assert check(job).result("holds_").verdict is Verdict.HOLDS


COUNTERS = """spec counters
var c: map<0..4, 0..9> = [i: 0 for i in 0..4]
fair action step(i in 0..4) { c[i] := (c[i] + 1) mod 10 }
ltl goes { always (c[0] == 1 implies (next (c[0] == 1)) or next (c[0] == 2)) }
always eventually first { c[0] == 5 }
"""


@pytest.mark.not_in_ci("c")
@pytest.mark.parametrize("engine", ["python", "c"])
def test_the_time_is_for_formulas_of_any_shape(spec: Callable[[str], Path], engine: str) -> None:
    """There are 100,000 states, and the automaton makes them more. It is said what was asked for."""
    began = time.process_time()
    (job,) = load(spec(COUNTERS))
    report = check(job, Options(limits=Limits(seconds=1.5), engine=engine))
    assert report.result("goes").verdict is Verdict.UNKNOWN
    assert report.result("goes").note == "the limit of 1.5 seconds"
    assert time.process_time() - began < 30


GROWS = """spec grows
network fifo
message M
message N
role A {
  stable done: bool = false
  fair action tell when not done { send M to B.1; send N to B.1 }
}
role B { stable n: 0..1 = 0 }
eventually rests { A.1.done }
"""


def test_why_the_search_stopped_is_why_it_is_unknown(spec: Callable[[str], Path]) -> None:
    (job,) = load(spec(GROWS))
    report = check(job, Options(engine="python"))
    assert report.result("rests").note == "the messages in flight grow without bound"
