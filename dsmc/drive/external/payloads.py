"""Keeps the parts of a program's messages that the spec does not model, while they are in flight."""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import Any

from dsmc.drive.adapter import NodeOutput


@dataclass
class _Link:
    """The payloads that one node has sent to another."""

    payloads: list[Any] = field(default_factory=list)
    #: For each message as the spec sees it: the positions of its payloads, and its undelivered copies.
    positions: dict[str, list[int]] = field(default_factory=lambda: defaultdict(list))
    copies: Counter[str] = field(default_factory=Counter)
    #: The positions of the delivered payloads, and that of the last one.
    delivered: set[int] = field(default_factory=set)
    latest: int = -1

    def list_candidates(self, key: str) -> list[int]:
        """Return the positions of a message's undelivered payloads, or else that of its last one."""
        positions = self.positions[key]
        waiting = [position for position in positions if position not in self.delivered]
        return waiting or positions[-1:]


class Payloads:
    """The payloads of one run.

    A run does not say which of several equal messages was lost or copied. So a delivery takes the first
    payload that keeps the order of its link, which a FIFO network requires and any other allows.
    """

    def __init__(self) -> None:
        self._links: dict[tuple[str, str], _Link] = defaultdict(_Link)

    def add(self, message: NodeOutput, payload: Any) -> None:
        """Keep the payload of a sent message, which may be None."""
        link, key = self._locate(message)
        link.positions[key].append(len(link.payloads))
        link.payloads.append(payload)

    def duplicate(self, message: NodeOutput) -> None:
        """Let one payload of a message arrive once more."""
        link, key = self._locate(message)
        link.copies[key] += 1

    def take(self, message: NodeOutput) -> Any:
        """Return the payload for a delivery, or None if the program did not send the message."""
        link, key = self._locate(message)
        candidates = link.list_candidates(key)
        if not candidates:
            return None
        repeats_latest = link.copies[key] > 0 and link.latest in link.positions[key]
        if repeats_latest:
            link.copies[key] -= 1
        else:
            in_order = (position for position in candidates if position > link.latest)
            link.latest = next(in_order, candidates[0])
        link.delivered.add(link.latest)
        return link.payloads[link.latest]

    def peek(self, message: NodeOutput) -> Any:
        """Return a payload of a message in flight, and leave it there."""
        link, key = self._locate(message)
        candidates = link.list_candidates(key)
        return link.payloads[candidates[0]] if candidates else None

    def _locate(self, message: NodeOutput) -> tuple[_Link, str]:
        return self._links[message.node, message.to], json.dumps([message.name, message.fields])
