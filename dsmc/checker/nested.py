"""Runs one check on behalf of another. `purposes` says what the nested check inherits."""

from __future__ import annotations

import enum
from collections.abc import Callable, Collection, Hashable, Mapping
from contextlib import ExitStack, closing
from typing import Any, NamedTuple, Protocol, TypeAlias, TypeVar

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.cache.store import Cache
from dsmc.checker.coverage.survey import Key, Survey
from dsmc.checker.known import KnownResults
from dsmc.checker.options import Options, Report, Shortcut
from dsmc.checker.plan.attempts import is_large_search
from dsmc.checker.results import Aim
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import DIAGRAMS, Limits, Statistics
from dsmc.frontend.project import Job
from dsmc.frontend.readings import StatedReading
from dsmc.frontend.variants import JobVariant
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.system import System
from dsmc.reduce.plan import NO_REDUCTIONS, SWITCHES, Reductions

T_co = TypeVar("T_co", covariant=True)
ReadingsDecider: TypeAlias = Callable[["CheckContext", JobVariant, Report], Report]
SharedCheck: TypeAlias = Callable[
    [JobVariant, Collection[StatedReading], Callable[[JobVariant], Report | None]], Report | None
]


class CheckContext(Frozen):
    """What all phases of a check share."""

    job: Job
    options: Options
    runner: Runner
    cache: Cache | None = None
    #: Whether the check only adds detail to a verdict that is already known.
    optional: bool = False
    #: What receives its verdicts as soon as they are final.
    known: KnownResults | None = None
    #: Those of its reported search, once the verdicts are known.
    statistics: Statistics | None = None
    #: Which messages pile up, if an approximation has decided the verdicts. Nested checks begin with it.
    shortcut: Shortcut | None = None
    #: The program of the verdicts, once they are known. An analysis may have changed the job's own.
    program: Program | None = None
    #: What the runs of its job are known to do, if its reviews share that.
    survey: Survey | None = None
    #: Decides the stricter readings of a variant. Reviews get it from here, since readings build on them.
    add_readings: ReadingsDecider | None = None
    #: Likewise, checks a variant in one search with its readings.
    check_together: SharedCheck | None = None
    #: The false alarms of an enclosing check's monitors. Its searches begin with the finer ones.
    false_alarms: tuple[str, ...] = ()
    #: Whether the user has left the engine open, although its options may name that of an enclosing check.
    is_engine_open: bool = False
    #: Whether decision diagrams have decided an enclosing check of a similar system.
    suggests_diagrams: bool = False

    @property
    def allows_diagrams(self) -> bool:
        """Whether decision diagrams may be used. A limit on states or a choice of search rules them out."""
        if self.suggests_diagrams:
            return True  # the limit of a review is meant for the other engines
        options = self.options
        suits_engine = options.engine in ("auto", DIAGRAMS) or self.is_engine_open
        is_tuned = options.config.fingerprints or options.config.depth_first or options.cluster
        return suits_engine and not (is_tuned or options.limits.states)

    def ask_survey(
        self,
        keys: Collection[Key],
        events: Mapping[Hashable, Promise] | None = None,
        most_effort: float = 1.0,
    ) -> dict[Key, bool]:
        """Answer questions such as "can this handler run?" from what is known, or by random runs.

        The reviews of a check share one `Survey`. Without that, a temporary one is made. See `Survey.answer`.
        """
        with ExitStack() as stack:
            survey = self.survey or stack.enter_context(closing(Survey(only_events=bool(events))))
            return survey.answer(
                self.job, keys, events or {}, most_effort, prefers_c=self.is_worth_c
            )

    @property
    def is_worth_c(self) -> bool:
        """Whether random runs should use C, because the main search was large enough for C or reductions.

        For a smaller system, compiling takes longer than the runs do in Python.
        """
        if self.statistics is None or self.options.engine == "python":
            return False
        if self.statistics.engine.name not in ("c", "python", DIAGRAMS):
            return False
        return self.options.engine == "c" or is_large_search(self.statistics)

    def list_unshown_runs(self, system: System, with_run: Collection[int]) -> set[int]:
        """Return the shared readings whose runs no report shows, because a weaker property has one too."""
        causes = self.known.shared_readings if self.known else {}
        violated = {prop.name: n for n, prop in enumerate(system.properties) if n in with_run}
        return {n for name, n in violated.items() if violated.keys() & causes.get(name, ())}

    def learn_from(self, statistics: Statistics, shortcut: Shortcut | None) -> CheckContext:
        """Return the check with the statistics of its finished search, by which reviews choose an engine."""
        return replace(self.learn_growth(shortcut), statistics=statistics)

    def learn_growth(self, shortcut: Shortcut | None) -> CheckContext:
        """Keep a `shortcut` that says which messages pile up, so that nested checks can start from it."""
        piles_up = shortcut and shortcut.unbounded
        return replace(self, shortcut=shortcut if piles_up else None)

    def find_options_left(self) -> Options:
        """Return the options with the time that is left."""
        return replace(
            self.options, limits=self.options.limits.with_left(self.runner.seconds_left())
        )


