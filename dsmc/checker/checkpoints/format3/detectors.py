"""Tests whether an error of a release with format 3 may affect a system."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.backends.codec import width
from dsmc.backends.python.machine import PythonMachine
from dsmc.histories.declarations import Subject, list_parts
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import STOPPING
from dsmc.reduce.monitors.rewrite import has_restarting_client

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
