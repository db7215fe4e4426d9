"""An outage that interrupts a step may reach the other nodes later.

Example: a coordinator runs `send Commit to Participant; logged := true`. The participant can commit, and
the power can then fail before the coordinator has logged. Any number of whole steps may follow the send,
so no single action can stand for these runs.

So at an exposed crash point (see `exposure.py`), the node may stop *early*, which begins a *staggered*
outage. The other nodes go on, and each may be interrupted and stop early too. A last step, which is weakly
fair, stops the rest. Only then does any node run its `on crash` code and lose its memory. `crash.py` builds
these steps.

The outage still stands for one moment, so these passes let the other nodes and the properties notice as
little as possible of the order in which the nodes stop.

Needs: all actions, with the ticks and the inlined synchronous handlers. Leaves: during a staggered outage,
no time passes, no detector changes, and no synchronous message goes to a node that has stopped early. A node
that stops early in a synchronous handler takes its callers with it. Once the properties have their final
form, `suspend_properties` makes invariants and goals ignore the states in between.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.faults.outage import list_simultaneous
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import apply, assign, conj, default, disj, internal, is_node_of, narrowed, read
from dsmc.ir.faults import DRIFT
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, NetworkKind, Program
from dsmc.ir.system import Action, Construct, Invariant, Property, Purpose, Reachable, Variable
from dsmc.ir.traversal import map_blocks


def declare_early_nodes(program: Program, fault: Fault) -> dict[t.Role, Variable]:
    """Return for each role of an outage the set of its nodes that have stopped early."""
    variables = {}
    for part in list_simultaneous(fault, program.faults):
        assert part.role is not None
        name = f"{part.role.name}.{own(f'stopped_early{program.faults.index(part)}')}"
        variables[part.role] = internal(name, t.Set(part.role), None, Purpose.OUTAGE)
    return variables


def has_early_node(variables: Iterable[Variable]) -> x.Expr:
    """Return the condition that a staggered outage is under way."""
    return disj(*(apply(Op.NE, read(early), default(early.type)) for early in variables))


def add_early_node(early: Variable, node: x.Expr) -> s.Statement:
    """Return the statement that notes a node as one that stops early."""
    added = x.Make(early.type, (node,))
    return assign(early, x.Apply(Op.UNION, (read(early), added), early.type))


def stagger_outages(program: Program) -> Program:
    """Restrict what happens during a staggered outage."""
    variables = Purpose.OUTAGE.select(program.variables)
    if not variables:
        return program
    is_under_way = has_early_node(variables.values())

    actions = []
    for action in program.actions:
        guard = action.guard
        if _needs_time(action):
            guard = conj(x.negation(is_under_way), guard)
        body = _join_callers(action.body, program, variables, callers=())
        actions.append(replace(action, guard=guard, body=body))
    return replace(program, actions=tuple(actions))


def _needs_time(action: Action) -> bool:
    origin = action.origin
    return origin.construct in (Construct.TICK, Construct.DETECTOR) or origin.fault == DRIFT


def _join_callers(
    block: s.Block, program: Program, variables: dict[str, Variable], callers: tuple[x.Expr, ...]
) -> s.Block:
    """Keep the sender of a synchronous message from going on without a receiver that stops early.

    The `callers` are the nodes that wait for the handler which has this code.
    """
    made: list[s.Statement] = []
    for statement in block:
        match statement:
            case s.Mark("receive", (sender, _, message)) if _is_synchronous(message, program):
                callers = (*callers, sender)
                made.append(statement)
            case s.Mark("drop", (_, receiver, message)) if _is_synchronous(message, program):
                is_early = disj(*(_is_among(receiver, early) for early in variables.values()))
                made += (s.Require(x.negation(is_early)), statement)
            case s.Assign(place) if place.base.name in variables:
                made.append(statement)
                made += (_add_caller(variables[place.base.name], node) for node in callers)
            case _:
                join = functools.partial(
                    _join_callers, program=program, variables=variables, callers=callers
                )
                made.append(map_blocks(statement, join))
    return tuple(made)


def _is_synchronous(message: x.Expr, program: Program) -> bool:
    if not isinstance(message, x.Make):
        return False
    return program.messages[message.case].network is NetworkKind.SYNCHRONOUS


def _is_among(node: x.Expr, early: Variable) -> x.Expr:
    return apply(Op.IN, node, x.Convert(read(early), t.Set(node.type)))


def _add_caller(early: Variable, caller: x.Expr) -> s.Statement:
    """Return the code that lets a caller stop early too, if the outage strikes its role."""
    assert isinstance(early.type, t.Set)
    role = early.type.of
    return s.If(is_node_of(caller, role), (add_early_node(early, narrowed(caller, role)),))


def suspend_properties(program: Program) -> Program:
    """Let invariants and goals ignore the states of a staggered outage.

    One that reads nothing which the last step assigns stays as it is, since that step leaves the same values.
    """
    is_under_way = has_early_node(Purpose.OUTAGE.select(program.variables).values())
    functions = program.functions_by_name
    assigned: set[str] = set()
    for action in program.actions:
        if action.origin.construct is Construct.OUTAGE_END:
            assigned |= s.assigned(action.body)
    assigned -= {observer.variable for observer in program.observers}  # they judge whole runs

    def suspend(prop: Property) -> Property:
        if not isinstance(prop, Invariant | Reachable):
            return prop
        if assigned.isdisjoint(looked_at((prop.expr,), functions)):
            return prop
        if isinstance(prop, Reachable):
            return replace(prop, expr=conj(x.negation(is_under_way), prop.expr))
        return prop if prop.refines else replace(prop, expr=disj(is_under_way, prop.expr))

    return replace(program, properties=tuple(map(suspend, program.properties)))
