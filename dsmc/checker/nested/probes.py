"""A nested check that searches a system for some of its properties, and builds no report."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.nested import Check
from dsmc.checker.nested.purposes import Policy, Traits
from dsmc.checker.plan.requests import Query


class Probes(NamedTuple):
    """The properties to search for, by number. Their runs are built only if it `lifts_runs`."""

    machine: PythonMachine
    numbers: frozenset[int]
    lifts_runs: bool = False
    traits: Traits = Traits(properties=())

    def decide(self, check: Check, policy: Policy) -> Outcome:
        """See `NestedVariant`."""
        options, machine = check.options, self.machine
        if machine.system.tries_all == options.narrow:
            machine = machine.for_system(replace(machine.system, tries_all=not options.narrow))
        query = Query(
            self.numbers,
            machine.error,
            options.config,
            options.reductions,
            options.limits,
            hunt=options.hunt,
            audit=options.audit_length,
            shorten=not self.lifts_runs,
            untraced=frozenset(() if self.lifts_runs else range(len(machine.system.properties))),
        )
        return check.runner.decide(machine, query, policy.label)
