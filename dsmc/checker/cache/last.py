"""The last counterexamples of a model: their actions, to be taken again in what the spec is now."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.checker.cache.store import Store
from dsmc.engine.judge import is_within
from dsmc.engine.lookout import Lookout
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.frontend.project import Job
from dsmc.ir import types as t
from dsmc.ir.names import shown
from dsmc.ir.show import show
from dsmc.traces.model import Trace
from dsmc.traces.record.choices import offer_arguments, translate_state
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate

#: So many runs with the same actions are followed: more would be a search.
_MOST = 64


def remember(store: Store, job: Job, decided: Mapping[str, Trace | None]) -> None:
    """Store the actions of the counterexamples. An undecided property keeps its earlier ones."""
    before = _kept(store, job)
    now = {name: actions for name, actions in before.items() if name not in decided}
    for name, trace in decided.items():
        if trace is not None and trace.verdict == "violated":
            now[name] = _acts(trace)
    if now != before:
        store.put(_key(job), now)


def _acts(trace: Trace) -> list[Any]:
    return [[step.action, list(map(list, step.labels))] for step in trace.steps[1:]]


def taken(machine: PythonMachine, number: int, trace: Trace) -> Run | None:
    """A run by the actions of a trace, which may be of another system, that decides the property."""
    return _taken(machine, number, _acts(trace), trace)


def retrace(machine: PythonMachine, number: int, trace: Trace, *, fair: bool = True) -> Run | None:
    """Return a valid run or lasso by the steps of a trace, which may be of another system."""
    runs = [taken(machine, number, trace)] if trace.loop is None else _list_lassos(machine, trace)
    for run in filter(None, runs):
        with suppress(ReplayError):
            if not validate(machine, number, run, fair=fair):
                return run
    return None


def _list_lassos(machine: PythonMachine, trace: Trace) -> Iterator[Run]:
    """Yield the candidates for a lasso by the actions of another. They must still be validated."""
    assert trace.execution is not None
    owed = tuple(step.owed for step in trace.execution.steps)
    _prepare(machine, trace)
    paths = _follow(machine, machine.initial()[0], _acts(trace), trace)
    return (Run(path, start=trace.loop, owed=owed) for path in paths if len(path) > len(owed))


def still_violated(store: Store, job: Job, machine: PythonMachine) -> Iterator[tuple[int, Run]]:
    """The properties that the last counterexample still violates, with the run that does."""
    kept = _kept(store, job)
    for number, prop in enumerate(machine.system.properties):
        steps = kept.get(prop.name)
        _offer_numbers(machine, steps or ())
        run = _taken(machine, number, steps) if steps is not None else None
        if run is not None:
            yield number, run


def _offer_numbers(machine: PythonMachine, steps: Any) -> None:
    """Offer the integer arguments of stored steps to the wide parameters."""
    actions = {shown(action.name): action for action in machine.system.actions}
    for name, labels in steps if machine.is_sampled else ():
        for param in actions[name].params if name in actions else ():
            text = dict(labels).get(shown(param.name), "")
            if isinstance(param.type, t.Int) and text.removeprefix("-").isdecimal():
                machine.offer(param.type, int(text))


def _prepare(machine: PythonMachine, trace: Trace) -> None:
    """Let the machine choose the initial values and the arguments of a trace."""
    if machine.is_sampled and trace.execution:
        machine.aim(None, translate_state(machine, trace, 0))
        for step in trace.execution.steps:
            offer_arguments(machine, step)


def _kept(store: Store, job: Job) -> dict[str, Any]:
    data = store.get(_key(job))
    return data if isinstance(data, dict) else {}


def _key(job: Job) -> str:
    return hashlib.sha256(f"{job.path.resolve()}\n{job.name}".encode()).hexdigest()


def _taken(
    machine: PythonMachine, number: int, steps: Any, trace: Trace | None = None
) -> Run | None:
    """A run by the same actions, with the same labels, that violates the property."""
    lookout = Lookout(machine, frozenset((number,)))
    if trace:
        _prepare(machine, trace)
    for path in _follow(machine, lookout.start(), steps, trace):
        lookout.look(path)
    return lookout.decided.get(number)


def _follow(
    machine: PythonMachine, starts: list[State], steps: Any, trace: Trace | None
) -> Iterator[tuple[State, ...]]:
    """Yield the paths by each prefix of the steps. Of too many, keep those nearest to the trace."""
    paths: list[tuple[State, ...]] = [(state,) for state in starts]
    for number, (name, labels) in enumerate([*steps, ("", ())]):
        paths = [path for path in paths if is_within(machine, path[-1])]
        if trace and len(paths) > _MOST:
            recorded = translate_state(machine, trace, number)
            paths.sort(key=partial(_count_differences, machine, recorded))
        paths = paths[:_MOST]
        yield from paths
        for path in paths if trace and name and machine.is_sampled else ():
            assert trace is not None
            machine.aim(path[-1], translate_state(machine, trace, number + 1))
        paths = [
            (*path, step.target) for path in paths for step in machine.steps_from(path[-1])
            if step.target is not None and _is(step, name, labels)
        ]  # fmt: skip


def _count_differences(
    machine: PythonMachine, recorded: Mapping[str, t.Value], path: tuple[State, ...]
) -> int:
    values = machine.decode(path[-1])
    return sum(values[name] != value for name, value in recorded.items())


def _is(step: TracedStep, name: str, labels: Any) -> bool:
    """A trace has the names as they are shown."""
    return shown(step.action.name) == name and labels == [
        [shown(label), show(of, value)] for label, value, of in step.labels
    ]
