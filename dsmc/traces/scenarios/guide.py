"""Finds values for the wide choices of a scenario, or proves that there are none.

The script becomes a system that counts the lines taken, and the symbolic engine searches that. The system
has every run that follows the script and may have more, so its runs are only suggestions for `enact`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.stop import Cause, cause_of, raise_stop
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, internal, read
from dsmc.ir.faults import STOPPING
from dsmc.ir.joining import ends_of
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.selections import PartialValue, build_fit
from dsmc.ir.types import Value
from dsmc.ir.width import is_wide_domain
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.result import Exhausted
from dsmc.traces.scenarios.matching import list_beginning_actions

#: The symbolic states of one search.
_MOST_STATES = 20_000
#: The stops that end the whole check of the scenario.
_FINAL = (Cause.INTERRUPTED, Cause.TIME_LIMIT, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


class Guidance(NamedTuple):
    """The `states` of a run that takes as many lines as possible, without its observers.

    If the script is not proved impossible, `doubt` says why.
    """

    states: list[dict[str, Value]]
    doubt: str


def find_guidance(machine: PythonMachine, scenario: y.Scenario) -> Guidance:
    """Search symbolically, and let a sampled machine make the choices of the run that is found."""
    scripted = machine.for_system(_Script(machine.system, scenario).build())
    last = len(scenario.steps)
    goal = Goal(frozenset(range(last + 1)), probes=frozenset(range(last)))
    found = search(scripted, goal, SearchConfig(engine="symbolic"), Limits(_MOST_STATES))
    if cause_of(found.statistics.stopped) in _FINAL:
        raise_stop(found.statistics.stopped)
    furthest = max(found.runs.keys() - {scripted.error}, default=None)
    path = () if furthest is None else found.runs[furthest].states
    names = {v.name for v in machine.system.variables} - {
        o.variable for o in machine.system.observers
    }
    states = [{n: v for n, v in scripted.decode(state).items() if n in names} for state in path]
    if last in found.hit:
        doubt = "none of the values that were tried for its wide choices follows it"
    elif not isinstance(found.end, Exhausted) or found.refused:
        doubt = next(iter(found.refused.values()), found.statistics.stopped)
    elif scripted.error in found.hit:
        doubt = "a range error ends some runs that might follow the scenario"
    else:
        doubt = ""
    return Guidance(states, f"{doubt}")  # as plain text: it is no stop of the check


class _Script:
    """Builds the system whose property n is that some run takes the first n lines of a scenario."""

    def __init__(self, system: y.System, scenario: y.Scenario) -> None:
        self._system, self._lines = system, scenario.steps
        self._counter = internal(own("script line"), t.Int(0, len(scenario.steps)))
        self._observers = {observer.variable for observer in system.observers}

    def build(self) -> y.System:
        """Return the system."""
        system = self._system
        actions = [
            replace(action, name=f"{action.name} (line {number})")
            for number, line in enumerate(self._lines)
            for action in self._list_actions(number, line)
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

    def _list_actions(self, number: int, line: y.ScriptStep) -> Iterator[y.Action]:
        here = self._is_at(number)
        advance = assign(self._counter, x.Lit(number + 1, self._counter.type))

        def place(action: y.Action, *first: s.Statement) -> y.Action:
            body = (*first, *self._strip(action.body))
            return replace(action, guard=conj(here, action.guard), body=body)

        def skip(condition: x.Expr) -> y.Action:
            origin = y.Origin(y.Kind.ACTION, "skip")
            guard = conj(here, condition)
            return y.Action(own("skip"), (), (), guard, (advance,), y.Fairness.NONE, origin)

        match line:
            case y.AnySteps():
                yield from map(place, self._system.actions)
                yield skip(x.TRUE)
            case y.Expectation():
                yield skip(line.expr)
            case y.Take():
                for action in list_beginning_actions(self._system, line):
                    yield place(_restrict(action, line), advance)
                if self._may_take_no_step(line):
                    yield skip(x.TRUE)

    def _may_take_no_step(self, line: y.Take) -> bool:
        """May a line match a later part of a step, or a copy of a message that the state does not show?"""
        if line.sort == "message":
            return any(map(_has_later_receipt, self._system.actions))
        if line.sort != "fault":
            return False
        if line.name in ("duplicate", "lose"):
            return any(action.origin.fault == "duplicate" for action in self._system.actions)
        return line.name in ("crash", "outage", "fault")

    def _strip(self, block: s.Block) -> s.Block:
        """Remove the assertions and the updates of observers. Neither blocks a step."""
        return tuple(
            s.map_parts(one, lambda e: e, self._strip)
            for one in block
            if not isinstance(one, s.Assert)
            and not (isinstance(one, s.Assign) and one.place.base.name in self._observers)
        )


def _list_message_marks(action: y.Action) -> list[s.Mark]:
    marks = (one for one in s.walk(action.body) if isinstance(one, s.Mark))
    return [mark for mark in marks if mark.kind in ("send", "receive", *STOPPING)]


def _has_later_receipt(action: y.Action) -> bool:
    marks = _list_message_marks(action)
    is_first = bool(marks) and marks[0] in action.body  # neither optional nor in a loop
    return any(mark.kind == "receive" for mark in marks[is_first:])


def _restrict(action: y.Action, line: y.Take) -> y.Action:
    """Keep the steps with the arguments of a line, or with the message that it receives."""
    wanted = dict(line.labels)
    if line.sort in ("action", "process"):
        return replace(action, params=tuple(_fix(param, wanted) for param in action.params))
    marks = _list_message_marks(action)
    if line.sort != "message" or _has_later_receipt(action) or marks[0].kind != "receive":
        return action
    sender, receiver, message = marks[0].args
    assert isinstance(message.type, t.Message)
    kinds = [kind.name for kind in message.type.kinds]
    if line.name not in kinds:
        return replace(action, guard=x.FALSE)
    case = kinds.index(line.name)
    parts = {"from": sender, "to": receiver} | {
        f".{name}": x.Field(message, case, index, of)
        for index, (name, of) in enumerate(message.type.kinds[case].fields)
    }
    equal = (build_fit(e, wanted[name]) for name, e in parts.items() if name in wanted)
    place = action.body.index(marks[0])
    test = s.Require(conj(x.IsCase(message, case), *equal))
    return replace(action, body=(*action.body[:place], test, *action.body[place:]))


def _fix(param: y.Param, wanted: dict[str, Value]) -> y.Param:
    """Give a parameter the value of its label. A wide one then needs no unknown."""
    if param.name not in wanted:
        return param
    local, given = x.Local(param.name, param.type), wanted[param.name]
    if isinstance(given, PartialValue) or not is_wide_domain(param.domain):
        return replace(param, where=conj(param.where, build_fit(local, given)))
    low, high = ends_of(param.domain) or (None, None)
    bounds = (apply(Op.LE, low, local), apply(Op.LE, local, high)) if low and high else ()
    only = x.Make(t.Seq(param.type, 1), (x.Lit(given, param.type),))
    return replace(param, domain=only, where=conj(*bounds, param.where))
