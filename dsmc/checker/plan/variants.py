"""Which variants of a program are checked, and how their ledgers add up to that of the program.

Like the search plan, this is pure: it yields variants and receives their ledgers.

Refinement. Under unlimited duplication, a message that is sent again merges with its copy in flight.
Fewer messages then arrive, and a step that only sends changes nothing. If the validator finds that a
counterexample depends on this, or if a fair run may have been missed, the property is open with a doubt.
The program is then checked again with more identical messages distinguished, or with merged sends
counted as steps.

Abstraction. A node that retransmits forever makes a channel unbounded. Allowing those messages to be
duplicated (see `lower.faults.copies`) merges them and over-approximates the program: what holds after
refinement holds, and a run without duplication is a real run. The same goes for allowing more losses.

Periodic traffic. Time waits for messages with a delay bound, so they cannot be duplicated freely. Their
copies are capped instead (see `docs/design/periodic-traffic.md`).

Side checks. The pauses of a long search are used to check further variants (`strategies.side_checks`).

Order. If a search on FIFO links turns out large, the unordered network is tried first (see `unordered`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Iterator
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.piles import has_delays
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.ledger import (
    Ledger,
    Open,
    Relation,
    Skipped,
    Source,
    Transferred,
    is_witness,
    match_properties,
)
from dsmc.checker.plan import unordered
from dsmc.checker.plan.requests import Hunt, Supervisor
from dsmc.checker.results import Result
from dsmc.checker.verdicts import Evidence
from dsmc.engine.doubts import DoubtKind
from dsmc.engine.stop import FIRST_FOUND, RESUMABLE, Cause, cause_of
from dsmc.frontend.lower.faults.copies import JOINED
from dsmc.frontend.lower.merged_sends import may_miss_runs
from dsmc.frontend.lower.network.wire import told_kind
from dsmc.ir import stmt as s
from dsmc.ir.access import find_observed_channels
from dsmc.ir.faults import CASCADE
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import APART, Action, Law, NoError, Property, Scenario, System, Temporal
from dsmc.ir.temporal import has_next
from dsmc.reduce import late
from dsmc.traces.model import Trace
from dsmc.traces.runs.validate import Artefact

#: The limits of the first search on FIFO links, and of the one on the unordered network after it. The first
#: leaves room for a reduced search, which decides properties that the unordered network cannot.
STATES_IN_QUEUES, STATES_UNORDERED = 150_000, 500_000
#: Each refinement distinguishes twice as many identical messages, up to this number.
MOST_ALIKE = 16
#: The caps on identical messages in periodic traffic, in the order in which they are tried.
CAPS = (2, 4, 8, 16)
#: The limits of a brief search for real runs in periodic traffic: on states, and on one bag or queue.
STATES_UNMERGED, MOST_IN_FLIGHT = 500_000, 256
_MERGED = "channels are unbounded; checked with an abstraction that merges identical messages"
_UNORDERED = "checked on the unordered network, which has every run of the FIFO links"
_DOUBTED_PROOF = Open(
    "it may hold only because identical messages are merged", doubt=DoubtKind.MERGED_STEP
)


class Variant(Frozen):
    """A program to check. The original has no `label`, and may come with its lowered `system`."""

    program: Program
    label: str = ""
    system: System | None = None
    states: int | None = None
    analyses_faults: bool = False
    #: The variant that it approximates, which may be an approximation itself, and its relation to that.
    #: The refinements of an approximation keep both.
    parent: Variant | None = None
    relation: Relation = Relation.REFINEMENT
    #: It may lose more messages than its parent, so a run with a loss is spurious.
    loses_more: bool = False
    #: Any of its runs may be spurious, so the first one ends its search.
    only_proves: bool = False
    #: If not empty: the names of the properties to decide. Selecting properties keeps all assertions.
    wanted: frozenset[str] = frozenset()
    #: It is the original program, whose search continues although messages pile up.
    ignores_piles: bool = False
    #: What its progress shows, if not the label.
    note: str = ""
    #: If it is an over-approximation: the original program, and an under-approximation of it.
    hunted: tuple[Variant, ...] = ()
    #: If it is a side check: what ends its searches, or the one hunt that replaces them.
    deadline: Supervisor | None = None
    hunt: Hunt | None = None

    @property
    def is_side_check(self) -> bool:
        """Whether it is checked on behalf of another variant's search."""
        return bool(self.deadline or self.hunt)

    def select(self, names: Collection[str]) -> Variant:
        """Return the variant with only some properties."""
        return replace(self, program=self.program.select_properties(names), system=None)

    def carries_over(self, result: Result) -> bool:
        """Return whether a verdict on a safety property is also that of the original program."""
        if self.parent and not self.parent.carries_over(result):
            return False
        if result.trace is None:
            # A side check lacks the observers of other properties, which can cause range errors.
            is_partial = self.is_side_check and isinstance(result.prop, NoError)
            return self.relation is not Relation.UNDER_APPROXIMATION and not is_partial
        return not self.is_spurious(result.trace, result.artefacts)

    def is_spurious(self, trace: Trace, artefacts: Collection[Artefact]) -> bool:
        """Return whether a trace uses a fault that the variant may have added."""
        loses = Artefact.IMPLICIT_LOSS in artefacts or any(s.fault == "lose" for s in trace.steps)
        if Artefact.TAKES_MERGED in artefacts:
            return True
        is_approximate = self.relation is not Relation.REFINEMENT
        return is_approximate and (trace.copies or (loses and self.loses_more))


