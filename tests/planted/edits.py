"""The two ways to plant a fault in a module: replace some text, or skip a function."""

from __future__ import annotations

import ast
from typing import NamedTuple


class StaleFault(Exception):
    """The source that a fault edits has changed."""


class Edit(NamedTuple):
    """Replaces `old`, which must occur exactly once. The module's name is relative to `dsmc`.

    A C file of the search counts as a module too: `backends.c.runtime.search.level` is `search/level.c`.
    A header that has the name of a C file needs the suffix `.h`. The files of the search are edited as
    one text, in which `old` must be unique too.
    """

    module: str
    old: str
    new: str

    def apply(self, source: str) -> str:
        """Return the edited source of the module. Raises `StaleFault`."""
        count = source.count(self.old)
        if count != 1:
            raise StaleFault(f"{self.module} has {count} occurrences of {self.old!r}")
        return source.replace(self.old, self.new)


class Skip(NamedTuple):
    """Makes a function return at once, as if the condition that it tests were always met."""

    module: str
    #: The name of a function, or `Class.method`.
    function: str
    #: The expression to return. A function that looks for an obstacle needs "None" or "False".
    result: str = "True"

    def apply(self, source: str) -> str:
        """Return the edited source of the module. Raises `StaleFault`."""
        first = self._find_body(source)[0]
        lines = source.splitlines(keepends=True)
        indent = " " * first.col_offset
        # The line of a nested function is that of its `def`, which follows any decorators.
        decorators = getattr(first, "decorator_list", [])
        start = decorators[0] if decorators else first
        lines.insert(start.lineno - 1, f"{indent}return {self.result}\n")
        return "".join(lines)

    def _find_body(self, source: str) -> list[ast.stmt]:
        body = ast.parse(source).body
        for name in self.function.split("."):
            definitions = [st for st in body if isinstance(st, ast.FunctionDef | ast.ClassDef)]
            bodies = {definition.name: definition.body for definition in definitions}
            if name not in bodies:
                raise StaleFault(f"{self.module} does not define {self.function}")
            body = bodies[name]
        return body


class Fault:
    """Some edits, and a test that fails if they are applied.

    The test is named by its pytest id, relative to `tests/`.
    """

    def __init__(self, test: str, *edits: Edit | Skip) -> None:
        self.test = f"tests/{test}"
        self.edits = edits
