"""The diagnostics of an open file, and the edits that their suggestions describe."""

from __future__ import annotations

import re
from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note
from dsmc.base.frozen import Frozen
from dsmc.base.source import NOWHERE, Span
from dsmc.checker.expectations import with_unknown
from dsmc.cli.lsp.document import Document, list_file_names
from dsmc.frontend.compile import program_of, warnings
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.reports.library_places import locate_diagnostic


class Fix(Frozen):
    """Replaces `span` by `text`."""

    title: str
    span: Span
    text: str


def list_jobs(document: Document) -> list[Job]:
    """Return the distinct instances in which to check a file: its own, then those of its users.

    A file that others complete, such as imported properties, has no instance of its own.
    """
    is_part = document.contexts and not any(job.name for job in document.jobs)
    is_spec = any(isinstance(item, ast.SpecName) for item in document.parsed.file.items)
    others = {(job.instance, *map(id, job.files)): job for job in document.contexts}
    return [*(() if is_part and not is_spec else document.jobs), *others.values()]


def diagnose_in(document: Document, job: Job) -> list[Diagnostic]:
    """Return the diagnostics of a job that concern a file or what it imports."""
    found = _diagnose_job(job)
    if job.path != document.path:
        own = {name for one in document.jobs for name in list_file_names(one)}
        return [one for one in found if one.span.source.name in own]
    needs_users = any(one.code in ("D201", "D401") for one in found)  # a name or a value is missing
    return [] if needs_users and document.contexts and not job.name else list(found)


def _diagnose_job(job: Job) -> tuple[Diagnostic, ...]:
    """Return the errors and warnings that need no search."""
    try:
        program_of(job)
        found = warnings(job)
    except Mistakes as mistakes:
        found = mistakes.diagnostics
    return found if any(file.problems for file in job.files) else with_unknown(job, found)


def localise(document: Document, found: dict[Diagnostic, Span]) -> Iterator[Diagnostic]:
    """Move each diagnostic in another file to the `use` of its component, or else to its import, or
    to the model that `found` gives.
    """
    items = document.parsed.file.items
    imports = [item.path.span for item in items if isinstance(item, ast.ImportFile | ast.Refines)]
    for one, model in found.items():
        if one.span.source.name == document.source.name:
            yield one
            continue
        files = [file for job in document.jobs for file in job.all_files]
        use = locate_diagnostic(one, files) if is_prelude(one.span.source) else None
        here = (
            s
            for s in (use, *(note.span for note in one.notes))
            if s and s.source.name == document.source.name
        )
        direct = (i for i in imports if str(document.find_file(i.start)) == one.span.source.name)
        places = (*here, *direct, *imports, model, Span(document.source, 0, 0))
        place = next(span for span in places if span is not NOWHERE)
        origin = "" if one.span is NOWHERE else f"{one.span}: "
        yield Diagnostic(
            one.code,
            origin + one.message,
            place,
            help=one.help,
            notes=(Note(one.span, one.message),),
        )


def find_fix(diagnostic: Diagnostic) -> Fix | None:
    """Return the edit that a suggestion spells out. Advice that only shows an example has none."""
    span, help = diagnostic.span, diagnostic.help
    if any(diagnostic.message == f"{note.span}: {note.text}" for note in diagnostic.notes):
        return None  # `localise` moved it, so the suggestion is about another file
    if found := re.fullmatch("put `([^`]+)` before it", help):
        point = span._replace(end=span.start)
        return Fix(f"Insert `{found[1]}`", point, _pad(point, found[1]))
    if help == f"remove `{span.text}`":
        return Fix(f"Remove `{span.text}`", span, "")
    found = re.fullmatch(
        r"did you mean `([^`]+)`\?|write `([\w.]+|[^\w\s`]+|else if|not in)`", help
    )
    if found and (target := _find_target(diagnostic)):
        text = found[1] or found[2]
        return Fix(f"Change to `{text}`", target, _pad(target, text))
    return None


def _find_target(diagnostic: Diagnostic) -> Span | None:
    """Return the misspelt token. The span may cover more, such as a whole pattern or a path."""
    source, start, _ = span = diagnostic.span
    if re.fullmatch(r"\\?\w+|[^\w\s]+", span.text):
        return span
    for name in re.findall("`([^`]+)`", diagnostic.message):
        word = re.escape(re.split(r"[/\\]", name)[-1])
        if found := re.search(rf"\b{word}\b", span.text):
            return Span(source, start + found.start(), start + found.end())
    return None


def _pad(span: Span, text: str) -> str:
    """Keep a word apart from its neighbours, as when `a&&b` becomes `a and b`."""
    whole = span.source.text
    left = re.fullmatch(r"\w\w", whole[span.start - 1 : span.start] + text[0])
    right = re.fullmatch(r"\w\w", text[-1] + whole[span.end : span.end + 1])
    return " " * bool(left) + text + " " * bool(right)
