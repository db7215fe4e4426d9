"""Decides which parts of a spec the code performs, and which ones the spec plays for it."""

from __future__ import annotations

from collections.abc import Container, Mapping

from dsmc.drive.activations import DrivenRoutines
from dsmc.drive.adapter import OPERATIONS, Adapter, AdapterError, CallKind, SpecNode
from dsmc.drive.probes import Routine
from dsmc.drive.vocabulary import Vocabulary


class Division:
    """Asks an adapter about the nodes that are `running`. Its owner keeps these up to date."""

    def __init__(self, names: Vocabulary, adapter: Adapter, running: Container[SpecNode]) -> None:
        self._names = names
        self._adapter = adapter
        self._running = running

    def select_driven(self) -> DrivenRoutines:
        """Return the routines that the code performs as a whole. Raises `AdapterError`."""
        # All nodes of a role have the same code, so any of them can answer for it.
        node_by_role = {node.role: node for node in self._names.nodes if node in self._running}
        played = self._select_played(node_by_role)

        driven = set()
        inlined = set()
        for routine in self._names.routines:
            node = node_by_role.get(routine.role)
            if node is None:
                continue
            if self._is_inlined(node, routine):
                inlined.add(routine)
            elif self._is_driven(node, routine):
                driven.add(routine)
        return DrivenRoutines(
            driven, inlined, played, can_wait=OPERATIONS in self._adapter.compares
        )

    def _select_played(self, node_by_role: Mapping[str, SpecNode]) -> set[tuple[str, str]]:
        """Return each role with each instance of a component that the spec plays for its code."""
        probes = self._names.probes.values()
        groups = {(probe.role, probe.port.group) for probe in probes if probe.port}
        return {
            (role, instance)
            for role, instance in (*groups, *self._names.ports)
            if role in node_by_role and self.is_played(node_by_role[role], f"{instance}.")
        }

    def claims(self, node: SpecNode, label: str) -> bool:
        """Does the code perform this statement of a thread as a step of its own?"""
        return node in self._running and self._adapter.implements(CallKind.LABEL, node, label)

    def is_played(self, node: SpecNode, name: str) -> bool:
        """Does a name belong to a component of which the code implements no message and no action?"""
        instance = self._names.find_instance(name)
        if not instance or node not in self._running:
            return False
        for op, steps in (
            (CallKind.DELIVER, self._names.messages),
            (CallKind.ACTION, self._names.actions),
        ):
            for step in steps:
                if step.startswith(f"{instance}.") and self._adapter.implements(op, node, step):
                    return False
        return True

    def _is_inlined(self, node: SpecNode, routine: Routine) -> bool:
        """Is it a callback that the code's own version of a component calls?"""
        is_named = self._adapter.names_step(node, routine.name)
        return routine.is_callback and not (is_named or self.is_played(node, routine.name))

    def _is_driven(self, node: SpecNode, routine: Routine) -> bool:
        """Does the code perform a routine in one call, and not label by label?"""
        name = routine.name
        compares_operations = OPERATIONS in self._adapter.compares
        if routine.needs_operations and not compares_operations:
            return False
        labels = sorted(label for label in routine.labels if self.claims(node, label))
        if labels and compares_operations and routine.instances:
            raise AdapterError(
                f"the code implements the label `{labels[0]}`, so the operations of `{name}` cannot"
                " be compared; let it implement all of that code as one step"
            )
        return self._adapter.implements(find_op(routine), node, name) and not labels


def find_op(routine: Routine) -> CallKind:
    """Return the kind of call with which a routine begins."""
    if routine.is_process:
        return CallKind.PROCESS
    if routine.is_callback:
        return CallKind.CALLBACK
    return CallKind.DELIVER if routine.is_handler else CallKind.ACTION
