"""The shapes: small protocols without properties, each built so that some reductions nearly apply."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from tests.support.generator.shapes import calls, histories, memory, modelled, quorums, timing
from tests.support.generator.shapes.notifications import write_notifications


@dataclass(frozen=True)
class Shape:
    """`write` takes a `Random`, and returns the text of a spec or a modelled `Protocol`.

    Role sizes must be literals. `faults` are drawn more often for this shape.
    """

    write: Callable
    weight: int
    faults: tuple[str, ...] = ()
    is_unbounded: bool = False


SHAPES = {
    "rounds": Shape(quorums.write_rounds, 8),
    "voting": Shape(quorums.write_voting, 10),
    "notifications": Shape(write_notifications, 8),
    "calls": Shape(calls.write_calls, 10, ("crash", "crash", "restart", "partition", "lose")),
    "pipeline": Shape(calls.write_pipeline, 16, ("lose", "lose", "crash", "restart", "partition")),
    "gossip": Shape(calls.write_gossip, 3),
    "lock": Shape(memory.write_lock, 8),
    "stages": Shape(memory.write_stages, 8),
    "threads": Shape(memory.write_threads, 10),
    "leases": Shape(timing.write_leases, 4),
    "heartbeats": Shape(timing.write_heartbeats, 3, ("delay", "drift", "pause")),
    "retries": Shape(timing.write_retries, 4, ("lose",), is_unbounded=True),
    "history": Shape(histories.write_history, 8),
    "plain": Shape(modelled.draw_plain, 2),
    "modelled voting": Shape(modelled.draw_voting, 2),
}
