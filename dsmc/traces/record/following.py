"""Takes recorded steps again: from other states, in another order, or in a related system.

A step is recognised by its action and the values of its parameters. These leave the choices inside
the action open, so one recorded step may lead to several states.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Hashable, Iterable, Mapping
from dataclasses import dataclass
from functools import cache

from dsmc.backends.python.machine import PythonMachine, RawStep, TracedStep
from dsmc.base.limits import poll
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.names import DUE
from dsmc.ir.types import Type, Value
from dsmc.traces.record.faulty import fault_in
from dsmc.traces.runs.ticks import Schedule, Ticks, Wait, list_targets


@dataclass(slots=True, eq=False)
class Path:
    """A run that ends in `state`. It links to its prefix, so extending it copies nothing."""

    state: State
    step: TracedStep | None = None
    previous: Path | None = None
    faults: int = 0

    def extend(self, step: TracedStep) -> Path:
        """Return the run with one more step."""
        return Path(step.target, step, self, self.faults + bool(fault_in(step)))

    def list_states(self) -> tuple[State, ...]:
        """Return the states from the first to the last."""
        first, *rest = self._list_prefixes()
        states = [first.state]
        for path in rest:
            states += list_targets(path.step) if path.step else ()
        return tuple(states)

    def list_steps(self) -> tuple[TracedStep, ...]:
        """Return the steps from the first to the last."""
        return tuple(path.step for path in self._list_prefixes() if path.step)

    def _list_prefixes(self) -> list[Path]:
        prefixes = [self]
        while previous := prefixes[-1].previous:
            prefixes.append(previous)
        return prefixes[::-1]


class Follower:
    """Finds the steps of a machine that repeat recorded ones.

    `identify` gives what must be equal in the parameters of two steps of an action; by default, all.
    `charge` is called with the name of an action before its steps from a state are first computed,
    `charge_choices` with the number of choices that they tried, and `charge_ticks` with
    the length of each new wait.
    """

    def __init__(
        self,
        machine: PythonMachine,
        identify: Callable[[TracedStep], Hashable] = lambda step: step.labels,
        charge: Callable[[str], None] = lambda _: None,
        charge_ticks: Callable[[int], None] = lambda _: None,
        charge_choices: Callable[[int], None] = lambda _: None,
    ) -> None:
        self.machine = machine
        self._identify = identify
        self._charge = charge
        self._charge_choices = charge_choices
        self._charge_ticks = charge_ticks
        self._ticks = Ticks(machine)
        self._waits: dict[tuple[State, Schedule], Wait | None] = {}
        self._actions = {action.name: action for action in machine.system.actions}
        self._known: dict[tuple[State, str], dict[Hashable, list[RawStep]]] = {}
        #: An action may have thousands of steps from a state, so only those that are taken are decoded.
        self._decode = cache(machine.decode_step)
        self._identities: dict[object, Hashable] = {}
        self._samples = machine.count_samples()

    def forget(self) -> None:
        """Compute all steps anew, because the machine has changed."""
        self._known.clear()
        self._waits.clear()
        self._samples = self.machine.count_samples()

    def list_steps(self, state: State, action: str) -> list[TracedStep]:
        """Return all steps of an action from a state."""
        groups = self._group_steps(state, action).values()
        return [self._decode(raw) for group in groups for raw in group]

    def repeat(self, state: State, action: str, identity: Hashable) -> list[TracedStep]:
        """Return the steps from a state that repeat a recorded one."""
        return list(map(self._decode, self._group_steps(state, action).get(identity, ())))

    def wait(self, schedule: Schedule, state: State) -> list[TracedStep]:
        """Return one step for the ticks of a schedule that are enabled from a state, or none."""
        if (state, schedule) not in self._waits:
            wait = self._waits[state, schedule] = self._ticks.wait(state, schedule)
            self._charge_ticks(len(wait.states) if wait else 0)
        wait = self._waits[state, schedule]
        return [wait] if wait else []

    def advance(self, paths: Iterable[Path], action: str, identity: Hashable) -> list[Path]:
        """Extend runs by a recorded step, and drop those in which it is not enabled."""
        return extend_paths(paths, lambda state: self.repeat(state, action, identity))

    def _group_steps(self, state: State, name: str) -> dict[Hashable, list[RawStep]]:
        """Return the steps of an action from a state, by the identity of their parameters."""
        if self.machine.count_samples() != self._samples:
            self.forget()
        groups = self._known.get((state, name))
        if groups is None:
            groups = {}
            for raw in self._compute_steps(state, name):
                action_and_labels = raw[:2]
                if action_and_labels not in self._identities:
                    self._identities[action_and_labels] = self._identify(self._decode(raw))
                groups.setdefault(self._identities[action_and_labels], []).append(raw)
            self._known[state, name] = groups
        return groups

    def _compute_steps(self, state: State, name: str) -> Iterable[RawStep]:
        """Run an action, and charge for it. No run goes on from outside the state constraint."""
        if name not in self._actions or not is_within(self.machine, state):
            return []
        self._charge(name)
        poll()
        choices_before = self.machine.choices_tried
        steps = self.machine.list_raw_steps(state, by=self._actions[name])
        self._charge_choices(self.machine.choices_tried - choices_before)
        return steps


def extend_paths(
    paths: Iterable[Path], list_steps: Callable[[State], Iterable[TracedStep]]
) -> list[Path]:
    """Extend each run by some steps. Of the runs to one state, keep the first with the fewest faults."""
    best: dict[State, Path] = {}
    for path in paths:
        for longer in map(path.extend, list_steps(path.state)):
            known = best.get(longer.state)
            if known is None or longer.faults < known.faults:
                best[longer.state] = longer
    return list(best.values())


def count_differences(machine: PythonMachine, state: State, recorded: Mapping[str, Value]) -> int:
    """Return how many of the recorded variables have another value in a state."""
    values = machine.decode(state)
    return sum(values[name] != value for name, value in recorded.items())


def encode_arguments(step: TracedStep) -> str:
    """Return the parameters of a step as a JSON list that is the same in every instance of a spec."""
    return json.dumps([_encode_value(of, value) for _, value, of in step.labels])


def _encode_value(value_type: Type, value: Value) -> object:
    """Return a value as JSON data that does not depend on the instance.

    That leaves out the numbering of all nodes and messages, the size of a map, and the remaining delay
    of a message.
    """
    match value_type:
        case t.Enum(_, members):
            return members[value]
        case t.NodeId():
            role, ordinal = t.node_role(value_type, value)
            return [role.name, ordinal]
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            name, fields = t.cases(value_type)[value[0]]
            pairs = zip(fields, value[1:], strict=True)
            return [name, *(_encode_value(kind, v) for (field, kind), v in pairs if field != DUE)]
        case t.Map(key, element):
            entries = zip(t.values(key), value, strict=True)
            given = ((k, v) for k, v in entries if v != t.default(element))
            return [[_encode_value(key, k), _encode_value(element, v)] for k, v in given]
        case t.Seq(element):
            return [_encode_value(element, item) for item in value]
        case t.Set(element) | t.Bag(element):
            return sorted((_encode_value(element, item) for item in value), key=json.dumps)
    return value
