"""Warns where a verdict on `available` says nothing about the CAP class.

Without a partition, even a design that waits for every replica is available. And under a partition that
cuts a client off from every server, no design is.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen
from dsmc.checker.expectations import find_expected_class
from dsmc.checker.nested import Check
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.lower.topology import Topology, find_topology, list_nodes
from dsmc.frontend.pitfalls import has_partition
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.types import Role
from dsmc.traces.model import Trace
from dsmc.traces.record.data import CULPRIT

_HELP = "use the fault `partition servers at most 1`, which leaves each client a server, or run `dsmc cap`"


class FailedRequest(Frozen):
    """Where a counterexample to availability leaves a request without a response."""

    #: The lane of its client, or those of all clients if the trace does not single one out.
    clients: tuple[int, ...]
    #: The numbers of the first and the last step in which the client may wait.
    begun: int
    ended: int


def warn_of_availability(
    check: Check, program: Program, results: Iterable[Result]
) -> Iterator[Diagnostic]:
    """Yield the warnings about the results of a check of the job's own program."""
    promises = {p.property: p for p in program.promises if p.guarantee == "available"}
    has_links = len(list_nodes(program.roles)) > 1
    checks_class = find_expected_class(check.job) is not None and not check.options.properties
    is_partition_tried = has_partition(program) or checks_class

    for result in results:
        promise = promises.get(result.name)
        if promise is None:
            continue
        if result.verdict is Verdict.HOLDS and has_links and not is_partition_tried:
            message = f"{result.name} holds, but no partition was tried"
            yield Diagnostic("D861", message, promise.span, "this model has no partition", _HELP)
        elif result.shown and not promise.words:  # `majority` and `sticky` excuse such a client
            yield from _warn_of_isolated_client(program, promise, result.shown)


def find_failed_request(trace: Trace, topology: Topology) -> FailedRequest:
    """Return the request that a counterexample to availability is about."""
    for operation in trace.operations:
        if operation.emphasis == CULPRIT and operation.lane is not None:
            ended = trace.length if operation.ended is None else operation.ended
            return FailedRequest((operation.lane,), operation.begun, ended)
    return FailedRequest(_list_lanes(trace, topology.clients), begun=0, ended=trace.length)


def _warn_of_isolated_client(
    program: Program, promise: Promise, trace: Trace
) -> Iterator[Diagnostic]:
    topology = find_topology(program, [promise.history])
    servers = _list_lanes(trace, topology.servers)
    if len(servers) == 1 and program.server_split:
        return  # the model asks for the cut of `cap`, and this is it

    request = find_failed_request(trace, topology)
    cuts = [step.cut for step in trace.steps[: request.ended + 1] if step.cut is not None]
    if not cuts:
        return

    # A response needs the link in both directions.
    broken_links = {frozenset(pair) for pair in cuts[-1].pairs}
    help = _HELP
    if len(servers) == 1:
        help = f"to excuse such a client, write `guarantee available({promise.history}, sticky)`"
    for client in request.clients:
        if all(frozenset((client, server)) in broken_links for server in servers):
            name = trace.lanes[client].name
            message = f"the counterexample to {promise.property} cuts {name} off from every server"
            yield Diagnostic(
                "D862", message, promise.span, "no server can answer this client", help
            )
            return


def _list_lanes(trace: Trace, roles: Iterable[Role]) -> tuple[int, ...]:
    names = {role.name for role in roles}
    return tuple(number for number, lane in enumerate(trace.lanes) if lane.role in names)
