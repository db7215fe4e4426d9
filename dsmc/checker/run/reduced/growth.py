"""Looks for a run that fills a sequence or bag, before the search of an over-approximation.

The engines notice only channels that grow without bound. If a reduction lets another collection grow,
its search would go on until a limit ends it.
"""

from __future__ import annotations

from itertools import islice

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.engine.sampling import sample_initial, sample_successors, walk
from dsmc.engine.splitmix import SplitMix
from dsmc.ir import types as t

#: The number of random runs, and the most states of one.
_WALKS = 5
_LONGEST = 200
#: A collection of this many elements is suspicious in a model that can be searched exhaustively.
_LARGE = 24


def find_filling_run(machine: PythonMachine) -> Run | None:
    """Return a random run in which an unbounded sequence or bag becomes large, or None.

    That suggests an infinite state space. Channels are ignored, since the engines detect their growth.
    """
    system = machine.system
    unbounded = [v for v in system.variables if not (t.fixed(v.type) or v.name in system.channels)]
    initial = sample_initial(machine) if unbounded else []
    if not initial:
        return None

    def list_moves(state: State) -> list[State]:
        successors = sample_successors(machine, state) if is_within(machine, state) else []
        return [other for other in successors if other != state]

    for number in range(_WALKS):
        random = SplitMix(0, number)
        states = [random.choice(initial)]
        for state in islice(walk(states[0], list_moves, random), 1, _LONGEST):
            states.append(state)
            values = machine.decode(state)
            sizes = (_measure_largest_collection(v.type, values[v.name]) for v in unbounded)
            if any(size >= _LARGE for size in sizes):
                return Run(tuple(states))
    return None


def _measure_largest_collection(of: t.Type, value: t.Value) -> int:
    """Return the size of the largest collection in a variable, which may have one for each node."""
    if isinstance(of, t.Map):
        return max((_measure_largest_collection(of.value, entry) for entry in value), default=0)
    return len(value) if isinstance(of, t.Seq | t.Bag) else 0
