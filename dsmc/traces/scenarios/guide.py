"""Finds values for the wide choices of a scenario, or proves that there are none.

The script becomes a system that counts the lines taken, and the symbolic engine searches that. The system
has every run that follows the script and may have more, so its runs are only suggestions for `enact`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import pairwise, takewhile
from typing import NamedTuple

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.stop import Cause, cause_of, raise_stop
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, internal, read
from dsmc.ir.faults import STOPPING, THROWING, list_stopped_roles
from dsmc.ir.flow import count_on_longest_path
from dsmc.ir.marks import find_receipt, has_mark
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.selections import build_fit
from dsmc.ir.traversal import filter_block, remove_assignments, rewrite_block
from dsmc.ir.types import Value
from dsmc.reduce.delays.step import add_long_delays, measure_longest_wait
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.result import Exhausted, SearchResult
from dsmc.traces.runs.ticks import MOST_TICKS
from dsmc.traces.scenarios.matching import (
    OF_MESSAGES,
    find_role,
    has_free_copies,
    list_beginning_actions,
    may_fit,
)

#: The symbolic states of one search.
_MOST_STATES = 20_000
#: The stops that end the whole check of the scenario.
_FINAL = (Cause.INTERRUPTED, Cause.TIME_LIMIT, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


class Guidance(NamedTuple):
    """The `states` of a run that takes as many lines as possible, without its observers.

    If the script is not proved impossible, `doubt` says why. Otherwise no run takes more than `most_lines`.
    """

    states: list[dict[str, Value]]
    doubt: str
    most_lines: int = 0


def find_guidance(machine: PythonMachine, scenario: y.Scenario) -> Guidance:
    """Search symbolically, and let a sampled machine make the choices of the run that is found."""
    system = machine.system
    script = _Script(system, scenario).build()
    scripted = machine.for_system(script) if machine.is_sampled else build_machine(script)

    # Property n of the scripted system says that a run takes the first n lines.
    last = len(scenario.steps)
    prefixes = frozenset(range(last))
    result = _search(scripted, Goal(prefixes | {last}, probes=prefixes, untraced=prefixes))
    furthest = max(result.hit - {scripted.error}, default=0)
    runs = result.runs
    if furthest in prefixes:  # a run to every prefix would take quadratic time
        runs = _search(scripted, Goal(frozenset({furthest}))).runs

    observers = {observer.variable for observer in system.observers}
    names = [variable.name for variable in system.variables if variable.name not in observers]
    path = runs[furthest].states if furthest in runs else ()
    states = [{name: values[name] for name in names} for values in map(scripted.decode, path)]

    if last in result.hit:
        doubt = "none of the values that were tried for its wide choices follows it"
    elif not isinstance(result.end, Exhausted) or result.refused:
        doubt = next(iter(result.refused.values()), result.statistics.stopped)
    elif scripted.error in result.hit:
        doubt = "a range error ends some runs that might follow the scenario"
    else:
        doubt = ""
    return Guidance(states, f"{doubt}", furthest)  # as plain text: it is no stop of the check


def _search(scripted: PythonMachine, goal: Goal) -> SearchResult:
    result = search(scripted, goal, SearchConfig(engine="symbolic"), Limits(_MOST_STATES))
    if cause_of(result.statistics.stopped) in _FINAL:
        raise_stop(result.statistics.stopped)
    return result


class _Script:
    """Builds the system whose property n is that some run takes the first n lines of a scenario."""

    def __init__(self, system: y.System, scenario: y.Scenario) -> None:
        self._system = system
        self._lines = scenario.steps
        #: Where a wait can have very many ticks, a `...` takes delay steps.
        is_long = measure_longest_wait(system) > MOST_TICKS
        self._delayed = add_long_delays(system) if is_long else None
        self._takes = {n: line for n, line in enumerate(self._lines) if isinstance(line, y.Take)}
        self._counter = internal(own("script line"), t.Int(0, len(scenario.steps)))
        self._observers = {observer.variable for observer in system.observers}

    def build(self) -> y.System:
        """Return the system."""
        system = self._system
        actions = [
            replace(action, name=f"{action.name} (line {number}, {form})")
            for number, line in enumerate(self._lines)
            for form, action in enumerate(self._list_actions(number, line))
        ]
        reached = (y.Reachable(f"line {n}", self._is_at(n)) for n in range(len(self._lines) + 1))
        return replace(
            system,
            variables=(*system.variables, self._counter),
            init=self._strip(system.init),
            actions=y.order_actions(actions),
            properties=(*reached, next(p for p in system.properties if isinstance(p, y.NoError))),
            within=x.TRUE,
            observers=(),
            channels=(),  # the script may be possible although they grow without bound
            watched=(),
        )

    def _is_at(self, number: int) -> x.Expr:
        return x.equal(read(self._counter), x.Lit(number, self._counter.type))

    def _move_to(self, number: int) -> s.Statement:
        return assign(self._counter, x.Lit(number, self._counter.type))

    def _has_passed(self, number: int) -> x.Expr:
        return apply(Op.GT, read(self._counter), x.Lit(number, self._counter.type))

    def _list_actions(self, number: int, line: y.ScriptStep) -> Iterator[y.Action]:
        """Yield the actions that are enabled while the script is at a line."""
        system = self._system
        here = self._is_at(number)

        def place(action: y.Action) -> y.Action:
            return replace(action, guard=conj(here, action.guard), body=self._strip(action.body))

        def skip(condition: x.Expr) -> y.Action:
            origin = y.Origin(y.Kind.ACTION, "skip")
            guard = conj(here, condition)
            body = (self._move_to(number + 1),)
            return y.Action(own("skip"), (), (), guard, body, y.Fairness.NONE, origin)

        match line:
            case y.AnySteps():
                yield from map(place, (self._delayed or system).actions)
                yield skip(x.TRUE)
            case y.Expectation():
                yield skip(line.expr)
            case y.Take():
                for action in list_beginning_actions(system, line):
                    yield from map(place, self._restrict(action, number, line))
                is_about_copy = line.sort == "fault" and line.name in ("duplicate", "lose")
                if is_about_copy and has_free_copies(system, line):
                    yield skip(build_flight_condition(system, line))

    def _restrict(self, action: y.Action, number: int, line: y.Take) -> Iterator[y.Action]:
        """Yield the forms of an action whose steps take a line."""
        system = self._system
        wanted = dict(line.labels)
        is_after_gap = number > 0 and isinstance(self._lines[number - 1], y.AnySteps)
        if line.sort == "message" or (is_after_gap and _is_part(line)):
            yield self._match(action, number, partial(build_part_condition, system, line=line))
        if (line.sort, line.name) == ("fault", "fault"):
            if _may_be_fault(action):
                yield self._match(action, number)
        elif line.sort == "fault" and "message" in wanted:
            yield self._match(action, number, partial(build_fault_condition, line=line))
        elif line.sort != "message" and may_fit(line, action):
            given = {n: value for n, value in wanted.items() if line.sort != "fault" or n == SELF}
            params = tuple(_fix(param, given) for param in action.params)
            yield self._match(replace(action, params=params), number)

    def _match(
        self, action: y.Action, number: int, fits: Callable[[s.Mark], x.Expr] | None = None
    ) -> y.Action:
        """Return an action that also moves the script past line `number`.

        It does so at a mark that `fits`, or else at its start. Its later marks may take further lines.
        """
        later = self._list_later_lines(action, number)

        def list_ways(mark: s.Mark) -> Iterator[s.Block]:
            if fits and (test := fits(mark)) != x.FALSE:
                yield s.Require(conj(self._is_at(number), test)), self._move_to(number + 1)
            for previous, own_number in pairwise((number, *later)):
                line = self._takes[own_number]
                if (test := build_part_condition(self._system, mark, line)) != x.FALSE:
                    is_next = self._is_at(previous + 1)
                    yield s.Require(conj(is_next, test)), self._move_to(own_number + 1)

        # An `expect` between two parts of a step is about the state after the whole step.
        final_checks = [s.Require(self._has_passed(number))] if fits else []
        for between in range(number + 1, max(later, default=0)):
            line = self._lines[between]
            if isinstance(line, y.Expectation):
                final_checks.append(
                    s.Require(disj(x.negation(self._has_passed(between)), line.expr))
                )

        def match_lines(statement: s.Statement) -> s.Block:
            if isinstance(statement, s.Mark) and (ways := tuple(list_ways(statement))):
                return (s.Choose((*ways, ())), statement)
            if statement == s.Leave():
                return (*final_checks, statement)
            return (statement,)

        start = () if fits else (self._move_to(number + 1),)
        return replace(
            action, body=(*start, *rewrite_block(action.body, match_lines), *final_checks)
        )

    def _list_later_lines(self, action: y.Action, number: int) -> list[int]:
        """Return the numbers of the lines after one that further parts of its step may take."""
        following = (n for n in self._takes if n > number)
        parts = list(takewhile(lambda n: _is_part(self._takes[n]), following))
        most = count_on_longest_path(action.body, _marks_part, limit=len(parts) + 1)
        if most and (self._takes[number].sort == "message" or _begins_with_receipt(action)):
            most -= 1  # the line itself takes the first receipt
        return parts[:most]

    def _strip(self, block: s.Block) -> s.Block:
        """Remove the assertions and the updates of observers. Neither blocks a step."""
        unchecked = filter_block(block, lambda statement: not isinstance(statement, s.Assert))
        return remove_assignments(unchecked, self._observers)


def _is_part(line: y.Take) -> bool:
    """May a line match a later part of a step: a receipt, or a crash within it?"""
    is_crash = line.sort == "fault" and line.name in ("crash", "outage", "fault")
    return is_crash or line.sort == "message"


def _may_be_fault(action: y.Action) -> bool:
    origin = action.origin
    return bool(
        origin.fault or origin.component_fault or has_mark(action.body, *STOPPING, *THROWING)
    )


def _begins_with_receipt(action: y.Action) -> bool:
    """Is the first part of each step the receipt that begins it? No further line can match that."""
    return find_receipt(action) in action.body or action.origin.is_forgery


def _marks_part(statement: s.Statement) -> bool:
    """Return whether a statement is the mark of a receipt or a crash."""
    return isinstance(statement, s.Mark) and statement.kind in ("receive", *STOPPING)


def _fix(param: y.Param, wanted: dict[str, Value]) -> y.Param:
    """Give a parameter the value of its label.

    A wide one stays a choice, so that the machine is offered its value together with those of the picks.
    """
    if param.name not in wanted:
        return param
    fit = build_fit(x.Local(param.name, param.type), wanted[param.name])
    return replace(param, where=conj(fit, param.where))


# ---------------------------------------------------------------- conditions
# The conditions under which a mark in the code of a step, or a message in flight, is what a line names.
#
# They restate `matching` as expressions, so that the symbolic engine can evaluate them on unknown values.


def build_part_condition(system: y.System, mark: s.Mark, line: y.Take) -> x.Expr:
    """Return that a mark is the receipt, or the crash within a step, that a line asks for."""
    wanted = dict(line.labels)
    if mark.kind == "receive" and line.sort == "message":
        if SELF in wanted:
            wanted["to"] = find_role(system, line).first + wanted[SELF]
        return _fit_message(mark.args, wanted | {"message": line.name})
    word = "outage" if mark.kind == "outage" else "crash"
    is_named = line.sort == "fault" and line.name in (word, "fault") and line.role
    stopped = list_stopped_roles([argument.type for argument in mark.args])
    if not (mark.kind in STOPPING and is_named and line.role in stopped):
        return x.FALSE
    return build_fit(mark.args[0], wanted[SELF]) if word == "crash" and SELF in wanted else x.TRUE


def build_fault_condition(mark: s.Mark, line: y.Take) -> x.Expr:
    """Return that a mark is about the message that a line such as `lose` names."""
    return _fit_message(mark.args, dict(line.labels)) if mark.kind in OF_MESSAGES else x.FALSE


def build_flight_condition(system: y.System, line: y.Take) -> x.Expr:
    """Return that the message which a line names is in flight."""
    wanted = dict(line.labels)
    return disj(*(_search_channel(system.variable(name), wanted) for name in system.channels))


def _search_channel(channel: y.Variable, wanted: Mapping[str, t.Value]) -> x.Expr:
    """Return the condition that a channel holds a message with the wanted kind, ends and fields."""
    match channel.type:
        case t.Bag(t.Record(_, fields) as record):
            entry = x.Local(own("entry"), record)
            sender, to, *content = (x.Field(entry, 0, n, of) for n, (_, of) in enumerate(fields))
            kind = t.Message((t.MessageKind(channel.subject, fields[2:]),))
            binders = [x.Binder(entry.name, record, read(channel), x.TRUE)]
            test = _fit_message((sender, to, x.Make(kind, tuple(content), 0)), wanted)
        case t.Map(nodes, t.Map(_, t.Seq(messages))):
            ends = [x.Local(own(name), nodes) for name in ("sender", "receiver")]
            entry = x.Local(own("entry"), messages)
            binders = [x.Binder(end.name, nodes, x.whole(nodes), x.TRUE) for end in ends]
            binders.append(x.Binder(entry.name, messages, read(channel, *ends), x.TRUE))
            test = _fit_message((*ends, entry), wanted)
        case _:
            return x.FALSE
    return x.Fold(x.Quantifier.EXISTS, tuple(binders), test, t.BOOL)


def _fit_message(parts: Sequence[x.Expr], wanted: Mapping[str, t.Value]) -> x.Expr:
    """Return the condition that a sender, a receiver and a message are the wanted ones."""
    sender, receiver, message = parts
    assert isinstance(message.type, t.Message)
    ends = []
    if "from" in wanted:
        ends.append(_is_node(sender, wanted["from"]))
    if "to" in wanted:
        ends.append(_is_node(receiver, wanted["to"]))

    cases = []
    for case, kind in enumerate(message.type.kinds):
        if wanted.get("message", kind.name) == kind.name:
            cases.append(conj(x.IsCase(message, case), *_fit_fields(message, case, kind, wanted)))
    return conj(*ends, disj(*cases))


def _fit_fields(
    message: x.Expr, case: int, kind: t.MessageKind, wanted: Mapping[str, t.Value]
) -> list[x.Expr]:
    """Return a condition for each field of a message that a line gives a value."""
    return [
        build_fit(x.Field(message, case, index, of), wanted[f".{name}"])
        for index, (name, of) in enumerate(kind.fields)
        if f".{name}" in wanted
    ]


def _is_node(node: x.Expr, ordinal: int) -> x.Expr:
    """Return that an expression is a given node. A line counts all nodes, but a role only its own."""
    if not isinstance(node.type, t.Role):
        return build_fit(node, ordinal)
    number = ordinal - node.type.first
    return build_fit(node, number) if 0 <= number < node.type.size else x.FALSE
