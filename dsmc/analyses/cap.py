"""Classifies a design by whether it stays consistent or available under a partition.

`checker/comparison/cap/` decides the class. This adds what explains it: the class for clients that
do not give up, and the guarantees that an inconsistent design keeps.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Sequence
from functools import partial
from itertools import chain

from dsmc.analyses.families import (
    Cell,
    Family,
    FamilyChecker,
    is_vacuous,
    list_families,
)
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.checker.api import Options, Report, check_with_readings, program_of
from dsmc.checker.comparison.acceptances import demand_readings
from dsmc.checker.comparison.cap.classes import Class, Classification, Row, combine_verdicts
from dsmc.checker.comparison.cap.pins import compare_class, doubt_consistency, doubt_under_faults
from dsmc.checker.comparison.cap.search import ClassSearch
from dsmc.checker.expectations import find_expected_class
from dsmc.checker.inputs.partitions import Faults, Partitions, PartitionScope
from dsmc.checker.results import Result, Surprise, Vacuous
from dsmc.checker.review.availability import find_failed_request
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED, catch_stop
from dsmc.frontend.cap_requirements import needs_coordination
from dsmc.frontend.guarantees import find_history, find_subject, state_guarantee
from dsmc.frontend.lower.analyses.topology import Topology
from dsmc.frontend.pitfalls import warn_of_guarantees
from dsmc.frontend.project import Job
from dsmc.frontend.unpartitioned import list_shared_state
from dsmc.histories.declarations import list_declarations
from dsmc.ir import stmt as s
from dsmc.ir.expr import FALSE
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import History, Promise
from dsmc.ir.protocol import NetworkKind, Proc, Program, RoleCode
from dsmc.ir.system import Kind
from dsmc.ir.traversal import rewrite_block, walk_with_calls

__all__ = ["Table", "cap"]


def cap(job: Job, options: Options, watch: Watcher | None = None) -> Table:
    """Return the table of a model. All searches share the time limit.

    Raises `Mistakes`, and `KeyboardInterrupt` if no check with a partition has begun.
    """
    search = ClassSearch(job, options, partial(check_with_readings, watch=watch))
    classification = search.classify()
    reports = tuple(search.reports.values())
    waiting = classify_waiting_clients(search, classification)

    program = program_of(job)
    remainders = []
    for row in classification.rows:
        is_strong = row.requirement.is_decisive and row.requirement.needs_coordination
        if is_strong and row.evidence is Verdict.VIOLATED:
            lost = row.requirement.promise
            assert lost is not None
            remainders.append(
                find_remainder(search, program, lost, classification.partitions, watch)
            )

    return Table(
        job,
        classification.rows,
        reports,
        classification.partitions,
        remainders=tuple(remainders),
        shared=list_shared_state(program),
        interrupted=search.is_interrupted,
        one_way=classification.one_way,
        perhaps_one_way=classification.perhaps_one_way,
        waiting=waiting,
    )


# ---------------------------------------------------------------- remainder
# Finds the weaker guarantees that a design keeps although it is not strongly consistent.

#: Without a time limit, the time for each guarantee that a design may keep. Their observers store every
#: operation, so the search need not end.
_REMAINDER_SECONDS = 10
_REGISTERS = ("register", "cas_register", "kv")


def find_remainder(
    search: ClassSearch,
    program: Program,
    lost: Promise,
    partitions: Partitions,
    watch: Watcher | None,
) -> Remainder:
    """Return the strongest guarantees that a history keeps, among the family of the one that it loses."""
    faults = Faults(partitions.others)
    if any(
        message.delay or message.network is NetworkKind.SYNCHRONOUS for message in program.messages
    ):
        faults = partitions.build_widest(heals=True)  # otherwise it is no more than a delay
    history = find_history(program, lost)
    family = _select_candidates(history, lost.guarantee)
    cells = _check_family(search, search.derive_job(faults), history, family, watch)
    holding = tuple(cell for cell in cells if cell.verdict is Verdict.HOLDS and not cell.is_vacuous)
    strongest = []
    for title in family.find_strongest(holding):
        promise = state_guarantee(program, history, title)
        strongest.append(Kept(promise, (faults,), needs_coordination(program, promise)))
    undecided = [cell for cell in cells if cell.verdict is Verdict.UNKNOWN]
    return Remainder(tuple(strongest), tuple(undecided))


def _check_family(
    search: ClassSearch, job: Job, history: History, family: Family, watch: Watcher | None
) -> tuple[Cell, ...]:
    """Check a family's guarantees. Once one reaches a limit, skip the rest, which store as much."""
    stopped = INTERRUPTED if search.is_interrupted else ""

    def check(title: str) -> Cell:
        nonlocal stopped
        if stopped:
            return Cell(title, Verdict.UNKNOWN, note=stopped)
        options = replace(search.share_time(), minimise=False)
        if options.limits.seconds is None:
            limits = replace(options.limits, seconds=_REMAINDER_SECONDS)
            options = replace(options, limits=limits)
        checker = FamilyChecker(job, options, watch)
        cell = checker.check(history, title)
        assert checker.report is not None
        search.is_interrupted = checker.report.interrupted
        if cell.vacuity_doubt:
            stopped = cell.vacuity_doubt
            return Cell(title, Verdict.UNKNOWN, note=stopped)
        stopped = checker.report.statistics.stopped if cell.verdict is Verdict.UNKNOWN else ""
        return cell

    return _decide_from_both_ends(family, check)


