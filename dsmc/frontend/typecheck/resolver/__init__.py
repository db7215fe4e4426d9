"""Gives each use of a name its declaration, before components are expanded and types are known.

Where a name is visible, it has one meaning:

1. Declaring a visible name again is an error (`namespaces.clashes`).
2. A bare lower-case name in a pattern binds, unless it names a member of an enum, or a message.
3. Code sees only what surrounds its text. A component does not see the role that uses it, nor the files
   that import its own, and a top-level procedure does not see the role that calls it.

The result is a table from nodes of the syntax tree to their `Reference`. Expansion reads it to give each
copy of a component its own names, and the language server to navigate. Only types can decide the rest,
so the type checker chooses among overloads and members of enums, and looks up what follows a dot.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import Node
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.resolver.code import CodeResolver
from dsmc.frontend.typecheck.resolver.resolution import Resolution


def resolve(files: tuple[Parsed, ...]) -> Resolution:
    """Resolve the names of a spec, given as its files. Its models are left to `resolve_model`."""
    resolution = Resolution(files)
    CodeResolver(resolution).resolve_files()
    return resolution


def resolve_model(spec: Resolution, parts: Iterable[Node]) -> Resolution:
    """Resolve what a model sets, such as its faults, as if it stood at the top level of the spec."""
    resolution = spec.branch()
    resolver = CodeResolver(resolution)
    for part in parts:
        resolver.visit(part, spec.top)
    return resolution
