"""Audits a proof by a learnt invariant, in each of the parts that Z3's confirmation relies on."""

from __future__ import annotations

from random import Random

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.audit import audit_system
from dsmc.checker.audit.effort import scale_effort
from dsmc.checker.audit.reductions import audit_reductions
from dsmc.reduce.symmetry.permute import permuted_state
from dsmc.search.invariants.api import Invariant, enter_workspace
from dsmc.search.invariants.encoding import LOOP_ROUNDS
from dsmc.search.invariants.judging import build_caching_machine
from dsmc.search.invariants.samples import Samples
from dsmc.search.invariants.symmetry import list_generators
from dsmc.search.invariants.walks import OutgrownError, Sampler, Stepper
from dsmc.smt.agreement import Bounds

#: The steps on which the lemmas are evaluated. The learner's runs have another seed.
_STEPS, _SEED = 10_000, 1
#: Each renaming is tested on so many states.
_RENAMED_STATES = 8


def audit_invariant(
    original: PythonMachine, claims: frozenset[int], invariant: Invariant, seed: int = 0
) -> str:
    """Return why a proof that no run decides the `claims` is wrong, or nothing if it passes.

    `seed` is the learner's. Raises `ReductionError` if the test of a reduction fails with an exception.
    """
    prepared, steps = invariant.prepared, scale_effort(original.system)
    machine = build_caching_machine(invariant.machine)
    with enter_workspace(invariant.selections):
        sampler = Sampler(Stepper(machine, abs(seed) + _SEED), invariant.vocabulary)
        try:
            sampler.explore(_STEPS)
        except OutgrownError:
            return "a random run exceeds a bound of the proof"
        sampler.samples.index()
        cubes = (cube for orbit in invariant.orbits for cube in orbit)
        if any(map(sampler.samples.select, cubes)):
            return "a random run violates a lemma"
        if not invariant.implied.isdisjoint(sampler.list_decided(spares_slow=False)):
            return "a random run decides a proved property"
        if not _are_renamed_correctly(invariant, sampler.samples):
            return "a renamed lemma does not describe the renamed states"
        bounds = Bounds(invariant.vocabulary.longest, LOOP_ROUNDS)
        encoded = audit_system(
            machine, invariant.implied, steps, encoded=prepared.system, bounds=bounds
        )
    return (
        encoded.failure
        or audit_reductions(prepared.parts, steps).failure
        or audit_system(build_caching_machine(original), claims, steps // 2, seed=_SEED).failure
    )


def _are_renamed_correctly(invariant: Invariant, samples: Samples) -> bool:
    """Return whether renaming the atoms of some states gives the atoms of the renamed states."""
    machine, vocabulary, random = invariant.machine, invariant.vocabulary, Random(_SEED)  # noqa: S311
    for renaming in list_generators(vocabulary, invariant.prepared.group):
        for sample in random.choices(samples.members, k=_RENAMED_STATES):
            values = machine.decode(sample.state)
            row = vocabulary.read_state(values)
            before = vocabulary.read_state(permuted_state(machine.system, values, renaming.inverse))
            if any(before >> n & 1 != row >> renaming.literals[n] & 1 for n in vocabulary.atoms):
                return False
    return True
