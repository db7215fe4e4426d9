"""The evidence for each property of a check, and the verdicts that follow from it.

An explicit-state check says "holds" only through `Ledger.judge`. A witness or a possible scenario
holds if a run shows it. Any other property needs a `Proved` entry, and only this module makes one:

* `record_search`: a complete search found no run, or the state graph has no fair violating cycle.
* `record_static_proofs`: a reduction proved the property without a search.
* `record_quiescence`: every run ends, and a temporal property is true wherever one can.
* `record_law` and `record_scenario`: every case was tried, or the solver proved that none fails.

A proof that cites reductions is provisional. It is retracted if its audit does not finish
(`plan.auditing`), or if a failed audit or another doubt touches it (`plan.retry`). The searches for
required faults and for bug hunts are not audited; they decide no property by a proof.

Proofs also arrive from elsewhere:

* `cache.findings` restores the entries of an earlier check, or of a search in a checkpoint. The
  latter are audited again.
* `carry_over` transfers results from a variant of the program (see `plan.variants`).

A report omits `no_range_error` if it is proved, and also if the search ended without a limit once
the other properties were decided. So its absence is no proof.

Bounded model checking, simulation and lineage-driven search prove nothing, but they may find a
witness. `dsmc prove` has evidence of its own (`analyses.prove`). `tolerate` and `classify` infer
further verdicts from those of checks, and in `tolerate` an assertion holds under the fault budgets
that remove its code.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.coverage.vacuity import Probed
from dsmc.checker.results import Result
from dsmc.engine.outcome import NOT_TOLD, Explored, Run, TemporalResult, Verdict
from dsmc.ir import system as y
from dsmc.reduce.interface import Reduced, list_switches
from dsmc.traces.scenarios.enact import Enacted


class Proved(Frozen):
    """No run decides the property, provided that the `reductions` (switches) are sound."""

    reductions: tuple[str, ...] = ()
    note: str = ""


class RunFound(Frozen):
    """A counterexample, witness or lasso of the original system. `NOT_TOLD` if it was not built."""

    run: Run
    shortest: bool = True
    note: str = ""


class CaseFound(Frozen):
    """There are values that refute a law, or steps that follow a scenario."""

    note: str = ""


class Bounded(Frozen):
    """No run decides the property within some scopes, such as "without faults"."""

    scopes: tuple[str, ...]


class Open(Frozen):
    """The property was examined and is undecided, for this reason."""

    note: str


Entry: TypeAlias = Proved | RunFound | CaseFound | Bounded | Open
_STRENGTH = {Open: 0, Bounded: 1, Proved: 2, CaseFound: 3, RunFound: 3}


def _choose(earlier: Entry, later: Entry) -> Entry:
    """Return the stronger of two entries for one property. A run overrides a proof."""
    if isinstance(earlier, RunFound) and isinstance(later, RunFound):
        return min(earlier, later, key=lambda entry: (not entry.shortest, entry.run.length))
    return max(later, earlier, key=lambda entry: _STRENGTH[type(entry)])


def is_witness(prop: y.Property) -> bool:
    """Return whether a run makes the property hold, instead of violating it."""
    if isinstance(prop, y.Scenario):
        return not prop.impossible
    return isinstance(prop, y.Reachable | y.Fires)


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
        """The runs that decide properties."""
        return {n: e.run for n, e in self.entries.items() if isinstance(e, RunFound)}

    @property
    def proved(self) -> frozenset[int]:
        """The properties that no run decides."""
        return frozenset(n for n, e in self.entries.items() if isinstance(e, Proved))

    @property
    def decided(self) -> frozenset[int]:
        """The properties for which no further search is needed."""
        return frozenset(n for n, e in self.entries.items() if not isinstance(e, Bounded | Open))

    @property
    def not_shortest(self) -> frozenset[int]:
        """The properties that may have a shorter run than the one found."""
        return frozenset(
            n for n, e in self.entries.items() if isinstance(e, RunFound) and not e.shortest
        )

    def select(self, numbers: Collection[int]) -> Ledger:
        """Keep the entries of some properties."""
        return Ledger({n: entry for n, entry in self.entries.items() if n in numbers})

    def retract(self, numbers: Collection[int] | None = None) -> Ledger:
        """Withdraw the proofs of some properties, or of all. Runs are validated, so they stay."""
        withdrawn = self.proved if numbers is None else self.proved.intersection(numbers)
        return self.select(self.entries.keys() - withdrawn)

    def with_runs(self, runs: Mapping[int, Run]) -> Ledger:
        """Replace runs by others that show the same, such as minimised ones."""
        found = {n: replace(self.entries[n], run=run) for n, run in runs.items()}
        return Ledger({**self.entries, **found})

    def judge(self, probed: Probed, number: int) -> Verdict:
        """Return the verdict on a property of the probed system."""
        entry, wants_run = self.entries.get(number), is_witness(probed.system.properties[number])
        if isinstance(entry, RunFound | CaseFound):
            return Verdict.HOLDS if wants_run else Verdict.VIOLATED
        if isinstance(entry, Proved) and not (
            self.is_cut_off(probed, number) or self.is_inconclusive(probed, number)
        ):
            return Verdict.VIOLATED if wants_run else Verdict.HOLDS
        return Verdict.UNKNOWN

    def is_cut_off(self, probed: Probed, number: int) -> bool:
        """Return whether a range error may have ended a run that would decide the property.

        The checks of temporal properties, laws and scenarios account for range errors themselves.
        """
        properties = probed.system.properties
        has_error = any(isinstance(properties[n], y.NoError) for n in self.runs)
        return has_error and not isinstance(properties[number], (y.NoError, *y.APART))

    def is_inconclusive(self, probed: Probed, number: int) -> bool:
        """Return whether the observer of a guarantee could not judge some history."""
        return probed.untold.get(number) in self.runs


# ---------------------------------------------------------------- how entries arise


def record_search(
    found: Explored,
    asked: Mapping[int, str],
    part: Reduced | None = None,
    lifted: Mapping[int, Run] | None = None,
) -> Ledger:
    """Turn a finished search into entries. `asked` names the safety properties that it evaluated.

    If it searched a reduced `part`, only its `lifted` runs count, and it proves only what every
    reduction preserves. A property whose run is spurious stays without an entry.
    """
    statistics, proof = found.statistics, Proved(list_switches(part.applied) if part else ())
    entries: dict[int, Entry] = {}
    for number, name in asked.items() if statistics.complete else ():
        if number not in found.decided and (part is None or name in part.proves):
            entries[number] = proof
    for number, run in (found.decided if lifted is None else lifted).items():
        keeps_length = part is None or run is NOT_TOLD or asked.get(number) in part.shortest
        entries[number] = RunFound(run, keeps_length)
    for number, result in found.temporal.found.items() if found.temporal else ():
        is_whole_graph = statistics.complete and part is None
        entries[number] = _record_temporal(result, proof, shortest=is_whole_graph)
    return Ledger(entries)


def _record_temporal(result: TemporalResult, proof: Proved, *, shortest: bool) -> Entry:
    match result.verdict:
        case Verdict.HOLDS:
            return proof
        case Verdict.VIOLATED:
            return RunFound(result.run or NOT_TOLD, shortest)
        case Verdict.UNKNOWN:
            return Open(result.note)


def record_static_proofs(parts: Sequence[Reduced], names: Sequence[str], known: Ledger) -> Ledger:
    """Record the properties that reductions settle, once what those assume is `known` to hold."""
    proved = {names[number] for number in known.proved}
    if not all(part.assumes <= proved for part in parts):
        return Ledger()
    records = (record for part in parts for record in part.applied)
    return Ledger({names.index(name): Proved(r.switches) for r in records for name in r.settled})


def record_quiescence(restated: Ledger, error: int, numbers: Sequence[int]) -> Ledger:
    """Transfer proofs from the system that `reduce.quiescence` makes, unless it has a range error.

    `numbers` gives the original's number for each of its properties.
    """
    proved = () if error in restated.runs else restated.proved
    return Ledger({numbers[n]: Proved(("quiescence",)) for n in proved})


def record_law(counterexample: str | None, note: str = "") -> Entry:
    """Record a law after all its cases were examined, with the one that refutes it, if any."""
    return Proved(note=note) if counterexample is None else CaseFound(counterexample)


def record_scenario(scenario: y.Scenario, enacted: Enacted) -> Entry:
    """Record the search for a run that follows a scenario."""
    if enacted.stuck is None:
        return CaseFound()
    if not enacted.complete:
        return Open("a limit was reached")
    is_open = enacted.is_cut_short or (scenario.impossible and enacted.vacuous)
    return Open(enacted.undefined[-1]) if is_open else Proved()


def record_runs(runs: Mapping[int, Run], note: str = "") -> Ledger:
    """Record runs that were found without a breadth-first search, and so may not be the shortest."""
    return Ledger({n: RunFound(run, shortest=False, note=note) for n, run in runs.items()})


def record_stop(numbers: Iterable[int], reason: str) -> Ledger:
    """Record why some properties are undecided."""
    return Ledger(dict.fromkeys(numbers, Open(reason)))


# ---------------------------------------------------------------- variants of a program


def carry_over(
    results: Iterable[Result],
    others: Iterable[Result],
    *,
    has_all_runs: bool,
    is_real: Callable[[Result], bool] = lambda _: True,
    takes_reasons: bool = False,
) -> tuple[Result, ...]:
    """Replace unknown results by those of a variant of the program, where they are valid.

    A proof is valid if the variant `has_all_runs` of the program, and a trace if it `is_real`.
    With `takes_reasons`, the variant also explains the results that stay unknown.
    """
    listed = {other.name: other for other in others}

    def choose(result: Result) -> Result | None:
        other = listed.get(result.name)
        if result.verdict is not Verdict.UNKNOWN:
            return result
        if other is None:  # a report omits `no_range_error` if it has nothing to say about it
            return None if has_all_runs and isinstance(result.prop, y.NoError) else result
        if other.verdict is Verdict.UNKNOWN:
            return other if takes_reasons else result
        return other if (is_real(other) if other.trace else has_all_runs) else result

    return tuple(filter(None, map(choose, results)))
