"""Adds a crash to a spec, for the laws that must hold under crashes too."""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.checker.api import compile_job, program_of
from dsmc.frontend.syntax import ast
from tests.support.laws.subject import Spec, Subject
from tests.support.meaning.rewrites import edit_text, find_nodes, replace_node


def list_with_crash(subject, rng):
    """Yield the subject, and then a copy whose only fault is one crash or restart of some role."""
    yield subject
    roles = program_of(subject.job).roles
    if not roles:
        return

    block = f"faults {{ {rng.choice(('crash', 'restart'))} {rng.choice(roles).name} at most 1 }}"
    edits = [replace_node(node, "") for node in find_nodes(subject.syntax, ast.Faults)]
    text = f"{edit_text(subject.text, edits)}\n{block}\n"
    crashing = Subject(Spec(subject.spec.name, text, subject.spec.files), subject.folder)
    try:
        compile_job(crashing.job)
    except Mistakes:  # for example, a scenario names a fault that is gone
        return
    yield crashing
