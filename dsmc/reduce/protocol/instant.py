"""The network of a timed system within one instant.

The tick ages the messages in flight, and a remote call renumbers those of earlier calls. `Network` would
find no routes in such channels, so both are left out here, and `punctual` accounts for them.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.reduce.protocol.echoes import hoist_receipts
from dsmc.reduce.protocol.network import Network, Step
from dsmc.reduce.protocol.unrouted import expose_receiver


class CallChannels(NamedTuple):
    """The names of the two channels of a remote call."""

    requests: str
    replies: str


class Instant:
    """A system without its `tick`, and without the code that renumbers messages."""

    def __init__(self, whole: Network, tick: y.Action) -> None:
        self.tick = tick
        #: For each action that renumbers messages, their channels.
        self.renumbered: dict[str, list[CallChannels]] = {}
        actions = tuple(
            replace(action, body=tuple(self._drop_renumbering(action.name, action.body)))
            for action in whole.system.actions
            if action is not tick
        )
        guarded = whole.reads(*(action.guard for action in actions))
        watched = tuple(name for name in whole.system.watched if name in guarded)
        system = replace(whole.system, actions=actions, watched=watched)
        system = hoist_receipts(system, system.channels)
        network = Network(system)
        steps = [
            expose_receiver(system, step) if _is_unrouted_receive(step) else step
            for step in network.steps
        ]
        self.network = network.with_steps(system, steps)

    def _drop_renumbering(self, name: str, block: s.Block) -> Iterator[s.Statement]:
        def drop_inside(inner: s.Block) -> s.Block:
            return tuple(self._drop_renumbering(name, inner))

        while block:
            requests, replies = match_renumbering(block[:3]), match_renumbering(block[3:6])
            if requests and replies:
                self.renumbered.setdefault(name, []).append(CallChannels(requests, replies))
                block = block[6:]
            else:
                yield s.map_parts(block[0], lambda e: e, drop_inside)
                block = block[1:]


def match_renumbering(code: s.Block) -> str | None:
    """Return the channel that three statements renumber, if that is what they do."""
    match code:
        case s.Let(), s.Assign(place), s.For(body=(s.Assign(), s.Mark(s.RENUMBER))):
            return place.base.name
    return None


def _is_unrouted_receive(step: Step) -> bool:
    is_receive = step.action.origin.construct is y.Construct.RECEIVE
    return is_receive and bool(step.params) and not step.route
