"""A nested check that searches a system for some of its properties, and builds no report."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.nested import Check
from dsmc.checker.nested.purposes import Policy, Traits
from dsmc.checker.plan.policy import Policy as SearchPolicy
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Supervisor


class Probes(NamedTuple):
    """The properties to search for, by number. Their runs are built only if it `lifts_runs`."""

    machine: PythonMachine
    numbers: frozenset[int]
    lifts_runs: bool = False
    traits: Traits = Traits(properties=())
    supervisors: tuple[Supervisor, ...] = ()

    def decide(self, check: Check, policy: Policy) -> Outcome:
        """See `NestedVariant`."""
        options = check.options
        machine = self.machine
        if machine.system.tries_all == options.narrow:
            machine = machine.for_system(replace(machine.system, tries_all=not options.narrow))
        untraced = () if self.lifts_runs else range(len(machine.system.properties))
        query = Query(
            Question(self.numbers, machine.error, untraced=frozenset(untraced)),
            options.config,
            options.reductions,
            options.limits,
            policy=SearchPolicy(
                hunts=options.hunt, audits=options.audit_length > 0, shortens=not self.lifts_runs
            ),
            audit_length=options.audit_length,
            supervisors=self.supervisors,
        )
        return check.runner.decide(machine, query, policy.label)
