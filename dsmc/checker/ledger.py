"""The evidence for each property of a check, and the verdicts that follow from it.

A check says "holds" only through `Ledger.judge`, in one of these ways.

A witness or a possible scenario holds if a run shows it (`RunFound`, `CaseFound`). The run may come
from any search, simulation or solver; it is replayed before it is reported.

Any other property needs a `Proved` entry, and only this module makes a new one:

1. `record_search`: the search has an `Exhausted` certificate, evaluated the property and never hit it.
   Only `search.loop` issues certificates. Each says if the proof is probabilistic (fingerprints) or
   bounded (`explore while`); the verdict is still "holds", and the report states the qualification.
   A hit is dropped only if a range error hides its run (`StateSpace.recover_runs`). The symbolic engine
   is exhausted only once its regions have passed an audit (`search.symbolic.audit`). Its coarse search
   gives only proofs, and its search with few zones only runs (`Precision`).
2. `record_reduced_search`: the same on a reduced system, if every reduction preserves the property.
   A proof about quiescent states or range errors does not count if the alarm of a monitor stays open.
3. `record_static_proofs`: a reduction proved it without a search, and what that assumes is proved.
4. `record_temporal`: the graph of the system, or of a reduced one, has no fair violating cycle
   (`NoFairCycle`). The graph may be partial, and the proof then has no certificate, if no run that
   may still violate the property reaches an unexpanded state.
5. `record_temporal` again: after an exhausted search, a row of `search.temporal.shortcuts` excludes
   such a cycle without the full graph.
6. `record_quiescence`: every run ends, and a temporal property is true wherever one can.
   For `always p`, `run.always` instead takes any of these proofs of the invariant `p`.
7. `record_law` and `record_scenario`: every case was tried, or the solver proved that none fails.
8. `record_removed_assertion`: in a variant of the job, the assertion is true or its code does not exist.
9. `record_invariant`: Z3 has `Confirmed` that some lemmas are initially true, that every step preserves
   them, and that they imply the property. It also shows that no step exceeds a bound of the encoding.
   Only `search.invariants` issues these certificates, and `run.invariants` audits them first.
10. `record_fresh_proof`: in a complete graph without range errors, fresh messages lead from every saturated
    state to the goals of a `never stuck` property (`stuck.fresh`). `stuck.driver` audits that first.
11. `record_diagram_proofs`: a decision diagram has all reachable states, no step has a range error, and no
    state or step hits the property (`search.diagrams`). `run.diagrams` audits that first.

A proof that was made earlier, or for another system, arrives in three ways:

12. `cache.findings` restores it, with its certificate, from the cache or from a checkpoint
    (`checkpoints.journal`). Only the latter's reductions are audited again. For the journals of release
    246d402c, it is inferred from a complete search. `checkpoints.inherited` takes it from the system that
    another version built from the same inputs. `checkpoints.corrections` voids those of corrected specs.
13. `Ledger.transfer` takes it from a variant that has every run of the program (`plan.variants`), or
    from a check of fewer properties (`plan.variants`).
    A proof that may depend on the merging of identical messages is withdrawn first.
14. It was announced as final before a stop (`run.announcing`), and `strategies.explicit` fills it in.
    A check that is abandoned has no final ledger, and repeats the announced results (`limited`).

A proof is not enough for "holds" if a range error may have cut runs short (`is_cut_off`), or if an
observer could not judge a history (`is_inconclusive`). One that cites reductions is provisional. It is
retracted if its audit, a random test, does not finish (`plan.auditing`), or if a failed audit or
another doubt touches it (`plan.retry`). The searches for required faults and for bug hunts are not
audited; they decide no property by a proof.

All proofs but 10 judge `never stuck` only at rest, so `stuck.verdicts` withdraws one unless no other
state is stuck. `stuck.driver` accepts and audits the evidence for that: a complete graph or decision
diagram, in which work leads from every state to the goal or to a lower rank; a search at rest without a
cycle of work (`stuck.acyclic`); or a proof that needs no graph.
They also let a mirror lag forever. `stuck.mirrors` withdraws one unless each mirror can catch up.

A run of a smaller instance enters the ledger if it replays (`smaller.confirming`). Their proofs never do.

A report omits `no_range_error` if it is proved, and also if it is `Skipped`. So its absence is no proof:
`verdicts.find_result` gives the verdict.

A clause holds if its guarantee does (`verdicts.inherit_verdict`), or by its own check (`clauses.search`).

`dsmc prove` has evidence of its own (`analyses.prove`). `tolerate` (also behind `expect … tolerates`),
`classify`, `cap` and `solve` infer further verdicts from those of checks. Bounded model checking,
simulation and lineage-driven search prove nothing.
"""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Protocol, TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.coverage.vacuity import Probed
from dsmc.checker.results import Result
from dsmc.engine.doubts import DoubtKind
from dsmc.engine.outcome import NOT_TOLD, Precision, Run, Verdict
from dsmc.engine.stop import NO_TRACE
from dsmc.ir import system as y
from dsmc.reduce.interface import Claims
from dsmc.search.result import Confirmed, Exhausted, SearchResult, Store, Unfinished
from dsmc.search.temporal.result import TemporalResult
from dsmc.traces.model import Trace
from dsmc.traces.runs.validate import Artefact
from dsmc.traces.scenarios.enact import Enacted


