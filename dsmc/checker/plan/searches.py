"""The search plan: which searches decide a query, and in which order.

The plan is pure. It yields requests, receives their results and returns their combined outcome; it
reads no clock and runs nothing, so the same log always leads to the same next request.

Small state spaces are searched unreduced, so their counts are those of the system. The thresholds
that a user can set are fields of `Reductions`; the others are below and in `supervisors`.
A reduced search that leaves a doubt is repeated by `retry`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.ledger import Ledger, record_runs, record_static_proofs, record_stop
from dsmc.checker.plan import totals
from dsmc.checker.plan.auditing import audit_round
from dsmc.checker.plan.invariants import InvariantFinder
from dsmc.checker.plan.race import race
from dsmc.checker.plan.requests import (
    BRIEF_SEARCH,
    Announcement,
    Attempt,
    Budget,
    Hunt,
    Incident,
    Preparation,
    Prepared,
    Query,
    Reason,
    Steps,
    Supervisor,
)
from dsmc.checker.plan.retry import Round, retry
from dsmc.checker.plan.supervisors import (
    ANALYSIS_WORK,
    SHORTEN_WORK,
    BugHunter,
    Deadline,
    OrderFinder,
    Reanalyser,
    SaturationFinder,
    SlowProperties,
    uses_switch,
)
from dsmc.checker.plan.wide_hunts import WideHunter
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.stop import CUT_OFF, FIRST_FOUND, Cause, Stop, cause_of, is_over
from dsmc.reduce.interface import Reduced

#: The Python engine visits this many states in the time it takes to generate and compile C.
PYTHON_STATES = 3_000
#: A search of a saturated system is given up after this many states.
SATURATED_STATES = 3_000_000
#: Separate slices need two properties besides `no_range_error`.
_MOST_WITHOUT_GROUPS = 2
#: A further search would end at once.
_CUT_SHORT = (Cause.ABANDONED, Cause.TIME_LIMIT, Cause.INTERRUPTED)
_OUT_OF_STATES = (Cause.STATE_BUDGET, Cause.STATE_LIMIT)
#: These reductions need an explicit engine, or samples of its states.
_NOT_SYMBOLIC = ("partial_order", "saturation")
_NEVER_BLOCKS = "no_deadlock: proved without a search, because no process can block"
_FULL_HISTORIES = "the monitors were inconclusive, so guarantees were checked on full histories"

Plan: TypeAlias = Steps[Outcome]


def plan_searches(query: Query) -> Plan:
    """Decide a query."""
    if query.config.engine == "symbolic":
        return (yield from _check_symbolically(query))
    if query.only_hunt:
        return (yield from _hunt_once(query, query.only_hunt))
    explicit = _check_explicitly(query)
    may_race = query.width and not query.stays_explicit
    return (yield from race(query, explicit) if may_race else explicit)


def _check_explicitly(query: Query) -> Plan:
    plain = Attempt(Reason.INITIAL, query.wanted, query.config, supervisors=query.supervisors)
    may_reduce = query.reductions.any and not query.exhaustive
    if may_reduce:
        return (
            yield from _check_separately(query, plain) if query.temporal else _check_safety(query)
        )
    return (yield from _check_liveness(query, plain) if query.temporal else _search(query, plain))


def _check_symbolically(query: Query) -> Plan:
    """Check safety with the static reductions, and liveness only where it reduces to quiescence.

    Hunts look for the runs that these searches are slow to find, or cannot find.
    """
    if query.only_hunt:
        return skip_search(Stop(Cause.ABANDONED))
    reductions = replace(
        query.reductions.without(_NOT_SYMBOLIC),
        after=min(query.reductions.after, PYTHON_STATES),
        keep_lengths=query.reductions.keep_lengths or bool(query.shortest),
    )
    hunter = WideHunter(query)
    query = replace(query, reductions=reductions, hunt=False, guest=None, may_prove=False)
    wanted = query.wanted | ({query.error} if query.temporal - query.temporal_probes else set())
    safety = replace(query, wanted=wanted, temporal=frozenset())
    plain = Attempt(Reason.INITIAL, wanted, query.config, supervisors=query.supervisors)
    may_reduce = reductions.any and not query.exhaustive
    found = yield from hunter.accompany(
        _check_safety(safety) if may_reduce else _search(safety, plain)
    )
    rest = replace(query, temporal=query.temporal - found.ledger.decided)
    return (yield from hunter.finish((yield from _add_symbolic_liveness(rest, found))))


def _add_symbolic_liveness(query: Query, found: Outcome) -> Plan:
    """Decide the temporal properties if every run ends, and otherwise record why they are open."""
    needs_liveness = bool(query.temporal - query.temporal_probes)
    # Widening may exclude range errors, and give up on another property.
    may_go_on = found.statistics.cause is Cause.UNSUPPORTED and query.error in found.ledger.proved
    if not needs_liveness or (found.statistics.stopped and not may_go_on):
        return found.add(record_stop(query.temporal, found.statistics.stopped))
    if query.error in found.ledger.runs:
        return found.add(record_stop(query.temporal, CUT_OFF))
    yield from _announce_safety(query, found)
    last = yield from _reduce_liveness(replace(query, wanted=frozenset()))
    if last.statistics.depth:
        found = totals.join_liveness(found, last)
    reasons = record_stop(query.temporal, _explain_no_liveness(query)) + Ledger(last.ledger.open)
    return found.add(reasons.select(query.temporal))


def _explain_no_liveness(query: Query) -> Stop:
    """Say why the symbolic engine leaves a temporal property open, if no attempt has given a reason."""
    if not query.fair:
        detail = "liveness without fairness"
    elif not query.reductions.quiescence:
        detail = "liveness without the reduction `quiescence`"
    else:
        detail = "liveness, unless every run is proved to end"
    return Stop(Cause.UNSUPPORTED, detail=detail)


def _hunt_once(query: Query, hunt: Hunt) -> Plan:
    """Hunt with the static reductions. Only its runs count, so its doubts need no retry."""
    request = Preparation(
        Reason.STATIC_REDUCTIONS, query.wanted, query.reductions, work=ANALYSIS_WORK
    )
    prepared: Prepared = yield request
    if not prepared.parts:
        return skip_search(prepared.stopped or Stop(Cause.ABANDONED))
    targets = query.wanted - query.probes - _list_settled(query, prepared.parts)
    found: Outcome = yield replace(hunt, properties=targets, part=prepared.parts[0])
    return replace(found, doubts=())


def _check_separately(query: Query, plain: Attempt) -> Plan:
    """Check safety with all reductions, then liveness. A small system needs only the first search,
    which also finds the lassos near the initial states of a large one.
    """
    found, after = skip_search(), query.reductions.after
    if after:
        found = yield from _check_liveness(query, replace(plain, budget=Budget(after)))
        if not _is_over_budget(found):
            return found
    if found.statistics.engine.name == "c":
        query = replace(query, config=replace(query.config, engine="c"))
    wanted = query.wanted - found.ledger.decided
    temporal = query.temporal - (found.ledger.runs.keys() - query.shortest)
    needs_liveness = bool(temporal - query.temporal_probes)
    if wanted - query.probes - ({query.error} if needs_liveness else set()):
        reductions = replace(query.reductions, after=0)
        safety = yield from _check_safety(replace(query, wanted=wanted, reductions=reductions))
        found = totals.join_attempts([replace(found, ledger=found.ledger.retract())], safety)
        found = found.add(record_stop(query.temporal, safety.statistics.stopped))
        if found.statistics.cause not in (None, Cause.STATE_LIMIT, Cause.UNBOUNDED_CHANNEL):
            return found
    else:
        found = found.with_stop("")
    if not needs_liveness:
        return found
    yield from _announce_safety(query, found)
    wanted -= found.ledger.decided
    is_safety_decided = wanted <= query.probes | {query.error}
    may_reduce = is_safety_decided and query.error not in found.ledger.runs
    earlier = [found]
    if may_reduce and query.config.engine != "python" and temporal.isdisjoint(query.shortest):
        reduced = yield from _reduce_liveness(
            replace(query, wanted=(wanted | {query.error}) - found.ledger.proved, temporal=temporal)
        )
        is_decided = temporal - query.temporal_probes <= reduced.ledger.decided
        if is_decided or reduced.statistics.cause in _CUT_SHORT:
            return totals.join_liveness(found, reduced)
        found = found.add(reduced.ledger.select(temporal))
        earlier.append(reduced)
    attempt = replace(plain, reason=Reason.LIVENESS, properties=wanted, config=query.config)
    return totals.join_liveness(found, (yield from _check_unreduced(query, attempt, earlier)))


def _check_unreduced(query: Query, attempt: Attempt, earlier: Sequence[Outcome]) -> Plan:
    """Check liveness without reductions, but only briefly if a channel is known to be unbounded.

    Only this search finds lassos in a part of the graph. It cannot end by itself then, and may need
    millions of states to notice the growth that a reduced search has already shown.
    """
    unbounded = (one for one in earlier if one.statistics.cause is Cause.UNBOUNDED_CHANNEL)
    growing = next((one for one in unbounded if one.pump), None)
    if growing is None or query.is_patient:
        return (yield from _check_liveness(query, attempt))
    budget = Budget(2 * max(ENOUGH, growing.statistics.states))
    found = yield from _check_liveness(query, replace(attempt, budget=budget))
    if found.statistics.cause not in _OUT_OF_STATES:
        return found
    stopped = growing.statistics.stopped
    cut = [n for n, entry in found.ledger.open.items() if cause_of(entry.note) in _OUT_OF_STATES]
    ledger = found.ledger.fill(record_stop(cut, stopped))
    notes = (*found.notes, BRIEF_SEARCH)
    return replace(found.with_stop(stopped), ledger=ledger, pump=growing.pump, notes=notes)


def _announce_safety(query: Query, found: Outcome) -> Steps[None]:
    """The liveness search cannot overturn the proofs so far, once range errors are excluded."""
    if query.error in found.ledger.proved:
        yield Announcement(found)


def _reduce_liveness(query: Query) -> Plan:
    """Check temporal properties with reductions. Those that they cannot decide stay unknown."""
    engine = "symbolic" if query.config.engine == "symbolic" else "c"
    config = replace(query.config, engine=engine, depth_first=False, fingerprints=False)
    found, _ = yield from retry(replace(query, config=config), _search_for_lassos, skip_search())
    s = found.statistics
    used = s.reductions.attribute_to("liveness")
    found = replace(found, statistics=replace(s, reductions=used))
    return found.add(record_stop(query.temporal, s.stopped))


def _search_for_lassos(query: Query) -> Steps[Round]:
    """If every run ends, a safety check is enough. Otherwise search a reduced graph for fair cycles."""
    wanted, refusals = query.wanted | query.temporal, Ledger()
    if query.fair and query.reductions.quiescence:
        restated: Prepared = yield Preparation(Reason.QUIESCENCE, wanted, query.reductions)
        if restated.stopped or restated.doubts:
            return Round(_end_early(restated))
        refusals = restated.refusals
        if parts := restated.parts:
            found = yield Attempt(Reason.QUIESCENCE, query.wanted, query.config, part=parts[0])
            return Round((yield from audit_round(query, found.add(refusals), parts)), parts)
    if query.config.engine == "symbolic":  # it has no state graph
        return Round(skip_search().add(refusals))
    prepared: Prepared = yield Preparation(Reason.LIVENESS, wanted, query.reductions)
    if not prepared.parts:
        return Round(_end_early(prepared))
    attempt = Attempt(Reason.LIVENESS, query.wanted, query.config, liveness=True)
    attempt = replace(attempt, supervisors=query.supervisors)
    found = yield from _search_parts(query, attempt, prepared.parts)
    return Round((yield from audit_round(query, found, prepared.parts)), prepared.parts)


def _check_safety(query: Query) -> Plan:
    """Search the system itself, and then each of its slices with reductions."""
    found, after = skip_search(), query.reductions.after
    if after:
        first = Attempt(Reason.INITIAL, query.wanted, query.config, Budget(after))
        found = yield from _search(query, replace(first, supervisors=query.supervisors))
        # A reduction may remove what the symbolic engine cannot handle.
        if not (_is_over_budget(found) or found.statistics.cause is Cause.UNSUPPORTED):
            return found
    groups: Sequence[frozenset[int]] = ()
    if query.reductions.slices_safety and len(query.names) > _MOST_WITHOUT_GROUPS:
        divided: Prepared = yield Preparation(Reason.SLICES, query.wanted, query.reductions)
        for doubt in divided.doubts:
            yield Incident(doubt)
        groups = divided.groups
    finder = InvariantFinder(query, found.ledger)
    if groups:
        return (yield from _check_groups(query, found, groups, finder))
    return (yield from _reduce_safety(query, found, finder))


def _check_groups(
    query: Query, found: Outcome, groups: Sequence[frozenset[int]], finder: InvariantFinder
) -> Plan:
    """Search the slice of each group with an open property. Any slice decides those that all share."""
    shared = frozenset.intersection(*groups)
    needed = query.wanted - query.probes - found.ledger.decided - shared
    slices: list[Outcome] = []
    for group in [group for group in groups if group & needed] or groups[:1]:
        if (proved := finder.found.ledger.proved) and group & needed <= proved:
            continue
        part = replace(query, wanted=query.wanted & group, group=group)
        slices.append((yield from _reduce_safety(part, found, finder)))
        if not query.stop_at_any.isdisjoint(slices[-1].ledger.runs) and needed - group - proved:
            return totals.join_slices(slices, stopped=FIRST_FOUND)
        if slices[-1].statistics.cause in (Cause.TIME_LIMIT, Cause.INTERRUPTED):
            break
        needed -= group
    return totals.join_slices(slices)


def _reduce_safety(query: Query, found: Outcome, finder: InvariantFinder) -> Plan:
    """Search with reductions for what has not been `found`, and then shorten the traces."""
    slow = SlowProperties()
    found, last = yield from retry(
        replace(query, temporal=frozenset()),
        lambda rest: _search_and_hunt(rest, slow, finder),
        found,
    )
    found = finder.conclude(query, found)
    can_go_on = found.statistics.cause in (None, Cause.STATE_LIMIT, Cause.FIRST_FOUND)
    if query.config.depth_first or query.supervisors or not (can_go_on and query.shorten):
        return found
    long, reductions = found.ledger.not_shortest, replace(last.reductions, keep_lengths=True)
    if "partial_order" in found.statistics.applied:  # its analysis is not repeated
        reductions = replace(reductions, patience=0)
    exact = replace(last, config=query.config, reductions=reductions, reason=None)
    found = yield from _shorten(replace(exact, wanted=long & query.shortest), found)
    quick = replace(
        exact,
        wanted=long - query.shortest - slow.found,
        reductions=replace(reductions, partial_order=reductions.solves),
        supervisors=(Deadline(SHORTEN_WORK),),
    )
    return (yield from _shorten(quick, found))


def _search_and_hunt(query: Query, slow: SlowProperties, finder: InvariantFinder) -> Steps[Round]:
    """Escalate through the reductions, hunting for bugs meanwhile."""
    hunter = BugHunter(query)
    hunts = query.hunt and query.config.engine != "python" and not query.config.depth_first
    guests = (query.guest,) if query.guest else ()
    supervisors = (*query.supervisors, slow, finder) + (hunter,) * hunts + guests
    last = yield from _Escalation(replace(query, supervisors=supervisors), finder).plan()
    needed = query.wanted - query.probes - _list_settled(query, last.parts)
    cause, is_large = last.found.statistics.cause, last.found.statistics.states >= ENOUGH
    is_due = is_large or not query.stop_at_any.isdisjoint(needed)
    if hunts and cause is Cause.UNBOUNDED_CHANNEL and is_due and not last.found.doubts:
        yield from hunter.hunt_unbounded(needed - last.found.ledger.decided, last.parts[0])
    slow.found.update(hunter.found)  # the hunter has left the search time for shorter traces
    found = last.found.add(record_runs(hunter.found)).doubt(*hunter.doubts)
    has_enough = not query.stop_at_any.isdisjoint(hunter.found)
    if hunter.found and cause is not Cause.INTERRUPTED and needed <= found.ledger.decided:
        found = found.with_stop("")
    elif has_enough and cause in (Cause.ABANDONED, Cause.UNBOUNDED_CHANNEL):
        found = found.with_stop(FIRST_FOUND)
    return replace(last, found=(yield from audit_round(query, found, last.parts)))


def _shorten(query: Query, found: Outcome) -> Plan:
    """Search for the shortest runs. That search is not audited, so only its runs are used."""
    if not query.wanted:
        return found
    exact, _ = yield from retry(query, lambda rest: _Escalation(rest).plan(), skip_search())
    shortened = found.ledger.not_shortest - exact.ledger.not_shortest
    return found.add(exact.ledger.retract().select(shortened))


def _check_liveness(query: Query, attempt: Attempt) -> Plan:
    """Decide temporal properties too. If the search did not keep the state graph, Python builds it."""
    found = yield from _search(query, replace(attempt, liveness=True))
    s = found.statistics
    if not query.temporal.isdisjoint(found.ledger.entries):
        return found
    if is_over(s.stopped, s.depth):
        return found.add(record_stop(query.temporal, s.stopped))
    yield from _announce_safety(query, found)
    python = replace(query.config, engine="python", depth_first=False)
    graph: Outcome = yield Attempt(Reason.LIVENESS, query.temporal, python, after=s)
    ledger = found.ledger + record_stop(query.temporal, graph.statistics.stopped) + graph.ledger
    return replace(found, ledger=ledger, graph_note=graph.graph_note)


class _Escalation:
    """Searches with ever more expensive reductions, each for the properties that are still open."""

    def __init__(self, query: Query, finder: InvariantFinder | None = None) -> None:
        self._query, self._finder = query, finder
        self._open = query.wanted
        self._config = query.config
        #: The searches so far, without their proofs: only the last search is audited.
        self._stages: list[Outcome] = []
        self._parts: tuple[Reduced, ...] = ()
        #: The defects of the attempts that were given up.
        self._defects: list[Doubt] = []
        #: Continues the static analysis. A restarted search keeps it while it has found nothing.
        self._reanalyser: Reanalyser | None = None

    def plan(self) -> Steps[Round]:
        query = self._query
        request = Preparation(
            Reason.STATIC_REDUCTIONS,
            self._open,
            query.reductions,
            false_alarms=query.false_alarms,
            work=ANALYSIS_WORK if query.reductions.sorting else None,
            group=query.group,
        )
        static: Prepared = yield request
        self._parts = static.parts
        settled = _list_settled(query, static.parts)
        claims = [part.number_claims(query.names) for part in static.parts]
        self._open = self._open - settled | {n for one in claims for n in one.assumes}
        notes = []
        if query.false_alarms and not uses_switch("monitors", static.parts):
            notes.append(_FULL_HISTORIES)
        if not static.parts or (settled and self._open <= query.probes):
            last = _end_early(static)
        else:
            last = (yield from self._saturate_if_large(request, static)).doubt(*self._defects)
        known = last.ledger + (self._finder.found.ledger if self._finder else Ledger())
        proofs = sum((record_static_proofs(one, known) for one in claims), Ledger())
        proofs = proofs.select(settled)
        if proofs.entries:
            notes.append(_NEVER_BLOCKS)
        return Round(totals.join_attempts(self._stages, last.add(proofs), notes), self._parts)

    def _saturate_if_large(self, request: Preparation, static: Prepared) -> Plan:
        """Search, and try a proof by saturation if that is long or endless. If it fails, start again."""
        saturated, found = static.parts, None
        if not uses_switch("saturation", saturated):
            finder = SaturationFinder(request)
            found = yield from self._reanalyse_if_large(request, static, finder)
            cause = None if found.doubts else found.statistics.cause
            if cause is Cause.UNBOUNDED_CHANNEL and self._open - self._query.probes:
                yield from finder.ask(self._parts[0], self._open)
            self._defects += finder.doubts
            saturated = finder.saturated
            if not saturated or cause not in (Cause.ABANDONED, Cause.UNBOUNDED_CHANNEL):
                return found
        if ended := (yield from self._prove(saturated)):
            return ended
        if found and found.statistics.cause is Cause.UNBOUNDED_CHANNEL:
            return found
        exact = tuple(part.without_saturation() for part in saturated)
        request = replace(request, reductions=request.reductions.without(("saturation",)))
        return (yield from self._reanalyse_if_large(request, replace(static, parts=exact)))

    def _prove(self, parts: tuple[Reduced, ...]) -> Steps[Outcome | None]:
        """Search an over-approximation whose runs do not lift. Return None if it finds a violation.

        The witnesses that it finds are left to the next round. If it is cut short, so is the plan.
        """
        budget, aside = Budget(SATURATED_STATES), self._query.probes
        attempt = Attempt(Reason.SATURATION, self._open, self._config, budget, traces=False)
        attempt = replace(attempt, supervisors=self._query.supervisors)
        found = yield from _search_parts(self._query, attempt, parts)
        defects = (doubt for doubt in found.doubts if doubt.kind.is_defect)
        self._defects += (replace(doubt, properties=frozenset()) for doubt in defects)
        if not found.doubts and found.statistics.cause in _CUT_SHORT:
            return Outcome(Ledger(), replace(found.statistics, complete_depth=0))
        if found.doubts or not found.statistics.complete:
            return None
        self._parts = parts
        if not (seen := frozenset(found.ledger.runs) - aside):
            return found
        rest = replace(found, ledger=found.ledger.select(found.ledger.entries.keys() - seen))
        return rest.doubt(Doubt(DoubtKind.SPURIOUS_RUN, ("saturation",), properties=seen))

    def _reanalyse_if_large(
        self, request: Preparation, static: Prepared, *others: Supervisor
    ) -> Plan:
        """Search, and start again if further analysis gives a smaller system."""
        if self._reanalyser is None or self._reanalyser.better:
            self._reanalyser = Reanalyser(request, static)
        finders = self._reanalyser, OrderFinder(request, static)
        found = yield from self._stage(static.parts, *finders, *others)
        better = finders[0].better or finders[1].better
        if better and not found.doubts and found.statistics.cause is Cause.ABANDONED:
            return (yield from self._stage(better.parts, *others))
        return found.doubt(*finders[0].doubts, *finders[1].doubts)

    def _stage(self, parts: tuple[Reduced, ...], *own: Supervisor) -> Plan:
        query = self._query
        keeps_lengths = query.reductions.keep_lengths
        reason = Reason.SHORTEST_TRACE if keeps_lengths else Reason.STATIC_REDUCTIONS
        supervisors = (*query.supervisors, *own)
        attempt = Attempt(query.reason or reason, self._open, self._config, supervisors=supervisors)
        self._parts = parts
        found = yield from _search_parts(query, attempt, parts)
        self._stages.append(replace(found, ledger=found.ledger.retract()))
        self._open = self._open.difference(found.ledger.runs)
        if found.statistics.engine.name == "c":  # the next stage will need it too
            self._config = replace(self._config, engine="c")
        return found


def _end_early(prepared: Prepared) -> Outcome:
    return skip_search(prepared.stopped, prepared.doubts)


def _list_settled(query: Query, parts: Sequence[Reduced]) -> frozenset[int]:
    return query.wanted & {n for part in parts for n in part.number_claims(query.names).settled}


def _search_parts(query: Query, attempt: Attempt, parts: Sequence[Reduced]) -> Plan:
    """Search the reduced system, or the system itself if no reduction applies."""
    (part,) = parts
    if not part.applied:
        return (yield from _search(query, attempt))
    return totals.add_reductions((yield from _search(query, replace(attempt, part=part))), part)


def _search(query: Query, attempt: Attempt) -> Plan:
    """Choose the engine: Python for the first few thousand states, then C.

    Checkpoints need C. So does symmetry: Python canonicalises 100 states while C is compiled.
    """
    config, budget = attempt.config, attempt.budget
    if config.engine == "symbolic":
        symbolic: Outcome = yield attempt
        return symbolic
    symmetric = attempt.part is not None and attempt.part.hints.symmetric
    if not (config.engine == "c" or config.checkpoint or (symmetric and config.engine == "auto")):
        python = replace(attempt, config=replace(config, engine="python"))
        is_last = config.engine == "python" or _stops_by(PYTHON_STATES, budget.states)
        found: Outcome = (
            yield python if is_last else replace(python, budget=_cap(budget, PYTHON_STATES))
        )
        if is_last or not _is_over_budget(found):
            return found
        if attempt.reason is Reason.INITIAL:
            attempt = replace(attempt, reason=Reason.COMPILED)
    config = replace(config, engine="c")
    compiled: Outcome = yield replace(attempt, config=config)
    is_dive = config.depth_first and compiled.statistics.engine.name == "c"
    if not is_dive or compiled.doubts or compiled.statistics.cause is not Cause.UNBOUNDED_CHANNEL:
        return compiled
    # Depth-first search would never backtrack from an unbounded channel.
    config, budget = replace(config, depth_first=False), _cap(budget, ENOUGH)
    levels = yield replace(attempt, reason=Reason.UNBOUNDED_CHANNEL, config=config, budget=budget)
    if budget.states == ENOUGH and _is_over_budget(levels):
        levels = levels.with_stop(compiled.statistics.stopped)
    return totals.join_unbounded(compiled, levels)


def _cap(budget: Budget, states: int) -> Budget:
    return replace(budget, states=min(budget.states or states, states))


def _stops_by(states: int, limit: int | None) -> bool:
    return limit is not None and limit <= states


def _is_over_budget(found: Outcome) -> bool:
    return found.statistics.cause is Cause.STATE_BUDGET
