"""Lets stricter readings share the search of their guarantees.

They join the spec's system as further guarantees, which spares a correct design a second search. Only their
proofs are used. Most violations of a reading follow from one of its guarantee, and are not worth explaining.
So `decide` gives a reading that is not proved here a system of its own, if its guarantee holds.
"""

from __future__ import annotations

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.expectations import is_accepted, may_expect_violation
from dsmc.checker.options import Options
from dsmc.checker.strategies.queries import expects_counts
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import list_properties
from dsmc.frontend.project import Job
from dsmc.frontend.readings import find_all_readings
from dsmc.frontend.variants import JobVariant, derive
from dsmc.ir.history import Promise


def share_readings(job: Job, options: Options) -> JobVariant | None:
    """Return the job with the readings that can share its search, or None if there are none.

    This is for a check that ends early. Any other would search on for them after a guarantee is violated.
    Raises `Mistakes`.
    """
    # Expected counts and checkpoints are about the system as the spec has it.
    needs_own_system = expects_counts(job) or options.checkpoint or options.properties
    if needs_own_system or options.first or may_expect_violation(job):
        return None

    promises: dict[str, Promise] = {}
    for stated in find_all_readings(unchosen(job)):
        chain = (*stated.weaker, stated)
        if all(one.can_share and not is_accepted(job, one) for one in chain):
            assert stated.promise is not None
            promises.setdefault(stated.name, stated.promise)
    if not promises:
        return None

    variant = derive(job, guarantees=promises.values())
    try:
        return variant if variant.system.observers else None
    except Mistakes:  # a further observer may exceed a limit of the language
        return None


def list_shared_names(variant: JobVariant) -> frozenset[str]:
    """Return the properties that `share_readings` has added to a variant."""
    parts = (list_properties(variant.program, promise) for promise in variant.guarantees)
    return frozenset(name for names in parts for name in names)