class Proved(Frozen):
    """No run decides the property, provided that the `reductions` (switches) are sound."""

    reductions: tuple[str, ...] = ()
    note: str = ""
    #: The search behind the proof. It says whether fingerprints or `explore while` qualify it. There
    #: is none for a proof without a search, on a partial graph, or from an earlier release.
    certificate: Exhausted | None = None
    #: The rows of `search.temporal.shortcuts` that the proof of a temporal property rests on.
    shortcuts: tuple[str, ...] = ()

    @property
    def is_probabilistic(self) -> bool:
        """Whether the search stored fingerprints, so that a collision could have hidden states."""
        return self.certificate is not None and self.certificate.store is Store.FINGERPRINTS


class RunFound(Frozen):
    """A counterexample, witness or lasso of the unreduced system. `NOT_TOLD` if it was not built."""

    run: Run
    shortest: bool = True
    note: str = ""


class CaseFound(Frozen):
    """There are values that refute a law, or steps that follow a scenario."""

    note: str = ""


class Bounded(Frozen):
    """No run decides the property within some scopes, such as "within 12 steps"."""

    scopes: tuple[str, ...]


class Open(Frozen):
    """The property is undecided, for the reason in the `note`."""

    note: str
    #: The scopes within which no run violates it, as in `Bounded`.
    scopes: tuple[str, ...] = ()
    #: Why a run or a proof was withdrawn. A finer program may resolve the doubt.
    doubt: DoubtKind | None = None


class Skipped(Frozen):
    """The search for range errors ended early, because all other properties were decided."""


class EvidenceSource(Protocol):
    """The check of one system. Only it can interpret the states of its runs."""

    @property
    def probed(self) -> Probed:
        """The system that was checked."""

    @property
    def is_error_free(self) -> bool:
        """Whether the check has proved that the system has no range error."""

    def find_trace(self, number: int) -> Trace | None:
        """Return the plain trace of the run or scenario that decides a property, if there is one."""

    def find_artefacts(self, number: int) -> frozenset[Artefact]:
        """Return how the run that decides a property may depend on the merging of messages."""

    def describe(self, number: int, verdict: Verdict) -> Result:
        """Add the trace, note and vacuity to the verdict on one of its decided properties."""


class Transferred(Frozen):
    """An entry that was made for another system. Its run stays a run of that `source`."""

    entry: Proved | RunFound | CaseFound
    source: EvidenceSource
    #: The number of the property in the source.
    number: int


class VariantRelation(enum.Enum):
    """How the runs of a variant relate to those of the program from which it was made."""

    #: It has every run of the program, and perhaps others.
    OVER_APPROXIMATION = enum.auto()
    #: It may lack runs of the program, so it proves nothing about it.
    UNDER_APPROXIMATION = enum.auto()
    #: It is the same program, perhaps modelled more precisely.
    SAME_PROGRAM = enum.auto()


