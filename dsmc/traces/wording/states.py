"""Labels of states: what distinguishes the states of a model, in a few short lines each."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator

from dsmc.ir import names
from dsmc.ir import types as t
from dsmc.ir.show import node_name, show
from dsmc.ir.system import Purpose, Storage, System, Variable
from dsmc.ir.types import Type, Value
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.record.cuts import cut
from dsmc.traces.record.data import Lane

#: What is the tool's own, and told only where states differ in it.
_OWN = (Storage.INTERNAL, Storage.CONTROL)


class Labels:
    """The labels of some states; no two of them are alike.

    The variables of the spec are told in each. Of the tool's own it is told what is not the same in
    all states and, of that, not what is as usual: a node that is up, a channel that is empty.
    """

    def __init__(self, system: System, lanes: tuple[Lane, ...], states: Iterable[Values]) -> None:
        self._system = system
        self._lanes = lanes
        all_ = list(states)
        self._told = [
            v for v in system.variables
            if v.storage not in _OWN or any(s[v.name] != all_[0][v.name] for s in all_)
        ]  # fmt: skip
        always = [v for v in system.variables if v.name in system.channels and v not in self._told]
        self._told += always

    def of(self, values: Values) -> str:
        """The label of a state."""
        return "\n".join(self.list_lines(values))

    def list_lines(self, values: Values) -> list[str]:
        """Return the lines of a state's label."""
        return [line for v in self._told for line in self._lines(v, values[v.name])]

    def _lines(self, variable: Variable, value: Value) -> list[str]:
        if variable.name in self._system.channels:
            return [f"in flight: {one}" for one in _in_flight(variable, value)]
        if variable.owner is not None and isinstance(variable.type, t.Map):
            return self._of_nodes(variable, variable.owner, variable.type.value, value)
        if variable.storage in _OWN:
            return self._of_the_tool(variable, value)
        return [f"{variable.name} = {shown(variable.type, value)}"]

    def _of_nodes(self, variable: Variable, role: t.Role, of: Type, value: Value) -> list[str]:
        short = variable.short_name
        own = variable.storage in _OWN
        return [
            _of_control(node_name(role, n), variable, of, v) if own
            else f"{node_name(role, n)}.{short} = {shown(of, v)}"
            for n, v in enumerate(value)
            if not own or not _is_usual(short, of, v)
        ]  # fmt: skip

    def _of_the_tool(self, variable: Variable, value: Value) -> list[str]:
        if variable.name == names.CUT:
            told = cut(self._lanes, frozenset((a, b) for _, a, b in value)).text
            return [f"partition: {told}"] if value else []
        if variable.purpose is Purpose.BUDGET:
            return [f"{names.shown(variable.subject)}: {value} left"]
        return [f"{names.shown(variable.name)} = {show(variable.type, value)}"]


def _is_usual(short: str, of: Type, value: Value) -> bool:
    """Is there nothing to tell of a node?"""
    return (
        bool(value) if short == names.UP else not isinstance(of, t.Enum) and value == t.default(of)
    )


def _of_control(node: str, variable: Variable, of: Type, value: Value) -> str:
    """Where a node is, whether it is down; else what is collected or gone through."""
    short = variable.short_name
    if short == names.UP:
        return f"{node} is down"
    if variable.purpose is Purpose.COUNTER:
        where = show(of, value)
        who = f"{node}.{variable.subject}" if variable.subject else node
        return f"{who} stopped" if where == "stopped" else f"{who} at {where}"
    said = names.shown(short)
    return f"{node}: {said}" if isinstance(of, t.Bool) else f"{node}.{said} = {show(of, value)}"


# ---------------------------------------------------------------- messages


def _in_flight(channel: Variable, value: Value) -> Iterator[str]:
    """The messages of a channel, each with its ends."""
    match channel.type:
        case t.Bag(t.Record() as record):
            counted: Counter[Value] = Counter(value)
            for message, count in counted.items():
                yield f"{count} × " * (count > 1) + _message(channel.subject, record, message)
        case t.Map(nodes, t.Map(_, t.Seq(of) as queue)):
            for sender, row in zip(t.values(nodes), value, strict=True):
                for to, messages in zip(t.values(nodes), row, strict=True):
                    if messages:
                        link = f"{show(nodes, sender)} → {show(nodes, to)}"
                        yield f"{link}: {show(queue, messages)}{_describe_delays(of, messages)}"
        case _:
            raise AssertionError(channel)


def _message(name: str, of: t.Record, value: Value) -> str:
    """`A → B: Ask(1)`"""
    (_, sender), (_, to), *fields = of.fields
    _, begins, ends, *content = value
    kind = t.Message((t.MessageKind(name, tuple(fields)),))
    message = (0, *content)
    link = f"{show(sender, begins)} → {show(to, ends)}"
    return f"{link}: {show(kind, message)}{_describe_delays(kind, [message])}"


def _describe_delays(of: Type, messages: Iterable[Value]) -> str:
    """Return the ticks within which messages with a delay bound must arrive, as in ` (due in 2, 0)`.

    A message is printed without them, but two states may differ in nothing else.
    """
    assert isinstance(of, t.Message)
    delays = []
    for case, *values in messages:
        fields = of.kinds[case].fields
        if fields and fields[-1][0] == names.DUE:
            has_bound, *ticks = values[-1]
            delays.append(str(ticks[0]) if has_bound else "any time")
    return f" (due in {', '.join(delays)})" if delays else ""
