"""One model, searched in every way that there is: all of them must give the same answers.

What is compared is what must be the same: verdicts in all ways; the lengths of counterexamples where the
search goes level by level; states and transitions where the system is searched as it is.

All those ways share the shortcuts of lowering (see `ir.shortcuts`). So each shortcut that has a switch
is also switched off. That gives another system, of which only the verdicts must be the same.

A reduction that leaves the system as it is gets no search, since that would repeat an earlier one.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from dsmc.analyses.selfcheck_smt import is_not_found, proof, runs
from dsmc.backends.python.enumeration import may_enumerate
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.work import limit_work
from dsmc.checker.api import Options, Report, check_program, program_of
from dsmc.checker.inputs.endless_calls import infer_endless_calls
from dsmc.checker.limited import enforce_limits
from dsmc.checker.parallel import run_checks
from dsmc.checker.results import Result
from dsmc.checker.run.incidents import DEFECTS
from dsmc.checker.run.preparing import MAX_SOLVER_WORK
from dsmc.engine.doubts import ReductionError
from dsmc.engine.outcome import DIAGRAMS, Limits, Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED, Cause, catch_stop, is_limit
from dsmc.frontend.lower import lower
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.frontend.project import Job
from dsmc.ir.protocol import Program
from dsmc.ir.shortcuts import SHORTCUTS
from dsmc.ir.system import Invariant, NoError, Property, Reachable, System, Temporal, Transition
from dsmc.ir.width import list_wide_choices
from dsmc.reduce.interface import Goal
from dsmc.reduce.passes import PASSES, reduce_system
from dsmc.reduce.plan import FLAGS, NO_REDUCTIONS, SWITCHES, Reductions, at_once, only
from dsmc.traces.runs.steps import ReplayError

#: What is counted the same by all engines.
COUNTS = ("states", "transitions", "initial")
#: How many threads show whether it matters that there are several.
_THREADS = 4
#: The audit of each reduction, and that of all together, take this many times the usual effort.
_AUDIT_LENGTH, _LONGEST_AUDIT = 3, 20


class Way(Frozen):
    """A way to search; or to ask `formulas` of `runs`, or for a `proof`."""

    name: str
    options: Options
    formulas: str = ""
    #: Whether it is only a second opinion, which has little time and may stay undecided.
    is_optional: bool = False
    #: The name of the shortcut that it switches off, if any.
    without: str = ""
    #: Whether it tests a single reduction.
    is_single: bool = False

    @property
    def is_shortest(self) -> bool:
        """Are its counterexamples the shortest?"""
        return self.options.order == "breadth" and not self.without

    @property
    def is_whole(self) -> bool:
        """Does it see every state of the system as it is?"""
        return self.options.to_the_end and not self.without


def _engine(name: str, **options: str | int) -> Way:
    """An engine sees every state, with no reductions."""
    whole = Options(
        to_the_end=True, reductions=NO_REDUCTIONS, threads=1, minimise=False
    )  # fmt: skip
    return Way(name, replace(whole, **options))


def _reduced(
    name: str, reductions: Reductions, engine: str = "c", audit_length: int = _AUDIT_LENGTH
) -> Way:
    """Reductions begin with the first state, however little they save."""
    used = replace(at_once(reductions), pays=1.0)
    options = Options(reductions=used, threads=1, engine=engine, minimise=False)
    return Way(name, replace(options, audit_length=audit_length))


def _reduced_by(switch: str) -> Way:
    return replace(_reduced(SWITCHES[switch].title, only(switch)), is_single=True)


def _with_threads(way: Way) -> Way:
    """Run a way on several threads. Only the system compiler's runtime has them on every platform."""
    options = replace(way.options, compiler="cc", threads=_THREADS)
    return Way(f"{way.name}, {_THREADS} threads", options)


