"""Decides whether a query goes to the explicit engines, to the symbolic one, or to both."""

from __future__ import annotations

from dsmc.backends.choices import can_enumerate, count_fixed_choices
from dsmc.backends.python.enumeration import estimate_first_steps, may_enumerate
from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.plan.requests import Query
from dsmc.engine.outcome import SearchConfig
from dsmc.engine.stop import Cause, cause_of
from dsmc.ir.system import System
from dsmc.ir.width import list_wide_choices, most_choices


def choose_engine(system: System, query: Query) -> tuple[Query, tuple[str, ...]]:
    """Return the query with its engine or its `width`, and notes on the settings that have no effect."""
    if query.config.engine == "symbolic":
        return switch_to_symbolic(query)
    if query.config.engine != "auto" or not list_wide_choices(system):
        return replace(query, width=0), ()
    if can_enumerate(system) or (query.stays_explicit and may_enumerate(system)):
        width, fixed_width = most_choices(system), count_fixed_choices(system)
        first_steps = 0 if query.stays_explicit else estimate_first_steps(system)
        return replace(query, width=width, fixed_width=fixed_width, first_steps=first_steps), ()
    return switch_to_symbolic(query)


def should_enumerate(system: System, found: Outcome) -> bool:
    """Return whether to search explicitly after all, given the outcome of the symbolic engine."""
    return Cause.UNSUPPORTED in map(cause_of, found.list_stops()) and may_enumerate(system)


def switch_to_symbolic(query: Query) -> tuple[Query, tuple[str, ...]]:
    """Return the query for the symbolic engine, and a note on the settings that it ignores."""
    config = query.config
    ignored = {
        "writes no checkpoint": config.checkpoint,
        "runs on this machine alone": config.cluster,
        "stores whole states": config.fingerprints,
        "searches breadth-first": config.depth_first,
    }
    notes = tuple(f"the symbolic engine {does}" for does, is_set in ignored.items() if is_set)
    symbolic = SearchConfig(engine="symbolic", paused=config.paused)
    return replace(query, config=symbolic, width=0), notes
