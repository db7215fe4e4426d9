"""Pitfalls of scenarios."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.ir.faults import SEPARATING, list_ends, restrict_cut, separated
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Scenario, Take


def check_partitions(program: Program) -> Iterator[Diagnostic]:
    """A `partition` step matches only a fault that cuts the same links; if `impossible`, among its nodes."""
    faults = [fault for fault in program.faults if fault.name in SEPARATING]
    nodes = frozenset(range(sum(role.size for role in program.roles)))
    steps = ((p, st) for p in program.properties if isinstance(p, Scenario) for st in p.steps)
    for scenario, step in steps:
        match step:
            case Take("fault", "partition", _, (("cut", first), *_) as cuts):
                among = list_ends(first) if scenario.impossible else nodes
                if faults and not any(_can_cut(f, cut, among) for f in faults for _, cut in cuts):
                    yield Diagnostic(
                        "D812",
                        "no fault of this model forms this partition",
                        step.span,
                        "never matches, so the scenario is impossible whatever the protocol does",
                        "put every node of every role in one of two groups, or declare a"
                        " `partition` fault with exactly these groups",
                    )


def _can_cut(fault: Fault, cut: frozenset[tuple[int, int, int]], nodes: frozenset[int]) -> bool:
    far = frozenset(to for _, sender, to in cut if sender == min(cut)[1])
    formed = separated(fault.groups or (nodes - far, far), one_way="asymmetric" in fault.flags)
    return bool(cut) and cut == restrict_cut(formed, nodes)
