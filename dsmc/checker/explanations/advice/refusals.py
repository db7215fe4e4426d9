"""Says which reductions a check lacked when it left a property unknown, and how to get them."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.caveats import MethodNote
from dsmc.base.frozen import replace
from dsmc.checker.options import Options, Report
from dsmc.checker.results import Aim
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import list_fault_clauses
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.models import ExpectCount, ExpectProperty
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.protocol import Fault
from dsmc.reduce.declined import Declined, Refusal, Remedy
from dsmc.reduce.delays.step import add_long_delays, list_refusals
from dsmc.reduce.plan import SWITCHES

_DELAY_STEP = "delay step"
#: These remedies check a smaller model, or fewer properties.
_OTHER_CHECKS = (
    Remedy.SHORT_DURATIONS,
    Remedy.FEWER_NODES,
    Remedy.BOUND_FAULT,
    Remedy.OWN_MODEL,
    Remedy.APART,
)


def list_declined(report: Report) -> list[Declined]:
    """Return the reductions that did not apply in the main searches, each with its reason and remedy.

    The searches of reviews are ignored, since they decide no verdict. A reason for keeping a kind of
    message is left out if another analysis has discarded that kind.
    """
    deciding = [entry for entry in report.attempts if entry.aim is Aim.VERDICTS]
    discarded = {kind for entry in deciding for kind in entry.leftover_messages}
    recorded = (declined for entry in deciding for declined in entry.declined)
    standing = (declined for declined in recorded if declined.message not in discarded)
    return list(dict.fromkeys(fit_to_source(declined, report.job) for declined in standing))


def explain_refusals(report: Report) -> list[str]:
    """Return notes on the reductions that an unknown result lacked, one for each remedy that could help."""
    partly_applied = {
        SWITCHES[name].needs for name in report.statistics.applied if name in SWITCHES
    }
    notes: list[str] = []
    for declined in _rank_refusals(report):
        extent = "not reduced fully" if declined.switch in partly_applied else "not reduced"
        title = SWITCHES[declined.switch].title
        notes.append(MethodNote(f"{extent} by {title}: {declined.describe()}"))
    return notes


def advise_on_refusals(report: Report) -> Iterator[str]:
    """Yield the edits that would allow a reduction, and keep the nodes and constants as they are.

    An edit is advised only if it removes every known obstacle to its reduction.
    """
    obstacles = list_declined(report)
    for declined in _rank_refusals(report):
        remedies = {other.remedy for other in obstacles if other.switch == declined.switch}
        is_last_obstacle = remedies == {declined.remedy}
        if is_last_obstacle and declined.remedy not in (*_OTHER_CHECKS, Remedy.NONE):
            place = f", see {declined.file}:{declined.line}" if declined.file else ""
            yield f"to shrink the search{place}: {declined.remedy.value}"


def _rank_refusals(report: Report) -> list[Declined]:
    """Select the reasons worth reporting why reductions did not apply: the first for each useful remedy.

    They matter after a limit, or if the symbolic engine could not decide liveness without one.
    """
    declined = list_declined(report)
    if not report.is_limited:
        if not any(cause_of(result.note) is Cause.UNSUPPORTED for result in report.results):
            return []
        # The symbolic engine has no other way to decide liveness.
        declined = [refusal for refusal in declined if refusal.switch == "quiescence"]
    first_by_remedy = {
        refusal.remedy: refusal for refusal in reversed(declined) if _could_matter(refusal, report)
    }
    return [first_by_remedy[remedy] for remedy in Remedy if remedy in first_by_remedy]


def _could_matter(declined: Declined, report: Report) -> bool:
    """Return whether a reduction that did not apply could have helped with one of the unknown properties."""
    unknown = {type(result.prop) for result in report.results if result.verdict is Verdict.UNKNOWN}
    if declined.switch == "quiescence":
        return y.Temporal in unknown
    if declined.remedy is Remedy.NO_WAIT:
        # Most waits are intended. One is worth a note only if a property has ruled out a reduction.
        remedies = {other.remedy for other in list_declined(report)}
        return y.NoDeadlock in unknown and Remedy.APART in remedies
    if declined.remedy is Remedy.APART:
        return y.Invariant in unknown
    return declined.remedy is not Remedy.NONE


def list_declined_delays(report: Report) -> list[Declined]:
    """Return the reasons why long waits must pass tick by tick, instead of in one delay step.

    They are constructs of the spec, or expectations of the model that count states or steps.
    """
    refusals = list(list_refusals(report.system))
    has_long_delays = add_long_delays(report.system)
    if has_long_delays:
        for expectation in report.job.expectations:
            has_length = isinstance(expectation, ExpectProperty) and expectation.steps is not None
            if has_length or isinstance(expectation, ExpectCount):
                refusals.append(
                    Refusal("the model counts single ticks", expectation.span, Remedy.ONLY_VERDICT)
                )
    return [
        Declined(_DELAY_STEP, reason, span.source.name, span.line, remedy)
        for reason, span, remedy in refusals
    ]


def explain_ticks(report: Report, options: Options) -> list[str]:
    """Return a note for each reason why a check that reached a limit lacked the delay step."""
    if not report.is_limited:
        return []
    explicit_flags = {
        "--all": options.to_the_end,
        "--checkpoint": options.checkpoint,
        f"--engine {options.engine}": options.engine in ("c", "python"),
    }
    declined = list_declined_delays(report) + [
        Declined(_DELAY_STEP, f"{flag} needs an explicit search", "", 0, Remedy.NO_OPTION)
        for flag, is_set in explicit_flags.items()
        if is_set and add_long_delays(report.system)
    ]
    return [f"long waits pass tick by tick: {refusal.describe()}" for refusal in declined]


# ---------------------------------------------------------------- remedies
# Compares a remedy with the source, so that no advice asks for what is already there.
#
# A reduction sees only a lowered system, and perhaps that of a variant. There `crash Server.2` has a
# condition, `lose at most 1` may have no budget, and messages are duplicated although no fault says so.


def fit_to_source(declined: Declined, job: Job) -> Declined:
    """Adapt the remedy for a reduction that did not apply to what the user has actually written.

    The reduction saw only a lowered variant. It may ask for a fault budget that the source already has, and
    the remedy is then dropped.
    """
    remedy = declined.remedy
    if remedy is Remedy.BOUND_FAULT:
        unlimited = [fault for fault in _list_suspects(declined, job) if fault.limit is None]
        if unlimited:
            span = unlimited[0].span
            declined = replace(declined, file=span.source.name, line=span.line)
        else:
            remedy = Remedy.NONE
    elif remedy is Remedy.PLAIN_FAULT:
        remedy = _choose_for_condition(_list_suspects(declined, job), job)
    elif remedy is Remedy.GUARDS and unchosen(job).within == x.TRUE:
        remedy = Remedy.NONE  # the spec has no `explore while` to replace by guards
    return replace(declined, remedy=remedy, fault=None)


def _list_suspects(declined: Declined, job: Job) -> list[Fault]:
    """Return the declared faults that may be the one which has kept a reduction from applying."""
    cited = declined.fault
    if cited is None:
        return []

    faults = unchosen(job).faults
    place = (declined.file, cited.start, cited.end)
    at_place = [f for f in faults if (f.span.source.name, f.span.start, f.span.end) == place]
    # A fault that strikes inside a handler has the place of that handler.
    return at_place or [fault for fault in faults if fault.name == cited.name]


def _choose_for_condition(faults: list[Fault], job: Job) -> Remedy:
    """Return the edit that lets a fault strike any node at any time: drop its `when`, or its node."""
    for clause in list_fault_clauses(job):
        if not any(clause.span.contains(fault.span) for fault in faults):
            continue
        if clause.when:
            return Remedy.PLAIN_FAULT
        if any(isinstance(part, ast.Word) and part.node for part in clause.parts):
            return Remedy.ANY_NODE
    return Remedy.NONE
