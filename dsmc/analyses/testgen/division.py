"""Decides which parts of a spec the code performs, and which ones the spec plays for it."""

from __future__ import annotations

from collections.abc import Container

from dsmc.analyses.testgen.activations import Driven
from dsmc.analyses.testgen.adapter import OPERATIONS, Adapter, AdapterError, Op, SpecNode
from dsmc.analyses.testgen.probes import Routine
from dsmc.analyses.testgen.vocabulary import Vocabulary


class Division:
    """Asks an adapter about the nodes that are `running`. Its owner keeps these up to date."""

    def __init__(self, names: Vocabulary, adapter: Adapter, running: Container[SpecNode]) -> None:
        self._names, self._adapter, self._running = names, adapter, running

    def select_driven(self) -> Driven:
        """Return the routines that the code performs as a whole. Raises `AdapterError`."""
        nodes = {node.role: node for node in self._names.nodes if node in self._running}
        probes = self._names.probes.values()
        routines = {one.routine for one in probes if one.routine and one.routine.role in nodes}
        ports = {(probe.role, probe.port.group) for probe in probes if probe.port}
        played = {
            (role, instance)
            for role, instance in (*ports, *self._names.ports)
            if role in nodes and self.is_played(nodes[role], f"{instance}.")
        }
        inlined = {one for one in routines if self._is_inlined(nodes[one.role], one)}
        driven = {one for one in routines - inlined if self._is_driven(nodes[one.role], one)}
        return Driven(driven, inlined, played, OPERATIONS in self._adapter.compares)

    def claims(self, node: SpecNode, label: str) -> bool:
        """Does the code perform this statement of a thread as a step of its own?"""
        return node in self._running and self._adapter.implements(Op.LABEL, node, label)

    def is_played(self, node: SpecNode, name: str) -> bool:
        """Is it a member of a component none of whose messages and actions the code implements?"""
        instance = self._names.find_instance(name)
        if not instance or node not in self._running:
            return False
        return not any(
            self._adapter.implements(op, node, step)
            for op, steps in ((Op.DELIVER, self._names.messages), (Op.ACTION, self._names.actions))
            for step in steps
            if step.startswith(f"{instance}.")
        )

    def _is_inlined(self, node: SpecNode, routine: Routine) -> bool:
        is_named = self._adapter.names_step(node, routine.name)
        return routine.is_callback and not (is_named or self.is_played(node, routine.name))

    def _is_driven(self, node: SpecNode, routine: Routine) -> bool:
        adapter, name = self._adapter, routine.name
        has_scripts = OPERATIONS in adapter.compares
        if routine.needs_operations and not has_scripts:
            return False
        labels = sorted(label for label in routine.labels if self.claims(node, label))
        if labels and has_scripts and routine.instances:
            raise AdapterError(
                f"the code implements the label `{labels[0]}`, so the operations of `{name}` cannot"
                " be compared; let it implement all of that code as one step"
            )
        return adapter.implements(find_op(routine), node, name) and not labels


def find_op(routine: Routine) -> Op:
    """Return the kind of call with which a routine begins."""
    if routine.is_process:
        return Op.PROCESS
    return Op.CALLBACK if routine.is_callback else Op.DELIVER if routine.is_handler else Op.ACTION