class Checked(Frozen):
    """What the check of one variant has found. Every property has an entry in the `ledger`."""

    evidence: Evidence
    ledger: Ledger
    notes: tuple[str, ...] = ()
    #: The message kinds that grow without bound in it.
    unbounded: frozenset[str] = frozenset()
    #: The note that says how they grow.
    growth: str = ""
    #: The checks that have contributed runs of the original program to its ledger.
    real: frozenset[Source] = frozenset()
    #: The entries whose verdicts were announced during its searches.
    announced: Ledger = Ledger()
    is_cached: bool = False
    is_interrupted: bool = False
    #: Whether one violation ends the check.
    stops_at_first: bool = False


class Decision(Frozen):
    """The ledger of a program, with the entries that its variants have contributed so far."""

    ledger: Ledger
    #: The check of the program itself, whose property numbers the ledger uses.
    evidence: Evidence
    #: The check whose statistics the report shows, and the notes on it.
    reported: Checked
    notes: tuple[str, ...]
    #: What the report says about the approximations that were tried.
    remarks: tuple[str, ...] = ()
    is_interrupted: bool = False
    #: See `Checked`.
    real: frozenset[Source] = frozenset()

    def adopt(
        self, other: Decision, relation: Relation, spurious: Collection[int] = ()
    ) -> Decision:
        """Fill the open entries with those of a variant that are valid for this program."""
        valid = other.ledger.transfer(relation, other.evidence, self.evidence.system, spurious)
        is_interrupted = self.is_interrupted or other.is_interrupted
        ledger, real = self.ledger.fill(valid), self.real | other.real
        return replace(self, ledger=ledger, is_interrupted=is_interrupted, real=real)

    def list_spurious(self, variant: Variant) -> list[int]:
        """Return the properties of this variant whose traces may be impossible in the original."""

        def is_spurious(number: int) -> bool:
            entry = self.ledger.entries[number]
            source: Source = self.evidence
            if isinstance(entry, Transferred):
                source, number = entry.source, entry.number
            trace = None if source in self.real else source.find_trace(number)
            return trace is not None and variant.is_spurious(trace, source.find_artefacts(number))

        return list(filter(is_spurious, self.ledger.decided))

    @property
    def has_counterexample(self) -> bool:
        """Whether a run violates some property."""
        properties = self.evidence.system.properties
        return not all(is_witness(properties[number]) for number in self.ledger.with_run)

    def select(self, numbers: Collection[int]) -> Decision:
        """Keep the entries of some properties."""
        return replace(self, ledger=self.ledger.select(numbers))

    def remark(self, *remarks: str) -> Decision:
        """Add remarks."""
        return replace(self, remarks=(*self.remarks, *remarks))

    def report_as(self, other: Decision) -> Decision:
        """Show the statistics and notes of the variant that decided the last properties."""
        return replace(self, reported=other.reported, notes=other.notes)


