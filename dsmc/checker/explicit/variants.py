"""Which variants of a program are checked, and which of their verdicts carry over to it.

Like the search plan, this is pure: it yields variants and receives their reports.

Refinement. Under unlimited duplication, a message that is sent again merges with its copy in flight.
Fewer messages then arrive, so a counterexample about the end of a run may be spurious. It is checked
again with more identical messages distinguished.

Abstraction. A node that retransmits forever makes a channel unbounded. Allowing those messages to be
duplicated (see `lower.faults.copies`) merges them and over-approximates the program: what holds then
holds, and a run without duplication is a real run. The same goes for allowing more losses.
"""

from __future__ import annotations

from collections.abc import Generator, Iterable, Iterator
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause
from dsmc.frontend.lower.faults.copies import JOINED
from dsmc.frontend.lower.network.wire import told_kind
from dsmc.ir import stmt as s
from dsmc.ir.access import find_observed_channels
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Action, NoDeadlock, Quiescent, System, Temporal
from dsmc.reduce import late

#: The state limit of an abstraction, which the user did not ask for.
STATES_WITH_COPIES = 5_000_000
#: How many identical messages the successive refinements distinguish.
_REFINEMENTS = (2, 4, 8, 16)
MOST_ALIKE = _REFINEMENTS[-1]
_MERGED = "channels are unbounded; checked with an abstraction that merges identical messages"
_SPURIOUS = "the only counterexample found may be spurious: it merges identical messages"


class Variant(Frozen):
    """A program to check. The original has no `label`, and may come with its lowered `system`."""

    program: Program
    label: str = ""
    system: System | None = None
    states: int | None = None
    analyses_faults: bool = False
    #: It may lose more messages than the original, so a run with a loss does not carry over.
    loses_more: bool = False
    #: It has fewer runs than the original, so only its runs carry over.
    under_approximates: bool = False


class Checked(Frozen):
    """The report on a variant, and the message kinds that grow without bound in it."""

    report: Report
    unbounded: frozenset[str] = frozenset()


Plan: TypeAlias = Generator[Variant, Checked, Report]


def plan_variants(original: Variant) -> Plan:
    """Check a program, and then as many variants as it takes to decide its properties."""
    notes: list[str] = []
    report = yield from _decide(original, notes)
    return replace(report, notes=(*report.notes, *dict.fromkeys(notes)))


def believed(result: Result) -> Result:
    """Return the result, or "unknown" if its counterexample may be spurious."""
    return Result(result.prop, Verdict.UNKNOWN, note=_SPURIOUS) if _is_suspect(result) else result


def _decide(variant: Variant, notes: list[str]) -> Plan:
    checked = yield variant
    report = yield from _refine(variant, checked.report)
    if report.statistics.cause is not Cause.UNBOUNDED_CHANNEL:
        return report
    stopped = ""
    for abstraction in _abstract(variant.program, report.system, checked.unbounded):
        if report.interrupted or (stopped and not abstraction.under_approximates):
            continue  # another over-approximation would be as large
        remarks: list[str] = []
        other = yield from _decide(abstraction, remarks)
        results, stopped = _carry_over(report, abstraction, other), other.statistics.stopped
        if all(result.verdict is not Verdict.UNKNOWN for result in results):
            notes[:] = [_MERGED]
            return replace(other, job=report.job, system=report.system, results=results)
        report = replace(report, results=results, interrupted=other.interrupted)
        if stopped and other.statistics.cause is not Cause.UNBOUNDED_CHANNEL:
            states = other.statistics.states
            notes.append(f"with {abstraction.label}, stopped after {states:,} states: {stopped}")
        notes += [remark for remark in remarks if remark is not _MERGED]
    return report


def _refine(variant: Variant, report: Report) -> Plan:
    for copies in _REFINEMENTS:
        suspect = [result.name for result in report.results if _is_suspect(result)]
        if not suspect or report.interrupted:
            break
        label = f"up to {copies} identical messages distinguished"
        program = replace(variant.program, alike=copies)
        other = (yield replace(variant, program=program, label=label, system=None)).report
        known = {result.name: result for result in other.results}
        results = tuple(
            known.get(r.name, r) if r.name in suspect or r.verdict is Verdict.UNKNOWN else r
            for r in report.results
        )
        report = replace(report, results=results, interrupted=other.interrupted)
        if not any(map(_is_suspect, results)):
            note = f"{', '.join(suspect)}: checked again with {label}, {other.statistics.states:,} states"
            return replace(report, notes=(*report.notes, note))
    return replace(report, results=tuple(map(believed, report.results)))


