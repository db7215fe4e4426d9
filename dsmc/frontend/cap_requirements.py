"""Selects the properties that `cap` checks, and says which of them decide the class."""

from __future__ import annotations

from collections.abc import Container, Iterator

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.guarantees import (
    find_history,
    find_parts,
    find_subject,
    list_properties,
    state_guarantee,
)
from dsmc.histories.declarations import Family, Subject, list_implied
from dsmc.ir import system as y
from dsmc.ir.access import reads
from dsmc.ir.history import History, Promise
from dsmc.ir.protocol import Program
from dsmc.ir.temporal import conditions, list_conjuncts

#: The guarantees that stand for C and for A, whether or not the spec declares them.
_DEFINING = {
    Subject.OPERATIONS: ("linearizable", "available"),
    Subject.TRANSACTIONS: ("strict_serializable", "available"),
    Subject.REPLICAS: ("convergent", "available"),
    Subject.COMMIT: ("atomic_commit ac1 ac2 ac4", "atomic_commit ac5"),
    Subject.BROADCAST: ("total_order", "available"),
}
#: A spec is classified by the first of these kinds of history that it has. The others are its parts.
_LEVELS = (
    {Subject.OPERATIONS, Subject.TRANSACTIONS},
    {Subject.REPLICAS},
    {Subject.COMMIT},
    {Subject.BROADCAST},
)
#: The weakest guarantees that no available design provides (Bailis et al. 2013).
_COORDINATED = {
    "sequential",
    "parallel_snapshot_isolation",
    "generalized_snapshot_isolation",
    "repeatable_read",
    "lost_update",
    "total_order",
}


class Requirement(Frozen):
    """One property of the table."""

    name: str
    is_availability: bool
    #: The class depends on it.
    is_decisive: bool
    #: The guarantee that it is a part of, and the kind of its history.
    promise: Promise | None = None
    subject: Subject | None = None
    is_declared: bool = True
    #: No available design provides it, so it counts as C in a design that gives up A.
    needs_coordination: bool = False
    is_convergence: bool = False


def list_requirements(program: Program, one_way: Container[str] = ()) -> list[Requirement]:
    """Return the properties to check, those of consistency first.

    The `one_way` broadcasts have no responses, so only their declared guarantees count.
    """
    # No partition cuts a database off, so it defines no class.
    databases = {history.name for history in program.histories if history.is_database}
    histories = [history for history in program.histories if history.name not in databases]
    defining = _list_defining(
        program, [history for history in histories if history.name not in one_way]
    )
    declared = [promise for promise in program.promises if promise.history not in databases]

    requirements: list[Requirement] = []
    for promise in dict.fromkeys((*declared, *defining)):
        is_decisive = promise in defining or not defining
        for part in _split_guarantee(program, promise, one_way):
            requirements.append(replace(part, is_decisive=is_decisive))
    requirements += _list_plain_properties(program, guarantees=requirements)

    # Without other properties there is no class, and those of a database at least determine the nodes.
    has_others = bool(requirements)
    for promise in program.promises:
        if promise.history in databases:
            parts = _split_guarantee(program, promise, one_way)
            requirements += [replace(part, is_decisive=not has_others) for part in parts]
    return sorted(requirements, key=lambda requirement: requirement.is_availability)


def _list_defining(program: Program, histories: list[History]) -> list[Promise]:
    """Return the guarantees that stand for C and A, for the histories of the first level that has any."""
    for level in _LEVELS:
        leading = [history for history in histories if find_subject(history) in level]
        if leading:
            return [
                state_guarantee(program, history, title)
                for history in leading
                for title in _DEFINING[find_subject(history)]
            ]
    return []


def _list_plain_properties(program: Program, guarantees: list[Requirement]) -> list[Requirement]:
    """Return the `leads to` properties, and the invariants if no guarantee stands for consistency."""
    requirements = []
    if all(guarantee.is_availability for guarantee in guarantees):
        for prop in program.properties:
            if isinstance(prop, y.Invariant):
                requirements.append(Requirement(prop.name, is_availability=False, is_decisive=True))

    temporal = [prop for prop in program.properties if isinstance(prop, y.Temporal)]
    responses = [prop for prop in temporal if prop.form == "leads to"]
    local = [response for response in responses if _is_local(response, program)]
    has_availability = bool(local) or any(guarantee.is_availability for guarantee in guarantees)
    for response in responses:
        is_decisive = response in local or not has_availability
        requirements.append(
            Requirement(response.name, is_availability=True, is_decisive=is_decisive)
        )
    return requirements


def _split_guarantee(
    program: Program, promise: Promise, one_way: Container[str]
) -> Iterator[Requirement]:
    """Yield the safety part and the progress part of a guarantee."""
    parts = find_parts(program, promise)
    names = list_properties(program, promise)
    subject = find_subject(find_history(program, promise))
    common = Requirement(
        name="",
        is_availability=False,
        is_decisive=False,
        promise=promise,
        subject=subject,
        is_declared=promise in program.promises,
    )
    if safety := [part for part in parts if part.safety]:
        yield replace(
            common,
            name=names[0],
            is_availability=all(part.forbids_refusal for part in safety),
            needs_coordination=needs_coordination(program, promise),
            is_convergence=subject is Subject.REPLICAS,
        )
    if progress := [part for part in parts if part.progress]:
        converges = any(part.family in (Family.CONVERGENCE, Family.COMPLETION) for part in progress)
        if subject is Subject.BROADCAST and promise.history not in one_way:
            # Delivery at the other nodes has to wait until a partition heals.
            converges = all(part.family is not Family.AVAILABILITY for part in progress)
        yield replace(
            common, name=names[-1], is_availability=not converges, is_convergence=converges
        )


def needs_coordination(program: Program, promise: Promise) -> bool:
    """Return whether no available design provides a guarantee."""
    for part in find_parts(program, promise):
        if _COORDINATED.intersection((part.title, *list_implied(part.subject, part.title))):
            return True
    return False


def _is_local(prop: y.Temporal, program: Program) -> bool:
    """Do the trigger and the goal of each `leads to` read one and the same node, as for a request?

    Otherwise it says that something spreads among nodes, which no design achieves in a partition.
    """
    owned = {variable.name for variable in program.variables if variable.owner}
    for conjunct in list_conjuncts(prop.formula):
        nodes_by_condition = []  # the first key of a role's variable is the node
        for condition in conditions(conjunct):
            nodes = {read.keys[:1] for read in reads(condition) if read.variable in owned}
            nodes_by_condition.append(nodes)
        all_nodes = set().union(*nodes_by_condition)
        if len(all_nodes) != 1 or not all(nodes_by_condition):
            return False
    return True
