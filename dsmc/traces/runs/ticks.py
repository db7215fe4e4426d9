"""Takes ticks at a fraction of the cost of other steps, and many of them as one step."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from weakref import WeakKeyDictionary

from dsmc.backends.python.leaps import Leaps, build_leaps
from dsmc.backends.python.machine import PythonMachine, RawStep, StepKey, TracedStep
from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen
from dsmc.base.limits import poll, polled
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
_watching: WeakKeyDictionary[PythonMachine, Leaps | None] = WeakKeyDictionary()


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


def find_watching_leaps(machine: PythonMachine) -> Leaps | None:
    """Return the leaps within which no invariant and no guard of a timeout changes, if they are known."""
    if machine not in _watching:
        system = machine.system
        watched = [prop.expr for prop in system.properties if isinstance(prop, Invariant)]
        watched += (
            quantify(Quantifier.EXISTS, one.params, substitute(one.guard, dict(one.names)))
            for one in (system.actions if machine.leaps else ())
            if one.origin.kind is Kind.TIMEOUT
        )
        _watching[machine] = build_leaps(system, PythonMachine, watched)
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
        grouped += [_join(ticks), last] if are_ticks and len(ticks) >= SHORTEST else [*ticks, last]
    return grouped


def list_targets(step: TracedStep) -> Sequence[State]:
    """Return the state after a step, or after each tick of a wait."""
    return step.states if isinstance(step, Wait) else [step.target]


def _join(ticks: Sequence[TracedStep]) -> Wait:
    clocks: dict[tuple[str, object], int] = {}
    order = [clocks.setdefault((one.action.name, one.labels), len(clocks)) for one in ticks]
    schedule = Schedule(tuple(map(StepKey._make, clocks)), tuple(order))
    states = tuple(tick.target for tick in ticks)
    return Wait(ticks[0].action, (), (), states[-1], schedule=schedule, states=states)


class Ticks:
    """The plain ticks of a machine."""

    def __init__(self, machine: PythonMachine) -> None:
        self._machine = machine
        self._actions = {action.name: action for action in machine.system.actions}
        actions = zip(machine.system.actions, machine.raw_actions, strict=True)
        self._takers = [take for one, take in actions if one.origin.construct is Construct.TICK]
        #: A decoded step for the number of each action and its encoded labels.
        self._examples: dict[object, TracedStep] = {}

    def find(self, here: State, there: State) -> TracedStep | None:
        """Return the tick that leads from one state to another, if there is one."""
        for like, target in self._list(here):
            if target == there:
                return TracedStep(like.action, like.labels, (), there, "")
        return None

    def take(self, state: State, key: StepKey) -> State | None:
        """Return the state after a tick, if that is enabled."""
        for like, target in self._list(state):
            if like.action.name == key.action and like.labels == key.labels:
                return target
        return None

    def wait(self, state: State, schedule: Schedule) -> Wait | None:
        """Take those ticks of a schedule that are enabled in their turn. Return None if none is."""
        if schedule.leap:
            return self.leap(state, schedule.leap)
        order, states = [], []
        is_within, blocked = self._machine.is_within, set[int]()
        for clock in polled(schedule.order):
            if len(blocked) == len(schedule.clocks) or (is_within and not is_within(state)):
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
        for count in {(ticks - 1) * n // _CONFIRMED for n in range(_CONFIRMED + 1)}:
            before = leaps.take(here, count) if count else here
            if before is None or self.take(before, self.key) != leaps.take(here, count + 1):
                return None
        return self._build_wait(Schedule((self.key,), (0,), ticks), [there])

    def leap(self, state: State, most: int, *, once: bool = False) -> Wait | None:
        """Take up to `most` ticks in as few leaps as possible, or only `once`. Return None if time waits."""
        machine, states, left = self._machine, list[State](), most
        if (leaps := find_watching_leaps(machine) or machine.leaps) is None:
            return None
        is_within = machine.is_within
        while left and not (once and states) and (not is_within or is_within(state)):
            poll()
            # An instrumented machine may have changed the guard of its own tick.
            if self.take(state, self.key) is None or not (ticks := leaps.measure(state, left)):
                break
            state, left = leaps.take(state, ticks), left - ticks
            states.append(state)
        return self._build_wait(Schedule((self.key,), (0,), most - left), states)

    def idle(self, state: State, key: StepKey, most: int) -> Wait | None:
        """Repeat a tick up to `most` times, until it enables or disables another step."""
        first, states = self._count_moves(state), list[State]()
        is_within = self._machine.is_within
        while len(states) < most and (not is_within or is_within(state)):
            poll()
            if self._count_moves(state) != first or (target := self.take(state, key)) is None:
                break
            state = target
            states.append(state)
        return self._build_wait(Schedule((key,), (0,) * len(states)), states)

    def _count_moves(self, state: State) -> tuple[tuple[int, int], int]:
        successors: list[State] = []
        return self._machine.expand(state, successors, []), len(successors)

    def _build_wait(self, taken: Schedule, states: Sequence[State]) -> Wait | None:
        if not states:
            return None
        action = self._actions[taken.clocks[taken.order[0]].action]
        return Wait(action, (), (), states[-1], schedule=taken, states=tuple(states))

    def _list(self, state: State) -> Iterator[tuple[TracedStep, State]]:
        """Yield an example of each enabled tick, and where it leads from this state."""
        found: list[RawStep] = []
        for take in self._takers:
            try:  # noqa: SIM105 - `suppress` would double the cost of a tick
                take(state, found, [(), (), ""])
            except RangeError:
                pass
        for raw in found:
            if not raw[2]:
                if (like := self._examples.get(raw[:2])) is None:
                    like = self._examples[raw[:2]] = self._machine.decode_step(raw)
                yield like, raw[3]
