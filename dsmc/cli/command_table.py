"""The commands of `dsmc`. Each is imported when it is first looked up, since a run needs only one."""

from __future__ import annotations

import importlib
from collections import UserDict
from itertools import chain

import click

#: The commands under each heading of `dsmc --help`. Each has a module of its name in `commands/`.
GROUPS = {
    "Write and check a spec": "new examples check test explore fmt explain manual".split(),
    "Analyse a design": "simulate prove tolerate cap classify solve mutate graph".split(),
    "Check a real system": "log history drive".split(),
    "For editors and maintainers": "lsp cache lower selfcheck".split(),
}
#: The name of the function that defines each command.
FUNCTIONS = {name: name for name in chain(*GROUPS.values())} | {"lsp": "serve_lsp"}


class CommandTable(UserDict[str, click.Command]):
    """The commands by name. It knows all the names without importing anything."""

    def __init__(self) -> None:
        super().__init__(dict.fromkeys(FUNCTIONS))  # type: ignore[arg-type]

    def __getitem__(self, name: str) -> click.Command:
        if self.data[name] is None:
            module = importlib.import_module(f"dsmc.cli.commands.{name}")
            self.data[name] = getattr(module, FUNCTIONS[name])
        return self.data[name]
