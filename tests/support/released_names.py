"""The names in shipped specs that commands and models can mention.

`python -m tests.support.released_names ROOT` prints those of the release in ROOT.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse


def list_names(path: Path) -> Iterator[str]:
    """Yield the names of a file's declarations, enum values and role members."""
    for item in parse(Source.read(path)).file.items:
        members = item.members if isinstance(item, ast.Enum | ast.Role) else ()
        for node in (item, *members):
            if name := getattr(node, "name", None):
                yield getattr(name, "text", name)


if __name__ == "__main__":
    root = Path(sys.argv[1])
    for path in sorted([*root.glob("models/**/*.dsm"), *root.glob("specs/**/*.dsm")]):
        print(path.relative_to(root), *sorted(set(list_names(path))))  # noqa: T201
