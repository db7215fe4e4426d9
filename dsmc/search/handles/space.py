"""Drives the symbolic search in C, level by level.

Example: a state with `balance = a`, `held = a` and `fee = 3` has the handle of term 0 in its first two
variables, and the number 3 in the last. Its store says what values term 0 may have. Generated code copies
handles like any integers, so only arithmetic and comparisons cost more than in an explicit search.

It decides the same safety properties as `search.symbolic.space`. Given that the code in C is right,
`Event.EXHAUSTED` proves those that were not hit, provided that:

1. the answers to C's questions about constraints are right (see `oracle` and `zones`);
2. a question without an answer ends the search (`_Resolver.raise_error`);
3. a level has been completed, and has left no state to expand (`HandleSpace._pause`);
4. no state was left out on purpose. A search with `Precision.FEW_ZONES` gets no certificate;
5. random concrete runs agree with the result (`HandleSpace._finish`), which guards against bugs.

The search pauses at the same counts in every run. It has no widening and does not recognise an endless
loop, so `turns` lets it alternate with the engine in Python.
"""

from __future__ import annotations

import math
import time
import weakref
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, closing
from functools import cache

from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.handles.generate import generate, measure_source
from dsmc.backends.handles.rewrite import rewrite_system
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.machine import SymbolicMachine, Values, has_instance
from dsmc.backends.symbolic.paths import OPEN_QUERY, Pruner, UnsupportedError
from dsmc.base.resources import cores
from dsmc.base.work import add_work, measure_work, meter_apart
from dsmc.engine.outcome import Engine, Limits, Precision, Pump, Run, SearchConfig, Statistics
from dsmc.engine.progress import Effort
from dsmc.engine.pumps import Pumps
from dsmc.engine.stop import Cause, Stop, Stopped
from dsmc.ir.types import Value
from dsmc.ir.width import NARROW
from dsmc.reduce.symmetry.permute import Permutation, Symmetric, permuted
from dsmc.search.goal import Goal
from dsmc.search.handles.backward import SymbolicState
from dsmc.search.handles.guided import GuidedSpace
from dsmc.search.handles.oracle import Oracle
from dsmc.search.handles.states import StoredStates
from dsmc.search.native import binding
from dsmc.search.native.binding.library import MAX_WORD
from dsmc.search.native.code import NativeCode
from dsmc.search.native.observers import Query, make_resolver
from dsmc.search.space import BatchControl, Counts, Event, LostTraceError, Recovered, StateSpace
from dsmc.search.symbolic.audit import LookupBudget, audit_by_runs, is_in_region, list_visible
from dsmc.search.symbolic.runs import excuse_lost_runs
from dsmc.search.symbolic.shapes import Shapes
from dsmc.smt.linear.solver import OpenQueryError

#: The seconds after which C returns, so that limits apply and faster code takes over.
_SLICE = 0.05
#: A smaller level has one thread (`MIN_PARALLEL_STATES` in C), so it can pause at fixed counts.
_SMALL_LEVEL = 4096

# The counted work for each:
_CHARACTER_WORK = 1e-6  # character of generated C
_TRANSITION_WORK = 1e-6
_QUESTION_WORK = 4e-5  # question to Python, apart from the solver's work
_COMPARISON_WORK = 3e-8  # comparison of two regions in C
_UNION_WORK = 5e-7  # attempt to unite two regions
_PAUSE_WORK = 2e-4
_FOLLOWING_WORK = 3e-3  # state of a trace, which Python decodes and expands

#: Unbounded growth is first looked for above this many messages. Each look follows a run in Python.
_FIRST_LOAD = 6
#: The audit takes one more step for this many stored states.
_STATES_PER_STEP = 1000


