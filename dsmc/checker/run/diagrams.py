"""Proves the safety properties of a query by decision diagrams, a turn at a time.

A property that some state or step violates or satisfies is *hit*. The diagrams give a run into such a
state, and leave such a step to the explicit search. If the run to the alarm of a monitor violates nothing,
they start again with a finer monitor.

An observer can have so many states that it keeps all other properties from a proof. It is then *postponed*:
the others are decided without it, and afterwards it gets a search of its own. No step reads an observer, so
the system without it has every run, and every state at rest. Only its range errors are missing.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection

from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.base.work import measure_work
from dsmc.checker.audit.diagrams import DiagramAudit
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.ledger import Ledger, RunFound, record_diagram_proofs
from dsmc.checker.plan.requests import AuditRequest, DiagramTurn, Reason, TurnResult
from dsmc.checker.plan.schedule import TIME_SHARE
from dsmc.checker.run.audits import run_audit
from dsmc.checker.run.context import QueryContext, measure_cost
from dsmc.checker.run.incidents import report_failed_proof
from dsmc.checker.run.monitored_diagrams import MonitoredExploration
from dsmc.checker.run.proved import PendingClaims
from dsmc.engine.doubts import Doubt, DoubtKind, ReductionError, blame
from dsmc.engine.stop import catch_stop
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, of_property, variables_in
from dsmc.ir.traversal import remove_assignments
from dsmc.reduce.interface import UseFinerMonitor, list_switches
from dsmc.search.diagrams.exploration import GrowthError, HopelessError
from dsmc.search.diagrams.support import can_decide, find_obstacle
from dsmc.search.native.binding.diagrams import OutOfWorkError

#: After this much work, an observer with more than this many states is postponed.
PATIENCE = 12.0
COSTLY_STATES = 5_000
#: The least work for evaluating the properties, which a turn may take beyond its own.
_LEAST_JUDGING_WORK = 1.0


class DiagramProver:
    """The diagrams of one query, which keep their states between turns. `announce` gets each new run."""

    def __init__(self, context: QueryContext, announce: Callable[[Ledger], None]) -> None:
        self._announce = announce
        self._context = context
        self._query = context.query
        self._system = context.machine.system
        self._numbers = {prop.name: n for n, prop in enumerate(self._system.properties)}
        self._search: MonitoredExploration | None = None
        #: Why no further turn can prove anything, once that is so.
        self._end = find_obstacle(self._system)
        self._found = skip_search()

        #: The properties that the latest turn has asked for.
        self._wanted = frozenset[int]()
        self._hit: set[str] = set()
        self._false_alarms = list(self._query.false_alarms)
        #: The variables of the observers that wait for a search of their own, and of those that have had it.
        self._postponed: list[str] = []
        self._finished: list[str] = []

    @property
    def ledger(self) -> Ledger:
        """All its proofs and runs so far."""
        return self._found.ledger

    def close(self) -> None:
        """Free the states of an unfinished search."""
        if self._search:
            self._search.close()
        self._search = None

    def take_turn(self, request: DiagramTurn) -> TurnResult:
        """Go on for the requested work, and log that. The outcome has all proofs so far, which are audited.

        A limit or a defect raises nothing, and ends the search for good.
        """
        began = measure_cost()
        earlier = self.ledger.decided
        runner = self._context.runner
        try:
            with catch_stop(runner.notice) as caught, blame():
                self._proceed(request)
            self._end = caught.reason or self._end
        except ReductionError as error:
            self._end = f"failed: {error.doubt.detail}"
            runner.add_warning(report_failed_proof(error))

        new = self.ledger.select(self.ledger.decided - earlier)
        statistics = self._found.statistics if new.proved else None
        if self._search and not self._end:
            statistics = self._search.measure()
        summary = "" if statistics else self._end or "starts again"
        self._context.log(
            Reason.DIAGRAMS, measure_cost(began), new, statistics=statistics, prepared=summary
        )
        if self._end:
            self.close()
        return TurnResult(replace(self._found, notes=self._explain(request)), bool(self._end))

    def _explain(self, request: DiagramTurn) -> tuple[str, ...]:
        """Tell a user who has asked for the diagrams why they decline the spec, or some of its properties."""
        if request.work < math.inf:
            return ()
        if obstacle := find_obstacle(self._system):
            return (f"decision diagrams were not used: {obstacle}",)
        asked = sorted(self._query.question.required)
        declined = [
            p.name for p in map(self._system.properties.__getitem__, asked) if not can_decide(p)
        ]
        return (f"decision diagrams cannot decide {', '.join(declined)}",) if declined else ()

    def _proceed(self, request: DiagramTurn) -> None:
        """Search until the work is used up, or until the other engines should look for a run."""
        self._wanted = request.properties
        work = request.work
        is_forced = work == math.inf
        seconds = self._context.runner.seconds_left()
        if seconds is not None and not is_forced:
            work = min(work, TIME_SHARE * seconds)
        end = measure_work() + work
        unexplained = self._list_unexplained()
        try:
            while not self._end and measure_work() < end:
                self._advance(self._list_open(), end - measure_work())
                needs_search = self._list_unexplained() > unexplained and not is_forced
                if needs_search or self._query.question.is_ended_by(self.ledger.runs):
                    break
        except HopelessError as error:
            self._end = str(error)
            if isinstance(error, GrowthError):
                self._found = replace(self._found, growing=error.kinds)

    def _list_unexplained(self) -> set[int]:
        """Return the properties that seem to be violated, but have no run."""
        hit = {self._numbers[name] for name in self._hit}
        return hit - self._query.facts.witnesses - self.ledger.decided

    def _list_open(self) -> set[str]:
        properties = (self._system.properties[n] for n in self._wanted - self.ledger.proved)
        return {prop.name for prop in properties if can_decide(prop)} - self._hit

    # ------------------------------------------------------------ one attempt

    def _advance(self, open_names: set[str], work: float) -> None:
        probes = {self._query.facts.names[number] for number in self._query.question.probes}
        if open_names <= probes:
            self._end = "nothing is left that it can prove"
            return
        search = self._search or self._begin(open_names)
        exploration = search.exploration
        if not exploration.is_complete:
            search.advance(work)
        if search.exploration is not exploration:
            return  # it has started again with fewer monitors

        # The probes end no search, so they wait for the whole set.
        asked = open_names & search.part.proves
        judged = asked if exploration.is_complete else asked - probes
        try:
            with search.spend(max(work, _LEAST_JUDGING_WORK)):
                hits = search.questions.list_hits(judged | search.part.stop_at)
        except OutOfWorkError:
            return

        alarms = self._record_runs(search, hits & open_names) & self._list_monitored(search)
        self._false_alarms += sorted(alarms)
        self._hit |= hits - alarms
        if hits & search.part.stop_at:
            self.close()  # a monitor no longer follows its history, or an observer has become needless
        elif exploration.is_complete:
            self._record_proofs(search, asked - hits)
        else:
            self._postpone_costly_observer(search, asked - probes)

    def _begin(self, open_names: set[str]) -> MonitoredExploration:
        """Start a search for the open properties that need no postponed observer."""
        system = _remove_observers(self._system, {*self._postponed, *self._finished})
        names = open_names.intersection(prop.name for prop in system.properties)
        query = self._query
        self._search = MonitoredExploration(
            self._context.runner,
            system,
            names,
            query.reductions,
            query.config.compiler,
            self._false_alarms,
        )
        return self._search

    def _list_monitored(self, search: MonitoredExploration) -> set[str]:
        changes = (
            fallback.change for record in search.part.applied for fallback in record.fallbacks
        )
        return {name for one in changes if isinstance(one, UseFinerMonitor) for name in one.alarms}

    def _postpone_costly_observer(self, search: MonitoredExploration, asked: set[str]) -> None:
        exploration = search.exploration
        if exploration.diagrams.work < PATIENCE or self._finished:
            return
        error = self._query.facts.names[self._query.question.error]
        # A monitor that runs in Python is an observer too, with the same properties but another variable.
        original_variables = {one.properties: one.variable for one in self._system.observers}
        for observer in exploration.system.observers:
            variable = original_variables[observer.properties]
            holds_up_others = bool(asked - {*observer.properties, error})
            is_costly = exploration.levels.count_values((observer.variable,)) > COSTLY_STATES
            if holds_up_others and is_costly and not _is_read(self._system, variable):
                self._postponed.append(variable)
                self.close()
                return

    # ------------------------------------------------------------ results

    def _record_runs(self, search: MonitoredExploration, hits: set[str]) -> set[str]:
        """Record and announce a run for each of some properties, if one is found. Return the others."""
        if self._postponed or self._finished:
            return hits  # the run would lack the states of an observer
        question = self._query.question
        for name in sorted(hits, key=self._numbers.__getitem__):
            number = self._numbers[name]
            if number in question.probes | question.shortest or question.is_ended_by(
                self.ledger.runs
            ):
                continue
            if run := search.find_run(self._context.machine, name):
                self._found = self._found.add(Ledger({number: RunFound(run, shortest=False)}))
                self._announce(self.ledger)
        return {name for name in hits if self._numbers[name] not in self.ledger.runs}

    def _record_proofs(self, search: MonitoredExploration, names: set[str]) -> None:
        """Audit and record what a complete search has proved, and move on to the next postponed observer."""
        question = self._query.question
        numbers = {self._numbers[name] for name in names} - {question.error}
        # If an observer may give up on some history, that its guarantee was never violated proves nothing.
        known = numbers | self.ledger.proved
        numbers -= {number for number, gives_up in question.inconclusive if gives_up not in known}
        # An unproved guarantee may have lacked its observer here, which then had no chance to give up.
        numbers -= {gives_up for number, gives_up in question.inconclusive if number not in known}
        self._hit |= {
            name for name in names if self._numbers[name] not in {*numbers, question.error}
        }
        if not self._postponed:  # each observer has now been in a search without a range error
            numbers.add(question.error)

        self._audit(search, frozenset(numbers))
        statistics = search.measure()
        proofs = record_diagram_proofs(numbers, statistics.applied)
        self._found = SearchOutcome(self.ledger + proofs, statistics)
        self.close()

        if not self._postponed:
            self._end = "complete"
            return
        present = {observer.variable for observer in self._system.observers}
        done = present.difference(self._postponed)
        self._finished = sorted(name for name in done if not _is_read(self._system, name))
        self._postponed.pop(0)

    @overtime()  # the proofs would be lost without it
    def _audit(self, search: MonitoredExploration, numbers: frozenset[int]) -> None:
        """Test the diagrams, and the monitors if there are any. Raises `ReductionError`."""
        length = self._query.audit_length
        if not length:
            return
        names = [self._query.facts.names[number] for number in numbers]
        with search.spend(math.inf):
            failure = DiagramAudit(search.exploration, search.questions, length).audit_states(names)

        switches = list_switches(search.part.applied)
        is_another_system = switches or self._postponed or self._finished
        if is_another_system and not failure:
            request = AuditRequest(numbers, switches, 0, (search.part,), length)
            found, _ = run_audit(self._context.machine, request, PendingClaims(), seed=0)
            if found.doubts:
                raise ReductionError(found.doubts[0])
        if failure:
            raise ReductionError(Doubt(DoubtKind.FAILED_AUDIT, detail=failure))


def _remove_observers(system: y.System, variables: Collection[str]) -> y.System:
    """Return a system without some observers that no step reads, and without the properties that do."""
    if not variables:
        return system
    actions = (replace(one, body=remove_assignments(one.body, variables)) for one in system.actions)
    properties = (
        p for p in system.properties if variables_in(of_property(p)).isdisjoint(variables)
    )
    return replace(
        system,
        variables=tuple(
            variable for variable in system.variables if variable.name not in variables
        ),
        init=remove_assignments(system.init, variables),
        actions=tuple(actions),
        properties=tuple(properties),
        observers=tuple(one for one in system.observers if one.variable not in variables),
    )


def _is_read(system: y.System, variable: str) -> bool:
    """Return whether any code reads the variable of an observer, other than to advance it."""
    rest = _remove_observers(system, {variable})
    expressions = [*s.all_exprs(rest.init)]
    for action in rest.actions:
        expressions += (*head_of(action), *s.all_exprs(action.body))
    return variable in variables_in(expressions)
