"""Says why a check took long waits tick by tick, or could not use the symbolic engine for liveness."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.source import NOWHERE
from dsmc.checker.options import Options, Report
from dsmc.engine.outcome import Verdict
from dsmc.frontend.typecheck.models import ExpectCount, ExpectProperty
from dsmc.ir.system import Temporal
from dsmc.ir.width import list_wide_choices
from dsmc.reduce.delays.obstacles import Obstacle, Reason
from dsmc.reduce.delays.step import add_long_delays, list_obstacles


def explain_unknown(report: Report, options: Options) -> Iterator[str]:
    """Yield a note for each cause, with its line and what to write instead."""
    system, obstacles = report.system, list_tick_obstacles(report)
    has_delays = add_long_delays(system) is not None
    if has_delays and (
        options.to_the_end or options.checkpoint or options.engine in ("c", "python")
    ):
        obstacles.append(Obstacle(Reason.OPTION, NOWHERE))
    if report.is_limited:
        yield from (f"long waits pass tick by tick: {one.describe()}" for one in obstacles)
    unknown = (result.prop for result in report.results if result.verdict is Verdict.UNKNOWN)
    if (has_delays or list_wide_choices(system)) and any(isinstance(p, Temporal) for p in unknown):
        declined = (one for entry in report.attempts for one in entry.declined)
        if cause := next((one for one in declined if one.switch == "quiescence"), None):
            yield f"liveness needs an explicit search: {cause.describe()}"


def list_tick_obstacles(report: Report) -> list[Obstacle]:
    """Return what needs single ticks in a spec with long durations, and in its model."""
    obstacles = list(list_obstacles(report.system))
    for one in report.job.expectations if add_long_delays(report.system) else ():
        if isinstance(one, ExpectCount) or (
            isinstance(one, ExpectProperty) and one.steps is not None
        ):
            obstacles.append(Obstacle(Reason.COUNT, one.span))
    return obstacles