class NestedVariant(Protocol[T_co]):
    """What a nested check decides: a program, a step of the search plan, or probes in a system."""

    @property
    def traits(self) -> VariantTraits:
        """What the options of its check depend on."""

    def decide(self, check: CheckContext, policy: CheckPolicy) -> T_co:
        """Decide it with the options and the runner of its check. Only `run_nested` calls this."""


def run_nested(parent: CheckContext, variant: NestedVariant[T_co], purpose: CheckPurpose) -> T_co:
    """Decide a variant with the options, budget, cache and log of a purpose. Raises `Mistakes`.

    Ctrl-C stops the parent too. An optional check then raises, and any other returns what it has found.
    """
    policy = POLICIES[purpose]
    traits = variant.traits
    options = choose_options(Request(parent.options, parent.statistics, traits), purpose)
    runner = parent.runner
    if policy.log is not Log.SHARED:  # a separate log needs a separate runner
        limits = options.limits if policy.log is Log.OWN else runner.restrict(options.limits)
        options = replace(options, limits=limits)
        runner = Runner(limits, runner.watch, runner.countdown)
        runner.may_prove = policy.learns_invariant

    cache = parent.cache if policy.uses_cache else None
    listener = parent.known if policy.announces and not traits.only_proves else None
    is_optional = parent.optional or policy.is_optional
    check = CheckContext(traits.job or parent.job, options, runner, cache, is_optional, listener)
    if parent.options.engine == "auto" or parent.is_engine_open:
        check = replace(check, is_engine_open=True)
    if purpose in STARTING_MERGED:
        check = replace(check, shortcut=parent.shortcut)
    if purpose in CONTINUING and parent.statistics:
        main = parent.statistics
        check = replace(
            check, false_alarms=main.false_alarms, suggests_diagrams=main.is_by_diagrams
        )
    elif purpose in (CheckPurpose.ORIGINAL, CheckPurpose.PLANNED):
        check = replace(
            check, false_alarms=parent.false_alarms, suggests_diagrams=parent.suggests_diagrams
        )
    outer_aim = runner.aim
    if policy.label:
        runner.aim = Aim.REVIEW
    try:
        result = variant.decide(check, policy)
    finally:
        runner.aim = outer_aim
        parent.runner.notice(runner.stopped)  # passes Ctrl-C on
        if policy.log is Log.COPIED:
            _copy_log(runner, parent.runner, policy.label)
    if policy.is_optional:
        parent.runner.raise_if_stopped()
    return result


