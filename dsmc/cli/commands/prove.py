"""`prove`"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

import click

from dsmc.base.frozen import replace
from dsmc.cli.options import JSON, MAX_MEMORY, MAX_TIME, OUT, PROPERTY, models
from dsmc.cli.pictures import TRACE_FORMAT
from dsmc.cli.running import AsJson, AsText, code_of, each


@click.command()
@models
@PROPERTY
@click.option(
    "--depth", "-k", "most", type=click.IntRange(1, 50), default=3, show_default=True, metavar="K",
    help="Try k-induction with k up to K.",
)  # fmt: skip
@MAX_TIME
@MAX_MEMORY
@OUT
@TRACE_FORMAT
@JSON
def prove(
    jobs: Sequence[Any],
    properties: tuple[str, ...],
    most: int,
    max_time: float | None,
    max_memory: int | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Prove safety properties by k-induction with Z3.

    A property that cannot be proved is unknown. Its counterexample to induction may start in an
    unreachable state. Exits with 0 if every result is as expected, 1 if one is not, and 3 if one is
    unknown.
    """
    from dsmc.analyses.prove import prove as prove_job
    from dsmc.reports.basis import find_basis
    from dsmc.reports.commands.check import proof_text
    from dsmc.reports.json import proof_data

    def find_proof_basis(proof: Any) -> Any:
        basis = find_basis(proof.job, proof.results)
        return replace(basis, warnings=(*basis.warnings, *proof.warnings))

    reporter = AsJson(proof_data, out) if as_json else AsText(proof_text, out)
    ask = partial(prove_job, properties=properties, most=most, seconds=max_time)
    sys.exit(each(jobs, ask, code_of, reporter, find_proof_basis))
