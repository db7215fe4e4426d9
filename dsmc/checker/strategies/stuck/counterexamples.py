"""Turns a path to a stuck state into a validated counterexample."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from dsmc.backends.python.wide import build_machine
from dsmc.base.frozen import replace
from dsmc.checker.coverage.vacuity import Probed
from dsmc.checker.options import Options
from dsmc.checker.strategies.stuck.abstraction import Abstraction
from dsmc.checker.subject import Subject
from dsmc.checker.verdicts import Evidence, collect_evidence
from dsmc.engine.machine import State
from dsmc.engine.outcome import Run
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.traces.runs.steps import ReplayError, steps_of
from dsmc.traces.runs.stuck import UndecidedError, get_work_explorer
from dsmc.traces.runs.validate import validate


class Counterexample(NamedTuple):
    """A real run that gets stuck. Its states are those of the abstraction."""

    abstraction: Abstraction
    subject: Subject
    number: int
    run: Run

    def accepts(self, run: Run) -> bool:
        """Return whether a run violates the same property, and is possible without the abstraction."""
        machine = self.subject.machine
        try:
            artefacts = validate(machine, self.number, run)
        except ReplayError:
            return False
        steps = steps_of(machine, machine.system.properties[self.number], run)
        return self.abstraction.is_real(steps, artefacts)

    def collect_evidence(self, options: Options) -> Evidence:
        """Return the evidence from which a result is built. The run is minimised if the options say so."""
        machine = self.subject.machine
        run = self.run
        if options.minimise:
            from dsmc.traces.minimal import minimise_in_time

            smaller, _ = minimise_in_time(machine, self.number, run)
            if self.accepts(smaller):
                run = smaller
        return collect_evidence(self.subject.job, machine, self.number, run, options)


def make_subject(job: Job, system: y.System, names: Collection[str]) -> Subject:
    """Return the system of `select_goals` with its machine."""
    system = select_goals(system, names)
    return Subject(job, system, Probed(system, asked={}, untold={}), build_machine(system))


def select_goals(system: y.System, names: Collection[str]) -> y.System:
    """Return a system with only the named properties, as `never stuck`."""
    properties: list[y.Property] = []
    for prop in system.properties:
        if isinstance(prop, y.Quiescent) and prop.name in names:
            properties.append(replace(prop, is_never_stuck=True))
        elif isinstance(prop, y.NoError | y.Assertion):
            properties.append(prop)
    return replace(system, properties=tuple(properties))


def confirm_stuck(
    abstraction: Abstraction, subject: Subject, prop: y.Quiescent, stem: Sequence[State]
) -> Counterexample | None:
    """Continue a run into its loop. Return None unless the validator confirms that it is stuck."""
    if not stem:
        return None
    explorer = get_work_explorer(subject.machine, prop)
    if explorer.has_way_out(stem[-1]):
        return None
    try:
        run = explorer.continue_into_loop(stem)
    except UndecidedError:
        return None
    found = Counterexample(abstraction, subject, subject.system.properties.index(prop), run)
    return found if found.accepts(run) else None
