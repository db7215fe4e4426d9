"""The law that the warning for an unmarked ghost update says correctly when it takes effect."""

from __future__ import annotations

import re

from dsmc import Mistakes
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import get_verdict, identify
from tests.support.meaning.outcome import describe_rejection
from tests.support.meaning.rewrites import edit_text


def _list_unmarked(subject, text):
    found = (
        one
        for one in estimate_warnings(subject.load(text))
        if one.code == "D851" and "ghost" in one.message
    )
    return [one for one in found if one.span.source.text == text]


def mark_updates(subject, rng):
    """Writing each update in the form that its warning reports keeps the verdicts, and ends the warnings."""
    variables = (node for node in inside(subject.syntax) if isinstance(node, ast.Variable))
    ghosts = {node.name.text for node in variables if node.storage == "ghost"}
    forms = {}
    for warning in _list_unmarked(subject, subject.text) if ghosts else ():
        waits = re.search(r"on commit( of [\w.]+)?", warning.help)[0]
        forms.setdefault(warning.span, set()).add("atomic" if warning.notes else waits)
    # A block reads other ghosts later than an unmarked update does.
    reads_other = any(len(ghosts & {*re.findall(r"\w+", span.text)}) > 1 for span in forms)
    if not forms or reads_other or any(len(found) > 1 for found in forms.values()):
        return
    edits = [(at.start, at.end, f"{form} {{ {at.text} }}") for at, (form,) in forms.items()]
    text = edit_text(subject.text, edits)
    try:
        marked = subject.check(text)
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))
        return
    left = _list_unmarked(subject, text)
    yield differ("a warning remains", left[0].span.text) if left else AGREES
    for result in subject.report.results:
        yield confirm(get_verdict(marked, identify(result.prop)), result.verdict.value, result.name)


LAWS = (
    Law(
        "marked-ghosts",
        "The warning for an unmarked ghost update says correctly when it takes effect.",
        mark_updates,
        rate=4.0,
    ),
)
