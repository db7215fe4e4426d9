"""Chooses the observer that judges a guarantee or a refinement.

A check needs few of the many observers, so each is imported when it is chosen.
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING

from dsmc.backends.history_values import find_initial_value, plain, specification
from dsmc.histories.declarations.clauses import select_saga_clauses
from dsmc.histories.model import Name, Value
from dsmc.histories.observing.observers import Observer as Remembers
from dsmc.histories.observing.observers import UnknownGuaranteeError
from dsmc.ir import types as t
from dsmc.ir.history import (
    ALL_KEYS,
    ANY_ORDER,
    COMMITTED_SHAPES,
    GLOBAL,
    KNOWN_SHAPES,
    LATEST,
    PER_KEY,
    PROMPT,
    READY,
    REAL_TIME,
    RECOVERED,
    SERIAL_ORDERS,
    SINGLE_STORE,
    TOP_LEVEL,
    UNCHECKED,
    UNKNOWN,
    WHOLE,
    History,
    Promise,
)
from dsmc.ir.names import is_own
from dsmc.ir.system import Observer

if TYPE_CHECKING:
    from dsmc.backends.tracking import MachineBuilder
    from dsmc.histories.observing.recovery import Atomicity, Durability
    from dsmc.histories.observing.transacting import TransactionRecorder


def choose_observer(observer: Observer, build_machine: MachineBuilder) -> Remembers:
    """Return the code that follows a history or a refinement. Raises `UnknownGuaranteeError`."""
    if observer.refines:
        from dsmc.backends.tracking import Tracker

        return Tracker(observer.refines, build_machine(observer.refines.abstract))
    if observer.history.is_database:
        from dsmc.histories.observing.database import DatabaseObserver

        return DatabaseObserver(observer.promise.guarantee, has_searches=observer.has_searches)
    match observer.history.object:
        case "broadcast":
            return _observe_broadcast(observer)
        case "commit":
            return _observe_commit(observer)
        case "saga":
            return _observe_saga(observer.history, observer.promise)
        case "replicas":
            return _observe_replicas(observer)
        case "transactions":
            return _observe_transactions(observer)
        case _:
            return _observe_object(observer.history, observer.promise)


def _observe_broadcast(observer: Observer) -> Remembers:
    from dsmc.histories.observing.delivery import Broadcast, PerKey

    promise = observer.promise
    is_global = GLOBAL in promise.words
    workers = observer.history.map_workers()
    pools: dict[Value, Value] = {Name(node): Name(pool) for node, pool in workers.items()}
    # The states of a stated guarantee are counted and saved. One that only refutes a doubt should be cheap.
    is_refutation = promise.guarantee == "no_creation" and is_own(promise.property)
    whole = Broadcast(
        promise.guarantee,
        _list_members(observer),
        is_global=is_global,
        pools=pools,
        keeps_deliveries=not is_refutation,
    )
    return PerKey(whole) if PER_KEY in promise.words else whole


def _observe_commit(observer: Observer) -> Remembers:
    from dsmc.histories.observing.commitment import AtomicCommit, PerTransaction

    promise = observer.promise
    single = AtomicCommit(map(Name, observer.members), promise.words, promise.guarantee)
    return PerTransaction(single) if observer.history.id_type else single


def _observe_replicas(observer: Observer) -> Remembers:
    from dsmc.histories.observing.replication import Converged, StrongConvergence

    promise = observer.promise
    if promise.guarantee == "strong_convergence":
        return StrongConvergence()
    if promise.guarantee != "convergent":
        raise UnknownGuaranteeError(promise.guarantee)

    (of,) = next(m.asks for m in observer.history.methods if m.name == "show")
    default = plain(of, t.default(of), observer.history.options)
    covers_restarts = RECOVERED in promise.words
    return Converged(_list_members(observer), default, covers_restarts=covers_restarts)


def _observe_object(history: History, promise: Promise) -> Remembers:
    """Return the observer of a guarantee about the operations on an object, such as a register."""
    from dsmc.histories.observing.linearizability import Linearizable

    if promise.guarantee == "strict_linearizable":
        return Linearizable(specification(history), is_strict=True)
    if promise.guarantee == "linearizable":
        return Linearizable(specification(history))
    return _observe_sessions(history, promise)


def _observe_sessions(history: History, promise: Promise) -> Remembers:
    """Return an observer that records the operations, and decides them like a recorded history."""
    from dsmc.histories.budget import Budget
    from dsmc.histories.check import OF_OBJECTS, guarantee
    from dsmc.histories.linearization.choices import decide
    from dsmc.histories.observing.recorded import SessionObserver

    if all(known.name != promise.guarantee for known in OF_OBJECTS):
        raise UnknownGuaranteeError(promise.guarantee)
    asked = guarantee(promise.guarantee, promise.words)
    spec = specification(history)
    return SessionObserver(
        lambda operations: decide(asked, operations, spec, Budget()),
        trims=history.definition is None and spec.name == "register",
        survives_crashes=RECOVERED in promise.words,
        is_timed=REAL_TIME in promise.words,
    )


def _list_members(observer: Observer) -> list[Value]:
    """Return the members of an observer as its events name them."""
    return [0 if name == TOP_LEVEL else Name(name) for name in observer.members]


def _observe_saga(history: History, promise: Promise) -> Remembers:
    from dsmc.histories.observing.saga_repeats import SagaOnce
    from dsmc.histories.observing.sagas import AllOrCompensated

    if promise.guarantee == "exactly_once":
        return SagaOnce()
    if promise.guarantee != "all_or_compensated":
        raise UnknownGuaranteeError(promise.guarantee)

    (step_type,) = history.methods[0].asks
    steps = [plain(step_type, step) for step in history.list_steps()]
    clauses = select_saga_clauses(promise.words)
    is_ordered = ANY_ORDER not in promise.words
    return AllOrCompensated(
        steps, clauses, is_ordered=is_ordered, states_outcomes=history.states_outcomes
    )


def _observe_transactions(observer: Observer) -> Remembers:
    from dsmc.histories.observing.endings import Endings

    history = observer.history
    inner = _choose_transaction_observer(observer)
    has_unknown = history.method(UNKNOWN) is not None
    if history.has_late_events or has_unknown:
        return Endings(inner, is_delegated=history.delegated, has_unknown=has_unknown)
    return inner


def _choose_transaction_observer(observer: Observer) -> Remembers:
    from dsmc.histories.observing.attribution import respects_real_time
    from dsmc.histories.observing.recovery import Durability
    from dsmc.histories.observing.transacting import TransactionObserver
    from dsmc.histories.observing.uncommitted import UncommittedReads

    history = observer.history
    match observer.promise.guarantee:
        case "atomicity":
            return _observe_atomicity(observer)
        case "durability":
            return _observe_recoveries(observer, Durability)
        case "serializable_effects" | "no_lost_effect":
            return _observe_effects(observer)
        case "no_uncommitted_read":
            return UncommittedReads(find_initial_value(history))
        case other:
            # The names `strong_session_…` need no times, but the states in checkpoints include them.
            is_timed = respects_real_time(other) or other.startswith("strong_session")
            return TransactionObserver(_recorder(history, timed=is_timed), other)


def _observe_effects(observer: Observer) -> Remembers:
    """Return the observer of a guarantee about effects, or the monitor that a word selects."""
    from dsmc.histories.observing.effect_monitor import EffectMonitor
    from dsmc.histories.observing.effects import EffectObserver
    from dsmc.histories.observing.outcome_monitors import SeparateRecoveries
    from dsmc.histories.observing.recovery import WellFormedness

    history = observer.history
    promise = observer.promise
    initial = find_initial_value(history)
    if UNCHECKED in promise.words:
        return SeparateRecoveries(WellFormedness(initial), is_delegated=history.delegated)
    if SERIAL_ORDERS not in promise.words:
        return EffectObserver(promise.guarantee, initial, is_delegated=history.delegated)

    key_type, _ = history.get_row_types()
    keys = [plain(key_type, key, history.options) for key in t.values(key_type)]
    return EffectMonitor(promise.guarantee, keys, initial, is_delegated=history.delegated)


def _observe_atomicity(observer: Observer) -> Remembers:
    from dsmc.histories.observing.completeness import (
        CommittedShapes,
        HalfTransactions,
        KnownShapes,
        Readiness,
        WithReadiness,
    )
    from dsmc.histories.observing.recovery import Atomicity

    history = observer.history
    initial = find_initial_value(history)
    methods = {occasion.method for occasion in observer.occasions}
    if observer.promise.compares_shapes():
        (word,) = observer.promise.words
        classes = {
            WHOLE: HalfTransactions,
            KNOWN_SHAPES: KnownShapes,
            COMMITTED_SHAPES: CommittedShapes,
        }
        shapes = observer.promise.shapes
        return classes[word](initial, methods, shapes, is_delegated=history.delegated)

    atomicity = _observe_recoveries(observer, Atomicity)
    if history.method(READY) is None or UNCHECKED in observer.promise.words:
        return atomicity
    return WithReadiness(atomicity, Readiness(initial, methods, is_delegated=history.delegated))


def _observe_recoveries(observer: Observer, guarantee: type[Atomicity | Durability]) -> Remembers:
    """Return the observer of atomicity or durability, or the monitor that a word selects."""
    from dsmc.histories.observing.mirrors import Mirrors
    from dsmc.histories.observing.outcome_monitors import (
        LatestMonitor,
        PromptMonitor,
        SeparateRecoveries,
        SingleStoreMonitor,
    )
    from dsmc.histories.observing.outcomes import OutcomeObserver
    from dsmc.histories.observing.recovery import WellFormedness

    initial = find_initial_value(observer.history)
    words = observer.promise.words
    is_delegated = observer.history.delegated
    methods = {occasion.method for occasion in observer.occasions if occasion.kind == "does"}
    if PROMPT in words or LATEST in words:
        key_type, _ = observer.history.get_row_types()
        least_keys = (t.size(key_type) or 0) if ALL_KEYS in words else 0
        monitor = PromptMonitor if PROMPT in words else LatestMonitor
        return monitor(initial, methods, is_delegated=is_delegated, least_keys=least_keys)
    if SINGLE_STORE in words:
        return SingleStoreMonitor(initial, is_delegated=is_delegated)
    if UNCHECKED in words:
        return SeparateRecoveries(WellFormedness(initial), is_delegated=is_delegated)
    has_shards = len(observer.members) > 1
    outcomes = OutcomeObserver(
        guarantee(initial), methods, has_shards=has_shards, is_delegated=is_delegated
    )
    mirrors = [Name(mirror) for mirror in observer.history.list_mirrors()]
    return Mirrors(outcomes, mirrors) if mirrors else outcomes


@functools.lru_cache(64)
def _recorder(history: History, *, timed: bool) -> TransactionRecorder:
    """Shared by all that is promised of a history."""
    from dsmc.histories.observing.transacting import TransactionRecorder

    return TransactionRecorder(find_initial_value(history), timed=timed)
