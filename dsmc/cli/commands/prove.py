"""`prove`"""

from __future__ import annotations

import math
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from dsmc.base.frozen import replace
from dsmc.base.limits import enforce
from dsmc.cli.detail import DETAIL, QUIET, get_detail
from dsmc.cli.options import JSON, MAX_MEMORY, MAX_TIME, OUT, PROPERTY, SEED, models
from dsmc.cli.pictures import TRACE_FORMAT, update_traces
from dsmc.cli.running import Reporter, code_of, each

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.frontend.project import Job
    from dsmc.reports.basis import Basis


@click.command()
@models
@PROPERTY
@click.option(
    "--depth", "-k", "most", type=click.IntRange(1, 50), default=3, show_default=True, metavar="K",
    help="Try k-induction with k up to K.",
)  # fmt: skip
@click.option(
    "--lemmas", is_flag=True, help="Print the auxiliary invariants, once for each symmetric family."
)
@click.option(
    "--budget", type=click.FloatRange(0.01, 1000), default=1, show_default=True, metavar="FACTOR",
    help="Multiply the learner's budget. With 0.1, a failing proof shows its steps sooner.",
)  # fmt: skip
@SEED
@MAX_TIME
@MAX_MEMORY
@OUT
@TRACE_FORMAT
@DETAIL
@QUIET
@JSON
def prove(
    jobs: Sequence[Job],
    properties: tuple[str, ...],
    most: int,
    max_time: float | None,
    max_memory: int | None,
    out: Path | None,
    as_json: bool,
    lemmas: bool,
    budget: float,
    seed: int,
) -> None:
    """Prove safety properties by induction with Z3.

    It uses the spec's invariants as lemmas, and learns others from random runs. A property that cannot be
    proved is unknown. The step that breaks it may start in an unreachable state: add an invariant that
    excludes that state. Exits with 0 if every result is as expected, 1 if one is not, and 3 if one
    is unknown.
    """
    from dsmc.analyses.learning import Tuning
    from dsmc.analyses.pasting import mark_unpastable
    from dsmc.analyses.prove import prove as prove_job
    from dsmc.checker.doubts import apply_doubts
    from dsmc.checker.options import Options, apply_settings
    from dsmc.checker.review.unseen_rows import list_unseen_rows
    from dsmc.engine.outcome import Limits
    from dsmc.reports.basis import find_basis
    from dsmc.reports.commands.prove import build_proof_document
    from dsmc.reports.json import proof_data

    if math.isnan(budget):
        raise click.BadParameter("nan is not a number", param_hint="--budget")

    bases: list[Basis] = []

    def review(proof: Proof) -> Proof:
        basis = find_basis(proof.job, proof.results).add_caveats(proof.notes)
        basis = basis.add_caveats(list_unseen_rows(proof.system))
        warnings = (*basis.warnings, *proof.warnings)
        bases.append(replace(basis, warnings=warnings))
        return apply_doubts(replace(proof, warnings=warnings))

    def ask(job: Job) -> Proof:
        limits = apply_settings(job, Options(limits=Limits(None, max_time, max_memory))).limits
        with enforce(limits.seconds, limits.memory):
            proof = prove_job(job, properties, most, limits.seconds, Tuning(budget, seed))
            if lemmas or as_json:
                proof = mark_unpastable(proof, properties)
        return review(proof)

    build_document = partial(build_proof_document, detail=get_detail(), with_lemmas=lemmas)
    reporter = Reporter(build_document, proof_data, as_json, out, update_traces)
    sys.exit(each(jobs, ask, code_of, reporter, lambda _: bases.pop()))
