"""Minimises the counterexamples of a check, and finds the faults that they need.

The verdicts are known by then. So a limit or Ctrl-C costs only the explanation, and a note says so.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple, TypeAlias, TypeVar

from dsmc.base.limits import SHORT_OVERTIME, LimitReached, overtime
from dsmc.base.phases import phase
from dsmc.checker.fault_analysis import explain, minimise, violations
from dsmc.checker.fault_analysis.needs import Answer
from dsmc.checker.findings import Findings
from dsmc.checker.nested import Check
from dsmc.checker.plan.variants import Checked, Variant
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.caching import VariantCache
from dsmc.checker.subject import Subject
from dsmc.engine.stop import (
    catch_stop,
    stop_of,
)
from dsmc.frontend.variants import JobVariant
from dsmc.ir import system as y

T = TypeVar("T")
#: Minimisation gets its budget once more each time that the check has visited this many states.
_STATES_PER_EFFORT = 100_000
_MOST_EFFORT = 10
#: Checks a system with fewer faults.
FaultCheck: TypeAlias = Callable[[Check, y.System, JobVariant], Answer]


class CheckedVariant(NamedTuple):
    """A variant that was checked, with what it takes to explain its runs."""

    variant: Variant
    checked: Checked
    target: Subject
    cache: VariantCache


def minimise_counterexamples(
    check: Check, target: Subject, found: Findings
) -> tuple[Findings, str]:
    """Return the findings with minimised runs, or else unchanged and with the reason."""
    if not (check.options.minimise and violations(found, target.system)):
        return found, ""
    return _try_to_explain(check, "minimisation", found, lambda: minimise(found, target.machine))


def explain_counterexamples(
    check: Check, cited: Sequence[CheckedVariant], check_faults: FaultCheck
) -> list[str]:
    """Explain the runs of the variants that the report cites. Return notes on what was cut short."""
    visited = _count_states(check.runner)
    for done in cited:
        if done.checked.is_cached:
            visited += done.checked.evidence.statistics.states

    notes = []
    for done in cited:
        if cut_short := _analyse_faults(check, done, check_faults, visited):
            notes.append(cut_short)
        for number in sorted(done.checked.evidence.findings.unminimised):
            from dsmc.traces.minimal.budget import SPENT

            notes.append(f"{done.target.system.properties[number].name}: {SPENT}")
    return notes


def _analyse_faults(
    check: Check, done: CheckedVariant, check_faults: FaultCheck, visited: int
) -> str:
    """Add to a variant's evidence which faults its runs need. Return why that was cut short, if it was."""
    target = done.target
    evidence = done.checked.evidence
    findings = evidence.findings
    unexplained = violations(findings, target.system).keys() - findings.needs
    if not (done.variant.analyses_faults and check.options.minimise and unexplained):
        return ""

    effort = min(1 + visited // _STATES_PER_EFFORT, _MOST_EFFORT)

    def ask(fewer: JobVariant) -> Answer:
        return check_faults(check, target.system, fewer)

    def analyse() -> Findings:
        return explain(findings, target.machine, effort, check.job, ask, check.options.fair)

    explained, cut_short = _try_to_explain(check, "fault analysis", findings, analyse)
    finish_replay(check, lambda: evidence.revise(explained))
    done.cache.store(evidence.findings, check.runner, cut_short)
    done.cache.remember_traces(evidence)
    return cut_short


def _try_to_explain(
    check: Check, name: str, findings: Findings, improve: Callable[[], Findings]
) -> tuple[Findings, str]:
    """Return the findings as a function improves them, or else unchanged and with the reason."""
    runner = check.runner
    if runner.stopped:
        return findings, f"{name} stopped: {runner.stopped}"
    with (
        catch_stop(runner.notice) as caught,
        phase("simplifying a trace"),
        overtime(SHORT_OVERTIME),
    ):
        return improve(), ""
    return findings, f"{name} stopped: {caught.reason}"


def _count_states(runner: Runner) -> int:
    """Return the states that all searches of a check have visited so far."""
    return sum(entry.statistics.states for entry in runner.log if entry.statistics)


@phase("replaying counterexamples")
def finish_replay(check: Check, replay: Callable[[], T]) -> T:
    """Repeat a replay that Ctrl-C interrupts. Only a second Ctrl-C gives up the verdicts."""
    try:
        return replay()
    except KeyboardInterrupt as error:
        if check.runner.interrupted or isinstance(error, LimitReached):
            raise
        check.runner.notice(stop_of(error))
        return replay()
