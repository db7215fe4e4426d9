"""Lists what the verdict "conforms" assumes: the parts of the run that no line shows."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from dsmc.backends.python.machine import RawStep
from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir.faults import BYZANTINE, FAULTS, STOPPING, THROWING
from dsmc.ir.protocol import Program
from dsmc.ir.system import Kind, System
from dsmc.log.moves import locate_actor
from dsmc.log.nodes import list_nodes
from dsmc.log.raw import get_kind, list_all_emits
from dsmc.log.timeline import Positions
from dsmc.traces.replay import lanes

_CRASHES = set(STOPPING) - {BYZANTINE}


def list_assumptions(system: System, steps: Sequence[RawStep], ends: Positions) -> Iterator[str]:
    """Yield the unlogged faults of a run, and the nodes that could have logged but have no line."""
    for (fault, where), count in _count_faults(system, steps).items():
        singular, plural = FAULTS[fault].nouns
        noun = singular if count == 1 else plural
        yield f"{count:,} {noun}{where}, which no line shows"

    names = [lane.name for lane in lanes(system)]
    for role in system.roles:
        if not any(role in event.roles for event in system.events):
            continue
        silent = [names[node] for node in list_nodes(role) if not ends[node]]
        if silent:
            others = f" (and {len(silent) - 1:,} more)" if len(silent) > 1 else ""
            yield f"{silent[0]}{others} has no log, and emitted nothing"


def _count_faults(system: System, steps: Sequence[RawStep]) -> Counter[tuple[str, str]]:
    """Count the unlogged faults of a run, by their name and a phrase that says where they struck.

    A crash between steps counts as logged if it or the node's next restart emits an event.
    """
    counts: Counter[tuple[str, str]] = Counter()
    last_crashes: dict[int, tuple[str, str]] = {}
    for number, labels, marks, _ in steps:
        action = system.actions[number]
        origin = action.origin
        for kind in map(get_kind, marks):
            if kind in THROWING:
                counts[kind, ""] += 1
        if origin.kind not in (Kind.FAULT, Kind.RECOVERY):
            continue

        is_logged = bool(list_all_emits(marks))
        node = locate_actor(action).find_node(labels)
        roles = " and ".join(origin.struck_roles)
        where = f" of {roles}" if origin.role and origin.fault in STOPPING else ""
        if origin.is_interrupted:
            counts["crash", f" of {origin.role} within a step"] += 1
        elif origin.kind is Kind.RECOVERY:
            crash = last_crashes.pop(node, None)
            if crash and is_logged:
                counts[crash] -= 1
        elif origin.component_fault:
            counts[origin.component_fault, " in a component"] += 1
        elif origin.fault in _CRASHES:
            if not is_logged:
                counts[origin.fault, where] += 1
                last_crashes[node] = (origin.fault, where)
        elif origin.fault in FAULTS:
            counts[origin.fault, where] += 1
    return +counts  # without the counts of zero


def remove_unlogged_crashes(program: Program, system: System) -> Program:
    """Return the program in which only the roles that emit an event on a crash or restart can crash."""
    logging_roles = set()
    for action in system.actions:
        origin = action.origin
        if origin.is_interrupted:
            continue
        is_crash_or_restart = origin.fault in _CRASHES or origin.kind is Kind.RECOVERY
        if is_crash_or_restart and any(map(s.is_emit, s.walk(action.body))):
            logging_roles.add(origin.role)

    faults = []
    for fault in program.faults:
        if fault.name not in _CRASHES or (fault.role and fault.role.name in logging_roles):
            faults.append(fault)
    return replace(program, faults=tuple(faults))
