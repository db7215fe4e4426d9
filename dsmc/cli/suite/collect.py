"""Finds and selects the models to test."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

from dsmc.base.diagnostics import Mistakes
from dsmc.base.files import find_specs
from dsmc.base.limits import LimitReached
from dsmc.cli.options import enforce_limits
from dsmc.cli.suite.cases import make_error_case, make_stopped_case
from dsmc.engine.stop import stop_of
from dsmc.frontend.compile import load
from dsmc.frontend.project import Job, has_models
from dsmc.reports.cases import Case, Skipped, name_case


def collect(
    paths: Iterable[Path], patterns: Sequence[str]
) -> tuple[list[Job | Case], list[Skipped]]:
    """Return the selected models, with a finished case for each file that cannot be loaded, and the
    files that no model checks.
    """
    files: dict[Path, None] = {}
    skipped: dict[Path, str] = {}
    for path in paths:
        inside = find_specs(path, skipped.__setitem__) if path.is_dir() else []
        files |= dict.fromkeys(filter(has_models, inside) if path.is_dir() else [path])
        skipped |= dict.fromkeys(inside, "declares no model, and no model uses it")
    found: list[Job | Case] = []
    used = {os.path.realpath(file) for file in files}
    for file in files:
        try:
            with enforce_limits():
                jobs = load(file)
            found += [job for job in jobs if _is_selected(job, patterns)]
            used.update(os.path.realpath(one.source.name) for job in jobs for one in job.all_files)
        except Mistakes as mistakes:
            found.append(make_error_case(file, mistakes))
        except (LimitReached, MemoryError) as error:
            found.append(make_stopped_case(file, stop_of(error)))
    unused = sorted(path for path in skipped if os.path.realpath(path) not in used)
    return found, [Skipped(path, skipped[path]) for path in unused]


def _is_selected(job: Job, patterns: Sequence[str]) -> bool:
    name = name_case(job.path, job.name).lower()
    return not patterns or any(fnmatchcase(name, f"*{text.lower()}*") for text in patterns)
