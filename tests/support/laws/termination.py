"""The law that a system whose runs are proved to end has no cycle."""

from __future__ import annotations

from graphlib import CycleError, TopologicalSorter

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.engine.sampling import list_nearest, sample_successors
from dsmc.reduce.delays.step import add_delays
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.termination import prove_termination
from dsmc.smt.workspace import new_workspace
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import MAX_STATES


def explore_graph(system):
    """Return the other states that follow each of the first `MAX_STATES` states."""
    machine, graph = PythonMachine(system), {}

    def expand(state):
        graph[state] = [one for one in sample_successors(machine, state) if one != state]
        return graph[state]

    states = list_nearest(machine.initial()[0], expand, MAX_STATES)
    return dict.fromkeys(states, ()) | graph


def has_cycle(graph):
    try:
        TopologicalSorter(graph).prepare()
    except CycleError:
        return True
    return False


@new_workspace()
def is_proved_to_end(system):
    """Try the proof with ticks, and with the delay step, as the symbolic engine does."""
    return any(one and prove_termination(Network(one)) for one in (system, add_delays(system)))


def compare_with_graph(system):
    """Yield the outcome for a system whose runs are proved to end."""
    if not is_proved_to_end(system):
        return
    graph = explore_graph(system)
    if has_cycle(graph):
        yield differ("a run does not end", "the state graph has a cycle")
    else:
        yield AGREES if len(graph) < MAX_STATES else skip("too large")


def check_termination(subject, _rng):
    yield from compare_with_graph(compile_job(subject.job))


LAWS = (
    Law(
        "termination",
        "A system whose runs are proved to end has no cycle.",
        check_termination,
        rate=0.3,
        reads_traces=False,
    ),
)
