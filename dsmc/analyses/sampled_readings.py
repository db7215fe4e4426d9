"""Lets the random runs of a simulation test the stricter readings, as the search of a check does.

Each reading that a single finite run can violate becomes a further guarantee of the simulated system.
It gets a row only if a run violates it.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.expectations import is_accepted
from dsmc.checker.results import Result
from dsmc.checker.verdicts import rename_result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import list_properties
from dsmc.frontend.project import Job
from dsmc.frontend.readings import find_all_readings
from dsmc.frontend.variants import derive
from dsmc.ir.history import Promise


class SampledReadings:
    """The readings of the selected `properties` of a job, or of all."""

    def __init__(self, job: Job, properties: tuple[str, ...]) -> None:
        self._job = job
        self._program = unchosen(job)
        selected = derive(job, properties=properties or None).program
        owners = {promise.property for promise in selected.promises}
        self._readings = [
            stated
            for stated in find_all_readings(self._program)
            if stated.can_share and stated.owner in owners
        ]
        #: The guarantee of each reading, by its name. Several owners may bring the same one.
        self.guarantees: dict[str, Promise] = {
            stated.name: stated.promise for stated in self._readings if stated.promise
        }

    def arrange(self, results: Sequence[Result]) -> tuple[Result, ...]:
        """Return the results of the spec's own properties, and then those of the violated readings.

        A reading is left out if its guarantee or a weaker reading fails, since one run explains both.
        """
        parts = {
            name: list_properties(self._program, promise)
            for name, promise in self.guarantees.items()
        }
        added = {part for names in parts.values() for part in names}
        own = [result for result in results if result.name not in added]
        violated = {r.name: r for r in results if r.verdict is Verdict.VIOLATED}

        rows: dict[str, Result] = {}
        for stated in self._readings:
            runs = [violated[part] for part in parts[stated.name] if part in violated]
            is_explained = any(name in violated or name in rows for name in stated.requires)
            is_settled = any(is_accepted(self._job, weaker) for weaker in stated.weaker)
            if runs and not (is_explained or is_settled):
                row = replace(rename_result(runs[0], stated.name), reading=stated)
                rows.setdefault(stated.name, row)
        return (*own, *rows.values())
