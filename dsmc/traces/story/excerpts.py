"""Quotes the guards of the steps at which a run goes wrong, and the constants that a picture mentions."""

from __future__ import annotations

import re
from collections.abc import Collection

from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_head, find_statement, list_syntax
from dsmc.ir.names import split_qualified
from dsmc.traces.record.code import is_inside, is_written, list_names, write_span
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.phrases import (
    Arguments,
    Code,
    Name,
    Phrase,
    Prose,
    equate,
    join,
    list_parts,
    list_terms,
    select,
)


def choose_excerpts(trace: TraceData, marked: Collection[int]) -> dict[int, str]:
    """Return the head of each marked step whose guard is not stated, to show what it fails to test."""
    run = trace.execution
    if run is None or trace.verdict != "violated":
        return {}
    last_steps: dict[str, int] = {}  # by the code, which is quoted only once
    for number in sorted(marked):
        step = trace.steps[number]
        if not number or step.operations:
            continue
        span = run.steps[number - 1].action.origin.span
        syntax = find_statement(span) if is_written(span) else None
        guard = getattr(syntax, "when", None)
        quoted = (code for line in step.branches for code in select(line, Code))
        if syntax and guard and not any(is_inside(code.span, guard.span) for code in quoted):
            last_steps[write_span(find_head(syntax.span))] = number
    return {number: code for code, number in last_steps.items()}


def list_mentions(text: str) -> set[str]:
    """Return the names in a text, and its nodes and other simple values."""
    names = {term.head for term in list_terms(text) if not term.items}
    for part in list_parts(text):
        match part:
            case Name(name):
                names.add(name)
            case Arguments(items):
                names.update(argument.name for argument in items)
            case Code(span):
                names.update(map(_read_name, list_syntax(span)))
            case Prose():
                names.update(_list_words(part))
    return names - {""}


def _read_name(node: Node) -> str:
    """Return the name that some syntax is, or the actor of a line of a scenario. It may be qualified."""
    match node:
        case ast.Path((ast.Ident(role), ast.Number(number), *_)):
            return f"{role}.{number}"
        case ast.Path((ast.Ident(role), *_)):
            return role
    return node.span.text if isinstance(node, ast.Name | ast.Member | ast.Numbered) else ""


def _list_words(prose: Prose) -> list[str]:
    """Return the words of a sentence. The name of a node, such as `Client.1`, is one word."""
    return re.findall(r"\w+(?:\.\d+)?", prose.text)


def describe_constants(trace: TraceData, texts: Collection[str]) -> tuple[str, ...]:
    """Return a note with the values of the constants that `-D` sets, or that occur in some texts.

    An imported file writes its constants without the name of the import.
    """
    used = set().union(*map(list_mentions, texts))
    own_file = trace.execution and trace.execution.system.file
    names = (pair for text in texts for pair in list_names(text).items())
    imported = {name for span, name in names if span.source.name != own_file}
    values = [
        equate(name, value)
        for name, value in trace.constants
        if name in used or name in trace.overridden or split_qualified(name)[1] in imported
    ]
    return (Phrase("constants: ", join(", ", values)),) if values else ()