def _copy_log(nested: Runner, parent: Runner, label: str) -> None:
    """Copy the log and warnings of a nested check to its parent, with a `label` before each entry.

    `too_large` is cleared, so that the report does not blame the parent's state explosion on a nested system.
    """
    for entry in nested.log:
        variant = entry.variant if entry.variant.startswith(label) else f"{label}, {entry.variant}"
        parent.log.append(replace(entry, variant=variant, too_large=None, aim=Aim.REVIEW))
    parent.warnings |= nested.warnings


# ---------------------------------------------------------------- purposes
# Why one check runs another, and the table of what the nested check gets for each purpose.

#: The budgets in states.
FAULT_STATES = 3_000_000
REVIEW_STATES = 1_000_000
RECURRENCE_STATES = 200_000


class CheckPurpose(enum.Enum):
    """What a nested check is for."""

    ORIGINAL = "the search plan checks the program itself"
    PLANNED = "the search plan checks an approximation, a finer program or fewer properties"
    ANALYSIS = "a command such as `cap` or `mutate` checks a variant of the job"
    OTHER_FAULTS = "`tolerate`, or a `tolerates` or `expect cap` line, checks with other faults"
    SMALLER = "a smaller instance explains an unknown result"
    FAULTS = "the fault analysis asks whether a violation needs a fault"
    CLAUSES = "which other clauses of a violated guarantee are violated?"
    READINGS = "is an extra property of a guarantee that holds violated?"
    RECURRENCE = "is a condition true again and again on every fair run, and so never stuck?"
    KINDS = "which other statements break a violated property?"
    VACUITY = "do the events that a guarantee needs occur?"
    ANTECEDENTS = "are the antecedents of the properties reachable?"
    COVERED = "is all code reached, as `expect covered` says?"
    DEAD_CODE = "does every handler, timeout and action run?"
    PITFALLS = "does the safe form of a pitfall change a verdict?"
    IMPOSSIBLE_FAULTS = "can every declared fault happen?"


class Log(enum.Enum):
    """Where the searches of a nested check are recorded."""

    SHARED = "the parent's runner runs them, so they also count as its work"
    COPIED = "they have their own runner, whose log is then added to the parent's"
    OWN = "they have their own runner, and the caller reports them"


class CheckPolicy(NamedTuple):
    """How a nested check runs. Only a review has a `label`, which names its searches in the log."""

    label: str
    log: Log
    #: Whether it uses the parent's cache of findings, and announces verdicts to the parent's listener.
    uses_cache: bool = False
    announces: bool = False
    #: Whether it only adds detail to known verdicts, so that a stop discards its result.
    is_optional: bool = False
    #: The budget of each of its searches, in counted work.
    work: float | None = None
    #: Whether its counterexamples are reported with the faults that they need.
    analyses_faults: bool = False
    #: Whether it may try to learn an invariant. That fails only late if the sought runs exist.
    learns_invariant: bool = True


class VariantTraits(NamedTuple):
    """What the table needs to know about a variant. With None, the parent's value stays."""

    job: Job | None = None
    properties: tuple[str, ...] | None = None
    states: int | None = None
    checks_liveness: bool = False
    #: Whether any violation answers the question of a doubt.
    stops_at_violation: bool = False
    #: The others describe the variants of the search plan (see `plan.variants.PlannedVariant`).
    may_hunt: bool = True
    only_proves: bool = False
    pauses_search: bool = False
    caps_copies: bool = False
    bounds_channels: bool = False


class Request(NamedTuple):
    """The parent's options, the statistics of its search if that has ended, and the variant.

    A smaller instance gets the statistics of a still smaller one.
    """

    options: Options
    statistics: Statistics | None
    traits: VariantTraits


def _choose_engine(request: Request) -> str:
    """Keep the user's engine, except bounded model checking, which decides too little.

    If the choice is open and the parent needed C or the symbolic engine, a similar system begins with it.
    But liveness may need an explicit engine, whatever the parent has used.
    """
    if request.options.engine not in ("auto", "z3"):
        return request.options.engine
    parent = request.statistics
    if parent is None:
        return "auto"
    if parent.engine.name == "c" and is_large_search(parent):
        return "c"
    if parent.engine.name == "symbolic" and not request.traits.checks_liveness:
        return "symbolic"
    return "auto"