#: Each engine, and each reduction that has a flag.
WAYS = (
    _engine("reference", engine="python"),
    _engine("C by TinyCC", engine="c", compiler="tcc"),
    _engine("C by cc", engine="c", compiler="cc"),
    _with_threads(_engine("C", engine="c")),
    _engine("no narrowing", engine="c", narrow=False),
    _engine("fingerprints", engine="c", store="fingerprint"),
    _engine("depth first", engine="c", order="depth"),
    _engine("depth first, fingerprints", engine="c", order="depth", store="fingerprint"),
    *map(_reduced_by, FLAGS.values()),
    _reduced("partial order, Python", only("partial_order"), engine="python"),
    _reduced("all reductions", Reductions(), audit_length=_LONGEST_AUDIT),
    _with_threads(_reduced("all reductions", Reductions())),
    _reduced("all reductions, Python", Reductions(), engine="python"),
    Way(
        "decision diagrams",
        Options(engine=DIAGRAMS, reductions=NO_REDUCTIONS, threads=1, minimise=False),
        is_optional=True,
    ),
    Way("bounded model checking", Options(engine="z3"), "runs"),
    Way("proofs", Options(engine="z3"), "proof"),
)
#: For specs with a wide choice. The numbers of symbolic states are not compared.
SYMBOLIC_WAYS = (
    Way("symbolic", Options(engine="symbolic", reductions=NO_REDUCTIONS, minimise=False)),
    _reduced("symbolic, all reductions", Reductions(), engine="symbolic"),
)
#: Formulas are asked about runs as long as those of the other ways, but of no more steps than this, …
_DEEPEST = 10
#: … and for so many seconds: what they say is compared, however far they have come.
_PATIENCE = 5.0


class Found(Frozen):
    """What was found in one way: nothing if a run of it is none of the system's, or if its reduction
    does not apply. Why not all of it can be compared (`limit`), and what is not the same as in the ways
    before it.
    """

    way: Way
    report: Report | None
    limit: str = ""
    differences: tuple[str, ...] = ()

    @property
    def differs(self) -> bool:
        """Is something not the same?"""
        return bool(self.differences)

    @property
    def is_idle(self) -> bool:
        """Did a reduction find nothing that can be left out?"""
        way = self.way
        if self.report is None:
            return not self.differs
        searched = way.is_whole or way.formulas or way.options.reductions == NO_REDUCTIONS
        return not (searched or self.report.statistics.applied)

    @property
    def needs_more_time(self) -> bool:
        """Whether its share of the time limit was too short. A second opinion gets no further turn."""
        if self.report is None or self.way.is_optional or self.way.formulas:
            return False
        return self.report.has_timed_out or self.report.statistics.cause is Cause.TIME_LIMIT

    @property
    def is_sure(self) -> bool:
        """Did it see every state of the system as it is?"""
        return self.way.is_whole and self.report is not None and not self.limit

    @property
    def interrupted(self) -> bool:
        """Was Ctrl-C pressed?"""
        return self.report is not None and self.report.interrupted

    @property
    def _lacks_call_numbers(self) -> bool:
        """Have its runs ended early, because a client has used up the numbers for its remote calls?"""
        results = self.report.results if self.report is not None else ()
        return any(limits_calls(r.prop) and r.verdict is Verdict.VIOLATED for r in results)

    def result(self, name: str) -> Result | None:
        """What was found of a property."""
        results = self.report.results if self.report is not None else ()
        return next((r for r in results if r.name == name), None)

    def verdict(self, prop: Property) -> Verdict | None:
        """What is said of a property. Of errors something is said if there are some."""
        result = self.result(prop.name)
        if self.way.without and self._lacks_call_numbers:
            is_safety = isinstance(prop, Invariant | Transition | Reachable)
            has_run = result is not None and result.steps is not None
            return result.verdict if result and is_safety and has_run else None
        if result is not None:
            return result.verdict
        seen = self.report is not None and self.report.statistics.complete
        return Verdict.HOLDS if seen and isinstance(prop, NoError) else None


class Comparison(Frozen):
    """What was found of a job in all ways; `left` were not tried when it was `stopped`."""

    job: Job
    system: System
    found: tuple[Found, ...]
    left: int = 0
    stopped: str = ""
    #: The shortcuts that may change the model, but that cannot be switched off for it.
    untested_shortcuts: tuple[str, ...] = ()

    @property
    def names(self) -> tuple[str, ...]:
        """The properties that were asked."""
        return tuple(prop.name for prop in self.system.properties)

    @property
    def differs(self) -> bool:
        """Is something not the same?"""
        return any(one.differs for one in self.found)

    @property
    def is_open(self) -> bool:
        """Was something not compared?"""
        return self.left > 0 or any(one.limit and not one.way.is_optional for one in self.found)

    @property
    def interrupted(self) -> bool:
        """Was Ctrl-C pressed?"""
        return self.stopped == INTERRUPTED or any(one.interrupted for one in self.found)


