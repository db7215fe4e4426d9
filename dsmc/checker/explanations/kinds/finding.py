"""Finds a run for each kind of violation of one property."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.base.limits import poll
from dsmc.checker.cache.last import follow_to_end, retrace
from dsmc.checker.details import Code, Kind, name_handler
from dsmc.checker.explanations.kinds.blame import (
    BLAMED,
    Conditional,
    Split,
    split_assertion,
    split_condition,
)
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import match_properties
from dsmc.checker.nested import CheckContext, CheckPurpose, run_nested
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.strategies.instrumented import Instrumentation
from dsmc.checker.strategies.probes import Probes
from dsmc.checker.tracing.trace_building import record_run
from dsmc.engine.judge import Expansion, expand, is_within, judge_states
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.engine.stop import CUT_OFF, Cause, Stop, cause_of
from dsmc.frontend.lower import lower
from dsmc.frontend.variants import JobVariant
from dsmc.ir import system as y
from dsmc.ir.access import variables_in
from dsmc.ir.protocol import Program
from dsmc.ir.system import System
from dsmc.ir.total import total
from dsmc.ir.types import Value
from dsmc.traces.explanation.waits import list_waits
from dsmc.traces.minimal import minimise_in_time
from dsmc.traces.model import Trace
from dsmc.traces.runs.steps import prefer_steps, steps_of

#: The most violating runs whose anomaly is diagnosed.
_DIAGNOSES = 100
_NO_BUDGET = "the search used up its budget, which --max-time replaces"
_UNDEFINED = "the property may be undefined within a step, so its last assignment was blamed"
_SAMPLED = "anomalies are diagnosed only in a sample of the runs"
_NOT_FOLLOWED = "the first run could not be attributed to a statement"
_NOT_REPLAYED = "a run that was found with identical messages merged could not be replayed"


class Candidate(NamedTuple):
    """A run of the spec's own system. Where several `steps` join two of its states, it takes these."""

    kind: Kind
    run: Run
    steps: dict[State, TracedStep]


class _Search(NamedTuple):
    """A split property, the machine of its system, and what the search of that has found."""

    machine: PythonMachine
    split: Split
    found: SearchOutcome


def classify_trace(prop: y.Property, trace: Trace) -> Kind:
    """Return the kind of a counterexample, as far as its trace shows it: the last handler, and any anomaly.

    The statement to blame is not known yet, because that takes the split property of `blame`.
    """
    assert trace.execution is not None
    system = trace.execution.system
    steps = trace.execution.steps
    if isinstance(prop, y.NoDeadlock):
        return classify_deadlock(system, trace.states[-1])
    if isinstance(prop, y.NoError):
        return classify_error(steps[-1])

    is_guarantee = any(trace.name in observer.properties for observer in system.observers)
    anomaly = trace.diagnosis.name if trace.diagnosis and is_guarantee else ""
    if not steps or isinstance(prop, y.Quiescent):
        return Kind(anomaly=anomaly)
    return Kind(name_handler(steps[-1].action.origin), anomaly=anomaly)


