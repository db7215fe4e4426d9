"""Says where the time of a check went, in the words of the progress line."""

from __future__ import annotations

from collections import defaultdict

from dsmc.base.phases import PhaseClock
from dsmc.checker.options import Activity
from dsmc.checker.run.phase_names import LIVENESS, SEARCHING


def list_activities(clock: PhaseClock) -> tuple[Activity, ...]:
    """Divide the time so far among the activities of a check, and return the longest first."""
    clock.update()
    totals = defaultdict[str, float](float)
    for stack, seconds in clock.seconds.items():
        totals[_name_activity(stack)] += seconds

    activities = [Activity(name, seconds) for name, seconds in totals.items()]
    return tuple(sorted(activities, key=lambda activity: activity.seconds, reverse=True))


def _name_activity(stack: tuple[str, ...]) -> str:
    """Return the phase that explains some time, out of those that were open.

    A hunt runs in a pause of a search, and may start a search of its own. Both count as hunting.
    """
    for name in stack:
        if name not in (SEARCHING, LIVENESS):
            return name
    return stack[0] if stack else "doing other work"