Plan: TypeAlias = Generator[Variant, Checked, Decision]
#: Audits that a program has every run of a system.
Confirm: TypeAlias = Callable[[System, Program], bool]


def plan_variants(original: Variant, *, confirm: Confirm | None = None) -> Plan:
    """Check a program, and then as many variants as it takes to decide its properties.

    The unordered network is tried only if there is a way to `confirm` it.
    """
    if confirm and unordered.collects_from_queues(original.program):
        return (yield from _decide_on_queues(original, confirm))
    return (yield from _decide(original))


def plan_side_check(variant: Variant) -> Plan:
    """Check a variant, and refine it where necessary."""
    return (yield from _refine(variant, (yield from _check(variant))))


def _check(variant: Variant) -> Plan:
    """Check one variant, and withdraw the liveness proofs that may be due to merged messages."""
    checked = yield variant
    entries, system = dict(checked.ledger.entries), checked.evidence.system
    if not variant.program.counts_merges and variant.relation is not Relation.UNDER_APPROXIMATION:
        for number in checked.ledger.proved:
            prop = system.properties[number]
            if isinstance(prop, Temporal) and may_miss_runs(system, prop):
                entries[number] = _DOUBTED_PROOF
    decision = Decision(Ledger(entries), checked.evidence, checked, checked.notes)
    return replace(decision, is_interrupted=checked.is_interrupted, real=checked.real)


def _decide(variant: Variant, first: Decision | None = None) -> Plan:
    """Check a program unless that was done `first`, and refine and abstract it where necessary."""
    decision = yield from _refine(variant, first or (yield from _check(variant)))
    if decision.evidence.statistics.cause is not Cause.UNBOUNDED_CHANNEL:
        return decision
    if has_delays(decision.evidence.system):
        return (yield from _decide_periodic(variant, decision))
    return (yield from _abstract(variant, decision))


# ---------------------------------------------------------------- refinement


def _refine(variant: Variant, decision: Decision) -> Plan:
    """Check again, with a finer program, while merged identical messages leave a property in doubt.

    Each round counts merged sends as steps, or else doubles the copies that are distinguished.
    """
    program, system, note = variant.program, decision.evidence.system, ""
    refined: dict[str, None] = {}
    while doubts := {n: entry.doubt for n, entry in decision.ledger.open.items() if entry.doubt}:
        misses_step = DoubtKind.MERGED_STEP in doubts.values()
        if decision.is_interrupted or not (misses_step or program.alike < MOST_ALIKE):
            return decision
        if misses_step:
            assert not program.counts_merges
            events = "merged sends" if system.enough else "throws"
            program, label = replace(program, counts_merges=True), f"{events} counted as steps"
        else:
            program = replace(program, alike=2 * program.alike)
            label = f"up to {program.alike} identical messages distinguished"
        # The note names the doubted counterexamples before the doubted proofs.
        numbers = sorted(doubts, key=lambda n: decision.ledger.entries[n] is _DOUBTED_PROOF)
        refined |= dict.fromkeys(system.properties[number].name for number in numbers)
        finer = yield from _check(replace(variant, program=program, label=label, system=None))
        decision = decision.adopt(finer, Relation.REFINEMENT)
        states = finer.evidence.statistics.states
        note = f"{', '.join(refined)}: checked again with {label}, {states:,} states"
    return replace(decision, notes=(*decision.notes, note)) if note else decision


# ---------------------------------------------------------------- order


