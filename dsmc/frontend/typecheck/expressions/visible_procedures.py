"""The procedures that can be called at a place. Expressions ask this too, to refuse such a call."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.scope import Env, Scope


def find(scope: Scope, name: str, env: Env) -> ast.Procedure | None:
    """The procedure of a name that can be called here."""
    members = scope.role_members.get(env.role.name, {}) if env.role else {}
    for found in (members.get(name), scope.declared.get(name)):
        if found and isinstance(found.node, ast.Procedure):
            return found.node
    return None


def known(scope: Scope, env: Env) -> list[str]:
    """The names of all procedures that can be called here."""
    tables = [scope.declared]
    if env.role is not None:
        tables.append(scope.role_members.get(env.role.name, {}))
    return [n for table in tables for n, d in table.items() if isinstance(d.node, ast.Procedure)]
