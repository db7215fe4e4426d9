"""Splits the states of a system into the parts that a spec's author knows, and counts the values of each.

Most parts are variables. But one variable holds the queues of all FIFO links, so it is split by link. And
the threads of a `serve` are spread over several generated variables, which are joined.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.labels import label_variable
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose

#: A decoded state, by the names of its variables.
Values = Mapping[str, t.Value]


class Link(NamedTuple):
    """The FIFO links from the nodes of one role to those of another."""

    sender: str
    receiver: str


class StatePart(NamedTuple):
    """A part of the state, and the number of its distinct values in a sample."""

    label: str
    values: int
    link: Link | None = None
    #: Of a link: the kinds of which one queue has held several messages at once.
    waiting_kinds: frozenset[str] = frozenset()


class _Queue(NamedTuple):
    sender: int
    receiver: int
    messages: tuple[t.Value, ...]


def count_values(
    variables: Iterable[y.Variable], states: list[Values], program: Program
) -> list[StatePart]:
    """Return the parts that vary in some states, those with the most values first."""
    parts: list[StatePart] = []
    names_by_label = defaultdict(list)
    for variable in variables:
        if variable.purpose is Purpose.CHANNEL and isinstance(variable.type, t.Map):
            parts += _count_links(variable.type, [state[variable.name] for state in states])
        else:
            names_by_label[_label(variable, program)].append(variable.name)

    for label, names in names_by_label.items():
        values = {tuple(state[name] for name in names) for state in states}
        parts.append(StatePart(label, len(values)))
    varying = (part for part in parts if part.values > 1)
    return sorted(varying, key=lambda part: part.values, reverse=True)


def _label(variable: y.Variable, program: Program) -> str:
    """Return the label of a variable. All those of the threads of a `serve` get the same."""
    instances = {instance.request: instance.name for instance in program.call_instances}
    for code in program.codes:
        for process in code.processes:
            is_own = variable.owner == code.role and variable.subject == process.name
            if is_own and process.handled_kind in instances:
                return (
                    f"the threads of `{instances[process.handled_kind]}.serve` on {code.role.name}"
                )
    return label_variable(variable)


def _count_links(channel: t.Map, samples: list[t.Value]) -> Iterator[StatePart]:
    """Yield a part for each link that has messages in some sampled value of the FIFO channel."""
    assert isinstance(channel.key, t.NodeId)
    roles = [role.name for role in channel.key.roles for _ in range(role.size)]  # of each node
    message = next(of for of in t.inside(channel) if isinstance(of, t.Message))

    contents = defaultdict[Link, list[tuple[_Queue, ...]]](list)
    for sample in samples:
        queues_by_link = defaultdict(list)
        for queue in _list_queues(sample):
            queues_by_link[Link(roles[queue.sender], roles[queue.receiver])].append(queue)
        for link, queues in queues_by_link.items():
            contents[link].append(tuple(queues))

    for link, seen in contents.items():
        is_ever_empty = len(seen) < len(samples)
        values = len(set(seen)) + int(is_ever_empty)
        most_waiting = Counter[str]()
        for queue in {queue for queues in seen for queue in queues}:
            most_waiting |= Counter(message.kinds[case].name for case, *_ in queue.messages)
        kinds = ", ".join(sorted(most_waiting))
        waiting = frozenset(kind for kind, count in most_waiting.items() if count > 1)
        yield StatePart(
            f"{kinds} messages from {link.sender} to {link.receiver}", values, link, waiting
        )


def _list_queues(channel: t.Value) -> Iterator[_Queue]:
    for sender, outgoing in enumerate(channel):
        for receiver, messages in enumerate(outgoing):
            if messages:
                yield _Queue(sender, receiver, messages)
