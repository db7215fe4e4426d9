"""The unordered network as an over-approximation of FIFO links.

Quorum transitions need messages that can wait without blocking others, so the unordered network often has
far fewer reduced states. docs/design/protocol-reductions.md has the argument.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.expr import TRUE
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import NetworkKind, Program

LABEL = "unordered network"
#: Additional runs can only make it easier to violate or reach one of these.
PRESERVED = (y.Invariant, y.Reachable, y.Assertion, y.NoError)


def has_queues(program: Program) -> bool:
    """Return whether some messages travel on FIFO links."""
    return any(decl.network is NetworkKind.FIFO for decl in program.messages)


def collects_from_queues(program: Program) -> bool:
    """Return whether a handler or a `receive` collects a quorum of messages from FIFO links."""
    queued = {decl.kind.name for decl in program.messages if decl.network is NetworkKind.FIFO}
    if not queued:
        return False
    patterns = [handler.pattern for code in program.codes for handler in code.quorum_handlers]
    for block in code_of(program):
        for statement in s.walk(block):
            if isinstance(statement, s.Receive):
                patterns += [arm.pattern for arm in statement.arms if isinstance(arm, s.Collect)]
    return any(pattern.kind in queued for pattern in patterns)


def list_preserved(program: Program, system: y.System) -> tuple[type, ...]:
    """Return the kinds of property whose proofs carry over from the program `without_order`.

    An unordered network has every run of the FIFO one, so invariants always do. A property of states at rest
    does only if a state that is at rest with queues is also at rest with bags.
    """
    from dsmc.reduce.protocol.blocked_queues import may_block_queue
    from dsmc.reduce.protocol.network import Network

    # A bag would still have work to do: a repeated vote that a queue discards, or a blocked message.
    if collects_from_queues(program) or may_block_queue(Network(system)):
        return PRESERVED
    return (*PRESERVED, *y.AT_REST)


def without_order(program: Program, system: y.System) -> Program | None:
    """Return the program with an unordered network in place of its FIFO links, as an over-approximation.

    Return None if that might lose a run: if a channel of the lowered `system` is not recognised, if
    duplication has a condition, or if messages have delays. `reorder` faults become redundant.
    """
    from dsmc.reduce.protocol.network import Network

    recognised = {route.channel.name for route in Network(system).routes}
    has_unknown_channel = recognised != set(system.channels)
    # A queue and a bag may test the condition of a duplication at different times.
    is_conditional = any(f.name == "duplicate" and f.when != TRUE for f in program.faults)
    if has_unknown_channel or is_conditional or any(decl.delay for decl in program.messages):
        return None
    messages = (
        replace(decl, network=NetworkKind.UNORDERED) if decl.network is NetworkKind.FIFO else decl
        for decl in program.messages
    )
    faults = (fault for fault in program.faults if fault.name != "reorder")
    return replace(program, messages=tuple(messages), faults=tuple(faults))
