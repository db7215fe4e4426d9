"""Warns of constructs whose defined meaning can make a verdict misleading.

Example: no crash can interrupt `start`, so a broadcast there looks reliable whatever the faults are.

Each check looks at one model, with its constants, faults and properties, and names the places where such
a construct may matter. `checker/review/hazards/` confirms or refutes them on explored states. Most of
them are *doubts*, which keep a spec from passing (see `base/diagnostics/severity.py`).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.frontend.allowances import apply_allowances
from dsmc.frontend.lower.procs import map_all, procs
from dsmc.frontend.pitfalls import (
    constants,
    disks,
    effects,
    faults,
    liveness,
    outages,
    quorums,
    scenarios,
    shared_steps,
    threads,
)
from dsmc.frontend.pitfalls.suspect import Suspect
from dsmc.ir import stmt as s
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify_block
from dsmc.ir.traversal import rewrite_block


def list_suspects(written: Program) -> Iterator[Suspect]:
    """Yield the possible pitfalls of a type-checked program."""
    written = _drop_unread_sagas(written)
    inlined = procs(written)
    yield from _check_all_code(written, inlined)

    simplified = map_all(inlined, simplify_block)
    possible_faults = tuple(fault for fault in simplified.faults if fault.limit != 0)
    yield from _check_enabled_code(written, replace(simplified, faults=possible_faults))


def _list_unread_sagas(program: Program) -> set[str]:
    judged = {promise.history for promise in program.promises}
    return {saga.name for saga in program.histories if saga.is_saga and saga.name not in judged}


def _drop_unread_sagas(program: Program) -> Program:
    """Return a program without the sagas that no guarantee reads, so that one part can be checked alone."""
    unread = _list_unread_sagas(program)
    if not unread:
        return program

    def drop(statement: s.Statement) -> s.Block:
        return (
            () if isinstance(statement, s.Event) and statement.history in unread else (statement,)
        )

    histories = tuple(history for history in program.histories if history.name not in unread)
    return map_all(replace(program, histories=histories), lambda block: rewrite_block(block, drop))


def _check_all_code(written: Program, inlined: Program) -> Iterator[Suspect]:
    """Run the checks that need the calls or the expressions as they were written."""
    yield from map(Suspect, effects.check_histories(inlined))
    yield from map(Suspect, effects.check_labels(inlined))
    yield from map(Suspect, constants.check_conditions(inlined))
    if written.instances:
        from dsmc.frontend.pitfalls import transactions

        yield from map(Suspect, transactions.check_transactions(written))
    if written.histories:
        from dsmc.frontend.pitfalls import databases, rollbacks, surviving_events

        yield from map(Suspect, rollbacks.check_rollbacks(written))
        yield from surviving_events.check_surviving_events(written)
        yield from map(Suspect, databases.check_direct_writes(written))
    yield from map(Suspect, disks.check_torn_writes(written))
    yield from map(Suspect, outages.check_outages(written))
    if written.instances:
        from dsmc.frontend.pitfalls import stores

        yield from map(Suspect, stores.check_stores(written))
    if written.histories:
        from dsmc.frontend.pitfalls import isolation

        yield from map(Suspect, isolation.check_boundaries(written))
    yield from map(Suspect, threads.check_sessions(inlined))
    yield from map(Suspect, threads.check_holders(inlined))
    if inlined.promises:
        from dsmc.frontend.pitfalls import sessions

        yield from sessions.check_clients(inlined, inlined.promises)
    for code in inlined.codes:
        yield from map(Suspect, effects.check_crash_writes(inlined, code))
        yield from map(Suspect, shared_steps.check_node_use(inlined, code))


def _check_enabled_code(written: Program, program: Program) -> Iterator[Suspect]:
    """Run the checks of the `program` without the branches and faults that its constants turn off."""
    for code in program.codes:
        yield from quorums.check_competition(program, code)
        yield from quorums.check_subsets(code)
        yield from quorums.check_self(code)
    yield from quorums.check_repeats(program)
    yield from faults.check_starts(program)
    if program.histories:
        from dsmc.frontend.pitfalls import broadcasts, late_sends, pools, row_locks, votes

        yield from map(Suspect, broadcasts.check_broadcasts(program, written))
        yield from map(Suspect, pools.check_workers(program, written))
        yield from late_sends.check_sends(program)
        yield from row_locks.check_row_locks(program)
        yield from votes.check_votes(program)
    yield from liveness.check_undefined(program)
    if program.histories:
        from dsmc.frontend.pitfalls import recovery, rows, saga_begins, sagas

        yield from recovery.check_writes(program, written)
        yield from map(Suspect, rows.check_missing_rows(program))
        yield from map(Suspect, sagas.check_placement(program))
        yield from map(Suspect, saga_begins.check_begins(written))
    yield from map(Suspect, scenarios.check_partitions(program))


def warn_of_guarantees(written: Program, promises: Sequence[Promise]) -> Iterator[Diagnostic]:
    """Yield the warnings that qualify some guarantees which an analysis has found to hold."""
    from dsmc.frontend.pitfalls import sessions

    inlined = procs(written)
    suspects = sessions.check_clients(inlined, promises)
    warnings = [suspect.warning for suspect in suspects]

    # A plain check has said nothing about the sagas that only these guarantees read.
    unread = _list_unread_sagas(written)
    if of_sagas := [promise for promise in promises if promise.history in unread]:
        known = {suspect.warning for suspect in list_suspects(written)}
        judged = replace(written, promises=(*written.promises, *of_sagas))
        certain = [one for one in list_suspects(judged) if one == Suspect(one.warning)]
        warnings += [suspect.warning for suspect in certain if suspect.warning not in known]
    yield from apply_allowances(dict.fromkeys(warnings))
