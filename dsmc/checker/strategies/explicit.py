"""The explicit-state check of one program.

Each variant that the plan asks for (`plan.variants`) passes through the cache lookup, the searches,
laws and scenarios, minimisation and the validation of its runs. That yields ledgers. Explanations wait
until the plan has ended: the fault analysis, and then the causes that the results are built with.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, TypeAlias, TypeVar

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import SHORT_OVERTIME, LimitReached, no_overtime, overtime
from dsmc.base.phases import phase
from dsmc.checker.coverage.vacuity import Vacuity
from dsmc.checker.fault_analysis import explain, minimise, violations
from dsmc.checker.fault_analysis.needs import QUESTIONS, Answer
from dsmc.checker.findings import Findings, Outcome, skip_search
from dsmc.checker.ledger import (
    Ledger,
    Relation,
    Transferred,
    record_runs,
    record_stop,
)
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.nested.purposes import FAULT_STATES, Policy, Purpose, Traits
from dsmc.checker.options import Report, Shortcut
from dsmc.checker.plan import variants
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import follow
from dsmc.checker.plan.side_work import Task
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.plan.variants import Checked, Decision, Variant, plan_side_check, plan_variants
from dsmc.checker.results import Result, Surprise, Vacuous, explain_vacuity_doubt, refuse_no_start
from dsmc.checker.run.announcing import Announcer
from dsmc.checker.run.runner import Runner
from dsmc.checker.run.unordered_audit import audit_unordered
from dsmc.checker.strategies.apart import Apart
from dsmc.checker.strategies.memory import Memory
from dsmc.checker.strategies.queries import list_unwanted, make_query
from dsmc.checker.strategies.side_checks import SideChecks
from dsmc.checker.subject import Subject, subject
from dsmc.checker.verdicts import (
    Evidence,
    add_vacuity,
    add_vacuity_doubts,
    build_results,
    end_at_first,
    find_result,
    list_omitted,
)
from dsmc.engine.outcome import Run, Statistics, Verdict
from dsmc.engine.stop import (
    FIRST_FOUND,
    Cause,
    catch_stop,
    cause_of,
    stop_of,
    time_limit,
)
from dsmc.frontend.lower import lower
from dsmc.frontend.pitfalls.liveness import checks_liveness
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectCount, ExpectProperty
from dsmc.frontend.variants import JobVariant
from dsmc.ir import system as y
from dsmc.ir.protocol import Program
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.wording import growth

T = TypeVar("T")
#: Minimisation gets its budget once more for each so many states, up to a factor.
_STATES_PER_EFFORT, _MOST_EFFORT = 100_000, 10
_MINIMISING, _ANALYSING = "minimisation", "fault analysis"
_NO_BUDGET = "the fault analysis has used up its budget"


class Decided(Frozen):
    """The verdicts of a check, before its report is made."""

    program: Program
    system: y.System
    results: tuple[Result, ...]
    statistics: Statistics


class VacuityReview(Frozen):
    """The properties that hold vacuously, by name, and what to say of those where that is unknown."""

    vacuous: Mapping[str, Vacuity] = {}
    notes: tuple[str, ...] = ()
    unmet: tuple[Surprise, ...] = ()
    #: The properties that may be wholly vacuous, each with what stopped its test.
    doubts: Mapping[str, str] = {}


Reviewer: TypeAlias = Callable[[Check, Decided], VacuityReview]


@overtime()
def decide(check: Check, variant: Variant, reviewer: Reviewer | None = None) -> Report:
    """Decide the properties of a program. Expectations are not compared yet. Raises `Mistakes`.

    The time limit interrupts only the phases marked `no_overtime`. Between them it would discard the
    results of earlier searches.
    """
    if variant.label or not check.options.checkpoint:
        return _follow_plan(check, variant, reviewer)
    from dsmc.checker.checkpoints.checkpointing import open_folder

    system = variant.system or lower(variant.program)
    is_derived = not variant.analyses_faults  # only `check` compiles the job itself
    with open_folder(check.job, system, check.options, is_derived=is_derived) as folder:
        check.runner.folder = folder
        try:
            return folder.add_notes(_follow_plan(check, variant, reviewer))
        finally:
            check.runner.folder = None


class ProgramVariant(NamedTuple):
    """A program for `run_nested`, which returns its report. Expectations are not compared."""

    job: Job
    program: Program
    system: y.System
    properties: tuple[str, ...]
    reviewer: Reviewer | None = None
    shortcut: Shortcut | None = None

    @staticmethod
    def compile(variant: JobVariant, reviewer: Reviewer | None = None) -> ProgramVariant:
        """Compile a variant of a job. Raises `Mistakes`."""
        selected = variant.properties or ()
        return ProgramVariant(variant.job, variant.program, variant.system, selected, reviewer)

    @property
    def traits(self) -> Traits:
        """See `NestedVariant`."""
        return Traits(self.job, self.properties, checks_liveness=checks_liveness(self.program))

    def decide(self, check: Check, policy: Policy) -> Report:
        """See `NestedVariant`."""
        states = check.options.limits.states if policy.is_optional else None
        deadline = None if policy.work is None else Deadline(policy.work)
        variant = Variant(self.program, policy.label, self.system, states, deadline=deadline)
        variant = replace(variant, shortcut=self.shortcut, analyses_faults=policy.analyses_faults)
        return check.runner.add_log(decide(check, variant, self.reviewer))


class _Done(NamedTuple):
    """A variant that was checked, with what it takes to explain its runs."""

    variant: Variant
    checked: Checked
    target: Subject
    #: The cache, and whether the findings are complete enough to be stored in it.
    memory: Memory | None
    may_keep: bool


class _PlanStep(NamedTuple):
    """A variant that the plan of a check asks for. `decide_side` decides its side checks."""

    parent: Check
    variant: Variant
    decide_side: Callable[[Variant], Decision]

    @property
    def purpose(self) -> Purpose:
        variant = self.variant
        is_original = not variant.label or (variant.ignores_piles and not variant.is_side_check)
        return Purpose.ORIGINAL if is_original else Purpose.PLANNED

    @property
    def may_pause(self) -> bool:
        """Side checks and proofs serve no search with a budget and no expected length."""
        variant = self.variant
        is_exempt = variant.states or variant.is_side_check or _is_counted(self.parent.job)
        return self.parent.options.hunt and not is_exempt

    @property
    def has_side_checks(self) -> bool:
        """Like hunts, they need a breadth-first search in C."""
        options = self.parent.options
        return self.may_pause and options.engine != "python" and options.order == "breadth"

    @property
    def traits(self) -> Traits:
        variant, job = self.variant, self.parent.job
        is_capped = variant.program.most_copies > 0
        # Any run ends the search of a capped program, so a hunt saves time even if its run is spurious.
        has_useful_runs = is_capped or variant.relation is not Relation.OVER_APPROXIMATION
        return Traits(
            job if self.purpose is Purpose.ORIGINAL else replace(job, expectations=()),
            states=variant.states,
            may_hunt=has_useful_runs and self.has_side_checks,
            only_proves=variant.only_proves,
            pauses_search=variant.is_side_check and not self.parent.optional,
            caps_copies=is_capped,
            bounds_channels=bool(variant.program.most_in_flight),
        )

    def decide(self, check: Check, policy: Policy) -> _Done:
        return _check_variant(check, self)


def _follow_plan(check: Check, original: Variant, reviewer: Reviewer | None) -> Report:
    """Check the variants that the plan asks for, and report on the ledger with which it ends."""
    done: list[_Done] = []

    def run(variant: Variant) -> Checked:
        step = _PlanStep(check, variant, lambda side: follow(plan_side_check(side), run))
        done.append(run_nested(check, step, step.purpose))
        return done[-1].checked

    confirm = functools.partial(audit_unordered, check.runner, check.options.audit_length)
    plan = plan_variants(original, confirm=confirm if _may_unorder(check, original) else None)
    decision = follow(plan, run)
    ledger, own = decision.ledger, decision.evidence
    for one in done:
        announced = one.checked.announced  # a check of fewer properties numbers them differently
        announced = announced.transfer(Relation.REFINEMENT, one.checked.evidence, own.system)
        ledger = _keep_announced(ledger, announced)
    cited = {own, *(e.source for e in ledger.entries.values() if isinstance(e, Transferred))}
    notes = _explain(check, [one for one in done if one.checked.evidence in cited])
    statistics = decision.reported.evidence.statistics
    if check.runner.smaller and not check.optional:
        ledger = check.runner.smaller.conclude(ledger, own, statistics)
    results = _finish_replay(check, lambda: build_results(ledger, own))
    if check.options.first and (settled := end_at_first(results)) != results:
        results, statistics = settled, replace(statistics, stopped=FIRST_FOUND)
    decided = Decided(original.program, own.system, results, statistics)
    review = (
        reviewer(replace(check, statistics=statistics), decided) if reviewer else VacuityReview()
    )
    results = add_vacuity(results, review.vacuous)
    results = add_vacuity_doubts(results, review.doubts)
    doubts = [
        explain_vacuity_doubt(result.name, result.vacuity_doubt)
        for result in results
        if result.vacuous is Vacuous.UNKNOWN
    ]
    vacuity_notes = dict.fromkeys((*review.notes, *doubts))
    return Report(
        check.job,
        own.system,
        results,
        statistics,
        review.unmet,
        (*decision.notes, *dict.fromkeys((*notes, *decision.remarks)), *vacuity_notes),
        decision.reported.is_cached,
        interrupted=check.runner.interrupted,
        omitted=list_omitted(ledger, own),
        shortcut=decision.shortcut,
    )


def _keep_announced(ledger: Ledger, announced: Ledger) -> Ledger:
    """Decide open properties by the announced runs, and by the proofs that only a stop has lost."""
    stopped = {number for number, entry in ledger.open.items() if cause_of(entry.note)}
    return ledger.fill(announced.select(stopped | announced.with_run))


def _explain(check: Check, cited: Sequence[_Done]) -> list[str]:
    """Finish minimising the reported counterexamples, and find the faults that they need.

    The budgets grow with the states that the check has visited. Return notes on what was cut short.
    """
    runner, notes = check.runner, list[str]()
    cached = sum(one.checked.evidence.statistics.states for one in cited if one.checked.is_cached)
    visited = _count_states(runner) + cached
    last = 2 * visited + QUESTIONS * FAULT_STATES
    effort = min(1 + visited // _STATES_PER_EFFORT, _MOST_EFFORT)
    for variant, checked, target, memory, may_keep in cited:
        evidence, found = checked.evidence, checked.evidence.findings
        unexplained = violations(found, target.system).keys() - found.needs
        if variant.analyses_faults and check.options.minimise and unexplained:
            ask = functools.partial(decide_with_fewer_faults, check, target.system, last=last)
            arguments = target.machine, effort, check.job, ask, check.options.fair
            found, cut_short = _try_to_explain(check, _ANALYSING, found, explain, *arguments)
            _finish_replay(check, functools.partial(evidence.revise, found))
            notes += filter(None, [cut_short])
            if memory and may_keep and _may_cache(runner, cut_short):
                memory.keep(evidence.findings)
            if memory:
                memory.remember(evidence.list_traces())
        for number in sorted(evidence.findings.unminimised):
            from dsmc.traces.minimal.budget import SPENT

            notes.append(f"{target.system.properties[number].name}: {SPENT}")
    return notes


def _try_to_explain(
    check: Check, name: str, found: Findings, improve: Callable[..., Findings], *arguments: object
) -> tuple[Findings, str]:
    """Return the findings as a function improves them, or else unchanged and with the reason."""
    runner = check.runner
    if runner.stopped:
        return found, f"{name} stopped: {runner.stopped}"
    with (
        catch_stop(runner.notice) as caught,
        phase("simplifying a trace"),
        overtime(SHORT_OVERTIME),
    ):
        return improve(found, *arguments), ""
    return found, f"{name} stopped: {caught.reason}"


def _count_states(runner: Runner) -> int:
    return sum(entry.statistics.states for entry in runner.log if entry.statistics)


def _may_cache(runner: Runner, cut_short: str) -> bool:
    """The cache would lose the warnings, and keep what more time or memory would improve."""
    causes = {entry.statistics.cause for entry in runner.log if entry.statistics}
    is_limited = runner.seconds_left() == 0 or causes & {Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY}
    return not (cut_short or runner.stopped or is_limited or runner.warnings)


@phase("replaying counterexamples")
def _finish_replay(check: Check, replay: Callable[[], T]) -> T:
    """Repeat a replay that Ctrl-C interrupts. Only a second Ctrl-C gives up the verdicts."""
    try:
        return replay()
    except KeyboardInterrupt as error:
        if check.runner.interrupted or isinstance(error, LimitReached):
            raise
        check.runner.notice(stop_of(error))
        return replay()


def _may_unorder(check: Check, variant: Variant) -> bool:
    """May the search on FIFO links be cut short, to try the unordered network?"""
    options = check.options
    is_limited = variant.states or (options.limits.states or math.inf) <= variants.STATES_IN_QUEUES
    is_exhaustive = options.to_the_end or _is_counted(check.job)
    return options.reductions.quorums and not (is_exhaustive or is_limited)


def _is_counted(job: Job) -> bool:
    """Does the model expect a number of states, transitions or steps?"""
    return any(
        isinstance(e, ExpectCount) or (isinstance(e, ExpectProperty) and e.steps is not None)
        for e in job.expectations
    )


def decide_with_fewer_faults(
    check: Check, system: y.System, fewer: JobVariant, last: float = math.inf
) -> Answer:
    """Answer a question of a system's fault analysis, unless the check has visited `last` states in all."""
    names = fewer.properties or ()
    asked = [prop for prop in system.properties if prop.name in names]

    def give_up(reason: str) -> Answer:
        return {prop.name: Result(prop, Verdict.UNKNOWN, note=reason) for prop in asked}

    if check.runner.seconds_left() == 0:
        return give_up(time_limit(check.options.limits.all_seconds))
    if _count_states(check.runner) >= last:
        return give_up(_NO_BUDGET)
    fewer = replace(fewer, guarantees=system.observed_guarantees)  # a clause is not in the spec
    try:
        report = run_nested(check, ProgramVariant.compile(fewer), Purpose.FAULTS)
    except Mistakes as mistakes:
        return give_up(mistakes.diagnostics[0].message)
    results = {prop.name: find_result(report, prop) for prop in asked}
    own_limits = {Cause.ABANDONED}
    if (check.options.limits.states or math.inf) > FAULT_STATES:
        own_limits.add(Cause.STATE_LIMIT)
    return {
        name: replace(result, note=_NO_BUDGET) if cause_of(result.note) in own_limits else result
        for name, result in results.items()
    }


