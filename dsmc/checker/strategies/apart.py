"""Checks the properties that no search decides: laws by cases, and scenarios by following them."""

from __future__ import annotations

import math
from collections.abc import Callable

from dsmc.backends.python.laws import Cases
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import enforce, no_overtime
from dsmc.checker.findings import Findings, SearchOutcome
from dsmc.checker.ledger import Entry, Ledger, Open, record_law, record_scenario
from dsmc.engine.stop import INTERRUPTED, Cause, catch_stop, cause_of
from dsmc.engine.time_left import TimeLeft
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.ops import RangeError
from dsmc.ir.protocol import Program
from dsmc.ir.show import show
from dsmc.ir.types import Value
from dsmc.traces.scenarios.enact import Enacted, enact

#: The state limit of a scenario, unless the user sets one.
SCENARIO_STATES = 1_000_000
#: A law with at most this many cases is enumerated faster than the solver answers.
FEW = 100_000
#: The part of the time limit that laws and scenarios may use before the search.
_EARLY_SHARE = 0.25
#: The same without a time limit.
_EARLY_SECONDS = 2.0
_WRONG_PROOF = "warning[D825]: the proof by Z3 failed its audit"


class Apart:
    """Checks the laws and scenarios of a system, within a state limit and the time that is left."""

    def __init__(
        self,
        program: Program,
        machine: PythonMachine,
        states: int | None,
        seconds_left: Callable[[], float | None],
    ) -> None:
        self._program = program
        self._machine = machine
        self._states = states or SCENARIO_STATES
        self._seconds_left = seconds_left
        self._enacted: dict[int, Enacted] = {}
        self._properties = {
            number: prop
            for number, prop in enumerate(machine.system.properties)
            if isinstance(prop, y.Law | y.Scenario)
        }
        self._decided: dict[int, Entry] = {}

    def check_early(self, notice: Callable[[str], None]) -> None:
        """Decide the quick ones before a search, which may leave them no time.

        A hard one must starve neither the search nor the others, so it waits for `check`.
        `notice` learns of Ctrl-C.
        """
        left = self._seconds_left()
        share = TimeLeft(_EARLY_SECONDS if left is None else left * _EARLY_SHARE)
        for number, prop in self._properties.items():
            is_last = number == max(self._properties)
            seconds = share(among=1 if is_last else 2)
            attempt = Apart(self._program, self._machine, self._states, TimeLeft(seconds))
            with enforce(seconds):
                entry = attempt._check_one(number, prop)

            if not isinstance(entry, Open):
                self._decided[number] = entry
                self._enacted |= attempt._enacted
            elif cause_of(entry.note) is Cause.INTERRUPTED:
                notice(INTERRUPTED)
                return

    def check(self, searched: SearchOutcome) -> Findings:
        """Add the laws and scenarios to the outcome of the searches."""
        is_interrupted = searched.statistics.cause is Cause.INTERRUPTED
        entries = dict(self._decided)
        for number, prop in self._properties.items():
            if number not in entries:
                entries[number] = (
                    Open(INTERRUPTED) if is_interrupted else self._check_one(number, prop)
                )
        return Findings(searched.add(Ledger(entries)), self._enacted)

    def _has_time(self) -> bool:
        left = self._seconds_left()
        return left is None or left > 0

    def _check_one(self, number: int, prop: y.Law | y.Scenario) -> Entry:
        with catch_stop() as caught, no_overtime():
            if isinstance(prop, y.Law):
                cases = Cases(self._machine.system, prop)
                return self._solve_law(prop, cases) or self._enumerate_law(prop, cases)
            self._enacted[number] = self._enact(prop)
            return record_scenario(prop, self._enacted[number])
        return Open(caught.reason)

    def _enact(self, scenario: y.Scenario) -> Enacted:
        def is_within_limits(states: int) -> bool:
            return states <= self._states and self._has_time()

        if not self._machine.system.enough:
            return enact(self._machine, scenario, within=is_within_limits)
        from dsmc.traces.scenarios.merged import enact_with_copies

        return enact_with_copies(self._program, self._machine, scenario, within=is_within_limits)

    def _enumerate_law(self, law: y.Law, cases: Cases) -> Entry:
        try:
            for values in cases.counterexamples():
                if values is not None:
                    return record_law(_describe_case(law, values))
                if not self._has_time():
                    return Open("the time ran out")
        except RangeError as error:
            return Open(f"undefined for some values: {error.reason}")
        return record_law(None)

    def _solve_law(self, law: y.Law, cases: Cases) -> Entry | None:
        """Ask the solver about a law with many cases. Its counterexample must evaluate to false."""
        if math.prod(t.size(p.type) or 0 for p in law.params) <= FEW:
            return None
        from dsmc.checker.audit.laws import audit_law
        from dsmc.smt.laws import refuted
        from dsmc.smt.solving import GaveUp
        from dsmc.smt.values import Unsupported

        try:
            left = self._seconds_left()
            values = refuted(self._machine.system, law, left and left / 2)
        except (GaveUp, Unsupported):
            return None
        is_proved = values is None
        if values is None and (values := audit_law(self._machine.system, law)) is None:
            return record_law(None, "proved")
        if cases.is_true(values):
            return None
        return record_law(_describe_case(law, values) + f"; {_WRONG_PROOF}" * is_proved)


def _describe_case(law: y.Law, values: dict[str, Value]) -> str:
    bindings = ", ".join(f"{p.name} = {show(p.type, values[p.name])}" for p in law.params)
    return f"false for {bindings}"
