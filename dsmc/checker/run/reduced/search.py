"""The search of one reduced system, held to the claims of its records.

The result is in the states and property numbers of the original system. It proves only what every
record proves, has only validated runs, and lists the doubts that the plan must resolve.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import partial

from dsmc.backends import tiers
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.stubborn import StubbornMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import Outcome, skip_search, summarise
from dsmc.checker.ledger import record_search
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.run.hunts import run_randomly
from dsmc.checker.run.reduced.growth import find_filling_run
from dsmc.checker.run.temporal import LIMITS, decide_reduced
from dsmc.engine.doubts import Doubt, DoubtKind, ReductionError, blame
from dsmc.engine.liveness.asked import temporal
from dsmc.engine.milestones import SliceProgress
from dsmc.engine.outcome import (
    NOT_TOLD,
    Explored,
    Limits,
    Pump,
    Run,
    TemporalResults,
    Verdict,
    Whole,
)
from dsmc.engine.pumps import find_pump
from dsmc.engine.search import FIRST_FOUND, FindRun, Progress, Watcher
from dsmc.engine.stop import Cause, cause_of
from dsmc.reduce.interface import Reduced, list_switches
from dsmc.traces.lifting.lifter import Lifter, Spurious
from dsmc.traces.replay import ReplayError


def search_reduced(
    original: PythonMachine,
    attempt: Attempt,
    part: Reduced,
    limits: Limits,
    watch: Watcher,
    *,
    fair: bool,
) -> Outcome:
    """Run an attempt on a reduced system. Raises `ReductionError` for a defect."""
    applied = list_switches(part.applied)
    with blame(*applied):
        search = _Search(original, attempt, part)
        if attempt.liveness:
            found = search.decide_liveness(limits, watch, fair=fair)
        else:
            found = search.decide_safety(limits, watch)
    return replace(found, statistics=replace(found.statistics, applied=applied))


class _Search:
    def __init__(self, original: PythonMachine, attempt: Attempt, part: Reduced) -> None:
        self._original, self._attempt, self._part = original, attempt, part
        self._names = [prop.name for prop in original.system.properties]
        #: The original's number for each property of the reduced system.
        self._numbers = [self._names.index(p.name) for p in part.system.properties]
        self._machine = PythonMachine(replace(part.system, within=part.within))
        self._lifter = Lifter(original, part, self._machine)
        if part.hints.stubborn:  # it has the same states, but other actions
            self._machine = StubbornMachine(part.hints.stubborn)
        self._asked = {n: self._names[n] for n in attempt.properties | {original.error}}

    def decide_safety(self, limits: Limits, watch: Watcher) -> Outcome:
        attempt, error = self._attempt, self._original.error
        if (doubt := self._doubt(DoubtKind.GROWTH)) and self._fills_spuriously():
            return skip_search(doubts=(doubt,))
        alarms = self._get_numbers(self._part.stop_at)
        untold = limits.untold - alarms if attempt.traces else frozenset(self._numbers)
        found = self._explore(replace(limits, enough=limits.enough | alarms, untold=untold), watch)
        s = found.statistics
        # A stopped search keeps a range error that lifts, unless it is an alarm or has no trace.
        must_confirm = not s.stopped or error in alarms or not attempt.traces
        if (
            error in found.decided
            and must_confirm
            and (doubt := self._doubt(DoubtKind.RANGE_ERROR))
        ):
            return replace(skip_search(doubts=(doubt,)), statistics=s, notes=found.notes)
        if alarms.isdisjoint(found.decided):
            outcome = self._lift_runs(found, untold)
        else:
            s = replace(s, complete=False, stopped=s.stopped or FIRST_FOUND)
            outcome = self._lift_runs(replace(found, statistics=s), untold, Doubt(DoubtKind.ALARM))
        return outcome.doubt(*self._find_doubts(outcome, limits.aside))

    def decide_liveness(self, limits: Limits, watch: Watcher, *, fair: bool) -> Outcome:
        """Temporal properties stay unknown if the search is incomplete or meets a range error, or if
        their lassos are not confirmed. The search then proves no safety property either.
        """
        whole = decide_reduced(
            self._original, self._machine, self._part, self._lifter, limits, fair=fair
        )
        none = frozenset[int]()
        own = replace(limits, enough=none, aside=none, untold=frozenset(self._numbers))
        found = self._explore(own, watch, whole)
        s, checked = found.statistics, found.temporal or TemporalResults({})
        results = {self._numbers[n]: result for n, result in checked.found.items()}
        for result in results.values():
            if cause_of(result.note) in LIMITS:  # reached while looking for cycles
                s = replace(s, complete=False, stopped=result.note)
        asked = {self._numbers[n] for n, prop in temporal(self._part.system) if prop.form}
        decided = (n for n, result in results.items() if result.verdict is not Verdict.UNKNOWN)
        unknown = frozenset(asked.difference(decided))
        found = replace(found, statistics=s, temporal=replace(checked, found=results))
        probes = dict.fromkeys(found.decided.keys() & limits.untold, NOT_TOLD)
        ledger = record_search(found, {} if unknown else self._asked, self._part, probes)
        doubt = Doubt(DoubtKind.SPURIOUS_RUN, list_switches(self._part.applied), properties=unknown)
        doubts = (doubt,) if unknown and not s.stopped else ()
        return Outcome(ledger, s, graph_note=checked.note, doubts=doubts)

    def _fills_spuriously(self) -> bool:
        name = self._names[self._original.error]
        adds_runs = any(
            name not in r.exact for r in self._part.applied if r.answers(DoubtKind.GROWTH)
        )
        run = find_filling_run(self._machine) if adds_runs else None
        return run is not None and isinstance(self._lifter.lift_path(run, name), Spurious)

    def _explore(self, limits: Limits, watch: Watcher, whole: Whole | None = None) -> Explored:
        """Search in the numbers of the reduced system. The runs are not lifted yet."""
        attempt, own = self._attempt, self._translate
        wanted = own(attempt.properties | ({self._original.error} if whole else set()))
        limits = replace(
            limits, enough=own(limits.enough), aside=own(limits.aside), untold=own(limits.untold)
        )

        def report(now: Progress) -> None:
            find_run = now.find_run and partial(self._lift_early, now.find_run, limits.untold)
            watch(replace(self._renumber(now), find_run=find_run))

        if attempt.reason is Reason.RANDOM:
            found = run_randomly(self._machine, replace(attempt, properties=wanted), limits, report)
        else:
            found = tiers.search(
                self._machine,
                wanted,
                attempt.config,
                limits=limits,
                to_the_end=attempt.liveness,
                watch=report,
                symmetric=self._part.hints.symmetric,
                whole=whole,
            )
        return replace(found, decided={self._numbers[n]: run for n, run in found.decided.items()})

    def _lift_early(self, find_run: FindRun, untold: frozenset[int], number: int) -> Run | None:
        """Lift a run while the search goes on. Doubts about it are left to the end of the search."""
        own = self._numbers.index(number)
        with suppress(ReductionError, ReplayError):
            if own not in untold and number != self._original.error and (run := find_run(own)):
                lifted = self._lifter.lift(run, self._names[number])
                return None if isinstance(lifted, Spurious) else lifted
        return None

    def _renumber(self, now: Progress) -> Progress:
        if isinstance(now, SliceProgress):
            now = replace(now, milestones=tuple(map(self._renumber, now.milestones)))
        return replace(now, decided=frozenset(self._numbers[n] for n in now.decided))

    @overtime()
    def _lift_runs(self, found: Explored, untold: frozenset[int], *before: Doubt) -> Outcome:
        error, runs, doubts = self._original.error, {}, list(before)
        for number, run in found.decided.items():
            lifted = NOT_TOLD if number in untold else self._lifter.lift(run, self._names[number])
            if not isinstance(lifted, Spurious):
                runs[number] = lifted
            elif number == error:  # it hides steps, so nothing is proved
                everything = self._attempt.properties.union(self._numbers)
                doubts.append(Doubt(DoubtKind.SPURIOUS_RUN, lifted.suspects, properties=everything))
            elif number in self._attempt.properties:
                alone = frozenset({number})
                doubts.append(Doubt(DoubtKind.SPURIOUS_RUN, lifted.suspects, properties=alone))
        outcome = summarise(found, record_search(found, self._asked, self._part, runs))
        return replace(outcome, pump=found.pump and self._lift_pump(found.pump)).doubt(*doubts)

    def _lift_pump(self, pump: Pump) -> Pump | None:
        """Where a reduction may cause growth, the original must be seen to grow too."""
        name = self._names[self._original.error]
        if not self._doubt(DoubtKind.GROWTH):
            path = self._lifter.lift_path(pump.run, name)
            return None if isinstance(path, Spurious) else Pump(path, pump.start)
        with suppress(ReductionError):  # the doubt about the growth names the suspects
            if not isinstance(path := self._lifter.lift_path(pump.run, name), Spurious):
                return find_pump(self._original, path.states)
        return None

    def _find_doubts(self, found: Outcome, probes: frozenset[int]) -> Iterator[Doubt]:
        """The doubts about how a search ended."""
        s, runs = found.statistics, found.ledger.runs
        is_open = not self._attempt.properties - probes <= runs.keys()
        holds = {
            DoubtKind.GROWTH: s.cause is Cause.UNBOUNDED_CHANNEL and not found.pump,
            DoubtKind.HIDDEN_STATES: s.complete and is_open and self._original.error in runs,
        }
        return filter(None, (self._doubt(kind) for kind, applies in holds.items() if applies))

    def _doubt(self, kind: DoubtKind) -> Doubt | None:
        """Return a doubt about the whole result, if some reduction has a fallback for it."""
        suspects = list_switches(record for record in self._part.applied if record.answers(kind))
        return Doubt(kind, suspects) if suspects else None

    def _get_numbers(self, names: Collection[str]) -> frozenset[int]:
        return frozenset(number for number in self._numbers if self._names[number] in names)

    def _translate(self, numbers: frozenset[int]) -> frozenset[int]:
        return frozenset(own for own, number in enumerate(self._numbers) if number in numbers)
