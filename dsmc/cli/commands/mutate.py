"""`mutate`"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

import click

from dsmc.cli.options import (
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    MISTAKE,
    OK,
    SURPRISE,
    complain,
    many_checks,
    max_states,
    or_mistakes,
    worst,
)
from dsmc.cli.process.json_output import print_json
from dsmc.cli.running import choose_code_of_doubts
from dsmc.cli.workers import parallel_options

if TYPE_CHECKING:
    from dsmc.analyses.mutation import Mutant, Mutated
    from dsmc.checker.options import Options
    from dsmc.engine.progress import Watcher
    from dsmc.frontend.project import Job
    from dsmc.reports.basis import Basis


@click.command()
@many_checks
@parallel_options
@max_states("search")
@MAX_TIME
@MAX_MEMORY
def mutate(jobs: Sequence[Job], options: Options, as_json: bool) -> None:
    """Test the properties by injecting small bugs into the spec.

    Runs one search per mutant and model. A mutant is killed if it changes a verdict. Exits with 0
    if all mutants are killed, 1 if one survives, and otherwise 3.
    """
    from dsmc.base.diagnostics import Mistakes
    from dsmc.base.diagnostics.render import render
    from dsmc.reports.commands.mutate import as_data, build_document
    from dsmc.reports.text import render_text

    found, bases = or_mistakes(
        lambda: (mutated := _mutated(jobs, options), _find_bases(jobs, mutated)), len(jobs)
    )
    if found.mistakes:
        complain(Mistakes(found.mistakes))
    if as_json:
        print_json(json.dumps(as_data(jobs, found, bases), indent=1, ensure_ascii=False))
    else:
        click.echo(render_text(build_document(found, bases)), nl=False)
    for warning in dict.fromkeys(w for basis in bases.values() for w in basis.warnings):
        click.echo(render(warning), err=True)
    codes = [choose_code_of_doubts(basis.warnings) for basis in bases.values()]
    sys.exit(worst([_code(found, bases.values()), *codes]))


def _mutated(jobs: Sequence[Job], options: Options) -> Mutated:
    from dsmc.analyses.mutation import Fate, mutate
    from dsmc.base.frozen import replace
    from dsmc.cli.process.progress import progress

    with progress("mutants") as watch:

        def tell(number: int, of: int, so_far: Sequence[Mutant]) -> Watcher:
            alive = sum(mutant.fate is Fate.SURVIVED for mutant in so_far)
            note = f"mutant {number} of {of}, {alive} survived"
            return lambda now: watch(replace(now, note=note))

        return mutate(jobs, options, tell)


def _find_bases(jobs: Sequence[Job], found: Mutated) -> dict[str, Basis]:
    from dsmc.base.diagnostics import refuse_errors
    from dsmc.reports.basis import find_basis

    bases = {
        job.name: find_basis(job, [lasso for name, lasso in found.lassos if name == job.name])
        for job in jobs
    }
    refuse_errors(found for basis in bases.values() for found in basis.warnings)
    return bases


def _code(found: Mutated, bases: Iterable[Basis]) -> int:
    from dsmc.analyses.mutation import Fate
    from dsmc.checker.doubts import has_empty_bound

    if found.mistakes:
        return MISTAKE
    if any(has_empty_bound(basis.warnings) for basis in bases):
        return LIMIT  # a model that explores no step lets every mutant of a step survive
    if found.count(Fate.SURVIVED):
        return SURPRISE
    return LIMIT if found.count(Fate.UNKNOWN) or found.left else OK
