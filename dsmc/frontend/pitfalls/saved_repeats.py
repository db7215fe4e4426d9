"""Shows from the code that no quorum can be completed by a message that an earlier one has left in flight.

The safe form of D811 counts messages one by one, so its search can be far larger than the check itself.
It is needless in two cases:

1. No sender repeats itself: each sends the kind at most once to a node. A quorum then refuses nothing.
2. Nothing could take a repeat. The node completes at most one quorum of the kind, and has no other receiver
   for it. That quorum must not forget a sender, as it does at a restart, or if its pattern reads the state.
   Nor may a property read `network`.
"""

from __future__ import annotations

import math

from dsmc.frontend.pitfalls.faults import list_restarting
from dsmc.frontend.pitfalls.run_counts import RunCounts, count_on_path
from dsmc.ir import stmt as s
from dsmc.ir.access import reads_state
from dsmc.ir.features import list_features
from dsmc.ir.protocol import Program, QuorumHandler, RoleCode


def may_save_repeat(
    program: Program, code: RoleCode, quorum: QuorumHandler | s.Collect, counts: RunCounts
) -> bool:
    """Return False only if no repeat that this quorum refuses has an effect. Needs: no procedures."""
    kind = quorum.pattern.kind
    if all(counts.count_sent(kind, sender, code.role) <= 1 for sender in program.codes):
        return False
    if code.role in list_restarting(program) or any(map(reads_state, quorum.pattern.expressions)):
        return True
    if "network" in list_features(program):
        return True  # a property can see a repeat that stays in flight
    return _count_quorums(code, kind, counts) > 1


def _count_quorums(code: RoleCode, kind: str, counts: RunCounts) -> float:
    """Return how many quorums of a kind a node can complete, or infinity if other code takes that kind."""
    if any(handler.pattern.kind == kind for handler in code.handlers):
        return math.inf

    def weigh(statement: s.Statement) -> float:
        if not isinstance(statement, s.Receive):
            return 0
        arms = [arm for arm in statement.arms if arm.pattern and arm.pattern.kind == kind]
        return len(arms) if all(isinstance(arm, s.Collect) for arm in arms) else math.inf

    handlers = [handler for handler in code.quorum_handlers if handler.pattern.kind == kind]
    # A handler that never runs still takes messages away from the others.
    total = sum(max(1, counts.count_runs(handler, code.role)) for handler in handlers)
    for process in code.processes:
        if quorums := count_on_path(process.body, weigh):
            runs = math.inf if process.is_task else process.count
            total += runs * quorums
    return total