class Finder:
    """The search for the kinds of one property. It also classifies the `first` counterexample, if given."""

    def __init__(
        self,
        check: CheckContext,
        variant: JobVariant,
        number: int,
        *,
        work: float,
        first: Trace | None = None,
    ) -> None:
        self._work = work
        self._check = check
        self._program = variant.program
        self._machine = build_machine(variant.system)
        self._number = number
        self.prop = variant.system.properties[number]
        self._first = first
        self.first_kind = classify_trace(self.prop, first) if first else Kind()
        #: Whether the statement of the first run is unknown.
        self._lacks_first_statement = False
        #: Why kinds may be missing even after the last candidate.
        self.gap = ""
        #: The kinds that were found, without their anomalies.
        self.culprits: set[Kind] = set()
        self._has_all_culprits = False

    def list_candidates(self) -> Iterator[Candidate]:
        """Yield runs that violate the property. A kind may repeat, and may be that of the first run."""
        prop = self.prop
        if isinstance(prop, y.NoDeadlock | y.NoError):
            return self._survey_ends()
        if isinstance(prop, y.Assertion):
            return self._search_assertion()
        assert isinstance(prop, Conditional)
        return self._search_condition(prop)

    def may_be_first(self, kind: Kind) -> bool:
        """Return whether the reported counterexample may have this kind, so that another run would repeat it.

        If its statement is unknown, only the handler and the anomaly are compared.
        """
        first = self.first_kind
        if self._lacks_first_statement:
            return kind.anomaly == first.anomaly and first.handler in (None, kind.handler)
        return kind == first

    def rules_out(self, culprit: Kind) -> bool:
        """Return whether the search has shown that some code never breaks the property."""
        return self._has_all_culprits and culprit not in self.culprits

    def prepare_replay(self, candidate: Candidate) -> PythonMachine:
        """Return a machine that replays a candidate. Two kinds may pass through the very same states."""
        machine = self._machine.for_system(self._machine.system)
        machine.admit(candidate.run.path)
        prefer_steps(machine, candidate.steps)
        return machine

    # ------------------------------------------------------------ searches of a split property

    def _search_assertion(self) -> Iterator[Candidate]:
        """Yield a violating run for each handler in which the assertion can fail."""
        yield from self._list_found_runs(*self._search_split(is_exact=True))

    def _search_condition(self, prop: Conditional) -> Iterator[Candidate]:
        """Yield a violating run for each assignment that can make a property's condition false.

        Blaming exactly evaluates the condition within steps. If that causes a range error, the search is
        repeated with a rougher blame. For a guarantee, the runs are also told apart by their anomalies.
        """
        system = self._machine.system
        machine, split, found = self._search_split(is_exact=True)
        has_range_error = machine.error in found.ledger.with_run
        if has_range_error and not total(prop.expr, system.functions_by_name):
            machine, split, found = self._search_split(is_exact=False)
            self.gap = _UNDEFINED
            self.culprits.clear()  # this blame is not comparable with that of another search
            self._has_all_culprits = False
        if self._first:
            self._blame_first(machine, split, self._first)

        observers = variables_in([prop.expr]) & {observer.variable for observer in system.observers}
        is_never_violated = self._has_all_culprits and not self.culprits
        if is_never_violated or not observers:
            yield from self._list_found_runs(machine, split, found)
            return
        # An observer merges histories, so even a complete search may not have seen each anomaly.
        self.gap = _SAMPLED
        yield from map(self._diagnose, self._list_found_runs(machine, split, found))
        yield from self._survey_anomalies(machine, split, observers.pop())

    def _blame_first(self, machine: PythonMachine, split: Split, first: Trace) -> None:
        """Find the statement to blame in the reported counterexample, by replaying it in the split system."""
        last = follow_to_end(machine, first)
        if last is None:
            self._lacks_first_statement = True
            self.gap = self.gap or _NOT_FOLLOWED
        else:
            blamed = _read_blame(machine, split, last)
            self.first_kind = blamed._replace(anomaly=self.first_kind.anomaly)

    def _split(self, system: y.System, *, is_exact: bool) -> Split:
        """Split the property in the spec's own system, or in a variant of it."""
        for number in match_properties([self.prop], system.properties).values():
            prop = system.properties[number]
            if isinstance(prop, y.Assertion):
                return split_assertion(system, prop)
            assert isinstance(prop, Conditional)
            return split_condition(system, prop, is_exact=is_exact)
        return Split(system, {})  # an assertion in code that the variant lacks

    def _search_split(self, *, is_exact: bool) -> _Search:
        """Split the property into one for each statement that may break it, and search for them all at once.

        Unless the split `is_exact`, it blames the last assignment to a variable that the property reads.
        """

        def split_variant(program: Program) -> Instrumentation:
            """If messages pile up, the search goes on in an approximation, which needs its own split."""
            return _list_probes(self._split(lower(program), is_exact=is_exact))

        split = self._split(self._machine.system, is_exact=is_exact)
        machine = self._machine.for_system(split.system)
        numbers = _list_probes(split).probes

        limits = self._check.options.limits
        has_user_limit = limits.states or limits.seconds is not None
        has_budget = not (has_user_limit or self._check.options.explain_fully)
        deadline = Deadline(self._work) if has_budget else None
        probes = Probes(
            machine, numbers, self._program, split_variant, lifts_runs=True, deadline=deadline
        )
        found = run_nested(self._check, probes, CheckPurpose.KINDS)
        self._check.runner.raise_if_stopped()

        search = _Search(machine, split, found)
        self._record_culprits(search, numbers.values())
        return search

    def _record_culprits(self, search: _Search, sought: Iterable[int]) -> None:
        """Record which kinds of violation a search has found, and either that these are all, or why not.

        `sought` are the numbers of the properties that it had to decide.
        """
        machine, split, found = search
        violated = found.ledger.with_run
        self.culprits = {kind for kind, number in split.kinds.items() if number in violated}
        if machine.error in violated:
            self.gap = CUT_OFF  # a range error ends a run, which may hide further kinds
        elif not found.ledger.decided.issuperset(sought):
            stop = next(filter(None, found.list_stops()), "the search was incomplete")
            self.gap = _NO_BUDGET if cause_of(stop) is Cause.ABANDONED else stop
        else:
            self._has_all_culprits = True

    def _list_found_runs(
        self, machine: PythonMachine, split: Split, found: SearchOutcome
    ) -> Iterator[Candidate]:
        """Yield a minimised run of the spec for each kind that a search has hit, the shortest first.

        A run that was found in an approximation must first be repeated in this system.
        """
        runs = {}
        for kind, number in split.kinds.items():
            run = found.ledger.runs.get(number)
            if trace := found.ledger.find_transferred_trace(number):
                run = retrace(machine, number, trace)
                if run is None:
                    self.gap = _NOT_REPLAYED
            if run is not None:
                runs[kind] = run

        for kind in sorted(runs, key=lambda kind: runs[kind].length):
            run = self._minimise(machine, split.kinds[kind], runs[kind])
            yield self._remove_blame(machine, split, kind, run)

    def _minimise(self, machine: PythonMachine, number: int, run: Run) -> Run:
        return minimise_in_time(machine, number, run)[0] if self._check.options.minimise else run

    def _remove_blame(
        self, machine: PythonMachine, split: Split, kind: Kind, run: Run
    ) -> Candidate:
        """Turn a run of a split system into one of the spec's own, whose states lack the blame variable."""
        machine.admit(run.path)
        steps = steps_of(machine, split.system.properties[split.kinds[kind]], run)
        path = [self._machine.encode(machine.decode(state)) for state in run.path]
        return Candidate(kind, run.with_path(path), dict(zip(path, steps, strict=False)))

    # ------------------------------------------------------------ surveys

    def _diagnose(self, candidate: Candidate) -> Candidate:
        """Add to a candidate's kind the anomaly that its history shows, such as a lost update."""
        self._machine.admit(candidate.run.path)
        trace = record_run(self._check.job, self._machine, self._number, candidate.run)
        anomaly = trace.diagnosis.name if trace and trace.diagnosis else ""
        return candidate._replace(kind=candidate.kind._replace(anomaly=anomaly))

    def _survey_anomalies(
        self, machine: PythonMachine, split: Split, observer: str
    ) -> Iterator[Candidate]:
        """Yield runs that violate a guarantee with different anomalies, which no property can tell apart.

        A breadth-first search collects one violating run for each statement and state of the observer.
        Diagnosing is slow, so only an even sample of these is examined.
        """
        survey = Survey(machine, self._check.options.limits.states)
        is_wanted = self._number.__eq__
        runs: dict[tuple[Kind, int], Run] = {}
        for expansion in survey.expand_all():
            violating = dict(judge_states(machine, expansion.successors, is_wanted))
            if violating:
                path = (*survey.find_path(expansion.state), violating[self._number])
            elif self._number in expansion.judge_end(is_wanted):
                path = survey.find_path(expansion.state)
            else:
                continue
            kind = _read_blame(machine, split, path[-1])
            history = machine.decode(expansion.state)[observer]
            runs.setdefault((kind, history), Run(path))

        seen = set()
        stride = max(1, math.ceil(len(runs) / _DIAGNOSES))
        for (kind, _), run in list(runs.items())[::stride]:
            candidate = self._diagnose(self._remove_blame(machine, split, kind, run))
            if candidate.kind not in seen:
                seen.add(candidate.kind)
                minimised = self._minimise(machine, split.kinds[kind], run)
                smaller = self._diagnose(self._remove_blame(machine, split, kind, minimised))
                # Minimising may have changed the anomaly.
                yield smaller if smaller.kind == candidate.kind else candidate

    def _survey_ends(self) -> Iterator[Candidate]:
        """Yield a run for each kind of deadlock or range error."""
        survey = Survey(self._machine, self._check.options.limits.states)
        for expansion in survey.expand_all():
            violated = (*expansion.violated, *expansion.judge_end(self._number.__eq__))
            if self._number not in violated:
                continue
            run = Run(survey.find_path(expansion.state), in_step=isinstance(self.prop, y.NoError))
            for kind, candidate in self._classify_end(run).items():
                if kind not in self.culprits:
                    self.culprits.add(kind)
                    smaller = self._minimise(self._machine, self._number, run)
                    yield self._classify_end(smaller).get(kind, candidate)
        self.gap = survey.gap
        self._has_all_culprits = not survey.gap

    def _classify_end(self, run: Run) -> dict[Kind, Candidate]:
        """Return a candidate for the deadlock in a run's last state, or for each range error from there."""
        machine = self._machine
        last = run.states[-1]
        if isinstance(self.prop, y.NoDeadlock):
            kind = classify_deadlock(machine.system, machine.decode(last))
            return {kind: Candidate(kind, run, {})}

        candidates: dict[Kind, Candidate] = {}
        for step in machine.steps_from(last):
            if step.target is None:
                kind = classify_error(step)
                candidates.setdefault(kind, Candidate(kind, run, {last: step}))
        return candidates


