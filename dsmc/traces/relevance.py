"""Which parts of a run matter to a reader: the state that the property reads, and the steps to fold."""

from __future__ import annotations

import re
from collections.abc import Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import of_property, variables_in
from dsmc.traces.changes import HIDDEN, Values, shown
from dsmc.traces.model import Change, Step

#: The source text of unlabelled statements that only steer a process.
_CONTROL_FLOW = re.compile(r"(end of )?(for|while|require) ")


def find_relevant(
    system: y.System, prop: y.Property, states: Sequence[Values]
) -> tuple[Change, ...]:
    """The initial and final value of each variable that the property reads, node by node."""
    if not states:
        return ()
    read = variables_in(_conditions(system, prop))
    found = []
    for variable in system.variables:
        if variable.name not in read or variable.storage in HIDDEN:
            continue
        first, last = states[0][variable.name], states[-1][variable.name]
        ghost, of = variable.storage is y.Storage.GHOST, variable.type
        if variable.owner is None:
            found.append(Change(variable.name, shown(of, first), shown(of, last), None, ghost))
            continue
        assert isinstance(of, t.Map)
        name = variable.name.partition(".")[2]
        for lane, (was, now) in enumerate(zip(first, last, strict=True), variable.owner.first):
            found.append(Change(name, shown(of.value, was), shown(of.value, now), lane, ghost))
    return tuple(found)


def _conditions(system: y.System, prop: y.Property) -> list[x.Expr]:
    if not isinstance(prop, y.Assertion):
        return list(of_property(prop))
    statements = (one for action in system.actions for one in s.walk(action.body))
    return [a.condition for a in statements if isinstance(a, s.Assert) and a.number == prop.number]


def find_decisive(prop: y.Property, length: int) -> int | None:
    """The step that decides the property; None if it is decided by what never happens."""
    by_step = isinstance(prop, y.Invariant | y.Transition | y.Reachable | y.Assertion | y.NoError)
    return length if by_step and length else None


def is_silent(system: y.System, action: y.Action, step: Step) -> bool:
    """Is the step only local control flow? A test of a shared variable may be half of a race."""
    effects = (step.changes, step.sent, step.received, step.said, step.fault, step.error)
    if action.origin.kind is not y.Kind.STEP or any(effects) or not _CONTROL_FLOW.match(step.title):
        return False
    read = variables_in(
        [action.guard, *(e for one in s.walk(action.body) for e in s.exprs_of(one))]
    )
    return not any(v.storage is y.Storage.SHARED and v.name in read for v in system.variables)
