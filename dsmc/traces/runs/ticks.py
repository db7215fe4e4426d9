"""Takes ticks at a fraction of the cost of other steps, and many of them as one step.

A *tick* advances time by one unit. A *wait* is a series of ticks with no other step between them. A *leap*
is a wait whose result is computed at once, without the states in between (see `backends.accelerated.leaps`).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from weakref import WeakKeyDictionary

from dsmc.backends.python.machine import Leaper, PythonMachine, RawStep, StepKey, TracedStep
from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.base.limits import poll, polled
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.ir.build import quantify
from dsmc.ir.expr import Quantifier, substitute
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Construct, Invariant, Kind

#: Fewer consecutive ticks are recorded and replayed one by one.
SHORTEST = 30
#: A run with delay steps gets single ticks up to this number, and otherwise keeps its waits as leaps.
MOST_TICKS = 5_000
#: The ticks of a leap that are taken one by one: its first, and so many more at equal distances.
_CONFIRMED = 16
_watching: WeakKeyDictionary[PythonMachine, Leaper | None] = WeakKeyDictionary()


class Schedule(Frozen):
    """Consecutive ticks. There are several `clocks` only if they drift, and `order` indexes them.

    With a `leap`, the only entry of `order` stands for that many ticks.
    """

    clocks: tuple[StepKey, ...]
    order: tuple[int, ...]
    leap: int = 0


class Wait(TracedStep):
    """Consecutive ticks as one step, with the state after each tick or leap. It has the first's action."""

    schedule: Schedule = Schedule((), ())
    states: tuple[State, ...] = ()

    @property
    def ticks(self) -> int:
        """The number of its ticks."""
        return self.schedule.leap or len(self.states)


def count_leaped(step: TracedStep) -> int:
    """Return the ticks of a step that is a leap, and otherwise 0."""
    return step.schedule.leap if isinstance(step, Wait) else 0


def count_ticks(step: TracedStep) -> int:
    """Return the ticks of a wait, and 1 for any other step."""
    return step.ticks if isinstance(step, Wait) else 1


def find_watching_leaps(machine: PythonMachine) -> Leaper | None:
    """Return the leaps within which no invariant and no guard of a timeout changes, if they are known."""
    if machine not in _watching:
        system = machine.system
        watched = [prop.expr for prop in system.properties if isinstance(prop, Invariant)]
        if machine.leaps:
            for action in system.actions:
                if action.origin.kind is Kind.TIMEOUT:
                    guard = substitute(action.guard, dict(action.names))
                    watched.append(quantify(Quantifier.EXISTS, action.params, guard))
        _watching[machine] = machine.build_leaps(watched)
    return _watching[machine]


def is_plain_tick(step: TracedStep) -> bool:
    """Is it a tick in which nothing happens but that clocks, timers and delays advance?"""
    is_tick = step.action.origin.construct is Construct.TICK
    return is_tick and not (step.events or count_leaped(step)) and step.target is not None


def group_ticks(steps: Sequence[TracedStep]) -> list[TracedStep]:
    """Return the steps with a `Wait` for each long series of ticks. Its last tick stays a step of its
    own, so that a replay can leave out a single one.
    """
    grouped: list[TracedStep] = []
    for are_ticks, group in groupby(steps, is_plain_tick):
        *ticks, last = group
        if are_ticks and len(ticks) >= SHORTEST:
            grouped.append(_join(ticks))
        else:
            grouped += ticks
        grouped.append(last)
    return grouped


def list_targets(step: TracedStep) -> Sequence[State]:
    """Return the state after a step, or after each tick of a wait."""
    return step.states if isinstance(step, Wait) else [step.target]


def _join(ticks: Sequence[TracedStep]) -> Wait:
    """Return the wait that consists of some consecutive ticks."""
    clock_numbers: dict[StepKey, int] = {}
    order = [clock_numbers.setdefault(tick.key, len(clock_numbers)) for tick in ticks]
    schedule = Schedule(clocks=tuple(clock_numbers), order=tuple(order))
    states = tuple(tick.target for tick in ticks)
    return Wait(ticks[0].action, (), (), states[-1], schedule=schedule, states=states)


