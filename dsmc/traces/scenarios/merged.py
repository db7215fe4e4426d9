"""Follows a scenario in a system that merges identical messages.

Example: a shop sends `Pay` twice under `duplicate Pay`, and the two merge. The script `lose Pay`,
`Bank on Pay` then seems impossible, because the loss takes the only `Pay`. On a FIFO link, a script may
also seem possible because a merged message never has to arrive.

The result of the merged system stands if merging cannot have caused it. Otherwise the script is followed
again in a system that keeps all copies apart.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.frontend.lower import lower
from dsmc.frontend.lower.faults.copies import is_added_by_checker, list_merged
from dsmc.frontend.lower.faults.merging import keep_copies_apart
from dsmc.ir import system as y
from dsmc.ir.faults import OMISSIONS
from dsmc.ir.protocol import Program
from dsmc.traces.runs.alike import is_real_run
from dsmc.traces.scenarios.enact import CUT_GAP, Enacted, enact
from dsmc.traces.scenarios.matching import has_free_copies, is_fault, may_take_message

#: The most states that one `...` adds without merging, where its channels may grow forever.
_GAP_STATES = 20_000
_UNDECIDED = (
    f"it depends on how many identical messages are in flight, and {CUT_GAP} unless they are merged;"
    " give `duplicate` a budget"
)


def enact_with_copies(
    program: Program, machine: PythonMachine, scenario: y.Scenario, *, within: Callable[[int], bool]
) -> Enacted:
    """Follow a script as `enact` does, given a program that merges messages and its machine."""
    merged = enact(machine, scenario, within=within)
    if merged.stuck is None:
        if _is_real(program, machine, scenario, merged):
            return merged
    elif not merged.complete or _is_impossible(program, machine, scenario, merged, within):
        return merged

    unmerged_machine = build_machine(lower(keep_copies_apart(program)))
    unmerged = enact(unmerged_machine, scenario, within=within, gap_states=_GAP_STATES)
    doubt = _UNDECIDED if unmerged.doubt == CUT_GAP else unmerged.doubt
    return replace(unmerged, machine=unmerged_machine, doubt=doubt)


def _is_real(
    program: Program, machine: PythonMachine, scenario: y.Scenario, merged: Enacted
) -> bool:
    """Return whether the spec has the run that follows a script in the merged system."""
    has_loss = any(is_fault(line, "lose") for line in scenario.steps)
    if has_loss and any(map(is_added_by_checker, program.faults)):
        return False  # it may have lost a copy that only the checker allows, which leaves no step
    story = [machine.starts[merged.first], *(step.events for step in merged.steps)]
    return is_real_run(program, machine.system, story, may_lose=False)


def _is_impossible(
    program: Program,
    machine: PythonMachine,
    scenario: y.Scenario,
    merged: Enacted,
    within: Callable[[int], bool],
) -> bool:
    """Return whether the spec cannot follow a script that the merged system cannot follow.

    A `...` can do with one message all that the spec does with several copies. So each line that may
    need a further copy is replaced by `...`, which only makes the script easier to follow.
    """
    if merged.stuck is not None and merged.stuck < merged.exact_lines:
        return True

    lines = list(scenario.steps)
    for number in range(merged.exact_lines, len(lines)):
        if _may_need_copy(program, machine.system, scenario, number):
            lines[number] = y.AnySteps()
    if lines == list(scenario.steps):
        return True

    if not any(isinstance(line, y.AnySteps) for line in scenario.steps):
        return False  # it is cheaper to follow such a script without merging
    loosened = enact(machine, replace(scenario, steps=tuple(lines)), within=within)
    return loosened.stuck is not None and loosened.complete and not loosened.is_cut_short


def _may_need_copy(program: Program, system: y.System, scenario: y.Scenario, number: int) -> bool:
    """Return whether a line may take one of several identical messages, and cannot leave the others."""
    line = scenario.steps[number]
    if not isinstance(line, y.Take):
        return False
    if program.most_copies:
        return False  # under a cap, every step may leave the others
    if line.sort == "message" or is_fault(line, "duplicate"):
        return False  # these lines also match the delivery of a copy

    if is_fault(line, "lose") and has_free_copies(system, line):
        earlier = scenario.steps[:number]
        strikes_copy = any(isinstance(e, y.AnySteps) or is_fault(e, "duplicate") for e in earlier)
        # The budget of an omission counts nodes, so `enact` would charge it for too many copies.
        if strikes_copy and not any(fault.name in OMISSIONS for fault in program.faults):
            return False
    return may_take_message(system, line, {message.kind.name for message in list_merged(program)})
