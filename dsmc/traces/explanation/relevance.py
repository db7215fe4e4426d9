"""Which parts of a run matter to a reader: the state that the property depends on, and the steps
to fold.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import product

from dsmc.base.frozen import replace
from dsmc.frontend.lower.flow.titles import LONG_BLOCK
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at, of_property, variables_in
from dsmc.traces.flows import Flow, list_flows
from dsmc.traces.model import Change, Step, Trace
from dsmc.traces.steps.changes import HIDDEN, Values, shown

#: The statements that only steer a process, unless they have a label.
_CONTROL_FLOW = (y.Construct.CONTROL, y.Construct.LOOP_END)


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
        name = variable.short_name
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


def mark_relevance(trace: Trace, prop: y.Property) -> Trace:
    """The trace with its silent steps, and with what is incidental or recovered in each step."""
    if trace.execution is None:
        return trace
    system = trace.execution.system
    actions = [None, *(step.action for step in trace.execution.steps)]
    is_sliced = not isinstance(prop, y.Scenario | y.NoError | y.Fires)
    cone = _Slice(trace, system, prop, filter(None, actions)) if is_sliced else None
    steps = []
    for told, action in reversed(list(zip(trace.steps, actions, strict=True))):
        step = told if cone is None else cone.extend(told, action)
        is_silent = action is not None and _is_silent(trace, system, action, step)
        steps.append(replace(step, silent=is_silent))
    return replace(trace, steps=tuple(reversed(steps)))


class _Slice:
    """A backward slice of the run from the property, extended one step at a time.

    A change matters if a later step that matters reads that node's variable. State that supplies the
    values of operations matters on every node, since the point may be that it was not read.
    """

    def __init__(
        self, trace: Trace, system: y.System, prop: y.Property, actions: Iterable[y.Action]
    ) -> None:
        self._trace, self._prop = trace, prop
        self._variables = {v.name: v for v in system.variables}
        functions = {function.name: function for function in system.functions}
        taken = {action.name: action for action in actions}
        self._flows = {name: list_flows(action, functions) for name, action in taken.items()}
        #: The variables that matter on every node, and for the others the nodes that read them.
        self._everywhere = set(looked_at(_conditions(system, prop), functions))
        self._readers: dict[str, set[int | None]] = {}
        flows = [flow for some in self._flows.values() for flow in some]
        self._values = _find_value_sources(self._everywhere, flows) if trace.operations else set()
        history = next((o.history for o in system.observers if prop.name in o.properties), None)
        #: The bars of transactions explain their clients, so only the stored values are added. A
        #: node without a bar is sliced as usual: its locks may be what a transaction ignored.
        self._values_only = (
            history is not None and history.object == "transactions" and not history.definition
        )
        if history is not None and self._values_only:
            stored = next(m.asks[1] for m in history.methods if m.name == "write")
            self._values = {n for n in self._values if stored in t.inside(self._variables[n].type)}
        if trace.decisive is None:  # what matters is why nothing else happens
            guards = (e for a in system.actions if a.origin.kind.is_work for e in head_of(a))
            self._everywhere.update(looked_at(guards, functions))

    def extend(self, step: Step, action: y.Action | None) -> Step:
        """Add the step before those added so far, and return it with its relevance marked."""
        incidental = () if step.fault else tuple(filter(self._is_incidental, step.changes))
        lanes = {step.lane, *(self._trace.message(n).receiver for n in step.received)}
        for flow in reversed(self._flows[action.name] if action else ()):
            match flow.statement, self._prop:
                case s.Assign(place), _ if self._matters(place.base.name, lanes):
                    for name in flow.data | flow.control:
                        self._readers.setdefault(name, set()).update(lanes)
                case s.Assert(_, number), y.Assertion(_, failed) if number == failed:
                    self._everywhere |= flow.data
                case _:
                    pass
        return replace(step, incidental=incidental, recovered=tuple(self._find_recovered(step)))

    def _matters(self, name: str, lanes: set[int | None]) -> bool:
        readers = self._readers.get(name, set())
        is_shared = self._variables[name].owner is None
        return name in self._everywhere or bool(readers if is_shared else readers & lanes)

    def _is_incidental(self, change: Change) -> bool:
        name = change.name.partition("[")[0]
        name = name if change.owner is None else f"{self._trace.lanes[change.owner].role}.{name}"
        if name not in self._variables or self._variables[name].storage in HIDDEN:
            return False  # a local name, which says what the step computed
        is_server = change.owner not in (None, *(bar.lane for bar in self._trace.operations))
        matters = self._matters(name, {change.owner}) and (is_server or not self._values_only)
        return not matters and name not in self._values

    def _find_recovered(self, step: Step) -> Iterator[Change]:
        for lane, v in product(step.restarted, self._variables.values()):
            is_durable = v.storage in (y.Storage.STABLE, y.Storage.BUFFERED)
            is_own = v.owner is not None and v.owner.name == self._trace.lanes[lane].role
            if is_durable and is_own and lane in self._readers.get(v.name, ()):
                assert v.owner is not None
                assert isinstance(v.type, t.Map)
                states = self._trace.states[step.number - 1 : step.number + 1]
                values = [state[v.name][lane - v.owner.first] for state in states]
                if values[0] == values[-1]:  # otherwise it is among the step's changes
                    yield Change(v.short_name, "", shown(v.type.value, values[0]), lane)


def _find_value_sources(variables: set[str], flows: Sequence[Flow]) -> set[str]:
    """The variables, and all whose values can flow into them."""
    found, size = set(variables), 0
    while size != len(found):
        size = len(found)
        for flow in flows:
            if isinstance(flow.statement, s.Assign) and flow.statement.place.base.name in found:
                found |= flow.data
    return found


def _is_silent(trace: Trace, system: y.System, action: y.Action, step: Step) -> bool:
    """Is the step only local control flow? A test of a shared variable may be half of a race."""
    effects = (step.sent, step.received, step.said, step.emits, step.fault, step.error)
    if action.origin.kind is not y.Kind.STEP or any(effects):
        return False
    steers = action.origin.construct in _CONTROL_FLOW and not action.origin.labels
    steers |= step.title == LONG_BLOCK
    if trace.diagnosis is None and not (steers or step.incidental):
        return False
    if len(step.changes) > len(step.incidental) and not (steers and trace.diagnosis):
        return False
    read = variables_in([action.guard, *s.all_exprs(action.body)])
    return not any(v.storage is y.Storage.SHARED and v.name in read for v in system.variables)
