"""Reachable states from which time can never advance again.

Messages cannot hold time back forever, because finitely many are due at once. A state is a
timelock if a deadline is enabled in every state that it reaches without a fault. That is decided on the
slice of the deadlines' guards, which stays small however much else the system does.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from dsmc.backends.python.machine import Facts, PythonMachine
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.frozen import replace
from dsmc.checker.review.hazards.enabled import compile_facts, inline_guard, quantify
from dsmc.checker.review.hazards.sample import RepeatedStep, Sample, build_machine, is_true
from dsmc.engine.growing import LOOK
from dsmc.engine.machine import State
from dsmc.engine.sampling import sample_successors
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, me
from dsmc.reduce.slice import slice_with_fairness

#: The most successors that are generated in the hope that time is free again: for one group of
#: deadlines, and from one state.
_GROUP_STEPS = 40_000
_CLOSURE_STEPS = 10_000
#: A warning lists this many of the last steps before the timelock.
_STEPS_SHOWN = 5


def list_ticks(system: y.System) -> list[y.Action]:
    """Return the steps in which time passes. Those of drifting clocks have a node as their parameter."""
    return [action for action in system.actions if action.origin.construct is y.Construct.TICK]


def find_stopped_time(sample: Sample, names: Collection[str]) -> Iterator[Diagnostic]:
    """Warn if a sampled state is a *timelock*: some deadline stays enabled forever, so time cannot pass.

    Also warn of each other deadline, among those `names`, whose guard is still true after it has run.
    """
    system = sample.machine.system
    deadlines = [action for action in system.actions if action.name in names]
    if not deadlines:
        return
    groups = list(_group_deadlines(sample, deadlines))
    locking: list[y.Action] = []
    for state in sample:
        locks = (group.find_lock(state) for group in groups)
        locking = next(filter(None, locks), [])
        if locking:
            yield _describe_lock(locking, sample.list_steps_to(state))
            break

    # Each deadline asserts, at its own place, that its guard is false after it has run.
    violated = (system.properties[number] for number in sample.violated)
    failed_places = {prop.span for prop in violated if not y.is_time_passes(prop)}
    for action in deadlines:
        if action.span in failed_places and action not in locking:
            yield Diagnostic(
                "D814",
                f"the deadline `{action.origin.title}` can leave its guard true",
                action.span,
                "time stands still until a later step makes the guard false",
                "make the guard false in one run: handle all that is due, or set the timer again",
            )


def _group_deadlines(sample: Sample, deadlines: list[y.Action]) -> Iterator[_Group]:
    """Yield the groups of deadlines that may stop a clock.

    A drifting clock waits only for its own node. One role's slice is smaller than that of all.
    """
    system = sample.machine.system
    ticks = list_ticks(system)
    drifting_roles = {tick.origin.role for tick in ticks if tick.params}
    on_common_clock = [a for a in deadlines if a.origin.role not in drifting_roles]
    common_ticks = [tick for tick in ticks if not tick.params]
    for role in system.roles:
        of_role = [action for action in deadlines if action.origin.role == role.name]
        if of_role and role.name in drifting_roles:
            for node in t.values(role):
                yield _Group(sample, of_role, [], x.equal(me(role), x.Lit(node, role)))
        elif of_role and common_ticks and of_role != on_common_clock:
            yield _Group(sample, of_role, common_ticks)
    if on_common_clock and common_ticks:
        yield _Group(sample, on_common_clock, common_ticks)


class _Group:
    """Deadlines that hold the same clock back. `ticks` cannot occur while one of them is enabled."""

    def __init__(
        self,
        sample: Sample,
        deadlines: list[y.Action],
        ticks: list[y.Action],
        node_condition: x.Expr = x.TRUE,
    ) -> None:
        self._sample = sample
        self._deadlines = deadlines
        self._ticks = ticks
        self._guards = [
            quantify(a.params, conj(node_condition, inline_guard(a))) for a in deadlines
        ]
        self._facts = compile_facts(sample.machine, self._guards)
        self._tried: set[State] = set()
        self._steps_left = _GROUP_STEPS

    def find_lock(self, state: State) -> list[y.Action]:
        """Return the deadlines that stop time forever from a state on, or none unless that is certain.

        Time cannot pass while one of them is enabled. So this searches all states that the system's own steps
        reach for one in which none is. It gives up if they are too many.
        """
        nearby = (state, *self._sample.list_faultless(state))
        if self._steps_left <= 0:
            return []
        if not all(self._list_enabled(self._facts(near)) for near in nearby):
            return []  # time can pass now, or after one step
        machine, facts = self._slice
        start = machine.encode(self._sample.machine.decode(state))
        if start in self._tried:
            return []
        self._tried.add(start)

        # Search the slice for a state without an enabled deadline, in which time could pass.
        stack = [start]
        seen = {start}
        locking = set(self._list_enabled(facts(start)))
        give_up_below = self._steps_left - _CLOSURE_STEPS
        while stack:
            errors: list[int] = []
            successors = sample_successors(machine, stack.pop(), errors)
            self._steps_left -= len(successors) + 1
            may_lack_successors = len(successors) >= LOOK or machine.error in errors
            if self._steps_left < give_up_below or may_lack_successors:
                return []
            for successor in reversed(successors):
                if successor in seen:
                    continue
                if not (enabled := self._list_enabled(facts(successor))):
                    return []
                locking.update(enabled)
                seen.add(successor)
                stack.append(successor)

        if not all(map(machine.has_all_steps, seen)):
            return []
        return [self._deadlines[number] for number in sorted(locking)]

    def _list_enabled(self, facts: int) -> list[int]:
        """Return the positions of the enabled deadlines, given the values of their guards in a state."""
        return [number for number in range(len(self._guards)) if is_true(facts, number)]

    @cached_property
    def _slice(self) -> tuple[PythonMachine, Facts]:
        """Return a machine for what can happen while time stands still, and an evaluator of the guards.

        It has the design's own steps that can affect the deadlines' guards, but no fault and no tick. It
        needs no initial state, because searches start from sampled ones. Deadlines come first, so that a
        depth-first search soon finds a state in which none is due.
        """
        system = self._sample.machine.system
        steps = [a for a in system.actions if a.origin.kind.is_own and a not in self._ticks]
        system = replace(
            system,
            init=(),
            within=x.TRUE,
            actions=tuple(sorted(steps, key=lambda action: action not in self._deadlines)),
            properties=(*system.properties, *(y.Reachable("", guard) for guard in self._guards)),
        )
        machine = build_machine(slice_with_fairness(system, may_fail=False).system)
        return machine, compile_facts(machine, self._guards)


def _describe_way(steps: list[RepeatedStep]) -> str:
    """Say how a state is reached, by its last few steps, as in "after `start`, `tick` (3 times)"."""
    shown = [f"`{title}` ({times} times)" if times > 1 else f"`{title}`" for title, times in steps]
    if len(shown) > _STEPS_SHOWN:
        shown[:-_STEPS_SHOWN] = ["…"]
    return f"after {', '.join(shown)}" if shown else "in an initial state"


def _describe_lock(deadlines: list[y.Action], steps: list[RepeatedStep]) -> Diagnostic:
    """Build the warning that these deadlines stop time forever after some steps."""
    first, *others = deadlines
    when = _describe_way(steps)
    subject = "some deadline is" if others else f"the deadline `{first.origin.title}` is"
    return Diagnostic(
        "D813",
        f"time stops: {subject} enabled forever",
        first.span,
        f"{when}, time can never advance again",
        "properties may hold only because later events never occur; make each deadline's guard"
        " false until time has passed, for example by setting a timer",
        tuple(Note(other.span, "this deadline also holds time back") for other in others),
    )
