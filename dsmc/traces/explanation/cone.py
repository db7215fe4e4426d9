"""The cone of influence of a violated property: the steps that could change its value."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.python.machine import TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, looked_at, of_property
from dsmc.ir.temporal import Now
from dsmc.traces.explanation.lasso import Claim
from dsmc.traces.record.accesses import Values, list_reads
from dsmc.traces.record.threads import find_node


class Cone:
    """The variables that a property depends on, and the nodes that the `claims` of a violation read."""

    def __init__(
        self,
        system: y.System,
        prop: y.Property,
        claims: Sequence[Claim] = (),
        state: Values | None = None,
    ) -> None:
        self._variables = _find_influences(system, prop)
        #: For each role that the claims read, the numbers of the nodes that they read.
        self._nodes: dict[object, set[int]] = {}
        world = make_world(system, state)
        conditions = [claim.formula.expr for claim in claims if isinstance(claim.formula, Now)]
        for condition in conditions:
            for read in list_reads(condition, world, {}):
                if role := system.variable(read.variable).owner:
                    nodes = [read.keys[0]] if read.keys else range(role.size)
                    self._nodes.setdefault(role, set()).update(nodes)

    def contains(self, step: TracedStep) -> bool:
        """Could a step matter? It is left out if the violation is about other nodes of its role."""
        node = find_node(step)
        if node and node.role in self._nodes and node.number not in self._nodes[node.role]:
            return False
        return not self._variables.isdisjoint(s.assigned(step.action.body))


def _find_influences(system: y.System, prop: y.Property) -> set[str]:
    """Return the variables of a property, those that their writers read, and so on. Faults do not count."""
    functions = system.functions_by_name
    actions = [action for action in system.actions if action.origin.kind is not y.Kind.FAULT]
    variables: set[str] = set()
    added = set(looked_at(of_property(prop), functions))
    while added:
        variables |= added
        code = []
        for action in actions:
            if not added.isdisjoint(s.assigned(action.body)):
                code += [*head_of(action), *s.all_exprs(action.body)]
        added = set(looked_at(code, functions)) - variables
    return variables