def _decide_from_both_ends(family: Family, check: Callable[[str], Cell]) -> tuple[Cell, ...]:
    """Return a cell for each member of a family, with few checks.

    A violation of a weak guarantee refutes the stronger ones, and a proof of a strong one proves the
    weaker ones. So we try the weakest until the design keeps one, and go on from the strongest.
    """
    implied = dict(family.members)
    weakest: dict[str, Cell] = {}
    for title, weaker in family.members:
        if weaker.isdisjoint(implied):
            cell = weakest[title] = check(title)
            if cell.verdict is Verdict.HOLDS and not cell.is_vacuous:
                break
    violated = {title for title, cell in weakest.items() if cell.verdict is Verdict.VIOLATED}

    def infer_or_check(title: str, _: int) -> Cell:
        if implied[title] & violated:
            return Cell(title, Verdict.VIOLATED)
        return weakest.get(title) or check(title)

    return family.decide(infer_or_check)


def _select_candidates(history: History, lost: str) -> Family:
    """Return the guarantees of a family that can be decided, and may hold although one is violated."""
    family = next(family for family in list_families(history) if lost in dict(family.members))
    excluded = {lost}
    if history.object not in _REGISTERS:
        declared = list_declarations(find_subject(history))
        excluded |= {guarantee.title for guarantee in declared if guarantee.is_for_registers}
    members = [
        (title, weaker)
        for title, weaker in family.members
        if title not in excluded and lost not in weaker
    ]
    return replace(family, members=tuple(members))


# ---------------------------------------------------------------- table
# The result of `cap`, and its summary.

_HOLDS = Verdict.HOLDS
_VIOLATED = Verdict.VIOLATED


class Kept(Frozen):
    """A guarantee that holds under each of the `faults`."""

    promise: Promise
    faults: tuple[Faults, ...]
    needs_coordination: bool = False


class Remainder(Frozen):
    """The strongest guarantees of a history that is not strongly consistent."""

    strongest: tuple[Kept, ...]
    undecided: tuple[Cell, ...]


