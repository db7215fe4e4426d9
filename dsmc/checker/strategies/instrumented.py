"""Decides an assertion that an analysis adds after lowering, in a program with unbounded channels.

No search of such a system ends. A check goes on with variants of the program, for example one that merges
identical messages, and keeps only the proofs and runs that are valid for the program (`plan.variants`).
This module follows the same plan, but lets the analysis lower and instrument each variant.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.checker.ledger import Open, Transferred
from dsmc.checker.nested import Check, run_nested
from dsmc.checker.options import Shortcut
from dsmc.checker.plan.requests import follow
from dsmc.checker.plan.variants import Checked, Variant, plan_side_check, plan_variants
from dsmc.checker.strategies.searching import PlanStep
from dsmc.engine.stop import GROWS
from dsmc.ir.protocol import Program
from dsmc.ir.system import System
from dsmc.traces.model import Trace


class AssertionResult(NamedTuple):
    """A run that violates the assertion, or the reason why it is undecided. With neither, it holds."""

    counterexample: Trace | None = None
    stopped: str = ""


def decide_instrumented(
    check: Check, program: Program, build: Callable[[Program], System], unbounded: frozenset[str]
) -> AssertionResult:
    """Decide the last property of the system that `build` returns. The initialisation must satisfy it.

    `unbounded` names the kinds of message that a search of that system has seen pile up.
    """

    def check_variant(variant: Variant) -> Checked:
        system = build(variant.program)
        number = len(system.properties) - 1
        wanted = frozenset({system.properties[number].name})
        instrumented = replace(variant, system=system, wanted=wanted)

        step = PlanStep(
            check, instrumented, lambda side: follow(plan_side_check(side), check_variant)
        )
        checked = run_nested(check, step, step.purpose).checked
        # The plan goes on while any entry is open, so it must not see the spec's own assertions.
        return replace(checked, ledger=checked.ledger.select({number}))

    original = Variant(program, shortcut=Shortcut(GROWS, unbounded))
    decision = follow(plan_variants(original), check_variant)

    ((number, entry),) = decision.ledger.entries.items()
    if isinstance(entry, Open):
        return AssertionResult(stopped=entry.note or GROWS)
    if isinstance(entry, Transferred):
        return AssertionResult(entry.source.find_trace(entry.number))
    return AssertionResult(decision.evidence.find_trace(number))
