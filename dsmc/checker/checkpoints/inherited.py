"""Uses the saved work of a version that built another system from the same inputs.

A proof is about the user's spec, however that was lowered and reduced. So finished proofs carry over, and
an unfinished search continues on the system that its checkpoint stores. A run is in the states of that
system, so the present one is searched for it again.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.accelerated.stubborn import StubbornMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.checkpoints.inputs import normalise
from dsmc.checker.checkpoints.variants import is_same_abstraction
from dsmc.checker.findings import SearchOutcome, summarise
from dsmc.checker.ledger import (
    Ledger,
    Proved,
    RunFound,
    record_search,
    record_stop,
    record_temporal,
)
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Budget, Reason
from dsmc.engine.outcome import NOT_TOLD, Limits, Provenance, Pump
from dsmc.engine.progress import Progress, SliceProgress, Watcher
from dsmc.engine.stop import RESUMABLE, Cause
from dsmc.ir.system import Assertion, System
from dsmc.reduce.interface import Hints, Reduced, list_switches
from dsmc.search.api import open_space
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.native.checkpoint.folder import read_system
from dsmc.search.native.checkpoint.identity import hash_question, hash_text
from dsmc.search.native.checkpoint.manifest import Manifest
from dsmc.search.native.checkpoint.systems import load_system
from dsmc.search.temporal.api import check_temporal

#: The first budget of states for finding a growing channel again, and the factor by which it rises.
_FIRST_PUMP_BUDGET = 500
_PUMP_BUDGET_FACTOR = 8


def label_properties(system: System, edit: Callable[[str], str] = str) -> tuple[str, ...]:
    """Return a label for each property, by which another version of dsmc can recognise it.

    It depends on neither the lowering nor line numbers. So an assertion is identified by a hash of the
    source text up to it, and not by its generated name. `edit` changes that text first.
    """
    labels = []
    for prop in system.properties:
        name = prop.name
        if isinstance(prop, Assertion):
            text = edit(normalise(prop.span.source.text[: prop.span.end]))
            name = hash_text(f"{text} {prop.doc}")[:16]
        labels.append(f"{type(prop).__name__} {name}")
    return tuple(labels)


def list_asked(query: Query, attempt: Attempt) -> frozenset[int]:
    """Return the numbers of the properties that a search is to decide, including any temporal ones."""
    return attempt.properties | query.question.temporal if attempt.liveness else attempt.properties


def describe_claims(query: Query, attempt: Attempt, labels: Sequence[str]) -> str:
    """Return, as JSON, what a search of a possibly reduced system shows about the spec's properties.

    That is which properties it has, which it can prove, and which end it without a proof (`alarms`). This
    is saved with the states, so that a version with other reductions can finish the search and trust the
    result.
    """
    part = attempt.part
    numbers = tuple(range(len(labels)))
    proves = frozenset(numbers)
    alarms = frozenset[int]()
    hints = None
    if part:
        claims = part.number_claims(query.facts.names)
        numbers = claims.numbers
        proves = claims.proves
        alarms = claims.stop_at
        hints = [part.hints.hides_changes, sorted(part.hints.relaxed), sorted(part.hints.facts)]

    def list_labels(properties: Iterable[int]) -> list[str]:
        return [labels[number] for number in properties]

    return json.dumps(
        {
            "properties": list_labels(numbers),
            "proves": sorted(list_labels(proves)),
            "alarms": sorted(list_labels(alarms)),
            "switches": list_part_switches(part),
            "hints": hints,
        }
    )


def list_part_switches(part: Reduced | None) -> tuple[str, ...]:
    """Return the reductions of an attempt's system."""
    return list_switches(part.applied) if part else ()


