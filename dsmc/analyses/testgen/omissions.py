"""Names the components and guards that a test has not compared."""

from __future__ import annotations

from collections.abc import Collection, Container
from typing import NamedTuple

from dsmc.analyses.testgen.activations import Driven
from dsmc.analyses.testgen.guards import Guards, SkippedCondition, list_guards
from dsmc.analyses.testgen.vocabulary import Vocabulary


class Omissions(NamedTuple):
    """The instances whose operations or cancellations were not compared, and the guards, as `Role.NAME`."""

    components: tuple[str, ...] = ()
    cancellations: tuple[str, ...] = ()
    guards: tuple[str, ...] = ()
    #: What was skipped in the other guards.
    conditions: tuple[SkippedCondition, ...] = ()
    #: The roles whose messages and events may have come between other operations than in the spec.
    order: tuple[str, ...] = ()

    def describe(self) -> list[str]:
        """Return a phrase for each of them, except the conditions."""
        cancellations = (f"the cancellations of {one}" for one in self.cancellations)
        order = (f"the order of operations and outputs of {role}" for role in self.order)
        guards = (f"the guard of {name}" for name in self.guards)
        return [*self.components, *order, *cancellations, *guards]


def list_omissions(
    names: Vocabulary,
    driven: Driven,
    tested: Container[object],
    cancelling: Collection[str],
    guards: Guards | None = None,
) -> Omissions:
    """Return what a test has left out, given each role and instance or step that it has `tested`."""
    ports = [port for port in names.ports if port in driven.played]
    routines = (probe.routine for probe in names.probes.values() if probe.routine)
    skipped = {
        (one.role, instance)
        for one in routines
        if one not in driven.routines and one not in driven.inlined
        for instance in one.instances
    }
    components = {port[1] for port in ports if port not in tested or port in skipped}
    untested = (f"{role}.{name}" for role, name in list_guards(names) if (role, name) not in tested)
    conditions = [one for one in guards.skipped if (one.role, one.name) in tested] if guards else []
    return Omissions(
        tuple(sorted(components)), tuple(sorted(cancelling)), tuple(untested), tuple(conditions)
    )