def _select_properties(request: Request) -> tuple[str, ...]:
    """Return the properties that the variant names, or else those that the user has selected."""
    selected = request.traits.properties
    return request.options.properties if selected is None else selected


def _limit_planned(request: Request) -> Limits:
    """Return the user's limits, with the variant's own limit on states if that is lower."""
    limits = request.options.limits
    state_limits = [limit for limit in (limits.states, request.traits.states) if limit]
    return replace(limits, states=min(state_limits, default=None))


def _limit(request: Request, budget: int | None) -> Limits:
    """Return the lower of a budget and the user's state limit. The runner adds time and memory."""
    user_limit = max(0, request.options.limits.states or 0)
    state_limits = [limit for limit in (user_limit, budget) if limit]
    return Limits(states=min(state_limits, default=None))


def _limit_review(request: Request) -> Limits:
    """Limit a review's search by the user's limit, or else to `REVIEW_STATES` or twice the main search."""
    main_states = request.statistics.visited if request.statistics else 0
    budget = max(REVIEW_STATES, 2 * main_states)
    return _limit(request, request.options.limits.states or budget)


def _keep_simple(reductions: Reductions) -> Reductions:
    """Keep the reductions that need no solver, and that leave out no fault and no message."""
    return reductions.without(name for name in SWITCHES if name not in ("symmetry", "dead_values"))


def _reduce_planned(request: Request) -> Reductions:
    """Return the user's reductions, adapted to a variant that the search plan has asked for."""
    reductions = request.options.reductions
    traits = request.traits
    if traits.caps_copies:  # the others assume that a receipt removes its message
        reductions = _keep_simple(reductions)
    if traits.bounds_channels:
        reductions = replace(reductions, keep_lengths=True)
    return reductions


def _reduce_cheaply(request: Request) -> Reductions:
    """Return the reductions for the fault analysis: the user's, but usually without partial order.

    Its analysis alone would use up the budget for explanations, which only `--explain-fully` lifts.
    """
    reductions = request.options.reductions
    if request.options.explain_fully:
        return reductions
    is_requested_at_once = reductions.solves  # as under `--always-reduce`
    return replace(reductions, partial_order=is_requested_at_once)


def _reduce_like_parent(request: Request) -> Reductions:
    """Return the user's reductions, to be applied at once if the parent's search has needed them."""
    parent = request.statistics
    is_large = parent and parent.applied and not parent.is_by_diagrams
    return replace(request.options.reductions, after=0) if is_large else request.options.reductions


def _continue_like_parent(request: Request) -> Reductions:
    """Return the user's reductions, with no wait for those that the parent's search has ended with.

    A search of a similar system would otherwise be restarted for each of them, as the parent's was. Only the
    thresholds change: each reduction is still derived, or declined, for the system and properties at hand.
    """
    reductions = _reduce_like_parent(request)
    parent = request.statistics
    if parent is None or not parent.applied:
        return reductions
    if parent.is_reanalysed:
        reductions = replace(reductions, sorting=0.0)
    if "partial_order" in parent.applied:
        reductions = replace(reductions, patience=0)
    if "saturation" in parent.applied:
        reductions = replace(reductions, saturating=0)
    return reductions


def _set(value: object, *purposes: CheckPurpose) -> dict[CheckPurpose, object]:
    """Return the cells of a row of `OPTIONS` that give the same value to several purposes."""
    return dict.fromkeys(purposes, value)


