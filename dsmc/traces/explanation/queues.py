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
    """The FIFO queues to a node, by its number among all nodes."""
    for variable in system.variables:
        match variable.type:
            case t.Map(nodes, t.Map(_, t.Seq(t.Message() as of))) if (
                variable.name in system.channels
            ):
                for sender, row in enumerate(world.state[variable.name]):
                    if row[node]:
                        kinds = tuple(of.kinds[message[0]].name for message in row[node])
                        texts = tuple(
                            Phrase(Shown(of, message, is_named=True)) for message in row[node]
                        )
                        yield Queue(Phrase(Shown(nodes, sender)), kinds, texts)
