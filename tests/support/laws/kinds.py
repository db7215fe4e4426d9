"""The law that "no further kinds" is true, with reductions and with a cached verdict.

An interpreter visits the states, and evaluates the invariant after every assignment.
"""

from __future__ import annotations

import dataclasses
from itertools import islice

from dsmc import Reductions
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.checker.details import Kind, classify_write
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.reduce.plan import at_once
from tests.support.declared import check
from tests.support.laws.law import AGREES, Law, differ
from tests.support.laws.subject import MAX_STATES, ORDINARY, strip_model
from tests.support.oracle import Now, Oracle

#: A key among the values of a state, which the interpreter carries through a step.
_CULPRIT = object()


class _Blaming(Oracle):
    def __init__(self, system, condition):
        super().__init__(system)
        self.condition = condition

    def step(self, statement, now):
        for after in super().step(statement, now):
            culprit = after.state.get(_CULPRIT)
            if isinstance(statement, s.Assign):
                holds = self.holds(self.condition, self.freeze(after.state))
                culprit = None if holds else culprit or statement
            yield dataclasses.replace(after, state=after.state | {_CULPRIT: culprit})


def enumerate_kinds(system, invariant):
    """Return the kinds of the steps that make an invariant false, and whether that is all of them.

    A check can be exhaustive although the channels grow forever, so the interpreter needs a limit.
    """
    oracle = _Blaming(system, invariant.expr)
    initial = oracle.initial()
    waiting = [state for state in initial if oracle.holds(invariant.expr, state)]
    kinds = {Kind()} if len(waiting) < len(initial) else set()
    seen = set(waiting)
    for state in islice(waiting, MAX_STATES):
        if not oracle.holds(system.within, state):
            continue
        for action in system.actions:
            instances = oracle.instances(action, Now(oracle.thaw(state), {}))
            for end in (end for now in instances for end in oracle.run(action.body, now)):
                target = oracle.freeze(end.state)
                if not oracle.holds(invariant.expr, target):
                    kinds.add(classify_write(action.origin, end.state[_CULPRIT]))
                elif target not in seen:
                    seen.add(target)
                    waiting.append(target)
    return kinds, len(waiting) <= MAX_STATES


def check_kinds(subject, rng):
    if "violated" not in subject.verdicts.values() or not subject.report.statistics.complete:
        return
    job = strip_model(subject.job)
    options = replace(ORDINARY, counterexamples=100)
    if rng.random() < 0.5:
        options = replace(options, reductions=at_once(Reductions()))
    else:
        assert subject.ordinary_report  # it fills the cache

    for result in check(job, options, cache=subject.cache, on_smaller=None).results:
        if not (isinstance(result.prop, y.Invariant) and result.has_more_kinds is False):
            continue
        system = compile_job(job, (result.name,))
        (invariant,) = (prop for prop in system.properties if prop.name == result.name)
        found, is_complete = enumerate_kinds(system, invariant)
        reported = {kind for kind, _ in result.counterexamples}
        wrong = found ^ reported if is_complete else found - reported
        yield differ("other kinds", f"{result.name}: {wrong}") if wrong else AGREES


LAWS = (
    Law(
        "kinds",
        'A report that says "no further kinds" has missed no kind of violation.',
        check_kinds,
        rate=0.2,
    ),
)
