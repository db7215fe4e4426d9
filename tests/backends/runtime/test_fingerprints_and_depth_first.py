"""Searches that keep fingerprints, or go depth first, find what the exact search by levels finds."""

from __future__ import annotations

import math
import os
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check, load
from dsmc.cli import main
from dsmc.engine import pumps
from dsmc.engine.outcome import Limits, Run, SearchConfig
from dsmc.engine.stop import GROWS, states_limit
from dsmc.frontend.project import Job
from dsmc.ir.system import APART, NoError, System
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.search.native import space
from dsmc.search.native.binding import Search
from dsmc.search.native.compiled import describe_risk
from tests.support import agreement, plain_search, random_systems
from tests.support.common import (
    MODELS,
    VARIED_SPECS,
    TooLarge,
    compile_once,
    enumerable_jobs,
    system_of,
)
from tests.support.native_search import explore
from tests.support.plain_search import Explored
from tests.support.specs import GROWING, HARD, LARGE

EXACT = SearchConfig(1)
PRINTS = SearchConfig(1, fingerprints=True)
DEPTH = SearchConfig(1, depth_first=True)
BOTH = SearchConfig(1, fingerprints=True, depth_first=True)
MOST = 20_000


def found(machine: PythonMachine, manner: SearchConfig, *, to_the_end: bool = True) -> Explored:
    properties = enumerate(machine.system.properties)
    wanted = frozenset(n for n, p in properties if not isinstance(p, (*APART, NoError)))
    return explore(
        machine, wanted, manner=manner, limits=Limits(states=MOST), to_the_end=to_the_end
    )


def assert_alike(system: System) -> None:
    """Fingerprints: everything is the same. Depth first: what there is, though not the ways to it."""
    machine = PythonMachine(system)
    exact = found(machine, EXACT)
    if exact.statistics.stopped == states_limit(MOST) or exact.pump is not None:
        raise TooLarge
    assert agreement.all_of(found(machine, PRINTS)) == agreement.all_of(exact)
    for manner in (DEPTH, BOTH):
        deep = found(machine, manner)
        assert deep.decided.keys() == exact.decided.keys()
        assert _counts(deep) == _counts(exact)
        for number, run in deep.decided.items():
            assert run.length >= exact.decided[number].length
            _assert_possible(machine, run)


def _counts(explored: Explored) -> tuple[object, ...]:
    s = explored.statistics
    return s.states, s.transitions, s.initial, s.complete, s.stopped


def _assert_possible(machine: PythonMachine, run: Run) -> None:
    """Each state of the run is initial, or a successor of the one before."""
    machine.prepare()
    before = machine.initial()[0]
    for state in run.states:
        assert state in before
        before = []
        machine.expand(state, before, [])


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(LARGE))
def test_models(job: Job) -> None:
    assert_alike(compile_once(job))


@pytest.mark.parametrize("name", HARD)
def test_hard(name: str) -> None:
    assert_alike(system_of(f"spec s\n{HARD[name]}"))


test_random = random_systems.test_of(assert_alike, random_systems.all_kinds())


#: Two queues, whose lengths do not all fit in the short form of a record.
QUEUES = """spec s
var ones: seq<0..5> = []
var wide: seq<set<0..69>> = []
var n: 0..299 = 0
action one when ones.len < 20 { ones := ones + [5] }
action more when wide.len < 17 { wide := wide + [{0, 69}] }
action count when n < 299 { n += 1 }
reachable far { n == 290 and ones.len == 19 and wide.len == 16 }
"""


