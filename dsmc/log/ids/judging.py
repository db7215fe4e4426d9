"""Finds the properties that the run of each id violates. Most ids repeat the run of an earlier one.

An id's script is not all that happens to it. A crash after its last line may erase its entries, for example.
So the steps that the merge adds to a script, or changes, are judged as well, and so is the state in which
the merge leaves the id.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable, Sequence

from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.engine.machine import State
from dsmc.ir.history import RECOVERED
from dsmc.ir.system import Kind
from dsmc.log.end_rules import EndRules
from dsmc.log.ending import EndSearch
from dsmc.log.guarantees import GuaranteeJudge
from dsmc.log.ids.splitting import Split
from dsmc.log.raw import get_target
from dsmc.log.replay import Replay, find_violations, list_steps
from dsmc.log.report import UncheckedProperty
from dsmc.log.search import limit_states
from dsmc.log.whole import SystemChecker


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


class EndJudge:
    """Decides whether each id has an end (see `end_rules.py`) that spends none of the shared budgets."""

    def __init__(
        self, single: SystemChecker, split: Split, max_states: int | None, *, is_final: bool
    ) -> None:
        self._single = single
        self._split = split
        self._max_states = limit_states(split.whole, max_states)
        self._is_final = is_final
        self._merged_rules = self._make_rules(single, single.id_actions)
        self._script_rules: EndRules | None = None
        #: The results by the identity of a run, and by its actions, history and last state.
        self._by_run: dict[int, bool] = {}
        self._by_summary: dict[Hashable, bool] = {}

    def _make_rules(self, checker: SystemChecker, id_actions: Collection[int]) -> EndRules:
        return EndRules(
            checker.machine, checker.choices, id_actions, is_final=self._is_final, may_spend=False
        )

    def can_end_merged(self, owner: int, state: State) -> bool:
        """Judge the state in which the merge leaves an id. It has no observers."""
        self._single.offer_values(self._split.select(owner))
        return EndSearch(self._merged_rules, self._max_states).find_tail(state) is not None

    def can_end_script(self, owner: int, run: Replay) -> bool:
        """Judge the script of an id, with the observers."""
        if id(run) not in self._by_run:
            judge = self._single.judge
            summary = (judge.summarise(run), run.states[-1]) if judge else id(run)
            if summary not in self._by_summary:
                self._by_summary[summary] = self._search_end(owner, run)
            self._by_run[id(run)] = self._by_summary[summary]
        return self._by_run[id(run)]

    def _search_end(self, owner: int, run: Replay) -> bool:
        if self._single.judge:
            self._single.offer_values(self._split.select(owner))
        elif not self._merged_rules.drops_copies(run):
            return True  # without observers, `can_end_merged` has judged everything

        observed = self._single.observe(run)
        if observed is None:
            return False
        checker, run = observed
        # A script stops before the later lines without an id, so it owes none of them.
        every_action = range(len(checker.system.actions))
        self._script_rules = self._script_rules or self._make_rules(checker, every_action)
        ended = EndSearch(self._script_rules, self._max_states).continue_run(run)
        if ended is None or self._script_rules.drops_copies(ended):
            return False
        return not checker.has_undecided_history(ended) and not self._awaits_restart(checker, ended)

    def _awaits_restart(self, checker: SystemChecker, run: Replay) -> bool:
        """Could a restart among the later lines make a guarantee ask more than it does of a script?"""
        guarantees = checker.system.observed_guarantees
        if not self._is_final or all(RECOVERED not in promise.words for promise in guarantees):
            return False
        actions = enumerate(checker.system.actions)
        restarts = (number for number, action in actions if action.origin.kind is Kind.RECOVERY)
        return any(list_steps(checker.machine, number, run.states[-1]) for number in restarts)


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
