"""Make the search plan treat a small spec as a large one.

The plan changes its methods at some numbers of states, such as 3,000 for the move from Python to C and
150,000 for the analysis of absent messages. No generated spec has that many, so the tests lower them.
"""

from __future__ import annotations

import importlib
from contextlib import contextmanager

import pytest

from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.reduce.plan import Reductions
from tests.support.hunts import run_at_once

#: Reductions that begin after a few states, and whose expensive analyses run in a pause.
SOON = Reductions(after=8, patience=16, sorting=1e-9, saturating=8)
#: For each constant, a value that a spec of 50 states crosses, and the modules that have a copy of it.
_THRESHOLDS = {
    "PYTHON_STATES": (
        4,
        "checker.plan.attempts checker.plan.symbolic"
        " checker.strategies.queries checker.strategies.stuck.graphs",
    ),
    "_SAMPLED_STATES": (4, "checker.strategies.stuck.graphs"),
    "MOST_UNREDUCED_STATES": (16, "checker.plan.schedule"),
    "REANALYSIS_STATES": (4, "checker.plan.escalation"),
    "LEFTOVERS_STATES": (4, "checker.plan.escalation"),
    "STATES_IN_QUEUES": (16, "checker.plan.variants"),
    "_BATCH": (2, "search.temporal.python_graph"),
    "_LEAST": (2, "engine.progress"),
}


@contextmanager
def lower_plan_thresholds():
    """Lower the thresholds for a block. Its checks also need the reductions `SOON`."""
    modules = {
        name: [importlib.import_module(f"dsmc.{path}") for path in paths.split()]
        for name, (_, paths) in _THRESHOLDS.items()
    }
    with pytest.MonkeyPatch.context() as patch:
        for name, (value, _) in _THRESHOLDS.items():
            for module in modules[name]:
                patch.setattr(module, name, value)
        run_at_once(patch, SideWorkKind.REDUCTIONS)
        yield
