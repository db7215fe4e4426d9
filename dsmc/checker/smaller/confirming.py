"""Replays the traces of smaller instances in the requested one.

This is the only way in which a smaller instance affects a verdict. Its proofs never do.
"""

from __future__ import annotations

import functools
from collections.abc import Collection

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.caching import cached_property
from dsmc.checker.cache.last import retrace
from dsmc.checker.findings import Findings, skip_search
from dsmc.checker.known import KnownResults
from dsmc.checker.ledger import Entry, Ledger, Relation, is_witness, record_runs
from dsmc.checker.options import Options, SmallerInstance
from dsmc.checker.subject import Subject, subject
from dsmc.checker.verdicts import Evidence, build_results, judge_unexplained
from dsmc.engine.outcome import Run
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.ir.elimination.quantifiers import restrict_system
from dsmc.ir.types import MAX_DOMAIN
from dsmc.ir.width import count_widest_fold
from dsmc.traces.minimal import minimal
from dsmc.traces.model import Trace


class ConfirmedRuns:
    """The runs of the requested instance that came from smaller ones."""

    def __init__(self, job: Job, options: Options, known: KnownResults) -> None:
        self._job, self._options, self._known = job, options, known
        #: The evidence for each property by name, and the property's number in it.
        self._found: dict[str, tuple[Evidence, int]] = {}
        self._find_run = functools.cache(self._replay_found)

    def add(self, found: SmallerInstance) -> None:
        """Decide the properties whose traces replay, unless a model expects the shortest trace."""
        traces = {r.name: r.trace for r in found.results if r.name not in self._found}
        if not (any(traces.values()) and self._can_replay()):
            return
        machine = self._target.machine
        for number, prop in enumerate(machine.system.properties):
            is_wanted = number not in self._target.expected_lengths
            if is_wanted and (run := _replay(machine, number, traces.get(prop.name))):
                self._known.add(judge_unexplained(self._job, machine, number, run))
                if self._options.minimise and not is_witness(prop):
                    run = minimal(machine, number, run).run
                findings = Findings(skip_search().add(record_runs({number: run})))
                evidence = Evidence(self._target, findings, self._options)
                (result,) = build_results(evidence.conclude([number]), evidence)
                if result.trace is not None:
                    self._found[prop.name] = evidence, number
                    earlier = self._known.decided.get(prop.name, result)
                    self._known.add(result if earlier.is_unexplained else earlier)

    def has_error(self, trace: Trace | None) -> bool:
        """Return whether the steps of a range error lead to one in the requested instance too."""
        if trace is None or not self._can_replay():
            return False
        machine = self._target.machine
        return retrace(machine, machine.error, trace) is not None

    def __contains__(self, name: str) -> bool:
        return name in self._found

    def list_runs(self, machine: PythonMachine, numbers: Collection[int]) -> dict[int, Run]:
        """Return the confirmed runs as runs of a variant of the requested instance."""
        wanted = (n for n in numbers if machine.system.properties[n].name in self._found)
        return {n: run for n in wanted if (run := self._find_run(machine, n))}

    def enter(self, ledger: Ledger, system: y.System) -> Ledger:
        """Return the ledger of the requested instance with the runs that no search has taken over."""
        entries: dict[int, Entry] = {}
        for evidence, n in self._found.values():
            entries |= (
                evidence.conclude([n]).transfer(Relation.REFINEMENT, evidence, system).entries
            )
        return Ledger({**ledger.entries, **entries, **ledger.select(ledger.with_run).entries})

    def _can_replay(self) -> bool:
        """Only choices are sampled, so each step would go through the whole of a wide quantifier."""
        if self._known.system is None:
            return False
        machine = self._target.machine
        if not machine.is_sampled:
            return True
        return count_widest_fold(restrict_system(machine.system)) <= MAX_DOMAIN

    @cached_property
    def _target(self) -> Subject:
        assert self._known.system is not None
        return subject(self._job, self._known.system)

    def _replay_found(self, machine: PythonMachine, number: int) -> Run | None:
        evidence, own = self._found[machine.system.properties[number].name]
        return _replay(machine, number, evidence.find_trace(own))


def _replay(machine: PythonMachine, number: int, trace: Trace | None) -> Run | None:
    """Return a valid run by the steps of a trace.

    Range errors are left to the searches, because they qualify their proofs.
    """
    if trace is None or isinstance(machine.system.properties[number], y.NoError | y.Scenario):
        return None
    return retrace(machine, number, trace)
