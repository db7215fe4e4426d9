"""Discards the replies to remote calls that have ended.

Example: `call_until_answered` resends a request, and both copies are answered. The caller takes one reply.
The other stays in flight for any time, which doubles the states of everything that follows.

`dead` finds such replies by itself, unless a guard reads their channel or `ENDLESS` reuses their numbers.
For those channels, this module relies on what `PrivateCalls` guarantees instead: once a number is not
pending, no caller accepts or looks for a reply that has it now. Its only receipt is the component's handler
that drops it. So each run has a counterpart without those receipts, which is at rest wherever the run is.
That preserves all safety properties and all temporal ones without `next`, provided that:

1. the number is not the highest, which several calls share once `CALLS` is exceeded (`_build_late_test`);
2. no earlier reduction has removed or reset the pending numbers (`_is_intact`);
3. no property or probe notices the step that drops a reply (`_is_dropping_noticed`), and a `transition`
   property still sees a step that changes nothing (`discard_late_replies`);
4. for temporal properties, that step satisfies no fairness constraint of other steps (`_shares_fairness`);
5. losing or copying the reply cannot be the first fault of a run, which `SLOW_TIMEOUTS` would notice
   (`_build_late_test`);
6. the condition of such a fault has no range error (`has_undefined_fault`).

The argument is in docs/design/remote-calls.md.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import find_observed_channels, find_renumbered_channels, records_faults_of
from dsmc.ir.build import any_of, apply, conj, fields_of, is_node_of, narrowed, read
from dsmc.ir.names import FAULT_FLAG, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.total import has_undefined_fault
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.dead import remove_where
from dsmc.reduce.protocol.rewrite import build_stuttering
from dsmc.smt.abstraction import Prover


def find_discardable(system: y.System, reset: Collection[str]) -> Iterator[y.PrivateCalls]:
    """Yield the `RemoteCall` components in which a reply can be discarded once its call has ended.

    Only the channels that the general analysis of dead messages leaves alone are considered. `reset`
    names the variables that earlier reductions reset.
    """
    unanalysed_channels = find_renumbered_channels(system).union(system.watched)
    checks_liveness = any(isinstance(prop, y.Temporal) for prop in system.properties)
    for calls in system.private_calls:
        if calls.replies not in unanalysed_channels or not _is_intact(system, calls, reset):
            continue
        dropping = _list_dropping_actions(system, calls)
        if _is_dropping_noticed(system, calls, dropping):
            continue
        if has_undefined_fault(system, calls.replies):
            continue
        if checks_liveness and _shares_fairness(system, dropping):
            reason = (
                "a role both makes and serves these calls, so late replies can starve a request"
            )
            decline("dead_messages", reason, dropping[0].origin.span, Remedy.NONE)
            continue
        yield calls


def _is_intact(system: y.System, calls: y.PrivateCalls, reset: Collection[str]) -> bool:
    """Return whether earlier reductions have left the replies and the numbers of pending calls exact.

    If those numbers were removed or reset, a reply that is still awaited could look late.
    """
    exact = {variable.name for variable in system.variables}.difference(reset)
    return exact.issuperset((calls.replies, *calls.pending))


def _list_dropping_actions(system: y.System, calls: y.PrivateCalls) -> list[y.Action]:
    """Return the actions of the handler that drops late replies. Callers use a `receive` instead."""
    kind = system.variable(calls.replies).subject
    receipts = (action for action in system.actions if action.origin.receives == kind)
    return [action for action in receipts if action.origin.construct is not y.Construct.RECEIVE]


def _is_dropping_noticed(
    system: y.System, calls: y.PrivateCalls, dropping: Sequence[y.Action]
) -> bool:
    """Return whether a property reads the replies, or asks whether their handler runs."""
    names = {action.name for action in dropping}
    goals = (prop for prop in system.properties if isinstance(prop, y.Fires))
    is_goal = any(names.intersection(goal.actions) for goal in goals)
    return is_goal or calls.replies in find_observed_channels(system)


def _shares_fairness(system: y.System, dropping: Sequence[y.Action]) -> bool:
    """Return whether the actions that drop late replies share a fairness constraint with another action.

    A run could then satisfy it by dropping replies forever, and starve that action. Discarding the
    replies would hide this run.
    """
    # `owed` names the constraint that an action shares with others. By default it has one of its own.
    constraints = {action.owed or action.name for action in dropping}
    others = (action for action in system.actions if action not in dropping)
    return any(action.owed in constraints for action in others)


def discard_late_replies(system: y.System, instances: Sequence[y.PrivateCalls]) -> y.System:
    """Make each step that sends a reply or ends a call discard the replies that are late.

    A reply is late once its call is no longer pending. Dropping one was a step that changed no variable,
    so another such step is added if a `transition` property could notice its absence.
    """
    sweeps: dict[y.PrivateCalls, s.Statement] = {}
    inputs = {calls: {calls.replies, *calls.pending} for calls in instances}
    for calls in instances:
        bag = system.variable(calls.replies)
        assert isinstance(bag.type, t.Bag)
        reply = x.Local(own(f"late{len(sweeps)}"), bag.type.of)
        place = s.Place(x.Global(bag.name, bag.type))
        sweeps[calls] = remove_where(place, reply, _build_late_test(system, calls, reply))
        if records_faults_of(system, calls.replies):
            inputs[calls].add(FAULT_FLAG)

    actions = []
    for action in system.actions:
        written = s.assigned(action.body)
        affected = [calls for calls in instances if written & inputs[calls]]
        body = followed_by(action.body, *(sweeps[calls] for calls in affected))
        actions.append(replace(action, body=body))

    stuttering = build_stuttering(system, Prover(system))
    actions += [action for action in stuttering if action not in actions]
    return replace(system, actions=tuple(actions))


def _build_late_test(system: y.System, calls: y.PrivateCalls, reply: x.Local) -> x.Expr:
    """Return the condition that the receiver of a reply has no call in progress with its number.

    Calls share the highest number once they run out of numbers, so a reply with that one is never late.
    Neither is one that could still suffer the first fault of a run, since that can free a timeout.
    """
    _server, client, number, _response = fields_of(reply)
    assert isinstance(number.type, t.Int)

    has_number = apply(Op.GT, number, x.number(0))
    awaited = []  # one test for each role that makes such calls
    for pending in map(system.variable, calls.pending):
        assert pending.owner is not None
        numbers = read(pending, narrowed(client, pending.owner))
        assert isinstance(numbers.type, t.Set)
        is_pending = apply(Op.IN, narrowed(number, numbers.type.of), numbers)
        awaited.append(conj(has_number, is_node_of(client, pending.owner), is_pending))

    is_unique = apply(Op.LT, number, x.number(number.type.high))
    is_late = conj(is_unique, x.negation(any_of(awaited)))
    if records_faults_of(system, calls.replies):
        is_late = conj(read(system.variable(FAULT_FLAG)), is_late)
    return simplify(is_late)
