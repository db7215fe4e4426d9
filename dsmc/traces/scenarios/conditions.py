"""The conditions under which a mark in the code of a step, or a message in flight, is what a line names.

They restate `matching` as expressions, so that the symbolic engine can evaluate them on unknown values.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, disj, read
from dsmc.ir.faults import STOPPING, list_stopped_roles
from dsmc.ir.names import SELF, own
from dsmc.ir.selections import build_fit
from dsmc.traces.scenarios.matching import OF_MESSAGES, find_role


def build_part_condition(system: y.System, mark: s.Mark, line: y.Take) -> x.Expr:
    """Return that a mark is the receipt, or the crash within a step, that a line asks for."""
    wanted = dict(line.labels)
    if mark.kind == "receive" and line.sort == "message":
        if SELF in wanted:
            wanted["to"] = find_role(system, line).first + wanted[SELF]
        return _fit_message(mark.args, wanted | {"message": line.name})
    word = "outage" if mark.kind == "outage" else "crash"
    is_named = line.sort == "fault" and line.name in (word, "fault") and line.role
    stopped = list_stopped_roles([argument.type for argument in mark.args])
    if not (mark.kind in STOPPING and is_named and line.role in stopped):
        return x.FALSE
    return build_fit(mark.args[0], wanted[SELF]) if word == "crash" and SELF in wanted else x.TRUE


def build_fault_condition(mark: s.Mark, line: y.Take) -> x.Expr:
    """Return that a mark is about the message that a line such as `lose` names."""
    return _fit_message(mark.args, dict(line.labels)) if mark.kind in OF_MESSAGES else x.FALSE


def build_flight_condition(system: y.System, line: y.Take) -> x.Expr:
    """Return that the message which a line names is in flight."""
    wanted = dict(line.labels)
    return disj(*(_search_channel(system.variable(name), wanted) for name in system.channels))


def _search_channel(channel: y.Variable, wanted: Mapping[str, t.Value]) -> x.Expr:
    """Return the condition that a channel holds a message with the wanted kind, ends and fields."""
    match channel.type:
        case t.Bag(t.Record(_, fields) as record):
            entry = x.Local(own("entry"), record)
            sender, to, *content = (x.Field(entry, 0, n, of) for n, (_, of) in enumerate(fields))
            kind = t.Message((t.MessageKind(channel.subject, fields[2:]),))
            binders = [x.Binder(entry.name, record, read(channel), x.TRUE)]
            test = _fit_message((sender, to, x.Make(kind, tuple(content), 0)), wanted)
        case t.Map(nodes, t.Map(_, t.Seq(messages))):
            ends = [x.Local(own(name), nodes) for name in ("sender", "receiver")]
            entry = x.Local(own("entry"), messages)
            binders = [x.Binder(end.name, nodes, x.whole(nodes), x.TRUE) for end in ends]
            binders.append(x.Binder(entry.name, messages, read(channel, *ends), x.TRUE))
            test = _fit_message((*ends, entry), wanted)
        case _:
            return x.FALSE
    return x.Fold(x.Quantifier.EXISTS, tuple(binders), test, t.BOOL)


def _fit_message(parts: Sequence[x.Expr], wanted: Mapping[str, t.Value]) -> x.Expr:
    """Return the condition that a sender, a receiver and a message are the wanted ones."""
    sender, receiver, message = parts
    assert isinstance(message.type, t.Message)
    ends = []
    if "from" in wanted:
        ends.append(_is_node(sender, wanted["from"]))
    if "to" in wanted:
        ends.append(_is_node(receiver, wanted["to"]))

    cases = []
    for case, kind in enumerate(message.type.kinds):
        if wanted.get("message", kind.name) == kind.name:
            cases.append(conj(x.IsCase(message, case), *_fit_fields(message, case, kind, wanted)))
    return conj(*ends, disj(*cases))


def _fit_fields(
    message: x.Expr, case: int, kind: t.MessageKind, wanted: Mapping[str, t.Value]
) -> list[x.Expr]:
    """Return a condition for each field of a message that a line gives a value."""
    return [
        build_fit(x.Field(message, case, index, of), wanted[f".{name}"])
        for index, (name, of) in enumerate(kind.fields)
        if f".{name}" in wanted
    ]


def _is_node(node: x.Expr, ordinal: int) -> x.Expr:
    """Return that an expression is a given node. A line counts all nodes, but a role only its own."""
    if not isinstance(node.type, t.Role):
        return build_fit(node, ordinal)
    number = ordinal - node.type.first
    return build_fit(node, number) if 0 <= number < node.type.size else x.FALSE
