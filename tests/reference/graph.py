"""The reachable states of a spec, and the steps between them."""

from dsmc.ir.ops import RangeError
from tests.reference import roles, statements  # noqa: F401 - `statements` fills its table
from tests.reference.dispatch import TooLarge
from tests.reference.expressions import Context, evaluate
from tests.reference.state import FAULT, WORK


class Graph:
    """States are numbered. `steps[n]` lists (step, target) pairs; a range error has no target."""

    def __init__(self, spec, max_states, is_constrained=True):
        self.spec, self.max_states = spec, max_states
        self.is_constrained = is_constrained
        self.states, self.numbers, self.steps = [], {}, []
        #: The states that fail an `explore while`. They have no steps.
        self.outside = set()
        try:
            runs = roles.list_initial_runs(spec)
            self.has_range_error = any(run.has_failed for run in runs)
        except RangeError:
            runs, self.has_range_error = [], True
        self.lacks_initial = self.has_range_error
        runs = [run for run in runs if not run.has_failed]
        self.failures = {name for run in runs for name in run.failures}
        self.initial = {self.add(run.state) for run in runs}
        for number, state in enumerate(self.states):
            steps = [] if number in self.outside else roles.list_steps(spec, state)
            self.steps.append([(step, step.state and self.add(step.state)) for step in steps])
            self.has_range_error |= any(step.state is None for step in steps)
            self.failures.update(name for step in steps for name in step.failures)

    def add(self, state):
        number = self.numbers.setdefault(state, len(self.states))
        if number == len(self.states):
            if number >= self.max_states:
                raise TooLarge(f"more than {self.max_states} states")
            self.states.append(state)
            if self.is_constrained and not is_inside(self.spec, state):
                self.outside.add(number)
        return number

    def list_inside(self):
        return [number for number in range(len(self.states)) if number not in self.outside]

    def list_changes(self, number):
        return [step for step, target in self.steps[number] if target != number]

    def list_quiescent(self):
        inside = self.list_inside()
        return [n for n in inside if all(step.kind != WORK for step in self.list_changes(n))]

    def list_recoverable(self, goals):
        """Return the states from which work leads to one of some states, or to a range error."""
        found = set(goals)
        size = None
        while size != len(found):
            size = len(found)
            for number in reversed(range(len(self.states))):
                work = [target for step, target in self.steps[number] if step.kind == WORK]
                if None in work or not found.isdisjoint(work):
                    found.add(number)
        return found

    def judge_at_rest(self, judge, *, is_never_stuck):
        """Return the answers of `judge` in the quiescent states.

        A stuck state adds False. One whose ways out, if any, leave the bound adds None.
        """
        answers = {judge(self.states[number]) for number in self.list_quiescent()}
        if is_never_stuck:
            inside = self.list_inside()
            goals = {n for n, state in enumerate(self.states) if judge(state) is not False}
            if not self.list_recoverable(goals | self.outside).issuperset(inside):
                answers.add(False)
            elif not self.list_recoverable(goals).issuperset(inside):
                answers.add(None)
        return answers

    def list_stuck(self):
        """Return the states that only a fault can change."""
        inside = self.list_inside()
        return [n for n in inside if all(step.kind == FAULT for step in self.list_changes(n))]


def is_inside(spec, state):
    try:
        return all(evaluate(c.node.condition, Context(c.scope, state)) for c in spec.constraints)
    except RangeError:
        return False
