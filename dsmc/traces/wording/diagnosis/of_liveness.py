"""Diagnoses violations of `available` and `convergent`, whose counterexamples are lassos."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.model import Operation, Status
from dsmc.histories.naming import Breach
from dsmc.ir import expr as x
from dsmc.ir.ops import Op
from dsmc.ir.temporal import Now
from dsmc.traces.explanation.lasso import Claim, Truth
from dsmc.traces.record.causality import find_future
from dsmc.traces.record.data import CULPRIT, AnyTrace, Diagnosis, Tag, TraceData
from dsmc.traces.record.events import Entry
from dsmc.traces.record.operations import Recording
from dsmc.traces.record.phrases import StepRef, fill


class Request(NamedTuple):
    """A client that has been waiting for a response `since` a step."""

    since: int
    node: int
    thread: int


def find_request(subject: str, claims: Sequence[Claim]) -> Request | None:
    """Return the request with which the violation of `available` begins. `subject` names the guarantee.

    Its condition reads the client's flag of an open request; see `frontend/lower/available.py`.
    """
    for claim in claims:
        if claim.truth is Truth.TRUE and isinstance(claim.formula, Now):
            for e in x.walk(claim.formula.expr):
                match e:
                    case x.Apply(
                        Op.GET, (x.Apply(Op.GET, (x.Global(name), x.Lit() as node)), x.Lit(thread))
                    ) if name == f"{subject}.open":
                        return Request(claim.time, node.value, thread)
    return None


def is_refused_before_partition(trace: TraceData, subject: str, request: Request) -> bool:
    """Return whether a run has a partition, but the request had failed before the first one."""
    first = next((step.number for step in trace.steps if step.cut is not None), 0)
    denied = trace.states[first].get(f"{subject}.denied")
    return bool(first and denied and denied[request.node][request.thread])


def list_refusals(trace: TraceData, subject: str, entries: Sequence[Entry]) -> Iterator[str]:
    """Yield a sentence for each abort with which `available` begins to count a client as refused."""
    name = f"{subject}.denied"
    if name not in trace.states[0]:
        return
    for number in dict.fromkeys(entry.step for entry in entries if entry.method == "abort"):
        flags = trace.states[number][name]
        is_new = flags != trace.states[number - 1][name] if number else any(map(any, flags))
        if is_new:
            yield fill("the abort in {} is a refusal, which is not a response", StepRef(number))


def diagnose_liveness(trace: AnyTrace, recording: Recording, request: Request | None) -> AnyTrace:
    """The trace with the operation that is never answered, or the reads that never agree."""
    breach = _find_unanswered(trace, recording, request) or _find_divergence(trace, recording)
    cited = [] if breach is None else recording.emphasise(breach)
    trace = replace(trace, operations=tuple(recording.bars), tags=tuple(recording.list_tags()))
    if breach is None:
        return trace
    bar = recording.bars[cited[-1]]
    future = [] if bar.lane is None else find_future(trace, (bar.begun, bar.lane))
    last = trace.length if bar.ended is None else bar.ended
    tags = trace.tags
    if bar.ended is None:
        tags += (Tag(None, bar.lane, "no response", CULPRIT),)
    return replace(
        trace,
        diagnosis=Diagnosis(breach.name, breach.sentence),
        tags=tags,
        missed=tuple(m.number for m in future if m.fate != "received" and m.sent <= last),
    )


def _find_unanswered(
    trace: TraceData, recording: Recording, request: Request | None
) -> Breach | None:
    """Name the operation of a waiting client that is refused or never answered."""
    if request is None:
        return None
    for operation, bar in zip(recording.operations, recording.bars, strict=True):
        is_own = recording.clients[operation.id] == (request.node, request.thread)
        is_unanswered = is_own and operation.status is not Status.OK
        if is_unanswered and (bar.ended is None or bar.ended >= request.since):
            outcome = "is refused" if operation.status is Status.FAIL else "is never answered"
            last = trace.length if bar.ended is None else bar.ended
            cuts = [step.cut for step in trace.steps[: last + 1] if step.cut is not None]
            during = f" during the partition {cuts[-1].text!s}" if cuts and cuts[-1].pairs else ""
            call = f"{operation.session or 'the client'}'s {recording.methods[operation.id]}"
            clause = f"{call} {outcome}{during}"
            return Breach("unavailability", clause, (operation.id,))
    return None


def _find_divergence(trace: TraceData, recording: Recording) -> Breach | None:
    """Name two reads in the cycle of a run that keep disagreeing."""
    reads = []
    for operation, bar in zip(recording.operations, recording.bars, strict=True):
        ends_in_cycle = bar.ended is not None and bar.ended > (trace.loop or 0)
        if ends_in_cycle and operation.status is Status.OK:  # no update begins or ends in the cycle
            reads.append(operation)

    for first, second in combinations(reads, 2):
        if not _disagree(first, second):
            continue
        if {first.f, second.f} <= {"read", "get"}:
            clause = f"{_describe_reading(first)}, and {_describe_reading(second)}"
        else:
            first_call = str(recording.describe_call(first.id))
            second_call = str(recording.describe_call(second.id))
            clause = f"{first_call} keeps contradicting {second_call}"
        return Breach("divergence", f"after the last update, {clause}", (first.id, second.id))
    return None


def _describe_reading(read: Operation) -> str:
    return f"{read.session or 'the client'} keeps reading {words.value(read.result)}"


def _disagree(one: Operation, other: Operation) -> bool:
    """Do two reads have different results for the same arguments, or for the same element of a set?"""
    for whole, part in ((one, other), (other, one)):
        if (whole.f, part.f) == ("read", "contains") and isinstance(whole.result, frozenset):
            return (part.arg in whole.result) != part.result
    is_same_call = (one.f, one.object, one.arg) == (other.f, other.object, other.arg)
    return is_same_call and one.result != other.result
