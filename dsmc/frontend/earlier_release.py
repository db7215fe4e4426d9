"""Gives a program the states that it had in an earlier release, to compare the counts in `expect` lines."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import compares_recoveries, find_history
from dsmc.frontend.lower.servers import choose_split, find_cap_topology
from dsmc.ir.history import ALONE
from dsmc.ir.protocol import Program


def revert_to_0_11(program: Program) -> Program:
    """A `Rewrite` that undoes the later corrections. No verdict may come from its result."""
    if program.server_split:
        topology = find_cap_topology(program, as_in_0_11=True)
        program = replace(program, server_split=choose_split(program, topology))
    calls = [replace(instance, frees_blocked_calls=False) for instance in program.call_instances]
    return replace(program, call_instances=tuple(calls))


def revert_to_0_9(program: Program) -> Program:
    """Like `revert_to_0_11`, for release 0.9.0."""
    program = revert_to_0_11(program)
    if program.server_split:
        topology = find_cap_topology(program, as_in_0_9=True)
        program = replace(program, server_split=choose_split(program, topology))
    histories = [
        replace(history, has_late_events=False, mirrors=()) for history in program.histories
    ]
    return replace(program, histories=tuple(histories))


def revert_to_0_8(program: Program) -> Program:
    """Like `revert_to_0_9`, for the release before."""
    program = revert_to_0_9(program)
    if program.server_split:
        topology = find_cap_topology(program, as_in_0_8=True)
        program = replace(program, server_split=choose_split(program, topology))
    return _judge_recoveries_alone(program)


def _judge_recoveries_alone(program: Program) -> Program:
    promises = []
    for promise in program.promises:
        has_changed = compares_recoveries(find_history(program, promise), promise)
        promises.append(replace(promise, words=(ALONE,)) if has_changed else promise)
    return replace(program, promises=tuple(promises))