Entry: TypeAlias = Proved | RunFound | CaseFound | Bounded | Open | Skipped | Transferred
#: The ranks of the entries that searches make.
_STRENGTH = {Open: 0, Bounded: 0, Proved: 1, CaseFound: 2, RunFound: 2}


def _choose(earlier: Entry, later: Entry) -> Entry:
    """Return the stronger of two entries for one property: a run, then a proof, then an undecided one.

    A run overrides a proof because it is replayed, while a proof trusts its reductions. Of two runs, one that
    is known to be the shortest wins, and otherwise the shorter.
    """
    if isinstance(earlier, RunFound) and isinstance(later, RunFound):
        return min(earlier, later, key=lambda entry: (not entry.shortest, entry.run.length))
    if isinstance(earlier, Open | Bounded) and isinstance(later, Open | Bounded):
        return _join_undecided(earlier, later)
    return max(later, earlier, key=lambda entry: _STRENGTH[type(entry)])


def _join_undecided(earlier: Open | Bounded, later: Open | Bounded) -> Open | Bounded:
    """Merge two undecided entries. Keep the latest reason, and the latest scopes."""
    with_reason = (entry for entry in (later, earlier) if isinstance(entry, Open) and entry.note)
    chosen = next(with_reason, later)
    return replace(chosen, scopes=later.scopes or earlier.scopes)


def is_witness(prop: y.Property) -> bool:
    """Return whether a run makes the property hold, instead of violating it."""
    if isinstance(prop, y.Scenario):
        return not prop.impossible
    return isinstance(prop, y.Reachable | y.Fires)


def match_properties(source: Sequence[y.Property], target: Sequence[y.Property]) -> dict[int, int]:
    """Map the property numbers of one variant of a program to those of another.

    Either may lack properties of the other, for example an assertion in code that was removed.
    """
    target_numbers = {_identify(prop): n for n, prop in enumerate(target)}
    source_keys = [_identify(prop) for prop in source]
    return {n: target_numbers[key] for n, key in enumerate(source_keys) if key in target_numbers}


def _identify(prop: y.Property) -> tuple[object, str]:
    """Return a key that is equal for a property and its counterparts in all variants of a program.

    That is usually the name. But an assertion is named after its line, with a prime for each earlier one on
    that line, and a variant may lack some. So its position in the source is used. The span itself would not
    do, because its source is another object in the report from a worker.
    """
    if not isinstance(prop, y.Assertion):
        return None, prop.name
    if y.is_time_passes(prop):  # it has the span of the first loop, which a variant may lack
        return None, prop.doc
    return (prop.span.source.name, prop.span.start, prop.span.end), prop.doc


