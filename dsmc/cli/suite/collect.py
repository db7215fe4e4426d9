"""Finds and selects the models to test."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

from dsmc.base.diagnostics import Diagnostic, Mistakes, did_you_mean
from dsmc.base.files import find_specs
from dsmc.base.limits import LimitReached
from dsmc.base.source import NOWHERE
from dsmc.checker.comparison.unmodelled import diagnose_unmodelled
from dsmc.cli.guesses import suggest_model
from dsmc.cli.options import enforce_limits
from dsmc.cli.suite.cases import make_error_case, make_stopped_case
from dsmc.engine.stop import stop_of
from dsmc.frontend.compile import load
from dsmc.frontend.project import Job, has_models
from dsmc.reports.cases import Case, Skipped, name_case


def collect(
    paths: Iterable[Path], patterns: Sequence[str], models: Sequence[str] = ()
) -> tuple[list[Job | Case], list[Skipped]]:
    """Return the selected models, with a finished case for each file that cannot be loaded, and the
    files that no model checks. Raises `Mistakes` if no file has one of the named `models`.
    """
    files: dict[Path, None] = {}
    skipped: dict[Path, str] = {}
    for path in paths:
        if path.is_dir():
            inside = find_specs(path, skipped.__setitem__)
            files |= dict.fromkeys(filter(has_models, inside))
            skipped |= dict.fromkeys(inside, "declares no model, and no model uses it")
        else:
            files[path] = None

    items: list[Job | Case] = []
    used = {os.path.realpath(file) for file in files}
    for file in files:
        try:
            with enforce_limits():
                jobs = load(file)
            items += jobs
            used.update(
                os.path.realpath(parsed.source.name) for job in jobs for parsed in job.all_files
            )
        except Mistakes as mistakes:
            items.append(make_error_case(file, mistakes))
        except (LimitReached, MemoryError) as error:
            items.append(make_stopped_case(file, stop_of(error)))

    selected, _ = select(items, patterns, models)
    unused = sorted(path for path in skipped if os.path.realpath(path) not in used)
    return selected, [Skipped(path, skipped[path]) for path in unused]


def fail_unmodelled(
    jobs: Sequence[Job], skipped: Sequence[Skipped]
) -> tuple[list[Job | Case], list[Skipped]]:
    """Turn each skipped spec that has errors or properties into a failed case."""
    failed = []
    still_skipped = []
    for entry in skipped:
        try:
            with enforce_limits():
                errors = diagnose_unmodelled(entry.path)
        except (LimitReached, MemoryError) as error:
            failed.append(make_stopped_case(entry.path, stop_of(error)))
            continue
        if errors:
            failed.append(make_error_case(entry.path, Mistakes(errors)))
        else:
            still_skipped.append(entry)
    return [*jobs, *failed], still_skipped


def select(
    items: Sequence[Job | Case], patterns: Sequence[str], models: Sequence[str]
) -> tuple[list[Job | Case], list[Job]]:
    """Return the items that `-k` and `--model` select, and the other models. Raises `Mistakes`."""
    _require_models(models, items)
    selected = [item for item in items if _is_selected(item, patterns, models)]
    jobs = (item for item in items if isinstance(item, Job))
    return selected, [job for job in jobs if not _is_selected(job, patterns, models)]


def _require_models(models: Sequence[str], items: Sequence[Job | Case]) -> None:
    """Refuse a misspelt name, so that the tests do not pass without that model."""
    jobs = [item for item in items if isinstance(item, Job)]
    if not jobs or len(jobs) < len(items):
        return  # the run fails anyway, and the model may be in a file that did not load
    known = sorted({job.name for job in jobs if job.name})
    files = {job.path for job in jobs}

    for name in models:
        if name in known:
            continue
        if len(files) == 1:
            help = suggest_model(jobs[0].path, name, known)
        else:
            help = did_you_mean(name, known) or "`-k` selects models by a part of their names"
        raise Mistakes((Diagnostic("D705", f"there is no model `{name}`", NOWHERE, help=help),))


def _is_selected(item: Job | Case, patterns: Sequence[str], models: Sequence[str]) -> bool:
    if isinstance(item, Case):
        return True  # a file that cannot be loaded may have any model
    if models and item.name not in models:
        return False
    name = name_case(item.path, item.name).lower()
    return not patterns or any(fnmatchcase(name, f"*{text.lower()}*") for text in patterns)
