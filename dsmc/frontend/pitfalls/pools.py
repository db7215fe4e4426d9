"""Finds workers that compete for messages, but record their deliveries as separate receivers.

Example: two workers take jobs from one `Queue`, and each records `b.deliver(job)`. Then `no_duplication`
holds although both run the same job, and `exactly_once` requires that both run every job.

A real broadcast must get no error, so every delivery of the role has to come from a source that serves
one node: a `Queue`, a `Topic` with one group, or a message that is sent to a single worker. That misses
workers that ask for their jobs, for example. If `no_duplication` is the only guarantee, nothing else would
reveal them, so then every role of several nodes must name its receiver.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.guarantees import find_subject, has_destinations, list_events
from dsmc.frontend.lower.analyses.routines import (
    Routine,
    Routines,
    Sending,
    find_receiver,
    is_whole,
)
from dsmc.frontend.pitfalls.threads import is_named
from dsmc.frontend.pitfalls.traffic import find_events
from dsmc.histories.declarations import Subject
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import PER_KEY
from dsmc.ir.protocol import Proc, Program, RoleCode
from dsmc.ir.traversal import walk_with_calls

_BROKERS = ("prelude/std/queue.dsm", "prelude/std/topic.dsm")


def check_workers(program: Program, written: Program) -> Iterator[Diagnostic]:
    """Report each role that may be meant as one receiver. `program` has its procedures inlined."""
    for history in program.histories:
        name = history.name
        guarantees = {promise.guarantee for promise in program.promises if promise.history == name}
        guarantees.discard("no_creation")
        if find_subject(history) is not Subject.BROADCAST or not guarantees:
            continue

        named = {event.span for event in list_events(written, name) if is_named(event)}
        for code, written_code in zip(program.codes, written.codes, strict=True):
            role = code.role
            deliveries = find_events(list_blocks(code), name, "deliver")
            if role.size < 2 or not deliveries or any(event.span in named for event in deliveries):
                continue
            if _consumes(written, written_code, name) or _is_dispatched_to(written, role, name):
                yield _describe("compete", role, name, deliveries[0].span)
            elif guarantees == {"no_duplication"}:
                yield _describe("may compete", role, name, deliveries[0].span)


def _describe(verb: str, role: t.Role, history: str, delivery: Span) -> Diagnostic:
    return Diagnostic(
        "D856",
        f"the nodes of `{role.name}` {verb} for messages, but `{history}` judges each alone",
        delivery,
        "counts only for the node that runs it",
        f"write `{history}[{role.name}].deliver(…)`, so that the role is one receiver, or"
        f" `{history}[self].deliver(…)` if each node may deliver the same message",
    )


def _consumes(written: Program, code: RoleCode, history: str) -> bool:
    """Return whether a role delivers only in code that takes an item from a queue or a topic."""
    procs = {proc.name: proc for proc in written.procs}
    for block in list_blocks(code):
        statements = tuple(walk_with_calls(block, procs))
        calls = [procs[call.procedure] for call in statements if isinstance(call, s.CallProc)]
        if any(_is_broker_call(proc, "join") for proc in calls):
            return False  # each group of consumers gets every item
        takes_item = any(_is_broker_call(proc, "do_take", "fetch") for proc in calls)
        if find_events([statements], history, "deliver") and not takes_item:
            return False
    return True


def _is_broker_call(proc: Proc, *names: str) -> bool:
    return proc.span.source.name in _BROKERS and proc.written_name.rpartition(".")[2] in names


def _is_dispatched_to(written: Program, role: t.Role, history: str) -> bool:
    """Return whether other roles send each message to one node of a role, apart from retries."""
    routines = Routines(written).all
    own = [routine for routine in routines if routine.role == role]
    delivering = [routine for routine in own if find_events([routine.body], history, "deliver")]
    if not all(routine.patterns for routine in delivering):
        return False

    first_tries: list[Sending] = []
    has_free_choice = False
    for routine in routines:
        sends = [send for send in routine.sends if any(r.accepts(send) for r in delivering)]
        if not sends:
            continue
        if routine.role == role or _may_fan_out(routine, sends, history):
            return False
        messages = len(find_events([routine.body], history, "send"))
        if not (messages or routine.is_initiative or routine.trigger):
            continue  # a timeout may try another worker

        is_free = any(_has_any_receiver(routine, send, role) for send in sends)
        if routine.trigger and is_free:
            messages = max(messages, 1)  # a load balancer forwards what another node has sent
        if _count_first_tries(routine.body, sends) > messages:
            return False
        first_tries += sends
        has_free_choice |= is_free

    if not any(map(has_destinations, list_events(written, history))):
        return bool(first_tries)
    # With destinations, these are ordinary private messages, unless a key can move between receivers.
    promises = [promise for promise in written.promises if promise.history == history]
    return has_free_choice and any(PER_KEY in promise.words for promise in promises)


def _may_fan_out(routine: Routine, sends: list[Sending], history: str) -> bool:
    """Return whether one of the sends has several receivers, or a loop repeats it for one message."""
    for loop in s.walk(routine.body):
        if not isinstance(loop, s.For | s.While) or find_events([loop.body], history, "send"):
            continue
        if any(statement in sends for statement in s.walk(loop.body)):
            return True
    return any(find_receiver(send) is None for send in sends)


def _has_any_receiver(routine: Routine, send: Sending, role: t.Role) -> bool:
    """Return whether the receiver of a message is picked among all nodes of a role."""
    for statement in s.walk(routine.body):
        match statement:
            case s.Pick(name, _, domain) if send.to == x.Local(name, role):
                return is_whole(domain, role)
    return False


def _count_first_tries(block: s.Block, sends: list[Sending]) -> int:
    """Return how many of the sends one path through a block can run without a timeout."""
    count = 0
    for statement in block:
        if statement in sends:
            count += 1
        branches = list(s.blocks_of(statement))
        if isinstance(statement, s.Receive):
            branches = [arm.body for arm in statement.arms if arm.pattern]
        count += max((_count_first_tries(branch, sends) for branch in branches), default=0)
    return count