class Ledger(Frozen):
    """The strongest evidence for the properties of one system, by number. `+` combines two ledgers."""

    entries: Mapping[int, Entry] = {}

    def __add__(self, later: Ledger) -> Ledger:
        entries = dict(self.entries)
        for number, entry in later.entries.items():
            entries[number] = _choose(entries[number], entry) if number in entries else entry
        return Ledger(entries)

    @property
    def runs(self) -> dict[int, Run]:
        """The runs of this system that decide properties."""
        return {n: e.run for n, e in self.entries.items() if isinstance(e, RunFound)}

    @property
    def with_run(self) -> frozenset[int]:
        """The properties that have a counterexample or witness, in this system or in a variant of it."""
        return frozenset(self._unwrap_transferred().runs)

    @property
    def without_run(self) -> frozenset[int]:
        """The properties that are proved to have no counterexample or witness, here or in a variant."""
        return self._unwrap_transferred().proved

    def _unwrap_transferred(self) -> Ledger:
        """Return the ledger as if the entries from other systems had been made for this one."""
        return Ledger(
            {n: e.entry if isinstance(e, Transferred) else e for n, e in self.entries.items()}
        )

    @property
    def proofs(self) -> dict[int, Proved]:
        """The entries of the properties that are proved to have no counterexample or witness."""
        return {n: e for n, e in self.entries.items() if isinstance(e, Proved)}

    @property
    def proved(self) -> frozenset[int]:
        """The properties that are proved to have no counterexample or witness.

        So a proved invariant holds, while a proved `reachable` property is unreachable.
        """
        return frozenset(self.proofs)

    @property
    def decided(self) -> frozenset[int]:
        """The properties for which no further search is needed."""
        return frozenset(n for n, e in self.entries.items() if not isinstance(e, Bounded | Open))

    @property
    def open(self) -> dict[int, Open]:
        """The entries of the properties that were examined and are undecided."""
        return {n: e for n, e in self.entries.items() if isinstance(e, Open)}

    @property
    def not_shortest(self) -> frozenset[int]:
        """The properties that may have a shorter run than the one found."""
        return frozenset(
            n for n, e in self.entries.items() if isinstance(e, RunFound) and not e.shortest
        )

    def find_transferred_trace(self, number: int) -> Trace | None:
        """Return the trace of another system that decides a property, if there is one."""
        entry = self.entries.get(number)
        return entry.source.find_trace(entry.number) if isinstance(entry, Transferred) else None

    def get_run_note(self, number: int) -> str:
        """Return the remark on the run for a property, such as how it was found."""
        return entry.note if isinstance(entry := self.entries.get(number), RunFound) else ""

    def select(self, numbers: Collection[int]) -> Ledger:
        """Keep the entries of some properties."""
        return Ledger({n: entry for n, entry in self.entries.items() if n in numbers})

    def retract(self, numbers: Collection[int] | None = None) -> Ledger:
        """Withdraw the proofs of some properties, or of all. Runs are validated, so they stay."""
        withdrawn = self.proved if numbers is None else self.proved.intersection(numbers)
        return self.select(self.entries.keys() - withdrawn)

    def with_runs(self, runs: Mapping[int, Run]) -> Ledger:
        """Replace runs by others that show the same, such as minimised ones."""
        entries = dict(self.entries)
        for number, run in runs.items():
            entry = entries[number]
            assert isinstance(entry, RunFound)
            entries[number] = replace(entry, run=run)
        return Ledger(entries)

    def transfer(
        self,
        relation: VariantRelation,
        source: EvidenceSource,
        target: y.System,
        spurious: Collection[int] = (),
    ) -> Ledger:
        """Return the entries of a variant, the `source`, that are valid for the `target`.

        * A run or case is valid, unless its trace is `spurious`: impossible in the target.
        * A proof is valid if it is conclusive in the variant and that has every run of the target.
        * Only the same program can explain why a property of the target is undecided.
        """
        has_every_run = relation is not VariantRelation.UNDER_APPROXIMATION
        entries: dict[int, Entry] = {}
        matches = match_properties(source.probed.system.properties, target.properties)
        for number, target_number in matches.items():
            entry = self.entries.get(number)
            match entry.entry if isinstance(entry, Transferred) else entry:
                case RunFound() | CaseFound():
                    is_valid = True
                case Proved():
                    is_conclusive = self.judge(source.probed, number) is not Verdict.UNKNOWN
                    is_valid = has_every_run and is_conclusive
                case Skipped():
                    is_valid = has_every_run
                case _:
                    is_valid = relation is VariantRelation.SAME_PROGRAM
            if entry is not None and is_valid and number not in spurious:
                if isinstance(entry, Proved | RunFound | CaseFound):
                    entry = Transferred(entry, source, number)
                entries[target_number] = entry
        return Ledger(entries)

    def fill(self, other: Ledger) -> Ledger:
        """Replace the entries of the undecided properties by those of another ledger, where it has any.

        A run or a proof also replaces a `Skipped` search for range errors. Verdicts are never replaced.
        """
        skipped = {number for number, entry in self.entries.items() if isinstance(entry, Skipped)}
        replaced = self.open.keys() | (skipped & other.decided)
        return Ledger({**self.entries, **other.select(replaced).entries})

    def judge(self, probed: Probed, number: int) -> Verdict:
        """Return the verdict on a property of the probed system.

        A run violates an invariant, but makes a `reachable` property hold. A proof that there is no run does
        the opposite, unless a range error or an observer that gave up may have hidden one.
        """
        entry = self.entries.get(number)
        wants_run = is_witness(probed.system.properties[number])
        if isinstance(entry, Transferred):
            entry = entry.entry
        if isinstance(entry, RunFound | CaseFound):
            return Verdict.HOLDS if wants_run else Verdict.VIOLATED
        if isinstance(entry, Proved):
            may_hide_run = self.is_cut_off(probed, number) or self.is_inconclusive(probed, number)
            if not may_hide_run:
                return Verdict.VIOLATED if wants_run else Verdict.HOLDS
        return Verdict.UNKNOWN

    def is_cut_off(self, probed: Probed, number: int) -> bool:
        """Return whether a range error may have ended a run that would decide the property.

        The checks of temporal properties, laws and scenarios account for range errors themselves.
        No run was cut in a variant that lacks the failing observer and has no range error of its own.
        """
        entry = self.entries.get(number)
        if isinstance(entry, Transferred) and entry.source.is_error_free:
            return False
        properties = probed.system.properties
        has_error = any(isinstance(properties[n], y.NoError) for n in self.runs)
        return has_error and not isinstance(properties[number], (y.NoError, *y.APART))

    def is_inconclusive(self, probed: Probed, number: int) -> bool:
        """Return whether the checker of a consistency guarantee gave up on some reachable history."""
        gives_up = probed.untold.get(number)  # the internal property that such a history satisfies
        return gives_up in self.runs


