"""Which faults a violation needs: the property is asked again without them.

For each fault in a counterexample it is searched without the lines that declare it; at first, where the run
has several by one line, with one fewer. If no fault is needed by itself, it is searched without any.
The faults of a component instance are left out together. Whether the property holds then, the checker says.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.fault_analysis.fewer import Clauses, Group, groups, lessened
from dsmc.checker.fault_analysis.words import (
    describe_failures,
    describe_instance_need,
    has_undeclared_fault,
    list_fault_steps,
    need_of,
    need_of_any,
)
from dsmc.checker.inputs.fault_lines import list_fault_lines, list_loss_lines
from dsmc.checker.results import KindResult, Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.variants import JobVariant, derive, make_reliable
from dsmc.ir import stmt as s
from dsmc.ir.faults import DRIFT
from dsmc.ir.protocol import Program
from dsmc.traces.model import Trace
from dsmc.traces.record.components import list_component_faults
from dsmc.traces.record.data import NO_FAULT, Need

#: The result of each selected property, under the name that it has with all faults.
Answer: TypeAlias = Mapping[str, Result | KindResult]
#: Checks a variant within the budget of the fault analysis.
Ask: TypeAlias = Callable[[JobVariant], Answer]
#: Traces by the names of their properties.
Traces: TypeAlias = Mapping[str, Trace]


class Found(Frozen):
    """The needs of each violation; and the runs of others that do with fewer faults."""

    needs: dict[str, tuple[Need, ...]]
    fewer: dict[str, Trace]
    #: The counterexamples without any fault, of whatever length.
    faultless: dict[str, Trace]


def fault_count(trace: Trace) -> int:
    """How many faults a run has."""
    return len(list_fault_steps(trace))


def needs(job: Job, traces: Traces, ask: Ask) -> Found:
    """What the violations need, that traces show."""
    searches = _Searches(job, traces, ask)
    told = {
        name: (*_needs(trace, searches), *describe_failures(trace))
        for name, trace in traces.items()
    }
    return Found(told, searches.not_longer(traces), searches.list_faultless())


class _Searches:
    """Searches with fewer faults: each is made once, for all properties, when it is first asked for."""

    def __init__(self, job: Job, traces: Traces, ask: Ask) -> None:
        self._job, self._ask = job, ask
        self.lines = (*list_fault_lines(job), *list_loss_lines(job))
        self.faults = tuple(fault for line in self.lines for fault in line.faults)
        self._names = [
            name
            for name, trace in traces.items()
            if groups(self.faults, trace) or list_component_faults(trace)
        ]
        self._answers: dict[tuple[Clauses, frozenset[str]], Answer] = {}

    def decide(
        self, name: str, faults: Clauses, reliable: Iterable[str] = ()
    ) -> Result | KindResult:
        """Return the result of a property with these faults, and none in the `reliable` instances."""
        key = faults, frozenset(reliable)
        if key not in self._answers:
            rewrite = partial(_remove_other_faults, key[1])
            variant = derive(self._job, faults=faults, properties=self._names, rewrite=rewrite)
            self._answers[key] = self._ask(variant)
        return self._answers[key][name]

    def not_longer(self, traces: Traces) -> dict[str, Trace]:
        """Of the runs that were found and are not longer those with the fewest faults."""
        answers = (answer.items() for answer in self._answers.values())
        runs = [(name, one.trace) for results in answers for name, one in results if one.trace]
        runs.sort(key=lambda found: fault_count(found[1]), reverse=True)
        return {n: run for n, run in runs if n in traces and run.length <= traces[n].length}

    def list_faultless(self) -> dict[str, Trace]:
        """Return the shortest counterexample without faults that was found for each property."""
        may_drift = any(fault.name == DRIFT for fault in self.faults)
        found: dict[str, Trace] = {}
        for (clauses, _), answer in self._answers.items():
            if may_drift and clauses:  # no step shows whether a run relies on drift
                continue
            for name, result in answer.items():
                trace = result.trace
                if trace is None or fault_count(trace):
                    continue
                if name not in found or trace.length < found[name].length:
                    found[name] = trace
        return found


def _needs(trace: Trace, searches: _Searches) -> Iterable[Need]:
    """The sentences on one violation: they are true together, and none follows from another."""
    faults, instances = searches.faults, _list_faulty_instances(trace)
    found, struck = groups(faults, trace), list_component_faults(trace)
    if not found and not struck:  # where there may be faults this is worth a word
        return [NO_FAULT] if faults and not has_undeclared_fault(trace) else []
    told = [need for group in found for need in _of(group, trace, searches)]
    clauses = tuple(line.clause for line in searches.lines)
    for instance in struck:
        result = searches.decide(trace.name, clauses, [instance])
        told.append(describe_instance_need(trace, instance, result))
    is_only = (
        found[0].lines == faults and not instances if found else not faults and len(instances) == 1
    )
    if _is(Verdict.HOLDS, told) or is_only:
        return told
    whole = need_of_any(trace, searches.decide(trace.name, (), instances))
    return [whole] if _is(Verdict.VIOLATED, [whole]) else [whole, *told]


def _list_faulty_instances(trace: Trace) -> set[str]:
    """Return the component instances that can commit a fault in the system of a trace."""
    actions = trace.execution.system.actions if trace.execution else ()
    return {s.find_faulty_instance(st) for action in actions for st in s.walk(action.body)} - {""}


def _remove_other_faults(instances: frozenset[str], program: Program) -> Program:
    """Remove the faults that no line declares: of `lossy` messages, and of some instances."""
    return replace(make_reliable(program), reliable_instances=instances)


def _of(group: Group, trace: Trace, searches: _Searches) -> list[Need]:
    """What is said of a group: that it needs all of it; else whether some of it."""
    told: list[Need] = []
    for most, left in lessened(searches.lines, group):
        need = need_of(trace, group, most, searches.decide(trace.name, left))
        told = [need] if _is(Verdict.VIOLATED, [need]) else [need, *told]
        if _is(Verdict.HOLDS, [need]):
            break
    return told


def _is(verdict: Verdict, told: Iterable[Need]) -> bool:
    """Is this the verdict on one of them?"""
    return any(need.verdict == verdict.value for need in told)
