"""Constructs whose defined meaning can make a verdict misleading.

Each check looks at one model, with its constants, faults and properties, and names the places where
the construct may matter. `checker/review/hazards/` confirms or refutes them on explored states.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all, procs
from dsmc.frontend.pitfalls import (
    constants,
    effects,
    faults,
    liveness,
    quorums,
    sagas,
    scenarios,
    threads,
    transactions,
)
from dsmc.frontend.pitfalls.suspect import Repeat, Suspect
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify_block


def list_suspects(written: Program) -> Iterator[Suspect]:
    """Yield the possible pitfalls of a type-checked program."""
    inlined = procs(written)
    yield from map(Suspect, (*effects.check_histories(inlined), *effects.check_labels(inlined)))
    yield from map(Suspect, constants.check_conditions(inlined))
    yield from map(Suspect, transactions.check_transactions(written))
    yield from map(Suspect, (*threads.check_sessions(inlined), *threads.check_holders(inlined)))
    for code in inlined.codes:
        yield from map(Suspect, effects.check_crash_writes(inlined, code))
    program = map_all(inlined, simplify_block)
    program = replace(program, faults=tuple(f for f in program.faults if f.limit != 0))
    for code in program.codes:
        yield from quorums.check_competition(program, code)
        yield from quorums.check_subsets(code)
        yield from quorums.check_self(code)
        yield from quorums.check_repeats(program, code, written)
        yield from faults.check_start(program, code, written)
    yield from map(Suspect, faults.check_restarts(program))
    yield from liveness.check_undefined(program)
    yield from map(Suspect, sagas.check_placement(program))
    yield from map(Suspect, scenarios.check_partitions(program))


def find_pitfalls(program: Program) -> Iterator[Diagnostic]:
    """Yield the warnings that are likely without a search. Only a search can find a repeat."""
    suspects = list_suspects(program)
    return (s.warning for s in suspects if s.likely and not isinstance(s.situation, Repeat))
