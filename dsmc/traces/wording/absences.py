"""Words the writes that did not happen. A line begins with `missing:` if a replay has tested it."""

from __future__ import annotations

from collections import defaultdict

from dsmc.base.frozen import replace
from dsmc.ir.names import split_qualified
from dsmc.traces.record.code import quote_code
from dsmc.traces.record.data import AnyTrace, TraceData
from dsmc.traces.record.findings import Absence, Obstacle
from dsmc.traces.record.phrases import Name, Phrase, fill, join, quote
from dsmc.traces.selection.absences import is_confirmed, select_absences
from dsmc.traces.wording.titles import place
from dsmc.traces.wording.words import who

#: The verb is a part of its own, so that a picture can leave out the node before it.
CRASHES = "crashes before "


def state_absences(trace: AnyTrace) -> AnyTrace:
    """Return the trace with a line for each selected absence, at the step that it belongs to."""
    lines = defaultdict[int, list[str]](list)
    for absence in select_absences(trace):
        opening = "missing: " if is_confirmed(trace, absence) else ""
        line = Phrase(opening, _describe(trace, absence))
        if line not in lines[absence.step]:
            lines[absence.step].append(line)

    steps = [replace(trace.steps[number], absences=tuple(own)) for number, own in lines.items()]
    return trace.with_steps(steps) if steps else trace


def _describe(trace: TraceData, absence: Absence) -> str:
    assert trace.execution is not None
    node = who(trace, absence.lane)
    if unsent := absence.unsent:
        _, kind = split_qualified(unsent.name)
        receiver = who(trace, unsent.receiver)
        return fill("{} {}it sends {} to {}", node, CRASHES, Name(kind), receiver)

    write = quote_code(absence.code)
    if write:
        write = fill("{} ({})", write, place(absence.code, trace.execution.system.file))
    if absence.obstacle is Obstacle.CRASH:
        return Phrase(
            node, " ", CRASHES, quote(absence.step_title) if absence.step_title else write
        )
    if absence.obstacle is Obstacle.UNREACHED:
        return fill("{} has not reached {}", node, write)

    assert absence.message is not None
    message = trace.message(absence.message)
    subject = fill("{} from {}", message.label, who(trace, message.source))
    if absence.obstacle is Obstacle.LATE:
        return fill("{} comes too late for {}", subject, write)
    verb = "has not reached" if message.ended is None else "never reaches"
    return join(", which would run ", [fill("{} {} {}", subject, verb, node), write])
