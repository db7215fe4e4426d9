"""One planted fault for each condition of soundness, which makes that condition always true.

Each module of this package covers one part of dsmc, and lists its faults by name in `FAULTS`. If no test
needs a condition, the module's `UNCAUGHT` gives the reason.
"""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Iterator
from types import ModuleType

from tests.planted.edits import Fault


def collect_conditions() -> dict[str, Fault]:
    """Return the faults of all modules in this package."""
    faults: dict[str, Fault] = {}
    for module in _import_modules():
        if repeated := faults.keys() & module.FAULTS.keys():
            raise ValueError(f"two faults have the same name: {sorted(repeated)}")
        faults |= module.FAULTS
    return faults


def collect_uncaught() -> dict[str, str]:
    """Return the conditions that no test needs, each with the reason."""
    reasons: dict[str, str] = {}
    for module in _import_modules():
        reasons |= getattr(module, "UNCAUGHT", {})
    return reasons


def _import_modules() -> Iterator[ModuleType]:
    for module in pkgutil.iter_modules(__path__):
        yield importlib.import_module(f"{__name__}.{module.name}")
