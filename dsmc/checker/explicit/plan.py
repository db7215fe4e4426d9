"""The search plan: which searches decide a query, and in which order.

The plan is pure. It yields requests, receives their results and returns the merged result; it reads
no clock and runs nothing, so the same log always leads to the same next request.

Small state spaces are searched unreduced, so their counts are those of the system. The thresholds
that a user can set are `Reductions.after` and `Reductions.patience`; the others are below and in
`supervisors`.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any, TypeAlias

from dsmc.base.frozen import replace
from dsmc.checker.explicit import merge
from dsmc.checker.explicit.attempt import (
    Attempt,
    Budget,
    Monitoring,
    Preparation,
    Prepared,
    Query,
    Reason,
    Supervisor,
)
from dsmc.checker.explicit.supervisors import (
    SHORTEN_SECONDS,
    BugHunter,
    Deadline,
    OrderFinder,
    SlowProperties,
)
from dsmc.engine.outcome import Explored, Lived, Lives, Verdict
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.search import is_over
from dsmc.engine.stop import Cause
from dsmc.reduce.plan import Reduced, is_less

#: The Python engine visits this many states in the time it takes to generate and compile C.
PYTHON_STATES = 3_000
#: Fault schedules multiply the initial states. They are abandoned after this many states.
SCHEDULED_STATES = 1_000_000
#: The share of the remaining time reserved for finding the traces of stable violations.
TRACE_RESERVE = 0.4
_NEVER_BLOCKS = "no_deadlock: proved without a search, because no process can block"
_ORDER_MATTERS = "symmetry was restricted, because the order of a loop or quantifier may matter"
_FULL_HISTORIES = "the monitors were inconclusive, so guarantees were checked on full histories"

Plan: TypeAlias = Generator[Attempt | Preparation | Monitoring, Any, Explored]


def plan_searches(query: Query) -> Plan:
    """Decide a query."""
    plain = Attempt(Reason.INITIAL, query.wanted, query.config, supervisors=query.supervisors)
    may_reduce = query.reductions.any and not query.exhaustive
    if may_reduce and not query.config.checkpoint:
        return (
            yield from _check_separately(query, plain) if query.temporal else _check_safety(query)
        )
    found = yield from _check_liveness(query, plain) if query.temporal else _search(query, plain)
    return replace(found, notes=found.notes + ("--checkpoint disables reductions",) * may_reduce)


def _check_separately(query: Query, plain: Attempt) -> Plan:
    """Check safety with all reductions, then liveness. A small system needs only the first search,
    which also finds the lassos near the initial states of a large one.
    """
    found, after = merge.nothing_explored(""), query.reductions.after
    if after:
        found = yield from _check_liveness(query, replace(plain, budget=Budget(after)))
        if not _is_over_budget(found):
            return found
    if found.statistics.engine.name == "c":
        query = replace(query, config=replace(query.config, engine="c"))
    wanted = query.wanted.difference(found.decided)
    lassos = merge.find_lassos(found).keys() - query.shortest
    needs_liveness = not query.temporal - query.temporal_probes <= lassos
    if wanted - query.limits.aside - ({query.error} if needs_liveness else set()):
        reductions = replace(query.reductions, after=0)
        safety = yield from _check_safety(replace(query, wanted=wanted, reductions=reductions))
        found = merge.merge_safety(query, found, safety)
        if found.statistics.cause not in (None, Cause.STATE_LIMIT, Cause.UNBOUNDED_CHANNEL):
            return found
    else:
        found = replace(found, statistics=replace(found.statistics, stopped=""))
    if not needs_liveness:
        return found
    wanted = wanted.difference(found.decided, found.proven)
    temporal = query.temporal - lassos
    is_safety_decided = wanted <= query.limits.aside | {query.error}
    may_reduce = is_safety_decided and query.error not in found.decided
    if may_reduce and query.config.engine != "python" and temporal.isdisjoint(query.shortest):
        reduced = yield from _reduce_liveness(
            replace(query, wanted=(wanted | {query.error}) - found.proven, temporal=temporal)
        )
        is_decided = temporal - query.temporal_probes <= merge.find_verdicts(reduced).keys()
        if is_decided or reduced.statistics.cause in (Cause.TIME_LIMIT, Cause.INTERRUPTED):
            return merge.merge_liveness(found, reduced)
        found = replace(found, lives=merge.merge_liveness(found, reduced).lives)
    last = yield from _check_liveness(query, Attempt(Reason.LIVENESS, wanted, query.config))
    return merge.merge_liveness(found, last)


def _reduce_liveness(query: Query) -> Plan:
    """Check temporal properties with reductions. After a spurious lasso, keep the dead messages, and
    then use symmetry alone, which adds no runs.
    """
    allowed = query.reductions
    config = replace(query.config, engine="c", depth_first=False, fingerprints=False)
    verdicts: dict[int, Lived] = {}
    while True:
        wanted = query.wanted | query.temporal.difference(verdicts)
        prepared: Prepared = yield Preparation(Reason.LIVENESS, wanted, reductions=allowed)
        if not prepared.parts:
            found = merge.nothing_explored(prepared.stopped)
            break
        (part,) = prepared.parts
        found = yield Attempt(Reason.LIVENESS, query.wanted, config, part=part, liveness=True)
        verdicts |= merge.find_verdicts(found)
        is_decided = query.temporal - query.temporal_probes <= verdicts.keys()
        if is_decided or found.statistics.stopped:
            break
        if part.any_order:
            allowed = replace(allowed, any_order=False)
        elif part.rewriting:
            allowed = replace(allowed, dead_messages=False)
        elif part.types and (part.left_out or part.forgotten):
            allowed = replace(allowed, dead_messages=False, slices=False, dead_values=False)
        else:
            break
    unknown = dict.fromkeys(query.temporal, Lived(Verdict.UNKNOWN, found.statistics.stopped))
    return replace(found, lives=Lives(unknown | verdicts, found.lives.note if found.lives else ""))


def _check_safety(query: Query) -> Plan:
    """Escalate through the reductions, hunting for bugs meanwhile, and then shorten the traces."""
    if query.has_observers and query.reductions.monitors:
        return (yield from _check_with_monitors(query))
    hunter, slow = BugHunter(query), SlowProperties()
    hunts = query.hunt and query.config.engine != "python" and not query.config.depth_first
    found = yield from _Escalation(
        replace(query, supervisors=(*query.supervisors, slow) + (hunter,) * hunts)
    ).plan()
    long = found.not_shortest
    found = merge.merge_hunted(query, found, hunter.found)
    can_go_on = found.statistics.cause in (None, Cause.STATE_LIMIT, Cause.FIRST_FOUND)
    if query.config.depth_first or query.supervisors or not can_go_on:
        return found
    exact = replace(query, reductions=replace(query.reductions, keep_lengths=True, after=0))
    if wanted := long & query.shortest:
        found = merge.merge_shortened(
            found, (yield from _Escalation(replace(exact, wanted=wanted)).plan())
        )
    if wanted := long - query.shortest - slow.found:
        static = replace(exact.reductions, partial_order=False, dead_steps=False)
        deadline = Deadline(SHORTEN_SECONDS)
        exact = replace(exact, wanted=wanted, reductions=static, supervisors=(deadline,))
        found = merge.merge_shortened(found, (yield from _Escalation(exact).plan()))
    return found


def _check_with_monitors(query: Query) -> Plan:
    """Search anew after each alarm: without the monitor if it was right, else with a finer one."""
    found, after = merge.nothing_explored(""), query.reductions.after
    if after:
        first = Attempt(Reason.INITIAL, query.wanted, query.config, Budget(after))
        found = yield from _search(query, replace(first, supervisors=query.supervisors))
        if not _is_over_budget(found):
            return found
    reductions = replace(query.reductions, monitors=False, after=0)
    query = replace(query, reductions=reductions, temporal=frozenset())
    false_alarms: tuple[int, ...] = ()
    while True:
        if found.statistics.engine.name == "c":
            query = replace(query, config=replace(query.config, engine="c"))
        query = replace(query, wanted=query.wanted.difference(found.decided))
        last: Explored | None = yield Monitoring(query, false_alarms)
        if last is None:
            last = yield from _check_safety(query)
            return merge.merge_stages([found, last], last, [_FULL_HISTORIES] * bool(false_alarms))
        found = merge.merge_stages([found, last], last, ())
        false_alarms += tuple(last.unconfirmed)
        advanced = query.wanted & {*last.decided, *last.unconfirmed}
        is_alarm = last.statistics.cause is Cause.FIRST_FOUND and advanced
        if not is_alarm or not query.limits.enough.isdisjoint(last.decided):
            return found
        if query.wanted - query.limits.aside <= last.decided.keys():
            return replace(found, statistics=replace(found.statistics, stopped=""))


def _check_liveness(query: Query, attempt: Attempt) -> Plan:
    """Decide temporal properties too. If the search did not keep the state graph, Python builds it."""
    found = yield from _search(query, replace(attempt, liveness=True))
    s = found.statistics
    lives, stopped = found.lives, s.stopped
    if lives is None and not is_over(s.stopped, s.depth):
        python = replace(query.config, engine="python", depth_first=False)
        graph = yield Attempt(Reason.LIVENESS, query.temporal, python, after=s)
        lives, stopped = graph.lives, graph.statistics.stopped
    unknown = Lives(dict.fromkeys(query.temporal, Lived(Verdict.UNKNOWN, stopped)))
    return replace(found, lives=lives or unknown)


class _Escalation:
    """Searches with ever more expensive reductions, each for the properties that are still open."""

    def __init__(self, query: Query) -> None:
        self._query = query
        self._open = query.wanted
        self._config = query.config
        self._stages: list[Explored] = []
        self._notes: list[str] = []

    def plan(self) -> Plan:
        after = self._query.reductions.after
        if after:
            found = yield from self._stage(Reason.INITIAL, (), Budget(after))
            if not _is_over_budget(found):
                return found
        reductions = self._query.reductions
        static = yield Preparation(Reason.STATIC_REDUCTIONS, self._open, reductions=reductions)
        self._open -= static.proven
        self._notes += [_NEVER_BLOCKS] * bool(static.proven)
        last = yield from self._reduce_statically(static)
        last = replace(last, proven=last.proven | static.proven)
        return merge.merge_stages(self._stages, last, self._notes)

    def _reduce_statically(self, static: Prepared) -> Plan:
        reason, reductions = Reason.STATIC_REDUCTIONS, self._query.reductions
        if static.stopped or (static.proven and self._open <= self._query.limits.aside):
            return merge.nothing_explored(static.stopped)
        patience = reductions.patience
        uses_solver = reductions.partial_order or (reductions.dead_steps and not patience)
        if not uses_solver or _stops_by(patience, self._query.limits.states):
            return (yield from self._stage(reason, static.parts, Budget()))
        reason, solved = Reason.SOLVER_REDUCTIONS, None
        if patience and not static.is_solved:
            finder = OrderFinder(Preparation(reason, self._open, static.parts), patience)
            found = yield from self._stage(Reason.STATIC_REDUCTIONS, static.parts, Budget(), finder)
            if not finder.pays or found.statistics.cause is not Cause.ABANDONED:
                self._notes += finder.solved.notes if finder.solved else ()
                return found
            # The reduction preserves only the properties that it was prepared for.
            solved = finder.solved if self._open <= finder.request.properties else None
        return (yield from self._reduce_with_solver(reason, static.parts, solved))

    def _reduce_with_solver(
        self, reason: Reason, parts: tuple[Reduced, ...], known: Prepared | None = None
    ) -> Plan:
        solved: Prepared = known or (yield Preparation(reason, self._open, parts))
        if solved.stopped:
            return merge.nothing_explored(solved.stopped)
        if not any(part.schedules for part in solved.parts):
            self._notes += solved.notes
            return (yield from self._stage(reason, solved.parts, Budget()))
        found = yield from self._stage(reason, solved.parts, Budget(SCHEDULED_STATES))
        if found.statistics.cause not in (Cause.STATE_BUDGET, Cause.STATE_LIMIT):
            return found
        return (yield from self._reduce_with_solver(Reason.WITHOUT_SCHEDULES, solved.parts))

    def _stage(
        self,
        reason: Reason,
        parts: Sequence[Reduced],
        budget: Budget,
        *supervisors: Supervisor,
    ) -> Plan:
        reason = Reason.SHORTEST_TRACE if self._query.reductions.keep_lengths else reason
        supervisors = (*self._query.supervisors, *supervisors)
        attempt = Attempt(reason, self._open, self._config, budget, supervisors=supervisors)
        found = yield from _search_parts(self._query, attempt, parts)
        self._stages.append(found)
        self._open -= found.decided.keys()
        if found.statistics.engine.name == "c":  # the next stage will need it too
            self._config = replace(self._config, engine="c")
        return found


def _search_parts(query: Query, attempt: Attempt, parts: Sequence[Reduced]) -> Plan:
    """Search each reduced system until one search stops, or the system itself if none is smaller."""
    if not is_less(parts):
        return (yield from _search(query, attempt))
    found: list[Explored] = []
    for part in parts:
        search = _search_stable if part.order and part.order.staying else _search_part
        found.append((yield from search(query, replace(attempt, part=part))))
        if found[-1].statistics.stopped:
            break
    merged = merge.merge_parts(found, parts)
    if not any(part.rewriting or part.any_order for part in parts):
        return merged
    unconfirmed = frozenset[int]().union(*(one.unconfirmed for one in found))
    return (yield from _confirm_runs(query, attempt, merged, unconfirmed, parts))


def _confirm_runs(
    query: Query,
    attempt: Attempt,
    found: Explored,
    doubted: frozenset[int],
    parts: Sequence[Reduced],
) -> Plan:
    """Search again with fewer protocol reductions, for what they found but could not replay.

    A spurious range error hides steps, and a growing channel is explained in the original system.
    A real range error in a merged local step hides the state before that step.
    """
    merges = any(part.rewriting and part.rewriting.merges_local_steps for part in parts)
    any_order = any(part.any_order for part in parts)
    is_open = not attempt.properties - query.limits.aside <= found.decided.keys()
    has_error = query.error in found.decided and found.statistics.complete
    hides_states = (merges or any_order) and is_open and has_error
    grows = found.statistics.cause is Cause.UNBOUNDED_CHANNEL
    is_void = grows or hides_states or query.error in doubted
    if not (is_void or doubted & attempt.properties):
        return found
    found = replace(found, proven=frozenset() if is_void else found.proven - doubted)
    discards = query.reductions.dead_messages and not grows
    reductions = replace(query.reductions, keep_lengths=True, dead_messages=discards, after=0)
    if any(p.rewriting and p.rewriting.quorums and p.rewriting.shortens_queues for p in parts):
        reductions = replace(query.reductions, quorums=False, after=0)  # they ignore FIFO order
    if any(
        part.rewriting and part.rewriting.rejections for part in parts
    ):  # the coarsest goes first
        reductions = replace(query.reductions, rejections=False, after=0)
    if any_order:
        reductions = replace(query.reductions, any_order=False, after=0)
    wanted = (attempt.properties | doubted & {query.error}).difference(found.decided, found.proven)
    again = yield from _Escalation(replace(query, wanted=wanted, reductions=reductions)).plan()
    return replace(
        again,
        decided=found.decided | again.decided,
        proven=found.proven | again.proven,
        not_shortest=found.not_shortest | again.not_shortest,
        notes=again.notes + (_ORDER_MATTERS,) * any_order,
    )


def _search_stable(query: Query, attempt: Attempt) -> Plan:
    """Stable violations allow a stronger partial-order reduction, which does not preserve shortest
    traces. Find out which properties are violated, then search for their traces alone.
    """
    budget = replace(attempt.budget, reserve=TRACE_RESERVE)
    first = yield from _search(query, replace(attempt, budget=budget, traces=False))
    if query.error in first.decided:
        return (yield from _confirm_error(query, attempt))
    missing = frozenset(first.decided) - query.limits.untold
    if not missing or first.statistics.cause is Cause.INTERRUPTED:
        return merge.merge_traces(first, None, missing)
    second = replace(attempt, reason=Reason.SHORTEST_TRACE, properties=missing, guided=True)
    traced = yield from _search(query, second)
    if second.must_confirm(traced, query.error):
        traced = yield from _confirm_error(query, attempt)
    return merge.merge_traces(first, traced, missing)


def _search_part(query: Query, attempt: Attempt) -> Plan:
    found = yield from _search(query, attempt)
    if attempt.must_confirm(found, query.error):
        return (yield from _confirm_error(query, attempt))
    return found


def _confirm_error(query: Query, attempt: Attempt) -> Plan:
    part = replace(attempt.part, led=None, types=())
    return _search(query, replace(attempt, reason=Reason.RANGE_ERROR, part=part))


def _search(query: Query, attempt: Attempt) -> Plan:
    """Choose the engine: Python for the first few thousand states, then C.

    Checkpoints need C. So does symmetry: Python canonicalises 100 states while C is compiled.
    """
    config, budget = attempt.config, attempt.budget
    symmetric = attempt.part is not None and attempt.part.types
    if not (config.engine == "c" or config.checkpoint or (symmetric and config.engine == "auto")):
        python = replace(attempt, config=replace(config, engine="python"))
        is_last = config.engine == "python" or _stops_by(PYTHON_STATES, budget.states)
        found: Explored = (
            yield python if is_last else replace(python, budget=_cap(budget, PYTHON_STATES))
        )
        if is_last or not _is_over_budget(found):
            return found
        if attempt.reason is Reason.INITIAL:
            attempt = replace(attempt, reason=Reason.COMPILED)
    config = replace(config, engine="c")
    compiled: Explored = yield replace(attempt, config=config)
    is_dive = config.depth_first and compiled.statistics.engine.name == "c"
    if not is_dive or compiled.statistics.cause is not Cause.UNBOUNDED_CHANNEL:
        return compiled
    # Depth-first search would never backtrack from an unbounded channel.
    config, budget = replace(config, depth_first=False), _cap(budget, ENOUGH)
    levels = yield replace(attempt, reason=Reason.UNBOUNDED_CHANNEL, config=config, budget=budget)
    gave_up = budget.states == ENOUGH and _is_over_budget(levels)
    return merge.merge_unbounded(compiled, levels, gave_up=gave_up)


def _cap(budget: Budget, states: int) -> Budget:
    return replace(budget, states=min(budget.states or states, states))


def _stops_by(states: int, limit: int | None) -> bool:
    return limit is not None and limit <= states


def _is_over_budget(found: Explored) -> bool:
    return found.statistics.cause is Cause.STATE_BUDGET
