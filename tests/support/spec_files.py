"""Loads spec files, and lists their diagnostics or verdicts."""

from pathlib import Path

from dsmc import load
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.checker.api import Options, check_program, compile_job, program_of
from dsmc.checker.nested import CheckContext
from dsmc.checker.review.loop import run_reviews
from dsmc.checker.review.table import REVIEWS
from dsmc.checker.review.warnings import find_warnings
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import Limits
from dsmc.frontend.hints import suggest_bindings
from dsmc.frontend.pitfalls import list_suspects
from dsmc.frontend.project import Overrides, jobs_in
from dsmc.frontend.typecheck.program import check_spec
from tests.support.declared import check


def load_files(tmp_path, text, overrides=Overrides(), **files):  # noqa: B008
    for name, content in {**files, "main": text}.items():
        (tmp_path / f"{name}.dsm").write_text(content)
    return load(tmp_path / "main.dsm", overrides)


def check_verdicts(job):
    return {result.name: result.verdict.value for result in check(job).results}


def check_warnings(job):
    """Return the warnings of a short check of a job, or those that remain if it has errors."""
    options = Options(limits=Limits(10_000), minimise=False, hunt=False)
    reviews = [review for review in REVIEWS if review.subject == "warnings"]
    try:
        report = check_program(job, program_of(job), options)
        context = CheckContext(job, options, Runner(options.limits))
        return run_reviews(reviews, context, report).warnings
    except Mistakes:
        return find_warnings(job)


def list_diagnostics(path: Path) -> tuple[Diagnostic, ...]:
    """All mistakes in a file; of one without mistakes, what is warned of."""
    try:
        jobs = load(path)
        for job in jobs:
            compile_job(job)
    except Mistakes as mistakes:
        return mistakes.diagnostics
    return tuple(w for job in jobs for w in check_warnings(job))


def find_pitfalls(program):
    return [suspect.warning for suspect in list_suspects(program) if suspect.is_estimated]


def list_errors(path):
    try:
        for job in load(path):
            compile_job(job)
    except Mistakes as mistakes:
        return [f"{error.message}: {error.help}" for error in mistakes.diagnostics]
    return []


def list_problems(tmp_path, text):
    (tmp_path / "main.dsm").write_text(text)
    job = jobs_in(tmp_path / "main.dsm", Overrides())[0]
    found = check_spec(job.files, job.instance)
    return [*suggest_bindings(found.problems, job.files), *found.ambiguities]
