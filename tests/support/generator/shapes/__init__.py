"""The shapes: small protocols without properties, each built so that some reductions nearly apply."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from tests.support.generator.grafts import add_gate, add_helper, add_race, add_refusal, add_scan
from tests.support.generator.properties import MIXES
from tests.support.generator.shapes import (
    amounts,
    announcements,
    availability,
    call_waits,
    calls,
    closure,
    convergence,
    copies,
    core,
    crashes,
    debts,
    decisions,
    elections,
    epochs,
    hidden_loops,
    histories,
    inboxes,
    jobs,
    later_passes,
    leftovers,
    memory,
    modelled,
    near_misses,
    notifications,
    punctual,
    quorums,
    records,
    remote,
    repeats,
    replication,
    retries,
    schedules,
    sent_once,
    services,
    steps,
    stores,
    storms,
    tallies,
    throws,
    timing,
    transactions,
    waits,
)


@dataclass(frozen=True)
class Shape:
    """`write` takes a `Random`, and returns the text of a spec or a modelled `Protocol`.

    Role sizes must be literals. The other fields bias the spec towards some reductions.
    """

    write: Callable
    weight: int
    #: Most specs of this shape get one of these faults, and one of these mixes of properties.
    faults: tuple[str, ...] = ()
    mixes: tuple[tuple[str, ...], ...] = MIXES
    #: How often it is checked with partial-order reduction, whose analysis is slow.
    solver: float = 0.05
    is_unbounded: bool = False
    #: How often it may get random constructs and faults, most of which would rule out its reduction.
    additions: float = 1.0
    #: How often each kind of variant is checked too. That matters most where reductions prove much.
    variants: float = 0.12
    #: Half of the specs get one of these grafts, if there are any.
    grafts: tuple[Callable, ...] = ()


_SAFETY = (("safety",),)
_LOOSE = (*_SAFETY * 3, ("rest",), ("rest",), ("safety", "transition"))
_WITH_RUNS = (*_LOOSE, ("temporal",), ("safety", "other"), ("safety", "constraint"))
_IN_QUEUES = ("lose", "duplicate", "reorder", "omit send")
SHAPES = {
    "rounds": Shape(quorums.write_rounds, 3),
    "voting": Shape(quorums.write_voting, 10),
    "queued voting": Shape(partial(quorums.write_voting, fifo=1), 2, mixes=_SAFETY),
    "refusals": Shape(notifications.write_refusals, 7, ("restart", "duplicate", "lose"), _SAFETY),
    "nacks": Shape(notifications.write_nacks, 3, mixes=_SAFETY),
    "saved rounds": Shape(quorums.write_saved_rounds, 3, ("restart",)),
    "decisions": Shape(
        decisions.write_decisions,
        4,
        ("restart", "restart", "duplicate", "lose"),
        (*_SAFETY, ("rest",), ("ending",)),
        additions=0.5,
    ),
    "leftovers": Shape(
        leftovers.write_leftovers,
        4,
        ("restart", "restart", "duplicate", "lose"),
        (*_SAFETY * 2, ("rest",)),
        additions=0.5,
    ),
    "closure": Shape(closure.write_closure, 5, mixes=_SAFETY, variants=0.6),
    "faulty closure": Shape(
        closure.write_closure, 4, ("restart", "restart", "duplicate", "crash", "byzantine"), _SAFETY
    ),
    "epochs": Shape(epochs.write_epochs, 16, mixes=_SAFETY, additions=0.8, variants=0.6),
    "replication": Shape(
        replication.write_replication, 6, mixes=(*_SAFETY, ("true",)), additions=0.6
    ),
    "records": Shape(
        records.write_records,
        8,
        mixes=(*_SAFETY, ("rest",), ("rest",), ("transition",)),
        additions=0.6,
    ),
    "outbox": Shape(records.write_outbox, 3, mixes=(*_SAFETY, ("rest",)), additions=0.4),
    "resends": Shape(records.write_resends, 3, mixes=_SAFETY, additions=0.4),
    "tallies": Shape(
        tallies.write_tallies,
        12,
        mixes=_SAFETY,
        variants=0.6,
        grafts=(add_refusal, add_refusal, add_gate),
    ),
    "notifications": Shape(
        notifications.write_notifications, 8, mixes=(("lasting",),) * 3 + _SAFETY
    ),
    "calls": Shape(calls.write_calls, 3),
    "crashing calls": Shape(calls.write_calls, 7, ("crash",), (("safety",), ("rest",), ("rest",))),
    "requests": Shape(calls.write_requests, 5, mixes=(*_SAFETY, ("rest",))),
    "numbered": Shape(calls.write_numbered, 3, mixes=(*_SAFETY, ("rest",)), additions=0.6),
    "abandoned calls": Shape(
        remote.write_abandoned_calls,
        2,
        mixes=(*_SAFETY * 2, ("rest",), ("transition",)),
        additions=0.6,
    ),
    "waiting servers": Shape(remote.write_waiting_servers, 2, additions=0.3),
    "locking servers": Shape(call_waits.write_locking_servers, 2, additions=0.2),
    "kept rows": Shape(call_waits.write_kept_rows, 0, additions=0.2),
    "calling peers": Shape(call_waits.write_calling_peers, 1, additions=0.2),
    "nested calls": Shape(call_waits.write_nested_calls, 1, additions=0.2),
    "altered numbers": Shape(call_waits.write_altered_numbers, 1, additions=0.2),
    "sessions": Shape(calls.write_sessions, 3, mixes=(*_SAFETY, ("rest",)), additions=0.5),
    "pipeline": Shape(calls.write_pipeline, 4),
    "lossy pipeline": Shape(calls.write_pipeline, 5, ("lose",), (*_SAFETY * 2, ("rest",))),
    "faulty pipeline": Shape(calls.write_pipeline, 6, ("crash", "restart", "restart", "partition")),
    "budgeted pipeline": Shape(calls.write_pipeline, 4, ("lose", "lose", "crash"), (("rest",),)),
    "queues": Shape(
        partial(calls.write_pipeline, fifo=1), 5, _IN_QUEUES, _SAFETY, grafts=(add_race,)
    ),
    "rendezvous": Shape(calls.write_rendezvous, 3, mixes=(("temporal",), ("safety", "rest"))),
    "throws": Shape(throws.write_throws, 3, mixes=(("temporal",), ("rest",)), additions=0.5),
    "jobs": Shape(jobs.write_jobs, 7, mixes=(("each",), ("joint",)), additions=0.25),
    "bounded retries": Shape(jobs.write_bounded_retries, 6, mixes=(("ending",),), additions=0.35),
    "late faults": Shape(jobs.write_bounded_retries, 7, mixes=(("rest",),), additions=0.35),
    "hidden loops": Shape(
        hidden_loops.write_hidden_loops, 5, mixes=((), (), ("temporal",)), additions=0.3
    ),
    "lucky answers": Shape(hidden_loops.write_lucky_answers, 1, mixes=((),), additions=0.3),
    "bounded beats": Shape(hidden_loops.write_bounded_beats, 2, mixes=((),), additions=0.3),
    "debts": Shape(debts.write_debts, 3, mixes=((),), additions=0.2),
    "collections": Shape(debts.write_collections, 2, mixes=((),), additions=0.2),
    "counted copies": Shape(copies.write_counted_copies, 2, mixes=_LOOSE, additions=0.3),
    "separated copies": Shape(copies.write_separated_copies, 1, mixes=_LOOSE, additions=0.3),
    "corrupted copies": Shape(copies.write_corrupted_copies, 2, mixes=_LOOSE, additions=0.3),
    "hidden timers": Shape(later_passes.write_hidden_timers, 2, mixes=_LOOSE, additions=0.3),
    "hidden arms": Shape(later_passes.write_hidden_arms, 0, mixes=_LOOSE, additions=0.3),
    "double events": Shape(later_passes.write_double_events, 2, mixes=((),), additions=0.3),
    "down clocks": Shape(later_passes.write_down_clocks, 1, mixes=_SAFETY, additions=0.3),
    "announcements": Shape(announcements.write_announcements, 0, mixes=((),), additions=0.2),
    "gossip": Shape(calls.write_gossip, 1),
    "convergence": Shape(
        convergence.write_convergence, 3, mixes=((),), is_unbounded=True, additions=0.2
    ),
    "sent once": Shape(sent_once.write_sent_once, 2, mixes=((),), is_unbounded=True, additions=0.2),
    "storms": Shape(storms.write_storm, 0, mixes=((),), is_unbounded=True, additions=0.2),
    "lock": Shape(memory.write_lock, 5, mixes=(("temporal",), ("temporal",), ("safety",))),
    "stages": Shape(memory.write_stages, 6, solver=0.4),
    "interruptions": Shape(
        steps.write_interruptions, 5, ("restart", "restart", "restart", "crash", "outage")
    ),
    "crash points": Shape(crashes.write_crash_points, 3, mixes=_WITH_RUNS, additions=0.3),
    "crashing handlers": Shape(crashes.write_crashing_handlers, 4, mixes=_WITH_RUNS, additions=0.3),
    "last handlers": Shape(crashes.write_last_handlers, 2, mixes=_WITH_RUNS, additions=0.3),
    "power failures": Shape(crashes.write_power_failures, 2, mixes=_SAFETY, additions=0.3),
    "lost replies": Shape(crashes.write_lost_replies, 2, mixes=_WITH_RUNS, additions=0.3),
    "ordered loops": Shape(
        steps.write_ordered_loops, 3, ("crash",), (*_SAFETY * 3, ("rest",)), additions=0.4
    ),
    "shared replies": Shape(steps.write_shared_replies, 1, mixes=(("rest",),), additions=0.3),
    "threads": Shape(memory.write_threads, 7, solver=0.2),
    "choosers": Shape(
        memory.write_choosers, 4, mixes=(*_SAFETY, ("rest",), ("control",)), grafts=(add_helper,)
    ),
    "letters": Shape(core.write_letters, 5, mixes=_LOOSE, solver=1.0, additions=0.5),
    "latches": Shape(
        core.write_latches, 4, mixes=(("lasting",), *_LOOSE), solver=1.0, additions=0.5
    ),
    "meters": Shape(core.write_meters, 3, mixes=_SAFETY, solver=0.7, additions=0.5),
    "phases": Shape(memory.write_phases, 7, mixes=(("control",),)),
    "choices": Shape(elections.write_choices, 3, mixes=_SAFETY, grafts=(add_scan,)),
    "witnesses": Shape(elections.write_witnesses, 7, mixes=_SAFETY, additions=0.5, variants=0.6),
    "leases": Shape(timing.write_leases, 2, mixes=(("control",),)),
    "quorum_cycles": Shape(timing.write_quorum_cycles, 1, ("drift",), additions=0.0),
    "deadline_cycles": Shape(timing.write_deadline_cycles, 1, ("pause", "restart", "drift")),
    "heartbeats": Shape(timing.write_heartbeats, 2, ("delay", "drift", "pause")),
    "sleepers": Shape(timing.write_sleepers, 3, ("pause", "drift", "slow", "restart"), solver=0.2),
    "punctual": Shape(
        punctual.write_punctual,
        4,
        ("crash", "crash", "restart", "pause", "pause", "lose", "duplicate", "delay", "slow"),
        _LOOSE,
        additions=0.5,
    ),
    "piles": Shape(timing.write_piles, 2, ("delay", "pause", "partition", "lose"), solver=0.2),
    "overflows": Shape(timing.write_overflows, 1, ("delay", "drift", "pause")),
    "timed calls": Shape(
        remote.write_timed_calls, 2, ("pause", "lose", "restart", "partition"), solver=0.2
    ),
    "endless calls": Shape(
        remote.write_endless_calls, 2, ("lose", "duplicate", "restart"), solver=0.2, additions=0.6
    ),
    "call loops": Shape(
        remote.write_call_loops, 1, ("lose",), is_unbounded=True, additions=0.0, variants=0.0
    ),
    "call chain": Shape(
        repeats.write_call_chain, 1, mixes=_SAFETY, is_unbounded=True, additions=0.0, variants=0.0
    ),
    "resent stages": Shape(
        repeats.write_resent_stages,
        1,
        ("lose", "restart"),
        _LOOSE,
        is_unbounded=True,
        additions=0.2,
    ),
    "waits": Shape(waits.write_waits, 3, ("lose", "restart", "pause"), _SAFETY, additions=0.5),
    "persistent calls": Shape(
        waits.write_persistent_calls, 2, ("lose", "lose", "restart"), _LOOSE, additions=0.5
    ),
    "alarms": Shape(schedules.write_alarms, 1, ("restart", "pause"), additions=0.3),
    "pollers": Shape(schedules.write_pollers, 1, ("delay", "drift", "restart"), (("ending",),)),
    "retries": Shape(
        timing.write_retries, 1, mixes=(("safety", "rest", "temporal"),), is_unbounded=True
    ),
    "endless retries": Shape(
        retries.write_endless_retries,
        2,
        mixes=(("temporal",), ("safety", "rest", "temporal")),
        is_unbounded=True,
        additions=0.2,
    ),
    "shared inbox": Shape(
        inboxes.write_shared_inbox, 1, mixes=(("temporal",),), is_unbounded=True, additions=0.2
    ),
    "history": Shape(histories.write_history, 11),
    "stores": Shape(stores.write_store, 2, additions=0),
    "store clients": Shape(services.write_store_clients, 2, ("crash", "restart"), additions=0.3),
    "joined events": Shape(services.write_joined_events, 2, ("crash", "restart"), additions=0.3),
    "visibility": Shape(services.write_visibility, 1, ("crash", "pause"), additions=0.3),
    "availability": Shape(availability.write_availability, 4, additions=0.3),
    "late commits": Shape(transactions.write_late_commits, 2),
    "fanouts": Shape(transactions.write_fanouts, 2, additions=0.4),
    "shared sessions": Shape(transactions.write_shared_sessions, 4, additions=0.4),
    "near misses": Shape(near_misses.write_near_miss, 14, mixes=(("true",), *_SAFETY)),
    "amounts": Shape(amounts.write_amounts, 3, additions=0.5),
    "transfers": Shape(amounts.write_transfers, 2, additions=0.5),
    "valued history": Shape(amounts.write_valued_history, 2, additions=0.5),
    "plain": Shape(modelled.draw_plain, 1),
    "modelled voting": Shape(modelled.draw_voting, 1),
}