def _decide_on_queues(original: Variant, confirm: Confirm) -> Plan:
    """Search FIFO links briefly. If that is not enough, prove what the unordered network can, and
    search the FIFO links fully for the rest.
    """
    first = yield from _check(replace(original, states=STATES_IN_QUEUES))
    stops = (first.evidence.statistics.stopped, *(e.note for e in first.ledger.open.values()))
    if first.is_interrupted or Cause.STATE_LIMIT not in map(cause_of, stops):
        return (yield from _decide(original, first))
    decision = yield from _prove_unordered(original.program, first, confirm)
    if decision is first:  # the unordered network did not help
        last = yield from _decide(original)
        return last.adopt(first.select(first.ledger.decided), Relation.REFINEMENT)
    if not (rest := _list_open(decision)):
        return decision
    last = yield from _decide(original.select([prop.name for prop in rest]))
    return decision.adopt(last, Relation.REFINEMENT).report_as(last).remark(*last.remarks)


def _prove_unordered(program: Program, first: Decision, confirm: Confirm) -> Plan:
    """Try to prove the open safety properties without message order, which only adds runs.

    Return `first` itself unless all of them are proved.
    """
    system = first.evidence.system
    claims = tuple(p.name for p in _list_open(first) if isinstance(p, unordered.PRESERVED))
    bags = unordered.without_order(program, system) if claims else None
    if not (bags and confirm(system, bags := bags.select_properties(claims))):
        return first
    relation = Relation.OVER_APPROXIMATION
    other = yield from _check(
        Variant(bags, unordered.LABEL, states=STATES_UNORDERED, relation=relation, only_proves=True)
    )
    if other.ledger.open or other.ledger.runs:
        return first
    properties = enumerate(other.evidence.system.properties)
    preserved = [number for number, prop in properties if isinstance(prop, unordered.PRESERVED)]
    decision = first.adopt(other.select(preserved), relation)
    if any(prop.name in claims for prop in _list_open(decision)):
        return first
    return decision.report_as(other).remark(f"{', '.join(claims)}: {_UNORDERED}")


def _list_open(decision: Decision) -> list[Property]:
    """Return the open properties except `no_range_error`, which every complete search decides."""
    properties = (decision.evidence.system.properties[number] for number in decision.ledger.open)
    return [prop for prop in properties if not isinstance(prop, NoError)]


# ---------------------------------------------------------------- periodic traffic


def _decide_periodic(original: Variant, decision: Decision) -> Plan:
    """Decide a program in which messages pile up and some have a delay bound.

    A capped program proves properties. If it has a run instead, the program itself is searched for one.
    What is then still open gets the ordinary search, which only the user's limits end.
    """
    plan = _Periodic(original, decision)
    if may_cap(original.program, decision.evidence.system):
        yield from plan.try_caps(is_liveness=False)
        yield from plan.try_caps(is_liveness=True)
    yield from plan.search_briefly(plan.list_open())
    yield from plan.search_to_limits(plan.list_open())
    return plan.conclude()


def may_cap(program: Program, system: System) -> bool:
    """Return whether nothing counts the messages in flight, or merges them already."""
    counts = find_observed_channels(system) or any(f.name == CASCADE for f in program.faults)
    return not (counts or _list_duplicable(program))


def is_provable_with_cap(prop: Property, is_liveness: bool) -> bool:
    """Return whether the capped program for safety, or that for liveness, can prove a property."""
    if is_liveness:
        return isinstance(prop, Temporal) and not has_next(prop.formula)
    return not isinstance(prop, APART)


class _Hits(NamedTuple):
    """The properties with a run in a capped program, and those whose run takes from no full entry."""

    all: frozenset[int]
    unmerged: frozenset[int]


