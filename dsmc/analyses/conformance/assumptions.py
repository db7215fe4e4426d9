"""What a conforming run has that no line shows."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from dsmc.analyses.conformance.moves import locate_actor
from dsmc.analyses.conformance.timeline import Positions
from dsmc.backends.python.machine import RawStep
from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir.faults import BYZANTINE, FAULTS, STOPPING, THROWING
from dsmc.ir.protocol import Program
from dsmc.ir.system import Kind, System
from dsmc.traces.replay import lanes

_CRASHES = set(STOPPING) - {BYZANTINE}


def list_assumptions(system: System, steps: Sequence[RawStep], ends: Positions) -> Iterator[str]:
    """Yield the unlogged faults of a run, and the nodes that could have logged but have no line."""
    for (fault, where), count in _count_faults(system, steps).items():
        yield f"{count:,} {FAULTS[fault].nouns[count != 1]}{where}, which no line shows"
    names = [lane.name for lane in lanes(system)]
    for role in system.roles:
        if any(role in event.roles for event in system.events):
            silent = [names[n] for n in range(role.first, role.first + role.size) if not ends[n]]
            if silent:
                who = silent[0] + f" (and {len(silent) - 1:,} more)" * (len(silent) > 1)
                yield f"{who} has no log, and emitted nothing"


def _count_faults(system: System, steps: Sequence[RawStep]) -> Counter[tuple[str, str]]:
    """A crash between steps counts as logged if it or the node's next restart emits an event."""
    counts: Counter[tuple[str, str]] = Counter()
    down: dict[int, tuple[str, str]] = {}
    for number, labels, marks, _ in steps:
        origin = system.actions[number].origin
        for mark in marks:
            if mark[0] in THROWING:
                counts[mark[0], ""] += 1
        if origin.kind not in (Kind.FAULT, Kind.RECOVERY):
            continue
        is_logged = any(mark[0] == s.EMIT for mark in marks)
        first, label = locate_actor(system.actions[number])
        node = first if label is None else first + labels[label]
        where = f" of {origin.role}" if origin.role and origin.fault in STOPPING else ""
        if origin.is_interrupted:
            counts["crash", f" of {origin.role} within a step"] += 1
        elif origin.kind is Kind.RECOVERY:
            if (crash := down.pop(node, None)) and is_logged:
                counts[crash] -= 1
        elif origin.component_fault:
            counts[origin.component_fault, " in a component"] += 1
        elif origin.fault in FAULTS and not (is_logged and origin.fault in _CRASHES):
            counts[origin.fault, where] += 1
            down |= {node: (origin.fault, where)} if origin.fault in _CRASHES else {}
    return +counts


def remove_unlogged_crashes(program: Program, system: System) -> Program:
    """Return the program in which only the roles that emit an event on a crash or restart can crash."""
    logging = {
        action.origin.role
        for action in system.actions
        if not action.origin.is_interrupted
        and (action.origin.kind is Kind.RECOVERY or action.origin.fault in _CRASHES)
        and any(map(s.is_emit, s.walk(action.body)))
    }
    faults = (
        f for f in program.faults if f.name not in _CRASHES or (f.role and f.role.name in logging)
    )
    return replace(program, faults=tuple(faults))
