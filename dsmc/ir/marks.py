"""What the marks in lowered code say about its messages.

Lowering puts the mark `receive(sender, receiver, message)` where a node takes a message, and the mark `send`
where it sends one. A step may have several receipts, because the handler of a synchronous message runs within
the step of its sender. Only a receipt before every send is the step's own.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.system import Action


def find_receipt(action: Action) -> s.Mark | None:
    """Return the mark of the message that an action itself takes, if any."""
    # A forgery shows the send of its message before the receipt.
    kinds = ("receive",) if action.origin.is_forgery else ("send", "receive")
    marks = s.find_all(action.body, s.Mark)
    first = next((mark for mark in marks if mark.kind in kinds), None)
    return first if first and first.kind == "receive" else None


def find_received_kind(statements: Iterable[s.Statement]) -> str:
    """Return the kind of the first message that lowered code receives, or "" if there is none."""
    for statement in statements:
        if kind := told_kind(statement, "receive"):
            return kind
    return ""


def list_message_kinds(block: s.Block, event: str) -> frozenset[str]:
    """Return the kinds of message that have this event, such as "send" or "receive", at any depth."""
    kinds = (told_kind(statement, event) for statement in s.walk(block))
    return frozenset(kind for kind in kinds if kind)


def told_kind(statement: s.Statement, what: str) -> str:
    """The kind of the message of which a mark tells that (`send`, `receive`, …); empty if it tells none."""
    match statement:
        case s.Mark(told, (_, _, message), "") if told == what and isinstance(
            message.type, t.Message
        ):
            assert isinstance(message, x.Make | x.Lit)
            case = message.case if isinstance(message, x.Make) else message.value[0]
            return message.type.kinds[case].name
        case _:
            return ""


def has_mark(block: s.Block, *kinds: str) -> bool:
    """Return whether the block has a mark of one of these kinds, at any depth."""
    marks = s.find_all(block, s.Mark)
    return any(mark.kind in kinds for mark in marks)
