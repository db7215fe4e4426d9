"""What can happen to messages in flight: `lose`, `duplicate`, `reorder`, `delay`.

Needs: the channels. Leaves: a step for each such fault and channel.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import Budget, between, names_of, unique
from dsmc.frontend.lower.faults.copies import FINITE, any_number, is_copied
from dsmc.frontend.lower.network.wire import mark
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, default, disj, read
from dsmc.ir.faults import DELAY
from dsmc.ir.names import FROM, MESSAGE, PLACE, TO, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Channel, Fault, MessageDecl, NetworkKind, Program
from dsmc.ir.system import Action, Fairness, Kind, Origin, Param, Supply, Variable


def lose(program: Program) -> Program:
    """`lose`: a message in flight disappears; messages declared `lossy` do so at any time."""
    for fault in _named(program, "lose"):
        program = counted(program, fault, _lost)
    for decl in program.messages:
        if decl.lossy:
            fault = Fault("lose", None, decl.kind.name, "", None, frozenset()).at(decl.span)
            program = counted(program, fault, _lost)
    return program


def duplicate(program: Program) -> Program:
    """`duplicate`: a message in flight is there once more."""
    for fault in _named(program, "duplicate"):
        program = (
            any_number(program, fault) if fault.limit is None else counted(program, fault, _doubled)
        )
    return program


def reorder(program: Program) -> Program:
    """`reorder`: a message overtakes those before it in its queue."""
    for fault in _named(program, "reorder"):
        program = counted(program, fault, partial(_overtaking, program, fault))
    return program


def delay(program: Program) -> Program:
    """`delay`: a message in flight is no longer bound to arrive in time."""
    for fault in _named(program, DELAY):
        program = counted(program, fault, _delayed)
    return program


def _named(program: Program, name: str) -> list[Fault]:
    return [f for f in program.faults if f.name == name]


class Message:
    """A message in a channel: how it is chosen, its content, and the channel changed by it."""

    def __init__(self, program: Program, channel: Channel, decl: MessageDecl) -> None:
        self.variable = next(v for v in program.variables if v.name == channel.variable)
        self.fifo = channel.network is NetworkKind.FIFO
        self.decl = decl
        self._program = program
        self._case = channel.kinds.index(decl)
        nodes = t.NodeId(program.roles)
        self.sender, self.to = x.Local(FROM, nodes), x.Local(TO, nodes)
        self.place = x.Local(PLACE, t.Int(0, (1 << 31) - 1))

    # ------------------------------------------------------------ in a bag

    @property
    def _record(self) -> t.Record:
        assert isinstance(self.variable.type, t.Bag)
        assert isinstance(self.variable.type.of, t.Record)
        return self.variable.type.of

    # ------------------------------------------------------------ in a queue

    @property
    def queue(self) -> x.Expr:
        """The queue that it is in."""
        return read(self.variable, self.sender, self.to)

    @property
    def _length(self) -> x.Expr:
        return x.Apply(Op.LEN, (self.queue,), self.place.type)

    def _in_queue(self) -> x.Expr:
        assert isinstance(self.queue.type, t.Seq)
        return x.Apply(Op.AT, (self.queue, self.place), self.queue.type.of)

    # ------------------------------------------------------------ either

    def params(self) -> tuple[Param, ...]:
        """How a message is chosen."""
        if not self.fifo:
            return (Param(MESSAGE, self._record, read(self.variable)),)
        nodes = self.sender.type
        last = x.Apply(Op.SUB, (self._length, x.number(1)), t.Int(-1, (1 << 31) - 1))
        places = x.Apply(Op.RANGE, (x.number(0), last), t.Set(self.place.type))
        return (
            Param(FROM, nodes, x.whole(nodes)), Param(TO, nodes, x.whole(nodes)),
            Param(PLACE, self.place.type, places, x.IsCase(self._in_queue(), self._case)),
        )  # fmt: skip

    def parts(self) -> tuple[x.Expr, x.Expr, tuple[x.Expr, ...]]:
        """Its sender, its receiver, its fields."""
        sender, to, fields = self._stored()
        return sender, to, fields[: len(self.decl.kind.fields)]

    @property
    def remaining(self) -> tuple[x.Expr, ...]:
        """Its remaining delay, if its kind has a bound."""
        return self._stored()[2][len(self.decl.kind.fields) :]

    def satisfies(self, condition: x.Expr) -> x.Expr:
        """The condition of a fault, for this message."""
        sender, to, fields = self.parts()
        names = (own(f"field.{name}") for name, _ in self.decl.kind.fields)
        condition = between(condition, self._program, sender, to)
        return x.substitute(condition, dict(zip(names, fields, strict=True)))

    def _stored(self) -> tuple[x.Expr, x.Expr, tuple[x.Expr, ...]]:
        if self.fifo:
            of = self.decl.in_flight.fields
            fields = (x.Field(self._in_queue(), self._case, i, f) for i, (_, f) in enumerate(of))
            return self.sender, self.to, tuple(fields)
        message = x.Local(MESSAGE, self._record)
        parts = tuple(x.Field(message, 0, i, f) for i, (_, f) in enumerate(self._record.fields))
        return parts[0], parts[1], parts[2:]

    def marked(self, kind: str, said: tuple[x.Expr, ...] | None = None) -> s.Mark:
        """What a trace is told; of what it has `said`, if that is not what is in flight."""
        sender, to, fields = self.parts()
        return mark(kind, self.decl, self._program, sender, to, said or fields)

    def without(self) -> s.Statement:
        """The channel without the message."""
        if self.fifo:
            rest = x.Apply(Op.REMOVE, (self.queue, self.place), self.queue.type)
            return assign(self.variable, rest, self.sender, self.to)
        message = x.Local(MESSAGE, self._record)
        less = x.Apply(Op.BAG_REMOVE, (read(self.variable), message), self.variable.type)
        return assign(self.variable, less)

    def with_copy(self) -> s.Statement:
        """The channel with one more of it; in a queue, right behind it, so that order is kept."""
        if self.fifo:
            copy = (self.queue, self.place, self._in_queue())
            longer = x.Apply(Op.INSERT, copy, self.queue.type)
            return assign(self.variable, longer, self.sender, self.to)
        message = x.Local(MESSAGE, self._record)
        more = x.Apply(Op.BAG_ADD, (read(self.variable), message), self.variable.type)
        return assign(self.variable, more)

    def with_other(self, said: tuple[x.Expr, ...], *, behind: bool = False) -> s.Statement:
        """The channel with one that says something else; in a queue, where it is or right `behind` it."""
        if self.fifo:
            assert isinstance(self.queue.type, t.Seq)
            other = x.Make(self.queue.type.of, said, self._case)
            place: x.Expr = self.place
            if behind:
                place = apply(Op.ADD, place, x.number(1), type=place.type)
            longer = x.Apply(Op.INSERT, (self.queue, place, other), self.queue.type)
            return assign(self.variable, longer, self.sender, self.to)
        sender, to, _ = self.parts()
        other = x.Make(self._record, (sender, to, *said))
        more = x.Apply(Op.BAG_ADD, (read(self.variable), other), self.variable.type)
        return assign(self.variable, more)

    def is_first_behind(self, kinds: list[str]) -> x.Expr:
        """Is a message of one of `kinds` ahead of it in its queue, and none that equals it?"""
        message = self._in_queue()
        assert isinstance(message.type, t.Message)
        place = x.Local(own("ahead"), self.place.type)
        ahead = x.Apply(Op.AT, (self.queue, place), message.type)
        places = x.Binder(
            place.name, place.type, self.params()[-1].domain, apply(Op.LT, place, self.place)
        )
        cases = (i for i, kind in enumerate(message.type.kinds) if kind.name in kinds)
        return conj(
            x.Fold(
                x.Quantifier.EXISTS, (places,), disj(*(x.IsCase(ahead, i) for i in cases)), t.BOOL
            ),
            x.Fold(x.Quantifier.FORALL, (places,), apply(Op.NE, ahead, message), t.BOOL),
        )

    def to_front(self, *, copy: bool = False) -> s.Statement:
        """The queue with the message, or a `copy` of it, before all others."""
        first = x.Make(self.queue.type, (self._in_queue(),))
        rest = x.Apply(Op.REMOVE, (self.queue, self.place), self.queue.type)
        return assign(
            self.variable,
            x.Apply(Op.CONCAT, (first, self.queue if copy else rest), self.queue.type),
            self.sender,
            self.to,
        )


def _lost(message: Message) -> tuple[x.Expr, s.Block] | None:
    return x.TRUE, (message.marked("lose"), message.without())


def _doubled(message: Message) -> tuple[x.Expr, s.Block] | None:
    return x.TRUE, (message.marked("duplicate"), message.with_copy())


def _delayed(message: Message) -> tuple[x.Expr, s.Block] | None:
    if not message.decl.delay:
        return None
    (remaining,) = message.remaining
    lets, fields = keep(message.parts()[2])
    late = message.with_other((*fields, default(remaining.type)))
    return x.IsCase(remaining, 1), (*lets, message.marked(DELAY), message.without(), late)


def keep(values: tuple[x.Expr, ...]) -> tuple[s.Block, tuple[x.Expr, ...]]:
    """Bind parts of a message to names, for use after it has left its queue."""
    lets = tuple(s.Let(own(f"kept.{n}"), value) for n, value in enumerate(values))
    return lets, tuple(x.Local(let.name, let.value.type) for let in lets)


def _overtaking(program: Program, fault: Fault, message: Message) -> tuple[x.Expr, s.Block] | None:
    if not message.fifo:
        return None
    behind = apply(Op.GT, message.place, x.number(0))
    moves = (message.marked("reorder"), message.to_front())
    needed = _copy_overtakes(program, fault, message)
    if needed == x.FALSE:
        return behind, moves
    marks = (message.marked("duplicate"), message.marked("reorder"))
    return behind, (s.Choose((moves, (s.Require(needed), *marks, message.to_front(copy=True)))),)


def _copy_overtakes(program: Program, fault: Fault, message: Message) -> x.Expr:
    """When may a copy overtake while the message keeps its place?

    Unlimited `duplicate` makes copies only on receipt, which is too late for this. If `reorder` is
    unlimited too, one copy past the messages that cannot overtake it in turn is enough; more would
    grow the queue without bound.
    """
    if not is_copied(program, message.decl):
        return x.FALSE
    if fault.limit is not None:
        return x.TRUE
    free = {f.message for f in _named(program, "reorder") if f.limit is None}
    queued = (decl.kind.name for decl in program.messages if decl.network is NetworkKind.FIFO)
    fixed = [kind for kind in queued if not free & {"", kind}]
    return message.is_first_behind(fixed) if fixed else x.FALSE


#: When a fault may strike a message, and what it does; None if it never strikes one like that.
Effect: TypeAlias = Callable[[Message], "tuple[x.Expr, s.Block] | None"]


def counted(program: Program, fault: Fault, effect: Effect) -> Program:
    """The program with a fault that strikes only so many messages."""
    budget = Budget(fault, names_of(program.variables))

    def struck(message: Message) -> tuple[x.Expr, s.Block] | None:
        made = effect(message)
        allowed = message.satisfies(fault.when)
        return made and (conj(budget.left, made[0], allowed), (*made[1], *budget.spend))

    return striking(program, fault, struck, budget.variables)


def striking(
    program: Program, fault: Fault, effect: Effect, variables: tuple[Variable, ...]
) -> Program:
    """The program with the fault's steps, one for each kind of message, and the variables that they need."""
    taken = names_of(program.actions)
    actions: list[Action] = []
    for channel in program.channels:
        for decl in channel.kinds:
            if fault.message in ("", decl.kind.name):
                message = Message(program, channel, decl)
                made = effect(message)
                if made is not None:
                    actions.append(_action(fault, message, *made, taken))
    return replace(
        program, actions=(*program.actions, *actions),
        variables=(*program.variables, *(variables if actions else ())),
    )  # fmt: skip


def _action(
    fault: Fault, message: Message, condition: x.Expr, body: s.Block, taken: set[str]
) -> Action:
    kind = message.decl.kind.name
    origin = Origin(Kind.FAULT, fault.name, "", "", fault.name).at(fault.span)
    return Action(
        unique(f"{own(fault.name)}_{kind}", taken), message.params(), (), condition, body,
        Fairness.NONE, origin, drains=Supply.LOSSES if FINITE in fault.flags else None,
    ).at(fault.span)  # fmt: skip
