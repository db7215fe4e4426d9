"""What the editor knows of histories and guarantees. Their names and members come from the type checker."""

from __future__ import annotations

import re

from dsmc.base.source import Span
from dsmc.cli.lsp.document import Document
from dsmc.frontend.guarantees import find_parts, list_recordable
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.program import check_spec
from dsmc.histories.declarations import DECLARATIONS, Declaration, expand_guarantee
from dsmc.ir.protocol import Program

_STRING_OR_COMMENT = re.compile(r'"[^"\n]*"|#.*')
_INNERMOST_BRACKETS = re.compile(r"\([^(){}]*\)|\{[^(){}]*\}")


def find_program(document: Document, place: Span) -> Program | None:
    """Return a checked spec that includes the document, if any. Inside a model, that is the model's."""
    enclosing = document.list_enclosing(Span(document.source, place.start, place.start))
    models = {node.name.text for node in enclosing if isinstance(node, ast.Model)}
    own = [job for job in document.jobs if job.name in models]
    for job in own or (*document.jobs, *document.contexts):
        if program := check_spec(job.files, job.instance).program:
            return program
    return None


def find_program_without(document: Document, word: Span) -> Program | None:
    """Return the checked spec without the statement or declaration that is being typed at a word."""
    text = _blank_out(_STRING_OR_COMMENT, document.source.text)
    start = max(text.rfind(separator, 0, word.start) for separator in "{;\n") + 1

    # A separator within the arguments, as in `write({1})`, does not end the statement.
    following = text[word.end :]
    while _INNERMOST_BRACKETS.search(following):
        following = _blank_out(_INNERMOST_BRACKETS, following)
    rest_of_statement = re.split(r"[};\n]", following, maxsplit=1)[0]
    end = word.end + len(rest_of_statement)
    return find_program(document.edit(start, end, " " * (end - start)), word)


def _blank_out(pattern: re.Pattern[str], text: str) -> str:
    """Replace each match by spaces, so that all offsets stay the same."""
    return pattern.sub(lambda match: " " * len(match[0]), text)


def list_methods(document: Document, word: Span, history: ast.History) -> list[str]:
    """Return what can be recorded in a history. That is unknown while the rest of the spec has errors."""
    program = find_program_without(document, word)
    for checked in program.histories if program else ():
        if history.span.contains(checked.span):
            return [method.name for method in list_recordable(checked)]
    return []


def list_meanings(document: Document, line: ast.Guarantee | ast.NoAnomaly) -> list[Declaration]:
    """Return the guarantees that a line states. If the spec has errors, return all of that name."""
    program = find_program(document, line.span)
    if program is None:
        names = expand_guarantee(line.name)
        return [declaration for declaration in DECLARATIONS if declaration.title in names]
    promises = [promise for promise in program.promises if line.span.contains(promise.span)]
    parts = (part for promise in promises for part in find_parts(program, promise))
    return list({part.title: part for part in parts}.values())
