"""Seeded random runs that look for the probes of a survey, in C or in Python.

Each run prefers some actions to the others (swarm testing). Otherwise timeouts, faults and retransmissions
would keep nearly all runs from the end of a long exchange.
"""

from __future__ import annotations

from collections.abc import Generator, Iterator, Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from itertools import islice
from typing import NamedTuple

from dsmc.backends.accelerated.wide import build_machine, needs_sampling
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.backends.python.machine import ByAction
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.growing import some_of
from dsmc.engine.judge import expand, is_within, judge_states
from dsmc.engine.machine import State
from dsmc.engine.sampling import walk
from dsmc.engine.splitmix import SplitMix
from dsmc.ir import system as y
from dsmc.ir.width import most_choices
from dsmc.reduce.delays.leaping import add_leaps

#: The steps of all runs in Python, and of one run.
PYTHON_STEPS = 10_000
_WALK_LENGTH = 200
#: In a small system they end sooner: after one run's steps, and so many more for each distinct state.
_STEPS_PER_STATE = 4
#: The actions that they may try for each step, on average. With hundreds of actions that are mostly
#: disabled, the search that follows is much faster.
_TRIES_PER_STEP = 64
#: Half of the runs postpone no step of these kinds.
_REACTIONS = (y.Kind.HANDLER, y.Kind.STEP)

#: C takes one series of runs of each length. A fault waits for a share of the length, so only short runs
#: have early faults.
_C_LENGTHS = (_WALK_LENGTH, 24)
#: Each series is examined after these numbers of steps, and ends at the last.
_C_MILESTONES = (250, 1_000, 4_000, 16_000)
#: A series also ends before it may have tried this many values of parameters.
_C_CHOICES = 2_000_000
_SLICE_SECONDS = 0.1


class Progress(NamedTuple):
    """The properties that the latest steps have decided."""

    decided: set[int]
    #: The share of `PYTHON_STEPS` that is used up. Steps in C are too cheap to count.
    effort: float = 0.0


def take_walks(system: y.System, numbers: set[int], *, prefers_c: bool) -> Generator[Progress]:
    """Take random runs, and yield the probes among `numbers` that they reach, batch by batch.

    C takes far more steps. Python follows it, because only its runs postpone an action entirely.
    """
    undecided = set(numbers)
    if prefers_c and not needs_sampling(system):
        with suppress(CompileError):
            yield from _walk_in_c(add_leaps(system), undecided)
    yield from _walk_in_python(system, undecided)


def _walk_in_c(system: y.System, undecided: set[int]) -> Iterator[Progress]:
    """Take random runs in C, and yield the probes that they reach after each batch of steps.

    These are removed from `undecided`. A series of long runs and one of short runs advance in turn, so the
    caller can stop early. Raises `CompileError`.
    """
    from dsmc.backends.c.codegen.generate import generate
    from dsmc.backends.c.codegen.layout import Layout
    from dsmc.backends.c.toolchain import build
    from dsmc.engine.simulate import Plan
    from dsmc.search.native.binding import Walk
    from dsmc.search.native.code import NativeCode

    kinds = [action.origin.kind for action in system.actions]
    first_fault = kinds.index(y.Kind.FAULT) if y.Kind.FAULT in kinds else None
    affordable_steps = _C_CHOICES // max(1, most_choices(system))
    milestones = [milestone for milestone in _C_MILESTONES if milestone <= affordable_steps]
    if not milestones:
        return

    source = generate(system, Layout(system), walked=True)
    with closing(NativeCode(source, runtime=build.simulation_text())) as code, ExitStack() as stack:
        all_series = []
        for seed, length in enumerate(_C_LENGTHS):
            plan = Plan(milestones[-1], length, seed, "swarm", postpone_from=first_fault)
            series = Walk(code, system, plan, dict.fromkeys(undecided), should_stop=lambda: False)
            all_series.append(stack.enter_context(series))

        for milestone in milestones:
            for series in all_series:
                is_done = False
                while not is_done and series.counts().steps < milestone:
                    poll()
                    is_done = series.advance(_SLICE_SECONDS, milestone)
                decided = {number for number in undecided if series.list_choices(number)}
                undecided -= decided
                yield Progress(decided)


def _walk_in_python(system: y.System, undecided: set[int]) -> Iterator[Progress]:
    """Take random runs in Python, and yield the probes that each step reaches.

    These are removed from `undecided`. Each run postpones a random set of actions for as long as others are
    enabled, so that timeouts and faults do not disrupt every long exchange.
    """
    quiescent = {n for n in undecided if isinstance(system.properties[n], y.Quiescent)}
    machine = build_machine(add_leaps(system))
    actions = machine.apart()
    # It gives the initial states and judges states, and compiles no action a second time.
    without_actions = build_machine(replace(system, actions=()))
    initial = some_of(without_actions.initial)

    random = SplitMix(0)
    violated: list[int] = []
    seen: set[State] = set()
    steps = allowed_steps = tries_left = 0

    def choose_successors(groups: Sequence[list[ByAction]], state: State) -> list[State]:
        """Return the successors by a random enabled action of the first group that has one."""
        nonlocal tries_left
        if not is_within(without_actions, state):
            return []
        for group in groups:
            untried = list(group)
            while untried and tries_left:
                tries_left -= 1
                run = untried.pop(random.below(len(untried)))
                successors = some_of(lambda out: run(state, out, violated))  # noqa: B023
                if moves := [successor for successor in successors if successor != state]:
                    return moves
        return []

    def pop_decided() -> Progress:
        decided = undecided.intersection(violated)
        undecided.difference_update(decided)
        violated.clear()
        return Progress(decided, effort=steps / PYTHON_STEPS)

    while undecided and initial:
        # The budget grows for as long as the runs find new states.
        allowed_before = allowed_steps
        allowed_steps = min(PYTHON_STEPS, _WALK_LENGTH + _STEPS_PER_STATE * len(seen))
        tries_left += _TRIES_PER_STEP * (allowed_steps - allowed_before)
        if steps >= allowed_steps or not tries_left:
            break

        groups = _postpone_at_random(system, actions, random)
        states = walk(random.choice(initial), partial(choose_successors, groups), random)
        for state in islice(states, _WALK_LENGTH):
            steps += 1
            seen.add(state)
            violated += [
                n for n, _ in judge_states(without_actions, [state], undecided.__contains__)
            ]
            if undecided & quiescent and is_within(without_actions, state):
                violated += expand(machine, state).judge_end(undecided.__contains__)
            yield pop_decided()
        yield pop_decided()  # a step may pass a probe without changing the state


def _postpone_at_random(
    system: y.System, actions: Sequence[ByAction], random: SplitMix
) -> tuple[list[ByAction], list[ByAction]]:
    """Split the compiled actions into those that a walk prefers, and those that it postpones."""
    preferred = []
    postponed = []
    never_postponed = _REACTIONS if random.below(2) else ()
    for action, run in zip(system.actions, actions, strict=True):
        if action.origin.kind not in never_postponed and random.below(2):
            postponed.append(run)
        else:
            preferred.append(run)
    return preferred, postponed
