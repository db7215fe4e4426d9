"""What the search does not decide: laws are tried, scenarios are enacted."""

from __future__ import annotations

import math
from collections.abc import Callable

from dsmc.backends.python.laws import Cases
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import no_overtime
from dsmc.checker.results import Findings, Tried
from dsmc.engine.outcome import Verdict
from dsmc.engine.search import INTERRUPTED
from dsmc.engine.stop import Cause, stop_of
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.ops import RangeError
from dsmc.ir.show import show
from dsmc.ir.types import Value
from dsmc.traces.scenario import Enacted, enact

#: Without other limits a scenario looks at no more states than this.
SCENARIO_STATES = 1_000_000
#: So many values of a law are tried sooner than a solver answers.
FEW = 100_000
_WRONG_PROOF = "warning[D825]: the proof by Z3 failed its audit"


class Apart:
    """Within a number of states (0 or None: the usual one), and as long as there are `seconds_left` (None:
    without an end).
    """

    def __init__(
        self, machine: PythonMachine, states: int | None, seconds_left: Callable[[], float | None]
    ) -> None:
        self._machine = machine
        self._states = states or SCENARIO_STATES
        self._seconds_left = seconds_left

    def look(self, found: Findings) -> None:
        """Add what is found of each law and scenario to the findings."""
        for number, prop in enumerate(self._machine.system.properties):
            if isinstance(prop, y.Law | y.Scenario):
                self._look(number, prop, found)

    def _out_of_time(self) -> bool:
        left = self._seconds_left()
        return left is not None and left <= 0

    def _look(self, number: int, prop: y.Law | y.Scenario, found: Findings) -> None:
        if found.explored.statistics.cause is Cause.INTERRUPTED:
            found.tried[number] = Tried(Verdict.UNKNOWN, INTERRUPTED)
            return
        try:
            with no_overtime():
                if isinstance(prop, y.Law):
                    found.tried[number] = self._law(prop)
                else:
                    found.enacted[number] = self._enacted(prop)
        except (KeyboardInterrupt, MemoryError) as error:
            found.tried[number] = Tried(Verdict.UNKNOWN, stop_of(error))

    def _law(self, law: y.Law) -> Tried:
        """All values are tried; of very many a solver is asked before."""
        cases = Cases(self._machine.system, law)
        if (asked := self._asked(law, cases)) is not None:
            return asked
        try:
            for values in cases.counterexamples():
                if values is not None:
                    return _refuted(law, values)
                if self._out_of_time():
                    return Tried(Verdict.UNKNOWN, "the time ran out")
        except RangeError as error:
            return Tried(Verdict.UNKNOWN, f"undefined for some values: {error.reason}")
        return Tried(Verdict.HOLDS)

    def _asked(self, law: y.Law, cases: Cases) -> Tried | None:
        """What a solver says, if it is worth asking and knows; a counterexample of it is tried."""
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
            return Tried(Verdict.HOLDS, "proved")
        if cases.is_true(values):
            return None
        tried = _refuted(law, values)
        return replace(tried, note=f"{tried.note}; {_WRONG_PROOF}") if is_proved else tried

    def _enacted(self, scenario: y.Scenario) -> Enacted:
        return enact(
            self._machine,
            scenario,
            within=lambda n: n <= self._states and not self._out_of_time(),
        )


def _refuted(law: y.Law, values: dict[str, Value]) -> Tried:
    told = ", ".join(f"{p.name} = {show(p.type, values[p.name])}" for p in law.params)
    return Tried(Verdict.VIOLATED, f"false for {told}")
