"""Runs the methods for stuck states, and alone decides what their findings are worth.

It accepts a proof only if the conditions of `methods` are met, and it and its reductions pass their
audits. It accepts a suspect run only once the validator has confirmed it. Otherwise it refines the setting
as the method suggests, and runs that again while the budget lasts.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from dsmc.base.frozen import Frozen, replace
from dsmc.base.work import add_work, is_out_of_work, limit_work, measure_work
from dsmc.checker.expectations import list_expected_lengths
from dsmc.checker.nested import CheckContext
from dsmc.checker.plan.requests import AuditRequest
from dsmc.checker.results import Aim, LogEntry
from dsmc.checker.run.context import Cost, measure_cost
from dsmc.checker.run.incidents import report_failed_proof, warn
from dsmc.checker.strategies.stuck.abstraction import Abstraction
from dsmc.checker.strategies.stuck.counterexamples import (
    Counterexample,
    confirm_stuck,
    get_explorer,
)
from dsmc.checker.strategies.stuck.graphs import TOO_WIDE
from dsmc.checker.strategies.stuck.hunting import guess_by_random_runs
from dsmc.checker.strategies.stuck.methods import (
    Audit,
    Condition,
    Doubt,
    Findings,
    Loops,
    Method,
    Outcome,
    Refinement,
    Setting,
    StuckQuestion,
    Suspect,
    Task,
    find_obstacle,
    find_unmet_condition,
)
from dsmc.engine import doubts
from dsmc.engine.doubts import ReductionError
from dsmc.engine.outcome import Statistics
from dsmc.engine.stop import Cause, Stop
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions

#: The label of its attempts in the log.
LABEL = "stuck states"
#: Unless a loop of work has been seen, only this share of a budget is used.
_SHARE_WITHOUT_LOOP = 0.75
#: The work of the reference engine for one state, when it confirms a guess.
_CONFIRMING_WORK = 0.0002
#: The random runs for one unit of work. A run that seems stuck is rare, and may use several units more.
_RUNS_PER_WORK = 160
_CONFIRMING_FACTOR = 6


class Proof(NamedTuple):
    """What a report needs to know of the proof of a property. It is plain data, which can be cached."""

    #: The name of its method.
    method: str
    #: Whether it is valid only if the property holds at rest.
    needs_rest: bool
    #: As in the `Findings` of that method.
    fails_assertion: bool
    note: str


class StuckAnswer(Frozen):
    """The result for one property: a counterexample, a proof, or a doubt."""

    counterexample: Counterexample | None = None
    #: Unless its method is exempt, it is valid only if the property holds at rest.
    proof: Proof | None = None
    #: Why the question is undecided.
    doubt: str = ""
    #: Whether a run was seen to stay busy forever, by work alone or because of faults.
    is_endless: bool = False
    #: The titles of the steps of a loop on which the condition is or turns false, if one was seen.
    failing_loop: tuple[str, ...] = ()
    #: The same for a loop after which the condition can never stay true.
    unsettled_loop: tuple[str, ...] = ()

    @property
    def always_settles(self) -> bool:
        """Whether it has a proof, and no loop that the stricter reading of `quiescent` would report."""
        return self.proof is not None and not self.unsettled_loop


class Driver:
    """The answers to one question so far, with the setting and the budget for further methods."""

    def __init__(self, check: CheckContext, question: StuckQuestion) -> None:
        self._check = check
        self._question = question
        abstraction = Abstraction(question.program, question.system)
        self.setting = Setting(abstraction, _choose_reductions(check, question))
        names = (*question.names, *question.passengers)
        self.answers = dict.fromkeys(names, StuckAnswer(doubt=Doubt.NOT_EXAMINED))
        self.has_seen_loop = False
        #: Whether the last graph of the whole program was fully examined, so that no search would show more.
        self.has_whole_graph = False
        #: The work that has been charged to the budget.
        self._spent = 0.0
        #: For each property, the runs that `follow_guesses` will try.
        self._guesses: dict[str, Iterable[Suspect]] = {}

    @property
    def open(self) -> tuple[str, ...]:
        """The names of the undecided properties, without the passengers."""
        return self._list_undecided(self._question.names)

    def _list_undecided(self, names: Iterable[str]) -> tuple[str, ...]:
        return tuple(name for name in names if self.answers[name].doubt)

    @property
    def seems_endless(self) -> bool:
        """Messages may also pile up because of a plain action, but usually they are retries."""
        return self.has_seen_loop or bool(self.setting.abstraction.merged)

    @property
    def work_left(self) -> float:
        """What remains of the budget."""
        return self._budget - self._spent

    @property
    def _budget(self) -> float:
        share = 1 if self.seems_endless else _SHARE_WITHOUT_LOOP
        return share * self._question.work

    def merge(self, growing: frozenset[str]) -> None:
        """Merge the kinds of message that the check at rest has seen to pile up."""
        self.setting = _refine(self.setting, [Refinement(growing)]) or self.setting

    def give_up(self, reason: str) -> None:
        """Say why the open properties stay undecided."""
        for name in self.open:
            self.answers[name] = replace(self.answers[name], doubt=reason)

    def apply(self, method: Method, work: float = math.inf) -> Findings | None:
        """Run a method with at most some `work` at a time, and again for as long as a refinement may help.

        It examines the open properties. Return its last findings.
        """
        setting = self.setting
        spent = 0.0 if method.is_aside else self._spent
        findings = None
        while names := self.open:
            work_left = self._budget - spent
            if not method.is_general and (
                work_left <= 0 or find_obstacle(method, setting.abstraction)
            ):
                break
            if method.takes_passengers:
                names += self._list_undecided(self._question.passengers)
            task = Task(self._check, self._question, names, setting, min(work, work_left))
            findings, cost = self._run(method, task)
            spent += cost
            if findings is None:
                break

            outcomes = findings.outcomes
            refined = _refine(setting, [outcomes[name].refinement for name in self.open])
            if refined and method.is_aside and findings.is_growing:
                spent = 0.0  # an infinite graph uses up any budget
            if refined is None or spent >= self._budget:
                break
            setting = refined

        if not method.is_aside:
            self.setting = setting
            self._spent = spent
        return findings

    def follow_guesses(self, work: float) -> None:
        """Try to confirm the runs that the methods have only guessed, within some work for each property.

        That is only a try, so it leaves the budget of the methods as it is.
        """
        for name in self.open:
            if (guesses := self._guesses.pop(name, None)) is not None:
                self._follow(name, guesses, work, "trapped states")

    def hunt(self, work: float) -> None:
        """Look for a stuck state at the end of random runs, as many as some work pays for."""
        runs = math.ceil(_RUNS_PER_WORK * work)
        for name in self.open:
            guesses = guess_by_random_runs(self._check.job, self.setting.abstraction, name, runs)
            self._follow(name, guesses, _CONFIRMING_FACTOR * work, "random runs")

    def _follow(self, name: str, guesses: Iterable[Suspect], work: float, description: str) -> None:
        """Record and log the first guess that is stuck, if there is one."""
        # Such a run is seldom a shortest one, which is what an `expect` line counts.
        if list_expected_lengths(self._check.job, name):
            return
        began = measure_cost()
        try:
            found = self._confirm_guesses(name, guesses, min(work, self._budget))
        except ReductionError as error:
            self._check.runner.add_warning(warn(error.doubt))
            found = None
        cost = measure_cost(began)
        if found:
            self._record_counterexample(name, found._replace(is_shortest=False))
            self._log(description, cost, decided=(name,), summary="one is stuck")
        else:
            self._log(description, cost, summary="none is confirmed")

    def _confirm_guesses(
        self, name: str, guesses: Iterable[Suspect], work: float
    ) -> Counterexample | None:
        """Return the first guess that is stuck. The `work` pays for building and for confirming them."""
        with limit_work(work) as allowance:
            for guess in guesses:
                explorer = get_explorer(guess, name)
                known = explorer.count_states()
                affordable = (allowance.end - measure_work()) / _CONFIRMING_WORK
                with explorer.limit_states(affordable):
                    found = confirm_stuck(guess, name)
                add_work(_CONFIRMING_WORK * (explorer.count_states() - known))
                if found or is_out_of_work():
                    return found
        return None

    # ------------------------------------------------------------ one run of a method

    def _run(self, method: Method, task: Task) -> tuple[Findings | None, float]:
        """Run a method once, and record and log what follows. Return its findings and their work."""
        began = measure_cost()
        try:
            findings = self._examine(method, task)
        except ReductionError as error:
            self._check.runner.add_warning(warn(error.doubt))
            # A method that is itself a reduction then declines.
            setting = task.setting._replace(reductions=NO_REDUCTIONS)
            findings = self._examine(method, task._replace(setting=setting))
        if findings is None:
            return None, 0.0
        cost = measure_cost(began)
        self._check.runner.countdown.add_work(cost.work)  # it knows of the graph's work already
        cost = Cost(cost.seconds, cost.work + findings.graph_work)

        was_open = self._list_undecided(task.names)
        self._record(method, task.setting.abstraction, findings)
        decided = tuple(name for name in was_open if not self.answers[name].doubt)
        if findings.graph:
            self._log(method.name, cost, decided=decided, graph=findings.graph)
        elif method.is_logged:
            summary = "proved" if decided else "not proved"
            self._log(method.name, cost, decided=decided, summary=summary)
        return findings, cost.work

    def _examine(self, method: Method, task: Task) -> Findings | None:
        """Return the findings of a method, once its proofs and the reductions behind them are audited."""
        findings = method.examine(task)
        if findings is None or find_unmet_condition(method, task.setting.abstraction, findings):
            return findings
        if any(outcome.is_proved for outcome in findings.outcomes.values()):
            for audit in findings.audits:
                self._audit(audit)
        outcomes = {name: self._test_proof(outcome) for name, outcome in findings.outcomes.items()}
        return replace(findings, outcomes=outcomes)

    def _test_proof(self, outcome: Outcome) -> Outcome:
        """Return an outcome, without its proof if that fails its own audit."""
        if not (outcome.is_proved and self._check.options.audit_length):
            return outcome
        for test in outcome.tests:
            if failure := test():
                defect = doubts.Doubt(doubts.DoubtKind.FAILED_AUDIT, detail=failure)
                self._check.runner.add_warning(report_failed_proof(ReductionError(defect)))
                return Outcome(doubt=Stop(Cause.FAILED_AUDIT, detail=failure))
        return outcome

    def _audit(self, audit: Audit) -> None:
        """Test some reductions on random runs. Raises `ReductionError` if one fails."""
        length = self._check.options.audit_length
        if not (length and audit.switches):
            return
        from dsmc.backends.accelerated.wide import build_machine
        from dsmc.checker.run.audits import run_audit

        request = AuditRequest(
            frozenset(), audit.switches, transitions=0, parts=audit.parts, length=length
        )
        outcome, _ = run_audit(build_machine(audit.system), request, audit.claims, seed=0)
        if outcome.doubts:
            raise ReductionError(outcome.doubts[0])

    def _record(self, method: Method, abstraction: Abstraction, findings: Findings) -> None:
        """Turn findings into answers. Nothing else accepts a proof."""
        self.has_seen_loop |= findings.has_loop
        if method.is_general and findings.graph:
            self.has_whole_graph = findings.graph.complete and not findings.needs_more_work
        unmet = find_unmet_condition(method, abstraction, findings)

        for name, outcome in findings.outcomes.items():
            if outcome.loops:
                self._record_loops(name, outcome.loops)
            if outcome.guesses:  # those of a finer setting are the better ones
                earlier = self._guesses.get(name, ())
                self._guesses[name] = itertools.chain(outcome.guesses, earlier)

            answer = self.answers[name]
            # The reading of a passenger looks for its own counterexample.
            suspect = None if name in self._question.passengers else outcome.suspect
            if suspect and (found := confirm_stuck(suspect, name)):
                self._record_counterexample(name, found)
            elif outcome.is_proved and not unmet:
                is_endless = answer.is_endless or self.has_seen_loop
                proof = Proof(
                    method.name,
                    needs_rest=method.needs(Condition.HOLDS_AT_REST),
                    fails_assertion=findings.fails_assertion,
                    note=findings.note,
                )
                self.answers[name] = replace(answer, proof=proof, doubt="", is_endless=is_endless)
            elif method.is_general and answer.doubt:  # another one may have decided it in a pause
                self.answers[name] = replace(answer, doubt=_choose_doubt(outcome, unmet))

    def _record_counterexample(self, name: str, found: Counterexample) -> None:
        answer = self.answers[name]
        self.answers[name] = replace(answer, counterexample=found, proof=None, doubt="")

    def _record_loops(self, name: str, loops: Loops) -> None:
        earlier = self.answers[name]
        self.answers[name] = replace(
            earlier,
            is_endless=self.has_seen_loop or loops.can_fail_forever,
            failing_loop=loops.failing or earlier.failing_loop,
            unsettled_loop=loops.unsettled,
        )

    def _log(
        self,
        description: str,
        cost: Cost,
        *,
        decided: tuple[str, ...] = (),
        graph: Statistics | None = None,
        summary: str = "",
    ) -> None:
        entry = LogEntry(
            reason="stuck",
            description=description,
            variant=LABEL,
            seconds=cost.seconds,
            statistics=graph,
            prepared=summary,
            work=cost.work,
            decided=decided,
            aim=Aim.STUCK_STATES,
        )
        self._check.runner.log.append(entry)
        self._check.runner.explaining.total += cost.work


def _choose_doubt(outcome: Outcome, unmet: str) -> str:
    """Return the reason to show. An unmet condition comes first, unless the method has a more telling one."""
    if outcome.doubt in (Doubt.UNCONFIRMED, TOO_WIDE):
        return outcome.doubt
    return unmet or outcome.doubt


def _refine(setting: Setting, wishes: Sequence[Refinement]) -> Setting | None:
    """Return the setting with the first of these changes that is possible, from the cheapest one on."""
    abstraction = setting.abstraction
    growing = frozenset(kind for wish in wishes for kind in wish.growing)
    misleading = frozenset(kind for wish in wishes for kind in wish.misleading)
    better = abstraction.merge(growing) or abstraction.withdraw(misleading)
    if better is None and any(wish.needs_counts for wish in wishes):
        better = abstraction.make_finer()
    if better:
        return setting._replace(abstraction=better)

    fewer = setting.reductions.without(switch for wish in wishes for switch in wish.hiding)
    return None if fewer == setting.reductions else setting._replace(reductions=fewer)


def _choose_reductions(check: CheckContext, question: StuckQuestion) -> Reductions:
    """Return the allowed reductions. Local steps are merged only if the verdicts are all that matters.

    Merging can turn a loop into a step that changes nothing, and the stricter reading of `quiescent`
    reports loops. It also changes which stuck state is the nearest, and so the length of the trace.
    """
    allowed = check.options.reductions
    expects_lengths = any(list_expected_lengths(check.job, name) for name in question.names)
    if question.reports_loops or question.passengers or expects_lengths:
        return allowed.without(("local_steps",))
    return allowed
