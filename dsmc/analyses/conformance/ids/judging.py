"""Finds the properties that the run of each id violates. Most ids repeat the run of an earlier one.

An id's script is not all that happens to it. A crash after its last line may erase its entries, for example.
So the steps that the merge adds to a script, or changes, are judged as well.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from dsmc.analyses.conformance.guarantees import GuaranteeJudge
from dsmc.analyses.conformance.ids.splitting import Split
from dsmc.analyses.conformance.raw import get_target
from dsmc.analyses.conformance.replay import Replay, find_violations
from dsmc.analyses.conformance.report import UncheckedProperty
from dsmc.analyses.conformance.whole import SystemChecker
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.engine.machine import State


class ScriptJudge:
    """Judges runs of the system with one id, and remembers the results."""

    def __init__(self, single: SystemChecker, split: Split) -> None:
        self._single = single
        self._split = split
        #: The violated properties by the identity of a run, which its script keeps alive.
        self._by_run: dict[int, list[str]] = {}
        #: The violated guarantees by the history of a run.
        self._by_history: dict[Hashable, list[str]] = {}
        #: The guarantees that could not be judged on some run, by name.
        self.unchecked: dict[str, UncheckedProperty] = {}

    def list_violated(self, owner: int, run: Replay) -> list[str]:
        """Return the names of the properties that the run of an id violates."""
        if id(run) not in self._by_run:
            names = [prop.name for prop, _ in find_violations(self._single.machine, run)]
            if judge := self._single.judge:
                names += self._judge_guarantees(judge, owner, run)
            self._by_run[id(run)] = names
        return self._by_run[id(run)]

    def _judge_guarantees(self, judge: GuaranteeJudge, owner: int, run: Replay) -> list[str]:
        history = judge.summarise(run)
        if history not in self._by_history:
            self._single.offer_values(self._split.select(owner))
            judgement = judge.judge(run)
            self._by_history[history] = [prop.name for prop, _ in judgement.violations]
            self.unchecked |= {prop.name: prop for prop in judgement.unchecked}
        return self._by_history[history]


class StepJudge:
    """Judges single steps of the system with one id. Guarantees have no events in a common step."""

    def __init__(self, machine: PythonMachine) -> None:
        self._machine = machine
        #: The ids that violate each property, by its name.
        self.violating: dict[str, set[int]] = {}

    def judge(self, ids: Sequence[int], source: State, step: RawStep) -> None:
        """Record the properties that some ids violate by taking a step from the same state."""
        run = Replay(states=[source, get_target(step)], positions=[], steps=[step])
        for prop, _ in find_violations(self._machine, run):
            self.violating.setdefault(prop.name, set()).update(ids)
