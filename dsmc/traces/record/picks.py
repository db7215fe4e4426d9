"""Finds the values that the wide `pick` statements of a run have chosen.

A step reports only its parameters, events and next state, and a chosen value may be in none of them. So the
step is taken again, in a copy of the system that marks each such value.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple
from weakref import WeakKeyDictionary

from dsmc.backends.python.events import WIDE_PICK, Chosen
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import cache_on_node, replace
from dsmc.engine.machine import State
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import written
from dsmc.ir.system import Action
from dsmc.ir.traversal import map_blocks
from dsmc.ir.types import Value
from dsmc.ir.width import is_wide_domain
from dsmc.traces.record.code import is_written
from dsmc.traces.record.phrases import Argument
from dsmc.traces.record.terms import Shown

_marking: WeakKeyDictionary[PythonMachine, PythonMachine] = WeakKeyDictionary()


class Picked(NamedTuple):
    """A wide `pick`, the value that it has chosen, and the variables of the spec's loops around it."""

    statement: s.Pick
    value: Value
    iteration: tuple[Argument, ...] = ()


@cache_on_node
def list_wide_picks(action: Action) -> list[s.Pick]:
    """Return the `pick` statements of an action that are wide choices."""
    picks = s.find_all(action.body, s.Pick)
    return [statement for statement in picks if is_wide_domain(statement.domain)]


def find_picked(
    machine: PythonMachine, first: State, steps: Sequence[TracedStep]
) -> tuple[tuple[Picked, ...], ...]:
    """Return the values that each step picks, by its number; nothing if the run has no wide `pick`."""
    if not any(list_wide_picks(step.action) for step in steps):
        return ()
    sources = (first, *(step.target for step in steps))
    return ((), *map(partial(_retake, machine), sources, steps))


def _retake(machine: PythonMachine, source: State | None, step: TracedStep) -> tuple[Picked, ...]:
    """Take a step again with its wide choices marked, and return them.

    If several values give the same step, take the first, as the replay does.
    """
    if source is None or not list_wide_picks(step.action):
        return ()
    if machine not in _marking:
        actions = tuple(map(_mark_picks, machine.system.actions))
        _marking[machine] = machine.for_system(replace(machine.system, actions=actions))
    for other in _marking[machine].follow_key(source, step.key):
        events = tuple(event for event in other.events if event.kind != WIDE_PICK)
        if (other.target, events, other.error) == (step.target, step.events, step.error):
            marks = (event for event in Chosen.among(other.events) if event.kind == WIDE_PICK)
            return tuple(_read_mark(mark, step.action) for mark in marks)
    return ()


def _read_mark(mark: Chosen, action: Action) -> Picked:
    pick = list_wide_picks(action)[int(mark.text)]
    names = (written(loop.name) for loop in _list_loops_around(pick, action))
    elements = (Shown(*element) for element in mark.loop_elements)
    return Picked(pick, mark.value, tuple(map(Argument, names, elements)))


def _mark_picks(action: Action) -> Action:
    """Return an action that reports the value of each wide `pick`, and of the loop variables around it."""
    positions = {id(pick): n for n, pick in enumerate(list_wide_picks(action))}

    def mark(block: s.Block) -> Iterator[s.Statement]:
        for statement in block:
            yield map_blocks(statement, lambda inner: tuple(mark(inner)))
            if isinstance(statement, s.Pick) and id(statement) in positions:
                loops = (
                    x.Local(loop.name, loop.type) for loop in _list_loops_around(statement, action)
                )
                values = (x.Local(statement.name, statement.type), *loops)
                yield s.Mark(WIDE_PICK, values, str(positions[id(statement)]))

    return replace(action, body=tuple(mark(action.body))) if positions else action


def _list_loops_around(pick: s.Pick, action: Action) -> list[s.For]:
    """Return the spec's `for` loops that contain a pick, the outermost first."""
    loops = (
        statement for statement in s.find_all(action.body, s.For) if _is_written_loop(statement)
    )
    return [loop for loop in loops if any(statement is pick for statement in s.walk(loop.body))]


def _is_written_loop(loop: s.For) -> bool:
    return is_written(loop.span) and isinstance(find_statement(loop.span), ast.ForStatement)
