"""Test a proof by a learnt invariant (`search.invariants`), in each part that Z3's confirmation trusts.

Z3 confirms that some *lemmas* are inductive in the bounded encoding of a reduced system. The audit fails
unless:

1. new random runs stay within the bounds, satisfy the lemmas and decide no proved property (`_test_on_runs`);
2. renaming the nodes in a lemma agrees with renaming them in a state (`_are_renamed_correctly`);
3. the encoding agrees with random runs of the reduced system (`_test_encoding`);
4. the reductions pass their own tests (`audit_reductions`);
5. no random run of the original system decides a proved property (`audit_system`).
"""

from __future__ import annotations

from itertools import chain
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

#: The number of random steps after which the lemmas are evaluated.
_STEPS = 10_000
#: The seed of the audit. For the lemmas it is added to the learner's, so that the runs are new to them.
_SEED = 1
#: The number of states on which each renaming is tested.
_RENAMED_STATES = 8


def audit_invariant(
    original: PythonMachine, claims: frozenset[int], invariant: Invariant, seed: int = 0
) -> str:
    """Test a proof by a learnt inductive invariant. Return why it is wrong, or "" if it passes.

    Random runs test its lemmas, the solver's encoding, the reductions that it was learnt on, and the
    proved properties, whose numbers are `claims`. `seed` is the learner's. Raises `ReductionError` if the
    test of a reduction fails with an exception.
    """
    steps = scale_effort(original.system)
    reduced = build_caching_machine(invariant.machine)
    with enter_workspace(invariant.selections):
        failure = _test_on_runs(reduced, invariant, seed)
        if not failure:
            failure = _test_encoding(reduced, invariant, steps)
    return (
        failure
        or audit_reductions(invariant.prepared.parts, steps).failure
        or audit_system(build_caching_machine(original), claims, steps // 2, seed=_SEED).failure
    )


def _test_on_runs(reduced: PythonMachine, invariant: Invariant, seed: int) -> str:
    """Return how random runs of the reduced system contradict an invariant, or ""."""
    # The lemmas were learnt from the runs of `seed`, so these runs must differ.
    new_seed = abs(seed) + _SEED
    sampler = Sampler(Stepper(reduced, new_seed), invariant.vocabulary)
    try:
        sampler.explore(_STEPS)
    except OutgrownError:
        return "a random run exceeds a bound of the proof"
    sampler.samples.index()

    if not _satisfy_lemmas(sampler.samples, invariant):
        return "a random run violates a lemma"
    # This judges only some of the sampled states. `_test_encoding` judges all that its own runs visit.
    violated_or_witnessed = sampler.list_decided(spares_slow=False)
    if not invariant.implied.isdisjoint(violated_or_witnessed):
        return "a random run decides a proved property"
    if not _are_renamed_correctly(invariant, sampler.samples):
        return "a renamed lemma does not describe the renamed states"
    return ""


def _satisfy_lemmas(samples: Samples, invariant: Invariant) -> bool:
    """Return whether the sampled states satisfy all lemmas.

    A lemma is stored as the cube of states that it excludes, and its orbit lists its renamings.
    """
    excluded_cubes = chain.from_iterable(invariant.orbits)
    return not any(samples.select(cube) for cube in excluded_cubes)


def _are_renamed_correctly(invariant: Invariant, samples: Samples) -> bool:
    """Test the renaming of nodes in atoms, of which lemmas consist, against the renaming of states.

    A renamed atom must hold in a state exactly if the atom holds in the inversely renamed state.
    For example, if a renaming swaps A and B, then "B leads" must hold in a state exactly if "A leads" holds
    once the two nodes have swapped places.
    """
    machine = invariant.machine
    vocabulary = invariant.vocabulary
    random = Random(_SEED)  # noqa: S311
    for renaming in list_generators(vocabulary, invariant.prepared.group):
        for sample in random.choices(samples.members, k=_RENAMED_STATES):
            state = machine.decode(sample.state)
            inverse_state = permuted_state(machine.system, state, renaming.inverse)
            truths = vocabulary.read_state(state)  # one bit for each atom
            inverse_truths = vocabulary.read_state(inverse_state)
            for atom in vocabulary.atoms:
                renamed_atom = renaming.literals[atom]
                renamed_atom_holds = (truths >> renamed_atom) & 1
                atom_holds_in_inverse = (inverse_truths >> atom) & 1
                if renamed_atom_holds != atom_holds_in_inverse:
                    return False
    return True


def _test_encoding(reduced: PythonMachine, invariant: Invariant, steps: int) -> str:
    """Return how random runs of the reduced system contradict its bounded encoding, or ""."""
    bounds = Bounds(invariant.vocabulary.longest, LOOP_ROUNDS)
    encoded = invariant.prepared.system
    return audit_system(reduced, invariant.implied, steps, encoded=encoded, bounds=bounds).failure
