"""The names that a spec or a file of the standard library declares."""

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse


def list_names(path):
    """Yield the names of a file's declarations, enum values and role members."""
    for item in parse(Source.read(path)).file.items:
        members = item.members if isinstance(item, ast.Enum | ast.Role) else ()
        for node in (item, *members):
            if name := getattr(node, "name", None):
                yield getattr(name, "text", name)
