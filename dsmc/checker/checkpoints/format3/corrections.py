"""The wrong results of the releases that wrote formats 1 to 3. Later ones are in `checkpoints.corrections`.

These formats identify states by generated code, and a result by the text of the lowered system. Neither
shows what an observer computes, and a result does not show its reduced system.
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
from dsmc.ir.faults import CASCADE, STOPPING, THROWING
from dsmc.ir.history import FAULT
from dsmc.ir.names import numbered
from dsmc.ir.temporal import has_next
from dsmc.reduce.monitors.rewrite import has_restarting_client
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.passes import PROTOCOL

_FIRST = Generation.RELEASE_246D402C
_SECOND = Generation.RELEASE_CF67BFBE
_ITEM_FAULTS = (y.Construct.LOSS, y.Construct.DUPLICATION)
#: The anomalies that depend on which version a transaction read.
_OF_VERSIONS_READ = (
    "non_repeatable_read",
    "lost_update",
    "read_skew",
    "write_skew",
    "long_fork",
    "phantom",
)


class Scope(enum.Flag):
    """What was wrong."""

    #: The identities show whether a spec is affected, so these only explain a mismatch.
    LOWERING = enum.auto()
    #: The same, but the release's text of the library must not be used.
    LIBRARY = enum.auto()
    #: These invalidate saved states and results.
    OBSERVER = enum.auto()
    #: These invalidate results. States stay valid if the present reductions rebuild their system.
    SEARCH = enum.auto()
    #: An observer gave false violations, or gave up. It then stopped observing, so these invalidate all
    #: states and results in which it may have stopped.
    FALSE_VIOLATION = enum.auto()
    RESULTS = OBSERVER | SEARCH
    ANY = LOWERING | LIBRARY | RESULTS | FALSE_VIOLATION


class Correction(Frozen):
    """An error of the releases up to `last`. With `switches`, it needs one of those reductions."""

    last: Generation
    scope: Scope
    text: str
    may_affect: Callable[[y.System], object] = lambda _: True
    switches: tuple[str, ...] = ()


def _has(*purposes: y.Purpose) -> Callable[[y.System], bool]:
    return lambda system: any(variable.purpose in purposes for variable in system.variables)


def _may_fill_word(system: y.System) -> bool:
    types = [variable.type for variable in system.variables]
    return not all(map(t.fixed, types)) or sum(map(width, types)) >= 64


def _has_crashes(system: y.System) -> bool:
    return any(action.origin.fault in STOPPING for action in system.actions)


def _list_statements(system: y.System) -> Iterator[s.Statement]:
    return (st for action in system.actions for st in s.walk(action.body))


def _has_throwing_fault(system: y.System) -> bool:
    return any(isinstance(st, s.Mark) and st.kind in THROWING for st in _list_statements(system))


def _has_irregular_step(system: y.System) -> bool:
    has_loop = any(isinstance(statement, s.While) for statement in _list_statements(system))
    return has_loop or any(isinstance(p, y.Assertion | y.Fires) for p in system.properties)


def _names_mutated_action(system: y.System) -> bool:
    named = {name for p in system.properties if isinstance(p, y.Fires) for name in p.actions}
    return any(a.name in named and y.Variant.UNGUARDED in a.origin.variants for a in system.actions)


def _has_nested_values(system: y.System) -> bool:
    inner = (of for v in system.variables for of in t.inside(v.type))
    return any(isinstance(of, t.Message) or _is_nested_collection(of) for of in inner)


def _is_nested_collection(type_: t.Type) -> bool:
    element = t.element_of(type_)
    return element is not None and t.element_of(element) is not None


def _has_restarted_session(system: y.System) -> bool:
    has_sessions = any(one.promise.guarantee != "linearizable" for one in system.observers)
    return has_sessions and has_restarting_client(system)


def _has_temporal(system: y.System) -> bool:
    return any(isinstance(prop, y.Temporal) for prop in system.properties)


def _has_convergent_contains(system: y.System) -> bool:
    marks = (st.text for st in _list_statements(system) if isinstance(st, s.Mark))
    forms = (prop.form for prop in system.properties if isinstance(prop, y.Temporal))
    return "convergent" in forms and any(text.endswith(".contains") for text in marks)


def _observes(*guarantees: str) -> Callable[[y.System], bool]:
    return lambda system: any(one.promise.guarantee in guarantees for one in system.observers)


def _observes_versions_read(system: y.System) -> bool:
    observed = (one for one in system.observers if one.history.object == "transactions")
    parts = (list_parts(Subject.TRANSACTIONS, one.promise.guarantee)[0] for one in observed)
    return any(part.name in _OF_VERSIONS_READ for part in parts)


def _observes_non_triviality(system: y.System) -> bool:
    promises = (one.promise for one in system.observers if one.history.object == "commit")
    parts = (part for p in promises for part in list_parts(Subject.COMMIT, p.guarantee, p.words))
    return any(part.variant == "ac3" for part in parts)


def _keeps_unselected_guarantee(system: y.System) -> bool:
    names = {prop.name for prop in system.properties}
    subjects = (v.subject for v in y.Purpose.PROGRESS.select(system.variables).values())
    if any(names.isdisjoint(observer.properties) for observer in system.observers):
        return True
    return any(names.isdisjoint(_list_suffixes(subject)) for subject in subjects)


def _list_suffixes(subject: str) -> list[str]:
    """Return what may be the property in `HISTORY.PROPERTY`. Both can contain dots."""
    parts = subject.split(".")
    return [".".join(parts[n:]) for n in range(1, len(parts))]


def _has_hidden_implicit_property(system: y.System) -> bool:
    """Does a declared property have the name of an implicit one, which therefore has a prime?"""
    implicit = (y.Assertion, y.NoDeadlock, y.NoError)
    declared = {prop.name for prop in system.properties if not isinstance(prop, implicit)}
    primed = (prop.name for prop in system.properties if prop.name.endswith("'"))
    return any(name.rstrip("'") in declared for name in primed)


def _uses_library(*files: str) -> Callable[[y.System], bool]:
    names = {f"prelude/std/{file}.dsm" for file in files}
    return lambda system: any(st.span.source.name in names for st in _list_statements(system))


def _counts_steps(prop: y.Property) -> bool:
    if isinstance(prop, y.Temporal):
        return has_next(prop.formula)
    return isinstance(prop, y.Transition | y.Scenario)


def _may_count_merged_steps(system: y.System) -> bool:
    counts_steps = any(map(_counts_steps, system.properties))
    return counts_steps and (bool(system.channels) or _has_throwing_fault(system))


def _has_liveness_after_start_error(system: y.System) -> bool:
    return _has_temporal(system) and PythonMachine(system).start_error is not None


_CORRECTIONS = (
    Correction(
        _FIRST, Scope.SEARCH, "the C engine could miss states with 64 adjacent ones", _may_fill_word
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
        _has_irregular_step,
        ("slices", "safe_states", "subsystems", "partial_order", "any_order"),
    ),
    Correction(
        _FIRST,
        Scope.SEARCH,
        "a value was reset although the postponement of a crash read it",
        lambda system: system.channels and _has_crashes(system),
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
        _has_restarted_session,
    ),
    Correction(
        _SECOND,
        Scope.SEARCH,
        "liveness ignored the initial states that a range error removed",
        _has_liveness_after_start_error,
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "assigning the only field of a missing entry created the entry",
        lambda system: any(t.is_entry(of) for v in system.variables for of in t.inside(v.type)),
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "fairness forced competing handlers and timeouts, and `leads to` tested `where` only once",
        _has_temporal,
    ),
    # The restated system is searched as a model of its own, so its results have another identity.
    Correction(
        _SECOND, Scope.LOWERING, "a liveness goal could capture a parameter's name", _has_temporal
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "a declared property hid an implicit one of the same name",
        _has_hidden_implicit_property,
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "`fail` and `lose reply of` hid labels and steps, and `enabled` counted their paths",
        _has_throwing_fault,
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "`reachable … by action` ignored the steps of `mutate`",
        _names_mutated_action,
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
        _uses_library("broadcast", "retry"),
    ),
    Correction(
        _SECOND,
        Scope.LIBRARY,
        "`Database` locked and aborted otherwise than PostgreSQL",
        _uses_library("database"),
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "processes and threads lacked steps at jumps, labels, calls and locks, and after `stop`",
        _has(y.Purpose.COUNTER),
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "crashes and outages could not strike at every point",
        _has_crashes,
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "patterns, quorums, timers and standard components mishandled some messages",
        lambda system: any(action.origin.receives for action in system.actions),
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "`misconfigure` and failure detectors lacked steps",
        _has(y.Purpose.SETTING, y.Purpose.DETECTOR),
    ),
    Correction(
        _SECOND,
        Scope.LOWERING,
        "`match` ignored a repeated name, and `+=` an empty set as an element",
        _has_nested_values,
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.LOWERING,
        "`available` missed a second `begin`, and counted bystanders in a majority",
        lambda system: any(
            isinstance(prop, y.Temporal) and prop.form == "available" for prop in system.properties
        ),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.LOWERING,
        "`convergent` ignored the results of `contains`",
        _has_convergent_contains,
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.LOWERING,
        "`--property` dropped the state of the guarantees that it did not select",
        _keeps_unselected_guarantee,
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.LOWERING,
        "`--property` could change how code is divided into steps",
        _may_count_merged_steps,
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.LOWERING,
        "`atomic_commit` excused an abort only after a crash",
        lambda system: any(o.kind == FAULT for one in system.observers for o in one.occasions),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.LOWERING,
        "patterns bound some enum members, messages and fields of outer quorums, instead of comparing",
        lambda system: (
            _has_nested_values(system) or _has(y.Purpose.QUORUM, y.Purpose.RECEIVED)(system)
        ),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.LOWERING,
        "the `cascade` of a named import depended on the load of its other copies",
        lambda system: any(action.origin.fault == CASCADE for action in system.actions),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.FALSE_VIOLATION,
        "a recurring value or a dirty read could give a false isolation anomaly",
        lambda system: any(one.history.object == "transactions" for one in system.observers),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.FALSE_VIOLATION,
        "a read that returned to a replaced value could be blamed on the order of writes",
        _observes("monotonic_writes", "writes_follow_reads"),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.FALSE_VIOLATION,
        "`monotonic_writes` and `writes_follow_reads` were unknown for several keys",
        _observes("monotonic_writes", "writes_follow_reads"),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.FALSE_VIOLATION,
        "`total_order` took a repeated delivery for another order",
        _observes("total_order"),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.FALSE_VIOLATION,
        "`causal_order` could count a message as its own cause",
        _observes("causal_order"),
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.FALSE_VIOLATION,
        "`atomic_commit` could ignore the no vote of a non-member",
        _observes_non_triviality,
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.OBSERVER,
        "a dirty read could hide an isolation anomaly",
        _observes_versions_read,
    ),
    Correction(
        Generation.RELEASE_C78C0539,
        Scope.OBSERVER,
        "`monotonic_reads` ignored the order in which a session wrote",
        _observes("monotonic_reads"),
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
