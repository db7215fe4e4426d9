"""Head-of-line blocking: the messages at the heads of FIFO queues, and those behind them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.ir import types as t
from dsmc.ir.evaluate import World
from dsmc.ir.system import System
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.record.terms import Shown


class Queue(NamedTuple):
    """A queue that is not empty: its sender, and the type and text of each message."""

    sender: str
    kinds: tuple[str, ...]
    texts: tuple[str, ...]


def list_queues(system: System, world: World, node: int) -> Iterator[Queue]:
    """Yield the FIFO queues that have messages for a node, which is given by its lane."""
    channels = [variable for variable in system.variables if variable.name in system.channels]
    for channel in channels:
        match channel.type:
            case t.Map(node_type, t.Map(_, t.Seq(t.Message() as message_type))):
                for sender, by_receiver in enumerate(world.state[channel.name]):
                    if messages := by_receiver[node]:
                        kinds = tuple(message_type.kinds[case].name for case, *_ in messages)
                        shown = [
                            Shown(message_type, message, is_named=True) for message in messages
                        ]
                        yield Queue(
                            Phrase(Shown(node_type, sender)), kinds, tuple(map(Phrase, shown))
                        )