class Table(Frozen):
    """The rows for one model. The last of the `reports` on them is that of a check with a partition."""

    job: Job
    rows: tuple[Row, ...]
    reports: tuple[Report, ...]
    partitions: Partitions
    remainders: tuple[Remainder, ...] = ()
    #: The components and variables through which nodes can communicate despite a partition.
    shared: tuple[str, ...] = ()
    interrupted: bool = False
    #: The broadcasts whose senders do not deliver their own messages.
    one_way: tuple[str, ...] = ()
    #: The statements that were taken as requests and as refusals.
    #: The broadcasts that may be `one_way`, so that it is unknown which rows decide the class.
    perhaps_one_way: tuple[str, ...] = ()
    #: Set if clients give up at a timeout even without a partition.
    waiting: WaitingClients | None = None

    @property
    def classification(self) -> Classification:
        """The part of the table that decides the class."""
        return Classification(self.rows, self.partitions, self.one_way, self.perhaps_one_way)

    @property
    def cap_class(self) -> Class | None:
        """The class, unless it would rest on an unknown, vacuous or missing result."""
        return self.classification.cap_class

    @property
    def surprise(self) -> Surprise | None:
        """How the class differs from the one that the model expects, or else a reading that fails it."""
        expected = find_expected_class(self.job)
        if expected is None:
            return None
        of_readings = demand_readings(self.job, self.classification.list_readings())
        return compare_class(expected, self.classification) or next(of_readings, None)

    @property
    def failed_readings(self) -> list[tuple[Result | None, Result]]:
        """Each reading that does not hold during a partition, after its result without one, if it has one."""
        without = {result.name: result for row in self.rows for result in row.baseline.readings}
        during = (further.result for further in self.classification.list_readings())
        return [(without.get(r.name), r) for r in during if r.verdict is not _HOLDS]

    @property
    def keeps(self) -> list[Kept]:
        """The strongest guarantees of a design that is not strongly consistent."""
        guarantees = [kept for remainder in self.remainders for kept in remainder.strongest]
        if self.cap_class is Class.CP:
            return guarantees
        for row in self.rows:
            if row.requirement.is_convergence and row.evidence is _HOLDS:
                assert row.requirement.promise is not None
                guarantees.append(Kept(row.requirement.promise, row.partitioned.faults))
        return guarantees

    def select_shown(self, row: Row) -> Result:
        """Return the result whose counterexample explains a row.

        A partition after a request has failed shortens the run, because fewer messages must arrive.
        It is no cause, so the run without a partition is shown instead.
        """
        trace = row.during.trace
        if not (row.availability and trace and row.without.trace):
            return row.during
        request = find_failed_request(trace, self.partitions.topology)
        later_steps = trace.steps[request.ended + 1 :]
        is_late = request.find_cut(trace) is None and any(step.cut for step in later_steps)
        return row.without if is_late else row.during

    def list_warnings(self) -> tuple[Diagnostic, ...]:
        """Return the warnings about the guarantees that hold, which the spec need not declare."""
        holding = self.classification.list_holding()
        holding += [kept.promise for kept in self.keeps]
        doubts = list(doubt_consistency(self.job, self.classification))
        for remainder in self.remainders:
            for kept in remainder.strongest:
                doubts += doubt_under_faults(self.job, kept.promise, kept.faults)
        return (*warn_of_guarantees(program_of(self.job), holding), *doubts)

    @property
    def verdict(self) -> str:
        """What a partition costs the spec's own guarantees, as a fixed string for programs to compare."""
        rows = _select_own(self.rows)
        if names := [row.name for row in rows if row.without.verdict is _VIOLATED]:
            return f"{', '.join(names)}: broken without a partition already"
        consistent = combine_verdicts(row.kept for row in rows if not row.availability)
        available = combine_verdicts(row.kept for row in rows if row.availability)
        return _OUTCOMES.get((consistent, available), _OPEN).verdict

    @property
    def summary(self) -> str:
        """The outcome as a sentence."""
        decisive = [row for row in self.rows if row.requirement.is_decisive]
        match self.cap_class:
            case None:
                return _explain_missing_class(decisive, self.partitions.scope)
            case Class.AP:
                text = _summarise_ap(decisive)
            case Class.CP:
                text = _OUTCOMES[_HOLDS, _VIOLATED].summary
                if any(row.availability and _needs_no_partition(row) for row in decisive):
                    text += ", and even without one"
            case Class.NEITHER:
                text = _OUTCOMES[_VIOLATED, _VIOLATED].summary
            case Class.BOTH:
                text = _OUTCOMES[_HOLDS, _HOLDS].summary
        names = ", ".join(kept.promise.property for kept in self.keeps)
        if names:
            text += f"; it keeps {names}"
        if self.waiting and self.waiting.cap_class is self.cap_class:
            text += "; clients give up at a timeout, but waiting would not change the class"
        elif self.waiting and self.waiting.cap_class:
            other_class = self.waiting.cap_class.value
            text += f"; clients give up at a timeout, and if they wait, the class is {other_class}"
        return text


def _needs_no_partition(row: Row) -> bool:
    return row.without.verdict is _VIOLATED and row.alone is None