def _check_variant(check: Check, step: _PlanStep) -> _Done:
    """Gather the evidence about one variant, from the cache or by searching."""
    options, runner, variant = check.options, check.runner, step.variant
    has_results = bool(runner.log) and not check.optional
    with overtime() if has_results else no_overtime():
        system = variant.system or lower(variant.program)
        system = replace(system, tries_all=not options.narrow, ignores_piles=variant.ignores_piles)
        target = subject(check.job, system)
        memory = Memory(check.cache, target, options) if check.cache else None
        found = memory.recalled() if memory and not variant.hunt else None
    announcer = None
    if known := check.known:
        announcer = Announcer(
            target, options, known, runner.notice, variant.carries_over, variant.is_side_check
        )
    if found:
        if announcer:
            announcer.announce_verdicts(found.outcome.ledger.runs)
        try:
            checked = replace(_validate(check, target, found), is_cached=True)
            return _Done(variant, checked, target, memory, may_keep=True)
        except ReplayError:  # the entry is damaged: search instead
            pass
    with overtime() if has_results else no_overtime():
        previous = memory.still_violated() if memory and (runner.watch or options.first) else {}
    query = make_query(target, options, variant, may_prove=step.may_pause)
    unwanted = list_unwanted(target.system, variant)
    side = SideChecks(variant, target.system, query, step.decide_side)
    watcher = announcer if known and known.has_listener else None
    tasks = side.tasks if step.has_side_checks and query.may_reduce else ()
    searched = _search(check, target, variant, query, previous, watcher, tasks)
    if announcer:
        announcer.announce_verdicts(searched.ledger.runs)
    if watcher:
        watcher.announce_proofs(searched)
        watcher.announce_runs()
    searched = side.finish(searched)
    with phase("checking laws and scenarios"):
        found = Apart(target.machine, options.limits.states, runner.seconds_left).check(searched)
    runner.notice(*found.outcome.list_stops())
    cut_short = ""
    if options.minimise and violations(found, target.system):  # minimising can remove a doubt
        found, cut_short = _try_to_explain(check, _MINIMISING, found, minimise, target.machine)
    if cut_short and announcer:
        found = announcer.adopt_minimised(found)
    may_keep = side.stop is None and not unwanted and _may_cache(runner, cut_short)
    if memory and may_keep:
        memory.keep(found)
    checked = side.add_to(_validate(check, target, found, cut_short))
    if memory:
        memory.remember(checked.evidence.list_traces())
    if announcer:
        checked = replace(checked, announced=announcer.announced)
    return _Done(variant, checked, target, memory, may_keep)


