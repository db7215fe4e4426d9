"""Why a state space is too large, estimated from a small sample of the system that was searched."""

from __future__ import annotations

import functools
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.checker.options import Explosion, Report
from dsmc.checker.review.advice.durations import advise_on_durations
from dsmc.engine.growing import some_of
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Verdict
from dsmc.engine.sampling import repeat_walks
from dsmc.engine.splitmix import SplitMix
from dsmc.engine.stop import RESUMABLE, Cause, cause_of
from dsmc.ir import system as y
from dsmc.ir.labels import label_variable
from dsmc.reduce.symmetry.detect import explain_asymmetry

#: A search that stopped with fewer states did not suffer from state explosion.
LEAST_STATES = 10_000
#: Each of the two samples ends at this many states or calls of an action.
_SAMPLE_STATES, _SAMPLE_CALLS = 1_500, 30_000
_WALK_LENGTH = 100
#: How many parts of the state are reported.
_LISTED = 5


def explain_explosion(report: Report) -> Explosion | None:
    """Explain a large search that a limit or Ctrl-C left undecided, as far as time allows."""
    s = report.statistics
    unknown = [r.prop for r in report.results if r.verdict is Verdict.UNKNOWN]
    searches = [
        (a.statistics.states, a.too_large) for a in report.attempts if a.statistics and a.too_large
    ]
    states, system = max(searches, key=lambda one: one[0], default=(s.states, report.system))
    is_limited = any(
        cause_of(stop) in RESUMABLE for stop in (s.stopped, *(r.note for r in report.results))
    )
    if not (unknown and is_limited) or max(states, s.states) < LEAST_STATES:
        return None
    found = Explosion(0, (), 0, (), tuple(_advise(report, unknown, ())))
    with suppress(LimitReached, MemoryError):
        sampler = _Sampler(system)
        sample = sampler.walk()
        found = replace(found, sample=len(sample), values=sampler.count_values(sample))
        steps, faults = sampler.weigh_faults()
        advice = tuple(_advise(report, unknown, faults))
        found = replace(found, steps=steps, faults=faults, advice=advice)
    return found


class _Sampler:
    def __init__(self, system: y.System) -> None:
        self._machine = PythonMachine(system)
        self._actions = list(zip(system.actions, self._machine.apart(), strict=True))
        self._initial = some_of(self._machine.initial)
        self._calls = 0

    def _expand(self, state: State) -> list[tuple[str, list[State]]]:
        """Return the fault (if any) and the successors of each enabled action."""
        if not is_within(self._machine, state):
            return []
        steps = []
        self._calls += len(self._actions)
        for action, run in self._actions:
            if successors := some_of(lambda out: run(state, out, [])):  # noqa: B023
                steps.append((action.origin.fault, successors))
        return steps

    def walk(self) -> set[State]:
        random, end = SplitMix(0), self._calls + _SAMPLE_CALLS

        def choose_action(state: State) -> list[State]:
            steps = self._expand(state)
            return random.choice(steps)[1] if steps else []

        walks = repeat_walks(self._initial, choose_action, random, _WALK_LENGTH)
        sample: set[State] = set()
        for state in islice(walks, _SAMPLE_STATES):
            sample.add(state)
            if self._calls > end:
                break
        return sample

    def count_values(self, sample: set[State]) -> tuple[tuple[str, int], ...]:
        groups = defaultdict(list)
        for variable in self._machine.system.variables:
            groups[label_variable(variable)].append(variable.name)
        states = list(map(self._machine.decode, sample))
        counts = [
            (label, len({tuple(state[name] for name in names) for state in states}))
            for label, names in groups.items()
        ]
        return tuple(sorted((c for c in counts if c[1] > 1), key=lambda c: -c[1])[:_LISTED])

    def weigh_faults(self) -> tuple[int, tuple[tuple[str, float], ...]]:
        """Compare the states within some steps of the start, with and without each kind of fault."""
        faults = {action.origin.fault for action, _ in self._actions} - {""}
        expand, end = functools.cache(self._expand), self._calls + _SAMPLE_CALLS
        # The states reached without a fault; None stands for omitting none.
        seen = {omitted: set(self._initial) for omitted in (None, *sorted(faults))}
        steps = 0
        while (
            faults
            and steps < _WALK_LENGTH
            and len(seen[None]) < _SAMPLE_STATES
            and self._calls < end
        ):
            steps += 1
            for omitted, states in seen.items():
                states.update(*[to for s in states for fault, to in expand(s) if fault != omitted])
        total = len(seen[None])
        factors = [
            (fault, round(total / len(states), 1)) for fault, states in seen.items() if fault
        ]
        return steps, tuple(sorted((f for f in factors if f[1] > 1), key=lambda f: -f[1]))


def _advise(
    report: Report, unknown: list[y.Property], faults: tuple[tuple[str, float], ...]
) -> Iterator[str]:
    system = report.system
    with suppress(LimitReached):
        yield from advise_on_durations(report.job)
    for name, reason in {r.type.name: r for r in reversed(explain_asymmetry(system))}.items():
        line = f" (line {reason.span.line})" if reason.span.source.name else ""
        yield f"make {name} symmetric: {reason.text}{line}"
    invariant = next((p for p in unknown if isinstance(p, y.Invariant)), None)
    if invariant and any(
        isinstance(p, y.Quiescent | y.NoDeadlock | y.Transition) for p in system.properties
    ):
        yield f"check invariants alone, which allows more reductions: -p {invariant.name}"
    temporal = next((p for p in unknown if isinstance(p, y.Temporal)), None)
    if invariant and temporal:
        yield f"check liveness alone, so that it does not wait for safety: -p {temporal.name}"
    if faults:
        yield f"lower the `{faults[0][0]}` budget with --faults"
    largest = max(system.roles, key=lambda role: role.size, default=None)
    nodes = f"fewer {largest.name} nodes or " if largest and largest.size > 1 else ""
    yield f"use {nodes}smaller ranges (-D sets a constant)"
    if report.statistics.cause in (Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY):
        yield "save memory with --store fingerprint"
    if not all(isinstance(p, y.Temporal) for p in unknown):
        yield "look for bugs only: dsmc simulate --scheduler swarm"
