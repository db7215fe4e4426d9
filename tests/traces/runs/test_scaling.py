"""A counterexample with three nodes leads to one with five or seven, if there is one."""

import functools
from pathlib import Path
from random import Random

import pytest

from dsmc import Options, Overrides, load
from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.work import measure_work, meter_apart
from dsmc.checker.api import check, compile_job
from dsmc.checker.cache.last import retrace
from dsmc.ir.types import Role
from dsmc.traces.runs.validate import validate
from dsmc.traces.scaling import list_groupings, scale_up
from tests.support.laws.scaling import add_node
from tests.support.laws.subject import Spec, open_subject

FOLDER = Path(__file__).parents[2] / "data" / "quorums"


@functools.cache
def find_trace(path):
    (job,) = load(path, Overrides(("N=3",)))
    engine = "symbolic" if path.stem == "lease" else "auto"
    report = check(job, Options(engine=engine, threads=1, minimise=False, hunt=False, first=True))
    return next(result.trace for result in report.results if result.word == "violated")


def prepare(path, nodes):
    """Return a machine with so many nodes, the number of its property, and the trace with three."""
    system, trace = compile_job(*load(path, Overrides((f"N={nodes}",)))), find_trace(path)
    return build_machine(system), [p.name for p in system.properties].index(trace.name), trace


@pytest.mark.not_in_ci("election.dsm-5", "lease.dsm-5", "lock_calls.dsm", "peer_threads.dsm")
@pytest.mark.parametrize("nodes", [5, 7])
@pytest.mark.parametrize("name", sorted(path.name for path in FOLDER.glob("*.dsm")))
def test_a_run_that_does_not_replay_is_scaled_up(name, nodes):
    machine, number, trace = prepare(FOLDER / name, nodes)
    assert retrace(machine, number, trace) is None
    assert validate(machine, number, scale_up(machine, number, trace, 4)) == frozenset()


def test_the_hunt_for_a_bug_that_needs_three_nodes_is_bounded_and_repeatable(spec):
    path = spec((FOLDER / "election.dsm").read_text().replace("> N div 2", ">= N - 1"))
    works = []
    for _ in range(2):
        arguments = prepare(path, 7)
        with meter_apart():
            assert scale_up(*arguments, 0.3) is None
            works.append(measure_work())
    assert 0.3 <= works[0] == works[1] < 0.35


def test_the_first_grouping_is_even_and_keeps_other_roles_apart():
    small, large = [Role("A", 3), Role("B", 2, 3)], [Role("A", 5), Role("B", 2, 5)]
    assert list_groupings(small, large)[0] == (0, 0, 1, 1, 2, 3, 4)
    assert list_groupings(small, small) == list_groupings(large, small) == []


def test_the_law_compares_a_run():
    text = (FOLDER / "shared.dsm").read_text()
    with open_subject(Spec("shared", text)) as subject:
        assert [outcome.agrees for outcome in add_node(subject, Random(0))] == [True]
