"""Quotes the code of the steps at which a run goes wrong, and the constants that a picture mentions."""

from __future__ import annotations

import re
from collections.abc import Collection

from dsmc.base.frozen import Node
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement, list_syntax
from dsmc.ir.names import split_qualified
from dsmc.ir.system import Kind
from dsmc.traces.record.code import list_names, write_span
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Missed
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
)

#: A picture quotes at most so many pieces of code, each of at most so many characters.
_MOST, _LONGEST = 3, 330


def choose_excerpts(trace: TraceData, marked: Collection[int]) -> dict[int, str]:
    """Return the code of the marked steps, and of those that act without a missed message. Each piece
    occurs once. If a faulty decision is known, quote only its step.
    """
    if trace.verdict != "violated":
        return {}
    decided = {one.step for one in trace.culprits if one.decision}
    hasty = {one.before for one in trace.findings if isinstance(one, Missed)}
    found: dict[str, int] = {}
    for step in (trace.steps[n] for n in sorted(decided or {*marked, *hasty}, reverse=True) if n):
        if len(found) < _MOST and (code := _quote(trace, step)):
            found.setdefault(code, step.number)
    return {number: code for code, number in found.items()}


def _quote(trace: TraceData, step: Step) -> str:
    """Return a handler, action or summarised block on one line, unless it is long or a component's."""
    if trace.execution is None or step.operations:
        return ""
    origin = trace.execution.steps[step.number - 1].action.origin
    span, is_declared = origin.span, origin.kind not in (Kind.STEP, Kind.FAULT, Kind.RECOVERY)
    is_imported = any(split_qualified(name)[0] for name in (origin.text, origin.receives))
    if is_prelude(span.source):
        return ""
    if step.is_summary:
        code = write_span(span)
    elif (
        is_declared and step.thread is None and not is_imported and (syntax := find_statement(span))
    ):
        code = write_span(syntax.span)
    else:
        return ""
    return code if len(code) <= _LONGEST else ""


def list_mentions(text: str) -> set[str]:
    """Return the names in a text, and its nodes and other simple values."""
    found = {term.head for term in list_terms(text) if not term.items}
    for part in list_parts(text):
        match part:
            case Name(name):
                found.add(name)
            case Arguments(items):
                found.update(one.name for one in items)
            case Code(span):
                found.update(map(_read_name, list_syntax(span)))
            case Prose():
                found.update(_list_words(part))
    return found - {""}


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
    """Return a note with the values of the constants that occur in some texts.

    An imported file writes its constants without the name of the import.
    """
    used = set().union(*map(list_mentions, texts))
    own = trace.execution and trace.execution.system.file
    names = (pair for text in texts for pair in list_names(text).items())
    imported = {name for span, name in names if span.source.name != own}
    values = [
        equate(name, value)
        for name, value in trace.constants
        if name in used or split_qualified(name)[1] in imported
    ]
    return (Phrase("constants: ", join(", ", values)),) * bool(values)
