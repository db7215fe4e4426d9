"""Scenarios: is a scripted schedule possible? The reference engine supplies the steps.

The script is followed for all runs at once. After each line there is a stage: the positions that some
run can be in, each with the one that it came from.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NamedTuple

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.choices import TooManyChoices
from dsmc.backends.python.enumeration import may_enumerate
from dsmc.backends.python.events import Event
from dsmc.backends.python.machine import Leaper, PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.channels import MERGE_MARKS
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.selections import PartialValue
from dsmc.ir.types import Value
from dsmc.ir.width import is_wide_domain
from dsmc.reduce.delays.step import add_long_delays, measure_longest_wait
from dsmc.traces.runs.ticks import MOST_TICKS, Ticks
from dsmc.traces.scenarios.matching import (
    Remainder,
    can_be_copied,
    continue_step,
    find_matches,
    is_fault,
    list_beginning_actions,
)

if TYPE_CHECKING:
    from dsmc.traces.scenarios.guide import Guidance

CUT_SHORT = "a range error ends some runs that might follow the scenario"
CUT_GAP = "a `...` has too many states"
#: The most states that one `...` adds if wide choices are sampled.
_SAMPLED_STATES = 1_000
#: With a route, a line is followed from its states and from so many others.
_OFF_ROUTE = 100
#: The most states in which to look for a longer prefix of a script that is proved impossible.
_UNGUIDED_STATES = 10_000


class Enacted(Frozen):
    """What became of a script: a run that follows it all, or how far one gets.

    `stuck` is the number of the first script step that no run takes; `complete` is false if a limit
    was met before that was certain.
    """

    first: Any
    steps: tuple[TracedStep, ...]
    stuck: int | None
    complete: bool
    #: The range errors on the way, and whether the last leaves open if the script is impossible: it is
    #: in a step, or an `expect` had it in every state.
    undefined: tuple[str, ...] = ()
    vacuous: bool = False
    #: Why it is not `complete`, unless that is a limit.
    doubt: str = ""
    #: How many lines were followed before identical messages may have merged or been duplicated.
    exact_lines: int = 0
    #: The machine that has these steps, unless it is the one that the check searches.
    machine: PythonMachine | None = None

    @property
    def is_cut_short(self) -> bool:
        """Did a range error remove an initial state or a step that the script might need?"""
        return CUT_SHORT in self.undefined


class _Position(NamedTuple):
    """A state, and the parts of the step into it that further lines can match."""

    state: State
    remainder: Remainder = Remainder()
    #: One budget for each loss of a copy that the state does not show (see `can_be_copied`).
    spent: tuple[str, ...] = ()


class _Stage(Frozen):
    """Where runs are after a line of the script. `came_from` gives the position in the previous stage,
    and the step from it if there is one. `inside` gives the predecessors of the states that `...` adds.
    """

    came_from: dict[_Position, tuple[_Position, TracedStep | None]]
    inside: dict[_Position, _Position]
    #: Is it the stage of a `...`, which can stand for the first part of the next step?
    is_open: bool = False

    def positions(self) -> Iterator[_Position]:
        yield from self.came_from
        yield from self.inside


def match_steps(machine: PythonMachine, state: State, line: y.Take) -> list[TracedStep]:
    """Return the steps from a state that a line of a scenario matches without a further line."""
    matches = find_matches(machine, state, line)
    return [
        step
        for step, remainder in matches
        if step.target is not None and not remainder.is_interrupted
    ]


def enact(
    machine: PythonMachine,
    scenario: y.Scenario,
    *,
    within: Callable[[int], bool],
    gap_states: float = math.inf,
) -> Enacted:
    """Follow a script from the initial states. `within` says whether so many states may be seen.

    After a `...` has added `gap_states` states, the next line is followed from those alone.
    """
    has_gap = any(isinstance(line, y.AnySteps) for line in scenario.steps)
    is_long = has_gap and measure_longest_wait(machine.system) > MOST_TICKS
    if is_long and add_long_delays(machine.system):
        return _enact_with_leaps(machine, scenario, within)
    if machine.is_sampled:
        return _enact_widely(machine.system, scenario, within)
    return _Play(machine, within, gap_states=gap_states).enact(scenario)


def _enact_with_leaps(
    machine: PythonMachine, scenario: y.Scenario, within: Callable[[int], bool]
) -> Enacted:
    """A `...` could pass through a state for each tick. If those are few, the run lists them all.

    Otherwise each `...` is first taken for a wait, as in a saved scenario, and then left to the solver.
    """
    if not machine.is_sampled:
        ticked = _Play(machine, lambda n: n <= MOST_TICKS and within(n)).enact(scenario)
        if ticked.complete or ticked.stuck is None:
            return ticked
    system = machine.system
    expected = [line.expr for line in scenario.steps if isinstance(line, y.Expectation)]
    waits = machine.build_leaps(expected) or machine.leaps
    waited = _Play(_offer_arguments(system, scenario), within, waits=waits).enact(scenario)
    return waited if waited.stuck is None else _enact_widely(system, scenario, within)


def _enact_widely(system: y.System, scenario: y.Scenario, within: Callable[[int], bool]) -> Enacted:
    """Try the script's own values and those that the solver suggests, and only then all values."""
    from dsmc.traces.scenarios.guide import find_guidance

    machine = _offer_arguments(system, scenario)
    guidance = find_guidance(machine, scenario)
    found = _follow_guidance(machine, scenario, guidance, within)
    if found.stuck is None or not guidance.doubt:
        return found
    if may_enumerate(system):
        with suppress(TooManyChoices):
            return _Play(machine.exact, within).enact(scenario)
    return replace(found, complete=False, doubt=guidance.doubt)


