"""`mutate`"""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from typing import Any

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
)
from dsmc.cli.workers import parallel_options


@click.command()
@many_checks
@parallel_options
@max_states("search")
@MAX_TIME
@MAX_MEMORY
def mutate(jobs: Sequence[Any], options: Any, as_json: bool) -> None:
    """Test the properties by injecting small bugs into the spec.

    Runs one search per mutant and model. A mutant is killed if it changes a verdict. Exits with 0
    if all mutants are killed, 1 if one survives, and otherwise 3.
    """
    from dsmc.base.diagnostics import Mistakes
    from dsmc.base.diagnostics.render import render

    found, bases = or_mistakes(
        lambda: (mutated := _mutated(jobs, options), _find_bases(jobs, mutated)), len(jobs)
    )
    mistakes = Mistakes(found.mistakes)
    if found.mistakes:
        complain(mistakes)
    if as_json:
        from dsmc.analyses.mutation.report import as_data
        from dsmc.reports.json import mistakes_as_data

        data = as_data(str(jobs[0].path), [job.name for job in jobs], found)
        data["mistakes"] = mistakes_as_data(jobs[0].path, mistakes)["mistakes"]
        data["configurations"] = [{"model": name, **one.as_data()} for name, one in bases.items()]
        click.echo(json.dumps(data, indent=1, ensure_ascii=False))
    else:
        click.echo(_text(found, bases), nl=False)
    for warning in dict.fromkeys(w for basis in bases.values() for w in basis.warnings):
        click.echo(render(warning), err=True)
    sys.exit(_code(found))


def _mutated(jobs: Sequence[Any], options: Any) -> Any:
    from dsmc.analyses.mutation.run import Fate, mutate
    from dsmc.base.frozen import replace
    from dsmc.cli.process.progress import progress

    with progress("mutants") as watch:

        def tell(number: int, of: int, so_far: Sequence[Any]) -> Any:
            if watch is None:
                return None
            alive = sum(mutant.fate is Fate.SURVIVED for mutant in so_far)
            note = f"mutant {number} of {of}, {alive} survived"
            return lambda now: watch(replace(now, note=note))

        return mutate(jobs, options, tell)


def _find_bases(jobs: Sequence[Any], found: Any) -> dict[str, Any]:
    from dsmc.reports.basis import find_basis

    return {
        job.name: find_basis(job, [lasso for name, lasso in found.lassos if name == job.name])
        for job in jobs
    }


def _text(found: Any, bases: dict[str, Any]) -> str:
    from dsmc.analyses.mutation.report import row, summary
    from dsmc.analyses.mutation.run import Fate
    from dsmc.reports.commands.check import table

    colours = {Fate.KILLED: "green", Fate.SURVIVED: "red", Fate.UNKNOWN: "yellow"}
    rows, several = [], len(bases) > 1
    for mutant in found.mutants:
        fate, *rest = row(mutant, models=several)
        rows.append((click.style(fate, fg=colours[mutant.fate]), *rest))
    told = table(rows, ("", "location", "change", "killed by")) if rows else ""
    for name, basis in bases.items():
        told += "".join(f"  {f'{name}: ' * several}{line}\n" for line in basis.render_lines())
    return f"{told}{summary(found)}\n"


def _code(found: Any) -> int:
    from dsmc.analyses.mutation.run import Fate

    if found.mistakes:
        return MISTAKE
    if found.count(Fate.SURVIVED):
        return SURPRISE
    return LIMIT if found.count(Fate.UNKNOWN) or found.left else OK
