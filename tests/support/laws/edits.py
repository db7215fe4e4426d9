"""Arbitrary small edits of a spec, after which the cache must not answer wrongly.

Each takes the subject and a random generator, and returns a text that may be invalid, or None.
"""

from __future__ import annotations

import re

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from tests.support.fuzz.shrink import list_candidates
from tests.support.laws.faults import list_lines

_REPLACEMENTS = {
    "0": "1",
    "1": "2",
    "2": "1",
    "==": "!=",
    "!=": "==",
    "true": "false",
    "false": "true",
    "and": "or",
    "var": "stable",
    "stable": "var",
    "fair": "",
    "strong": "",
    "lossy": "",
    "heals": "",
    "impossible": "",
    "timeout": "action",
    "crash": "restart",
    "restart": "outage",
}


def _list_nodes(subject, kinds):
    return [node for node in inside(subject.syntax) if isinstance(node, kinds)]


def _splice(text, start, end, new):
    return text[:start] + new + text[end:]


def replace_token(subject, rng):
    tokens = re.finditer(r"#.*|\w+|[=!]=", subject.text)
    places = [token for token in tokens if token[0] in _REPLACEMENTS]
    if not places:
        return None
    token = rng.choice(places)
    return _splice(subject.text, *token.span(), _REPLACEMENTS[token[0]])


def delete_part(subject, rng):
    return rng.choice(list_candidates(subject.text))


def swap_labels(subject, rng):
    labelled = _list_nodes(subject, ast.Labelled)
    if len(labelled) < 2:
        return None
    first, second = sorted(rng.sample(labelled, 2), key=lambda node: node.span.start)
    text = subject.text
    for node, other in ((second, first), (first, second)):
        text = _splice(text, node.span.start, node.span.start + len(node.label), other.label)
    return text


def insert_line(subject, _):
    """Assertions are named after their lines."""
    return f"\n{subject.text}" if "assert" in subject.text else None


def rename(subject, rng):
    named = _list_nodes(subject, (ast.Role, ast.Message, ast.Action, ast.Formula, ast.Variable))
    if not named:
        return None
    name = rng.choice(named).name.text
    return re.sub(rf"\b{name}\b", f"{name}2", subject.text)


def respell_faults(subject, rng):
    """Change the fault lines so that the lowered system may stay the same."""
    text, lines = subject.text, list_lines(subject.job)
    roles, messages = _list_nodes(subject, ast.Role), _list_nodes(subject, ast.Message)
    if not lines:
        unused = [f"crash {role.name.text} at most 0" for role in roles] + ["lose"]
        return f"{text}\nfaults {{ {rng.choice(unused)} }}\n"
    line = rng.choice(lines)
    span = line.clause.span
    if span.source.text != text:
        return None
    spellings = ["", f"{span.text}; {span.text}"]
    if line.kind in ("lose", "duplicate") and not line.targets:
        each = [span.text.replace(line.kind, f"{line.kind} {m.name.text}", 1) for m in messages]
        spellings += ["; ".join(each)] * 2
    return _splice(text, span.start, span.end, rng.choice(spellings))


EDITS = (replace_token, delete_part, swap_labels, insert_line, rename, respell_faults)
