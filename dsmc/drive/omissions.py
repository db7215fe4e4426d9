"""Names the components and guards that a test has not compared."""

from __future__ import annotations

from collections.abc import Collection, Container
from typing import NamedTuple

from dsmc.drive.activations import DrivenRoutines
from dsmc.drive.guards import Guards, SkippedCondition, list_guards
from dsmc.drive.vocabulary import Vocabulary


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
        cancellations = (f"the cancellations of {instance}" for instance in self.cancellations)
        order = (f"the order of operations and outputs of {role}" for role in self.order)
        guards = (f"the guard of {name}" for name in self.guards)
        return [*self.components, *order, *cancellations, *guards]


def list_omissions(
    names: Vocabulary,
    driven: DrivenRoutines,
    tested: Container[object],
    cancelling: Collection[str],
    guards: Guards | None = None,
) -> Omissions:
    """Return what a test has left out, given each role and instance or step that it has `tested`."""
    untested = [f"{role}.{name}" for role, name in list_guards(names) if (role, name) not in tested]
    skipped = guards.skipped if guards else []
    conditions = [condition for condition in skipped if (condition.role, condition.name) in tested]
    return Omissions(
        components=tuple(sorted(_list_untested_instances(names, driven, tested))),
        cancellations=tuple(sorted(cancelling)),
        guards=tuple(untested),
        conditions=tuple(conditions),
    )


def _list_untested_instances(
    names: Vocabulary, driven: DrivenRoutines, tested: Container[object]
) -> set[str]:
    """Return the instances that the spec plays for a role, unless all their operations were compared."""
    in_skipped_routines = {
        (routine.role, instance)
        for routine in names.routines
        if routine not in driven.routines and routine not in driven.inlined
        for instance in routine.instances
    }
    played = [port for port in names.ports if port in driven.played]
    untested = [port for port in played if port not in tested or port in in_skipped_routines]
    return {instance for _, instance in untested}