class _Periodic:
    """The decision on one program with periodic traffic, while its variants are checked."""

    def __init__(self, original: Variant, decision: Decision) -> None:
        self._original, self._decision = original, decision
        self._system, self._own = decision.evidence.system, decision.reported
        #: The properties for which the program itself was searched again: briefly, and to the limits.
        self._searched = self._finished = frozenset[int]()
        #: The last capped program that decided a property, and one whose search could not finish.
        self._deciding: Decision | None = None
        self._stopped: Decision | None = None
        #: The last ordinary search, or the search during which the time ran out.
        self._last: Decision | None = None

    def list_open(self) -> frozenset[int]:
        """Return the properties that are still to be decided."""
        decision = self._decision
        if decision.is_interrupted or (self._own.stops_at_first and decision.has_counterexample):
            return frozenset()
        if self._last and _is_out_of_time(self._last):
            return frozenset()
        return frozenset(decision.ledger.open) - self._list_skipped()

    def _list_skipped(self) -> frozenset[int]:
        """Return `no_range_error` if only that is open, and the ordinary search would have ended."""
        left = frozenset(self._decision.ledger.open)
        is_last = all(isinstance(self._system.properties[number], NoError) for number in left)
        return left if is_last and self._decision.evidence.may_skip_errors else frozenset()

    def _adopt(self, other: Decision, relation: Relation, spurious: Collection[int] = ()) -> None:
        self._decision = self._decision.adopt(other, relation, spurious)
        if _is_out_of_time(other):
            self._last = other

    def try_caps(self, *, is_liveness: bool) -> Generator[Variant, Checked, None]:
        """Raise the cap while it leaves runs that the program itself may lack."""
        properties = enumerate(self._system.properties)
        numbers = frozenset(n for n, prop in properties if is_provable_with_cap(prop, is_liveness))
        for cap in CAPS:
            untried, suspects = (numbers & self.list_open()) - self._finished, frozenset[int]()
            while untried and not self._stopped:
                hit, unmerged = yield from self._check_capped(untried, cap, is_liveness)
                yield from self.search_briefly(hit)
                yield from self.search_to_limits(unmerged)  # no higher cap would remove these runs
                suspects |= hit - unmerged
                if not hit or any(isinstance(self._system.properties[n], NoError) for n in hit):
                    break  # a range error cuts off runs, so nothing can be proved
                untried = (untried - hit) & self.list_open()
            if not suspects & self.list_open():
                return

    def _check_capped(
        self, numbers: frozenset[int], cap: int, is_liveness: bool
    ) -> Generator[Variant, Checked, _Hits]:
        """Adopt the valid verdicts of a capped program. Return the properties with other runs."""
        selected = self._select(numbers, Relation.OVER_APPROXIMATION)
        variant = replace(
            selected,
            program=replace(selected.program, most_copies=cap, counts_merges=is_liveness),
            label=f"more than {cap} identical messages merged",
            only_proves=not is_liveness,
        )
        other = yield from _check(variant)
        merged = other.list_spurious(variant)
        discarded = frozenset(merged) if is_liveness else other.ledger.with_run
        matches = match_properties(other.evidence.system.properties, self._system.properties)
        asked = {n for n, same in matches.items() if same in numbers}
        # Its search for range errors may have ended because of runs that are not real.
        asked -= {n for n, entry in other.ledger.entries.items() if isinstance(entry, Skipped)}
        before = self._decision.ledger.decided
        self._adopt(other.select(asked), variant.relation, discarded)
        if self._decision.ledger.decided != before:
            self._deciding = other
        if other.evidence.statistics.cause in (*RESUMABLE, Cause.UNBOUNDED_CHANNEL):
            self._stopped = other
        hit = frozenset(matches[n] for n in discarded & asked)
        return _Hits(hit, hit - {matches.get(n) for n in merged})

    def search_briefly(self, numbers: frozenset[int]) -> Generator[Variant, Checked, None]:
        """Search the program itself for runs, beyond the depth at which its growth was found."""
        if not (numbers := (numbers & self.list_open()) - self._searched):
            return
        self._searched |= numbers
        selected = self._select(numbers, Relation.UNDER_APPROXIMATION)
        variant = replace(
            selected,
            program=replace(selected.program, most_in_flight=MOST_IN_FLIGHT),
            label=f"at most {MOST_IN_FLIGHT} messages in each channel",
            states=min(STATES_UNMERGED, selected.states or STATES_UNMERGED),
            analyses_faults=self._original.analyses_faults,
        )
        self._adopt((yield from plan_side_check(variant)), variant.relation)

    def search_to_limits(self, numbers: frozenset[int]) -> Generator[Variant, Checked, None]:
        """Give some properties the ordinary search, however many messages pile up."""
        left, original = (numbers & self.list_open()) - self._finished, self._original
        if all(isinstance(self._system.properties[n], Law | Scenario) for n in left):
            return
        self._finished |= left
        variant = replace(
            self._select(left, original.relation),
            label="messages piling up",
            note=self._own.growth,
            parent=original.parent,
            analyses_faults=original.analyses_faults,
            deadline=original.deadline,
            ignores_piles=True,
        )
        self._last = other = yield from plan_side_check(variant)
        matches = match_properties(other.evidence.system.properties, self._system.properties)
        is_all = not self.list_open() - left  # only then may it skip the search for range errors
        asked = {n for n, same in matches.items() if is_all or same in left}
        self._adopt(other.select(asked | other.ledger.with_run), Relation.REFINEMENT)

    def _select(self, numbers: frozenset[int], relation: Relation) -> Variant:
        names = frozenset(self._system.properties[number].name for number in numbers)
        original = self._original
        program = original.program.select_properties(names)
        return Variant(
            program, states=original.states, relation=relation, parent=original, wanted=names
        )

    def conclude(self) -> Decision:
        """Return the decision, with the statistics and notes of the search that explains it."""
        skipped = Ledger(dict.fromkeys(self._list_skipped(), Skipped()))
        decision = replace(self._decision, ledger=self._decision.ledger.fill(skipped))
        if self._deciding:
            decision = decision.remark(_MERGED)
        if not decision.ledger.open:
            return decision.report_as(self._deciding or self._last or decision)
        if self._own.stops_at_first and decision.has_counterexample:
            return replace(decision, ledger=_blame_limit(decision.ledger, FIRST_FOUND))
        decision = decision.report_as(self._last or decision)
        if self._last and _is_out_of_time(self._last):
            stopped = self._last.evidence.statistics.stopped
            decision = replace(decision, ledger=_blame_limit(decision.ledger, stopped))
        # The growth that merging leaves is the one to remove.
        growth = (self._stopped and self._stopped.reported.growth) or self._own.growth
        notes = (note for note in decision.notes if note != decision.reported.growth)
        decision = replace(decision, notes=tuple(filter(None, (growth, *notes))))
        if not self._stopped:
            return decision
        return decision.remark("the search with identical messages merged did not finish either")


