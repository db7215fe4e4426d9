"""A system as a Python module."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Literal, TypeAlias

from dsmc.backends.python.access import Pool
from dsmc.backends.python.deciders import Deciders
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.steps import Steps
from dsmc.ir import expr as x
from dsmc.ir.system import System

Part: TypeAlias = Literal["initial", "expand", "deciders"]


def generate(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module that searches need."""
    steps = Steps(system, layout, pool, traced=False)
    deciders = Deciders(system, layout, steps)
    return _module(steps, steps.initial(), steps.expand(), deciders.all())


def generate_part(system: System, layout: Layout, pool: Pool, part: Part) -> str:
    """Return the source of a module with one part of what `generate` writes."""
    steps = Steps(system, layout, pool, traced=False)
    deciders = Deciders(system, layout, steps)
    write = {"initial": steps.initial, "expand": steps.expand, "deciders": deciders.all}[part]
    return _module(steps, write())


def generate_traced(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module that says of each step what happened in it."""
    steps = Steps(system, layout, pool, traced=True)
    return _module(steps, steps.initial(), steps.told())


def generate_alternatives(system: System, layout: Layout, pool: Pool) -> str:
    """Return the source of a traced module that reports its choices, and goes on after a range error."""
    from dsmc.backends.python.alternatives import AlternativeSteps  # only the explorer needs it

    steps = AlternativeSteps(system, layout, pool, traced=True)
    return _module(steps, steps.initial(), steps.told())


def generate_owing(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module whose steps say what is owed by them."""
    steps = Steps(system, layout, pool, traced=False)
    return _module(steps, steps.owing())


def generate_apart(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module that has a function for the steps of each action."""
    steps = Steps(system, layout, pool, traced=False)
    return _module(steps, steps.by_action())


def generate_facts(system: System, layout: Layout, pool: Pool, conditions: Sequence[x.Expr]) -> str:
    """The source of the module that looks at conditions."""
    steps = Steps(system, layout, pool, traced=False)
    return _module(steps, Deciders(system, layout, steps).facts(conditions))


def _module(steps: Steps, *parts: list[str]) -> str:
    every = (steps.functions(), steps.shared(), *parts)
    source = "\n".join(line for part in every for line in part) + "\n"
    sys.audit("dsmc.generated", source)  # for the counts of `bench.mechanisms.baseline`
    return source
