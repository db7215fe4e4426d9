"""Does the part of a check that depends on no spec, once for all the checks that are forked later.

Nothing here may start a thread or change what a check decides.
"""

from __future__ import annotations

import gc
import importlib
import pkgutil
from contextlib import suppress

_PACKAGES = "base histories ir smt engine frontend reduce backends search traces checker reports"
#: These load large libraries that a watched check never uses.
_UNUSED = (
    "dsmc.base.ray_",
    "dsmc.checker.run.remote",
    "dsmc.frontend.syntax.highlight",
    "dsmc.reports.commands.",
    "dsmc.search.cluster.",
)
_OTHERS = ("dsmc.reports.commands.check", "dsmc.cli.process.progress")


def preload() -> None:
    """Import the checker, and parse the standard library."""
    for name in (*_list_modules(), *_OTHERS):
        with suppress(ImportError):  # the check that needs the missing library reports it
            importlib.import_module(name)
    from dsmc.checker.cache.key import tool
    from dsmc.frontend.project import parse_library

    parse_library()
    tool()  # cached results must name the code that is loaded, even if it is upgraded meanwhile
    gc.freeze()


def _list_modules() -> list[str]:
    packages = (importlib.import_module(f"dsmc.{name}") for name in _PACKAGES.split())
    return [
        module.name
        for package in packages
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}.")
        if not module.name.startswith(_UNUSED)
    ]
