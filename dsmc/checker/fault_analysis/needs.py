"""Which faults a violation needs: the property is asked again without them.

For each fault in a counterexample it is searched without the lines that declare it; at first, where the run
has several by one line, with one fewer. If no fault is needed by itself, it is searched without any.
Whether the property holds then, the checker says.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.fault_analysis.fewer import Faults, Group, groups, lessened, spelled
from dsmc.checker.fault_analysis.words import (
    NO_FAULT,
    Heard,
    describe_failures,
    need_of,
    need_of_any,
)
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.ir.protocol import Program
from dsmc.traces.model import Need, Trace

#: Looks for the violations of a program, within the budget, and says whether it has seen all.
Ask: TypeAlias = "Callable[[Program], Answer]"
#: Traces by the names of their properties.
Traces: TypeAlias = Mapping[str, Trace]
#: So many states are searched without a fault.
STATES = 50_000
#: All searches together get the states of so many, and as many more as the check has visited.
QUESTIONS = 6


class Answer(Frozen):
    """The results by the names that the properties have with all faults, and why the search stopped."""

    results: dict[str, Result]
    stopped: str = ""


class Found(Frozen):
    """The needs of each violation; and the runs of others that do with fewer faults."""

    needs: dict[str, tuple[Need, ...]]
    fewer: dict[str, Trace]


def fault_count(trace: Trace) -> int:
    """How many faults a run has."""
    return sum(bool(step.fault) for step in trace.steps)


def needs(program: Program, traces: Traces, ask: Ask) -> Found:
    """What the violations need, that traces show."""
    program = spelled(program)
    searches = _Searches(
        program, [n for n, of in traces.items() if groups(program.faults, of)], ask
    )
    told = {
        name: (*_needs(program.faults, trace, searches), *describe_failures(trace))
        for name, trace in traces.items()
    }
    return Found(told, searches.not_longer(traces))


class _Searches:
    """Searches with fewer faults: each is made once, for all properties, when it is first asked for."""

    def __init__(self, program: Program, names: list[str], ask: Ask) -> None:
        self._program, self._names, self._ask = program, names, ask
        self._answers: dict[Faults, Answer] = {}

    def heard(self, name: str, faults: Faults) -> Heard:
        """What was found of a property with these faults."""
        if faults not in self._answers:
            self._answers[faults] = self._ask(self._with(faults))
        answer = self._answers[faults]
        return Heard(answer.results.get(name), answer.stopped)

    def _with(self, faults: Faults) -> Program:
        return replace(self._program.select_properties(self._names), faults=faults)

    def not_longer(self, traces: Traces) -> dict[str, Trace]:
        """Of the runs that were found and are not longer those with the fewest faults."""
        answers = (answer.results.items() for answer in self._answers.values())
        runs = [(name, one.trace) for results in answers for name, one in results if one.trace]
        runs.sort(key=lambda found: fault_count(found[1]), reverse=True)
        return {n: run for n, run in runs if n in traces and run.length <= traces[n].length}


def _needs(faults: Faults, trace: Trace, searches: _Searches) -> Iterable[Need]:
    """The sentences on one violation: they are true together, and none follows from another."""
    found = groups(faults, trace)
    if not found:  # where there may be faults this is worth a word
        return [NO_FAULT] if faults and not describe_failures(trace) else []
    told = [need for group in found for need in _of(faults, group, trace, searches)]
    if _is(Verdict.HOLDS, told) or found[0].lines == faults:
        return told
    whole = need_of_any(trace, searches.heard(trace.name, ()))
    return [whole] if _is(Verdict.VIOLATED, [whole]) else [whole, *told]


def _of(faults: Faults, group: Group, trace: Trace, searches: _Searches) -> list[Need]:
    """What is said of a group: that it needs all of it; else whether some of it."""
    told: list[Need] = []
    for most, left in lessened(faults, group):
        need = need_of(trace, group, most, searches.heard(trace.name, left))
        told = [need] if _is(Verdict.VIOLATED, [need]) else [need, *told]
        if _is(Verdict.HOLDS, [need]):
            break
    return told


def _is(verdict: Verdict, told: Iterable[Need]) -> bool:
    """Is this the verdict on one of them?"""
    return any(need.verdict == verdict.value for need in told)
