"""Checks that a spec states what `available` must know, and notes the servers of each majority.

Example: `tx.abort` may be the answer "insufficient funds", or the refusal of a node that is cut off. Only
the first is a response, and the code cannot show which is meant. Nor can it show which message asks for an
update of replicas, and which only passes one on.

This is no part of type checking, because `dsmc cap` checks `available` even if the spec does not state it.

Needs: no procedures. Leaves: the `majorities` of the program.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import (
    find_history,
    find_subject,
    is_majority,
    is_update_request,
    list_events,
)
from dsmc.frontend.lower.analyses.topology import find_topology
from dsmc.histories.declarations import Subject
from dsmc.ir.history import History
from dsmc.ir.protocol import Majority, Program


def requests(program: Program) -> Program:
    """Prepare each guarantee of availability. Raises `Mistakes`."""
    available = [promise for promise in program.promises if promise.guarantee == "available"]
    errors: list[Diagnostic] = []
    for promise in available:
        errors += list_unstated_events(program, find_history(program, promise))
    if errors:
        raise Mistakes(tuple(dict.fromkeys(errors)))

    for promise in filter(is_majority, available):
        topology = find_topology(program, [promise.history])
        topology.require_known_servers()
        majority = Majority(promise.property, topology.servers)
        program = replace(program, majorities=(*program.majorities, majority))
    return program


def list_unstated_events(program: Program, history: History) -> Iterator[Diagnostic]:
    """Yield an error for each event that a spec must add or change before `available` has a meaning."""
    name = history.name
    subject = find_subject(history)
    events = list_events(program, name)

    if subject is Subject.REPLICAS and not any(map(is_update_request, events)):
        yield Diagnostic(
            "D643",
            f"`available` needs the requests for updates of `{name}`",
            history.span,
            "no code records one",
            f"write `{name}.request` wherever a node's user asks for an update,"
            " before the node waits for anything",
        )

    if subject is Subject.TRANSACTIONS:
        for event in events:
            if event.method == "abort" and not (event.is_voluntary or event.is_refusal):
                recorder = event.span.text.rpartition(".")[0]
                yield Diagnostic(
                    "D854",
                    "`available` needs the reason for this abort",
                    event.span,
                    "this may or may not be a response",
                    f"write `{recorder}.cancel` if the transaction itself decides to abort,"
                    f" or `{recorder}.refuse` if the system gives up",
                )