@pytest.mark.not_in_ci(but=["manner1"])
@pytest.mark.parametrize(
    "manner",
    [
        PRINTS,
        BOTH,
        SearchConfig(2, compiler="cc", fingerprints=True),
    ],
)
def test_records_wait_in_a_file(
    manner: SearchConfig, monkeypatch: pytest.MonkeyPatch, request
) -> None:
    """All records go to the file, also those of the frontier, and the results stay the same."""
    if manner.threads > 1:
        request.getfixturevalue("second_worker").is_miniature = True
    machine, wanted = PythonMachine(system_of(QUEUES)), frozenset({0})
    exact = explore(machine, wanted, manner=EXACT, to_the_end=True)
    unspilled, spill_states = [], Search.spill

    def measure_spill(search: Search, descriptor: int) -> bool:
        has_room = spill_states(search, descriptor)
        unspilled.append(search.counts().spillable_words - os.fstat(descriptor).st_size // 8)
        return has_room

    monkeypatch.setattr(space, "LEAST_WORDS", 1)
    monkeypatch.setattr(Search, "spill", measure_spill)
    spilled = explore(machine, wanted, manner=manner, to_the_end=True)
    assert 0 <= min(unspilled) <= max(unspilled) < 8192  # less than the unit of the file
    assert _counts(spilled) == _counts(exact)
    _assert_possible(machine, spilled.decided[0])
    assert manner.depth_first or spilled.decided == exact.decided


def test_fingerprints_under_symmetry() -> None:
    system = system_of(
        "spec s\nmessage Ping\n"
        "role R[3] { var n: 0..3; var sent: bool\n"
        "  action ping when not sent { sent := true; broadcast Ping to others }\n"
        "  on Ping { n += 1 } }\n"
        "reachable uneven { exists p, q in R: p.n == 2 and q.n == 1 }\n"
    )
    machine, types = PythonMachine(system), symmetry(system).types
    exact, hashed = (
        explore(machine, frozenset({0}), manner=manner, to_the_end=True, symmetric=types)
        for manner in (EXACT, PRINTS)
    )
    assert exact.decided
    assert exact.statistics.unreduced > exact.statistics.states
    assert agreement.all_of(hashed) == agreement.all_of(exact)


def test_until_all_is_decided() -> None:
    """Depth first, a way is found before the space is seen."""
    text = "spec s\nvar x: 0..4999 = 0\nvar y: 0..9 = 0\n" + "".join(
        f"action {name} when {guard} {{ {step} }}\n"
        for name, guard, step in (("far", "x < 4999", "x += 1"), ("near", "y < 9", "y += 1"))
    )
    machine = PythonMachine(system_of(f"{text}reachable end {{ x == 4999 }}\n"))
    deep = found(machine, DEPTH, to_the_end=False)
    assert deep.decided[0].length >= 4999
    assert not deep.statistics.complete
    assert deep.statistics.states < 20_000


def test_messages_that_grow_after_many_steps() -> None:
    """Depth first, each state leads to a new one: it is found what is repeated, and from where on."""
    text = GROWING.format(network="network fifo").replace("action ask", "action ask when n == 2999")
    counts = "var n: 0..2999 = 0\n  action count when n < 2999 { n += 1 }\n "
    text = text.replace("role A {", f"role A {{\n  {counts}")
    machine = PythonMachine(system_of(text))
    for manner in (DEPTH, BOTH):
        deep = found(machine, manner)
        assert deep.statistics.stopped == GROWS
        assert deep.pump is not None
        assert deep.pump.start >= 2999
        _assert_possible(machine, deep.pump.run)
        assert machine.pumps(deep.pump.run.states[deep.pump.start :])


@pytest.mark.parametrize("network", ["network fifo", "network unordered"])
def test_messages_that_grow_for_ever(network: str, spec: Callable[[str], Path]) -> None:
    """Then there is no end depth first, and all is found that is found level by level."""
    (job,) = load(spec(GROWING.format(network=network)))
    deep, usual = (
        check(job, Options(engine="c", order=order, limits=Limits(seconds=60)))
        for order in ("depth", "breadth")
    )
    assert [(r.name, r.word, r.steps) for r in deep.results] == [
        (r.name, r.word, r.steps) for r in usual.results
    ]
    assert deep.statistics.stopped == usual.statistics.stopped
    assert deep.notes[0] == usual.notes[0]
    levels = any("depth-first search does not end" in note for note in deep.notes)
    assert levels is not deep.statistics.complete


BOUNDED = """spec bounded
message Note(n: 0..7)
role A {
  var sent: set<0..7>
  action note(n in 0..7) when not (n in sent) { sent += n; send Note(n) to self }
  on Note(n) { skip }
}
"""


def test_one_pass_rebuilds_the_runs_that_the_reference_examines_for_growth(monkeypatch) -> None:
    runs, machine = [], PythonMachine(system_of(BOUNDED))
    monkeypatch.setattr(pumps, "find_pump", lambda _, run: runs.append(run))
    assert found(machine, EXACT).statistics.complete
    rebuilt = runs.copy()
    runs.clear()
    plain_search.explore(machine, frozenset(), to_the_end=True)
    assert rebuilt == runs
    assert len(set(runs)) > 16


def test_describe_risk() -> None:
    """The number of pairs over that of fingerprints."""
    for states in (2, 1_000, 10**9):
        (_, _, text) = describe_risk(states).rpartition(" ")
        assert math.isclose(float(text), math.comb(states, 2) / 2**64, rel_tol=0.05)


@pytest.mark.parametrize(
    ("asked", "says"),
    [
        (
            ["--engine", "python", "--store", "fingerprint"],
            "cannot be combined with --engine python",
        ),
        (["--search", "depth", "--checkpoint", "x"], "cannot be combined"),
    ],
)
def test_refused(asked: list[str], says: str) -> None:
    result = CliRunner().invoke(main, ["check", str(MODELS[0]), *asked])
    assert result.exit_code == 2
    assert says in result.output.replace("\n", " ")


def test_the_report_says_so(tmp_path: Path) -> None:
    """A model with messages, from the command line: the same verdicts, and how sure they are."""
    file = next(path for path in MODELS if path.stem == "causal_broadcast")
    job = next(job for job in load(file) if job.name == "forgets")
    asked = [
        "check",
        str(file),
        "-m",
        job.name,
        "--engine",
        "c",
        "--no-cache",
        "--store",
        "fingerprint",
    ]
    result = CliRunner().invoke(main, asked)
    assert "64-bit fingerprints" in result.output
    assert "violated" in result.output
