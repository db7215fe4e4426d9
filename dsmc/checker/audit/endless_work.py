"""Test the claim that every run of work ends, which a reduced search has made about the original system.

A test takes a random run from an initial state, with faults and requests, and continues it with work alone.
If that work returns to a state, it can go on forever, so some reduction has hidden a loop. Other tests of
the audit may begin in invented states, but this claim is only about the reachable ones.
"""

from __future__ import annotations

from contextlib import suppress
from random import Random

from dsmc.checker.audit.effort import Effort, OverrunError, scale_effort
from dsmc.checker.audit.stepping import Stepper
from dsmc.engine.growing import EnoughError
from dsmc.ir.system import System

#: The most steps of any kind before work alone goes on, and the most steps of that work.
_MOST_FIRST_STEPS = 20
_MOST_WORK_STEPS = 100


def find_endless_work(system: System, length: int) -> str:
    """Describe a loop of work on a random run, or return "" if none has one. `length` scales the effort."""
    effort = Effort(length * scale_effort(system))
    stepper = Stepper(system, effort)
    random = Random(0)  # noqa: S311
    work = [number for number, action in enumerate(system.actions) if action.origin.kind.is_work]

    with suppress(EnoughError):  # it ends the tests once the effort is spent
        while True:
            effort.spend(1)
            effort.begin_test()
            with suppress(OverrunError):
                first_steps = random.randint(0, _MOST_FIRST_STEPS)
                initial = stepper.draw_initial(random)
                start = stepper.walk(initial, stepper.all_actions, first_steps, random).last
                run = stepper.walk(start, work, _MOST_WORK_STEPS, random)
                if len(set(run.states)) < len(run.states):
                    return "a random run has a loop of work, although the reduced search has none"
    return ""
