"""Points to the durations of a spec whose timers make the state space too large.

It proposes no values. A duration can reach a timer through any variable or message, and a verdict can
depend on any sum of durations, so no scaling is known to keep the spec's behaviour.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.flow.waits import has_duration
from dsmc.frontend.project import Job


def advise_on_durations(job: Job) -> Iterator[str]:
    """Yield the advice to shorten the durations, if the spec has a timer or a timed wait."""
    program = unchosen(job)
    bodies = [process.body for code in program.codes for process in code.processes]
    bodies += [proc.body for proc in program.procs]
    if program.timers or any(map(has_duration, bodies)):
        yield "use shorter durations (a different system, so its verdicts prove nothing about this one)"