POLICIES: Mapping[CheckPurpose, CheckPolicy] = {
    CheckPurpose.ORIGINAL: CheckPolicy("", Log.SHARED, uses_cache=True, announces=True),
    CheckPurpose.PLANNED: CheckPolicy("", Log.SHARED, uses_cache=True, announces=True),
    CheckPurpose.ANALYSIS: CheckPolicy("", Log.OWN),
    CheckPurpose.OTHER_FAULTS: CheckPolicy("", Log.OWN),
    CheckPurpose.SMALLER: CheckPolicy("", Log.OWN, announces=True),
    CheckPurpose.FAULTS: CheckPolicy("fault analysis", Log.SHARED, is_optional=True),
    CheckPurpose.CLAUSES: CheckPolicy(
        "clauses", Log.COPIED, uses_cache=True, is_optional=True, work=5.0, analyses_faults=True
    ),
    CheckPurpose.READINGS: CheckPolicy(
        "extra properties", Log.COPIED, uses_cache=True, analyses_faults=True
    ),
    CheckPurpose.RECURRENCE: CheckPolicy("stuck states", Log.COPIED, is_optional=True),
    CheckPurpose.KINDS: CheckPolicy("counterexamples", Log.SHARED),
    CheckPurpose.VACUITY: CheckPolicy("vacuity", Log.COPIED, learns_invariant=False),
    CheckPurpose.ANTECEDENTS: CheckPolicy("vacuity", Log.SHARED),
    CheckPurpose.COVERED: CheckPolicy("coverage", Log.SHARED),
    CheckPurpose.DEAD_CODE: CheckPolicy("coverage", Log.SHARED),
    CheckPurpose.PITFALLS: CheckPolicy("warnings", Log.COPIED, is_optional=True),
    CheckPurpose.IMPOSSIBLE_FAULTS: CheckPolicy("warnings", Log.COPIED, is_optional=True),
}

_WARNINGS = (CheckPurpose.PITFALLS, CheckPurpose.IMPOSSIBLE_FAULTS)
_PROBES = (CheckPurpose.ANTECEDENTS, CheckPurpose.COVERED, CheckPurpose.DEAD_CODE)
REVIEWS = (
    CheckPurpose.VACUITY,
    CheckPurpose.READINGS,
    CheckPurpose.RECURRENCE,
    *_PROBES,
    *_WARNINGS,
)
#: These begin with the kinds of message that their parent has merged.
STARTING_MERGED = (CheckPurpose.FAULTS, CheckPurpose.CLAUSES, *REVIEWS)
#: These also begin with the monitors and reductions that their parent has ended with.
CONTINUING = (CheckPurpose.READINGS, CheckPurpose.PITFALLS)
_EXPLANATIONS = (CheckPurpose.FAULTS, CheckPurpose.KINDS, *REVIEWS)
_UNSAVED = (CheckPurpose.OTHER_FAULTS, CheckPurpose.SMALLER, CheckPurpose.CLAUSES, *_EXPLANATIONS)

