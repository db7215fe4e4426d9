"""The diagnostics of an open file, and the edits that their suggestions describe."""

from __future__ import annotations

import re
from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Fix, Mistakes, Note
from dsmc.base.source import NOWHERE, Span
from dsmc.checker.expectations import with_unknown
from dsmc.cli.lsp.document import Document, list_file_names
from dsmc.frontend.compile import program_of
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.frontend.syntax import ast
from dsmc.reports.library_places import locate_diagnostic


def list_jobs(document: Document) -> list[Job]:
    """Return the distinct instances in which to check a file: its own, then those of its users.

    A file that others complete, such as imported properties, has no instance of its own.
    """
    is_part = document.contexts and not any(job.name for job in document.jobs)
    is_spec = any(isinstance(item, ast.SpecName) for item in document.parsed.file.items)
    others = {(job.instance, *map(id, job.files)): job for job in document.contexts}
    if is_part and not is_spec:
        return list(others.values())
    return [*document.jobs, *others.values()]


def diagnose_in(document: Document, job: Job) -> list[Diagnostic]:
    """Return the diagnostics of a job that concern a file or what it imports."""
    problems = _diagnose_job(job)
    if job.path != document.path:
        own = {name for own_job in document.jobs for name in list_file_names(own_job)}
        return [problem for problem in problems if problem.span.source.name in own]
    # These codes say that a name or a value is missing, which a user of the file may supply.
    needs_users = any(problem.code in ("D201", "D401") for problem in problems)
    return [] if needs_users and document.contexts and not job.name else list(problems)


def _diagnose_job(job: Job) -> tuple[Diagnostic, ...]:
    """Return the errors and warnings that need no search."""
    try:
        program_of(job)
        problems = estimate_warnings(job)
    except Mistakes as mistakes:
        problems = mistakes.diagnostics
    return problems if any(file.problems for file in job.files) else with_unknown(job, problems)


def localise(document: Document, found: dict[Diagnostic, Span]) -> Iterator[Diagnostic]:
    """Yield each diagnostic at a place in the document. `found` has the place of its model, if any."""
    for diagnostic, model in found.items():
        if diagnostic.span.source.name == document.source.name:
            yield diagnostic
            continue
        origin = "" if diagnostic.span is NOWHERE else f"{diagnostic.span}: "
        yield Diagnostic(
            diagnostic.code,
            origin + diagnostic.message,
            _choose_place(document, diagnostic, model),
            help=diagnostic.help,
            notes=(Note(diagnostic.span, diagnostic.message),),
        )


def _choose_place(document: Document, diagnostic: Diagnostic, model: Span) -> Span:
    """Return where to show a diagnostic of another file: at a `use`, an import, or else the model."""
    source = diagnostic.span.source
    files = [file for job in document.jobs for file in job.all_files]
    use = locate_diagnostic(diagnostic, files) if is_prelude(source) else None
    for span in (use, *(note.span for note in diagnostic.notes)):
        if span and span.source.name == document.source.name:
            return span

    items = document.parsed.file.items
    imports = [item.path.span for item in items if isinstance(item, ast.ImportFile | ast.Refines)]
    direct = [span for span in imports if str(document.find_file(span.start)) == source.name]
    places = (*direct, *imports, model, Span(document.source, 0, 0))
    return next(span for span in places if span is not NOWHERE)


def list_fixes(diagnostic: Diagnostic) -> tuple[Fix, ...]:
    """Return the edits that come with a diagnostic, or else the one that its suggestion spells out."""
    fix = None if diagnostic.fixes else _read_fix(diagnostic)
    return (fix,) if fix else diagnostic.fixes


def _replace(title: str, span: Span, text: str) -> Fix:
    return Fix(title, ((span, text),))


def _read_fix(diagnostic: Diagnostic) -> Fix | None:
    """Return the edit that a suggestion spells out. Advice that only shows an example has none."""
    span = diagnostic.span
    help = diagnostic.help
    if any(diagnostic.message == f"{note.span}: {note.text}" for note in diagnostic.notes):
        return None  # `localise` moved it, so the suggestion is about another file
    if insertion := re.fullmatch("put `([^`]+)` before it", help):
        point = span._replace(end=span.start)
        return _replace(f"Insert `{insertion[1]}`", point, _pad(point, insertion[1]))
    if allowance := re.search("add `(allow D[0-9]+)` to this line$", help):
        start = span.source.text.rfind("\n", 0, span.start) + 1
        line = span.source.line(span.line)
        indent = line.removesuffix(line.lstrip())
        point = Span(span.source, start, start)
        return _replace(f"Insert `{allowance[1]}`", point, f"{indent}{allowance[1]}\n")
    if help == f"remove `{span.text}`":
        return _replace(f"Remove `{span.text}`", span, "")
    change = re.fullmatch(
        r"did you mean `([^`]+)`\?|write `([\w.]+|[^\w\s`]+|else if|not in)`", help
    )
    if change and (target := _find_target(diagnostic)):
        text = change[1] or change[2]
        return _replace(f"Change to `{text}`", target, _pad(target, text))
    return None


def _find_target(diagnostic: Diagnostic) -> Span | None:
    """Return the misspelt token. The span may cover more, such as a whole pattern or a path."""
    source, start, _ = span = diagnostic.span
    if re.fullmatch(r"\\?\w+|[^\w\s]+", span.text):
        return span
    for name in re.findall("`([^`]+)`", diagnostic.message):
        word = re.escape(re.split(r"[/\\]", name)[-1])
        if match := re.search(rf"\b{word}\b", span.text):
            return Span(source, start + match.start(), start + match.end())
    return None


def _pad(span: Span, text: str) -> str:
    """Keep a word apart from its neighbours, as when `a&&b` becomes `a and b`."""
    whole = span.source.text
    if re.fullmatch(r"\w\w", whole[span.start - 1 : span.start] + text[0]):
        text = f" {text}"
    if re.fullmatch(r"\w\w", text[-1] + whole[span.end : span.end + 1]):
        text = f"{text} "
    return text