def _search(
    check: Check,
    target: Subject,
    variant: Variant,
    query: Query,
    previous: dict[int, Run],
    announcer: Announcer | None,
    tasks: Sequence[Task],
) -> Outcome:
    """Search, unless any counterexample is enough and a `previous` one still replays."""
    if shortcut := variant.shortcut:
        return skip_search(shortcut.stopped).add(
            record_stop(query.question.temporal, shortcut.stopped)
        )
    note = variant.note
    folder = check.runner.folder
    if folder and query.policy.saves and not check.optional:
        config = replace(query.config, checkpoint=str(folder.path), resume=check.options.resume)
        facts = replace(query.facts, is_variant=bool(variant.label))
        reductions = folder.choose_reductions(query.reductions, is_variant=facts.is_variant)
        query = replace(query, config=config, facts=facts, reductions=reductions)
    if previous and check.options.first:
        replayed = record_runs(previous, "the previous counterexample, replayed")
        return skip_search(FIRST_FOUND).add(
            replayed + record_stop(query.question.temporal, FIRST_FOUND)
        )
    if previous:
        names = ", ".join(target.system.properties[number].name for number in previous)
        steps = max(run.length for run in previous.values())
        note = f"{names} still violated in {steps} steps: looking for fewer"
    found = check.runner.decide(target.machine, query, variant.label, note, announcer, tasks)
    if found.statistics.complete:
        refuse_no_start(found.statistics.initial, found.ledger.runs)
    return found


def _validate(check: Check, target: Subject, found: Findings, note: str = "") -> Checked:
    """Replay the runs of a variant for the plan. Raises `ReplayError` if they are not its own."""
    evidence, pump = Evidence(target, found, check.options), found.outcome.pump

    def replay() -> Checked:
        grows = growth.describe(target.machine, pump) if pump else ""
        notes = (
            grows,
            evidence.statistics.engine.note,
            evidence.statistics.reductions,
            *found.outcome.notes,
            found.outcome.graph_note,
            note,
        )
        return Checked(
            evidence,
            evidence.ledger,
            tuple(filter(None, notes)),
            growth.kinds(target.machine, pump) if pump else frozenset(),
            grows,
            is_interrupted=bool(check.runner.stopped),
            stops_at_first=check.options.first,
        )

    return _finish_replay(check, replay)
