"""The canonical forms of the reference's states."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import TYPE_CHECKING

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.machine import Form
from dsmc.ir.system import System
from dsmc.reduce.symmetry.canonical import Canonical
from dsmc.reduce.symmetry.observed import find_permuted
from dsmc.reduce.symmetry.permute import (
    Named,
    Permutation,
    Symmetric,
    Values,
    count_pinned,
    permuted,
    permuted_state,
    transposition,
)

if TYPE_CHECKING:
    from dsmc.backends.observing import Renaming


@functools.cache
def make_swap(of: Named, a: int, b: int) -> Renaming:
    """Return the renaming that exchanges two values of a type. Equal arguments give the same object."""
    exchange = transposition(of, a, b)
    return lambda value_type, value: permuted(value_type, value, exchange)


def make_permuter(
    system: System, types: tuple[Symmetric, ...]
) -> Callable[[Values, Permutation], Values]:
    """A function that permutes some types in a state, including the states of its observers."""
    observers = find_permuted(system, tuple(count_pinned(types)))
    if observers:
        from dsmc.backends.python.machine import numbered

    def permute(state: Values, permutation: Permutation) -> Values:
        state = permuted_state(system, state, permutation)
        for observer, of in observers:
            to, name = list(permutation.get(of, ())), observer.variable
            for a in range(len(to)):
                while (b := to[a]) != a:
                    state[name] = numbered(observer).rename(state[name], make_swap(of, a, b))
                    to[a], to[b] = to[b], b
        return state

    return permute


def forms(machine: PythonMachine, symmetric: tuple[Symmetric, ...]) -> Form | None:
    """What states have in common that differ in names of some types only; None if no two do."""
    if not symmetric:
        return None
    form = Canonical(
        machine.system, symmetric, machine.encode, make_permuter(machine.system, symmetric)
    )
    return lambda state: form(machine.decode(state))
