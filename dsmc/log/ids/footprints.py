"""Replaces the standard components of a spec by their footprints, for the proof of independence.

A *footprint* is a simple stand-in that shows only which entries each operation reads and writes.
"""

from __future__ import annotations

import functools
from importlib import resources

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Source
from dsmc.frontend.prelude.components import COMPONENTS
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse

_FILE = "footprints.dsm"


def use_footprints(job: Job) -> Job | None:
    """Return the job with footprints in place of its components, or None if none has a footprint."""
    files = []
    for parsed in job.files:
        if is_prelude(parsed.source):
            items = tuple(map(_replace_component, parsed.file.items))
            parsed = replace(parsed, file=replace(parsed.file, items=items))
        files.append(parsed)
    return None if tuple(files) == job.files else replace(job, files=tuple(files))


def _replace_component(item: ast.Declaration) -> ast.Declaration:
    """Give a component the members of its footprint, if it has one. It keeps its constants."""
    if not isinstance(item, ast.Component) or item.name.text not in _load_footprints():
        return item
    constants = (member for member in item.members if isinstance(member, ast.Const))
    footprint = _load_footprints()[item.name.text]
    return replace(item, members=(*constants, *footprint.members))


def is_in_footprint(node: Node) -> bool:
    """Is it declared in a footprint?"""
    return node.span.source.name == f"prelude/{_FILE}"


def has_footprint(source: Source) -> bool:
    """Is it the file of a standard component that has a footprint?"""
    return source.name in (COMPONENTS[name].source_name for name in _load_footprints())


@functools.cache
def _load_footprints() -> dict[str, ast.Component]:
    text = resources.files("dsmc.frontend.prelude").joinpath(_FILE).read_text(encoding="utf-8")
    items = parse(Source(f"prelude/{_FILE}", text)).file.items
    return {item.name.text: item for item in items if isinstance(item, ast.Component)}
