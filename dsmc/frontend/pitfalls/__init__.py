"""Warnings about constructs whose defined meaning can make a verdict misleading.

Each looks at one model, with its constants, faults and properties, and warns only where the
construct can matter. These are static estimates: they never affect a verdict.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all, procs
from dsmc.frontend.pitfalls import faults, liveness, quorums, scenarios
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify_block


def find_pitfalls(program: Program) -> Iterator[Diagnostic]:
    """The warnings for a type-checked program."""
    program = map_all(procs(program), simplify_block)
    program = replace(program, faults=tuple(f for f in program.faults if f.limit != 0))
    for code in program.codes:
        yield from quorums.check_competition(program, code)
        yield from quorums.check_subsets(code)
        yield from quorums.check_repeats(program, code)
        yield from faults.check_start(program, code)
        yield from liveness.check_starvation(program, code)
    yield from faults.check_restarts(program)
    yield from liveness.check_undefined(program)
    yield from scenarios.check_partitions(program)