def selfcheck(
    job: Job, limits: Limits, watch: Watcher | None = None, ways: Sequence[Way] = ()
) -> Comparison:
    """Search a model in all ways, or in those that are named; until Ctrl-C is pressed. The time is for all of
    them together. Raises `Mistakes`.
    """
    plain = _prepare(job)
    system = lower(program_of(plain))
    shortcut_ways, untested_shortcuts = divide_shortcuts(job, system)
    ways = ways or (*list_ways(system), *shortcut_ways)
    trials: dict[Way, Found] = {}

    def try_way(way: Way, options: Options, watch: Watcher | None) -> Found:
        limits = options.limits
        if way.formulas:
            report = _by_formulas(plain, way, limits, list(trials.values()))
            failed = tuple(w.message for w in report.warnings if w.code == "D825")
            trials[way] = Found(way, report, "", failed)
        elif way.is_single and _leaves_unchanged(way, system, limits):
            trials[way] = Found(way, None)
        else:
            if way.is_optional:
                limits = replace(limits, seconds=min(_PATIENCE, limits.seconds or _PATIENCE))
            if way.options.engine == DIAGRAMS:
                limits = replace(limits, states=None)  # it would rule them out
            searched = _prepare(job, way.without) if way.without else plain
            trials[way] = _found(searched, program_of(searched), way, limits, watch)
        return trials[way]

    _, stopped = run_checks(
        try_way,
        ways,
        Options(limits=limits),
        lambda position, _: _told(watch, ways[position]),
        has_timed_out=lambda trial: trial.needs_more_time,
        interrupted=lambda trial: trial.interrupted,
    )
    found: list[Found] = []
    for trial in trials.values():
        found.append(replace(trial, differences=(*trial.differences, *differences(found, trial))))
    return Comparison(
        job, system, tuple(found), len(ways) - len(found), stopped, untested_shortcuts
    )


def _leaves_unchanged(way: Way, system: System, limits: Limits) -> bool:
    """Return whether the passes that a way allows find nothing to leave out of a system.

    Only a search shows that for the other reductions, such as partial order. A pass that fails gets
    a search too, which reports the failure.
    """
    allowed = way.options.reductions
    is_pass = any(allowed.allows(switch) for reduction in PASSES for switch in reduction.switches)
    if not is_pass or allowed.slices:  # the search also slices groups of properties
        return False

    temporal = frozenset(prop.name for prop in system.properties if isinstance(prop, Temporal))
    safety = frozenset(prop.name for prop in system.properties) - temporal
    goals = [Goal(undecided=safety, traced=safety, allowed=allowed)]
    if temporal:
        errors = frozenset(prop.name for prop in system.properties if isinstance(prop, NoError))
        goals.append(
            Goal(undecided=temporal | errors, traced=temporal, allowed=allowed, temporal=True)
        )

    with (
        catch_stop() as caught,
        suppress(ReductionError),
        enforce_limits(limits),
        limit_work(MAX_SOLVER_WORK),
    ):
        parts = (part for goal in goals for part in reduce_system(system, goal))
        return not any(part.applied for part in parts)
    if caught.is_interrupt:
        raise KeyboardInterrupt
    return False


def list_ways(system: System) -> Sequence[Way]:
    """Return the ways that apply. The explicit engines are left out if they cannot enumerate a choice."""
    if not list_wide_choices(system):
        return WAYS
    if not may_enumerate(system):
        return (*SYMBOLIC_WAYS, *(way for way in WAYS if way.formulas))
    return (*WAYS, *(replace(way, is_optional=True) for way in SYMBOLIC_WAYS))


def divide_shortcuts(job: Job, system: System) -> tuple[list[Way], tuple[str, ...]]:
    """Return a way for each shortcut without which a job has another system, and those that must stay."""
    engine = "c" if may_enumerate(system) else "symbolic"
    options = Options(engine=engine, reductions=NO_REDUCTIONS, threads=1, minimise=False)
    ways = []
    fixed = [row.name for row in SHORTCUTS if not row.has_switch]
    for name in (row.name for row in SHORTCUTS if row.has_switch):
        try:
            if lower(program_of(_prepare(job, name))) != system:
                ways.append(Way(f"without {name}", options, is_optional=True, without=name))
        except Mistakes:  # without the shortcut, the code exceeds the limit on its size
            fixed.append(name)
    return ways, tuple(fixed)


def _prepare(job: Job, *without: str) -> Job:
    """Return the job as a check would search it, with some shortcuts switched off."""
    switched = replace(job, disabled_shortcuts=job.disabled_shortcuts.union(without))
    return replace(infer_endless_calls(switched), expectations=())


