"""The document and the JSON data of `mutate`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import click

from dsmc.analyses import mutation
from dsmc.analyses.mutation import Fate, Mutated, Scope
from dsmc.checker.inputs.unused import describe_unused
from dsmc.frontend.project import Job
from dsmc.reports.basis import Basis, diagnostic_data
from dsmc.reports.document import Document, Table

_COLOURS = {Fate.KILLED: "green", Fate.SURVIVED: "red", Fate.UNKNOWN: "yellow"}


def build_document(found: Mutated, bases: Mapping[str, Basis]) -> Document:
    """Return a row for each mutant, and the basis of each model."""
    has_several_models = len(bases) > 1
    rows = []
    for mutant in found.mutants:
        fate, *rest = mutation.row(mutant, models=has_several_models)
        rows.append((click.style(fate, fg=_COLOURS[mutant.fate]), *rest))
    table = Table(("", "location", "change", "killed by"), rows) if rows else None

    notes = []
    for name, basis in bases.items():
        lines = basis.render_lines()
        if scope := found.scopes.get(name):
            lines += describe_unused(scope.unused)
        notes += [f"{name}: {line}" if has_several_models else line for line in lines]
    return Document("", table, notes, conclusion=f"{mutation.summary(found)}\n", states_basis=True)


def as_data(jobs: Sequence[Job], found: Mutated, bases: Mapping[str, Basis]) -> dict[str, Any]:
    """Return the one object that covers all models."""
    configurations = []
    for name, basis in bases.items():
        scope = found.scopes.get(name, Scope("", ()))
        qualifiers = {"within": scope.within, "unused": list(scope.unused)}
        configurations.append({"model": name, **basis.as_data(), **qualifiers})
    return mutation.as_data(str(jobs[0].path), [job.name for job in jobs], found) | {
        "mistakes": list(map(diagnostic_data, found.mistakes)),
        "configurations": configurations,
    }
