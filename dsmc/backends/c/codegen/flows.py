"""Generates the code that logs the marks of `backends.flows`, with `runtime/model/flows.h`."""

from __future__ import annotations

from zlib import crc32

from dsmc.backends import flows
from dsmc.backends.c.codegen.expressions import Expressions
from dsmc.backends.c.codegen.layout import bits_in_box
from dsmc.backends.fairness import SUPPLIES
from dsmc.engine.liveness.state_graph import ALL_BACKLOGS, FIRST_BACKLOG, LOSSES, NO_SUPPLY
from dsmc.ir import stmt as s
from dsmc.ir import types as t

#: What precedes `runtime/model/flows.h`.
FLOW_CONSTANTS = (
    f"enum {{ {NO_SUPPLY = }, {LOSSES = }, {ALL_BACKLOGS = }, {FIRST_BACKLOG = }, {SUPPLIES = } }};"
)
#: The declaration of the log, at the start of each step.
BEGIN_FLOW = "flow flows = {NO_SUPPLY, 0};"


def write_flow(e: Expressions, mark: s.Mark) -> None:
    """Write the code that adds a mark to the log of its step."""
    match mark.kind:
        case flows.DRAINS:
            e.w.line(f"flows.drained = {_identify_backlog(e, mark)};")
        case flows.DRAINS_LOSSES:
            e.w.line("flows.drained = LOSSES;")
        case flows.FEEDS:
            e.w.line(f"flow_feed(c, &flows, {_identify_backlog(e, mark)});")
        case flows.FEEDS_ALL:
            e.w.line("flow_feed(c, &flows, ALL_BACKLOGS);")


def _identify_backlog(e: Expressions, mark: s.Mark) -> str:
    """Return the C expression for the number of the backlog that a mark names."""
    hashed = f"{crc32(mark.text.encode())}ull"
    for part in mark.args:
        words = e.stored(e.value(part), part.type)
        shape = "0" if t.fixed(part.type) else e.pool.shape(part.type)
        hashed = f"flow_hash({hashed}, {words}, {bits_in_box(part.type)}, {shape})"
    return f"flow_backlog({hashed})"
