"""Finds the threads whose first test in a block took the wrong number of steps in earlier releases.

Up to 0.12.0, an `if` with an evident outcome took none where it committed the thread, and a `match` on the
node or the thread's number took one. In 0.13.0, that `match` still did at the start of a process, and
anywhere if its value has a quantifier.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.compile import unchosen
from dsmc.frontend.conditions import is_constant_condition
from dsmc.frontend.lower.flow.merging import Constants, continues_step
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.project import Job
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Purpose, System


def may_miscount_first_test(job: Job, _: System) -> bool:
    """Return whether a thread has such a test, and a block that might begin with it."""
    program = procs(unchosen(job))
    for process in (process for code in program.codes for process in code.processes):
        constants = Constants(process.thread, program)
        statements = list(_walk_steps(process.body, constants))
        has_block = any(isinstance(st, s.Choose | s.Labelled) for st in statements)
        has_doubtful_test = any(_is_doubtful(st, constants) for st in statements)
        if has_doubtful_test and (has_block or process.is_task):
            return True
    return False


def begins_in_arm(_: Job, system: System) -> bool:
    """Return whether the point at which a process begins depends on its node or its thread."""
    counters = Purpose.COUNTER.select(system.variables).values()
    return any(not isinstance(counter.start.value, x.Lit) for counter in counters)


def matches_quantifier(job: Job, _: System) -> bool:
    """Return whether a thread has a `match` on a value that cannot change, and that has a quantifier."""
    program = procs(unchosen(job))
    for process in (process for code in program.codes for process in code.processes):
        constants = Constants(process.thread, program)
        statements = _walk_steps(process.body, constants)
        tests = (st.condition for st in statements if isinstance(st, s.If) and continues_step(st))
        if any(constants.is_constant(test) and any(x.bound_in(test)) for test in tests):
            return True
    return False


def _walk_steps(block: s.Block, constants: Constants) -> Iterator[s.Statement]:
    """Yield the statements outside `atomic` blocks, with constant locals replaced by their values."""
    for statement in constants.fold(block):
        yield statement
        if not isinstance(statement, s.Atomic):
            for inner in s.blocks_of(statement):
                yield from _walk_steps(inner, constants)


def _is_doubtful(statement: s.Statement, constants: Constants) -> bool:
    if not isinstance(statement, s.If | s.While):
        return False
    is_evident = isinstance(simplify(statement.condition), x.Lit)
    if continues_step(statement):  # it selects an arm of a `match`
        return not is_evident and constants.is_constant(statement.condition)
    return is_evident and not is_constant_condition(statement.condition)
