"""The wrong results of the releases that wrote format 3. Later ones are in `checkpoints.corrections`.

That format identifies states by generated code, and a result by the text of the lowered system. So an error
of the lowering needs no row: if it mattered, no hash would match. But neither shows what an observer
computes, and a result does not show its reduced system.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Collection, Iterator

from dsmc.backends.codec import width
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen
from dsmc.checker.cache.key import write_out
from dsmc.histories.declarations import Subject, list_parts
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import STOPPING
from dsmc.ir.names import numbered
from dsmc.reduce.monitors.rewrite import has_restarting_client
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.passes import PROTOCOL

# ---------------------------------------------------------------- detectors
# Tests whether an error of a release with format 3 may affect a system.

#: The anomalies that depend on which version a transaction read.
_OF_VERSIONS_READ = (
    "non_repeatable_read",
    "lost_update",
    "read_skew",
    "write_skew",
    "long_fork",
    "phantom",
)


def may_fill_word(system: y.System) -> bool:
    """Return whether a state may have 64 adjacent bits."""
    types = [variable.type for variable in system.variables]
    return not all(map(t.fixed, types)) or sum(map(width, types)) >= 64


def has_crashes(system: y.System) -> bool:
    """Return whether a fault stops nodes."""
    return any(action.origin.fault in STOPPING for action in system.actions)


def _list_statements(system: y.System) -> Iterator[s.Statement]:
    return (st for action in system.actions for st in s.walk(action.body))


def has_irregular_step(system: y.System) -> bool:
    """Return whether a system has a `while`, an `assert` or a `reachable … by action`."""
    has_loop = any(isinstance(statement, s.While) for statement in _list_statements(system))
    return has_loop or any(isinstance(p, y.Assertion | y.Fires) for p in system.properties)


def has_restarted_session(system: y.System) -> bool:
    """Return whether a client may restart in a history whose guarantee has sessions."""
    has_sessions = any(one.promise.guarantee != "linearizable" for one in system.observers)
    return has_sessions and has_restarting_client(system)


def _has_temporal(system: y.System) -> bool:
    return any(isinstance(prop, y.Temporal) for prop in system.properties)


def observes(*guarantees: str) -> Callable[[y.System], bool]:
    """Return a test for an observer of one of these guarantees."""
    return lambda system: any(one.promise.guarantee in guarantees for one in system.observers)


def observes_versions_read(system: y.System) -> bool:
    """Return whether an observer looks for an anomaly that depends on which version was read."""
    observed = (one for one in system.observers if one.history.object == "transactions")
    parts = (list_parts(Subject.TRANSACTIONS, one.promise.guarantee)[0] for one in observed)
    return any(part.name in _OF_VERSIONS_READ for part in parts)


def observes_non_triviality(system: y.System) -> bool:
    """Return whether an observer of commits checks that every abort has a reason."""
    promises = (one.promise for one in system.observers if one.history.object == "commit")
    parts = (part for p in promises for part in list_parts(Subject.COMMIT, p.guarantee, p.words))
    return any(part.variant == "ac3" for part in parts)


def uses_library(*files: str) -> Callable[[y.System], bool]:
    """Return a test for code from one of these files of the standard library."""
    names = {f"prelude/std/{file}.dsm" for file in files}
    return lambda system: any(st.span.source.name in names for st in _list_statements(system))


def has_liveness_after_start_error(system: y.System) -> bool:
    """Return whether a system with a temporal property has a range error in an initial state."""
    return _has_temporal(system) and PythonMachine(system).start_error is not None


# ---------------------------------------------------------------- the table

_FIRST = Generation.RELEASE_246D402C
_SECOND = Generation.RELEASE_CF67BFBE
_THIRD = Generation.RELEASE_C78C0539
_ITEM_FAULTS = (y.Construct.LOSS, y.Construct.DUPLICATION)


class Scope(enum.Flag):
    """What was wrong."""

    #: The release's text of the library must not be used.
    LIBRARY = enum.auto()
    #: These invalidate saved states and results.
    OBSERVER = enum.auto()
    #: These invalidate results. States stay valid if the present reductions rebuild their system.
    SEARCH = enum.auto()
    #: An observer gave false violations, or gave up. It then stopped observing, so these invalidate all
    #: states and results in which it may have stopped.
    FALSE_VIOLATION = enum.auto()
    RESULTS = OBSERVER | SEARCH
    ANY = LIBRARY | RESULTS | FALSE_VIOLATION


class Correction(Frozen):
    """An error of the releases up to `last`. With `switches`, it needs one of those reductions."""

    last: Generation
    scope: Scope
    text: str
    may_affect: Callable[[y.System], object] = lambda _: True
    switches: tuple[str, ...] = ()


_CORRECTIONS = (
    Correction(
        _FIRST,
        Scope.SEARCH,
        "the C engine could miss states with 64 adjacent ones",
        may_fill_word,
    ),
    Correction(
        _FIRST,
        Scope.SEARCH,
        "dead values and the proof of `no deadlock` could hide range errors",
        switches=("dead_values", "nonblocking", "dead_steps"),
    ),
    Correction(
        _FIRST,
        Scope.SEARCH,
        "reductions of messages, faults and local steps could hide violations",
        switches=(
            *PROTOCOL,
            "monitors",
            "saturation",
            "late",
            "unobserved_faults",
            "early_byzantine",
        ),
    ),
    Correction(
        _FIRST,
        Scope.SEARCH,
        "reductions mishandled `while`, `assert` and `reachable … by action`",
        has_irregular_step,
        ("slices", "safe_states", "subsystems", "partial_order", "any_order"),
    ),
    Correction(
        _FIRST,
        Scope.SEARCH,
        "a value was reset although the postponement of a crash read it",
        lambda system: system.channels and has_crashes(system),
    ),
    Correction(
        _SECOND,
        Scope.SEARCH,
        "a guard that a reduction moved could capture a name",
        lambda system: numbered("", "01") in write_out(system),  # see `ir.expr.avoid_names`
        PROTOCOL,
    ),
    Correction(
        _SECOND,
        Scope.OBSERVER,
        "`all_or_compensated` accepted a compensation after success",
        lambda system: any(one.history.object == "saga" for one in system.observers),
    ),
    Correction(
        _SECOND,
        Scope.OBSERVER,
        "a client that restarted between operations kept its session",
        has_restarted_session,
    ),
    Correction(
        _SECOND,
        Scope.SEARCH,
        "liveness ignored the initial states that a range error removed",
        has_liveness_after_start_error,
    ),
    Correction(
        _SECOND,
        Scope.LIBRARY,
        "`lose` and `duplicate` spared the items of components",
        lambda system: any(action.origin.construct in _ITEM_FAULTS for action in system.actions),
    ),
    Correction(
        _FIRST,
        Scope.LIBRARY,
        "broadcasts and `Retry` mishandled processes and restarts",
        uses_library("broadcast", "retry"),
    ),
    Correction(
        _SECOND,
        Scope.LIBRARY,
        "`Database` locked and aborted otherwise than PostgreSQL",
        uses_library("database"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "a recurring value or a dirty read could give a false isolation anomaly",
        lambda system: any(one.history.object == "transactions" for one in system.observers),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "a read that returned to a replaced value could be blamed on the order of writes",
        observes("monotonic_writes", "writes_follow_reads"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`monotonic_writes` and `writes_follow_reads` were unknown for several keys",
        observes("monotonic_writes", "writes_follow_reads"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`total_order` took a repeated delivery for another order",
        observes("total_order"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`causal_order` could count a message as its own cause",
        observes("causal_order"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`atomic_commit` could ignore the no vote of a non-member",
        observes_non_triviality,
    ),
    Correction(
        _THIRD,
        Scope.OBSERVER,
        "a dirty read could hide an isolation anomaly",
        observes_versions_read,
    ),
    Correction(
        _THIRD,
        Scope.OBSERVER,
        "`monotonic_reads` ignored the order in which a session wrote",
        observes("monotonic_reads"),
    ),
)


def list_corrections(
    release: Generation, scopes: Scope, system: y.System, switches: Collection[str] = ()
) -> list[str]:
    """Return the errors of a release that may affect a system, which some switches have reduced."""
    texts = []
    for correction in _CORRECTIONS:
        if release > correction.last or correction.scope not in scopes:
            continue
        if correction.switches and set(correction.switches).isdisjoint(switches):
            continue
        if correction.may_affect(system):
            texts.append(correction.text)
    return texts
