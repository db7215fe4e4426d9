"""Finds the timeouts at which clients give up, and classifies the design without them.

A message may take any time, so a timeout can fire while the response is on its way. A client that then
gives up violates availability even without a partition, whatever the servers do. The CAP theorem assumes
clients that wait.

Other timeouts, such as those that resend a request, must stay. So we disable only the last timeout of the
request that fails in a counterexample, and check again. The timeouts count as the reason only once
availability holds without them.
"""

from __future__ import annotations

from functools import partial

from dsmc.analyses.cap.timeouts import Timeout, disable_timeouts
from dsmc.base.frozen import Frozen
from dsmc.checker.comparison.cap.classes import Class, Classification
from dsmc.checker.comparison.cap.search import ClassSearch
from dsmc.checker.results import Result, Vacuous
from dsmc.checker.review.availability import find_failed_request
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import INTERRUPTED, catch_stop
from dsmc.frontend.lower.analyses.topology import Topology
from dsmc.ir.system import Kind


class WaitingClients(Frozen):
    """The timeouts at which clients give up, and the class of the design without them."""

    timeouts: tuple[Timeout, ...]
    cap_class: Class | None
    #: What stopped a check, if that leaves the class unknown.
    doubt: str = ""


def classify_waiting_clients(
    search: ClassSearch, classification: Classification
) -> WaitingClients | None:
    """Classify the design with patient clients, if their timeouts may explain a loss of availability."""
    timeouts: list[Timeout] = []
    waiting = search
    for row in classification.rows:
        decides_availability = row.availability and row.requirement.is_decisive
        if not decides_availability or row.without.verdict is not Verdict.VIOLATED:
            continue

        result = waiting.check_without_faults(row.requirement).result
        while result.verdict is Verdict.VIOLATED and not waiting.is_interrupted:
            timeout = _find_last_timeout(result, classification.partitions.topology)
            if timeout is None or timeout in timeouts:
                return None  # a client that waits gets no response either
            timeouts.append(timeout)
            waiting = search.derive_search(partial(disable_timeouts, tuple(timeouts)))
            result = waiting.check_without_faults(row.requirement).result

        search.is_interrupted = waiting.is_interrupted
        if result.vacuous is Vacuous.YES:
            return None  # the timeout also made the requests
        if timeouts and result.verdict is not Verdict.HOLDS:
            return WaitingClients(tuple(timeouts), None, result.note or INTERRUPTED)
    if not timeouts:
        return None

    with catch_stop() as caught:
        classified = waiting.classify()
    search.is_interrupted = waiting.is_interrupted or caught.is_interrupt
    if caught.reason:
        return WaitingClients(tuple(timeouts), None, caught.reason)
    doubts = [] if classified.cap_class else classified.list_doubts()
    return WaitingClients(tuple(timeouts), classified.cap_class, "; ".join(doubts))


def _find_last_timeout(violation: Result, topology: Topology) -> Timeout | None:
    """Return the last timeout of a client before its request fails."""
    trace = violation.trace
    if trace is None or trace.execution is None:
        return None

    request = find_failed_request(trace, topology)
    for step in reversed(trace.steps[request.begun + 1 : request.ended + 1]):
        origin = trace.execution.steps[step.number - 1].action.origin
        if origin.kind is Kind.TIMEOUT and step.lane in request.clients:
            return Timeout(origin.role, origin.text, origin.span)
    return None
