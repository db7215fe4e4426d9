"""Finds models that a run leaves out because their files were not named.

With `dsmc test models/quick.dsm`, a handler may seem dead although `models/slow.dsm` runs it. A project
has no list of its models, so this looks only in the folders of those that were run, and in those that the
caller names.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from dsmc.base.diagnostics import Mistakes
from dsmc.base.interpreter import raised_limits
from dsmc.base.text import decode_text
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job, has_models, jobs_in
from dsmc.frontend.syntax import ast


def list_own_files(job: Job) -> set[str]:
    """Return the real paths of the files of a spec, without those of the library."""
    sources = (parsed.source for parsed in job.files)
    return {os.path.realpath(source.name) for source in sources if not is_prelude(source)}


@raised_limits()
def find_other_model(
    file: str, jobs: Sequence[Job], more_folders: Iterable[Path] = ()
) -> Job | None:
    """Return a model that is not among the `jobs`, but has the same spec as one of them and uses `file`."""
    others = list_other_models(jobs, more_folders)
    return next((other for other in others if file in list_own_files(other)), None)


def list_model_folders(jobs: Sequence[Job]) -> Iterator[Path]:
    """Yield the folders in which the manual's layout has the models: `models/guide` for `specs/guide`."""
    for job in jobs:
        folder = job.path.absolute().parent
        for specs in (folder, *folder.parents):
            if specs.name == "specs":
                yield specs.with_name("models") / folder.relative_to(specs)
                break


def list_other_models(jobs: Sequence[Job], more_folders: Iterable[Path] = ()) -> Iterator[Job]:
    """Yield the models that are not among the `jobs`, but have the same spec as one of them."""
    known = {(os.path.realpath(job.path), job.name) for job in jobs}
    specs = [_identify_spec(job) for job in jobs]
    for other in _load_neighbours(jobs, more_folders):
        is_known = (os.path.realpath(other.path), other.name) in known
        if not is_known and _identify_spec(other) in specs:
            yield other


def _identify_spec(job: Job) -> set[str]:
    """Return the files with declarations. A file that imports a spec and adds to it is another spec."""
    adds_nothing = ast.SpecName | ast.ImportFile | ast.Model
    return {
        os.path.realpath(parsed.source.name)
        for parsed in job.files
        if not all(isinstance(item, adds_nothing) for item in parsed.file.items)
    }


def _load_neighbours(jobs: Sequence[Job], more_folders: Iterable[Path]) -> Iterator[Job]:
    """Yield the models that may use a file of the jobs, in their folders and in some others.

    Parsing a whole folder is slow, so a file is skipped unless its text names a file of the jobs.
    """
    paths = {job.path for job in jobs}
    names = {Path(file).name for job in jobs for file in list_own_files(job)}
    for folder in sorted({path.parent for path in paths}.union(more_folders)):
        for path in sorted(folder.glob("*.dsm")):
            try:
                text = decode_text(path.read_bytes(), errors="replace") if path.is_file() else ""
                is_related = path in paths or any(name in text for name in names)
                if is_related and has_models(path):
                    yield from jobs_in(path)
            except (OSError, Mistakes):
                continue  # a broken file is no reason to let the run pass