# ---------------------------------------------------------------- how entries arise


def record_search(found: SearchResult) -> Ledger:
    """Record a search of the system itself: proofs from its certificate, and a run for each hit."""
    runs = {n: RunFound(run) for n, run in found.runs.items()}
    return Ledger(_record_end(found, reductions=())) + record_hits(found, runs)


def record_hits(found: SearchResult, runs: Mapping[int, RunFound]) -> Ledger:
    """Record the runs of a search, as far as its precision allows.

    A coarse search adds states, so its runs may be spurious, and are dropped. One with few zones omits
    states, so its runs are real, but may not be the shortest.
    """
    if found.precision is Precision.FEW_ZONES:
        return Ledger({n: replace(hit, shortest=hit.run is NOT_TOLD) for n, hit in runs.items()})
    return Ledger(runs if found.precision is Precision.EXACT else {})


def record_reduced_search(found: SearchResult, claims: Claims) -> Ledger:
    """Record what a search of a reduced system proves: only what every reduction preserves.

    Its runs count once they are lifted, so a property with a spurious run has no entry.
    """
    entries = _record_end(found, claims.switches)
    ledger = Ledger({claims.numbers[own]: entry for own, entry in entries.items()})
    may_have_alarm = not claims.stop_at <= ledger.proved
    if found.precision is Precision.COARSE and may_have_alarm:
        return ledger.retract()  # after an alarm, a monitor no longer follows its observer
    not_preserved = ledger.proved - claims.proves
    return _withdraw_behind_open_alarm(ledger.retract(not_preserved), claims)


def _withdraw_behind_open_alarm(ledger: Ledger, claims: Claims) -> Ledger:
    """Withdraw the proofs that need a monitor whose alarm a complete search has neither hit nor excluded.

    Widening can prove some properties and leave an alarm open. After that alarm, the monitor may keep a
    state from being quiescent, or miss a range error.
    """
    alarms = claims.stop_at - claims.hidden_by_alarm
    open_alarms = alarms.intersection(ledger.open)
    if not open_alarms:
        return ledger
    reason = ledger.entries[min(open_alarms)]
    withdrawn = ledger.proved & claims.hidden_by_alarm
    return Ledger({**ledger.entries, **dict.fromkeys(withdrawn, reason)})


def _record_end(found: SearchResult, reductions: tuple[str, ...]) -> dict[int, Entry]:
    """Return the entries that follow from how a search ended, apart from its runs.

    If it visited every state, each property that it evaluated and never found violated or reached (*hit*) is
    proved. A property stays open if the engine refused it, or hit it but lost the run.
    """
    if found.precision is Precision.FEW_ZONES:
        return {}  # it omits states
    lost = found.hit - found.runs.keys() if found.precision is Precision.EXACT else frozenset()
    refused: dict[int, Entry] = {n: Open(reason) for n, reason in found.refused.items()}
    if isinstance(found.end, Unfinished):
        return refused | dict.fromkeys(lost, Open(found.end.reason))
    proof = Proved(reductions, certificate=found.end)
    proofs: dict[int, Entry] = dict.fromkeys(found.end.evaluated - found.hit, proof)
    return proofs | refused | dict.fromkeys(lost, Open(NO_TRACE))


