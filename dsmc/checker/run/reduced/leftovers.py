"""Decides on a sample of states whether discarding leftovers is worth a new search.

The solver often finds a condition that only unreachable states meet, or resets a value that is its default
already. Such code saves no state, and only slows the search down.
"""

from __future__ import annotations

from itertools import islice

from dsmc.backends.choices import TooManyChoices
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.machine import State
from dsmc.engine.sampling import repeat_walks, sample_initial, sample_successors
from dsmc.engine.splitmix import SplitMix
from dsmc.reduce.interface import Reduced

#: The steps of random walks, the steps after which they restart, and the distance between sampled states.
_STEPS = 600
_PERIOD = 100
_STRIDE = 4
#: It pays if it changes a successor of at least this share of the sampled states.
_LEAST_SHARE = 0.1


def keep_if_it_pays(part: Reduced) -> Reduced:
    """Return the part as it is, or without `discard_leftovers` if that pass changes few states."""
    if not part.discards_leftovers:
        return part
    plain = part.without_leftovers_pass()
    if is_too_wide(plain.system):  # only the symbolic engine can search it, so a sample says little
        return plain
    try:
        pays = _changes_many_states(part, plain)
    except TooManyChoices:  # a range has turned out to be wide in some state
        return plain
    return part if pays else plain


def _changes_many_states(part: Reduced, plain: Reduced) -> bool:
    """Return whether the pass changes a successor of enough states on random walks."""
    # The two systems have the same variables, so their states can be compared.
    keeping = PythonMachine(plain.system)
    discarding = PythonMachine(part.system)

    def list_moves(state: State) -> list[State]:
        return [other for other in sample_successors(keeping, state) if other != state]

    def is_affected(state: State) -> bool:
        return sample_successors(keeping, state) != sample_successors(discarding, state)

    walks = repeat_walks(sample_initial(keeping), list_moves, SplitMix(0, 0), _PERIOD)
    sample = list(dict.fromkeys(islice(walks, _STEPS)))[::_STRIDE]
    affected = sum(map(is_affected, sample))
    return affected > _LEAST_SHARE * len(sample)
