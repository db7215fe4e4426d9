"""The system that a check searches, with its vacuity probes and what its model expects."""

from __future__ import annotations

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen
from dsmc.checker.coverage.vacuity import Probed, probed
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectAll, ExpectCount, ExpectProperty
from dsmc.ir import system as y
from dsmc.ir.system import System


class Subject(Frozen):
    """A job's system or a variant of it, the same with probes, and the Python machine for that."""

    job: Job
    system: System
    probed: Probed
    machine: PythonMachine

    @property
    def is_counted(self) -> bool:
        """Whether the model expects a number of states or transitions."""
        return any(isinstance(e, ExpectCount) for e in self.job.expectations)

    @property
    def expected_lengths(self) -> frozenset[int]:
        """The properties for which the model expects a number of steps."""
        expected = (e for e in self.job.expectations if isinstance(e, ExpectProperty))
        names = {e.name for e in expected if e.steps is not None}
        return frozenset(n for n, p in enumerate(self.system.properties) if p.name in names)

    def seeks_errors(self, chosen: tuple[str, ...]) -> bool:
        """Return whether the search continues for range errors once all else is decided.

        It does if they are `chosen` or named in an expectation, or if everything is expected to hold
        and nothing else could fail.
        """
        name = self.system.properties[self.machine.error].name
        if chosen:
            return name in chosen
        expected = self.job.expectations
        if any(isinstance(e, ExpectProperty) and e.name == name for e in expected):
            return True
        return self._can_only_err and any(isinstance(e, ExpectAll) for e in expected)

    @property
    def _can_only_err(self) -> bool:
        """Whether the search has only witnesses to look for."""
        good = (y.Reachable, y.Fires, y.NoError, *y.APART)
        return all(isinstance(p, good) for p in self.system.properties)


def subject(job: Job, system: System) -> Subject:
    """Add the probes to a system, and generate its machine."""
    with_probes = probed(system)
    return Subject(job, system, with_probes, build_machine(with_probes.system))
