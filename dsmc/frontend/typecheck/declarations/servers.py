"""Checks the declarations `servers A, B`, by which a spec overrides the inference of its servers."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir.protocol import DeclaredServers


def check_servers(
    scope: Scope, lines: Sequence[ast.Servers], roles: Sequence[ast.Role], main_file: Source
) -> DeclaredServers:
    """Return the roles that the lines name, and those that they rule out by not naming them.

    A line in an imported file rules out only the roles of that file, since it cannot know the importer's.
    """
    known = [role.name.text for role in roles]
    named = set()
    for line in lines:
        for name in line.roles:
            if name.text in known:
                named.add(name.text)
            else:
                scope.unknown(name.text, name.span, "role", known, few=True)

    files = {line.span.source for line in lines}
    covered = {role.name.text for role in roles if main_file in files or role.span.source in files}
    return DeclaredServers(named=frozenset(named), ruled_out=frozenset(covered - named))
