"""Says that a violated property reads the variables of a node that is down."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.python.worlds import make_world
from dsmc.ir import system as y
from dsmc.ir.access import of_property
from dsmc.ir.faults import BYZANTINE
from dsmc.traces.explanation.why import is_bound
from dsmc.traces.record.accesses import Location, list_reads
from dsmc.traces.record.changes import read_status
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.phrases import Name, Phrase, fill, join_with_and, quote

_ADVICE = ", which a crash resets; `where p.up` leaves out such nodes"


def describe_down_nodes(trace: TraceData, system: y.System, prop: y.Property) -> Iterator[str]:
    """Yield a sentence for each such node, unless the property itself tests whether it is up."""
    is_about_state = isinstance(prop, y.Invariant | y.Transition | y.Quiescent | y.Temporal)
    if not is_about_state or trace.diagnosis or y.find_refinement(prop):
        return
    for lane in _list_down(trace, system):
        variables = _list_read_variables(trace, system, prop, lane)
        declared = [v for v in variables if v.purpose is y.Purpose.DECLARED and not v.is_hidden]
        own = [v for v in declared if v.storage is not y.Storage.GHOST]
        if not own or any(v.purpose is y.Purpose.STATUS for v in variables):
            continue

        reset = [v for v in own if v.storage is y.Storage.VOLATILE]
        names = join_with_and([quote(Name(v.short_name)) for v in reset or own])
        sentence = fill("{} is down, and the property reads its {}", trace.lanes[lane].name, names)
        yield Phrase(sentence, _ADVICE if reset else "")


def _list_down(trace: TraceData, system: y.System) -> list[int]:
    """Return the lanes of the nodes that are down at the end of a run, or throughout its cycle."""
    down: set[int] = set()
    for step in trace.recorded:
        if step.fault != BYZANTINE:
            down.update(step.crashed)
    for state in trace.states[-1 if trace.loop is None else trace.loop :]:
        is_up = read_status(system, state, "up")
        down = {lane for lane in down if not is_up.get(lane, True)}
    return sorted(down)


def _list_read_variables(
    trace: TraceData, system: y.System, prop: y.Property, lane: int
) -> list[y.Variable]:
    """Return the variables of one node on which the property's value in the last state depends."""
    world = make_world(system, *reversed(trace.states[-2:]))
    reads: set[Location] = set()
    for condition in of_property(prop):
        if is_bound(condition, {}):
            reads |= list_reads(condition, world, {})

    variables = []
    for variable in system.variables:
        if variable.owner and variable.owner.name == trace.lanes[lane].role:
            own_part = Location(variable.name, (lane - variable.owner.first,))
            if any(map(own_part.overlaps, reads)):
                variables.append(variable)
    return variables
