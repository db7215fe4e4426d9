"""Lists the mutations of a spec's code. Its properties, bounds and initial values are not mutated."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from dsmc.analyses.mutation.edits import edit_node
from dsmc.analyses.mutation.rules import Mutation, mutate_guard, mutate_node
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Source, Span
from dsmc.frontend.compile import program_of
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.protocol import Program
from dsmc.ir.system import Function

#: The fields that hold a condition that a step waits for.
_GUARDS = frozenset({"when", "guard", "where"})
_WAITING = (s.Await, s.Require)
#: The library is taken to be right.
_LIBRARY = "prelude/"


def list_mutations(job: Job) -> list[Mutation]:
    """Return the mutations in the order of the text. Raises `Mistakes`.

    Code that the front end generates has no source to edit, and is left out.
    """
    files = tuple(map(_remove_hiding, job.files))
    program = program_of(job if files == job.files else replace(job, files=files))
    code = (program.codes, program.procs, program.actions, program.starts, _called(program))
    written: dict[Source, list[Node]] = {}
    for parsed in job.files:
        if not parsed.source.name.startswith(_LIBRARY):
            written[parsed.source] = list(inside(parsed.file))
    found = []
    for mutation in set(_find_mutations(code)):
        nodes = written.get(mutation.span.source, ())
        around = (node for node in nodes if node.span.start <= mutation.span.start < node.span.end)
        if any(edit_node(node, mutation) for node in around):
            found.append(mutation)
    return sorted(found, key=_order)


def _remove_hiding(parsed: Parsed) -> Parsed:
    """Remove the `hide` lines of the user's components, which move their steps to the `use`."""
    if parsed.source.name.startswith(_LIBRARY):
        return parsed
    items = tuple(
        replace(item, members=tuple(m for m in item.members if not isinstance(m, ast.Hide)))
        if isinstance(item, ast.Component)
        else item
        for item in parsed.file.items
    )
    return replace(parsed, file=replace(parsed.file, items=items))


def _called(program: Program) -> tuple[Function, ...]:
    """The functions that code calls, also through others: those of properties alone are not changed."""
    functions = program.functions_by_name
    names = list(_calls((program.codes, program.procs, program.actions, program.starts)))
    found: dict[str, Function] = {}
    for name in names:
        if name in functions and name not in found:
            found[name] = functions[name]
            names += _calls(functions[name].body)
    return tuple(found.values())


def _calls(value: Any) -> Iterator[str]:
    if isinstance(value, tuple):
        for part in value:
            yield from _calls(part)
    elif isinstance(value, Node) and not s.is_emit(value):
        if isinstance(value, x.Call):
            yield value.function
        for field in value._fields:
            yield from _calls(getattr(value, field))


def _order(m: Mutation) -> tuple[str, int, int, str, str]:
    return m.span.source.name, m.span.start, m.span.end, m.rule, m.after


def _find_mutations(value: Any) -> Iterator[Mutation]:
    if isinstance(value, tuple) and not isinstance(value, Span):
        for part in value:
            yield from _find_mutations(part)
    elif isinstance(value, Node) and not s.is_emit(value):  # no property can notice an `emit`
        yield from mutate_node(value)
        for field in value._fields:
            inner = getattr(value, field)
            if field in _GUARDS or (isinstance(value, _WAITING) and field == "condition"):
                yield from mutate_guard(inner)
            yield from _find_mutations(inner)
