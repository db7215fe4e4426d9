"""Identifies the variants of a spec, so that their saved searches survive a change of the lowering.

A spec with unbounded channels is decided by variants that merge identical messages. What a complete
search of a variant proves about the spec depends on how it was derived: one that keeps only a few copies
proves nothing. So saved work passes only between variants that were derived in the same way.

The `recipe` of a variant says how it was derived, and is part of the task of each of its searches.
Releases up to 0.13.0 saved no task for a variant. `is_same_abstraction` recognises their searches by the
stored system.
"""

from __future__ import annotations

import json
from collections.abc import Collection
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.checker.plan.query import SystemFacts
from dsmc.checker.plan.variants import PlannedVariant
from dsmc.frontend.lower.faults.copies import BACKLOG
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import own
from dsmc.ir.system import Action, System


def describe_variant(facts: SystemFacts, variant: PlannedVariant) -> SystemFacts:
    """Return the facts about a system, with those by which a checkpoint identifies its variant."""
    if not variant.label:
        return facts
    return replace(
        facts,
        is_variant=True,
        recipe=_write_recipe(variant),
        merged_kinds=_list_merged_kinds(variant),
    )


def _write_recipe(variant: PlannedVariant) -> str:
    """Return a text that says how a variant was derived from the spec, however that is lowered."""
    derivation = []
    ancestor: PlannedVariant | None = variant
    while ancestor is not None:
        derivation.append([ancestor.label, ancestor.relation.name])
        ancestor = ancestor.parent

    program = variant.program
    faults = [
        [fault.name, fault.message, fault.limit, sorted(fault.flags)] for fault in program.faults
    ]
    copies = [program.alike, program.most_copies, program.most_in_flight]
    fairness = [program.counts_merges, program.drains_backlogs]
    return json.dumps([derivation, faults, copies, fairness])


def _list_merged_kinds(variant: PlannedVariant) -> frozenset[str]:
    """Return the kinds of message that a variant merges, if it over-approximates the spec in that way."""
    if variant.parent is None or variant.parent.label:
        return frozenset()
    return frozenset(fault.message for fault in variant.program.faults if BACKLOG in fault.flags)


class _Merging(NamedTuple):
    """How a system treats identical messages in flight."""

    #: The kinds of message of which a receipt may leave a copy in flight.
    copied_kinds: frozenset[str]
    #: The number of copies that stand for any number.
    enough: int
    #: Whether a send that adds no copy is marked as "join" or as "merge".
    marks: frozenset[str]
    has_queues: bool
    has_backlogs: bool
    counts_merges: bool


def is_same_abstraction(stored: System, present: System, merged_kinds: Collection[str]) -> bool:
    """Return whether a stored system of the same spec is the over-approximation that `present` is.

    It has every run of the spec if it leaves copies of one of the `merged_kinds` in flight, since the spec
    does not ask for that, and no variant that lacks runs adds it. It must also merge messages exactly as
    the present system does, because that decides which proofs of liveness are trusted.
    """
    if any(observer.history.mirrors for observer in present.observers):
        return False  # a variant for mirrors gives the same properties another meaning

    merging = _describe_merging(stored)
    has_every_run = not merging.copied_kinds.isdisjoint(merged_kinds)
    return has_every_run and merging == _describe_merging(present)


def _describe_merging(system: System) -> _Merging:
    """Read from a system how it merges messages. Only fields that a checkpoint stores are used."""
    statements = (statement for action in system.actions for statement in s.walk(action.body))
    marks = {statement.kind for statement in statements if isinstance(statement, s.Mark)}
    channel_types = (system.variable(name).type for name in system.channels)
    return _Merging(
        copied_kinds=frozenset(filter(None, map(_find_copied_kind, system.actions))),
        enough=system.enough,
        marks=frozenset(marks & {"join", "merge"}),
        has_queues=any(isinstance(part, t.Seq) for of in channel_types for part in t.inside(of)),
        has_backlogs=system.has_backlogs,
        counts_merges=any(variable.name == own("merges") for variable in system.variables),
    )


def _find_copied_kind(action: Action) -> str:
    """Return the kind of message that an action receives and leaves in flight, or ""."""
    if action.origin.fault != "duplicate" or own("again") not in action.name:
        return ""  # a `duplicate` with a budget has another name
    for statement in s.walk(action.body):
        match statement:
            case s.Mark("duplicate", (_, _, x.Make(t.Message() as message_type, _, case))):
                return message_type.kinds[case].name
            case s.Mark("duplicate", (_, _, x.Lit((int(case), *_), t.Message() as message_type))):
                return message_type.kinds[case].name
    return ""
