"""Judges the guarantees of a spec on a run that matches the logs.

The search for that run leaves the guarantees out, because their observers would make equal states differ.
So the spec is lowered again with its observers, and that system repeats each step of the run.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple, cast

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, enforce, poll
from dsmc.engine.machine import State
from dsmc.frontend.readings import StatedReading
from dsmc.ir import system as y
from dsmc.ir.history import UNDECIDED, Promise
from dsmc.ir.protocol import Program
from dsmc.log.choices import Choices
from dsmc.log.monitors import add_monitors, lower_without_fairness
from dsmc.log.moves import find_plain_bags
from dsmc.log.properties import name_safety_part
from dsmc.log.raw import RawMark, get_action_number, get_marks, get_target
from dsmc.log.replay import Replay, SetAside, find_violations, list_steps, without_joins
from dsmc.log.report import UncheckedProperty

#: The time for one run. Most observers store the whole history, so a long log could take hours.
_SECONDS = 30

_NOT_REPEATED = "the run could not be repeated with its history"
TOO_HARD = "the history is too hard to decide"


class Judgement(NamedTuple):
    """What the observers say of a run."""

    #: The run in the system with the observers. It stops early if some guarantees are `unchecked`.
    run: Replay
    #: Each violated guarantee, with the number of steps after which it is violated.
    violations: list[tuple[y.Property, int]]
    unchecked: list[UncheckedProperty]


class GuaranteeJudge:
    """Repeats the runs of a `plain` machine, whose `program` was lowered without the `promises`."""

    def __init__(
        self,
        program: Program,
        promises: Sequence[Promise],
        plain: PythonMachine,
        choices: Choices,
        readings: Sequence[StatedReading] = (),
    ) -> None:
        promises = (*promises, *(stated.promise for stated in readings if stated.promise))
        #: The program with the guarantees and their readings.
        self.program = replace(program, promises=promises)
        self._weaker = {stated.name: stated.requires for stated in readings}
        self._plain = plain
        self._plain_choices = choices
        self._names = [name_safety_part(promise) for promise in promises]
        self._prefixes = tuple(f"{promise.history}." for promise in promises)
        self._follower: _Follower | None = None
        #: The latest run and its judgement, which the search for its end needs again.
        self._latest: tuple[Replay, Judgement] | None = None

    @property
    def _machine(self) -> PythonMachine:
        assert self._follower is not None
        return self._follower.machine

    @cached_property
    def system(self) -> y.System:
        """The system with the observers, and with its wide choices as written. Raises `Mistakes`."""
        return add_monitors(lower_without_fairness(self.program))

    def summarise(self, run: Replay) -> Hashable:
        """Return a key that is equal for runs that have the same actions and the same history."""
        return tuple(
            (get_action_number(step), *self._list_history_events(step)) for step in run.steps
        )

    def _list_history_events(self, step: RawStep) -> Iterator[RawMark]:
        for mark in get_marks(step):
            _, _, _, text = mark
            if text.startswith(self._prefixes):
                yield mark

    def judge(self, run: Replay) -> Judgement:
        """Judge a run. If that stops early, the violations up to then still count."""
        if self._latest is None or self._latest[0] is not run:
            self._latest = run, self._judge_anew(run)
        return self._latest[1]

    def _judge_anew(self, run: Replay) -> Judgement:
        repeated = Replay(states=[], positions=run.positions, steps=[])
        try:
            with enforce(_SECONDS):
                self._follower = self._follower or _Follower(self.system, self._plain)
                self._follower.choices.copy_offers(self._plain_choices)
                obstacle = self._follower.repeat(run, repeated)
                repeated = repeated._replace(set_aside=self._follower.list_set_aside(run))
        except LimitReached as error:
            obstacle = f"{error} was reached"
        except Mistakes as mistakes:
            obstacle = mistakes.diagnostics[0].message

        violations = self._list_violations(repeated)
        violated = {prop.name for prop, _ in violations}
        if obstacle:
            reasons = dict.fromkeys(self._names, obstacle)
        else:
            reasons = dict.fromkeys(self._list_undecided(repeated.states[-1]), TOO_HARD)
        unchecked = [
            UncheckedProperty(name, reason)
            for name, reason in reasons.items()
            if name not in violated
        ]
        return Judgement(repeated, violations, unchecked)

    def _list_violations(self, run: Replay) -> list[tuple[y.Property, int]]:
        if not run.states:
            return []
        found = list(find_violations(self._machine, run, only=self._names))
        violated = {prop.name for prop, _ in found}
        # The run of a weaker guarantee explains the violation of its readings too.
        return [
            (prop, length)
            for prop, length in found
            if violated.isdisjoint(self._weaker.get(prop.name, ()))
        ]

    def _list_undecided(self, state: State) -> Iterator[str]:
        values = self._machine.decode(state)
        for observer in self._machine.system.observers:
            name = name_safety_part(observer.promise)
            if name in self._names and values[observer.variable] == UNDECIDED:
                yield name


class _Follower:
    """The system with the observers, and how its states and steps correspond to those without."""

    def __init__(self, observed: y.System, plain: PythonMachine) -> None:
        self._plain = plain
        self.choices = Choices()
        self.machine = LeapingMachine(self.choices.narrow(observed))
        self.choices.attach(self.machine)

        system = self.machine.system
        self._action_numbers = {action.name: n for n, action in enumerate(system.actions)}
        plain_types = {variable.name: variable.type for variable in plain.system.variables}
        self._common = {v.name for v in system.variables if plain_types.get(v.name) == v.type}

        # A replayed run lacks the messages that no later step receives, so these bags are copied from it.
        plain_places = {name: place for place, name in find_plain_bags(plain).items()}
        self._bag_places = {
            place: plain_places[name]
            for place, (name, _) in enumerate(self.machine.layout.boxed, 1)
            if name in plain_places and name in self._common
        }
        self._compared = sorted(self._common - plain_places.keys())

    def repeat(self, run: Replay, repeated: Replay) -> str:
        """Append the states and steps of a run to `repeated`. Return why that stopped early, if it did."""
        start = self._translate_start(run.states[0])
        if start is None:
            return _NOT_REPEATED
        repeated.states.append(start)

        for step in run.steps:
            poll()
            state = repeated.states[-1]
            number = self._action_numbers.get(
                self._plain.system.actions[get_action_number(step)].name
            )
            if number is None:
                return _NOT_REPEATED
            found = self._find_equal_step(number, state, step)
            if found is None:
                return self._explain_missing_step(number, state)
            repeated.steps.append(found)
            repeated.states.append(get_target(found))
        return ""

    def list_set_aside(self, run: Replay) -> list[SetAside]:
        """Return the messages that the repeated run lacks too."""
        return [aside for aside in run.set_aside if aside.channel in self._common]

    def _translate_start(self, plain_state: State) -> State | None:
        """Return the first state with its observers. The run of one id may begin after the initial state."""
        starts = [state for state, _ in self.machine.raw_starts]
        equal_starts = [state for state in starts if self._is_equal(state, plain_state)]
        candidates = equal_starts or starts
        if not candidates:
            return None

        plain_values = self._plain.decode(plain_state)
        values = self.machine.decode(candidates[0])
        values.update({name: plain_values[name] for name in self._common})
        return self.machine.layout.encode(values)

    def _find_equal_step(self, number: int, state: State, plain_step: RawStep) -> RawStep | None:
        """Return a step of an action that does all that a step without the observers does."""
        plain_marks = without_joins(get_marks(plain_step))
        plain_target = get_target(plain_step)
        for _, labels, marks, target in list_steps(self.machine, number, state):
            if _is_subsequence(plain_marks, marks) and self._is_equal(target, plain_target):
                return number, labels, marks, self._copy_bags(target, plain_target)
        return None

    def _is_equal(self, state: State, plain_state: State) -> bool:
        values = self.machine.decode(state)
        plain_values = self._plain.decode(plain_state)
        return all(values[name] == plain_values[name] for name in self._compared)

    def _copy_bags(self, state: Any, plain_state: Any) -> State:
        if not self._bag_places:
            return cast("State", state)
        parts = list(state)
        for place, plain_place in self._bag_places.items():
            parts[place] = plain_state[plain_place]
        return tuple(parts)

    def _explain_missing_step(self, number: int, state: State) -> str:
        """An observer rejects an ill-formed history, such as one that sends a message twice."""
        action = self.machine.system.actions[number]
        for step in self.machine.steps_from(state, [action]):
            if step.target is None:
                return f"a step of the run has a range error ({step.error})"
        return _NOT_REPEATED


def _is_subsequence(part: Iterable[RawMark], whole: Iterable[RawMark]) -> bool:
    remaining = iter(whole)
    return all(mark in remaining for mark in part)