def _follow_guidance(
    machine: PythonMachine, scenario: y.Scenario, guidance: Guidance, within: Callable[[int], bool]
) -> Enacted:
    """Follow a script along the suggested run, and without it if that run does not fit the lines."""
    found = _Play(machine, within, guidance.states).enact(scenario)
    if found.stuck is None:
        return found
    if guidance.doubt:
        return _Play(machine, within).enact(scenario)
    if found.stuck < guidance.most_lines:  # it is impossible, but perhaps only at a later line
        other = _Play(machine, lambda n: n <= _UNGUIDED_STATES and within(n)).enact(scenario)
        if other.stuck is None or other.stuck > found.stuck:
            return replace(found, first=other.first, steps=other.steps, stuck=other.stuck)
    return found


def _offer_arguments(system: y.System, scenario: y.Scenario) -> PythonMachine:
    """Return a new machine with the script's own values, which would slow down every other replay."""
    machine = build_machine(system)
    for line in scenario.steps:
        if isinstance(line, y.Take) and line.sort == "action":
            given = {name: v for name, v in line.labels if not isinstance(v, PartialValue)}
            for action in list_beginning_actions(system, line):
                machine.offer(
                    (param.name, given[param.name], param.type)
                    for param in action.params
                    if param.name in given and is_wide_domain(param.domain)
                )
    return machine


