"""Puts the steps that handle one broadcast next to each other, so that a picture can give them one row.

    Replica.1  on Read              Replica.1  on Read
    Client     on Data      →       Replica.2  on Read
    Replica.2  on Read              Client     on Data
    Client     on Data              Client     on Data

The new order counts only if its replay reaches the same state and decides the property.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.backends.python.events import Recorded
from dsmc.traces.minimal.attempts import Attempts
from dsmc.traces.record.data import Message
from dsmc.traces.record.messages import MessageLog


class _Receipt(NamedTuple):
    """A step without a fault that receives one message."""

    message: Message
    #: Whether it neither sends a message nor records an event of a history.
    is_passive: bool


def gather_handlers(attempts: Attempts) -> None:
    """Replace `attempts.best` by a run in which a sender collects its answers after all are sent."""
    receipts = list(_list_receipts(attempts))
    start = 0
    while start < len(receipts):
        handlers = _find_handlers(receipts, start)
        end = handlers[-1] + 1
        answers = [place for place in range(start, end) if place not in handlers]
        if answers:
            acts = attempts.best.acts
            gathered = [acts[place] for place in handlers + answers]
            attempts.reorder([*acts[:start], *gathered, *acts[end:]])
        start = end


def _list_receipts(attempts: Attempts) -> Iterator[_Receipt | None]:
    """Yield an entry for each act of the best run, which is None unless the act is a receipt."""
    best = attempts.best
    log = MessageLog()
    log.enter(-1, attempts.machine.starts.get(best.run.states[0], ()))
    for place, (step, act) in enumerate(zip(best.steps, best.acts, strict=False)):
        traffic = log.enter(place, step.events, forged=step.action.origin.is_forgery)
        if act.fault or len(traffic.received) != 1:
            yield None
        else:
            is_passive = not traffic.sent and not any(Recorded.among(step.events))
            yield _Receipt(log.messages[traffic.received[0]], is_passive)


def _find_handlers(receipts: Sequence[_Receipt | None], start: int) -> list[int]:
    """Return `start` and the later receipts of its broadcast, while only the sender acts between them."""
    handlers = [start]
    first = receipts[start]
    if first is None:
        return handlers

    request = first.message
    for place in range(start + 1, len(receipts)):
        receipt = receipts[place]
        if receipt is None:
            break
        message = receipt.message
        if message.is_sent_with(request):
            handlers.append(place)
        elif message.receiver != request.sender or not receipt.is_passive:
            break
    return handlers
