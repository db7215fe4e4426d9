"""Finds the specs in which releases up to 0.7.0 may have overlooked a path through some code."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.analyses.routines import is_message
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.project import Job
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import variables_in
from dsmc.ir.build import build_head
from dsmc.ir.fresh import code_of
from dsmc.ir.system import Kind, System
from dsmc.reduce.symmetry.local_names import list_asymmetric_locals
from dsmc.reduce.symmetry.resets import Resets


class _Read(NamedTuple):
    """A read of a variable or local, after some number of assignments to it."""

    name: str
    assignments: int


def compares_saved_variable(_: Job, system: System) -> bool:
    """Return whether a step has code like `let old = n; n := 1; if old != n`.

    Partial-order reduction in earlier versions could confuse the two values.
    """
    steps = ((*build_head(action), *action.body) for action in system.actions)
    return any(_tests_two_versions(step, s.Assign) for step in steps)


def compares_saved_local(job: Job, _: System) -> bool:
    """Return whether code compares a local `var`, or a message, with a copy from before an assignment.

    Earlier versions could confuse the two, and take the code behind the test for unreachable.
    """
    for block in code_of(procs(unchosen(job))):
        if _tests_two_versions(block, s.SetLocal):
            return True
        if _tests_two_versions(block, s.Assign, was_inlined=is_message):
            return True
    return False


def _tests_two_versions(
    block: s.Block,
    assignment: type[s.Assign | s.SetLocal],
    was_inlined: Callable[[x.Expr], bool] = lambda _: True,
) -> bool:
    """Return whether a test may depend on the values of one name before and after an assignment.

    The two could be confused only through a `let` whose value `was_inlined` into the test.
    """
    assignments = Counter[str]()
    reads_by_let: dict[str, set[_Read]] = {}

    def find_reads(statement: s.Statement) -> set[_Read]:
        reads: set[_Read] = set()
        for expression in s.exprs_of(statement):
            for name in variables_in([expression]) | x.free_names(expression):
                reads |= reads_by_let.get(name, {_Read(name, assignments[name])})
        return reads

    for statement in s.walk(block):
        if isinstance(statement, s.Let) and was_inlined(statement.value):
            reads_by_let[statement.name] = find_reads(statement)
        elif isinstance(statement, assignment):
            assignments.update([*s.assigned((statement,)), *s.binds(statement)])
        elif isinstance(statement, s.If | s.Require | s.Await):
            names = [read.name for read in find_reads(statement)]
            if len(set(names)) < len(names):  # the reads of one name differ in their `assignments`
                return True
    return False


def jumps_twice_in_choice(_: Job, system: System) -> bool:
    """Return whether a fault has a loop with a choice, one branch of which jumps to two places.

    Earlier versions could lose such a branch when they let the loop run in any order, for symmetry.
    """
    for action in system.actions:
        if action.origin.kind is Kind.FAULT:
            loops = s.find_all(action.body, s.For)
            if any(_has_branch_with_two_jumps(loop.body) for loop in loops):
                return True
    return False


def _has_branch_with_two_jumps(block: s.Block) -> bool:
    choices = s.find_all(block, s.Choose)
    for choice in choices:
        for branch in choice.branches:
            labels = {jump.name for jump in s.find_all(branch, s.Leave)}
            if len(labels) > 1:
                return True
    return False


def stores_first_name(_: Job, system: System) -> bool:
    """Return whether a thread stores a value such as `Peer.1` in a way that looked like a reset.

    The first node is the default of its type. Earlier versions took that for clearing the variable, and
    overlooked that it breaks symmetry.
    """
    for variable in list_asymmetric_locals(system):
        resets = Resets(system, variable)
        after_start = system.init[resets.find_start(system.init) :]
        for code in (after_start, *(action.body for action in system.actions)):
            nested = (block for statement in s.walk(code) for block in s.blocks_of(statement))
            for block in (code, *nested):
                # The candidates assign the default value. One that is no reset stores it for later use.
                if resets.list_resets(block) != resets.list_candidates(block):
                    return True
    return False