def _select_own(rows: Sequence[Row]) -> list[Row]:
    """Return the rows of the spec's guarantees, and the decisive ones of a kind of which it has none."""
    own = [row for row in rows if row.requirement.promise and row.requirement.is_declared]
    covered = {(row.history, row.availability) for row in own}
    for row in rows:
        if row.requirement.is_decisive and (row.history, row.availability) not in covered:
            own.append(row)
    return own


# ---------------------------------------------------------------- wording


class _Outcome(Frozen):
    summary: str
    #: The value in `dsmc-cap-1`, which must not change.
    verdict: str


#: By the verdicts on consistency and on availability.
_OUTCOMES: dict[tuple[Verdict | None, Verdict | None], _Outcome] = {
    (_HOLDS, _HOLDS): _Outcome(
        "consistency and availability both hold under a partition",
        "a partition takes nothing from it",
    ),
    (_HOLDS, _VIOLATED): _Outcome(
        "CP: availability is lost under a partition",
        "CP: availability gives way to a partition",
    ),
    (_VIOLATED, _HOLDS): _Outcome(
        "AP: consistency is lost under a partition",
        "AP: consistency gives way to a partition",
    ),
    (_VIOLATED, _VIOLATED): _Outcome(
        "neither consistent nor available under a partition",
        "neither is kept under a partition",
    ),
    (_HOLDS, None): _Outcome(
        "consistency holds under a partition; availability was not checked",
        "consistency is kept under a partition; nothing was asked of availability",
    ),
    (_VIOLATED, None): _Outcome(
        "consistency is lost under a partition; availability was not checked",
        "consistency gives way to a partition; nothing was asked of availability",
    ),
    (None, _HOLDS): _Outcome(
        "availability holds under a partition; consistency was not checked",
        "availability is kept under a partition; nothing was asked of consistency",
    ),
    (None, _VIOLATED): _Outcome(
        "availability is lost under a partition; consistency was not checked",
        "availability gives way to a partition; nothing was asked of consistency",
    ),
}
_OPEN = _Outcome("the effect of a partition is unknown", "which of the two gives way is not known")


def _summarise_ap(rows: Sequence[Row]) -> str:
    lost = [row for row in rows if row.evidence is _VIOLATED]
    if not lost:
        return "AP: available under a partition, and the replicas converge after it heals"
    if names := [row.name for row in lost if _needs_no_partition(row)]:
        return f"AP: available under a partition, but violates {', '.join(names)} even without one"
    return _OUTCOMES[_VIOLATED, _HOLDS].summary


def _explain_missing_class(rows: Sequence[Row], scope: PartitionScope) -> str:
    if names := [row.name for row in rows if is_vacuous(row.during)]:
        return f"no class: the result of {' and '.join(names)} is vacuous"
    if names := [row.name for row in rows if row.during.vacuous is Vacuous.UNKNOWN]:
        return f"no class: it is unknown whether the result of {' and '.join(names)} is vacuous"
    if scope is PartitionScope.NONE:
        return "no class: there are no nodes that a partition could separate"
    consistent = combine_verdicts(row.evidence for row in rows if not row.availability)
    available = combine_verdicts(row.evidence for row in rows if row.availability)
    if consistent is not None and available is not None:
        return _OPEN.summary
    return _OUTCOMES.get((consistent, available), _OPEN).summary


# ---------------------------------------------------------------- waiting
# Finds the timeouts at which clients give up, and classifies the design without them.
#
# A message may take any time, so a timeout can fire while the response is on its way. A client that then
# gives up violates availability even without a partition, whatever the servers do. The CAP theorem assumes
# clients that wait.
#
# Other timeouts, such as those that resend a request, must stay. So we disable only the last timeout of the
# request that fails in a counterexample, and check again. The timeouts count as the reason only once
# availability holds without them.


class WaitingClients(Frozen):
    """The timeouts at which clients give up, and the class of the design without them."""

    timeouts: tuple[Timeout, ...]
    cap_class: Class | None
    #: What stopped a check, if that leaves the class unknown.
    doubt: str = ""


