"""Records what the protocol reductions did to a system, for the report, the audit and lifting its runs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.labels import label_variable

if TYPE_CHECKING:
    from dsmc.reduce.protocol.network import Route

#: The properties whose shortest traces may have to deliver a dead message.
NEED_IDLE_STEPS = (*y.AT_REST, y.Transition)


class Rewriting(Frozen):
    """How a reduced system relates to its `source`."""

    source: y.System
    #: The kinds of message that are discarded when dead, and those received as a whole quorum.
    dead: tuple[str, ...]
    quorums: tuple[str, ...]
    #: The kinds of message of which some may be received without having been sent.
    rejections: tuple[str, ...]
    merges_local_steps: bool
    #: Whether messages are discarded from queues, where the source needs steps to get past them.
    shortens_queues: bool
    #: The variables that hold collected messages, the locks of tallies and the position among the rounds.
    collections: frozenset[str]
    #: For each reduced action that combines several steps, the source's actions that take them.
    combined: tuple[tuple[str, frozenset[str]], ...]
    #: The handlers that run as soon as their message is sent, each with the kind of that message.
    notifications: tuple[tuple[str, str], ...] = ()
    #: The variables in which messages are recorded only just before a step reads them.
    tallies: tuple[str, ...] = ()
    #: The locks of those tallies.
    locks: tuple[str, ...] = ()
    #: The variables that count rounds, if steps are taken in the order of their rounds.
    clocks: tuple[str, ...] | None = None
    #: The kinds of message that lose some fields when their round is over.
    blanked: tuple[str, ...] = ()
    #: The kinds of message that are assumed to agree with a variable of their sender while in flight.
    decisions: tuple[str, ...] = ()
    #: The variables that movers and detours write, which may be ahead or behind.
    shifted: frozenset[str] = frozenset()
    #: The variables that follow histories in which operations start later or end earlier.
    reordered: frozenset[str] = frozenset()
    #: The actions by which a process may receive and ignore a dead message.
    detours: frozenset[str] = frozenset()
    #: When a message on each route is dead, for `--explain-pruning`.
    dead_conditions: tuple[tuple[Route, x.Expr], ...] = ()
    #: Whether it relies on `PrivateCalls`, which describes only the states that are reachable.
    trusts_calls: bool = False
    #: The routes whose messages wait in flight for a quorum or for the reader of a tally.
    postponed: frozenset[Route] = frozenset()
    #: The variables that a reduction may read where no step of the source does.
    relied_on: frozenset[str] = frozenset()
    #: See `Applied`.
    keeps_endless_work: bool = False

    def keeps_length(self, prop: y.Property) -> bool:
        """Return whether a shortest reduced run that decides the property is a shortest run of the source.

        It may not be if steps were merged or left out, or if a message may be received with other
        contents than were sent.
        """
        skips_steps = self.combined or self.shortens_queues or isinstance(prop, NEED_IDLE_STEPS)
        alters_messages = self.rejections or self.blanked
        return not (skips_steps or alters_messages)

    def describe(self) -> list[str]:
        """Return a phrase for the report about each reduction that applies."""
        phrases = []
        if self.dead:
            phrases.append(f"dead messages discarded ({', '.join(self.dead)})")
        if self.quorums:
            phrases.append(f"quorum transitions ({', '.join(self.quorums)})")
        if self.tallies:
            phrases.append(f"tallies filled when read ({self._join_labels(self.tallies)})")
        if self.rejections:
            phrases.append(f"rejections chosen on receipt ({', '.join(self.rejections)})")
        if self.clocks is not None:
            clocks = self._join_labels(self.clocks) or "node index"
            phrases.append(f"steps sorted by round ({clocks})")
        if self.merges_local_steps:
            phrases.append("local steps merged")
        if self.notifications:
            kinds = sorted({kind for _, kind in self.notifications})
            phrases.append(f"notifications delivered at once ({', '.join(kinds)})")
        return phrases

    def _join_labels(self, variables: tuple[str, ...]) -> str:
        return ", ".join(label_variable(self.source.variable(name)) for name in variables)


def describe_discarding(source: y.System, dead: Mapping[Route, x.Expr]) -> Rewriting:
    """Return the record of a rewriting that does nothing but discard dead messages."""
    return Rewriting(
        source,
        dead=tuple(sorted({route.kind for route in dead})),
        dead_conditions=tuple(dead.items()),
        quorums=(),
        rejections=(),
        merges_local_steps=False,
        shortens_queues=any(route.is_fifo for route in dead),
        collections=frozenset(),
        combined=(),
    )
