"""The wrong results of the releases that wrote format 3. Later ones are in `checkpoints.corrections`.

That format identifies states by generated code, and a result by the text of the lowered system. So an error
of the lowering needs no row: if it mattered, no hash would match. But neither shows what an observer
computes, and a result does not show its reduced system.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Collection

from dsmc.base.frozen import Frozen
from dsmc.checker.cache.key import write_out
from dsmc.checker.checkpoints.format3 import detectors
from dsmc.ir import system as y
from dsmc.ir.names import numbered
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.passes import PROTOCOL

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
        detectors.may_fill_word,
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
        detectors.has_irregular_step,
        ("slices", "safe_states", "subsystems", "partial_order", "any_order"),
    ),
    Correction(
        _FIRST,
        Scope.SEARCH,
        "a value was reset although the postponement of a crash read it",
        lambda system: system.channels and detectors.has_crashes(system),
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
        detectors.has_restarted_session,
    ),
    Correction(
        _SECOND,
        Scope.SEARCH,
        "liveness ignored the initial states that a range error removed",
        detectors.has_liveness_after_start_error,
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
        detectors.uses_library("broadcast", "retry"),
    ),
    Correction(
        _SECOND,
        Scope.LIBRARY,
        "`Database` locked and aborted otherwise than PostgreSQL",
        detectors.uses_library("database"),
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
        detectors.observes("monotonic_writes", "writes_follow_reads"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`monotonic_writes` and `writes_follow_reads` were unknown for several keys",
        detectors.observes("monotonic_writes", "writes_follow_reads"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`total_order` took a repeated delivery for another order",
        detectors.observes("total_order"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`causal_order` could count a message as its own cause",
        detectors.observes("causal_order"),
    ),
    Correction(
        _THIRD,
        Scope.FALSE_VIOLATION,
        "`atomic_commit` could ignore the no vote of a non-member",
        detectors.observes_non_triviality,
    ),
    Correction(
        _THIRD,
        Scope.OBSERVER,
        "a dirty read could hide an isolation anomaly",
        detectors.observes_versions_read,
    ),
    Correction(
        _THIRD,
        Scope.OBSERVER,
        "`monotonic_reads` ignored the order in which a session wrote",
        detectors.observes("monotonic_reads"),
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
