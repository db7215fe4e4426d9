"""Finds the threads that work for one id at a time, and the variables that belong to them."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping
from functools import partial
from itertools import chain
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.base.graphs import find_reachable
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import reads
from dsmc.ir.flow import follow_paths
from dsmc.ir.positions import match_position


class _Fact(NamedTuple):
    """Whether a transaction is open, and the value of the program counter."""

    is_open: bool
    point: int


class Position(NamedTuple):
    """The program counter that the guard of a step tests, the keys of the thread in it, and its value."""

    counter: y.Variable
    keys: tuple[x.Lit | x.Local, ...]
    point: int

    @property
    def is_first(self) -> bool:
        """Does the step begin a run of the thread?"""
        assert self.counter.start.value is not None
        return self.point in _list_entries(self.counter.start.value)


def _list_entries(start: x.Expr) -> list[int]:
    """Return the points that the initial value of a program counter has for some node and thread."""
    match start:
        case x.Cond(_, first, second):
            return _list_entries(first) + _list_entries(second)
        case x.Make(args=of_threads):
            return [point for value in of_threads for point in _list_entries(value)]
    assert isinstance(start, x.Lit)
    return list(start.value) if isinstance(start.value, tuple) else [start.value]


def locate_steps(system: y.System) -> dict[int, Position]:
    """Return the position of each action that is a step of a thread, by its number."""
    counters = y.Purpose.COUNTER.select(system.variables)
    positions = {}
    for number, action in enumerate(system.actions):
        if position := _find_position(action, counters):
            positions[number] = position
    return positions


def _find_position(action: y.Action, counters: Mapping[str, y.Variable]) -> Position | None:
    """Return the first test `counter[keys] == point` in an action's guard and filters."""
    conditions = (action.guard, *(param.where for param in action.params))
    for test in chain.from_iterable(map(x.conjuncts, conditions)):
        if at := match_position(test, counters):
            simple_keys = tuple(key for key in at.keys if isinstance(key, x.Lit | x.Local))
            if len(simple_keys) == len(at.keys):
                return Position(counters[at.counter], simple_keys, at.point.value)
    return None


def list_locals(system: y.System, counter: y.Variable) -> set[str]:
    """Return the variables of the process that has a program counter."""
    return {
        variable.name
        for variable in system.variables
        if variable.storage in (y.Storage.LOCAL, y.Storage.CONTROL)
        and (variable.owner, variable.subject) == (counter.owner, counter.subject)
    }


def localise(action: y.Action, keys: Mapping[str, tuple[x.Expr, ...] | None]) -> y.Action:
    """Treat one entry of some variables as a local name, for the proof. The result is not executed.

    `keys` has the keys of that entry for each variable, or None if any entry counts.
    """

    def is_local(name: str, path: tuple[x.Expr | None, ...]) -> bool:
        if name not in keys:
            return False
        wanted = keys[name]
        return wanted is None or path[: len(wanted)] == wanted

    def convert(e: x.Expr) -> x.Expr:
        read = next(reads(e), None) if isinstance(e, x.Global | x.Apply) else None
        if read and read.e is e and is_local(read.variable, read.keys):
            # Replace only the entry itself, so that deeper keys stay visible.
            entry_keys = keys[read.variable] or read.keys[:1]
            if len(read.keys) == len(entry_keys):
                return x.Local(read.variable, e.type)
        return x.map_children(convert, e)

    def convert_block(block: s.Block) -> s.Block:
        return tuple(chain.from_iterable(map(convert_statement, block)))

    def convert_statement(statement: s.Statement) -> Iterator[s.Statement]:
        if isinstance(statement, s.Assign):
            place = statement.place
            path = tuple(step.key if isinstance(step, s.Key) else None for step in place.path)
            if is_local(place.base.name, path):
                # The write goes, but the proof must still see what it reads.
                parts = (e for e in (*path, statement.value) if e and not isinstance(e, x.Lit))
                yield from (s.Let(place.base.name, convert(e)).at(statement.span) for e in parts)
                return
        yield s.map_parts(statement, convert, convert_block)

    head = y.map_action(replace(action, body=()), convert)
    return replace(head, body=convert_block(action.body))


def may_leave_open(steps: list[tuple[y.Action, Position]], flags: Container[str]) -> bool:
    """May a run of a thread end within a transaction? The `flags` are set while one is open."""
    idle = next(position for _, position in steps if position.is_first)
    written_flags = {
        name for action, _ in steps for name in s.assigned(action.body) if name in flags
    }
    open_when_idle = _Fact(is_open=True, point=idle.point)
    return any(open_when_idle in _find_reachable(steps, idle, flag) for flag in written_flags)


def _find_reachable(
    steps: list[tuple[y.Action, Position]], idle: Position, flag: str
) -> set[_Fact]:
    """Return the values that a flag and the program counter can have between the steps of a thread."""
    transfer = partial(_transfer, flag, idle.counter.name)

    def list_successors(fact: _Fact) -> Iterator[_Fact]:
        for action, position in steps:
            if position.point == fact.point:
                yield from follow_paths(action.body, {fact}, transfer)

    return find_reachable([_Fact(is_open=False, point=idle.point)], list_successors)


def _transfer(flag: str, counter: str, statement: s.Statement, facts: set[_Fact]) -> set[_Fact]:
    match statement:
        case s.Assign(place, x.Lit(value)) if place.base.name == flag:
            return {fact._replace(is_open=value) for fact in facts}
        case s.Assign(place, x.Lit(value)) if place.base.name == counter:
            return {fact._replace(point=value) for fact in facts}
    return facts
