"""Scenarios: is a scripted schedule possible? Its steps are looked for in the reference.

The script is followed for all runs at once: after each of its lines there is a stage, the states
that some run can be in then, each with the state that it came from.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import Frozen
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.faults import BYZANTINE, OMISSIONS, SLOW
from dsmc.ir.names import SELF
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Value
from dsmc.traces.faulty import fault_in


class Enacted(Frozen):
    """What became of a script: a run that follows it all, or how far one gets.

    `stuck` is the number of the first script step that no run takes; `complete` is false if a limit
    was met before that was certain.
    """

    first: Any
    steps: tuple[TracedStep, ...]
    stuck: int | None
    complete: bool
    #: The range errors that made an `expect` false, and whether one `expect` had them in every state.
    undefined: tuple[str, ...] = ()
    vacuous: bool = False


class _Stage(Frozen):
    """Where runs are after a line of the script (None: at the start). `came_from` says for each
    state from which state of the stage before it was reached, or of this one (`inside`).
    """

    line: y.ScriptStep | None
    came_from: dict[State, State]
    inside: dict[State, State]

    def states(self) -> Iterator[State]:
        yield from self.came_from
        yield from self.inside


def enact(
    machine: PythonMachine, scenario: y.Scenario, *, within: Callable[[int], bool]
) -> Enacted:
    """Follow a script from the initial states. `within` says whether so many states may be seen."""
    return _Play(machine, within).enact(scenario)


class _Play:
    def __init__(self, machine: PythonMachine, within: Callable[[int], bool]) -> None:
        self._machine = machine
        self._within = within
        self._functions = {f.name: f for f in machine.system.functions}
        self._seen = 0
        self._complete = True
        self._undefined: tuple[str, ...] = ()
        self._vacuous = False

    def enact(self, scenario: y.Scenario) -> Enacted:
        initial, _ = self._machine.initial()
        stages = [_Stage(None, {state: state for state in initial}, {})]
        for number, line in enumerate(scenario.steps):
            stage = self._after(list(stages[-1].states()), line)
            if not stage.came_from:
                return self._result(stages, number)
            stages.append(stage)
        return self._result(stages, None)

    def _result(self, stages: list[_Stage], stuck: int | None) -> Enacted:
        """The run to the first state of the last stage."""
        state = next(stages[-1].states())
        steps: list[TracedStep] = []
        for stage in reversed(stages):
            while state in stage.inside:
                before = stage.inside[state]
                steps.append(self._taken(before, state, None))
                state = before
            before = stage.came_from[state]
            if isinstance(stage.line, y.Take):
                steps.append(self._taken(before, state, stage.line))
            state = before
        return Enacted(
            state, tuple(reversed(steps)), stuck, self._complete, self._undefined, self._vacuous
        )

    def _taken(self, before: State, after: State, line: y.Take | None) -> TracedStep:
        machine = self._machine
        steps = match_steps(machine, before, line) if line else machine.steps_from(before)
        return next(step for step in steps if step.target == after)

    # ------------------------------------------------------------ stages

    def _after(self, states: list[State], line: y.ScriptStep) -> _Stage:
        match line:
            case y.AnySteps():
                return _Stage(line, {state: state for state in states}, self._closure(states))
            case y.Expectation():
                return self._expect(states, line)
            case y.Take():
                found: dict[State, State] = {}
                for state in states:
                    if not self._may_go_on():
                        break
                    for step in match_steps(self._machine, state, line):
                        found.setdefault(step.target, state)
                return _Stage(line, found, {})

    def _closure(self, states: list[State]) -> dict[State, State]:
        """What any steps lead to, breadth-first: each further state and the one before it."""
        known, found = set(states), {}
        level = states
        while level:
            reached: list[State] = []
            for state in level:
                successors: list[State] = []
                if self._may_go_on():
                    self._machine.expand(state, successors, [])
                for target in successors:
                    if target not in known:
                        known.add(target)
                        found[target] = state
                        reached.append(target)
            level = reached
        return found

    def _may_go_on(self) -> bool:
        self._seen += 1
        self._complete = self._complete and self._within(self._seen)
        return self._complete

    def _expect(self, states: list[State], line: y.Expectation) -> _Stage:
        good, errors = {}, []
        for state in states:
            try:
                if evaluate(line.expr, World(self._functions, self._machine.decode(state))):
                    good[state] = state
            except RangeError as error:
                errors.append(error.reason)
        if errors:
            self._vacuous = len(errors) == len(states)
            where = "" if self._vacuous else " in some states"
            self._undefined += (
                f"the `expect` on line {line.span.line} is undefined{where} ({errors[0]})",
            )
        return _Stage(line, good, {})


# ---------------------------------------------------------------- does a step fit a line?

_PLAIN = (y.Kind.ACTION, y.Kind.REQUEST, y.Kind.TIMEOUT)
#: What a script calls a fault, where that is not its title.
_CALLED = {
    "turns byzantine": BYZANTINE,
    "becomes slow": SLOW,
    "time passes": "tick",
    **dict.fromkeys(OMISSIONS, "lose"),
}
_OF_PROCESS = (y.Kind.STEP, y.Kind.HANDLER, y.Kind.TIMEOUT)


def match_steps(machine: PythonMachine, state: State, line: y.Take) -> list[TracedStep]:
    """Return the steps from a state that match a line of a scenario."""
    system = machine.system
    if (line.sort, line.name) == ("fault", "fault") and line.role:
        role = next(role for role in system.roles if role.name == line.role)
        node = dict(line.labels)[SELF]
        steps = [s for s in machine.steps_from(state) if fault_in(s) and _affects(s, role, node)]
    else:
        actions = [action for action in system.actions if _may_fit(line, action)]
        steps = [step for step in machine.steps_from(state, actions) if _fits(line, step)]
    return [step for step in steps if step.target is not None]


def _affects(step: TracedStep, role: t.Role, node: int) -> bool:
    """Is the fault in the node's own step, in its whole role, or on a link or message to it?"""
    origin, labels = step.action.origin, _labels(step)
    if origin.role:
        return origin.role == role.name and labels.get(origin.node, node) == node
    return role.first + node in {labels.get("to"), *(to for _, _, to in labels.get("cut", ()))}


