"""Finds a `b.send` that may be recorded after a delivery of its message.

Example: in `send M(3) to R; b.send(3)` with a synchronous `M`, the receiver delivers 3 first. A message that
has not been sent has no predecessors yet, so `fifo_order` and `causal_order` do not judge that delivery.

A send is suspected if its code sends a message before it, or does nothing after it that could carry the
message. The warning is shown only if a search finds a run with such a delivery.
"""

from __future__ import annotations

import enum
from collections.abc import Iterator
from functools import partial

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.guarantees import find_history
from dsmc.frontend.pitfalls.suspect import Suspect, Witness
from dsmc.frontend.pitfalls.traffic import find_events
from dsmc.frontend.pitfalls.witnesses import instrument, make_ghost, report_if
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, default, read
from dsmc.ir.flow import follow_paths
from dsmc.ir.fresh import code_of
from dsmc.ir.history import History
from dsmc.ir.protocol import Program
from dsmc.ir.system import Storage

_ORDERS_OF_SENDS = ("fifo_order", "causal_order")


class _Path(enum.Enum):
    """What a path has done. While a `b.send` awaits its message, the fact is the place of that event."""

    NOTHING_AHEAD = enum.auto()
    #: It has passed on something for which it had recorded no `b.send`.
    MESSAGE_AHEAD = enum.auto()


_Facts = set[_Path | Span]


def check_sends(program: Program) -> Iterator[Suspect]:
    """Suspect the sends that do not evidently precede their messages. Needs: no procedures."""
    orders = (promise for promise in program.promises if promise.guarantee in _ORDERS_OF_SENDS)
    guarantees = {promise.history: promise for promise in orders}
    for name, promise in guarantees.items():
        history = find_history(program, promise)
        spans = [
            span for block in code_of(program) for span in _find_suspects(program, block, name)
        ]
        for span in dict.fromkeys(spans):
            warning = Diagnostic(
                "D887",
                "a message is delivered before this event records that it is sent",
                span,
                f"`{promise.property}` does not judge that delivery",
                f"record `{name}.send` before the message leaves; `guarantee no_creation({name})`"
                " shows such a run",
            )
            yield Suspect(warning, Witness(partial(_watch_send, history, span)))


def _find_suspects(program: Program, block: s.Block, history: str) -> list[Span]:
    """Return the places of the sends in a block that may follow their message."""
    sends = find_events([block], history, "send")
    if not sends:
        return []
    ghosts = {v.name for v in program.variables if v.storage is Storage.GHOST}
    shared = {v.name for v in program.variables if v.storage is Storage.SHARED}
    sent_values = [send.args[0] for send in sends]
    late: set[Span] = set()

    def note(statement: s.Statement, facts: _Facts) -> _Facts:
        match statement:
            case s.Event(method="send") if statement.history == history:
                if _Path.MESSAGE_AHEAD in facts:
                    late.add(statement.span)
                return {statement.span}
            case s.Event(method="deliver", args=(value,)) if value in sent_values:
                return _pass_on(facts)
            case s.Send() | s.Broadcast():
                return _pass_on(facts)
            case s.Assign(place) if place.base.name in shared:
                return _pass_on(facts)
            case s.Assign(place) if place.base.name not in ghosts:  # it may be an outbox
                return {_Path.NOTHING_AHEAD if isinstance(fact, Span) else fact for fact in facts}
        return facts

    at_start: _Facts = {_Path.NOTHING_AHEAD}
    at_end = follow_paths(block, at_start, note)
    return [send.span for send in sends if send.span in late or send.span in at_end]


def _pass_on(facts: _Facts) -> _Facts:
    """Return the facts after a message has left. A `b.send` that awaited its message accounts for it."""
    return {
        _Path.NOTHING_AHEAD if isinstance(fact, Span) else _Path.MESSAGE_AHEAD for fact in facts
    }


def _watch_send(history: History, span: Span, program: Program) -> Program:
    """Return the program that guesses one delivered message, and reports it if it is then sent here."""
    (message_type,) = history.methods[0].asks
    watched = make_ghost("delivered", t.Option(message_type))

    def watch(statement: s.Statement) -> s.Block:
        if not isinstance(statement, s.Event) or statement.history != history.name:
            return (statement,)
        message = x.Make(watched.type, statement.args[:1], case=1)
        if statement.method == "deliver":
            may_guess = x.equal(read(watched), default(watched.type))
            guess = s.Choose(((assign(watched, message),), ()))
            return (s.Atomic((s.If(may_guess, (guess,)),)),)
        if statement.span == span:
            return (s.Atomic((report_if(x.equal(read(watched), message)),)),)
        return (statement,)

    return instrument(program, watched, watch)
