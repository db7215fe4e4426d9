"""Which variants of a program are checked, and which of their verdicts carry over to it.

Like the search plan, this is pure: it yields variants and receives their reports.

Refinement. Under unlimited duplication, a message that is sent again merges with its copy in flight.
Fewer messages then arrive, and a step that only sends changes nothing. If the validator finds that a
counterexample depends on this, or if a fair run may have been missed, the program is checked again with
more identical messages distinguished, or with merged sends counted as steps.

Abstraction. A node that retransmits forever makes a channel unbounded. Allowing those messages to be
duplicated (see `lower.faults.copies`) merges them and over-approximates the program: what holds after
refinement holds, and a run without duplication is a real run. The same goes for allowing more losses.

Order. If a search on FIFO links turns out large, the unordered network is tried first (see `unordered`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Iterator
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.ledger import carry_over
from dsmc.checker.options import Report
from dsmc.checker.plan import unordered
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.frontend.compile import executable
from dsmc.frontend.lower.faults.copies import JOINED
from dsmc.frontend.lower.merged_sends import may_miss_runs
from dsmc.frontend.lower.network.wire import told_kind
from dsmc.ir import stmt as s
from dsmc.ir.access import find_observed_channels
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Action, NoError, System, Temporal
from dsmc.reduce import late
from dsmc.traces.validate import Artefact

#: The state limit of an abstraction, which the user did not ask for.
STATES_WITH_COPIES = 5_000_000
#: The limits of the first search on FIFO links, and of the one on the unordered network after it. The first
#: leaves room for a reduced search, which decides properties that the unordered network cannot.
STATES_IN_QUEUES, STATES_UNORDERED = 150_000, 500_000
#: Each refinement distinguishes twice as many identical messages, up to this number.
MOST_ALIKE = 16
_SUSPECT = frozenset({Artefact.MISSING_ARRIVAL, Artefact.MISSING_STEP})
_MERGED = "channels are unbounded; checked with an abstraction that merges identical messages"
_UNORDERED = "checked on the unordered network, which has every run of the FIFO links"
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
    #: None of its runs carries over, so the first one ends its search.
    only_proves: bool = False


class Checked(Frozen):
    """The report on a variant, and the message kinds that grow without bound in it."""

    report: Report
    unbounded: frozenset[str] = frozenset()


Plan: TypeAlias = Generator[Variant, Checked, Report]
#: Audits that a program has every run of a system.
Confirm: TypeAlias = Callable[[System, Program], bool]


def plan_variants(original: Variant, *, confirm: Confirm | None = None) -> Plan:
    """Check a program, and then as many variants as it takes to decide its properties.

    The unordered network is tried only if there is a way to `confirm` it.
    """
    notes: list[str] = []
    if confirm and unordered.collects_from_queues(original.program):
        report = yield from _decide_on_queues(original, notes, confirm)
    else:
        report = yield from _decide(original, notes)
    return replace(report, notes=(*report.notes, *dict.fromkeys(notes)))


def believed(result: Result) -> Result:
    """Return the result, or "unknown" if its counterexample may be spurious."""
    return _give_up(result) if result.artefacts & _SUSPECT else result


def _decide_on_queues(original: Variant, notes: list[str], confirm: Confirm) -> Plan:
    """Begin the search, prove what the unordered network can, and search again for the rest."""
    checked = yield replace(original, states=STATES_IN_QUEUES)
    report = checked.report
    causes = (report.statistics.cause, *(cause_of(result.note) for result in report.results))
    if report.interrupted or Cause.STATE_LIMIT not in causes:
        return (yield from _decide(original, notes, checked))
    known = _withdraw(report.results, _find_doubts(report, original))
    # A complete search decides `no_range_error` too, and does not list it if it holds.
    rest = [
        r.prop for r in known if r.verdict is Verdict.UNKNOWN and not isinstance(r.prop, NoError)
    ]
    claims = tuple(prop.name for prop in rest if isinstance(prop, unordered.PRESERVED))
    program = unordered.without_order(original.program, report.system) if claims else None
    if program and confirm(report.system, program := executable(program, claims)):
        variant = Variant(program, unordered.LABEL, states=STATES_UNORDERED)
        last = (yield replace(variant, only_proves=True)).report
        proved = {r.name for r in last.results if not r.trace and r.verdict is not Verdict.UNKNOWN}
        if proved.issuperset((*claims, *(r.name for r in last.results))):
            notes.append(f"{', '.join(claims)}: {_UNORDERED}")
            known = carry_over(known, last.results, has_all_runs=True)
            if others := tuple(prop.name for prop in rest if prop.name not in claims):
                fewer = replace(original, program=executable(original.program, others), system=None)
                last = yield from _decide(fewer, notes)
                known = carry_over(known, last.results, has_all_runs=True, takes_reasons=True)
            return replace(last, job=report.job, system=report.system, results=known)
    last = yield from _decide(original, notes)
    return replace(last, results=carry_over(last.results, known, has_all_runs=True))


def _decide(variant: Variant, notes: list[str], checked: Checked | None = None) -> Plan:
    checked = checked or (yield variant)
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
            if not abstraction.under_approximates:  # without the limit, it might have decided them
                report = replace(report, results=tuple(_blame_limit(r, stopped) for r in results))
        notes += [remark for remark in remarks if remark is not _MERGED]
    return report


def _blame_limit(result: Result, stopped: str) -> Result:
    is_unbounded = cause_of(result.note) is Cause.UNBOUNDED_CHANNEL
    return replace(result, note=stopped) if is_unbounded else result


def _refine(variant: Variant, report: Report) -> Plan:
    """Check again, each time with a finer program, while a verdict may be due to merging."""
    program, note = variant.program, ""
    refined: dict[str, None] = {}
    while doubts := _find_doubts(report, replace(variant, program=program)):
        misses_step = any(Artefact.MISSING_STEP in artefacts for artefacts in doubts.values())
        if report.interrupted or not (misses_step or program.alike < MOST_ALIKE):
            return replace(report, results=_withdraw(report.results, doubts))
        if misses_step:
            assert not program.counts_merges
            events = "merged sends" if report.system.enough else "throws"
            program, label = replace(program, counts_merges=True), f"{events} counted as steps"
        else:
            program = replace(program, alike=2 * program.alike)
            label = f"up to {program.alike} identical messages distinguished"
        other = (yield replace(variant, program=program, label=label, system=None)).report
        results = _withdraw(report.results, doubts)
        results = carry_over(results, other.results, has_all_runs=True, takes_reasons=True)
        report = replace(report, results=results, interrupted=other.interrupted)
        refined |= dict.fromkeys(doubts)
        note = (
            f"{', '.join(refined)}: checked again with {label}, {other.statistics.states:,} states"
        )
    return replace(report, notes=(*report.notes, note)) if note else report


def _find_doubts(report: Report, variant: Variant) -> dict[str, frozenset[Artefact]]:
    """The verdicts that may be due to merging, by property name."""
    doubts = {r.name: r.artefacts for r in report.results if r.artefacts & _SUSPECT}
    if variant.program.counts_merges or variant.under_approximates:
        return doubts
    held = (r.prop for r in report.results if r.verdict is Verdict.HOLDS)
    return doubts | {
        prop.name: frozenset({Artefact.MISSING_STEP})
        for prop in held
        if isinstance(prop, Temporal) and may_miss_runs(report.system, prop)
    }


def _withdraw(results: Iterable[Result], doubted: Collection[str]) -> tuple[Result, ...]:
    return tuple(_give_up(result) if result.name in doubted else result for result in results)


def _give_up(result: Result) -> Result:
    note = _SPURIOUS if result.trace else "it may hold only because identical messages are merged"
    return Result(result.prop, Verdict.UNKNOWN, note=note)


def _carry_over(report: Report, variant: Variant, other: Report) -> tuple[Result, ...]:
    """Replace unknown results by those of an abstraction that are valid for the original."""

    def is_real(result: Result) -> bool:
        assert result.trace is not None
        loses = any(step.fault == "lose" for step in result.trace.steps)
        loses |= Artefact.IMPLICIT_LOSS in result.artefacts
        return not result.trace.copies and not (loses and variant.loses_more)

    has_all_runs = not variant.under_approximates
    return carry_over(report.results, other.results, has_all_runs=has_all_runs, is_real=is_real)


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
    origins = (action.origin for action in late.without_losses(system).actions)
    if any("lose" in (origin.fault, origin.component_fault) for origin in origins):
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
