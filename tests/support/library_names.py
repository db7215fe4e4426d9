"""The names in the standard library that a spec can mention.

`python -m tests.support.library_names FOLDER` prints those of the release whose prelude is FOLDER.
"""

import sys
from pathlib import Path

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.expansion.namespaces import flatten_sides


def list_names(items, prefix=""):
    """Yield `NAME:KIND` for each declaration, and for the members and fields inside it."""
    for item in flatten_sides(items):
        if name := getattr(item, "name", None):
            path = prefix + name.text
            yield f"{path}:{type(item).__name__}"
            inner = item.members if isinstance(item, ast.Component | ast.Enum) else ()
            yield from list_names((*inner, *getattr(item, "fields", ())), f"{path}.")


def read_library(folder):
    """Return the names in each file that a spec sees or can import."""
    paths = (folder / "clocks.dsm", *sorted(folder.glob("std/*.dsm")))
    return {
        path.relative_to(folder).as_posix(): set(list_names(parse(Source.read(path)).file.items))
        for path in paths
    }


if __name__ == "__main__":
    for file, names in read_library(Path(sys.argv[1])).items():
        print(file, *sorted(names))  # noqa: T201
