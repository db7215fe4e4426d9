"""What a step changes, entry by entry."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple, TypeGuard, cast

from dsmc.backends.python.events import Assigned, Received
from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.stmt import Mark, walk
from dsmc.ir.system import Action, Construct, Storage, System, Variable
from dsmc.ir.types import Type, Value
from dsmc.traces.record.data import Change
from dsmc.traces.record.phrases import Name, Phrase, Place, Quorum, ThreadRef, join
from dsmc.traces.record.terms import Shown

Values = dict[str, Value]

HIDDEN = (Storage.INTERNAL, Storage.CONTROL, Storage.LOCAL)


def changes(system: System, before: Values, after: Values) -> Iterable[Change]:
    """The variables of the spec that have other values; not the tool's own."""
    for variable in system.variables:
        if variable.storage not in HIDDEN and not variable.is_hidden:
            old, new = before[variable.name], after[variable.name]
            if old != new:
                yield from _changed(variable, old, new)


def apart(first: State, states: Iterable[State]) -> Iterator[State]:
    """A few of many states: where any of them differs from the first, one of these does."""
    if isinstance(first, int):  # then all are
        return _bits_apart(first, cast("Iterable[int]", states))
    return _parts_apart(first, states)


def _bits_apart(first: int, states: Iterable[int]) -> Iterator[State]:
    left = ~0
    for state in states:
        if (first ^ state) & left:
            left &= ~(first ^ state)
            yield state


def _parts_apart(first: State, states: Iterable[State]) -> Iterator[State]:
    bits: defaultdict[int, int] = defaultdict(int)
    others: set[tuple[int, object]] = set()
    for state in states:
        new = False
        for place, (ours, its) in enumerate(zip(_registers(first), _registers(state), strict=True)):
            if isinstance(ours, int) and isinstance(its, int):
                new |= bool((ours ^ its) & ~bits[place])
                bits[place] |= ours ^ its
            elif ours != its and (place, its) not in others:
                new = True
                others.add((place, its))
        if new:
            yield state


def _registers(state: State) -> tuple[object, ...]:
    """The registers of a state."""
    return state if isinstance(state, tuple) else (state,)


def chosen(system: System, first: Values, starts: Iterable[Values]) -> tuple[Change, ...]:
    """What an initial state holds, and another one does not."""
    found: dict[tuple[int | None, str], Change] = {}
    for other in starts:
        for one in changes(system, other, first):
            found.setdefault((one.owner, one.name), replace(one, was=""))
    return tuple(found[key] for key in sorted(found, key=lambda key: (key[0] or 0, key[1])))


def list_bindings(system: System, step: TracedStep, lane: int | None) -> Iterator[Change]:
    """Yield what a step gives to local names, and how it advances a quorum."""
    has_marks = any(event.kind == "set" for event in step.events)
    counts = list_quorum_counts(system, step.action) if has_marks else []
    if _completes_quorum(system, step):
        yield Change(Phrase(Quorum(is_reached=True)), "", "reached", lane)
    receiver = lane
    for event in step.events:
        if isinstance(event, Received):
            receiver = event.receiver
        elif not isinstance(event, Assigned):
            continue
        elif _is_count(event, counts):  # a synchronous message is collected in its sender's step
            yield Change(Phrase(Quorum(is_reached=False)), "", str(event.value), receiver)
        # A procedure that a handler calls has the sender as a parameter that nobody wrote.
        elif event.text != "sender" or type(event.type) is not t.NodeId:
            yield Change(Phrase(Name(event.text)), "", shown(event.type, event.value), lane)


def list_quorum_counts(system: System, action: Action) -> list[x.Expr]:
    """Return the expressions with which an action says how many messages a quorum has.

    Their marks have the form of those for a local name `collected`, which read its variable.
    """
    counts = []
    for statement in walk(action.body):
        match statement:
            case Mark("set", (value,), "collected"):
                base = value
                while isinstance(base, x.Apply) and base.op is Op.GET:
                    base = base.args[0]
                variable = system.variable(base.name) if isinstance(base, x.Global) else None
                if variable is None or variable.storage is not Storage.LOCAL:
                    counts.append(value)
    return counts


def _is_count(event: Assigned, counts: list[x.Expr]) -> bool:
    is_mark = event.text == "collected"
    return is_mark and any(count.type == event.type for count in counts)


