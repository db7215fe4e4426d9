"""What the progress line calls each request of the search plan."""

from __future__ import annotations

from dsmc.checker.plan.requests import (
    ApproximateSearch,
    Attempt,
    AuditRequest,
    DiagramTurn,
    Hunt,
    Incident,
    Preparation,
    ProofRequest,
    Reason,
)

SEARCHING = "searching"
LIVENESS = "checking liveness"
_PROVING = "trying a proof"
_HUNTING = "hunting for bugs"
_SEARCHES = {
    Reason.SATURATION: _PROVING,
    Reason.COARSE: _PROVING,
    Reason.FEW_ZONES: _HUNTING,
    Reason.LIVENESS: LIVENESS,
    Reason.QUIESCENCE: LIVENESS,
    Reason.SHORTEST_TRACE: "shortening a trace",
    Reason.RANGE_ERROR: "checking for range errors",
}


def name_phase(
    request: Attempt
    | Preparation
    | Hunt
    | ApproximateSearch
    | ProofRequest
    | DiagramTurn
    | AuditRequest
    | Incident,
) -> str:
    """Return the purpose of a request. Its method is named only by `--explain-reductions`."""
    match request:
        case Preparation():
            return "analysing the spec"
        case Hunt():
            return _HUNTING
        case ProofRequest() | DiagramTurn():
            return _PROVING
        case AuditRequest() | Incident():
            return "double-checking the result"
    return _SEARCHES.get(request.reason, SEARCHING)
