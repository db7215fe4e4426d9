"""Makes a partition violate an assertion when it gets in the way of a message.

A partition can begin in almost any state, so its own step shows nothing. If the nodes only use a `Store`,
for example, it cuts links that carry no message, and the verdicts are those of a model without it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import variables_in
from dsmc.ir.build import conj, read
from dsmc.ir.faults import SEPARATING, separated
from dsmc.ir.names import CUT, own
from dsmc.ir.protocol import Fault
from dsmc.ir.traversal import rewrite_block


def is_judged_by_effect(fault: Fault, declared: Sequence[Fault]) -> bool:
    """Return whether a fault is a partition to which the effects of a cut can be attributed.

    A state does not say which of several partitions made its cut. If one of them has a condition, the
    others would hide that it is never true, so its own step has to count.
    """
    partitions = [other for other in declared if other.name in SEPARATING and other.limit != 0]
    return fault.name in SEPARATING and (fault.when == x.TRUE or len(partitions) < 2)


def add_cut_probes(system: y.System, partitions: Mapping[int, Fault]) -> y.System:
    """Violate the assertion with a partition's number wherever its cut holds back or drops a message."""
    if not partitions:
        return system
    cut = read(system.variable(CUT))
    failures = tuple(
        s.Assert(x.negation(_may_have_made(fault, cut)), number)
        for number, fault in partitions.items()
    )

    def probe_send(statement: s.Statement) -> s.Block:
        """A synchronous message is dropped by an `if` within the step that sends it."""
        if isinstance(statement, s.If) and _reads_cut(statement.condition):
            return (s.If(_is_changed_by_cut(statement.condition), failures), statement)
        return (statement,)

    actions = []
    probes = []
    for action in system.actions:
        if CUT in s.assigned(action.body):  # a partition begins or heals
            actions.append(action)
            continue
        actions.append(replace(action, body=rewrite_block(action.body, probe_send)))
        if _reads_cut(action.guard):
            probes.append(_probe_delivery(action, failures))
    return replace(system, actions=(*actions, *probes))


def _probe_delivery(action: y.Action, failures: s.Block) -> y.Action:
    """Return an action that changes nothing, and is enabled where the cut decides the guard of another."""
    # The later tests, such as the `when` of a handler, may have a value only if the message can arrive.
    tests = x.conjuncts(action.guard)
    while not _reads_cut(tests[-1]):
        tests = tests[:-1]
    guard = _is_changed_by_cut(conj(*tests))

    name = f"{action.name}_{own('cut off')}"
    origin = y.Origin(y.Kind.FAULT, name)
    return y.Action(name, action.params, action.names, guard, failures, y.Fairness.NONE, origin)


def _may_have_made(fault: Fault, cut: x.Expr) -> x.Expr:
    """Return the condition that the present cut is one that a partition can make."""
    if not fault.groups:
        return x.TRUE
    links = separated(fault.groups, one_way="asymmetric" in fault.flags)
    return x.equal(cut, x.Lit(links, cut.type))


def _reads_cut(condition: x.Expr) -> bool:
    return CUT in variables_in([condition])


def _is_changed_by_cut(condition: x.Expr) -> x.Expr:
    return x.negation(x.equal(condition, _heal(condition)))


def _heal(e: x.Expr) -> x.Expr:
    """Return an expression as it would be evaluated if no link were cut."""
    if isinstance(e, x.Global) and e.name == CUT:
        return x.Lit(frozenset(), e.type)
    return x.map_children(_heal, e)
