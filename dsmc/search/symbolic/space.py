"""The breadth-first search over symbolic states, in Python.

Example: from `balance = 100`, the action `pay(n in 1..1000000) when n <= balance { balance -= n }` has
100 successors. This search stores one, with `0 <= balance <= 99`. A second payment leads to
`0 <= balance <= 98`, which that state covers, so the search ends.

Without widening, the stored states stand for exactly the reachable ones. Each level adds one step, so
counterexamples are shortest. The search need not end. If it does, `Event.EXHAUSTED` proves the safety
properties that were neither hit nor refused, provided that:

1. every path through every step could be executed (`_note_unsupported`, `_stop_if_unsupported`);
2. each range error and failed assertion is recorded (`_filter_completed`);
3. each successor is stored, unless it is covered (see `store`) or outside the state constraint, in
   which case its properties are still evaluated (`_store_successor`);
4. each property is evaluated for all values of a state (see `properties`);
5. a search with widening has ended without a range error (`_list_proved`), and the properties that it
   has not proved are refused (`_refuse_unproved`);
6. random concrete runs agree with the result (`_finish`). This only guards against bugs in the rest.

When to widen, to start over or to give up is a heuristic. It can only change whether there is a verdict.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.flow import find_unused_after_init
from dsmc.backends.symbolic.machine import SymbolicMachine, Values, describe_unsupported
from dsmc.backends.symbolic.paths import OPEN_QUERY, Explorer, Path, Pruner, UnsupportedError
from dsmc.base.caveats import MethodNote
from dsmc.base.source import NOWHERE, Span
from dsmc.base.work import measure_work
from dsmc.engine.outcome import Engine, Pump, Run, Statistics
from dsmc.engine.progress import Effort
from dsmc.engine.pumps import Pumps
from dsmc.engine.stop import Cause, Stop, Stopped
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.ir.width import NARROW
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.goal import Goal
from dsmc.search.space import BatchControl, Counts, Event, LostTraceError, Recovered, StateSpace
from dsmc.search.symbolic.audit import LookupBudget, audit_search
from dsmc.search.symbolic.properties import Judge
from dsmc.search.symbolic.runs import Hit, RunBuilder, excuse_lost_runs
from dsmc.search.symbolic.store import Node, Source, Store
from dsmc.search.symbolic.widening import Loops, WideningStore
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError

#: The limits are checked after this many states are expanded, or after this much work of the solver.
BATCH = 32
_BATCH_WORK = 0.25
#: The number of states per level whose runs are examined for unbounded channel growth.
_MOST_CROWDED = 4
#: Stands for the initialisation where the number of an action is expected.
INIT = -1
_WIDENED = "the values of a loop were widened, so the states include some that may be unreachable"
_STARTED_OVER = (
    "the symbolic engine met {}, so it started over and tried each value of the factors, divisors and"
    " results that have few"
)


class SymbolicSpace(StateSpace):
    """The visited symbolic states of a system. The `concrete` machine replays the runs to them.

    * `narrow`: a choice among more integers than this becomes an unknown. Tests lower it.
    * `widens`: over-approximate loops. An exact search may start such a search, for its proofs only.
    * `eager`: try each value of a factor, divisor or narrow result instead of keeping it unknown.
    * `make_machine`: `--explain-pruning` uses machines that record the conditions that they evaluate.

    The control may interrupt the search in any pause by raising an exception. `begin` then resumes it.
    """

    has_fixed_batches = True
    #: Whether bounds on differences of unknowns are decided without Z3. See `Explorer`.
    _trusts_intervals = False

    def __init__(
        self,
        concrete: PythonMachine,
        goal: Goal,
        symmetric: tuple[Symmetric, ...],
        requested: float,
        narrow: int = NARROW,
        *,
        widens: bool = False,
        eager: bool = False,
        make_machine: Callable[[System, Explorer, int], SymbolicMachine] = SymbolicMachine,
    ) -> None:
        self._concrete = concrete
        self._system = concrete.system
        self._goal = goal
        self._symmetric = symmetric
        self._widens = widens
        self._make_machine = make_machine
        self.error = concrete.error
        self.requested = requested
        self.is_bounded = self._system.within != x.TRUE

        #: The variables that only the initialisation uses. See `_reset_unused`.
        self._unused = find_unused_after_init(self._system)
        #: The variables whose values differ from those in a concrete run.
        self.hidden = self._unused | {observer.variable for observer in self._system.observers}

        self._pumps = Pumps(concrete)
        self._transitions = 0
        #: Why the search has started over, if it has.
        self._restart_reason = ""
        #: For each property that was hit before then, the builder that knows the states of its run.
        self._earlier_runs: dict[int, RunBuilder] = {}
        self._reset(narrow, eager=eager)

    def _reset(self, narrow: int, *, eager: bool) -> None:
        """Set up a search that has no states yet."""
        explorer = Explorer(LinearSolver(), trusts_intervals=self._trusts_intervals, eager=eager)
        self.machine = self._make_machine(self._system, explorer, narrow)
        store_class = WideningStore if self._widens else Store
        self.states = store_class(self.machine, self._symmetric)
        self._judge = Judge(self.machine, self._goal)
        self._test_state_constraint = self.machine.compile_test(self._system.within)
        self._runs = RunBuilder(self.machine, self.states, self._concrete, self.hidden)
        self._loops = Loops(self.machine, self.states)

        self._has_begun = False
        self._initial_paths = 0
        self._levels = 0
        self._expanded_levels = 0
        #: The newest level, until its expansion begins, and its states with suspiciously many messages.
        self._frontier: list[Node] = []
        self._crowded: list[Node] = []
        #: The rest of the level that is being expanded, and its full size, which is 0 between levels.
        self._waiting: deque[Node] = deque()
        self._level_size = 0
        #: Why the search cannot be completed. It then ends with the current level.
        self._unsupported = ""

        self._wants_widening = False
        self._is_widening = False
        #: The search with widening, once it has been started, and the properties that it has proved.
        self._widened: SymbolicSpace | None = None
        self._proved: frozenset[int] = frozenset()
        #: Why the search has ended with those proofs, although other properties are undecided.
        self._gave_up = ""

        #: The solver's work up to the last pause, and the reading of the work meter after that pause.
        self._solver_work = 0.0
        self._inconclusive_lookups = 0
        self._meter_reading = measure_work()
        self._effort_at_begin = Effort(0)

    # ------------------------------------------------------------ levels

    def begin(self, control: BatchControl) -> Event:
        """Store and evaluate the initial states, or resume an interrupted search."""
        self._meter_reading = measure_work()
        self._effort_at_begin = self._sum_effort()
        if self._has_begun:
            return Event.PAUSED
        return self._build_first_level(control)

    def _build_first_level(self, control: BatchControl) -> Event:
        for path in self._list_initial_paths():
            self._store_initial(path)
            self._initial_paths += 1
            if self._initial_paths % BATCH == 0:
                self._pause(control)
        self._has_begun = True
        return self._evaluate_new_level()

    def advance(self, control: BatchControl) -> Event:
        """Expand one level, or the rest of an interrupted one, and evaluate the next."""
        is_between_levels = self._level_size == 0
        if is_between_levels:
            if self._should_widen():
                self._search_with_widening(control)
            if self._should_start_over():
                return self._start_over(control)
            # Settle for the proofs by widening if they suffice, or if the exact search cannot go on.
            if self._is_settled_by_widening() or (self._proved and self._unsupported):
                return self._finish_with_widened_states()
            self._stop_if_unsupported()

            self._waiting = deque(self._frontier)
            self._level_size = len(self._frontier)
            self._frontier = []

        while self._waiting:
            self._expand_batch()
            self._pause(control)

        self._level_size = 0
        if not self._unsupported:
            self._expanded_levels += 1
        return self._evaluate_new_level()

    def _expand_batch(self) -> None:
        """Expand waiting states until it is time to check the limits."""
        for _ in range(min(BATCH, len(self._waiting))):
            self._expand(self._waiting.popleft())
            if self._measure_work_since_pause() > _BATCH_WORK:
                break

    def _pause(self, control: BatchControl) -> None:
        """Report progress. The control may run other searches meanwhile, whose work is not counted here."""
        self._solver_work += self._measure_work_since_pause()
        control.end_batch(self.counts()._replace(frontier=self._level_size))
        self._meter_reading = measure_work()

    def _evaluate_new_level(self) -> Event:
        """Evaluate the state properties on the new states, and look for signs of an endless search."""
        self._frontier = self.states.end_level()
        if not self._frontier:
            if self._unsupported or self._should_start_over():
                return Event.EVALUATED  # no proof yet: the next `advance` deals with the obstacle
            return self._finish()

        self._levels += 1
        message_counts = []
        for node in self._frontier:
            state = self.states.load(node.shape, node.region)
            self._judge.judge_state(node, state)
            self._watch_for_loops(node)
            message_counts.append(self.machine.count_messages(state))
        self._judge.end_level()

        self._crowded = self._select_crowded(message_counts)
        return Event.CROWDED if self._crowded else Event.EVALUATED

    def _watch_for_loops(self, node: Node) -> None:
        """Ask for widening, or give up, if the run to a new state has a loop that is slow to converge."""
        if not self._wants_widening:
            self._wants_widening = self._loops.may_need_widening(node)
        if not self._unsupported:
            work = self._sum_effort().solving + self._measure_work_since_pause()
            if loop := self._loops.find_open_loop(node, work):
                self._note_unsupported(UnsupportedError(loop.description), loop.action)

    def _finish(self) -> Event:
        """End a search that has no new states. Raises `Stopped` if random runs contradict it."""
        # The search is about to prove each property without a hit, including the absence of range errors.
        claims = self._judge.list_open()
        if self.error not in self._judge.hits:
            claims |= {self.error}
        budget = LookupBudget(searched=self._sum_effort().work)
        if failure := audit_search(self.machine, self.states, self.hidden, claims, budget):
            raise Stopped(Stop(Cause.FAILED_AUDIT, detail=failure))
        self._inconclusive_lookups = budget.inconclusive
        return Event.EXHAUSTED

    # ------------------------------------------------------------ steps

    def _list_initial_paths(self) -> Iterator[Path]:
        """Yield the paths through the initialisation that lead to a state."""
        return self._filter_completed(None, INIT, self.machine.list_initial())

    def _store_initial(self, path: Path) -> None:
        state, _ = path.result
        self._store_successor(None, INIT, path, self._reset_unused(state))

    def _reset_unused(self, state: Values) -> Values:
        """Give the variables that only the initialisation uses their default values.

        Otherwise every region would relate the current values to the initial ones, and the rounds of
        a loop would seldom cover each other.
        """
        values = list(state)
        for index, variable in enumerate(self._system.variables):
            if variable.name in self._unused:
                values[index] = t.default(variable.type)
        return tuple(values)

    def _expand(self, node: Node) -> None:
        """Store the successors of a state, and evaluate the properties that depend on its steps."""
        source = self.states.open(node)
        state = source.state
        condition = node.region.condition

        steps: list[tuple[int, Path]] = []
        for action in range(len(self._system.actions)):
            paths = self.machine.list_steps(action, state, condition)
            if not paths:
                continue
            steps += ((action, path) for path in paths)
            for path in self._filter_completed(node, action, paths):
                successor, _ = path.result
                self._transitions += 1
                self._judge.judge_step(source, action, path)
                self._store_successor(source, action, path, successor)

        self._judge.judge_rest(source, steps)

    def _filter_completed(
        self, node: Node | None, action: int, paths: Sequence[Path]
    ) -> Iterator[Path]:
        """Yield the paths of a step that lead to a state, and record all errors and failed assertions."""
        for path in paths:
            if isinstance(path.result, UnsupportedError):
                self._note_unsupported(path.result, action)
            elif isinstance(path.result, RangeError):
                self._judge.record(self.error, Hit(node, path, in_step=True))
            else:
                _, failed_assertions = path.result
                for prop in failed_assertions:
                    self._judge.record(prop, Hit(node, path, in_step=True))
                yield path

    def _store_successor(
        self, source: Source | None, action: int, path: Path, state: Values
    ) -> None:
        """Store the state that a path leads to.

        The state constraint may hold for only some of its values. As in the other engines, the
        remaining ones are evaluated, but neither stored nor expanded.
        """
        parts = self._test_state_constraint(state, path.condition) if self.is_bounded else [path]
        for part in parts:
            if isinstance(part.result, UnsupportedError):
                self._note_unsupported(part.result, action)
                continue

            # An undefined constraint counts as false. Without a constraint, this is the result of the
            # step itself, which is neither.
            is_outside = part.result is False or isinstance(part.result, RangeError)
            narrowed_path = Path(path.result, part.condition, path.chosen)
            try:
                for node in self.states.make_nodes(source, action, narrowed_path, state):
                    if is_outside:
                        self._judge.judge_state(node, self.states.load(node.shape, node.region))
                    else:
                        self._add(node)
            except OpenQueryError:
                self._note_unsupported(UnsupportedError(OPEN_QUERY), action)

    def _add(self, node: Node) -> None:
        """Add a state to the next level. `GuidedSpace` overrides this to keep only some."""
        self.states.add(node)

    # ------------------------------------------------------------ what the engine cannot do

    def _note_unsupported(self, error: UnsupportedError, action: int) -> None:
        """Record that the search cannot be completed. Only the first reason is reported."""
        if not self._unsupported:
            self._unsupported = describe_unsupported(error, self._locate(action))

    def _locate(self, action: int) -> Span:
        """Return where an action, or the initialisation, stands in the spec."""
        if action != INIT:
            return self._system.actions[action].span
        return self._system.init[0].span if self._system.init else NOWHERE

    def _stop_if_unsupported(self) -> None:
        if self._unsupported:
            raise Stopped(Stop(Cause.UNSUPPORTED, detail=self._unsupported))

    def _find_obstacle(self) -> str:
        """Return what keeps the search from deciding a needed property, or an empty string."""
        if self._unsupported and not self._is_settled_by_widening():
            return self._unsupported
        for prop, reason in self._judge.list_refused().items():
            # The search can do without a probe. A guarantee that needs one is listed itself.
            if prop not in self._goal.probes:
                return reason
        return ""

    def _should_start_over(self) -> bool:
        """Return whether the search is stuck, and an eager one might not be.

        An eager search tries each value of an operand that has few. With `n` in 1..2, for example, the
        product `n * x` becomes the linear cases `x` and `2 * x`.
        """
        return bool(self._find_obstacle()) and not self._widens and self.machine.could_fork()

    def _start_over(self, control: BatchControl) -> Event:
        """Start an eager search, which has more states but simpler regions. The hits so far remain."""
        self._restart_reason = self._find_obstacle()
        hits = self._judge.hits
        self._earlier_runs = dict.fromkeys(hits, self._runs)
        transitions_at_begin = self._effort_at_begin.transitions
        work_since_begin = self.measure_effort().solving + self._measure_work_since_pause()

        self._reset(self.machine.narrow, eager=True)

        # The solver's work counts from zero again. A negative baseline lets `measure_effort` go on.
        self._effort_at_begin = Effort(transitions_at_begin, solving=-work_since_begin)
        self._judge.hits.update(hits)
        # This closes those properties. A later hit would not fit the builder in `_earlier_runs`.
        self._judge.end_level()
        return self._build_first_level(control)

    # ------------------------------------------------------------ widening

    def _list_needed(self) -> frozenset[int]:
        """Return the undecided properties for whose sake the search continues."""
        return self._judge.list_open() - self._goal.probes

    def _should_widen(self) -> bool:
        """Return whether to start the search with widening, which is tried once, or to resume it."""
        if self._is_widening:
            return True
        return self._wants_widening and not self._widens and self._widened is None

    def _search_with_widening(self, control: BatchControl) -> None:
        """Run a second search, with widening, until it is exhausted or can prove nothing more.

        Widening enlarges the regions of a loop until it closes. That adds states, so only the proofs of
        that search are used. If the control interrupts it, the next call resumes it.
        """
        self._solver_work += self._measure_work_since_pause()
        if self._widened is None:
            self._widened = self._open_widening_space()
            self._is_widening = True
        widened = self._widened

        event = widened.begin(control)
        while event is not Event.EXHAUSTED and widened._may_prove_some(self._list_needed()):
            if event is Event.CROWDED and widened.find_pump(control.seconds_left):
                break  # a channel grows without bound, so that search would never end
            event = widened.advance(control)

        self._is_widening = False
        self._transitions = widened._transitions
        # That search has counted its own work, which must not be counted here again.
        self._meter_reading = measure_work()
        self._proved = widened._list_proved(event)

    def _open_widening_space(self) -> SymbolicSpace:
        """Return a new search with widening, for the properties that are still undecided."""
        space = SymbolicSpace(
            self._concrete,
            Goal(self._judge.list_open()),
            self._symmetric,
            self.requested,
            self.machine.narrow,
            widens=True,
            eager=self.machine.explorer.is_eager,
            make_machine=self._make_machine,
        )
        space._transitions = self._transitions  # both report to one control, with one count
        return space

    def _may_prove_some(self, needed: frozenset[int]) -> bool:
        """Return whether this search could still prove one of the needed properties."""
        if self._unsupported or self.error in self._judge.hits:
            return False
        if not needed:
            return True  # the absence of range errors remains to be proved
        return not needed.isdisjoint(self._judge.list_open())

    def _list_proved(self, last_event: Event) -> frozenset[int]:
        """Return the properties that this search with widening has proved."""
        if last_event is not Event.EXHAUSTED:
            return frozenset()
        if self.error in self._judge.hits:
            return frozenset()  # the error may be real, and would hide the states behind it
        return self._judge.list_open() | {self.error}

    def _is_settled_by_widening(self) -> bool:
        """Return whether the search with widening has proved every needed property.

        That includes the probe of a guarantee, which would otherwise be refused along with it.
        """
        if not self._proved or not self._list_needed() <= self._proved:
            return False
        unproved_probes = self._judge.list_open() - self._proved
        return not any(self._judge.list_dependent(probe) for probe in unproved_probes)

    def _finish_with_widened_states(self) -> Event:
        """End the search with the states of the widened one, which include all that are reachable."""
        assert self._widened
        if not self._is_settled_by_widening():
            self._gave_up = Stop(Cause.UNSUPPORTED, detail=self._unsupported)
        self._refuse_unproved()
        self.states = self._widened.states
        self._levels = self._widened._levels
        return Event.EXHAUSTED

    def _refuse_unproved(self) -> None:
        """Mark the properties that neither search has decided, or `EXHAUSTED` would prove them too."""
        for prop in self._judge.list_open() - self._proved:
            self._judge.refused[prop] = self._unsupported or "a loop that does not close"

    # ------------------------------------------------------------ unbounded channels

    def _select_crowded(self, message_counts: Sequence[int]) -> list[Node]:
        """Return the few states of the frontier with the most messages, if those are suspiciously many."""
        crowded = [index for index, count in enumerate(message_counts) if count > self._pumps.limit]
        crowded.sort(key=lambda index: -message_counts[index])
        return [self._frontier[index] for index in crowded[:_MOST_CROWDED]]

    def find_pump(self, seconds: float) -> Pump | None:
        """Look for an ever-growing channel on concrete runs to the states with the most messages.

        The evidence is a *pump*: steps that can repeat forever, and add messages each time. It is
        returned only if the search should end because of it.
        """
        run_to = {}
        for node in self._crowded:
            with suppress(LostTraceError):
                states = self._runs.build_to_any([node]).states
                run_to[states[-1]] = states
        if not run_to:
            return None
        return self._pumps.among(
            list(run_to),
            lambda ends: [run_to[end] for end in ends],
            self._levels,
            self.states.count,
        )

    def get_growth(self) -> Pump | None:
        """Return the first channel growth that was seen."""
        return self._pumps.first

    # ------------------------------------------------------------ effort

    def _measure_work_since_pause(self) -> float:
        return measure_work() - self._meter_reading

    def _sum_effort(self) -> Effort:
        """Return the effort up to the last pause, including that of the search with widening."""
        widened = self._widened
        if widened is None:
            return Effort(self._transitions, solving=self._solver_work)
        # The two searches hand one count back and forth, and the one that is running has the latest.
        transitions = widened._transitions if self._is_widening else self._transitions
        return Effort(transitions, solving=self._solver_work + widened._solver_work)

    def measure_effort(self) -> Effort:
        """Return the transitions and the solver's work since the last call of `begin`."""
        now = self._sum_effort()
        earlier = self._effort_at_begin
        return Effort(now.transitions - earlier.transitions, solving=now.solving - earlier.solving)

    # ------------------------------------------------------------ results

    def counts(self) -> Counts:
        """Return the size of the search so far."""
        return Counts(self.states.count, self._transitions, self._levels, len(self._frontier))

    def list_hits(self) -> list[int]:
        """Return the properties that have been hit, in the order of their discovery."""
        return list(self._judge.hits)

    def list_refused(self) -> Mapping[int, str]:
        """Return the properties that could not be evaluated in some state, each with the reason."""
        reasons = self._judge.list_refused()
        return {prop: Stop(Cause.UNSUPPORTED, detail=reason) for prop, reason in reasons.items()}

    def list_notes(self) -> tuple[str, ...]:
        """Return remarks for the report on anything unusual that has affected the counts."""
        notes: list[str] = []
        if self.is_widened:
            notes.append(MethodNote(_WIDENED))
        if self._restart_reason:
            notes.append(MethodNote(_STARTED_OVER.format(self._restart_reason)))
        if names := ", ".join(self.states.shapes.unpermuted):
            note = f"the symmetry of {names} was not used: it has too many permutations"
            notes.append(MethodNote(note))
        return tuple(notes)

    @property
    def is_widened(self) -> bool:
        """Whether the stored states include some that may be unreachable."""
        return isinstance(self.states, WideningStore)

    def find_run(self, prop: int) -> Run:
        """Return a concrete run to a hit, with the fewest faults and the smallest choices."""
        builder = self._earlier_runs.get(prop, self._runs)
        return builder.build_to_hit(prop, self._judge.hits[prop])

    def recover_runs(self, lost: frozenset[int]) -> Recovered:
        """Return which of the hits without a run may lie behind a range error."""
        return excuse_lost_runs(lost, self.list_hits(), self.error)

    def measure(self, *, is_exhausted: bool) -> Statistics:
        """Return the final counts."""
        explorer = self.machine.explorer
        pruned = explorer.pruned
        if self._widened:  # its transitions are counted too
            pruned = pruned + self._widened.machine.explorer.pruned
        return Statistics(
            states=self.states.count,
            transitions=self._transitions,
            initial=self._initial_paths,
            depth=self._levels,
            complete_depth=min(self._expanded_levels, self._levels),
            stopped=self._gave_up,
            engine=Engine("symbolic"),
            pruned=pruned[Pruner.Z3],
            pruned_by_intervals=pruned[Pruner.INTERVALS],
            queries=explorer.solver.queries,
            inconclusive_lookups=self._inconclusive_lookups,
        )
