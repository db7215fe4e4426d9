"""The search of one reduced system, with its results lifted to the original system."""

from __future__ import annotations

from dsmc.backends import tiers
from dsmc.backends.python.guided import GuidedMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.explicit.attempt import Attempt
from dsmc.engine.machine import State
from dsmc.engine.outcome import Explored, Limits, Pump, Run
from dsmc.engine.search import Progress, Watcher
from dsmc.ir.expr import conjunction
from dsmc.reduce.fault_schedules.schedules import Schedules
from dsmc.reduce.plan import Reduced
from dsmc.traces.duplicates import consume_messages
from dsmc.traces.expand import Expansion
from dsmc.traces.lift import lift, shows
from dsmc.traces.replay import ReplayError


class PartSearch:
    """Translates an attempt's property numbers into those of the part, and its runs back."""

    def __init__(self, original: PythonMachine, attempt: Attempt, part: Reduced) -> None:
        self._original, self._attempt, self._part = original, attempt, part
        order = part.order
        numbers = {p.name: n for n, p in enumerate(original.system.properties)}
        self._numbers = [numbers[p.name] for p in (order or part).system.properties]
        if order is not None and attempt.guided:
            order = order.led(self._translate(attempt.properties | {original.error}))
        within = conjunction([part.system.within, part.within])
        self._unordered = PythonMachine(replace(part.system, within=within))
        self._machine = self._unordered if order is None else GuidedMachine(order)

    def run(self, limits: Limits, watch: Watcher | None) -> Explored:
        """Search. Raises `ReplayError` if a run does not decide its property in the original."""
        attempt, own = self._attempt, self._translate
        untold = limits.untold if attempt.traces else frozenset(self._numbers)
        found = tiers.search(
            self._machine,
            own(attempt.properties),
            attempt.config,
            limits=replace(
                limits, enough=own(limits.enough), aside=own(limits.aside), untold=own(untold)
            ),
            to_the_end=False,
            watch=watch and (lambda now: watch(self._renumber(now))),
            symmetric=self._part.types,
        )
        decided = {self._numbers[n]: run for n, run in found.decided.items()}
        found = replace(found, decided=decided)
        if attempt.must_confirm(found, self._original.error):
            return found  # the plan discards it
        proven = frozenset(self._numbers if found.statistics.complete else ()).difference(decided)
        if self._part.pruned:
            proven &= attempt.properties | {self._original.error}
        rewriting, unconfirmed, inexact = self._part.rewriting, set(), set()
        for number in decided.keys() - untold:
            prop = self._original.system.properties[number]
            run = self._lift(decided.pop(number), prop.name)
            if rewriting and not rewriting.keeps_length(prop):
                inexact.add(number)
            if run is not None and shows(self._original, number, run):
                decided[number] = (
                    consume_messages(self._original, number, run) if self._part.late else run
                )
            elif number in inexact or self._part.any_order:
                unconfirmed.add(number)
            else:
                raise ReplayError(
                    f"the run that was found with reductions does not decide {prop.name}"
                )
        found = replace(found, not_shortest=frozenset(inexact - unconfirmed))
        pump = None
        if found.pump and not rewriting and (run := self._lift(found.pump.run)):
            pump = Pump(run, found.pump.start)
        return replace(found, pump=pump, proven=proven, unconfirmed=frozenset(unconfirmed))

    def _renumber(self, now: Progress) -> Progress:
        return replace(now, decided=frozenset(self._numbers[n] for n in now.decided))

    def _translate(self, numbers: frozenset[int]) -> frozenset[int]:
        return frozenset(own for own, number in enumerate(self._numbers) if number in numbers)

    @overtime()
    def _lift(self, run: Run, name: str = "") -> Run | None:
        """The run in the original system; None if the protocol reductions made it up."""
        if self._part.schedules is not None:
            run = _with_budgets(run, self._machine, self._unordered, self._part.schedules)
        rewriting, forgotten = self._part.rewriting, self._part.forgotten
        exact = not self._part.any_order
        if rewriting is None:
            return lift(self._original, self._unordered, forgotten, run, exact=exact)
        source = PythonMachine(rewriting.source)
        expanded = Expansion(source, self._unordered, rewriting, forgotten).expand(run, name)
        return expanded and lift(self._original, source, (), expanded, exact=exact)


def _with_budgets(
    run: Run, machine: PythonMachine, every: PythonMachine, schedules: Schedules
) -> Run:
    """A run under a schedule as one of the system with budgets."""

    def plain(state: State) -> State:
        return every.encode(schedules.plain(machine.decode(state)))

    target = None if run.target is None else plain(run.target)
    return replace(run, states=tuple(map(plain, run.states)), target=target)
