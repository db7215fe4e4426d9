"""Head-of-line blocking: the messages at the heads of FIFO queues, and those behind them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from dsmc.ir import types as t
from dsmc.ir.evaluate import World
from dsmc.ir.names import is_own
from dsmc.ir.show import show_message
from dsmc.ir.system import System
from dsmc.ir.types import Value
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
                        texts = tuple(_show(of, message) for message in row[node])
                        yield Queue(Phrase(Shown(nodes, sender)), kinds, texts)
            case _:
                pass


def _show(of: t.Message, message: Value) -> str:
    """Without the time that a delayed message has left."""
    kind = of.kinds[message[0]]
    fields = tuple(field for field in kind.fields if not is_own(field[0]))
    return show_message(
        t.Message((t.MessageKind(kind.name, fields),)), (0, *message[1:][: len(fields)])
    )
