"""Decides which handlers, timeouts and actions the constants of a model leave switched on.

Example: with `RETRIES = 0`, no state satisfies the guard `tries < RETRIES`, so its timeout is *switched off*.
So is `on Pong(false)` if the only send is `reply Pong(not BUG)`. The guard `busy` is switched on, even if no
run makes it true: such code is dead in this design, and no constant explains that.

So the solver runs each step from a state in which the spec's own variables have any values. Only what passes
control from one piece of code to another is restricted to what the steps can produce:

* A step receives only a message that some step can send, with the same sender, receiver and fields.
* A program counter, the messages that a quorum has collected, and a variable of a standard component have
  only the constants that some step can assign. After any other assignment, they have any value.

These sets begin empty, and grow until no step adds to them. Whatever the solver cannot encode or decide
counts as possible, so code that runs is never switched off.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from dsmc.base.caching import cached_property
from dsmc.base.limits import poll
from dsmc.checker.coverage.points import Marked, Point
from dsmc.frontend.lower import lower
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import build_head, fields_of, picks, ranging
from dsmc.ir.marks import told_kind
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.reduce.protocol.formulas import rewrite
from dsmc.smt import scalar as sc
from dsmc.smt import values as v
from dsmc.smt.context import World
from dsmc.smt.havoc import HavocEncoder, RecordingSteps, make_arbitrary_values
from dsmc.smt.sampling import Samples
from dsmc.smt.scalar import Truth
from dsmc.smt.steps import State, Way

if TYPE_CHECKING:
    from dsmc.smt.queries import Queries

_PASSING_CONTROL = (y.Purpose.COUNTER, y.Purpose.QUORUM, y.Purpose.RECEIVED)
#: Ends each step. A path that does not get here is blocked, so nothing on it happens.
_END = s.Mark("end of the step", ())


def list_switched_on(marked: Marked) -> list[Point]:
    """Return the marked code that can run in some state, for all that the program's constants say."""
    marks = _Analysis(lower(marked.program)).find_possible_entries()
    return [marked.points[int(mark.text)] for mark in marks]


class _Step(NamedTuple):
    """The code of an action, or of the initial state, without free names."""

    block: s.Block
    #: The mark of the message that it takes from the network, if any.
    receipt: s.Mark | None = None


class _Message(NamedTuple):
    """A message at a mark, and the condition that a step gets there and completes."""

    condition: Truth
    #: The sender, the receiver and the fields, each with its type. One without an encoding has no entry.
    parts: dict[int, tuple[t.Type, v.Symbolic]]