def _is_suspect(result: Result) -> bool:
    """Merging matters only at the end of a run: before that, a message may just be late."""
    is_about_end = isinstance(result.prop, Quiescent | NoDeadlock | Temporal)
    return is_about_end and result.trace is not None and result.trace.as_one


def _carry_over(report: Report, variant: Variant, other: Report) -> tuple[Result, ...]:
    """Replace unknown results by those of a variant that are valid for the original."""

    def is_valid(result: Result) -> bool:
        if result.trace is None:
            return result.verdict is not Verdict.UNKNOWN and not variant.under_approximates
        loses = any(step.fault == "lose" for step in result.trace.steps)
        return not result.trace.copies and not (loses and variant.loses_more)

    valid = {result.name: result for result in other.results if is_valid(result)}
    listed = {result.name for result in other.results}  # `no_range_error` is not, if it holds
    return tuple(
        valid.get(r.name, r) if r.verdict is Verdict.UNKNOWN else r
        for r in report.results
        if r.name in listed or variant.under_approximates or other.statistics.stopped
    )


def _abstract(program: Program, system: System, unbounded: frozenset[str]) -> Iterator[Variant]:
    """Yield over-approximations from the coarsest to the finest, then an under-approximation."""
    if system.watched or find_observed_channels(system):
        return  # merging would change what guards or properties see
    program = without_losses(program, system)
    if unbounded <= _can_be_duplicated(program) or "" in _can_be_duplicated(program):
        return
    kinds = _answered(system, unbounded)
    merged = Variant(
        with_copies(program, kinds), "identical messages merged", states=STATES_WITH_COPIES
    )
    if any(f.name == "lose" and f.limit is not None for f in program.faults):
        yield replace(merged, program=_losing(merged.program), loses_more=True)
    yield merged
    if kinds != unbounded:
        yield replace(merged, program=with_copies(program, unbounded))
    joined = with_copies(program, kinds, frozenset({JOINED}))
    yield replace(merged, program=joined, under_approximates=True)


def _losing(program: Program) -> Program:
    """The program where as many messages can be lost as there are."""
    faults = (replace(f, limit=None) if f.name == "lose" else f for f in program.faults)
    return replace(program, faults=tuple(faults))


def _answered(system: System, kinds: frozenset[str]) -> frozenset[str]:
    """Messages of some kinds, what is sent as one of them is received, and so on."""
    steps = [(_told(action, "receive"), _told(action, "send")) for action in system.actions]
    size = 0
    while len(kinds) > size:
        size = len(kinds)
        kinds = kinds.union(*(sent for received, sent in steps if received & kinds))
    return kinds


def _told(action: Action, what: str) -> frozenset[str]:
    """The kinds of messages of which that is told."""
    return frozenset(filter(None, (told_kind(st, what) for st in s.walk(action.body))))


def without_losses(program: Program, system: System) -> Program:
    """The program without losses, where nobody notices any."""
    if any(action.origin.fault == "lose" for action in late.without_losses(system).actions):
        return program
    return replace(program, faults=tuple(f for f in program.faults if f.name != "lose"))


def _can_be_duplicated(program: Program) -> frozenset[str]:
    """The kinds of messages of which there may be any number of copies; the empty one says: all."""
    return frozenset(f.message for f in program.faults if f.name == "duplicate" and f.limit is None)


def with_copies(
    program: Program, kinds: Iterable[str], flags: frozenset[str] = frozenset()
) -> Program:
    """The program where messages of some kinds can be duplicated, too."""
    new = sorted(set(kinds) - _can_be_duplicated(program))
    faults = (Fault("duplicate", None, kind, "", None, flags) for kind in new)
    return replace(program, faults=(*program.faults, *faults))