#: A row for each field of `Options`: the value for a purpose, or a function of the `Request` that
#: returns it. A purpose that a row does not name inherits the parent's value.
OPTIONS: Mapping[str, Mapping[CheckPurpose, object]] = {
    "engine": {
        **_set(_choose_engine, *CheckPurpose),
        # A larger instance may have wider choices than the one whose statistics it gets.
        CheckPurpose.SMALLER: lambda request: _choose_engine(request._replace(statistics=None)),
    },
    "properties": _set(_select_properties, *CheckPurpose),
    "limits": {
        **_set(_limit_planned, CheckPurpose.ORIGINAL, CheckPurpose.PLANNED),
        CheckPurpose.FAULTS: lambda request: _limit(request, FAULT_STATES),
        CheckPurpose.VACUITY: _limit_review,
        **_set(lambda request: _limit(request, None), *_PROBES),
        **_set(_limit_review, *_WARNINGS),
    },
    "reductions": {
        CheckPurpose.PLANNED: _reduce_planned,
        CheckPurpose.FAULTS: _reduce_cheaply,
        CheckPurpose.CLAUSES: _reduce_like_parent,
        **_set(_reduce_like_parent, CheckPurpose.VACUITY, CheckPurpose.SMALLER),
        CheckPurpose.DEAD_CODE: lambda r: _reduce_like_parent(r).without(
            ("partial_order", "saturation")
        ),
        CheckPurpose.IMPOSSIBLE_FAULTS: lambda request: _keep_simple(request.options.reductions),
        # The others merge or omit steps, and assume that a step reads only what the spec lets it.
        CheckPurpose.KINDS: lambda request: _keep_simple(request.options.reductions),
        CheckPurpose.COVERED: NO_REDUCTIONS,
        **_set(_continue_like_parent, *CONTINUING),
    },
    "first": {
        CheckPurpose.PLANNED: lambda request: request.options.first or request.traits.only_proves,
        **_set(False, CheckPurpose.OTHER_FAULTS, *_EXPLANATIONS),
        CheckPurpose.READINGS: lambda request: request.options.first,
        CheckPurpose.PITFALLS: lambda request: request.traits.stops_at_violation,
    },
    "minimise": {
        CheckPurpose.PLANNED: lambda r: r.options.minimise and not r.traits.only_proves,
        **_set(False, CheckPurpose.SMALLER, *_EXPLANATIONS),
        CheckPurpose.READINGS: lambda request: request.options.minimise,
    },
    "hunt": {
        CheckPurpose.PLANNED: lambda request: request.options.hunt and request.traits.may_hunt,
        **_set(False, CheckPurpose.SMALLER, CheckPurpose.FAULTS, *_PROBES, *_WARNINGS),
    },
    "cluster": {
        CheckPurpose.PLANNED: lambda r: "" if r.traits.pauses_search else r.options.cluster,
        **_set("", CheckPurpose.SMALLER, CheckPurpose.CLAUSES, *_EXPLANATIONS),
    },
    "workers": _set(0, CheckPurpose.KINDS, *REVIEWS),
    "threads": _set(1, *_WARNINGS),
    "to_the_end": _set(False, CheckPurpose.OTHER_FAULTS, CheckPurpose.CLAUSES, *_EXPLANATIONS),
    "checkpoint": _set("", *_UNSAVED),
    "resume": _set(False, *_UNSAVED),
    "store": _set("exact", CheckPurpose.KINDS, *REVIEWS),
    "order": _set("breadth", *REVIEWS),
    "audit_length": {
        CheckPurpose.VACUITY: 1,
        **_set(0, *_PROBES, *_WARNINGS),
    },
    "strict": _set(False, *REVIEWS),
    "fail_on_caveats": _set(False, *REVIEWS),
    "explain_expected": _set(True, *REVIEWS),
    # Only a trace shows whether the run of an approximation is one of the program.
    "traces_witnesses": _set(True, CheckPurpose.PLANNED, CheckPurpose.SMALLER, *REVIEWS),
    "fair": {},
    "narrow": {},
    "compiler": {},
    # Only the outermost check reads the rest. Reviews reset them, as they would vary a cache key.
    "strategy": _set("states", *REVIEWS),
    "depth": _set(Options.depth, *REVIEWS),
    "rounds": _set(Options.rounds, *REVIEWS),
    "fault_rounds": _set(Options.fault_rounds, *REVIEWS),
    "keep_going": _set(False, *REVIEWS),
    "explain_fully": _set(False, *REVIEWS),
    "explain_pruning": _set(False, *REVIEWS),
    "counterexamples": _set(1, *REVIEWS),
    "coverage": _set(False, *REVIEWS),
    "explicit": _set(frozenset(), *REVIEWS),
}


def choose_options(request: Request, purpose: CheckPurpose) -> Options:
    """Return the options of a nested check.

    They are the parent's, except where the table `OPTIONS` has a value or a function for the purpose.
    """
    cells = {name: row[purpose] for name, row in OPTIONS.items() if purpose in row}
    values: dict[str, Any] = {
        name: cell(request) if callable(cell) else cell for name, cell in cells.items()
    }
    return replace(request.options, **values)
