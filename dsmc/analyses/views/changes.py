"""Instrument a system so that each step reports how it changes the selected variables.

For `Shard.phase`, the handler `on Prepare { … }` becomes:

    let before = phase
    …
    REPORT(Trigger("on Prepare"), before, phase)

The caller supplies the code `REPORT`. All instrumented copies of a system have the same states.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TypeAlias

from dsmc.analyses.views.projection import Projection
from dsmc.analyses.views.triggers import Trigger, TriggerNames, Write, list_writes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, get, internal, read
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.traversal import insert_after

#: Whether a fault, such as `fail`, has struck inside the current step. It is false between steps.
_STRUCK = internal(own("fault_struck"), t.BOOL)
_NODE = own("drawn_node")


#: Returns the code that reports a step, given the values before and after it.
Report: TypeAlias = Callable[[Trigger, Sequence[x.Expr], Sequence[x.Expr]], s.Block]


def report_changes(
    system: y.System, projection: Projection, names: TriggerNames, report: Report
) -> y.System:
    """Return the system in which each step that may change a local state runs a `report`."""
    consuming = _map_consuming_origins(system)
    actions = []
    for action in system.actions:
        # A receipt that leaves a duplicate in flight is the same edge as the one that does not.
        origin = action.origin
        if plain := consuming.get(replace(origin, whole="", copy_of=None)):
            origin = replace(origin, kind=plain.kind, fault=plain.fault)
        instrumented = _instrument(replace(action, origin=origin), projection, names, report)
        actions.append(replace(action, body=instrumented.body))
    return replace(system, variables=(*system.variables, _STRUCK), actions=tuple(actions))


def _map_consuming_origins(system: y.System) -> dict[y.Origin, y.Origin]:
    """Return the origin of each receipt, by that of its copy under unlimited duplication."""
    origins = {}
    for action in system.actions:
        origin = action.origin
        if origin.fault != "duplicate" and not origin.is_forgery:
            origins[replace(origin, kind=y.Kind.FAULT, fault="duplicate", whole="")] = origin
    return origins


def for_each_node(
    projection: Projection, build: Callable[[Sequence[x.Expr]], s.Statement]
) -> s.Statement:
    """Return code that runs a statement on the local state of every node."""
    values = [read(variable) for variable in projection.variables]
    if projection.node_type is None:
        return build(values)
    node = x.Local(_NODE, projection.node_type)
    return _loop_over(node, (build([get(value, node) for value in values]),))


def _loop_over(node: x.Local, body: s.Block) -> s.Statement:
    return s.For(node.name, node.type, x.whole(node.type), body)


def _instrument(
    action: y.Action, projection: Projection, names: TriggerNames, report: Report
) -> y.Action:
    """Make an action save the selected variables at its start, and report their change at each exit."""
    writes = list(list_writes(action.body, {variable.name for variable in projection.variables}))
    if not writes:
        return action
    has_inner_fault = not action.origin.fault and any(map(_is_inner_fault, s.walk(action.body)))

    def report_writes(causes: list[Write], old: Sequence[x.Expr], new: Sequence[x.Expr]) -> s.Block:
        trigger = names.name(action, causes)
        if not has_inner_fault:
            return report(trigger, old, new)
        failed = Trigger(f"{trigger.text}, with a fault", is_fault=True, is_interrupted=True)
        return (s.If(read(_STRUCK), report(failed, old, new), report(trigger, old, new)),)

    # Most steps write only at their own node. Reading the others would hinder the reductions.
    actor = _find_actor(action, projection)
    first_keys = {write.assignment.place.path[:1] for write in writes}
    is_local = actor is not None and first_keys == {(s.Key(actor),)}
    after = [read(variable) for variable in projection.variables]
    if actor is not None and is_local:
        after = [get(value, actor) for value in after]
    before = [x.Local(own(f"before{n}"), value.type) for n, value in enumerate(after)]

    if is_local or projection.node_type is None:
        ending = report_writes(writes, before, after)
    else:
        node = x.Local(_NODE, projection.node_type)
        old = [get(value, node) for value in before]
        new = [get(value, node) for value in after]
        at_node = report_writes(writes, old, new)
        remote = [write for write in writes if write.message]
        if actor is not None and remote:
            at_other_node = report_writes(remote, old, new)
            at_node = (s.If(apply(Op.EQ, node, actor), at_node, at_other_node),)
        ending = (_loop_over(node, at_node),)

    if has_inner_fault:
        body = append_to_exits(_flag_faults(action.body), (*ending, assign(_STRUCK, x.FALSE)))
    else:
        body = append_to_exits(action.body, ending)
    saving = [s.Let(local.name, value) for local, value in zip(before, after, strict=True)]
    return replace(action, body=(*saving, *body))


def _find_actor(action: y.Action, projection: Projection) -> x.Local | None:
    """Return the node that takes a step, if it is one of the drawn role."""
    origin = action.origin
    role = projection.node_type
    if origin.node and isinstance(role, t.Role) and origin.role == role.name:
        return x.Local(origin.node, role)
    return None


def _is_inner_fault(statement: s.Statement) -> bool:
    # A receipt that leaves a duplicate in flight runs its handler as usual.
    is_duplicate = isinstance(statement, s.Mark) and statement.kind == "duplicate"
    return s.marks_fault(statement) and not is_duplicate


def _flag_faults(block: s.Block) -> s.Block:
    return insert_after(block, _is_inner_fault, (assign(_STRUCK, x.TRUE),))