class SavedSearch(Frozen):
    """An unfinished search, with the system that it explores. `numbers` are those of the present system
    for each of its properties.
    """

    folder: Path
    provenance: Provenance
    machine: PythonMachine
    hints: Hints
    numbers: tuple[int, ...]
    claims: Mapping[str, Any]
    labels: tuple[str, ...]

    def resume(
        self, query: Query, attempt: Attempt, limits: Limits, watch: Watcher
    ) -> SearchOutcome:
        """Continue another version's search on its stored system, and return the outcome.

        Only the proofs that its reductions support are kept, under the present numbers of their
        properties. Its runs are in the states of the old system and cannot be shown, so the outcome must
        pass through `complete`.
        """
        goal = self._make_goal(query, attempt)
        config = replace(attempt.config, checkpoint=str(self.folder), provenance=self.provenance)
        graph_note = ""
        with open_space(self.machine, goal, config, limits, self.hints.symmetric) as space:
            result = explore(space, goal, limits, lambda now: watch(self._renumber_progress(now)))
            ledger = record_search(result)
            if attempt.liveness:
                hints = self.hints if self._is_reduced else None
                result, checked = check_temporal(
                    space, result, limits, fair=query.question.fair, hints=hints
                )
                ledger += record_temporal(checked.found, shortest=False)
                graph_note = checked.note

        if self._find_claimed("alarms") & result.hit:
            ledger = ledger.retract()  # after such a violation, the reductions prove nothing
        else:
            ledger = ledger.retract(ledger.proved - self._find_claimed("proves"))

        switches = tuple(self.claims["switches"])
        entries = {}
        for number, entry in ledger.entries.items():
            if isinstance(entry, Proved):
                entry = replace(entry, reductions=switches)
            entries[self.numbers[number]] = entry
        statistics = replace(result.statistics, applied=switches)
        return replace(summarise(result, Ledger(entries), graph_note), statistics=statistics)

    def can_replace(
        self, present: System, query: Query, attempt: Attempt, manifest: Manifest
    ) -> bool:
        """Return whether a search that was saved without a task is this attempt on an over-approximation."""
        claims = json.loads(describe_claims(query, attempt, self.labels))
        has_same_properties = sorted(claims["properties"]) == sorted(self.claims["properties"])
        proves_same = claims["proves"] == self.claims["proves"]
        if not (has_same_properties and proves_same) or self._is_reduced != bool(attempt.part):
            return False

        goal = self._make_goal(query, attempt)
        question = hash_question(goal.properties, exhaustive=goal.exhaustive)
        if question != manifest.identity["question"]:
            return False
        searched = attempt.part.system if attempt.part else present
        return is_same_abstraction(self.machine.system, searched, query.facts.merged_kinds)

    @property
    def _is_reduced(self) -> bool:
        """Whether the saved search explores a reduced system. Only those are saved with hints."""
        return self.claims["hints"] is not None

    def _find_claimed(self, claim: str) -> frozenset[int]:
        """Return the numbers, in the saved system, of the properties listed under "proves" or "alarms"."""
        return frozenset(
            saved
            for saved, present in enumerate(self.numbers)
            if self.labels[present] in self.claims[claim]
        )

    def _make_goal(self, query: Query, attempt: Attempt) -> Goal:
        """Return what the saved search must look for, in the property numbers of its own system.

        It records no traces, since they would be in the states of that system. It stops at any *alarm*: a
        violation after which its reductions prove nothing.
        """
        all_properties = frozenset(range(len(self.numbers)))
        is_exhaustive = attempt.liveness or (query.question.exhaustive and not self._is_reduced)
        goal = query.question.make_goal(attempt.properties, exhaustive=is_exhaustive)
        goal = goal.restrict(self.numbers)
        if attempt.liveness and self._is_reduced:
            properties = goal.properties | {self.machine.error}
            return Goal(properties, untraced=all_properties, exhaustive=True)
        alarms = self._find_claimed("alarms")
        return replace(goal, stop_at_any=goal.stop_at_any | alarms, untraced=all_properties)

    def _renumber_progress(self, now: Progress) -> Progress:
        """Return a report of progress with the present property numbers in place of the saved ones."""
        if isinstance(now, SliceProgress):
            now = replace(now, milestones=tuple(map(self._renumber_progress, now.milestones)))
        return replace(now, decided=frozenset(self.numbers[n] for n in now.decided), find_run=None)