class Ticks:
    """The plain ticks of a machine."""

    def __init__(self, machine: PythonMachine) -> None:
        self._machine = machine
        self._actions = {action.name: action for action in machine.system.actions}
        actions = zip(machine.system.actions, machine.raw_actions, strict=True)
        self._tick_functions = [
            function for action, function in actions if action.origin.construct is Construct.TICK
        ]
        #: A decoded step for the number of each action and its encoded labels.
        self._examples: dict[object, TracedStep] = {}

    def find(self, here: State, there: State) -> TracedStep | None:
        """Return the tick that leads from one state to another, if there is one."""
        for example, target in self._list_enabled(here):
            if target == there:
                return TracedStep(example.action, example.labels, (), there, "")
        return None

    def take(self, state: State, key: StepKey) -> State | None:
        """Return the state after a tick, if that is enabled."""
        for example, target in self._list_enabled(state):
            if example.action.name == key.action and example.labels == key.labels:
                return target
        return None

    def wait(self, state: State, schedule: Schedule) -> Wait | None:
        """Take those ticks of a schedule that are enabled in their turn. Return None if none is."""
        if schedule.leap:
            return self.leap(state, schedule.leap)

        order = []
        states = []
        blocked: set[int] = set()  # the clocks that cannot tick in the current state
        for clock in polled(schedule.order):
            if len(blocked) == len(schedule.clocks) or not is_within(self._machine, state):
                break
            if (target := self.take(state, schedule.clocks[clock])) is None:
                blocked.add(clock)
            else:
                state = target
                order.append(clock)
                states.append(state)
                blocked.clear()
        return self._build_wait(Schedule(schedule.clocks, tuple(order)), states)

    @cached_property
    def key(self) -> StepKey:
        """The key of the tick, in a machine that has leaps."""
        assert self._machine.leaps is not None
        return StepKey(self._machine.leaps.name, ())

    def find_leap(self, here: State, there: State) -> Wait | None:
        """Return the leap from one state to another, if a sample of its ticks confirms it."""
        leaps = self._machine.leaps
        if leaps is None or (ticks := leaps.count(here, there)) < 2:
            return None

        sample = {(ticks - 1) * n // _CONFIRMED for n in range(_CONFIRMED + 1)}
        for count in sample:
            before = leaps.take(here, count) if count else here
            if before is None or self.take(before, self.key) != leaps.take(here, count + 1):
                return None
        return self._build_wait(Schedule((self.key,), order=(0,), leap=ticks), [there])

    def leap(self, state: State, most: int, *, once: bool = False) -> Wait | None:
        """Take up to `most` ticks in as few leaps as possible, or in one. Return None if none is enabled."""
        machine = self._machine
        leaps = find_watching_leaps(machine) or machine.leaps
        if leaps is None:
            return None

        states = []
        left = most
        while left and is_within(machine, state):
            poll()
            if self.take(state, self.key) is None:
                break  # an instrumented machine may have changed the guard of its own tick
            ticks = leaps.measure(state, left)
            if not ticks:
                break
            state = leaps.take(state, ticks)
            states.append(state)
            left -= ticks
            if once:
                break
        return self._build_wait(Schedule((self.key,), order=(0,), leap=most - left), states)

    def idle(self, state: State, key: StepKey, most: int) -> Wait | None:
        """Repeat a tick up to `most` times, until it enables or disables another step."""
        moves_at_start = self._count_moves(state)
        states: list[State] = []
        while len(states) < most and is_within(self._machine, state):
            poll()
            if self._count_moves(state) != moves_at_start:
                break
            state = self.take(state, key)
            if state is None:
                break
            states.append(state)
        return self._build_wait(Schedule((key,), order=(0,) * len(states)), states)

    def _count_moves(self, state: State) -> tuple[tuple[int, int], int]:
        """Return the numbers of a state's steps, by kind and in total."""
        successors: list[State] = []
        return self._machine.expand(state, successors, []), len(successors)

    def _build_wait(self, taken: Schedule, states: Sequence[State]) -> Wait | None:
        if not states:
            return None
        action = self._actions[taken.clocks[taken.order[0]].action]
        return Wait(action, (), (), states[-1], schedule=taken, states=tuple(states))

    def _list_enabled(self, state: State) -> Iterator[tuple[TracedStep, State]]:
        """Yield an example of each enabled tick, and where it leads from this state."""
        steps: list[RawStep] = []
        for append_steps in self._tick_functions:
            try:  # noqa: SIM105 - `suppress` would double the cost of a tick
                append_steps(state, steps, [(), (), ""])
            except RangeError:
                pass

        for step in steps:
            action, labels, events, target = step
            if events:
                continue  # it is not a plain tick
            example = self._examples.get((action, labels))
            if example is None:
                example = self._machine.decode_step(step)
                self._examples[action, labels] = example
            yield example, target