def _found(job: Job, program: Program, way: Way, limits: Limits, watch: Watcher | None) -> Found:
    try:
        report = check_program(job, program, replace(way.options, limits=limits), watch)
    except ReplayError as error:
        return Found(way, None, "", (f"trace does not replay: {error}",))
    except ReductionError as error:
        return Found(way, None, "", (error.doubt.detail,))
    # The check has recovered from these, so its verdicts would not reveal them.
    defects = tuple(warning.message for warning in report.warnings if warning.code in DEFECTS)
    return Found(way, report, _limit(report, way), defects)


def _by_formulas(job: Job, way: Way, limits: Limits, before: Sequence[Found]) -> Report:
    seconds = min(_PATIENCE, limits.seconds or _PATIENCE)
    if way.formulas == "proof":
        return proof(job, seconds)
    results = (r for one in before if one.report is not None for r in one.report.results)
    longest = max((r.steps for r in results if r.steps is not None), default=_DEEPEST)
    return runs(job, min(longest, _DEEPEST), seconds)


def _limit(report: Report, way: Way) -> str:
    """Why a report does not say all: it was stopped, or the engine that was asked for is not there, or there
    was no time for a property of whole runs.
    """
    engine = report.statistics.engine
    if way.options.engine == DIAGRAMS:
        searches = (entry.statistics for entry in report.attempts if entry.statistics)
        if not any(one.is_by_diagrams and one.complete for one in searches):
            return report.statistics.stopped or "the diagrams proved nothing"
    elif way.options.engine != engine.name or way.options.compiler not in ("", engine.compiler):
        missing = way.options.compiler or way.options.engine
        return engine.note or report.statistics.stopped or f"{missing} did not run"
    late = [result.note for result in report.results if is_limit(result.note)]
    return report.statistics.stopped or next(iter(late), "")


def _told(watch: Watcher | None, way: Way) -> Watcher | None:
    """Who watches is told which way it is."""
    return watch and (lambda now: watch(replace(now, note=way.name)))


# ---------------------------------------------------------------- what must be the same


def differences(before: Sequence[Found], one: Found) -> tuple[str, ...]:
    """What is not the same as in the first of the ways before with which it can be compared."""
    if one.report is None:
        return ()
    properties = [
        prop.name for prop in one.report.system.properties
        if _other_verdict(before, one, prop) or _other_length(before, one, prop)
        or _overlooked(before, one, prop)
    ]  # fmt: skip
    return (*properties, *_other_counts(before, one))


def _other_verdict(before: Sequence[Found], one: Found, prop: Property) -> bool:
    mine = one.verdict(prop)
    for other in before:
        both = (mine, other.verdict(prop))
        sure = one.is_sure and other.is_sure
        if None not in both and (sure or Verdict.UNKNOWN not in both):
            return both[0] is not both[1]
    return False


def _other_length(before: Sequence[Found], one: Found, prop: Property) -> bool:
    """Runs that go round for ever are short, and not the shortest."""
    if isinstance(prop, Temporal):
        return False
    ways = (o.result(prop.name) for o in (*before, one) if o.way.is_shortest)
    lengths = [r.steps for r in ways if r is not None and r.steps is not None and r.shortest]
    mine = one.result(prop.name)
    known = one.way.is_shortest and mine is not None and mine.steps is not None and mine.shortest
    return known and lengths[0] != lengths[-1]


def _overlooked(before: Sequence[Found], one: Found, prop: Property) -> bool:
    """Is there a run that formulas should have found?"""
    mine = one.result(prop.name)
    if one.report is None or not one.way.formulas or mine is None or not is_not_found(mine):
        return False
    found = [result.steps for other in before if (result := other.result(prop.name)) is not None]
    return any(
        steps is not None and steps < one.report.statistics.complete_depth for steps in found
    )


def _other_counts(before: Sequence[Found], one: Found) -> list[str]:
    first = next((other for other in before if other.is_sure), None)
    by_diagrams = one.report is not None and one.report.statistics.is_by_diagrams
    if first is None or not (one.is_sure or by_diagrams):
        return []
    assert first.report is not None
    assert one.report is not None
    mine, theirs = one.report.statistics, first.report.statistics
    counts = ("states", "initial") if by_diagrams else COUNTS
    return [what for what in counts if getattr(mine, what) != getattr(theirs, what)]