def record_temporal(
    results: Mapping[int, TemporalResult], reductions: tuple[str, ...] = (), *, shortest: bool
) -> Ledger:
    """Record the temporal properties that were checked on a state graph."""

    def record(result: TemporalResult) -> Entry:
        if (proof := result.proof) is not None:
            return Proved(reductions, certificate=proof.certificate, shortcuts=proof.shortcuts)
        if result.verdict is Verdict.VIOLATED:
            return RunFound(result.run or NOT_TOLD, shortest)
        return Open(result.note)

    return Ledger({number: record(result) for number, result in results.items()})


def record_static_proofs(claims: Claims, known: Ledger) -> Ledger:
    """Record what reductions proved without a search, once their assumptions are `known` to hold."""
    if not claims.assumes <= known.proved:
        return Ledger()
    return Ledger({n: Proved(switches) for n, switches in claims.settled.items()})


def record_invariant(confirmed: Confirmed) -> Ledger:
    """Record the properties that an inductive invariant implies."""
    if confirmed.lemmas:
        noun = "lemma" if confirmed.lemmas == 1 else "lemmas"
        what = f"an inductive invariant of {confirmed.lemmas:,} {noun}"
    elif confirmed.stated:
        what = "that the stated invariants suffice"
    else:
        what = "it without lemmas"
    proof = Proved(confirmed.reductions, f"Z3 confirmed {what}")
    return Ledger(dict.fromkeys(sorted(confirmed.properties), proof))


def record_quiescence(restated: Ledger, error: int, numbers: Sequence[int]) -> Ledger:
    """Take the proofs of a system that restates liveness as safety in the states where runs end.

    None is valid if its range error, property `error`, was hit. `numbers` gives the original's number
    for each of its properties.
    """
    proofs = {} if error in restated.runs else restated.proofs
    return Ledger({numbers[n]: replace(p, reductions=("quiescence",)) for n, p in proofs.items()})


def record_fresh_proof(numbers: Iterable[int]) -> Ledger:
    """Record what the proof by fresh messages shows without a complete search at rest."""
    return Ledger(dict.fromkeys(numbers, Proved(("saturation",))))


def record_diagram_proofs(numbers: Iterable[int], reductions: tuple[str, ...]) -> Ledger:
    """Record the properties that no state or step in a complete decision diagram hits."""
    return Ledger(dict.fromkeys(sorted(numbers), Proved(reductions)))


def record_law(counterexample: str | None, note: str = "") -> Entry:
    """Record a law after all its cases were examined, with the one that refutes it, if any."""
    return Proved(note=note) if counterexample is None else CaseFound(counterexample)


def record_scenario(scenario: y.Scenario, enacted: Enacted) -> Entry:
    """Record the search for a run that follows a scenario's script.

    That none does is proved only if neither a limit nor a range error may have hidden one.
    """
    if enacted.stuck is None:  # a run takes every step
        return CaseFound()
    if not enacted.complete:
        return Open(enacted.doubt or "a limit was reached")
    is_open = enacted.is_cut_short or (scenario.impossible and enacted.vacuous)
    return Open(enacted.undefined[-1]) if is_open else Proved()


def record_removed_assertion() -> Proved:
    """Record an assertion that is not compiled, because the constants or faults rule out its failure."""
    return Proved()


def record_runs(runs: Mapping[int, Run], note: str = "") -> Ledger:
    """Record runs that were found without a breadth-first search, and so may not be the shortest."""
    return Ledger({n: RunFound(run, shortest=False, note=note) for n, run in runs.items()})


def record_stop(numbers: Iterable[int], reason: str) -> Ledger:
    """Record why some properties are undecided."""
    return Ledger(dict.fromkeys(numbers, Open(reason)))