def load_search(
    folder: Path, manifest: Manifest, label: Provenance, labels: tuple[str, ...]
) -> SavedSearch | None:
    """Load another version's unfinished search, with the system that it stored, so that it can continue.

    Return None if this version cannot read that system, or lacks one of its properties, which are matched
    by `labels`. `label` describes the present search. Raises `Mistakes` for a damaged checkpoint.
    """
    stored = read_system(folder, manifest)
    claims = stored["claims"]
    try:
        system, symmetric, stubborn = load_system(stored["records"])
        numbers = tuple(map(labels.index, claims["properties"]))
    except ValueError:
        return None
    hides_changes, relaxed, facts = claims["hints"] or (False, (), ())
    hints = Hints(symmetric, hides_changes, frozenset(relaxed), frozenset(facts), stubborn)
    provenance = replace(
        label,
        is_first=True,  # it stays in its folder
        writer=manifest.identity["writer"],
        reductions=manifest.identity["reductions"],
        attempts=tuple(manifest.identity["attempts"].split()),
        claims=json.dumps(claims),
    )
    machine = StubbornMachine(stubborn) if stubborn else LeapingMachine(system)
    return SavedSearch(folder, provenance, machine, hints, numbers, claims, labels)


def renumber(found: SearchOutcome, stored: Sequence[str], labels: Sequence[str]) -> SearchOutcome:
    """Return a stored outcome with the present numbers of its properties, and without unknown ones.

    `stored` has the label of each property when the outcome was saved, and `labels` has the present ones.
    """
    kept = {
        labels.index(stored[old_number]): entry
        for old_number, entry in found.ledger.entries.items()
        if stored[old_number] in labels
    }
    return replace(found, ledger=Ledger(kept))


def complete(
    found: SearchOutcome,
    query: Query,
    attempt: Attempt,
    search: Callable[[Attempt], SearchOutcome],
) -> SearchOutcome | None:
    """Keep the proofs that another version has `found`, and `search` the present system for the rest.

    A proof is about the spec, and so carries over. A counterexample is in the states of the old system,
    so it must be found again, and so must the run by which a channel grows. Return None if nothing can
    be kept, or the rest cannot be searched separately.
    """
    ledger = found.ledger
    statistics = found.statistics
    probes = query.question.probes | query.question.temporal_probes
    with_runs = frozenset(ledger.runs)
    is_growing = statistics.cause is Cause.UNBOUNDED_CHANNEL
    is_unfinished = is_growing or statistics.cause in (
        *RESUMABLE,
        Cause.ABANDONED,
        Cause.STATE_BUDGET,
    )
    if query.question.error in with_runs or not (ledger.proved or is_unfinished):
        return None

    # The plan decides the open properties of an unfinished search later, so only its runs are needed now.
    missing = with_runs if is_unfinished else list_asked(query, attempt) - ledger.proved
    missing -= probes
    is_reduced_liveness = attempt.liveness and attempt.part
    if missing & query.question.temporal or (missing and is_reduced_liveness):
        return None

    # A probe only tests another property for vacuity, so it is enough to know that it has a run.
    kept = Ledger(dict.fromkeys(with_runs & probes, RunFound(NOT_TOLD)))
    kept += ledger.select(ledger.proved | ledger.open.keys())
    if statistics.applied:
        # The levels of a reduced system need not be the lengths of runs.
        statistics = replace(statistics, complete_depth=0)
    found = replace(found, ledger=kept, statistics=statistics, pump=None)

    plain = replace(attempt, reason=Reason.SHORTEST_TRACE, supervisors=(), liveness=False)
    if is_growing:
        # A system that was reduced for liveness cannot be searched for safety.
        safety = replace(plain, part=None) if is_reduced_liveness else plain
        pump = _find_pump(replace(safety, properties=frozenset({query.question.error})), search)
        if pump is None:
            return None
        found = replace(found, pump=pump)
    if not missing:
        return found

    rest = search(replace(plain, properties=missing))
    found = found.add(rest.ledger.select(missing | rest.ledger.runs.keys())).doubt(*rest.doubts)
    found = replace(found, pump=found.pump or rest.pump)
    if stopped := rest.statistics.stopped:
        found = found.add(record_stop(missing - found.ledger.decided, stopped))
        found = replace(found, statistics=replace(statistics, complete=False, stopped=stopped))
    return found


def _find_pump(attempt: Attempt, search: Callable[[Attempt], SearchOutcome]) -> Pump | None:
    """Search the present system for a run by which a channel grows without bound.

    An ordinary search goes on long after the first such run, to look for violations. The saved search has
    done that, so this one gets small budgets, which rise until it has seen the run.
    """
    states = _FIRST_PUMP_BUDGET
    while True:
        found = search(replace(attempt, budget=Budget(states, is_exact=True)))
        if found.pump or found.statistics.cause is not Cause.STATE_BUDGET:
            return found.pump
        states *= _PUMP_BUDGET_FACTOR
