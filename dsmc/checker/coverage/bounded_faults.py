"""Makes a fault count as occurring only if the search goes on after it.

Example: under `explore while Bank.up`, the step in which the bank crashes is taken, but the search stops
right there. The model says `restart Bank`, and yet no run has a bank that has lost its memory.

The probe of a fault is an assertion that fails in the fault's step (see `faults`). Two rewrites postpone it:

1. If the step may leave the bound, it only sets a flag. A further step then fails the assertion, and a
   search takes that step only from a state within the bound (`_await_expansion`). The step itself cannot
   test the bound, since that may be undefined, which would be a range error there.
2. A node that restarts must also come back within the bound (`_await_recovery`). Under
   `explore while Bank.epoch == 0`, for example, the code of `on restart` may always leave it.

No other step reads a flag, so the system keeps its runs.
"""

from __future__ import annotations

from collections.abc import Mapping

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import assign, internal, read
from dsmc.ir.faults import FAULTS, STOPPING, Trait
from dsmc.ir.names import own
from dsmc.ir.protocol import Fault
from dsmc.ir.traversal import rewrite_block


def confine_to_bound(system: y.System, faults: Mapping[int, Fault]) -> y.System:
    """Let the assertions of some faults, given by number, fail only within the `explore while` bound."""
    if system.within == x.TRUE:
        return system

    bounded = set(looked_at([system.within], system.functions_by_name))
    for number, fault in faults.items():
        if _is_temporary_stop(fault):
            system = _await_recovery(system, number, fault, bounded)
        system = _await_expansion(system, number, bounded)
    return system


def _is_temporary_stop(fault: Fault) -> bool:
    return fault.name in STOPPING and Trait.PERMANENT not in FAULTS[fault.name].traits


def _await_recovery(system: y.System, number: int, fault: Fault, bounded: set[str]) -> y.System:
    """Move an assertion to the step in which a node comes back, if the way there may leave the bound."""
    constructs = (y.Construct.OUTAGE_END, y.Construct.RESTART)
    recoveries = (action for action in system.actions if action.origin.construct in constructs)
    if all(bounded.isdisjoint(s.assigned(action.body)) for action in recoveries):
        return system

    assert fault.role is not None
    has_stopped = internal(own(f"fault {number} has begun"), t.BOOL, x.FALSE)
    probe = s.Assert(x.negation(read(has_stopped)), number)
    actions = []
    for action in system.actions:
        origin = action.origin
        body = _replace_probes(action.body, number, has_stopped)
        is_recovery = origin.construct is y.Construct.RESTART and not origin.fault
        if is_recovery and origin.role == fault.role.name:
            body = (probe, *body)
        actions.append(replace(action, body=body))
    return replace(system, variables=(*system.variables, has_stopped), actions=tuple(actions))


def _await_expansion(system: y.System, number: int, bounded: set[str]) -> y.System:
    """Move an assertion out of the code that may leave the bound, into a step that follows."""
    has_struck = internal(own(f"fault {number} has struck"), t.BOOL, x.FALSE)
    init = _replace_probes(system.init, number, has_struck)
    actions = []
    for action in system.actions:
        if bounded.isdisjoint(s.assigned(action.body)):
            actions.append(action)
        else:
            actions.append(replace(action, body=_replace_probes(action.body, number, has_struck)))
    if (init, tuple(actions)) == (system.init, system.actions):
        return system

    name = own(f"after fault {number}")
    failure = s.Assert(x.FALSE, number)
    origin = y.Origin(y.Kind.FAULT, name)
    probe = y.Action(name, (), (), read(has_struck), (failure,), y.Fairness.NONE, origin)
    variables = (*system.variables, has_struck)
    return replace(system, variables=variables, init=init, actions=(*actions, probe))


def _replace_probes(code: s.Block, number: int, flag: y.Variable) -> s.Block:
    """Return code that sets a flag wherever it would fail an assertion."""

    def replace_probe(statement: s.Statement) -> s.Block:
        if isinstance(statement, s.Assert) and statement.number == number:
            return (s.If(statement.condition, (), (assign(flag, x.TRUE),)),)
        return (statement,)

    return rewrite_block(code, replace_probe)
