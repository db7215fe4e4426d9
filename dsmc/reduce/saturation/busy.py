"""Builds a condition on a saturated state that implies that the source is *busy*, that is, not quiescent.

Example: a coordinator repeats `Cancel` until all have answered. The repetition is no step of the saturated
system, whose states would therefore seem quiescent. But if some answer is missing in every possible value of
its record, the coordinator still has work to do.

The source is busy if, for all possible values of the records, a step sends a message and:

1. the step is work, and no request or fault (`express_busy`);
2. it needs no fact, since a fact may not be in flight (`_Conditions.needs_no_fact`);
3. it does not discard the message again (`silent._sweep_sends`);
4. if the message may merge with one in flight, so that nothing changes, a handler would consume that one
   (`_Conditions._is_consumed_by`).

See "At rest" in docs/design/saturation.md.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import (
    variables_in,
)
from dsmc.ir.build import (
    any_of,
    build_head,
)
from dsmc.ir.channels import Send, Take
from dsmc.ir.fresh import rename_locals
from dsmc.ir.names import own
from dsmc.reduce.postponed import always_completes
from dsmc.reduce.protocol.formulas import (
    evaluated,
)
from dsmc.reduce.saturation.channels import (
    Use,
    classify,
    flatten,
    get_inbox,
    list_merging,
    list_sends,
    map_uses,
    remove_uses,
)
from dsmc.reduce.saturation.facts import REACHED, Facts, Relaxer, express_reaching
from dsmc.reduce.saturation.silent import find_silent


def express_busy(system: y.System, facts: Facts) -> x.Expr:
    """Return a condition on a saturated state under which the original system is certainly not quiescent.

    Saturation hides retransmissions, so its states seem to have nothing left to do. The condition says that
    some step would still send, whichever of the possible values and messages are the real ones.
    """
    work = [action for action in system.actions if action.origin.kind.is_work]
    conditions = _Conditions(system, facts, work)
    senders = [action for action in work if conditions.needs_no_fact(flatten(action))]
    return any_of(map(conditions.is_sending, senders))


class _Conditions:
    """Builds the parts of the condition, with distinct local names."""

    def __init__(self, system: y.System, facts: Facts, work: Sequence[y.Action]) -> None:
        self._system = system
        self._facts = facts
        self._work_actions = work
        self._merging = list_merging(work, facts.channels)
        self._name_suffixes = itertools.count()

    def needs_no_fact(self, block: s.Block) -> bool:
        """Return whether code uses the channels in `facts` only to add or remove messages.

        Those channels hold the messages that *may* be in flight. Code that depends on their contents need
        not be enabled in the original system.
        """
        code = remove_uses(block, self._facts.channels)
        return self._facts.channels.isdisjoint(variables_in(evaluated(code)))

    def is_sending(self, action: y.Action) -> x.Expr:
        """Return the condition that an action certainly has work to do, namely to send a message.

        "Certainly" means for all possible values of the *records*, the variables that saturation has
        replaced by sets of values.
        """
        channels = self._facts.channels
        # Keep the paths through the action that change nothing but these channels.
        only_sending = find_silent(flatten(action), self._system, Facts(channels))
        marked = map_uses(only_sending, channels, self._mark_if_busy)
        # Each read of a record becomes a pick, and a marked send must be reached for all picked values.
        with_picks = Relaxer(self._facts).rewrite(marked)
        suffix = own(f"sender{next(self._name_suffixes)}")
        return express_reaching(rename_locals(with_picks, suffix))

    def _mark_if_busy(self, send: Use) -> s.Block:
        """Replace a send by code that gets to `REACHED` if the system then has a step that changes its state.

        `REACHED` is the marker that `express_reaching` looks for. A send usually is such a step. One that
        merges with an equal message changes nothing, but then a handler that consumes that message does.
        """
        assert isinstance(send, Send)
        if send.channel.name not in self._merging:
            return REACHED  # it adds one more copy

        handlers = [
            action for action in self._work_actions if get_inbox(action) == send.channel.name
        ]
        is_consumed = any_of(self._is_consumed_by(handler, send) for handler in handlers)
        return (s.If(is_consumed, REACHED),)

    def _is_consumed_by(self, handler: y.Action, send: Send) -> x.Expr:
        """Return the condition that a handler can remove the message of a send, if that is in flight."""
        # The message is written with the sender's local names, so the handler gets fresh ones.
        suffix = own(f"receipt{next(self._name_suffixes)}")
        pick, *tests = rename_locals(build_head(handler), suffix)
        assert isinstance(pick, s.Pick)
        # The handler's tests, applied to this message instead of one that it picks from the channel.
        head = (s.Let(pick.name, send.message), s.Require(pick.where), *tests)

        # The handler must not depend on any other message, since that may not really be in flight.
        if not (_always_consumes(handler.body, send.channel) and self.needs_no_fact(head)):
            return x.FALSE
        # Turn the tests into one condition: mark the end of each path through them, and ask if one is taken.
        no_facts = Facts(channels=frozenset())
        mark_if_enabled = find_silent(head, self._system, no_facts, last=REACHED)
        return express_reaching(mark_if_enabled)


def _always_consumes(body: s.Block, channel: x.Global) -> bool:
    """Return whether a handler's body removes its message, cannot block, and sends none like it."""
    takes_first = bool(body) and isinstance(classify(body[0], {channel.name}), Take)
    return takes_first and always_completes(body) and not list_sends(body, {channel.name})
