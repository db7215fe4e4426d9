"""Gathers the evidence about one variant of a program.

Unless the cache has it, that takes the searches of the plan, the check of laws and scenarios, and
minimisation. Either way, each run is then replayed to validate it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime, overtime
from dsmc.base.phases import phase
from dsmc.checker.findings import Findings, Outcome, skip_search
from dsmc.checker.ledger import (
    Ledger,
    Relation,
    record_runs,
    record_stop,
)
from dsmc.checker.nested import Check
from dsmc.checker.nested.purposes import CheckPolicy, CheckPurpose, Traits
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.side_work import Task
from dsmc.checker.plan.variants import Checked, Decision, Variant
from dsmc.checker.results import refuse_no_start
from dsmc.checker.run.announcing import Announcer
from dsmc.checker.strategies.apart import Apart
from dsmc.checker.strategies.caching import VariantCache
from dsmc.checker.strategies.counterexamples import (
    CheckedVariant,
    finish_replay,
    minimise_counterexamples,
)
from dsmc.checker.strategies.queries import list_unwanted, make_query
from dsmc.checker.strategies.side_checks import SideChecks
from dsmc.checker.subject import Subject, subject
from dsmc.checker.verdicts import (
    Evidence,
)
from dsmc.engine.outcome import Run
from dsmc.engine.stop import (
    FIRST_FOUND,
)
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectCount, ExpectProperty
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.wording import growth

_APART = "checking laws and scenarios"


class PlanStep(NamedTuple):
    """A variant that the plan of a check asks for. `decide_side` decides its side checks."""

    parent: Check
    variant: Variant
    decide_side: Callable[[Variant], Decision]

    @property
    def purpose(self) -> CheckPurpose:
        """Its row in the table of nested checks."""
        variant = self.variant
        is_original = not variant.label or (variant.ignores_piles and not variant.is_side_check)
        return CheckPurpose.ORIGINAL if is_original else CheckPurpose.PLANNED

    @property
    def may_pause(self) -> bool:
        """Side checks and proofs serve no search with a budget and no expected length."""
        variant = self.variant
        is_exempt = variant.states or variant.is_side_check or expects_counts(self.parent.job)
        return self.parent.options.hunt and not is_exempt

    @property
    def has_side_checks(self) -> bool:
        """Like hunts, they need a breadth-first search in C."""
        options = self.parent.options
        return self.may_pause and options.engine != "python" and options.order == "breadth"

    @property
    def traits(self) -> Traits:
        """See `NestedVariant`."""
        variant = self.variant
        job = self.parent.job
        is_capped = variant.program.most_copies > 0
        # Any run ends the search of a capped program, so a hunt saves time even if its run is spurious.
        has_useful_runs = is_capped or variant.relation is not Relation.OVER_APPROXIMATION
        return Traits(
            job if self.purpose is CheckPurpose.ORIGINAL else replace(job, expectations=()),
            states=variant.states,
            may_hunt=has_useful_runs and self.has_side_checks,
            only_proves=variant.only_proves,
            pauses_search=variant.is_side_check and not self.parent.optional,
            caps_copies=is_capped,
            bounds_channels=bool(variant.program.most_in_flight),
        )

    def decide(self, check: Check, policy: CheckPolicy) -> CheckedVariant:
        """See `NestedVariant`."""
        done = _check_variant(check, self)
        if done.checked.is_cached and check.runner.folder:
            check.runner.folder.note_cache_hit()
        return done


def expects_counts(job: Job) -> bool:
    """Return whether the model expects a number of states, transitions or steps."""
    for expectation in job.expectations:
        if isinstance(expectation, ExpectCount):
            return True
        if isinstance(expectation, ExpectProperty) and expectation.steps is not None:
            return True
    return False


def _check_variant(check: Check, step: PlanStep) -> CheckedVariant:
    """Gather the evidence about one variant, from the cache or by searching."""
    options = check.options
    runner = check.runner
    variant = step.variant
    # If the time limit interrupted the preparations, it would discard the results of earlier variants.
    has_results = bool(runner.log) and not check.optional
    with overtime() if has_results else no_overtime():
        system = variant.system or lower(variant.program)
        system = replace(system, tries_all=not options.narrow, ignores_piles=variant.ignores_piles)
        target = subject(check.job, system)
        cache = VariantCache(check, target)
        findings = None if variant.hunt else cache.recall()

    announcer = None
    if known := check.known:
        announcer = Announcer(
            target, options, known, runner.notice, variant.carries_over, variant.is_side_check
        )
    if findings:
        if announcer:
            announcer.announce_verdicts(findings.outcome.ledger.runs)
        try:
            checked = replace(_validate(check, target, findings), is_cached=True)
            return CheckedVariant(variant, checked, target, cache)
        except ReplayError:  # the entry is damaged: search instead
            pass

    with overtime() if has_results else no_overtime():
        uses_previous = (runner.watch or options.first) and not variant.shortcut
        previous = cache.replay_previous() if uses_previous else {}
    query = make_query(target, options, variant, may_prove=step.may_pause)
    side = SideChecks(variant, target.system, query, step.decide_side)
    watcher = announcer if known and known.has_listener else None
    tasks = side.tasks if step.has_side_checks and query.may_reduce else ()
    apart = Apart(target.machine, options.limits.states, runner.seconds_left)
    with phase(_APART):
        apart.check_early(runner.notice)
    searched = _search(check, target, variant, query, previous, watcher, tasks)
    if announcer:
        announcer.announce_verdicts(searched.ledger.runs)
    if watcher:
        watcher.announce_proofs(searched)
        watcher.announce_runs()
    searched = side.finish(searched)

    with phase(_APART):
        findings = apart.check(searched)
    runner.notice(*findings.outcome.list_stops())
    # This cannot wait until the plan has ended, because a minimised run may be free of a doubt.
    findings, cut_short = minimise_counterexamples(check, target, findings)
    if cut_short and announcer:
        findings = announcer.adopt_minimised(findings)

    cache.is_partial = side.stop is not None or bool(list_unwanted(target.system, variant))
    cache.store(findings, runner, cut_short)
    checked = side.add_to(_validate(check, target, findings, cut_short))
    cache.remember_traces(checked.evidence)
    if announcer:
        checked = replace(checked, announced=announcer.announced)
    return CheckedVariant(variant, checked, target, cache)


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
        from dsmc.traces.minimal import keep_orders

        keep_orders(target.machine, previous.values())
        replayed = record_runs(previous, "the previous counterexample, replayed")
        return skip_search(FIRST_FOUND).add(
            replayed + record_stop(query.question.temporal, FIRST_FOUND)
        )
    if previous:
        names = ", ".join(target.system.properties[number].name for number in previous)
        steps = max(run.length for run in previous.values())
        note = f"{names} still violated in {steps} steps: looking for fewer"
    outcome = check.runner.decide(target.machine, query, variant.label, note, announcer, tasks)
    if outcome.statistics.complete:
        refuse_no_start(outcome.statistics.initial, outcome.ledger.runs)
    if variant.program.keeps_one_page:  # a run in which more entries survive may be shorter
        not_shortest = record_runs(outcome.ledger.runs)
        return replace(outcome, ledger=Ledger({**outcome.ledger.entries, **not_shortest.entries}))
    return outcome


def _validate(check: Check, target: Subject, findings: Findings, note: str = "") -> Checked:
    """Replay the runs of a variant for the plan. Raises `ReplayError` if they are not its own."""
    evidence = Evidence(target, findings, check.options)
    pump = findings.outcome.pump

    def replay() -> Checked:
        grows = growth.describe(target.machine, pump) if pump else ""
        notes = (
            grows,
            evidence.statistics.engine.note,
            evidence.statistics.reductions,
            *findings.outcome.notes,
            findings.outcome.graph_note,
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

    return finish_replay(check, replay)