def _is_out_of_time(decision: Decision) -> bool:
    return decision.evidence.statistics.cause is Cause.TIME_LIMIT


# ---------------------------------------------------------------- abstraction


def _abstract(original: Variant, decision: Decision) -> Plan:
    """Check approximations of a program with unbounded channels until its properties are decided.

    After one that is too large, only the under-approximation follows, and only to replace spurious runs.
    """
    own, is_limited, is_large, has_spurious = decision.reported, False, False, False
    for variant in _approximate(original, own.evidence.system, own.unbounded):
        is_over = variant.relation is Relation.OVER_APPROXIMATION
        if decision.is_interrupted or (own.stops_at_first and decision.has_counterexample):
            break
        if (is_large and is_over) or (is_limited and not has_spurious):
            continue
        other = yield from _decide(variant)
        spurious = other.list_spurious(variant)
        decision = decision.adopt(other, variant.relation, spurious)
        if not decision.ledger.open:
            return replace(decision.report_as(other), remarks=(_MERGED,))
        statistics = other.reported.evidence.statistics
        stopped, has_spurious = statistics.stopped, has_spurious or bool(spurious)
        is_limited = statistics.cause in RESUMABLE
        is_large = is_limited or statistics.cause is Cause.UNBOUNDED_CHANNEL
        has_enough = own.stops_at_first and decision.has_counterexample
        if is_limited:
            remark = f"with {variant.label}, stopped after {statistics.states:,} states: {stopped}"
            decision = decision.remark(remark)
        if has_enough or (is_limited and is_over):  # or else it might have decided the rest
            ledger = _blame_limit(decision.ledger, stopped if is_limited else FIRST_FOUND)
            notes = tuple(filter(None, (own.growth, *other.notes)))
            decision = replace(decision.report_as(other), ledger=ledger, notes=notes)
        decision = decision.remark(*(remark for remark in other.remarks if remark != _MERGED))
    return decision


