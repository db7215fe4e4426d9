"""What a property reads and awaits. The dependences of a violation start there."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.base.graphs import find_reachable
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import looked_at, of_property
from dsmc.traces.record.changes import HIDDEN, Values
from dsmc.traces.record.data import Change, Execution, TraceData
from dsmc.traces.record.locations import describe_location

#: The properties that the last step decides.
_DECIDED_BY_STEP = (y.Invariant, y.Transition, y.Reachable, y.Assertion, y.NoError)


class Criterion(NamedTuple):
    """The slicing criterion: what a run is to be explained by."""

    prop: y.Property
    #: The variables that the property reads. A scenario is about all of them.
    watched: set[str]
    #: The variables whose values can flow into the operations of a history. They matter on every node,
    #: since the point may be that a value was not read.
    value_sources: set[str]
    has_history: bool
    #: Whether the history is one of transactions, whose bars explain what their clients do.
    has_transactions: bool

    @property
    def is_sliced(self) -> bool:
        """Whether anything can be left out. A scenario or an error is about all that its run does."""
        return not isinstance(self.prop, y.Scenario | y.NoError | y.Fires)


def find_criterion(trace: TraceData, prop: y.Property) -> Criterion:
    """Return what the property of a run reads."""
    assert trace.execution is not None
    system = trace.execution.system
    if isinstance(prop, y.Scenario):
        watched = {v.name for v in system.variables if v.storage not in HIDDEN}
    else:
        watched = set(looked_at(list_conditions(system, prop), system.functions_by_name))
    sources = _find_value_sources(trace.execution, watched) if trace.operations else set()

    history = next((o.history for o in system.observers if prop.name in o.properties), None)
    if history is None or history.object != "transactions" or history.definition:
        return Criterion(prop, watched, sources, history is not None, has_transactions=False)

    stored_type = next(method.asks[1] for method in history.methods if method.name == "write")
    stores = {name for name in sources if stored_type in t.inside(system.variable(name).type)}
    return Criterion(prop, watched, stores, has_history=True, has_transactions=True)


def _find_value_sources(run: Execution, watched: set[str]) -> set[str]:
    """Return the variables whose values can flow into the watched ones, also through messages."""
    flows = defaultdict[str, set[str]](set)
    actions = {step.action.name: step.action for step in run.steps}
    for action in actions.values():
        for target, sources in _list_flows(run.system, action):
            flows[target] |= sources

    return find_reachable(watched, flows.__getitem__)


def _list_flows(system: y.System, action: y.Action) -> Iterator[tuple[str, set[str]]]:
    """Yield each variable that an action assigns, with the variables that its value is made from."""
    functions = system.functions_by_name
    by_local = {param.name: set(looked_at([param.domain], functions)) for param in action.params}
    lets = [s.Let(name, value) for name, value in action.names]
    for statement in s.walk((*lets, *action.body)):
        values = [statement.value] if isinstance(statement, s.Assign) else s.exprs_of(statement)
        sources = set(looked_at(values, functions))
        for value in values:
            for name in x.free_names(value):
                sources.update(by_local.get(name, ()))
        by_local.update(dict.fromkeys(s.binds(statement), sources))
        if isinstance(statement, s.Assign):
            yield statement.place.base.name, sources


def find_relevant(
    system: y.System, prop: y.Property, states: Sequence[Values]
) -> tuple[Change, ...]:
    """The initial and final value of each variable that the property reads, node by node."""
    if not states:
        return ()
    read = looked_at(list_conditions(system, prop), system.functions_by_name)
    variables = (v for v in system.variables if v.name in read and v.storage not in HIDDEN)
    return tuple(
        describe_location(v, keys, states[0], states[-1])
        for v in variables
        for keys in list_node_keys(v)
    )


def find_decisive(prop: y.Property, length: int) -> int | None:
    """The step that decides the property; None if it is decided by what never happens."""
    return length if isinstance(prop, _DECIDED_BY_STEP) and length else None


def list_awaited(trace: TraceData, watched: set[str]) -> list[y.Action]:
    """Return the actions for which it matters why they have not happened by the end.

    That is any work, if no step decides the property, or else a write to one of its `watched` variables
    that never changes.
    """
    assert trace.execution is not None
    system = trace.execution.system
    states = trace.states
    constant = {name for name in watched if states[0][name] == states[-1][name]}
    return [
        action
        for action in system.actions
        if action.origin.kind.is_work
        if trace.decisive is None or not constant.isdisjoint(s.assigned(action.body))
    ]


def list_node_keys(variable: y.Variable) -> list[tuple[int, ...]]:
    """Return the keys of each node's part of a variable. A shared one has one part without keys."""
    return [(n,) for n in range(variable.owner.size)] if variable.owner else [()]


def list_conditions(system: y.System, prop: y.Property) -> list[x.Expr]:
    """Return the expressions of a property, or those of its `assert`."""
    if not isinstance(prop, y.Assertion):
        return list(of_property(prop))
    statements = (statement for action in system.actions for statement in s.walk(action.body))
    return [a.condition for a in statements if isinstance(a, s.Assert) and a.number == prop.number]