def _list_probes(split: Split) -> Instrumentation:
    """Return the properties to search for: each kind, and range errors, which may hide some."""
    numbered = enumerate(split.system.properties)
    error = next(number for number, prop in numbered if isinstance(prop, y.NoError))
    return Instrumentation(split.system, {**split.kinds, y.NoError: error})


def _read_blame(machine: PythonMachine, split: Split, state: State) -> Kind:
    """Return the kind that the blame variable names in a state of a split system."""
    position: int = machine.decode(state)[BLAMED]
    return list(split.kinds)[position]


# ---------------------------------------------------------------- survey
# Visits the nearest states in Python, for the kinds that no property can express.
#
# Those are the statements at which a deadlock leaves its threads, the code that has a range error, and the
# anomaly of a history.

#: The state limit, unless the user gives one.
_STATES = 50_000


class Survey:
    """The states of a breadth-first search, with a shortest path to each."""

    def __init__(self, machine: PythonMachine, most_states: int | None) -> None:
        self._machine = machine
        self._most_states = most_states or _STATES
        self._parents: dict[State, State | None] = dict.fromkeys(machine.initial()[0])
        #: Why some reachable states may be missing.
        self.gap = "wide values were only sampled" if machine.is_sampled else ""

    def expand_all(self) -> Iterator[Expansion]:
        """Yield the steps from each state."""
        waiting = deque(self._parents)
        while waiting:
            poll()
            if len(self._parents) > self._most_states:
                self.gap = Stop(Cause.STATE_LIMIT, self._most_states)
                return
            state = waiting.popleft()
            if not is_within(self._machine, state):
                continue

            expansion = expand(self._machine, state)
            if self._machine.error in expansion.violated:
                self.gap = CUT_OFF
            for successor in expansion.successors:
                if successor not in self._parents:
                    self._parents[successor] = state
                    waiting.append(successor)
            yield expansion

    def find_path(self, state: State) -> tuple[State, ...]:
        """Return the states from an initial one to a visited one."""
        path = [state]
        while (parent := self._parents[path[-1]]) is not None:
            path.append(parent)
        return tuple(reversed(path))


def classify_deadlock(system: System, values: dict[str, Value]) -> Kind:
    """Return the kind of a state in which nothing can move."""
    waits = list_waits(system, make_world(system, values))
    places = {name_handler(wait.attempts[0].action.origin) for wait in waits if wait.attempts}
    return Kind(waits=tuple(sorted(places, key=lambda code: (code.span.start, code.text))))


def classify_error(step: TracedStep) -> Kind:
    """Return the kind of a step that has a range error."""
    code = step.error.removeprefix(step.reason).removeprefix(", in ")
    return Kind(name_handler(step.action.origin), Code(code) if code else None)
