"""Finds receivers and messages that a broadcast history does not record, so that its guarantees miss them.

Example: a role that handles the broadcast message but has no `b.deliver` is outside the group, so
`reliable(b)` holds although it never delivers. Likewise, `causal_order(b)` cannot know that a private `Go`
made one broadcast depend on another.

The guarantees see only events. So we look for the messages on whose receipt an event is recorded, and ask
where else they go. A role that passes messages on may be a broker, and need not deliver.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import (
    find_history,
    find_subject,
    has_destinations,
    has_quiescent_part,
    list_events,
)
from dsmc.frontend.lower.analyses.routines import list_kinds
from dsmc.frontend.lower.recorders import list_recorders, note_recorders
from dsmc.frontend.pitfalls.traffic import find_events, list_receives
from dsmc.histories.declarations import Subject
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.flow import follow_paths
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import Promise
from dsmc.ir.names import SELF
from dsmc.ir.protocol import Program, RoleCode


class _Receipt(NamedTuple):
    """A handler, or an arm of a `receive`."""

    pattern: s.Pattern
    body: s.Block


def check_broadcasts(program: Program, written: Program) -> Iterator[Diagnostic]:
    """Yield the warnings about the guarantees of broadcast. `program` has its procedures inlined."""
    for promise in program.promises:
        if find_subject(find_history(program, promise)) is not Subject.BROADCAST:
            continue
        if has_quiescent_part(program, promise):
            yield from _check_group(program, written, promise)
        if promise.guarantee == "causal_order":
            yield from _check_side_channels(program, promise)


def _check_group(program: Program, written: Program, promise: Promise) -> Iterator[Diagnostic]:
    """A role without a `deliver` is outside the group, although the group's messages may end there."""
    history = promise.history
    sends = [event for event in list_events(program, history) if event.method == "send"]
    if all(map(has_destinations, sends)):
        return
    recorders = list_recorders(note_recorders(written), history)
    group = {recorder.nodes for recorder in recorders if recorder.method == "deliver"}
    carriers = _find_triggers(program, history, "deliver")

    for code in program.codes:
        received = carriers.intersection(receipt.pattern.kind for receipt in _list_receipts(code))
        if received and code.role not in group and not _may_relay(code, carriers):
            role = code.role.name
            yield Diagnostic(
                "D883",
                f"`{promise.property}` excuses `{role}`, which receives `{min(received)}`"
                " but never delivers",
                promise.span,
                f"covers only the roles that contain `{history}.deliver`",
                f"record `{history}.deliver` in `{role}`, or name the destinations with"
                f" `{history}.send(m, to: …)`",
            )


def _may_relay(code: RoleCode, carriers: set[str]) -> bool:
    """Return whether a role sends anything but acknowledgements, as a broker or a sequencer does."""
    for block in list_blocks(code):
        for statement in s.walk(block):
            if not isinstance(statement, s.Send | s.Broadcast):
                continue
            if _goes_onwards(statement, code) or carriers & set(list_kinds(statement.message)):
                return True
    return False


def _check_side_channels(program: Program, promise: Promise) -> Iterator[Diagnostic]:
    """A message that follows one broadcast and triggers another links them, unseen by the history."""
    history = promise.history
    carriers = _find_triggers(program, history, "deliver")
    if not carriers:
        return  # deliveries come from a buffer, so any message may be the broadcast itself
    triggers = _find_triggers(program, history, "send") - carriers

    for kind in sorted(triggers.intersection(_list_sent_after_events(program, history))):
        yield Diagnostic(
            "D884",
            f"`{promise.property}` excuses a dependency that travels in `{kind}`",
            promise.span,
            f"follows only `{history}.send` and `{history}.deliver`",
            f"record `{kind}` too, with `{history}.send(m, to: node)` and `{history}.deliver(m)`",
        )


def _list_sent_after_events(program: Program, history: str) -> Iterator[str]:
    """Yield the kinds of message that some code may send onwards after it has recorded an event."""
    for code in program.codes:
        for block in list_blocks(code):
            for send in _find_later_sends(block, history):
                if _goes_onwards(send, code):
                    yield from list_kinds(send.message)


def _find_later_sends(block: s.Block, history: str) -> set[s.Send | s.Broadcast]:
    """Return the sends that may follow an event of the block, or run in place of one.

    The latter count because a handler may take one branch now and the other later.
    """
    if not find_events([block], history):
        return set()
    later: set[s.Statement | None] = set()

    def note(statement: s.Statement, recent: set[s.Statement | None]) -> set[s.Statement | None]:
        """Keep the last event of each path, and the sends since then."""
        if isinstance(statement, s.Event) and statement.history == history:
            return {statement}
        if not isinstance(statement, s.Send | s.Broadcast):
            return recent
        if any(isinstance(earlier, s.Event) for earlier in recent):
            later.add(statement)
        return recent | {statement}

    at_start: set[s.Statement | None] = {None}
    at_end = follow_paths(block, at_start, note)
    return {send for send in later | at_end if isinstance(send, s.Send | s.Broadcast)}


def _goes_onwards(send: s.Send | s.Broadcast, code: RoleCode) -> bool:
    """Return whether a message is neither a reply nor sent to the node itself."""
    names = {SELF, *(receipt.pattern.sender for receipt in _list_receipts(code))}
    receiver = send.to.of if isinstance(send.to, x.Convert) else send.to
    return not (isinstance(receiver, x.Local) and receiver.name in names)


def _find_triggers(program: Program, history: str, method: str) -> set[str]:
    """Return the kinds of message on whose receipt some node records an event."""
    return {
        receipt.pattern.kind
        for code in program.codes
        for receipt in _list_receipts(code)
        if find_events([receipt.body], history, method)
    }


def _list_receipts(code: RoleCode) -> Iterator[_Receipt]:
    for handler in code.handlers:
        yield _Receipt(handler.pattern, handler.body)
    for receive in list_receives(code):
        for arm in receive.arms:
            if arm.pattern is not None:
                yield _Receipt(arm.pattern, arm.body)