class _Play:
    """Follows one script. With a `route`, a `...` passes only through states that have its values.

    With `waits`, it only lets time pass, by those leaps.
    """

    def __init__(
        self,
        machine: PythonMachine,
        within: Callable[[int], bool],
        route: Sequence[dict[str, Value]] | None = None,
        waits: Leaper | None = None,
        gap_states: float = math.inf,
    ) -> None:
        self._machine, self._route, self._waits = machine, route, waits
        self._within = within
        self._gap_states = gap_states
        self._has_cut_gap = False
        self._exact_lines = 0
        self._seen = 0
        self._complete = True
        self._undefined: tuple[str, ...] = ()
        self._vacuous = False
        self._has_error = False
        #: Can an earlier line have duplicated a message?
        self._has_copies = False
        #: Has a step of an earlier line merged a message with an identical one?
        self._has_merged = False

    def enact(self, scenario: y.Scenario) -> Enacted:
        initial, violated = self._machine.initial()
        if not initial:
            return Enacted((), (), 0, complete=True, undefined=(CUT_SHORT,), vacuous=True)
        self._has_error = self._machine.error in violated
        stages = [_Stage({start: (start, None) for start in map(_Position, initial)}, {})]
        is_exact = self._starts_exactly()
        for number, line in enumerate(scenario.steps):
            if is_exact:
                self._exact_lines = number + 1
            stage = self._after(stages[-1], line, loosely=scenario.impossible)
            is_last = number == len(scenario.steps) - 1
            if all(is_last and one.remainder.is_interrupted for one in stage.came_from):
                return self._result(stages, number)
            stages.append(stage)
            self._has_copies |= stage.is_open or is_fault(line, "duplicate")
            is_exact = is_exact and not (self._has_copies or self._has_merged)
        return self._result(stages, None)

    def _starts_exactly(self) -> bool:
        """Return whether a merge of identical messages would be noticed, and initialisation has none."""
        if self._machine.is_sampled or self._route is not None:
            return False  # some steps are not tried
        return not (self._machine.system.enough and _merges(self._machine.starts.values()))

    def _result(self, stages: list[_Stage], stuck: int | None) -> Enacted:
        """The run to a position of the last stage, preferably one whose last step is complete."""
        position = min(stages[-1].positions(), key=lambda one: one.remainder.is_interrupted)
        steps: list[TracedStep] = []
        for stage in reversed(stages):
            while position not in stage.came_from:
                after, position = position.state, stage.inside[position]
                steps.append(self._find_step(position.state, after))
            position, taken = stage.came_from[position]
            steps += [taken] if taken else []
        undefined = (*self._undefined, CUT_SHORT) if self._has_error else self._undefined
        is_open = self._vacuous or self._has_error
        may_lack_run = self._has_cut_gap and stuck is not None
        return Enacted(
            position.state,
            tuple(reversed(steps)),
            stuck,
            complete=self._complete and not may_lack_run,
            undefined=undefined,
            vacuous=is_open,
            doubt=CUT_GAP if may_lack_run else "",
            exact_lines=self._exact_lines,
        )

    def _find_step(self, here: State, there: State) -> TracedStep:
        steps = self._machine.list_steps_between(here, there)
        step = steps[0] if steps else Ticks(self._machine).find_leap(here, there)
        assert step is not None
        return step

    # ------------------------------------------------------------ stages

    def _after(self, stage: _Stage, line: y.ScriptStep, *, loosely: bool) -> _Stage:
        positions = list(stage.positions())
        match line:
            case y.AnySteps():
                kept = {p._replace(remainder=Remainder(p.remainder.parts)): p for p in positions}
                inside = self._closure(list(kept))
                return _Stage({new: (old, None) for new, old in kept.items()}, inside, is_open=True)
            case y.Expectation():
                return self._expect(positions, line)
            case y.Take():
                positions = self._thin_out(positions)
                return self._take(positions, line, after_gap=stage.is_open, loosely=loosely)

    def _take(
        self, positions: list[_Position], line: y.Take, *, after_gap: bool, loosely: bool
    ) -> _Stage:
        found: dict[_Position, tuple[_Position, TracedStep | None]] = {}
        is_duplicate = is_fault(line, "duplicate")
        may_strike_copy = is_duplicate or (self._has_copies and is_fault(line, "lose"))
        for position in positions:
            if not self._may_go_on():
                break
            state, remainder, spent = position
            for rest in continue_step(self._machine.system, remainder, line):
                found.setdefault(_Position(state, rest, spent), (position, None))
            if remainder.is_interrupted:
                continue
            matches = list(
                find_matches(self._machine, state, line, after_gap=after_gap, loosely=loosely)
            )
            self._has_merged |= _merges(step.events for step, _ in matches)
            for step, rest in matches:
                if step.target is None:
                    self._has_error = True
                else:
                    found.setdefault(_Position(step.target, rest, spent), (position, step))
            if may_strike_copy and can_be_copied(self._machine, state, line):
                losses = (step for step, _ in matches if step.target is not None)
                costs = (self._list_budgets(state, loss) for loss in losses)
                for cost in [()] if is_duplicate else costs:
                    found.setdefault(_Position(state, spent=spent + cost), (position, None))
        return _Stage({new: old for new, old in found.items() if self._is_within_budget(new)}, {})

    def _list_budgets(self, state: State, step: TracedStep) -> tuple[str, ...]:
        """Return the variables of the budgets that a step spends. A node that already omits spends none."""
        assert step.target is not None
        before = self._machine.decode(state)
        after = self._machine.decode(step.target)
        budgets = y.Purpose.BUDGET.select(self._machine.system.variables)
        return tuple(name for name in sorted(budgets) if before[name] != after[name])

    def _is_within_budget(self, position: _Position) -> bool:
        state, _, spent = position
        return all(spent.count(name) <= self._machine.decode(state)[name] for name in spent)

    def _closure(self, level: list[_Position]) -> dict[_Position, _Position]:
        """What any steps lead to, breadth-first: each further position and the position before it."""
        known = {_Position(p.state, spent=p.spent) for p in level}
        found: dict[_Position, _Position] = {}
        while level:
            if len(found) >= self._gap_states:
                self._has_cut_gap = True
                break
            reached: list[_Position] = []
            for position in level:
                poll()
                successors: list[State] = []
                violated: list[int] = []
                is_full = self._machine.is_sampled and len(found) >= _SAMPLED_STATES
                if not is_full and self._may_go_on():
                    successors += self._list_leaps(position.state)
                    if not self._waits:
                        self._machine.expand(position.state, successors, violated)
                self._has_error |= self._machine.error in violated
                for target in (
                    _Position(state, spent=position.spent)
                    for state in filter(self._is_on_route, successors)
                ):
                    if target not in known and self._is_within_budget(target):
                        known.add(target)
                        found[target] = position
                        reached.append(target)
            level = reached
        return found

    def _list_leaps(self, state: State) -> Iterator[State]:
        """Yield the end of the next wait, or the states of the route to which a leap leads."""
        machine = self._machine
        if self._waits and (ticks := self._waits.measure(state)):
            yield self._waits.take(state, ticks)
        elif self._route and machine.leaps:
            values = machine.decode(state)
            targets = (machine.encode(values | one) for one in self._route)
            yield from (target for target in targets if machine.is_wait(state, target))

    def _thin_out(self, positions: list[_Position]) -> list[_Position]:
        """Each line would multiply the positions by the values that its step samples."""
        others = positions[_OFF_ROUTE:]
        return [*positions[:_OFF_ROUTE], *(one for one in others if self._is_on_route(one.state))]

    def _is_on_route(self, state: State) -> bool:
        if self._route is None:
            return True
        values = self._machine.decode(state).items()
        return any(one.items() <= values for one in self._route)

    def _may_go_on(self) -> bool:
        self._seen += 1
        self._complete = self._complete and self._within(self._seen)
        return self._complete

    def _expect(self, positions: list[_Position], line: y.Expectation) -> _Stage:
        good, errors = [], []
        for position in positions:
            world = make_world(self._machine.system, self._machine.decode(position.state))
            try:
                if evaluate(line.expr, world):
                    good.append(position)
            except RangeError as error:
                errors.append(error.reason)
        if errors:
            self._vacuous = len(errors) == len(positions)
            where = "" if self._vacuous else " in some states"
            self._undefined += (
                f"the `expect` on line {line.span.line} is undefined{where} ({errors[0]})",
            )
        return _Stage({position: (position, None) for position in good}, {})


def _merges(steps: Iterable[tuple[Event, ...]]) -> bool:
    """Return whether a step with some of these events merges a message with an identical one."""
    return any(event.kind in MERGE_MARKS for events in steps for event in events)