def _completes_quorum(system: System, step: TracedStep) -> bool:
    """Does the step run the body of a quorum, instead of only collecting a message for it?"""

    def only_collects(action: Action) -> bool:
        marks = [one for one in action.body if isinstance(one, Mark)]
        if any(mark.kind == "send" for mark in marks):
            return False
        counts = [mark.args[0] for mark in marks if mark.text == "collected" and mark.args]
        return any(count in list_quorum_counts(system, action) for count in counts)

    origin = step.action.origin
    siblings = [action for action in system.actions if action.origin.span == origin.span]
    if origin.construct is not Construct.LATE_QUORUM and not any(map(only_collects, siblings)):
        return False
    counts = list_quorum_counts(system, step.action)
    return not any(_is_count(event, counts) for event in Assigned.among(step.events))


def turned(system: System, before: Values, after: Values) -> tuple[list[int], list[int]]:
    """The nodes that went down, and those that came up."""
    was, now = list_down(system, before), list_down(system, after)
    return sorted(now - was), sorted(was - now)


def list_down(system: System, state: Mapping[str, Value]) -> set[int]:
    """Return the lanes of the nodes that are down."""
    return {lane for lane, is_up in read_status(system, state, "up").items() if not is_up}


def read_status(system: System, state: Mapping[str, Value], word: str) -> dict[int, bool]:
    """Return a flag such as `up` or `slow` by lane, for the nodes that have it."""
    found: dict[int, bool] = {}
    for role in system.roles:
        found.update(enumerate(state.get(f"{role.name}.{own(word)}", ()), role.first))
    return found


def shown(type: Type, value: Value) -> str:
    """A value as text; of a lock, who holds it."""
    return _describe_lock(type, value) if is_lock(type) else Phrase(Shown(type, value))


def is_lock(of: Type) -> TypeGuard[t.Record]:
    """Is it `mutex` or `rwlock`?"""
    return isinstance(of, t.Record) and of.name in ("mutex", "rwlock")


def find_lock(condition: x.Expr) -> x.Expr | None:
    """Return the lock that a condition reads."""
    records = (part.of for part in x.find_all(condition, x.Field))
    return next((record for record in records if is_lock(record.type)), None)


def _changed(variable: Variable, old: Value, new: Value) -> Iterable[Change]:
    if variable.owner is None:
        whole = Place(variable.name, variable.name)
        yield from _list_entries(variable, whole, variable.type, old, new)
        return
    assert isinstance(variable.type, t.Map)
    for node, (was, now) in enumerate(zip(old, new, strict=True)):
        if was != now:
            whole = Place(variable.name, variable.short_name, node)
            yield from _list_entries(variable, whole, variable.type.value, was, now)


def _list_entries(
    variable: Variable, place: Place, of: Type, old: Value, new: Value
) -> Iterable[Change]:
    """Yield what changes in a value: the entries of a map one by one, or else the whole."""
    if not isinstance(of, t.Map):
        yield make_change(variable, place, of, old, new)
        return
    for key, was, now in zip(t.values(of.key), old, new, strict=True):
        if was != now:
            entry = place._replace(keys=(*place.keys, Shown(of.key, key)))
            yield from _list_entries(variable, entry, of.value, was, now)


@lru_cache(maxsize=4096)  # a long run makes the same changes again and again
def make_change(variable: Variable, place: Place, of: Type, old: Value, new: Value) -> Change:
    """Return the change of a place whose values have a type."""
    owner = (
        None if variable.owner is None or place.node is None else variable.owner.first + place.node
    )
    is_ghost = variable.storage is Storage.GHOST
    return Change(Phrase(place), shown(of, old), shown(of, new), owner, is_ghost)


def _describe_lock(of: t.Record, value: Value) -> str:
    """Return `free`, `held by A` or `read by A, B`."""
    holders = join(", ", [one.name for one in list_lock_holders(of, value)])
    if not holders:
        return "free"
    return Phrase("held by " if value[1][0] else "read by ", holders)


class Holder(NamedTuple):
    """A node that holds something, and its thread if nodes have several."""

    node: str
    thread: int | None = None

    @property
    def name(self) -> str:
        """What a sentence calls it."""
        return Phrase(self.node, "" if self.thread is None else ThreadRef(self.node, self.thread))


def list_lock_holders(of: t.Record, value: Value) -> list[Holder]:
    """Return the owner of a lock, or else its readers."""
    (_, owner), *rest = of.fields
    assert isinstance(owner, t.Option)
    assert isinstance(owner.of, t.Tuple)
    nodes, threads = owner.of.items
    held = [value[1][1]] if value[1][0] else sorted(value[2]) if rest else []
    return [
        Holder(Phrase(Shown(nodes, node)), None if t.size(threads) == 1 else thread)
        for _, node, thread in held
    ]