class _Analysis:
    """Grows the sets of possible messages and values until they cover all steps of a system."""

    def __init__(self, system: y.System) -> None:
        self._system = system
        self._encoder = HavocEncoder(system.functions)
        self._samples = Samples()
        typed = [(variable.name, variable.type) for variable in system.variables]
        self._recorder = RecordingSteps(system, self._encoder)
        self._any_state = make_arbitrary_values(typed, "state.")
        # A message was sent in an earlier step, whose state and choices are unrelated to the present ones.
        self._earlier_recorder = RecordingSteps(system, self._encoder, label="earlier step")
        self._earlier_state = make_arbitrary_values(typed, "earlier state.")

        self._entries: list[s.Mark] = []
        #: The messages that can be sent, by kind.
        self._sent: dict[str, list[_Message]] = defaultdict(list)
        #: The values that each restricted variable can have below its maps. `init` starts from the defaults.
        self._values = {
            variable.name: _list_entries(t.default(variable.type), variable.type)
            for variable in system.variables
            if _passes_control(variable)
        }

    def find_possible_entries(self) -> list[s.Mark]:
        """Return the marks at the start of the code that some step can run."""
        steps = [_Step((*self._system.init, _END))]
        steps += (_build_step(action, self._system) for action in self._system.actions)
        unreached = {step: dict.fromkeys(s.walk(step.block)) for step in steps}

        has_grown = True
        while has_grown:
            has_grown = False
            for step, statements in unreached.items():
                poll()
                sought = [statement for statement in statements if self._has_effect(statement)]
                for statement in self._select_possible(step, sought):
                    del statements[statement]
                    self._record(step, statement)
                    has_grown = True
        return self._entries

    def _has_effect(self, statement: s.Statement) -> bool:
        """Return whether a statement would add to the results if some step could run it."""
        match statement:
            case s.Assign(place, value) if place.base.name in self._values:
                entries = _list_assigned_entries(place, value)
                return entries is None or not entries.keys() <= self._values[place.base.name].keys()
            case s.Mark(s.ENTRY):
                return statement not in self._entries
        return bool(told_kind(statement, "send"))

    def _record(self, step: _Step, statement: s.Statement) -> None:
        """Add the effect of a statement that a step can run."""
        match statement:
            case s.Assign(place, value) if place.base.name in self._values:
                entries = _list_assigned_entries(place, value)
                if entries is None:
                    del self._values[place.base.name]
                else:
                    self._values[place.base.name] |= entries
            case s.Mark(s.ENTRY):
                self._entries.append(statement)
            case s.Mark():
                ways = _execute(self._earlier_recorder, step, self._earlier_state)
                self._sent[told_kind(statement, "send")] += self._list_messages(statement, ways)

    def _select_possible(self, step: _Step, sought: Sequence[s.Statement]) -> list[s.Statement]:
        """Return the `sought` statements that a step can run, with the messages and values known so far."""
        if not sought or (step.receipt and not self._sent[_name_kind(step.receipt)]):
            return []
        ways = _execute(self._recorder, step, self._restrict_state())
        is_enabled = self._was_sent(step.receipt, ways) if step.receipt else _is_taken(ways[_END])
        return [
            statement
            for statement in sought
            if self._is_possible(sc.both((is_enabled, _is_taken(ways[statement]))))
        ]

    def _restrict_state(self) -> State:
        """Return a state in which each restricted variable has only its known values."""
        state = dict(self._any_state)
        for name, entries in self._values.items():
            with suppress(v.Unsupported):
                state[name] = _choose_entries(self._system.variable(name).type, entries, name)
        return state

    def _was_sent(self, receipt: s.Mark, ways: _Ways) -> Truth:
        """Return the condition that a step completes, with a message that some step can send."""
        matches = []
        for received in self._list_messages(receipt, ways):
            for sent in self._sent[_name_kind(receipt)]:
                are_equal = [
                    v.equal(of, value, sent.parts[position][1])
                    for position, (of, value) in received.parts.items()
                    if position in sent.parts
                ]
                matches.append(sc.both((received.condition, sent.condition, *are_equal)))
        return sc.either(matches)

    def _list_messages(self, mark: s.Mark, ways: _Ways) -> Iterator[_Message]:
        """Yield the message of a mark, once for each path that leads there."""
        sender, receiver, content = mark.args
        assert isinstance(content.type, t.Message)
        case = [kind.name for kind in content.type.kinds].index(_name_kind(mark))
        expressions = (sender, receiver, *fields_of(content, case))
        types = (sender.type, receiver.type, *t.field_types(content.type, case))
        completes = _is_taken(ways[_END])

        for way in ways[mark]:
            world = World(way.state, {}, way.names)
            parts = {}
            for position, (e, of) in enumerate(zip(expressions, types, strict=True)):
                with suppress(v.Unsupported):
                    parts[position] = (of, self._encoder.value(e, world))
            self._encoder.taken()  # discard the range errors, since a search evaluates no mark
            yield _Message(sc.both((way.taken, completes)), parts)

    def _is_possible(self, formula: Truth) -> bool:
        """Return False if no values satisfy a formula. Z3 is loaded only if nothing cheaper can tell."""
        if sc.known(formula):
            return bool(formula)
        return bool(self._samples.satisfying(formula)) or self._queries.is_possible(formula)

    @cached_property
    def _queries(self) -> Queries:
        from dsmc.smt.abstraction import EFFORT
        from dsmc.smt.queries import Queries

        return Queries(EFFORT)


