"""Sufficient conditions, read from its code, for a lowered action to change the state.

Example: `when not done { done := true }` always changes it, and so does `tries += 1`, whereas `x := y`
may not.

An action certainly changes the state if every path has a write that the rest of the step cannot undo: one
that contradicts the guard, counts in one direction, or changes a channel in a step that does not both
take and send one kind of message. In doubt, the answer is that it may change nothing.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Container
from typing import NamedTuple

from dsmc.frontend.lower.analyses.inspection import are_monotonic, find_synchronous_kinds
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.channels import is_merge
from dsmc.ir.flow import follow_paths
from dsmc.ir.marks import list_message_kinds, told_kind
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action
from dsmc.ir.traversal import list_assignments


class Network(NamedTuple):
    """What the conditions need to know of a program's messages."""

    #: The variables that hold messages in flight.
    channels: Container[str]
    synchronous_kinds: set[str]


def describe_network(program: Program) -> Network:
    """Return the network of a lowered program."""
    channels = {channel.variable for channel in program.channels}
    return Network(channels, find_synchronous_kinds(program))


def always_changes(action: Action, program: Program) -> bool:
    """Does every run of the action change the state? A merged send counts as a change."""
    changes = _find_changing_writes(action) | _find_traffic(action, describe_network(program))
    return not _find_paths_avoiding(action.body, changes)


def may_change_only(action: Action, variables: Container[str], network: Network) -> bool:
    """Might a run of the action write one of the variables, and change no other?"""
    own = {write for write in list_assignments(action.body) if write.place.base.name in variables}
    if not own:
        return False
    keys = {param.name for param in action.params} | {name for name, _ in action.names}
    changes = (_find_changing_writes(action, keys) | _find_traffic(action, network)) - own
    return True in _find_paths_avoiding(action.body, changes, marked=own)


def _find_traffic(action: Action, network: Network) -> set[s.Statement]:
    """The statements that certainly change what is in flight."""
    resent = list_message_kinds(action.body, "receive") & list_message_kinds(action.body, "send")
    if resent - network.synchronous_kinds:
        return set()  # it may put back the message that it took
    assignments = list_assignments(action.body)
    writes = (write for write in assignments if write.place.base.name in network.channels)
    merges = filter(is_merge, s.walk(action.body))
    return {*writes, *merges}


def consumes(action: Action) -> bool:
    """Does it always take a message of a kind that it does not send?"""
    received = {told_kind(statement, "receive") for statement in action.body} - {""}
    return action.origin.kind.is_own and bool(received - list_message_kinds(action.body, "send"))


def always_writes(action: Action) -> bool:
    """Does it always change a variable, such as a program counter or a count of attempts?"""
    return not _find_paths_avoiding(action.body, _find_changing_writes(action))


def _find_paths_avoiding(
    block: s.Block,
    barriers: Container[s.Statement],
    marked: Collection[s.Statement] = (),
) -> set[bool]:
    """Return, for each path without a barrier, whether it has a `marked` statement."""

    def transfer(statement: s.Statement, is_marked: set[bool]) -> set[bool]:
        if statement in barriers or statement == s.Require(x.FALSE):
            return set()
        return {True} if statement in marked else is_marked

    return follow_paths(block, {False}, transfer)


def _find_changing_writes(action: Action, keys: Container[str] = ()) -> set[s.Statement]:
    """The assignments after which a variable differs from its old value for the rest of the step.

    Besides the acting node, the locals named in `keys` may select the part that is written.
    """
    required = dict(map(_as_equation, x.conjuncts(action.guard)))
    writes = defaultdict[str, list[s.Assign]](list)
    for write in list_assignments(action.body):
        writes[write.place.base.name].append(write)

    def contradicts_guard(write: s.Assign) -> bool:
        if not isinstance(write.value, x.Lit) or write.place.value not in required:
            return False
        if required[write.place.value] == write.value.value:
            return False
        return all(_is_fixed(step, action, keys) for step in write.place.path)

    changing: set[s.Statement] = set()
    for group in writes.values():
        has_one_place = len({write.place for write in group}) == 1
        if (has_one_place and all(map(contradicts_guard, group))) or are_monotonic(group):
            changing.update(group)
    return changing


def _as_equation(condition: x.Expr) -> tuple[x.Expr, t.Value]:
    """Return an expression, and the value that the condition requires it to have."""
    match condition:
        case x.Apply(Op.EQ, (left, x.Lit(value))):
            return left, value
        case x.Apply(Op.NOT, (inner,)):
            return inner, False
        case _:
            return condition, True


def _is_fixed(step: s.Step, action: Action, keys: Container[str]) -> bool:
    """Does a key mean the same in the guard and in the body?"""
    if not isinstance(step, s.Key):
        return False
    if isinstance(step.key, x.Local) and step.key.name in keys:
        return True
    return isinstance(step.key, x.Lit) or step.key == x.Local(action.origin.node, step.key.type)
