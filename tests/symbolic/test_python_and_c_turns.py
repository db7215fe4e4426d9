"""How the symbolic searches in Python and in C share one check."""

import gc
import weakref

import pytest

from dsmc import Limits, Options, load
from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.checker.api import check, compile_job
from dsmc.engine.outcome import PausedSearches, SearchConfig
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.handles import turns
from tests.support.common import ROOT, words

HEAD = "spec wide\nconst TOP = 1000000000\nvar x: 0..TOP = 0\nvar y: 0..TOP = 0\n"
STEPS = """var n: 0..40 = 0
action put(v in 0..TOP) when n < 12 and v > x { n += 1; y := x; x := v }
invariant ordered { y <= x }
invariant few { n < 8 }
"""
CLOCK = """action pass(ms in 1..1000) when x + ms <= TOP { x += ms }
invariant ordered { y <= x }
"""
QUICK = {"hunt": False, "minimise": False}


@pytest.fixture
def run(spec, monkeypatch):
    monkeypatch.setattr(turns, "HEAD_START", 0.001)

    def run(text, **options):
        (job,) = load(spec(HEAD + text))
        return check(job, Options(threads=1, engine="symbolic", compiler="tcc", **QUICK | options))

    return run


def is_compiled(report):
    assert report.statistics.engine.name == "symbolic"
    return bool(report.statistics.engine.compiler)


def test_c_takes_over_and_gives_the_counterexample_of_python(run, monkeypatch):
    compiled = run(STEPS)
    monkeypatch.setattr(turns, "HEAD_START", 100)
    plain = run(STEPS)
    assert (is_compiled(compiled), is_compiled(plain)) == (True, False)
    assert words(compiled) == words(plain) == {"ordered": "holds", "few": "violated"}
    assert compiled.results[1].trace.states == plain.results[1].trace.states


def test_counts_that_may_be_expected_are_those_of_python(run):
    report = run(STEPS, to_the_end=True)
    assert not is_compiled(report)
    assert report.statistics.states == 13


def test_python_goes_on_without_a_compiler(run, monkeypatch):
    def fail(*_):
        raise CompileError("none works")

    monkeypatch.setattr("dsmc.search.handles.space.NativeCode", fail)
    report = run(STEPS)
    assert not is_compiled(report)
    assert words(report) == {"ordered": "holds", "few": "violated"}


def test_python_says_what_neither_can_do(run):
    table = "const SQUARES = [k: k * k for k in 0..299]\n"
    report = run(table + STEPS + "invariant late { n < 10 or SQUARES[x mod 300] >= 0 }")
    assert words(report) == {"ordered": "holds", "few": "violated", "late": "unknown"}
    assert "an unknown with over 256 values as a key" in report.results[2].note


@pytest.mark.parametrize("states", [None, 2_000])
def test_python_still_widens_a_loop(run, states):
    report = run(CLOCK, limits=Limits(states=states))
    assert words(report) == {"ordered": "holds"}
    assert not is_compiled(report)


def test_c_closes_a_loop_that_python_gives_up_on(run, monkeypatch):
    monkeypatch.setattr("dsmc.search.symbolic.widening.MOST_EFFORT", 30)
    text = """action put(v in 0..100) when y == 0 { y := 1; x := v }
    action stride when y == 1 and x < 300000 { x += 1000 }
    invariant skipped { x != 250500 }"""
    report = run(text)
    assert words(report) == {"skipped": "holds"}
    assert is_compiled(report)


@pytest.mark.not_in_ci("None")
@pytest.mark.parametrize(("states", "verdict"), [(None, "holds"), (200, "unknown")])
def test_python_overtakes_c_on_polyhedra(spec, monkeypatch, states, verdict):
    monkeypatch.setattr(turns, "HEAD_START", 0.001)
    monkeypatch.setattr(turns, "_WARM_UP", 0.05)
    closed, close = [], turns.TurnSpace.close

    def record(space):
        closed.append((space._compiled.counts().levels, space.counts().levels))
        close(space)

    monkeypatch.setattr(turns.TurnSpace, "close", record)
    text = (ROOT / "bench/designs/wide/escrow_budget.dsm").read_text(encoding="utf-8")
    (job,) = load(spec(text[: text.index("faults {")] + "invariant i { Site.1.spent <= LIMIT }"))
    options = QUICK | {"limits": Limits(states=states), "engine": "symbolic", "compiler": "tcc"}
    report = check(job, Options(**options))
    assert words(report)["i"] == verdict
    assert not is_compiled(report)
    assert 1 < closed[0][0] < closed[0][1]


def test_the_states_of_a_paused_search_are_freed_with_it(spec, monkeypatch):
    monkeypatch.setattr(turns, "HEAD_START", 0.001)
    (job,) = load(spec(HEAD + STEPS))
    config = SearchConfig(threads=1, compiler="tcc", engine="symbolic", paused=PausedSearches())
    search(build_machine(compile_job(job)), Goal(frozenset({0})), config, Limits())
    compiled = weakref.ref(config.paused.spaces.popitem()[1]._compiled)
    gc.collect()
    assert compiled() is None
