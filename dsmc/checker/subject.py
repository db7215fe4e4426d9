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

        A model that expects no violation, or says `expect all hold`, must not pass without a verdict on them.
        That comes with the proof of any other property, so it takes more only if runs may decide them all.
        If some properties are `chosen`, only those count.
        """
        name = self.system.properties[self.machine.error].name
        if chosen:
            return name in chosen
        lines = [e for e in self.job.expectations if isinstance(e, ExpectProperty)]
        if any(line.name == name for line in lines):
            return True

        violated = {line.name for line in lines if line.word == "violated"}
        witnesses = (y.Reachable, y.Fires, y.NoError, y.Law, y.Scenario)
        others = [prop for prop in self.system.properties if not isinstance(prop, witnesses)]
        if self.expects_all:
            return all(prop.name in violated or isinstance(prop, y.Temporal) for prop in others)
        return not (violated or others)

    @property
    def expects_all(self) -> bool:
        """Whether the model says `expect all hold`."""
        return any(isinstance(e, ExpectAll) for e in self.job.expectations)


def subject(job: Job, system: System) -> Subject:
    """Add the probes to a system, and generate its machine."""
    with_probes = probed(system)
    return Subject(job, system, with_probes, build_machine(with_probes.system))
