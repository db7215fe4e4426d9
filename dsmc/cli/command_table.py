"""The commands of `dsmc`. Each is imported when it is first looked up, since a run needs only one."""

from __future__ import annotations

import importlib
from collections import UserDict
from itertools import chain

import click

#: The commands under each heading of `dsmc --help`. Each is `NAME` in `commands/NAME.py`.
GROUPS = {
    "Write and check a spec": "new examples check test explore fmt explain manual".split(),
    "Analyse a design": "simulate prove tolerate cap classify solve mutate graph".split(),
    "Check a real system": "log history drive".split(),
    "For editors and maintainers": "lsp cache lower selfcheck".split(),
}


class CommandTable(UserDict[str, click.Command]):
    """The commands by name. It knows all the names without importing anything."""

    def __init__(self) -> None:
        super().__init__(dict.fromkeys(chain(*GROUPS.values())))  # type: ignore[arg-type]

    def __getitem__(self, name: str) -> click.Command:
        if self.data[name] is None:
            module = importlib.import_module(f"dsmc.cli.commands.{name}")
            self.data[name] = getattr(module, name)
        return self.data[name]
