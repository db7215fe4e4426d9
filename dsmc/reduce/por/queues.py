"""Partial-order relations for FIFO networks, whose unbounded queues have no SMT encoding.

Steps are dependent if they access the same place, except that appending to a queue commutes with receiving
from it. The solver answers the other questions about a surrogate system in which the queues are short,
arbitrary and constant. That is enough, because handlers see only the head of a queue.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, of_property, reads, told, variables_in
from dsmc.ir.faults import TRANSPORT, Trait, list_faults
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.total import can_head_fail
from dsmc.reduce.por.claims import Claims
from dsmc.reduce.por.instances import Instances
from dsmc.reduce.por.questions import NEVER, Questions
from dsmc.reduce.por.stubborn import NoOrderError

#: A variable and the keys into it. None stands for any key.
Location: TypeAlias = tuple[object, ...]

#: These faults read whole queues, so the solver is not asked about them. Only their conditions can fail.
_TRANSPORT = list_faults(TRANSPORT | Trait.ALTERS)
#: Changes in the surrogate whenever a message is received.
_RECEIVED = x.Global(own("received"), t.BOOL)


def find_queues(system: y.System) -> frozenset[str]:
    """Return the variables that hold FIFO queues."""
    return frozenset(n for n in system.channels if isinstance(system.variable(n).type, t.Map))


class QueueQuestions(Questions):
    """`Questions` about a system with queues. Raises `NoOrderError` if it reads behind their heads."""

    def __init__(self, system: y.System, instances: Instances, tick: Callable[[], object]) -> None:
        queues = find_queues(system)
        observed = [e for prop in system.properties for e in of_property(prop)]
        if queues & variables_in([*observed, *(f.body for f in system.functions)]):
            raise NoOrderError("a property or function reads the FIFO queues")
        if not all(_is_transport(a) or _reads_only_heads(a, queues) for a in system.actions):
            raise NoOrderError("a step inspects a whole FIFO queue")
        super().__init__(_make_surrogate(system, queues), instances, tick)
        self._original = system
        self._faults = {n for n, a in enumerate(instances.system.actions) if _is_transport(a)}
        self._opaque = queues.union(
            *(s.assigned(a.body) for a in system.actions if _is_transport(a))
        )
        self._prints = [
            _Footprint(system, told(action).body, [*head_of(action), *guard], guard)
            for action, guard in zip(instances.system.actions, instances.guards, strict=True)
        ]

    def make_claims(self) -> Claims:
        """See `Questions`."""
        return Claims(self._instances, is_live_inductive=False)

    def live(self, most: float = math.inf) -> int:
        """All steps but those that receive from a queue to which nothing is ever sent."""
        prints = [_Footprint(self._original, self._original.init), *self._prints]
        filled = {place for one in prints for place in one.appends | one.writes}
        used = (all(_overlap([queue], filled) for queue in one.heads) for one in self._prints)
        return sum(is_used << n for n, is_used in enumerate(used))

    def makers(self, condition: x.Expr, live: Sequence[int]) -> int:
        """See `Questions`."""
        if self._is_opaque(condition):
            return self._find_writers(set(_list_reads(self._original, condition)), live)
        return super().makers(condition, self._drop_faults(live))

    def always(self, condition: x.Expr, live: Sequence[int]) -> int:
        """See `Questions`."""
        return (
            0 if self._is_opaque(condition) else super().always(condition, self._drop_faults(live))
        )

    def dependent(self, number: int, live: Sequence[int]) -> int:
        """See `Questions`."""
        ours, prints = self._prints[number], self._prints
        others = (n for n in live if ours.disturbs(prints[n]) or prints[n].disturbs(ours))
        return sum(1 << n for n in others if n != number and self._are_coenabled(number, n))

    def moves(self, number: int) -> int:
        """See `Questions`. A step may put back the message that it took."""
        one = self._prints[number]
        if number in self._faults or _overlap(one.pops, one.appends | one.writes):
            return 0
        return super().moves(number)

    def bringing(self, prop: y.Property, number: int, live: Sequence[int]) -> int:
        """See `Questions`."""
        if number in self._faults:
            fails = isinstance(prop, y.NoError) and self._can_fail(number)
            if not (fails or isinstance(prop, y.Transition | y.Fires)):
                return NEVER
        elif super().bringing(prop, number, ()) == NEVER:
            return NEVER
        one = self._prints[number]
        read = {place for e in of_property(prop) for place in _list_reads(self._original, e)}
        return self._find_writers(read | one.reads | one.heads, live)

    def _can_fail(self, number: int) -> bool:
        action = self._system.actions[self._instances.origins[number][0]]
        return can_head_fail(action, {f.name: f for f in self._system.functions})

    def _is_opaque(self, e: x.Expr) -> bool:
        return any(name in self._opaque for name, *_ in _list_reads(self._original, e))

    def _drop_faults(self, live: Sequence[int]) -> list[int]:
        return [n for n in live if n not in self._faults]

    def _find_writers(self, places: set[Location], live: Sequence[int]) -> int:
        return sum(1 << n for n in live if _overlap(places, self._prints[n].changes))

    def _are_coenabled(self, *numbers: int) -> bool:
        if self._faults.intersection(numbers):
            return True
        return self._relations.possible(*(self._relations.step(n).guard for n in numbers))


class _Footprint:
    """The places that a step accesses. `heads` are the queues that its guard requires to be non-empty."""

    def __init__(
        self,
        system: y.System,
        body: s.Block,
        head: Iterable[x.Expr] = (),
        guard: Iterable[x.Expr] = (),
    ) -> None:
        queues = find_queues(system)
        tests = (c for e in guard for c in x.conjuncts(e) if _is_nonempty_test(c))
        self.heads = {at for c in tests for at in _list_reads(system, c) if at[0] in queues}
        self.heads = {at for at in self.heads if None not in at}
        self.writes: set[Location] = set()
        self.appends: set[Location] = set()
        self.pops: set[Location] = set()
        evaluated = list(head)
        for st in s.walk(body):
            evaluated += _list_inputs(st, queues)
            if isinstance(st, s.Assign):
                keys = (step.key if isinstance(step, s.Key) else None for step in st.place.path)
                at, op = _locate(st.place.base.name, keys), _classify(st, queues)
                is_pop = op is Op.REMOVE and at in self.heads
                (self.pops if is_pop else self.appends if op is Op.CONCAT else self.writes).add(at)
        self.changes = self.writes | self.appends | self.pops
        self.reads = {at for e in evaluated for at in _list_reads(system, e)} - self.heads
        self.reads |= {at for e in evaluated for at in _list_reads(system, _hide_heads(e, queues))}

    def disturbs(self, other: _Footprint) -> bool:
        """Can this step change what the other does, where both are enabled?"""
        return (
            _overlap(self.changes, other.reads | other.writes)
            or _overlap(self.writes | self.pops, other.heads)
            or _overlap(self.appends, other.appends)
        )


def _locate(variable: str, keys: Iterable[x.Expr | None]) -> Location:
    simple = (key and simplify(key) for key in keys)
    return (variable, *(key.value if isinstance(key, x.Lit) else None for key in simple))


def _list_reads(system: y.System, e: x.Expr) -> Iterator[Location]:
    calls = any(isinstance(part, x.Call) for part in x.walk(e))
    for part in (e, *(function.body for function in system.functions if calls)):
        yield from (_locate(read.variable, read.keys) for read in reads(part))


def _overlap(these: Iterable[Location], those: set[Location]) -> bool:
    return any(
        all(a == b or a is None or b is None for a, b in zip(this, that, strict=False))
        for this in these
        for that in those
    )


# ---------------------------------------------------------------- operations on queues


def _is_transport(action: y.Action) -> bool:
    return action.origin.fault in _TRANSPORT and not action.origin.node


def _is_nonempty_test(e: x.Expr) -> bool:
    match e:
        case x.Apply(Op.GT, (x.Apply(Op.LEN, (x.Apply(Op.GET),)), x.Lit(0))):
            return True
    return False


def _classify(st: s.Assign, queues: frozenset[str]) -> Op | None:
    """Return `CONCAT` for a send, `REMOVE` for the removal of a head, and otherwise None."""
    match st.value:
        case x.Apply(Op.CONCAT as op, (old, _)) | x.Apply(Op.REMOVE as op, (old, x.Lit(0))):
            return op if st.place.base.name in queues and old == st.place.value else None
    return None


def _list_inputs(st: s.Statement, queues: frozenset[str]) -> list[x.Expr]:
    """Return what a statement evaluates, without the queue that it appends to or pops."""
    if isinstance(st, s.Assign) and _classify(st, queues):
        return [x.children(e)[1] if e is st.value else e for e in s.exprs_of(st)]
    return [] if isinstance(st, s.Mark) else list(s.exprs_of(st))


def _hide_heads(e: x.Expr, queues: frozenset[str]) -> x.Expr:
    match e:
        case x.Apply(Op.FIRST, (of,)) | x.Apply(Op.GT, (x.Apply(Op.LEN, (of,)), x.Lit(0))):
            if [read.e for read in reads(of) if read.variable in queues] == [of]:
                return x.Local("", e.type)
    return x.map_children(lambda child: _hide_heads(child, queues), e)


def _reads_only_heads(action: y.Action, queues: frozenset[str]) -> bool:
    """Does the action read only heads of queues, and only before it changes one?"""
    read, has_changed = [_hide_heads(e, queues) for e in head_of(action)], False
    for outer in action.body:
        has_changed |= bool(queues & s.assigned((outer,)))
        inputs = (e for st in s.walk((outer,)) for e in _list_inputs(st, queues))
        read += (e if has_changed else _hide_heads(e, queues) for e in inputs)
    return not queues & variables_in(read)


def _make_surrogate(system: y.System, queues: frozenset[str]) -> y.System:
    def shorten(of: t.Type) -> t.Type:
        if isinstance(of, t.Map):
            return t.Map(of.key, shorten(of.value))
        return replace(of, bound=1)

    def translate(st: s.Statement) -> s.Block:
        if not (isinstance(st, s.Assign) and st.place.base.name in queues):
            return (s.map_parts(st, lambda e: e, freeze),)
        if _classify(st, queues) is Op.REMOVE:
            return (s.Assign(s.Place(_RECEIVED), x.negation(_RECEIVED)),)
        # The address and the content of a message are still evaluated, since they may be undefined.
        inputs = (e for e in _list_inputs(st, queues) if not queues & variables_in([e]))
        return tuple(s.Let(own("sent"), e) for e in inputs)

    def freeze(block: s.Block) -> s.Block:
        return tuple(new for st in block for new in translate(st))

    # The encoding takes a variable that no action assigns for a constant. This action has no instances.
    places = (s.Place(x.Global(name, system.variable(name).type)) for name in sorted(queues))
    body = tuple(s.Assign(place, place.value) for place in places)
    writer = y.Action("", (), (), x.TRUE, body, y.Fairness.NONE, y.Origin(y.Kind.FAULT, ""))
    short = (replace(v, type=shorten(v.type)) if v.name in queues else v for v in system.variables)
    return replace(
        system,
        variables=(*short, y.Variable(_RECEIVED.name, t.BOOL, y.Storage.INTERNAL)),
        init=freeze(system.init),
        actions=(*(replace(a, body=freeze(a.body)) for a in system.actions), writer),
    )
