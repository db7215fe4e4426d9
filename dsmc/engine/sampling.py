"""Samples of a state space: random walks, and the states nearest to the initial ones.

Warnings and the choice of reductions depend on these samples, so a seed always gives the same one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, count, islice
from typing import TypeAlias

from dsmc.engine.growing import some_of
from dsmc.engine.machine import Machine, State
from dsmc.engine.splitmix import SplitMix

#: Returns the successors of a state that a sample may visit.
Successors: TypeAlias = Callable[[State], Sequence[State]]


def sample_successors(
    machine: Machine, state: State, violated: list[int] | None = None
) -> list[State]:
    """Return the successors of a state, or the first `LOOK` of them. Its steps add to `violated`."""
    return some_of(lambda found: machine.expand(state, found, [] if violated is None else violated))


def walk(state: State, successors: Successors, random: SplitMix) -> Iterator[State]:
    """Yield a state and then those of a random walk from it, which ends where there is no successor."""
    yield state
    while choices := successors(state):
        state = random.choice(choices)
        yield state


def repeat_walks(
    initial: Sequence[State], successors: Successors, random: SplitMix, period: int
) -> Iterator[State]:
    """Yield the states of endless random walks. They restart at each dead end, and periodically."""
    while initial:
        walks = (walk(random.choice(initial), successors, random) for _ in count())
        yield from islice(chain.from_iterable(walks), period)


def list_nearest(initial: Iterable[State], successors: Successors, enough: int) -> list[State]:
    """Search breadth-first until there are `enough` states. The last expansion may add more."""
    states = list(dict.fromkeys(initial))
    seen = set(states)
    for state in states:  # the list grows as the queue of the search
        if len(states) >= enough:
            break
        for successor in successors(state):
            if successor not in seen:
                seen.add(successor)
                states.append(successor)
    return states