def classify_waiting_clients(
    search: ClassSearch, classification: Classification
) -> WaitingClients | None:
    """Classify the design with patient clients, if their timeouts may explain a loss of availability."""
    timeouts: list[Timeout] = []
    waiting = search
    for row in classification.rows:
        decides_availability = row.availability and row.requirement.is_decisive
        if not decides_availability or row.without.verdict is not Verdict.VIOLATED:
            continue

        result = waiting.check_without_faults(row.requirement).result
        while result.verdict is Verdict.VIOLATED and not waiting.is_interrupted:
            timeout = _find_last_timeout(result, classification.partitions.topology)
            if timeout is None or timeout in timeouts:
                return None  # a client that waits gets no response either
            timeouts.append(timeout)
            waiting = search.derive_search(partial(disable_timeouts, tuple(timeouts)))
            result = waiting.check_without_faults(row.requirement).result

        search.is_interrupted = waiting.is_interrupted
        if result.vacuous is Vacuous.YES:
            return None  # the timeout also made the requests
        if timeouts and result.verdict is not Verdict.HOLDS:
            return WaitingClients(tuple(timeouts), None, result.note or INTERRUPTED)
    if not timeouts:
        return None

    with catch_stop() as caught:
        classified = waiting.classify()
    search.is_interrupted = waiting.is_interrupted or caught.is_interrupt
    if caught.reason:
        return WaitingClients(tuple(timeouts), None, caught.reason)
    doubts = [] if classified.cap_class else classified.list_doubts()
    return WaitingClients(tuple(timeouts), classified.cap_class, "; ".join(doubts))


def _find_last_timeout(violation: Result, topology: Topology) -> Timeout | None:
    """Return the last timeout of a client before its request fails."""
    trace = violation.trace
    if trace is None or trace.execution is None:
        return None

    request = find_failed_request(trace, topology)
    for step in reversed(trace.steps[request.begun + 1 : request.ended + 1]):
        origin = trace.execution.steps[step.number - 1].action.origin
        if origin.kind is Kind.TIMEOUT and step.lane in request.clients:
            return Timeout(origin.role, origin.text, origin.span)
    return None


# ---------------------------------------------------------------- timeouts
# Disables chosen timeouts in a typed program.


class Timeout(Frozen):
    """A timeout of a role, or of one of its `receive` statements, as a step of a trace names it."""

    role: str
    title: str
    #: If a component hides its code, as a remote call does, this is the place of the call.
    place: Span


def disable_timeouts(timeouts: Iterable[Timeout], program: Program) -> Program:
    """Return the program in which some timeouts never fire."""
    codes = {code.role.name: code for code in program.codes}
    procs = {proc.name: proc for proc in program.procs}
    for timeout in timeouts:
        code = codes[timeout.role]
        statements = walk_with_calls(tuple(chain.from_iterable(list_blocks(code))), procs)
        calls = [statement for statement in statements if isinstance(statement, s.CallProc)]
        places = {timeout.place}
        for call in calls:
            if call.span == timeout.place:
                places.update(_list_exits_by_timeout(call, procs))

        codes[timeout.role] = _disable_in_role(places, code)
        for name in {call.procedure for call in calls}:
            procs[name] = replace(procs[name], body=_disable_in_block(places, procs[name].body))
    return replace(program, codes=tuple(codes.values()), procs=tuple(procs.values()))


def _list_exits_by_timeout(call: s.CallProc, procs: dict[str, Proc]) -> list[Span]:
    """Return the timeouts at which a call returns or throws. Its other timeouts retry."""
    places = []
    for statement in walk_with_calls((call,), procs):
        if isinstance(statement, s.Receive):
            for arm in statement.arms:
                exits = any(isinstance(inner, s.Return | s.Throw) for inner in s.walk(arm.body))
                if arm.pattern is None and exits:
                    places.append(arm.span)
    return places


def _disable_in_role(places: Container[Span], code: RoleCode) -> RoleCode:
    actions = [
        replace(action, when=FALSE) if action.timeout and action.span in places else action
        for action in code.actions
    ]
    # Only a thread can wait in a `receive`, and every thread is a process by now.
    processes = [
        replace(process, body=_disable_in_block(places, process.body)) for process in code.processes
    ]
    return replace(code, actions=tuple(actions), processes=tuple(processes))


def _disable_in_block(places: Container[Span], block: s.Block) -> s.Block:
    def disable(statement: s.Statement) -> s.Block:
        if not isinstance(statement, s.Receive):
            return (statement,)
        arms = [
            replace(arm, when=FALSE) if arm.pattern is None and arm.span in places else arm
            for arm in statement.arms
        ]
        return (replace(statement, arms=tuple(arms)),)

    return rewrite_block(block, disable)