# ---------------------------------------------------------------- steps

#: The paths that lead up to each statement of a step.
_Ways = dict[s.Statement, list[Way]]


def _build_step(action: y.Action, system: y.System) -> _Step:
    """Return the code of an action, in which the message at the head of a queue has a name.

    Queues have no encoding, so without that name, each read of the message would give another value.
    """
    block = (*build_head(action), *action.body, _END)
    for part in x.find_all(action.guard, x.Apply):
        if part.op is Op.FIRST and not variables_in(part.args).isdisjoint(system.channels):
            head = x.Local(own("head"), part.type)
            block = (*picks([ranging(head)]), *_replace_expression(block, part, head))
            break
    return _Step(block, _find_receipt(block))


def _replace_expression(block: s.Block, old: x.Expr, new: x.Expr) -> s.Block:
    return s.map_exprs(block, lambda e: rewrite(e, {old: new}))


def _find_receipt(block: s.Block) -> s.Mark | None:
    """Return the mark of the message that a step takes from the network on all its paths, if it has one.

    `corrupt` loses the message that it alters. A synchronous or forged message is sent in the step itself,
    before it is received.
    """
    marks = (mark for mark in s.find_all(block, s.Mark) if _name_kind(mark))
    first = next(marks, None)
    return first if first and first.kind != "send" and first in block else None


def _name_kind(mark: s.Mark) -> str:
    """Return the kind of message that a mark sends, receives or loses, or nothing for any other mark."""
    return told_kind(mark, mark.kind) if mark.kind in ("send", "receive", "lose") else ""


def _execute(recorder: RecordingSteps, step: _Step, state: State) -> _Ways:
    """Run a step symbolically. If it has no encoding, each statement may be reached with any values."""
    try:
        reached = recorder.record(step.block, state)
    except v.Unsupported:
        reached = [(statement, Way({}, {})) for statement in s.walk(step.block)]
    ways: _Ways = defaultdict(list)
    for statement, way in reached:
        ways[statement].append(way)
    return ways


def _is_taken(ways: Sequence[Way]) -> Truth:
    return sc.either(way.taken for way in ways)


# ---------------------------------------------------------------- restricted variables
# An *entry* is what a variable holds below all its maps, such as the program counter of one node.

#: Values in the order in which they were found, so that the formulas are the same in every run.
_Entries = dict[t.Value, None]


def _passes_control(variable: y.Variable) -> bool:
    """Return whether the spec's code can reach a variable only by waiting, sending or calling a component."""
    is_of_component = variable.purpose is y.Purpose.DECLARED and is_prelude(variable.span.source)
    return is_of_component or variable.purpose in _PASSING_CONTROL


def _list_entries(value: t.Value, of: t.Type) -> _Entries:
    if not isinstance(of, t.Map):
        return {value: None}
    return {entry: None for inner in value for entry in _list_entries(inner, of.value)}


def _list_assigned_entries(place: s.Place, value: x.Expr) -> _Entries | None:
    """Return the entries that an assignment stores, or None unless it replaces whole ones by constants."""
    if isinstance(value, x.Lit) and all(isinstance(step, s.Key) for step in place.path):
        return _list_entries(value.value, place.type)
    return None


def _choose_entries(of: t.Type, entries: _Entries, name: str) -> v.Symbolic:
    """Return a symbolic value each of whose entries is any of these. Raises `Unsupported`."""
    if isinstance(of, t.Map):
        keys = range(len(v.universe(of.key)))
        return tuple(_choose_entries(of.value, entries, f"{name}.{key}") for key in keys)
    value, *others = (v.constant(of, entry) for entry in entries)
    for number, other in enumerate(others):
        value = v.chosen(of, sc.flag(f"entry.{name}:{number}"), other, value)
    return value
