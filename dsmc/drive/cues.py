"""Takes a known step again from another state, or with other values for its wide choices."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, TypeAlias

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.codec import Register, encode
from dsmc.backends.python.access import ValueLister
from dsmc.backends.python.events import CHOICE, INTERNAL_CHOICE, Chosen, Event
from dsmc.backends.python.generate import generate_traced
from dsmc.backends.python.machine import PythonMachine, RawStep, TracedStep
from dsmc.base.caching import cached_property
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.engine.simulate import Choice
from dsmc.ir import types as t
from dsmc.ir.names import written
from dsmc.ir.system import Action, System
from dsmc.ir.width import WideChoices, chooses_widely, has_wide_integer

#: Returns the value of a wide choice, given its name, its type, and how many of that name precede it
#: in the step. None stands for the lowest value.
WideValues: TypeAlias = Callable[[str, t.Type, int], t.Value | None]


class ChosenValue(NamedTuple):
    """The value of a parameter or a `pick`, or the branch of an `either`."""

    name: str
    value: t.Value
    type: t.Type


class Cue(NamedTuple):
    """A step apart from its states. Without an action, it is the initialisation."""

    action: Action | None
    arguments: Sequence[ChosenValue]
    choices: Sequence[ChosenValue]
    #: Those of the original step, which break ties between steps with the same decisions.
    events: Sequence[Event] = ()

    @property
    def decisions(self) -> tuple[ChosenValue, ...]:
        """The arguments, and then the choices."""
        return (*self.arguments, *self.choices)

    def find_wide_value(self, name: str, _: t.Type, turn: int) -> t.Value | None:
        """See `WideValues`."""
        values = [wide.value for wide in self.list_wide_decisions() if wide.name == name]
        return values[turn] if turn < len(values) else None

    def list_wide_decisions(self) -> list[ChosenValue]:
        """Return the decisions that contain wide integers, in order."""
        return [decision for decision in self.decisions if has_wide_integer(decision.type)]


def make_cue(step: TracedStep) -> Cue:
    """Return the cue that repeats a step."""
    parameters = step.labels[: len(step.action.params)]
    arguments = [ChosenValue(written(name), value, of) for name, value, of in parameters]
    return make_start_cue(step.events)._replace(action=step.action, arguments=arguments)


def make_start_cue(events: Sequence[Event]) -> Cue:
    """Return the cue that repeats the initialisation with these events."""
    marks = (mark for mark in Chosen.among(events) if mark.kind in (CHOICE, INTERNAL_CHOICE))
    choices = [ChosenValue(mark.text, mark.value, mark.type) for mark in marks]
    return Cue(action=None, arguments=(), choices=choices, events=events)


class CuedMachine(LeapingMachine):
    """A machine in which each wide choice takes one given value.

    It borrows the code of all other actions from a `twin` for the same system, if it has one.
    """

    def __init__(self, system: System, twin: PythonMachine | None = None) -> None:
        super().__init__(system, self._sample)
        self._twin = twin
        self._wide_values: WideValues = Cue(None, (), ()).find_wide_value
        self._restarts = 0

    @cached_property
    def _traced(self) -> dict[str, Any]:
        """The generated code. Actions that the twin lends are emptied first, to save compiling them."""
        actions = list(self.system.actions)
        borrowed = {}
        if self._twin:
            for number, code in enumerate(self._twin.raw_actions):
                if not chooses_widely(actions[number]):
                    borrowed[number] = code
                    actions[number] = replace(actions[number], body=())

        system = replace(self.system, actions=tuple(actions))
        module = self._compiled(generate_traced(system, self.layout, self._pool))
        module["actions"] = [borrowed.get(n, own) for n, own in enumerate(module["actions"])]
        return module

    def count_samples(self) -> int:
        """See `PythonMachine`."""
        return self._restarts

    def list_starts(self, values: WideValues) -> list[State]:
        """Return the initial states for some wide values. `starts` then has their events."""
        self._wide_values = values
        self._restarts += 1
        return list(self.starts)

    def list_steps(
        self, state: State, action: Action, values: WideValues
    ) -> list[tuple[Choice, RawStep]]:
        """Return the steps of an action for some wide values."""
        self._wide_values = values
        return list(self.generate_choices(state, [self._number(action)]))

    def follow_start(self, cue: Cue) -> State | None:
        """Return the initial state that is most like that of a cue, if there is one."""

        def rate(state: State) -> _Similarity:
            return _measure_similarity(make_start_cue(self.starts[state]), cue)

        return max(self.list_starts(cue.find_wide_value), key=rate, default=None)

    def follow(self, state: State, cue: Cue) -> tuple[Choice, RawStep] | None:
        """Return the step that has the arguments of a cue and most of its choices, if there is one."""
        assert cue.action is not None
        step_by_similarity: dict[_Similarity, tuple[Choice, RawStep]] = {}
        for choice, step in self.list_steps(state, cue.action, cue.find_wide_value):
            actual = make_cue(self.decode_step(step))
            if all(argument in actual.arguments for argument in cue.arguments):
                step_by_similarity.setdefault(_measure_similarity(actual, cue), (choice, step))
        if not step_by_similarity:
            return None
        return step_by_similarity[max(step_by_similarity)]

    def _sample(self, _step: WideChoices, _state: Any) -> ValueLister:
        """Return the function from which generated code gets the values of the wide choices in a step."""
        turns: Counter[str] = Counter()  # the choices of each name on the current path

        def list_values(name: str, of: t.Type, *bounds: int) -> Iterator[Register]:
            """Yield the given value of a choice, or the lowest if that is missing or out of bounds."""
            name = written(name)
            value = self._wide_values(name, of, turns[name])
            if bounds:
                low, high = bounds
                if low > high:
                    return
                if value is None or not low <= value <= high:
                    value = low
            elif value is None:
                value = t.default(of)

            turns[name] += 1
            yield encode(of, value)  # the rest of the step runs here
            turns[name] -= 1

        return list_values


class _Similarity(NamedTuple):
    """How much two steps of one action have in common. Earlier fields matter more."""

    equal_choices: int
    has_same_event_kinds: bool
    equal_events: int


def _measure_similarity(actual: Cue, wanted: Cue) -> _Similarity:
    choices = zip(actual.choices, wanted.choices, strict=False)
    actual_kinds = [(event.kind, event.text) for event in actual.events]
    wanted_kinds = [(event.kind, event.text) for event in wanted.events]
    return _Similarity(
        equal_choices=sum(first == second for first, second in choices),
        has_same_event_kinds=actual_kinds == wanted_kinds,
        equal_events=sum(event in actual.events for event in wanted.events),
    )