class HandleSpace(StateSpace):
    """One search in C, for the system of a `concrete` machine. Close it to free its states.

    It raises `CompileError` or `UnsupportedError` if it declines the system, and the latter also in a search.
    Tests lower `narrow`, and a benchmark turns off `uses_zones`.
    """

    has_fixed_batches = True

    def __init__(
        self,
        concrete: PythonMachine,
        goal: Goal,
        config: SearchConfig,
        limits: Limits,
        symmetric: tuple[Symmetric, ...],
        requested: float,
        narrow: int = NARROW,
        *,
        uses_zones: bool = True,
    ) -> None:
        self._goal = goal
        self._max_states = limits.states or math.inf
        self.requested = requested
        self.precision = config.precision
        #: The engine in Python, which turns the traces of C into concrete runs.
        self.guide = GuidedSpace(concrete, goal, symmetric, requested, narrow)
        self.error = self.guide.error
        self.is_bounded = self.guide.is_bounded

        # Generate C for a version of the system that has handles in place of wide integers.
        rewritten = rewrite_system(self.guide.machine)
        layout = Layout(rewritten.system, omitted=rewritten.omitted)
        used_symmetry = self.guide.states.shapes.symmetric
        source = generate(rewritten, layout, used_symmetry, uses_zones=uses_zones)
        self._oracle = Oracle(rewritten.operations, uses_zones=uses_zones)
        self._resolver = _Resolver(self._oracle, concrete)

        # Whether Z3 answers a query with products depends on the earlier ones, so their order must be fixed.
        threads = 1 if rewritten.may_be_nonlinear else (config.threads or cores())
        with ExitStack() as stack:
            self._code = stack.enter_context(closing(NativeCode(source, config.compiler)))
            search = binding.Search(
                self._code,
                rewritten.system,
                layout,
                goal.properties,
                threads=threads,
                max_states=limits.states,
                resolve=self._resolver.resolve,
            )
            self.search = stack.enter_context(search)
            # From here on, both are freed by `close`, or when this space is collected.
            self.close = weakref.finalize(self, stack.pop_all().close)
        self.search.approximate(config.precision, config.most_similar)

        explorer = self.guide.machine.explorer
        self._stored = StoredStates(self.search, rewritten.system, layout, self._oracle, explorer)
        self._pumps = Pumps(concrete, _FIRST_LOAD)
        #: For each property that was hit, the keys of the states on the way, and the concrete run.
        self._traces: dict[int, list[int]] = {}
        self._runs: dict[int, Run] = {}

        characters = measure_source(source, is_symmetric=bool(used_symmetry))
        self._compilation_work = _CHARACTER_WORK * characters
        self._pauses = 0
        self._inconclusive_lookups = 0
        self._seconds_in_c = 0.0
        #: How much of its work has been added to the work meter.
        self._metered_work = 0.0

    # ------------------------------------------------------------ levels

    def begin(self, control: BatchControl) -> Event:
        """Store and evaluate the initial states."""
        self._set_stop_check(control)
        self.search.set_load_limit(self._pumps.limit)
        return self._pause(control, self.search.begin())

    def advance(self, control: BatchControl) -> Event:
        """Expand one batch of a small level, or the whole rest of a large one."""
        self._set_stop_check(control)
        counts = self.counts()
        # C stops after the batch in which it reaches this number of transitions.
        milestone = counts.transitions + 1 if counts.frontier < _SMALL_LEVEL else MAX_WORD

        event = binding.Event.PAUSED
        while event is binding.Event.PAUSED and self.counts().transitions < milestone:
            if self._resolver.error or control.must_stop():
                break
            event = self._run_slice(milestone)
        return self._pause(control, event)

    def _run_slice(self, milestone: int) -> binding.Event:
        """Let C work for one time slice, and then switch to optimised code if that is ready."""
        began = time.thread_time()
        event = self.search.advance(_SLICE, milestone)
        self._seconds_in_c += time.thread_time() - began

        self._code.optimise_if_due(self._seconds_in_c)
        self.search.upgrade_code()
        return event

    def run_job(self, run_slice: Callable[[], bool]) -> bool:
        """Run a time slice of other work on the stored states, and return whether that work is finished."""
        try:
            is_finished = run_slice()
        finally:
            self._resolver.raise_error()  # C reports a question without an answer as a lack of memory
        self.search.upgrade_code()
        self._update_work_meter()
        return is_finished

    def _set_stop_check(self, control: BatchControl) -> None:
        """Let C ask the control whether time or memory is used up."""
        # The control refers to this space. If C kept it alive, a paused search would never be freed.
        proxy = weakref.proxy(control)
        self.search.set_stop_check(lambda: proxy.must_stop())  # noqa: PLW0108 - a bound method is no proxy

    def _pause(self, control: BatchControl, event: binding.Event) -> Event:
        """Report progress after C has returned, and translate its event for the search loop."""
        self._resolver.raise_error()
        if event is binding.Event.NO_MEMORY:
            raise MemoryError
        self._pauses += 1
        self._update_work_meter()

        counts = self.counts()
        # C reports these two only after a complete level. `OVERLOADED` adds that a state has many
        # messages.
        is_between_levels = event in (binding.Event.DECIDED, binding.Event.OVERLOADED)
        if is_between_levels:
            if self.precision is not Precision.COARSE:  # its hits may be spurious, and get no runs
                self._trace_hits()
            if not counts.frontier:
                return self._finish()
        if event is binding.Event.STATE_LIMIT or counts.states >= self._max_states:
            return Event.FULL

        control.end_batch(counts)
        if event is binding.Event.OVERLOADED:
            return Event.CROWDED
        return Event.EVALUATED if is_between_levels else Event.PAUSED

    def _update_work_meter(self) -> None:
        """Add the work since the last pause to the meter, by which budgets are enforced."""
        work = self.measure_effort().solving
        add_work(work - self._metered_work)
        self._metered_work = work

    def _finish(self) -> Event:
        """End a search that has no new states. Raises `Stopped` if random runs contradict it."""
        if self.precision is Precision.FEW_ZONES:
            return Event.EXHAUSTED  # it leaves out states on purpose, and gets no certificate

        guide = self.guide
        if self.error in self.list_hits() and guide.states.shapes.symmetric:
            # A range error in one node's guard hides the steps of the later nodes, so a random run with
            # the nodes in another order may get further. After that error, nothing counts as proved.
            return Event.EXHAUSTED

        # The search is about to prove each property without a hit, including the absence of range errors.
        evaluated = self._goal.properties | {self.error}
        claims = evaluated.difference(self.list_hits())
        more_steps = self.counts().states // _STATES_PER_STEP
        budget = LookupBudget(searched=self.measure_effort().solving)
        lookup = Lookup(self._stored, guide.machine, guide.states.shapes, guide.hidden, budget)
        if failure := audit_by_runs(guide.machine.system, claims, more_steps, lookup.contains_all):
            raise Stopped(Stop(Cause.FAILED_AUDIT, detail=failure))
        self._inconclusive_lookups = budget.inconclusive
        return Event.EXHAUSTED

    # ------------------------------------------------------------ runs

    def decode(self, key: int) -> SymbolicState:
        """Return a stored state with terms in place of its handles."""
        return self._stored.decode(key)

    def _decode_trace(self, keys: list[int]) -> list[SymbolicState]:
        """Return the states of a trace, and charge the work of following it."""
        add_work(_FOLLOWING_WORK * len(keys))
        return [self.decode(key) for key in keys]

    def _charge_tracing(self) -> None:
        """Charge the work of finding a trace, for which C expands all levels again."""
        add_work(_TRANSITION_WORK * self.counts().transitions)

    def list_hits(self) -> list[int]:
        """Return the properties that have been hit."""
        return list(self.search.list_decisions())

    def _trace_hits(self) -> None:
        """Find the stored states on the way to each new hit.

        This is done between levels, because it makes C forget the hits of an unfinished level.
        """
        for prop, decision in self.search.list_decisions().items():
            if prop in self._traces or prop in self._goal.untraced:
                continue
            if decision.level:
                self._charge_tracing()
                self._traces[prop] = self.search.find_trace(prop, decision, math.inf)
            else:
                self._traces[prop] = []  # the initialisation has decided it

    def find_run(self, prop: int) -> Run:
        """Return a concrete run to a hit, with the smallest choices. Raises `LostTraceError`."""
        if prop in self._goal.untraced:
            raise LostTraceError
        if prop not in self._runs:
            self._trace_hits()  # a limit may have ended the search before it did so
            trace = self._decode_trace(self._traces[prop])
            self._runs[prop] = self.guide.find_hit(trace, prop)
        return self._runs[prop]

    def recover_runs(self, lost: frozenset[int]) -> Recovered:
        """Return which of the hits without a run may lie behind a range error."""
        return excuse_lost_runs(lost, self.list_hits(), self.error)

    # ------------------------------------------------------------ unbounded channels

    def find_pump(self, seconds: float) -> Pump | None:
        """Look for an ever-growing channel on a concrete run to a state with the most messages.

        The evidence is a *pump*: steps that can repeat forever, and add messages each time. This also
        raises `_pumps.limit`, the number of messages above which C reports a state again.
        """
        count_messages = self.guide.machine.count_messages
        crowded = self.search.list_overloaded()
        message_counts = {key: count_messages(self.decode(key).values) for key in crowded}
        fullest = max(message_counts, key=lambda key: message_counts[key])

        counts = self.counts()
        pump = None
        if self._pumps.needs_runs(counts.levels, counts.states):
            try:
                pump = self._find_pump_on_run(fullest, seconds)
            except LostTraceError:
                self._pumps.limit *= 2  # do not try again on every level
        else:
            # Finding a run takes as long as the whole search so far, so wait for a fuller state.
            self._pumps.limit = message_counts[fullest]
        self.search.set_load_limit(self._pumps.limit)
        return pump

    def _find_pump_on_run(self, last_key: int, seconds: float) -> Pump | None:
        """Look for an ever-growing channel on a run to a state of the newest level."""
        counts = self.counts()
        self._charge_tracing()
        (keys,) = self.search.find_paths(counts.levels, [last_key], seconds)
        states = self.guide.find_path(self._decode_trace(keys)).states
        return self._pumps.among([states[-1]], lambda _: [states], counts.levels, counts.states)

    def get_growth(self) -> Pump | None:
        """Return the first channel growth that was seen."""
        return self._pumps.first

    # ------------------------------------------------------------ results

    def counts(self) -> Counts:
        """Return the size of the search so far."""
        counts = self.search.counts()
        return Counts(counts.states, counts.transitions, counts.levels, counts.frontier)

    def measure_region_work(self) -> float:
        """Return the work on constraints, which grows without bound in a loop that does not close."""
        covering = self.search.measure_covering()
        subsumption_work = _COMPARISON_WORK * covering.comparisons + _UNION_WORK * covering.unions
        return self._resolver.work + subsumption_work + _PAUSE_WORK * self._pauses

    def measure_effort(self) -> Effort:
        """Return all work so far.

        The transitions are converted to work here, since the caller would price them like Python's.
        """
        step_work = _TRANSITION_WORK * self.counts().transitions
        return Effort(0, solving=self._compilation_work + step_work + self.measure_region_work())

    def list_notes(self) -> tuple[str, ...]:
        """Return a remark for the report if the symmetry of some types was not used."""
        return self.guide.list_notes()

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final counts."""
        counts = self.search.counts()
        explorer = self._oracle.explorer
        expanded_levels = max(0, counts.levels - 1)  # C also counts the newest, even if it is empty
        compiled = self._code.describe_engine(self.search.threads)
        return Statistics(
            states=counts.states,
            transitions=counts.transitions,
            initial=counts.initial,
            depth=counts.levels if counts.frontier else expanded_levels,
            complete_depth=expanded_levels,
            engine=Engine("symbolic", compiled.compiler, compiled.threads),
            pruned=explorer.pruned[Pruner.Z3],
            queries=explorer.solver.queries,
            inconclusive_lookups=self._inconclusive_lookups,
        )


class _Resolver:
    """Passes each question of C to an observer or to the oracle, in whichever thread asks."""

    def __init__(self, oracle: Oracle, concrete: PythonMachine) -> None:
        observers = concrete.system.observers
        self._ask_observer = make_resolver(observers)
        self._oracle = oracle
        #: C addresses the oracle as one more observer.
        self._oracle_number = len(observers)
        #: The work of all answers. It is summed here, because each thread has a work meter of its own.
        self.work = 0.0
        self.error: Exception | None = None

    def resolve(self, query: Query) -> int | None:
        """Return the answer to a question, or None to make C end the search.

        An exception is saved for `raise_error`. If it reached `ObserverCallback`, every later run of
        the model would raise it again, and the earlier hits could no longer be traced.
        """
        with meter_apart():
            try:
                addressee = query[0]
                if addressee != self._oracle_number:
                    return self._ask_observer(query)
                _, question, *words = query
                return self._oracle.answer(question, words)
            except OpenQueryError:
                self.error = UnsupportedError(OPEN_QUERY)
            except Exception as error:  # noqa: BLE001 - raised by `raise_error`
                self.error = error
            finally:
                self.work += _QUESTION_WORK + measure_work()
        return None

    def raise_error(self) -> None:
        """Raise the reason why a question had no answer, if there was one."""
        error = self.error
        self.error = None  # its traceback would keep the space alive
        if error:
            raise error


# ---------------------------------------------------------------- lookup
# Finds concrete states among those that C has stored, for the audit in `search.symbolic.audit`.
#
# C only lists the stored states with the right shape, and Python compares their values. So the audit does
# not depend on the subsumption in C, which it is meant to check.


class Lookup:
    """Compares concrete states with those of a finished search, apart from the `hidden` variables."""

    def __init__(
        self,
        stored: StoredStates,
        machine: SymbolicMachine,
        shapes: Shapes,
        hidden: frozenset[str],
        budget: LookupBudget,
    ) -> None:
        self._budget = budget
        self._stored = stored
        self._decode = cache(stored.decode)
        self._machine = machine
        self._shapes = shapes
        self._visible = list_visible(machine.system, hidden)
        self._permuted: dict[tuple[int, str, Value], Value] = {}

    def contains_all(self, states: Sequence[dict[str, Value]]) -> bool:
        """Return whether each concrete state within the budget, or a symmetric one, lies in a stored one."""
        lookups = list(zip(states, self._stored.find_same_shape(states), strict=True))
        for state, keys in self._budget.ration(lookups):
            if self._is_among(state, keys):
                continue
            # C may have sorted the symmetric names of the stored state differently, so try each order.
            if not self._is_among(state, self._find_symmetric_shapes(state)):
                return False
        return True

    def _find_symmetric_shapes(self, state: dict[str, Value]) -> set[int]:
        """Return the keys of the stored states that have the shape of any permutation of a state."""
        variants = [self._permute(state, permutation) for permutation in self._shapes.permutations]
        return set().union(*self._stored.find_same_shape(variants))

    def _is_among(self, state: dict[str, Value], keys: Iterable[int]) -> bool:
        """Return whether some permutation of a concrete state lies in one of these stored states."""
        values = tuple(state[variable.name] for variable in self._machine.system.variables)

        # First try all of them with a cheap test that can only confirm, and then with the solver.
        undecided = []
        for stored in map(self._decode, keys):
            self._budget.count_comparison(len(self._visible))
            for permutation in self._shapes.match(values, stored.values, self._visible):
                concrete = tuple(self._permute(state, permutation).values())
                pattern = self._select_visible(stored.values)
                if has_instance(pattern, stored.condition, self._select_visible(concrete)):
                    return True
                undecided.append((concrete, stored))

        return any(
            is_in_region(self._machine, concrete, stored.values, stored.condition, self._visible)
            for concrete, stored in undecided
        )

    def _permute(self, state: dict[str, Value], permutation: Permutation) -> dict[str, Value]:
        """Apply one of the search's permutations to a concrete state.

        The states come from runs, and a step changes few variables. So each result is cached by variable.
        """
        renamed = {}
        for variable in self._machine.system.variables:
            value = state[variable.name]
            key = id(permutation), variable.name, value  # a permutation has no hash
            if key not in self._permuted:
                self._permuted[key] = permuted(variable.type, value, permutation)
            renamed[variable.name] = self._permuted[key]
        return renamed

    def _select_visible(self, state: Values) -> Values:
        return tuple([state[variable] for variable in self._visible])
