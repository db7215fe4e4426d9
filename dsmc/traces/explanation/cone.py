"""The cone of influence of a violated property: the steps that could change its value."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.python.machine import TracedStep
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, looked_at, of_property
from dsmc.ir.evaluate import World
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
        functions = system.functions_by_name
        actions = [one for one in system.actions if one.origin.kind is not y.Kind.FAULT]
        self._variables: set[str] = set()
        added = set(looked_at(of_property(prop), functions))
        while added:
            self._variables |= added
            writers = (one for one in actions if not added.isdisjoint(s.assigned(one.body)))
            code = (e for one in writers for e in (*head_of(one), *s.all_exprs(one.body)))
            added = set(looked_at(code, functions)) - self._variables
        self._nodes: dict[object, set[int]] = {}
        for now in (claim.formula for claim in claims if isinstance(claim.formula, Now)):
            for read in list_reads(now.expr, World(functions, state or {}), {}):
                if role := system.variable(read.variable).owner:
                    self._nodes.setdefault(role, set()).update(read.keys[:1] or range(role.size))

    def contains(self, step: TracedStep) -> bool:
        """Could a step matter? It is left out if the violation is about other nodes of its role."""
        node = find_node(step)
        if node and node.role in self._nodes and node.number not in self._nodes[node.role]:
            return False
        return not self._variables.isdisjoint(s.assigned(step.action.body))
