"""C omits the unused variables of components, and nothing outside C can tell."""

import json
from random import Random

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.backends.c.codegen import layout
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.engine.outcome import Provenance, SearchConfig
from dsmc.search.api import open_space, search
from dsmc.search.goal import Goal
from tests.support.common import system_of
from tests.support.generator.shapes import designs

pytestmark = pytest.mark.quick

COUNTER = """component Counter {
  shared var spare: map<bool, -3..4>
  shared var n: 0..99 = 0
  hide spare
  atomic proc count() { n := (n + 1) mod 100 }
}
use counter: Counter
role A { action count { counter.count() } }
reachable late { counter.n == 20 }
"""
USES = {
    "guard": "action look when counter.spare[true] == counter.n { counter.n := 5 }",
    "write": "action change { counter.spare[true] := 1 }",
    "property": "invariant low { counter.spare[true] <= counter.n }",
    "function": "fun peek(): bool = counter.spare[true] <= counter.n\ninvariant low { peek() }",
    "initial-read": "var seen: bool\ninit { seen := counter.spare[true] == 0 }",
    "initial-entry": "init { counter.spare[true] := 1 }",
    "initial-value": "init { counter.spare := [false: 2, true: 2] }",
}
OPTIONS = Options(engine="c", compiler="tcc", threads=1, reductions=Reductions.none())


def test_an_unused_variable_takes_no_bits():
    found = Layout(system_of(COUNTER))
    assert found.omitted == {"counter.spare"}
    assert found.bits == 7


@pytest.mark.parametrize("use", USES)
def test_a_used_variable_is_stored(use):
    assert not Layout(system_of(COUNTER + USES[use])).omitted


def test_a_saved_layout_cannot_omit_a_used_variable():
    saved = Layout(system_of(COUNTER)).describe()
    assert not Layout(system_of(COUNTER + USES["write"]), saved).omitted


def test_a_saved_layout_does_not_depend_on_which_variables_are_hidden():
    saved = Layout(system_of(COUNTER)).describe()
    shown = system_of(COUNTER.replace("hide spare", ""))
    assert Layout(shown, saved).describe() == saved


@pytest.mark.slow
@pytest.mark.parametrize("format", ["json", "itf"])
def test_a_trace_has_the_omitted_variables(spec, format):
    (job,) = load(spec(COUNTER))
    reports = [check(job, replace(OPTIONS, engine=engine)) for engine in ("c", "python")]
    found, expected = (report.results[0].trace.render(format) for report in reports)
    assert found == expected
    assert any(key.endswith("spare") for key in json.loads(found)["states"][-1])


@pytest.mark.slow
@pytest.mark.parametrize("writer_omits", [False, True])
def test_a_checkpoint_resumes_in_its_own_layout(spec, tmp_path, monkeypatch, writer_omits):
    (job,) = load(spec(COUNTER))
    options = replace(OPTIONS, checkpoint=str(tmp_path / "saved"))
    with monkeypatch.context() as patch:
        if not writer_omits:
            patch.setattr(layout, "choose_omitted", lambda _: frozenset())
        check(job, replace(options, limits=Limits(10)))

    resumed = check(job, replace(options, resume=True))
    assert resumed.statistics.earlier
    assert resumed.results[0].trace.length == 20


@pytest.mark.slow
def test_a_checkpoint_of_an_earlier_format_has_every_variable(tmp_path):
    provenance = Provenance(recognise=lambda *_: True)
    config = SearchConfig(
        engine="c", compiler="tcc", checkpoint=str(tmp_path), provenance=provenance
    )
    machine = PythonMachine(system_of(COUNTER))
    with open_space(machine, Goal(frozenset()), config, Limits()) as space:
        assert not space.search.layout.omitted


@pytest.mark.slow
def test_generated_components_have_the_same_runs_in_both_engines():
    rng = Random(0)
    compared = 0
    for _ in range(40):
        text = designs.write_optional_features(lambda *ways: rng.choice(ways))
        system = system_of(text)
        if not Layout(system).omitted:
            continue
        goal = Goal(frozenset(range(len(system.properties))), exhaustive=True)
        configs = [SearchConfig(engine=name, compiler="tcc", threads=1) for name in ("c", "python")]
        found, expected = (search(PythonMachine(system), goal, c, Limits()) for c in configs)
        assert found.runs == expected.runs, text
        assert found.statistics.states == expected.statistics.states, text
        compared += 1
    assert compared >= 10