def _blame_limit(ledger: Ledger, stopped: str) -> Ledger:
    """Name a limit as the reason for the properties that unbounded channels have left open."""
    unbounded = {
        n: e for n, e in ledger.open.items() if cause_of(e.note) is Cause.UNBOUNDED_CHANNEL
    }
    return ledger.fill(Ledger({n: replace(entry, note=stopped) for n, entry in unbounded.items()}))


def _approximate(original: Variant, system: System, unbounded: frozenset[str]) -> Iterator[Variant]:
    """Yield over-approximations from the coarsest to the finest, then an under-approximation."""
    if system.watched or find_observed_channels(system):
        return  # merging would change what guards or properties see
    program = without_losses(original.program, system)
    if unbounded <= _list_duplicable(program) or "" in _list_duplicable(program):
        return
    kinds = _add_replies(system, unbounded)
    under = Variant(
        with_copies(program, kinds, frozenset({JOINED})),
        "identical messages merged without duplicates",
        states=original.states,
        relation=Relation.UNDER_APPROXIMATION,
        parent=original,
    )
    merged = Variant(
        with_copies(program, kinds),
        "identical messages merged",
        states=original.states,
        relation=Relation.OVER_APPROXIMATION,
        parent=original,
        hunted=(original, under),
    )
    if any(f.name == "lose" and f.limit is not None for f in program.faults):
        yield replace(merged, program=_allow_all_losses(merged.program), loses_more=True)
    yield merged
    if kinds != unbounded:
        yield replace(merged, program=with_copies(program, unbounded))
    yield under


def _allow_all_losses(program: Program) -> Program:
    """Return the program without the budgets of its message losses."""
    faults = (replace(f, limit=None) if f.name == "lose" else f for f in program.faults)
    return replace(program, faults=tuple(faults))


def _add_replies(system: System, kinds: frozenset[str]) -> frozenset[str]:
    """Add to some message kinds all that are sent in reply to them, directly or indirectly."""
    steps = [(_list_kinds(a, "receive"), _list_kinds(a, "send")) for a in system.actions]
    size = 0
    while len(kinds) > size:
        size = len(kinds)
        kinds = kinds.union(*(sent for received, sent in steps if received & kinds))
    return kinds


def _list_kinds(action: Action, event: str) -> frozenset[str]:
    """Return the message kinds of an action's "send" or "receive" events."""
    return frozenset(filter(None, (told_kind(st, event) for st in s.walk(action.body))))


def without_losses(program: Program, system: System) -> Program:
    """Remove the message losses from a program if no property can distinguish them from delays."""
    origins = (action.origin for action in late.without_losses(system).actions)
    if any("lose" in (origin.fault, origin.component_fault) for origin in origins):
        return program
    return replace(program, faults=tuple(f for f in program.faults if f.name != "lose"))


def _list_duplicable(program: Program) -> frozenset[str]:
    """Return the message kinds with unlimited duplication. The empty name stands for all kinds."""
    return frozenset(f.message for f in program.faults if f.name == "duplicate" and f.limit is None)


def with_copies(
    program: Program, kinds: Iterable[str], flags: frozenset[str] = frozenset()
) -> Program:
    """Allow unlimited duplication of some message kinds in a program."""
    new = sorted(set(kinds) - _list_duplicable(program))
    faults = (Fault("duplicate", None, kind, "", None, flags) for kind in new)
    return replace(program, faults=(*program.faults, *faults))
