"""Warns where a verdict on `available` says nothing about the CAP class.

Without a partition, even a design that waits for every replica is available. And under a partition that
cuts a client off from every server, no design is.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen
from dsmc.checker.expectations import find_expected_class
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.analyses.topology import Topology, find_topology, list_nodes
from dsmc.frontend.project import Job, jobs_in
from dsmc.frontend.quoting import list_fault_clauses
from dsmc.ir.faults import SEPARATING
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.types import Role
from dsmc.traces.model import Trace
from dsmc.traces.record.data import CULPRIT, Cut


class FailedRequest(Frozen):
    """Where a counterexample to availability leaves a request without a response."""

    #: The lane of its client, or those of all clients if the trace does not single one out.
    clients: tuple[int, ...]
    #: The numbers of the first and the last step in which the client may wait.
    begun: int
    ended: int

    def find_cut(self, trace: Trace) -> Cut | None:
        """Return the last change of the links before the request fails."""
        cuts = [step.cut for step in trace.steps[: self.ended + 1] if step.cut is not None]
        return cuts[-1] if cuts else None


def warn_of_availability(
    job: Job, program: Program, results: Sequence[Result]
) -> Iterator[Diagnostic]:
    """Warn of each verdict on `available` that says nothing about the design.

    It may hold only because no partition was tried, or fail only because a client is cut off from all
    servers.
    """
    yield from demand_partition(job, results)
    promises = _map_availability(program)
    for result in results:
        promise = promises.get(result.name)
        if (
            promise and result.shown and not promise.words
        ):  # `majority` and `sticky` excuse such a client
            yield from _warn_of_isolated_client(program, promise, result.shown)


def demand_partition(job: Job, results: Iterable[Result]) -> Iterator[Diagnostic]:
    """Yield a doubt for each `available` of a spec that holds, although no model has a partition."""
    program = unchosen(job)
    holding = {result.name for result in results if result.verdict is Verdict.HOLDS}
    for name, promise in _map_availability(program).items():
        if name in holding and lacks_partition(job):
            message = f"{name} holds, but no partition was tried"
            help = _suggest_fault(find_topology(program, [promise.history]), promise)
            yield Diagnostic("D861", message, promise.span, "no model of this spec has one", help)


def lacks_partition(job: Job) -> bool:
    """Return whether a spec has nodes that a partition could separate, but no model that tries one."""
    has_links = len(list_nodes(unchosen(job).roles)) > 1
    return has_links and not _has_model_with_partition(job)


def needs_other_model(job: Job) -> bool:
    """Return whether a model states `available`, but leaves it to another one to try a partition."""
    return bool(_map_availability(unchosen(job))) and not _mentions_partition(job)


def _map_availability(program: Program) -> dict[str, Promise]:
    return {p.property: p for p in program.promises if p.guarantee == "available"}


def _has_model_with_partition(job: Job) -> bool:
    """Return whether some model of a job's spec says what a partition does. The others are baselines."""
    if _mentions_partition(job):
        return True
    from dsmc.checker.inputs.other_models import list_other_models

    # The command line may have replaced the faults, so the job's own file is read again.
    with suppress(Mistakes):
        if any(map(_mentions_partition, jobs_in(job.path))):
            return True
    return any(map(_mentions_partition, list_other_models([job])))


def _mentions_partition(job: Job) -> bool:
    """`expect cap` tries its own partitions, and a budget of 0 says that there are none on purpose."""
    kinds = {clause.span.text.split()[0] for clause in list_fault_clauses(job)}
    return find_expected_class(job) is not None or not kinds.isdisjoint(SEPARATING)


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
    """Warn if the partition in a counterexample to `available` leaves the waiting client no server at all."""
    topology = find_topology(program, [promise.history])
    servers = _list_lanes(trace, topology.servers)
    request = find_failed_request(trace, topology)
    cut = request.find_cut(trace)
    if cut is None:
        return

    # A response needs the link in both directions.
    broken_links = {frozenset(pair) for pair in cut.pairs}
    help = _suggest_fault(topology, promise)
    for client in request.clients:
        if all(frozenset((client, server)) in broken_links for server in servers):
            name = trace.lanes[client].name
            message = f"the counterexample to {promise.property} cuts {name} off from every server"
            yield Diagnostic(
                "D862", message, promise.span, "no server can answer this client", help
            )
            return


def _suggest_fault(topology: Topology, promise: Promise) -> str:
    """Return the advice on how to test availability under a partition that leaves each client a server."""
    if len(list_nodes(topology.servers)) == 1:
        return (
            "with only one server, even `partition servers` cuts a client off; add a server, or excuse"
            f" such a client with `guarantee available({promise.history}, sticky)`"
        )
    return "use the fault `partition servers at most 1`, which leaves each client a server, or run `dsmc cap`"


def _list_lanes(trace: Trace, roles: Iterable[Role]) -> tuple[int, ...]:
    """Return the numbers of the lanes of a trace, one for each node, that belong to some roles."""
    names = {role.name for role in roles}
    return tuple(number for number, lane in enumerate(trace.lanes) if lane.role in names)
