"""Finds the wrong results of earlier versions for which saved states or proofs must be discarded.

Saved work names the corrections that its writer had. A later correction discards it if it applies to the
spec. `table` lists the corrections, and `detectors` has their tests of specs.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.checker.checkpoints.corrections.detectors import lost_self_loops
from dsmc.checker.checkpoints.corrections.table import CORRECTIONS, Correction
from dsmc.frontend.project import Job
from dsmc.ir.system import System


def list_names() -> tuple[str, ...]:
    """Return the names of all errors that this version has corrected. They are stored with new work.

    A later version can then tell which of its own corrections that work lacks.
    """
    return (*(correction.name for correction in CORRECTIONS), lost_self_loops.NAME)


def list_corrections(job: Job, system: System, known: Collection[str] = ()) -> list[Correction]:
    """Return the corrected errors of earlier versions that may affect a spec, apart from the `known` ones."""
    return [
        correction
        for correction in CORRECTIONS
        if correction.name not in known and correction.applies(job, system)
    ]


def select_for(corrections: Collection[Correction], switches: Collection[str]) -> list[Correction]:
    """Return the corrections that concern a search which used the reductions named in `switches`.

    A correction of some reductions concerns only the searches with one of them, and any other concerns all.
    """
    return [
        correction
        for correction in corrections
        if not correction.switches or not set(switches).isdisjoint(correction.switches)
    ]
