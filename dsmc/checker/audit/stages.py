"""Divides a chain of reductions into stages, and says what each stage preserves of a run."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence

from dsmc.base.frozen import Frozen
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import of_property, variables_in
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.stmt import assigned
from dsmc.reduce.interface import (
    Applied,
    Expand,
    Identity,
    Normalise,
    Reduced,
    Stepwise,
    list_names,
    list_switches,
)
from dsmc.reduce.plan import SWITCHES, Check
from dsmc.reduce.protocol.result import Rewriting


class Stage(Frozen):
    """Consecutive reductions with the same check, and the system that the next stage receives."""

    check: Check
    records: tuple[Applied, ...]
    target: y.System

    @property
    def source(self) -> y.System:
        """The system before the first reduction."""
        return self.records[0].source

    @functools.cached_property
    def switches(self) -> tuple[str, ...]:
        """The suspects if the check fails."""
        return list_switches(self.records)

    @property
    def rewriting(self) -> Rewriting | None:
        """What the protocol reductions did, if they are in this stage."""
        lift = self.records[0].lift
        return lift.rewriting if isinstance(lift, Expand) else None

    @property
    def settled(self) -> frozenset[str]:
        """The properties that are said to hold without a search."""
        return frozenset(name for record in self.records for name in record.settled)

    def list_claims(self) -> list[str]:
        """Return the properties for which the source has a run only if the target has one."""
        kept = list_names(self.target.properties) | self.settled
        kept = kept.intersection(*(record.proves for record in self.records))
        # A probe asks whether an observer gives up, which its monitor never does.
        replaced = {o.variable for o in self.source.observers if o not in self.target.observers}
        probes = (p for p in self.source.properties if isinstance(p, y.Reachable))
        kept -= {p.name for p in probes if variables_in([p.expr]) & replaced}
        # Moving the events of operations preserves violations, but not false alarms or giving up.
        moved = self.rewriting.reordered if self.rewriting else frozenset()
        judged = {name for observer in self.source.observers for name in observer.properties}
        others = (p for p in self.source.properties if p.name not in judged)
        return sorted(kept - {p.name for p in others if variables_in(of_property(p)) & moved})

    def list_inexact(self) -> Iterator[str]:
        """Yield the variables that may be reset, ahead, behind or arbitrary in the target."""
        source = self.source
        for record in self.records:
            if isinstance(record.lift, Stepwise):
                yield from record.lift.forgotten
            elif isinstance(record.lift, Normalise):
                yield from assigned(record.lift.code)
        if self.check is Check.VERDICTS:
            yield from (v.name for v in source.variables)
        if "early_byzantine" in self.switches:
            roles = {a.origin.role for a in source.actions if a.origin.fault == BYZANTINE}
            yield from (v.name for v in source.variables if v.owner and v.owner.name in roles)
        if rewriting := self.rewriting:
            yield from rewriting.tallies
            ahead = {name for name, _ in rewriting.notifications}
            yield from rewriting.shifted
            yield from (v for a in source.actions if a.name in ahead for v in assigned(a.body))

    def list_disturbed(self, run: Sequence[y.Action]) -> set[str]:
        """Return the variables that may differ after a run, because the target omits its crashes.

        There the node stops before or after the step that a crash interrupts.
        """
        roles = {a.origin.role for a in run if a.origin.kind in (y.Kind.FAULT, y.Kind.RECOVERY)}
        if "unobserved_faults" not in self.switches or not any(roles):
            return set()
        return {v.name for v in self.source.variables if not v.owner or v.owner.name in roles}

    def list_reordered(self) -> set[str]:
        """Return the variables that may reach their last values through others in the target.

        An unbounded variable is a single cell for all nodes, so it is like a shared one.
        """
        variables = self.source.variables if "rounds" in self.switches else ()
        return {v.name for v in variables if not (v.owner and t.fixed(v.type))}

    def count_extra_steps(self) -> int:
        """Return how much longer a run may be in the target, where more nodes may have to turn Byzantine."""
        return sum(role.size for role in self.source.roles) * ("early_byzantine" in self.switches)


def list_stages(part: Reduced) -> list[Stage]:
    """Return stages that lead from the first source to the searched system, and one for each hint."""
    groups: list[tuple[Check, list[Applied]]] = []
    hinted = []
    for record in part.applied:
        check = SWITCHES[record.switches[0]].check
        if check is Check.STUBBORN_SETS:
            hinted.append(Stage(check, (record,), record.source))
        elif check is Check.PERMUTATIONS and isinstance(record.lift, Identity):
            hinted.append(Stage(check, (record,), _find_symmetric_system(part, record)))
        elif groups and _joins(*groups[-1], record):
            groups[-1][1].append(record)
        else:
            groups.append((_get_run_check(record), [record]))
    targets = [*(records[0].source for _, records in groups[1:]), part.system]
    stages = (
        Stage(c, tuple(records), to) for (c, records), to in zip(groups, targets, strict=False)
    )
    return [*stages, *hinted]


def _get_run_check(record: Applied) -> Check:
    """A rewriting that only restores symmetry is followed like any other."""
    check = SWITCHES[record.switches[0]].check
    return Check.RUNS if check is Check.PERMUTATIONS else check


def _joins(check: Check, records: Sequence[Applied], record: Applied) -> bool:
    """The second phase of a protocol rewriting has no record, so its stage extends up to saturation."""
    if isinstance(records[0].lift, Expand):
        return _get_run_check(record) is not Check.SIMULATION
    return _get_run_check(record) is check and not isinstance(record.lift, Expand)


def _find_symmetric_system(part: Reduced, record: Applied) -> y.System:
    """The protocol reductions may let one node stand for all, so symmetry holds only before them."""
    if any(isinstance(prop, y.Temporal) for prop in record.source.properties):
        later = part.applied[part.applied.index(record) + 1 :]  # `record` has changed the formulas
        return later[0].source if later else part.system
    earlier = (r for r in part.applied if isinstance(r.lift, Expand))
    return next((r.source for r in earlier), record.source)
