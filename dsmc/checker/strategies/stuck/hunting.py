"""Guesses where a run is stuck, by taking random runs.

Example: in a saga over two other protocols, one lost acknowledgement makes a coordinator resend forever. The
graph has millions of states before it shows that, but one random run in twenty ends there. Little work is
left at the end of a run, so it is cheap to find out whether any of it leads to the goal.

A guess is no verdict: the driver confirms it like any other run.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.limits import poll
from dsmc.base.work import add_work, is_out_of_work
from dsmc.checker.strategies.stuck.abstraction import Abstraction
from dsmc.checker.strategies.stuck.counterexamples import make_subject
from dsmc.checker.strategies.stuck.methods import Suspect
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.splitmix import SplitMix
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.traces.runs.validate import MERGE_MARKS

#: A run mostly ends far sooner, once no step changes its state.
_RUN_LENGTH = 500
#: A fault is tried in one of so many steps. Otherwise most runs would spend their budgets at once.
_STEPS_PER_FAULT = 30
#: The work of trying one action in one state.
_TRY_WORK = 1e-5


def guess_by_random_runs(
    job: Job, abstraction: Abstraction, name: str, runs: int
) -> Iterator[Suspect]:
    """Yield some random runs that the original program has too, while the allowance of work lasts."""
    if abstraction.lacks_budgets:
        abstraction = abstraction.make_finer() or abstraction
    subject = make_subject(job, abstraction.system, [name])
    machine = subject.machine
    if machine.is_sampled:
        return  # each step would need the solver
    initial, _ = machine.initial()
    if not initial:
        return

    for seed in range(runs):
        if is_out_of_work():
            return
        random = SplitMix(seed)
        yield Suspect(abstraction, subject, _take_run(machine, random.choice(initial), random))


def _take_run(machine: PythonMachine, start: State, random: SplitMix) -> list[State]:
    """Return the states of a random run, without the cycles in it."""
    real = [n for n, action in enumerate(machine.system.actions) if action.origin.copy_of is None]
    faults = [n for n in real if machine.system.actions[n].origin.kind is y.Kind.FAULT]
    others = [n for n in real if n not in faults]

    path = [start]
    for _ in range(_RUN_LENGTH):
        poll()
        target = None
        if random.below(_STEPS_PER_FAULT) == 0:
            target = _take_step(machine, path[-1], faults, random)
        target = target or _take_step(machine, path[-1], others, random)
        if target is None:
            break
        if target in path:
            del path[path.index(target) :]
        path.append(target)
    return path


def _take_step(
    machine: PythonMachine, state: State, actions: Sequence[int], random: SplitMix
) -> State | None:
    """Return another state to which one of some actions leads, or None if there is none."""
    untried = list(actions)
    while untried:
        add_work(_TRY_WORK)
        steps: list[RawStep] = []
        append_steps = machine.raw_actions[untried.pop(random.below(len(untried)))]
        try:
            append_steps(state, steps, [(), (), ""])
        except RangeError:
            continue  # the check at rest reports it
        moves = [step for step in steps if _is_real_move(machine, state, step)]
        if moves:
            *_, target = random.choice(moves)
            return target
    return None


def _is_real_move(machine: PythonMachine, state: State, step: RawStep) -> bool:
    """Return whether a step changes the state, and sends nothing that merges with another message."""
    *_, target = step
    if target == state or not is_within(machine, target):
        return False
    return not any(event.kind in MERGE_MARKS for event in machine.decode_step(step).events)