def _is_global_tick(line: y.Take, origin: y.Origin) -> bool:
    """Clocks without drift tick together, and a detector stabilises, in a step of no node."""
    called = _CALLED.get(origin.title, origin.title)
    return line.sort == "fault" and line.name == called in ("tick", "stabilise") and not origin.role


def _may_fit(line: y.Take, action: y.Action) -> bool:
    """Are some of the steps of an action what the script asks for?"""
    origin = action.origin
    if line.role and origin.role != line.role:
        return _is_global_tick(line, origin)
    match line.sort:
        case "action":
            return origin.kind in _PLAIN and origin.title == line.name
        case "message":
            return origin.fault in ("", BYZANTINE)  # what is made up arrives, too
        case "process":
            label = action.name.rpartition(".")[2].partition("~")[0]
            return origin.kind in _OF_PROCESS and line.name in ("", label)
        case _:
            names = (origin.title, _CALLED.get(origin.title))
            return line.name in names or (line.name == origin.fault == "duplicate")


def _fits(line: y.Take, step: TracedStep) -> bool:
    """Is a step of an action that fits the one that the script asks for?"""
    if line.sort == "message" and _received(step) != line.name:
        return False
    if _is_global_tick(line, step.action.origin):
        return True
    known = _labels(step)
    return all(known.get(name) == value for name, value in line.labels)


def _received(step: TracedStep) -> str:
    for event in step.events:
        if event.kind == "receive":
            return _kind(event.types[2], event.values[2])
    return ""


def _kind(of: t.Type, content: Value) -> str:
    assert isinstance(of, t.Message)
    return str(of.kinds[content[0]].name)


def _labels(step: TracedStep) -> dict[str, Value]:
    """Everything that a script can say of a step."""
    found = {name: value for name, value, _ in step.labels}
    for event in step.events:
        if event.kind in ("receive", "lose", "duplicate", "reorder", "delay"):
            sender, receiver, content = event.values
            of = event.types[2]
            assert isinstance(of, t.Message)
            fields = [f".{name}" for name, _ in of.kinds[content[0]].fields]
            found |= dict(zip(fields, content[1:], strict=True))
            found |= {"from": sender, "to": receiver, "message": _kind(of, content)}
        if event.kind == "partition":
            found["cut"] = event.values[0]
    return found
