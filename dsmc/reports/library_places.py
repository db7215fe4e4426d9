"""Finds the line of the user's files that brings in a place of the standard library."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside


def locate_diagnostic(diagnostic: Diagnostic, files: Sequence[Parsed]) -> Span | None:
    """Return the place of a diagnostic, or else the closest one outside the library."""
    spans = (diagnostic.span, *(note.span for note in diagnostic.notes))
    own = (span for span in spans if span.source.name and not is_prelude(span.source))
    return next(own, None) or find_use(diagnostic.span, files)


def find_use(span: Span, files: Sequence[Parsed]) -> Span | None:
    """Return the first `use` of the component around a place in the library, or else its import."""
    home = span.source.name
    components = {
        item.name.text
        for file in files
        if file.source.name == home
        for item in file.file.items
        if isinstance(item, ast.Component) and item.span.start <= span.start < item.span.end
    }
    nodes = [(f, node) for f in files if not is_prelude(f.source) for node in inside(f.file)]
    uses: Iterable[Span] = (
        node.name.span
        for _, node in nodes
        if isinstance(node, ast.Use) and node.component.text.rpartition(".")[2] in components
    )
    imports = (
        node.path.span
        for file, node in nodes
        if isinstance(node, ast.ImportFile) and file.imports.get(node.path.text) == home
    )
    return next(iter((*uses, *imports)), None)
