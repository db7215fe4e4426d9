"""Tells the search which channels only the code of `RemoteCall` uses (see `PrivateCalls`)."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.ir.access import of_property, variables_in
from dsmc.ir.faults import BYZANTINE, CASCADE, CORRUPT, MUTATE
from dsmc.ir.protocol import Program
from dsmc.ir.system import PrivateCalls, Purpose, Variable

#: These faults can invent a reply, ignore a guard of the component, or count its messages.
_INTERFERING = frozenset({BYZANTINE, CORRUPT, MUTATE, CASCADE})


def list_private_calls(program: Program) -> Iterator[PrivateCalls]:
    """Yield the instances of a lowered program that meet the conditions of `PrivateCalls`."""
    if not program.call_instances or any(f.name in _INTERFERING for f in program.faults):
        return
    conditions = (condition for prop in program.properties for condition in of_property(prop))
    observed = variables_in((program.within, *conditions))

    for instance in program.call_instances:
        requests = get_bag(program, instance.request).name
        replies = get_bag(program, instance.reply).name
        has_delay = program.message(instance.request).delay > 0
        if instance.is_private and not has_delay and observed.isdisjoint({requests, replies}):
            pending = tuple(
                variable.name for variable in instance.select("pending", program.variables)
            )
            yield PrivateCalls(requests, replies, pending)


def get_bag(program: Program, kind: str) -> Variable:
    """Return the channel of an unordered kind of message."""
    channels = Purpose.CHANNEL.select(program.variables).values()
    return next(channel for channel in channels if channel.subject == kind)
