"""Builds and recognises the statements that change a channel.

A channel is a variable with the messages in flight: a bag if they are unordered, and otherwise a queue
for each sender and receiver. Lowering turns `send Ack to n` into an assignment such as
`acks := acks + Ack(self, n)`, and `classify_write` turns that back into a `Send`.
"""

from __future__ import annotations

from collections.abc import Container
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op

#: The kinds of mark of a send that is skipped, because enough equal messages are in flight.
MERGE_MARKS = ("merge", "join")


class Send(Frozen):
    """Adds a message to a bag, or to the end of a queue.

    If it `merges`, it does nothing where enough equal ones are in flight.
    """

    channel: x.Global
    message: x.Expr
    merges: bool = False


class Take(Frozen):
    """Removes one message. `chosen` is that message for a bag, and its position for a queue."""

    channel: x.Global
    chosen: x.Expr


class Sweep(Frozen):
    """Replaces each `element` that is `kept` by its `image`, and drops the others.

    Sweeps discard dead messages, reset fields that nothing reads, and let timed messages age.
    """

    channel: x.Global
    element: x.Local
    kept: x.Expr
    image: x.Expr

    @property
    def only_discards(self) -> bool:
        """Whether the messages that are kept stay as they are."""
        return self.image == self.element


class Clear(Frozen):
    """Empties a bag or a queue."""

    channel: x.Global


class Insert(Frozen):
    """Puts a message ahead of others in a queue, as a fault that copies, alters or reorders it does."""

    channel: x.Global


class Restore(Frozen):
    """Puts back the messages that a local has saved, after code that ran only as a trial."""

    channel: x.Global


Write: TypeAlias = Send | Take | Sweep | Clear | Insert | Restore


def build_send(place: s.Place, message: x.Expr) -> s.Assign:
    """Return the assignment that adds a message to a bag or a queue."""
    if isinstance(place.type, t.Bag):
        return s.Assign(place, x.Apply(Op.BAG_ADD, (place.value, message), place.type))
    last = x.Make(place.type, (message,))
    return s.Assign(place, x.Apply(Op.CONCAT, (place.value, last), place.type))


def build_take(place: s.Place, chosen: x.Expr) -> s.Assign:
    """Return the assignment that removes a message from a bag, or a position from a queue."""
    remove = Op.BAG_REMOVE if isinstance(place.type, t.Bag) else Op.REMOVE
    return s.Assign(place, x.Apply(remove, (place.value, chosen), place.type))


def build_sweep(place: s.Place, element: x.Local, *, kept: x.Expr, image: x.Expr) -> s.Assign:
    """Return the assignment of a `Sweep` to a bag or a queue."""
    collect = x.Quantifier.BAG if isinstance(place.type, t.Bag) else x.Quantifier.SEQ
    each_kept = x.Binder(element.name, element.type, place.value, kept)
    return s.Assign(place, x.Fold(collect, (each_kept,), image, place.type))


def is_queued(write: Write) -> bool:
    """Return whether the channel of a write consists of queues, and is no bag."""
    return not isinstance(write.channel.type, t.Bag)


def is_merge(statement: s.Statement) -> bool:
    """Return whether a statement is the mark of a send that merges with an equal message in flight."""
    return isinstance(statement, s.Mark) and statement.kind in MERGE_MARKS


def classify_write(statement: s.Statement, channels: Container[str]) -> Write | None:
    """Return what a statement does to one of some channels, or None unless that is all it does."""
    match statement:
        case s.Assign(place, value) if place.base.name in channels:
            return _classify_assignment(place, value)
        case s.If(_, (mark,), (inner,)) if is_merge(mark):
            write = classify_write(inner, channels)
            if isinstance(write, Send):
                return replace(write, merges=True)
    return None


def _classify_assignment(place: s.Place, value: x.Expr) -> Write | None:
    """Return what `place := value` does, or None if it has no known form."""
    channel = place.base
    old = place.value
    match value:
        case x.Apply(Op.BAG_ADD, (bag, message)) if bag == old:
            return Send(channel, message)
        case x.Apply(Op.CONCAT, (queue, x.Make(_, (message,)))) if queue == old:
            return Send(channel, message)
        case x.Apply(Op.CONCAT, (queue, x.Lit((constant,), t.Seq(of)))) if queue == old:
            return Send(channel, x.Lit(constant, of))
        case x.Apply(Op.BAG_REMOVE | Op.REMOVE, (source, chosen)) if source == old:
            return Take(channel, chosen)
        case x.Fold(x.Quantifier.BAG | x.Quantifier.SEQ, (binder,), image) if binder.domain == old:
            return Sweep(channel, x.Local(binder.name, binder.type), kept=binder.where, image=image)
        case x.Lit(()):
            return Clear(channel)
        case x.Apply(Op.INSERT) | x.Apply(Op.CONCAT, (x.Make() | x.Lit(), _)):
            return Insert(channel)
        case x.Local():
            return Restore(channel)
    return None
