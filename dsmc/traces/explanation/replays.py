"""Replays a violating run with a change, to test a claim about its cause.

A claim needs an `Alternative`: a run in which the change really happens, the other steps follow as far
as they can, and the remaining work is done without the violation.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import partial
from itertools import islice
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.events import Received
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.types import Value
from dsmc.traces.explanation.continuation import Continuation, has_failure, identify_code
from dsmc.traces.explanation.lasso import find_goal
from dsmc.traces.explanation.waits import list_waits
from dsmc.traces.explanation.why import make_world
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.changes import changes
from dsmc.traces.record.data import Change, Message, Thread, TraceData
from dsmc.traces.record.findings import Alternative
from dsmc.traces.record.following import Follower, Path, encode_arguments, extend_paths
from dsmc.traces.record.messages import takes_message
from dsmc.traces.record.threads import find_thread, name_node
from dsmc.traces.runs.ticks import (
    Schedule,
    Wait,
    count_leaped,
    count_ticks,
    find_watching_leaps,
    group_ticks,
    list_targets,
)

#: A step of the run by its number, the delivery of a message, or a step that the run does not take.
Item: TypeAlias = int | Message | TracedStep


class Alignment(NamedTuple):
    """How a thread that runs other code keeps pace with the original run.

    It may take so many `steps` to arrive at its next recorded one. If it does not arrive, they count
    only if it `keeps_work`.
    """

    steps: int
    keeps_work: bool


#: Other code runs at once, just before the next step that is still enabled, or step for step.
AT_ONCE = Alignment(6, True)
_ALIGNMENTS = (AT_ONCE, Alignment(6, False), Alignment(1, True))


class Outcome(NamedTuple):
    """A run that was changed from step `start` on, and has not had the violation so far.

    It has one of the `paths` for each choice inside its steps, and has `skipped` the disabled steps.
    It `is_harmless` if it violates no property that the original run satisfies.
    """

    start: int
    paths: list[Path]
    skipped: list[int]
    is_harmless: bool


class Confirmation(NamedTuple):
    """An alternative run, and the steps of the original that it could not take in their order.

    It leads through one of the `changed` states, which follow the change itself.
    """

    alternative: Alternative
    skipped: list[int]
    changed: list[State]


class Actor(NamedTuple):
    """The node and the thread that take a step."""

    node: str
    thread: Thread | None


class Replays:
    """The replays of one trace. They share a budget: every method may raise `Spent`."""

    def __init__(self, trace: TraceData, machine: PythonMachine, number: int) -> None:
        assert trace.execution is not None
        self._trace, self._machine, self._number = trace, machine, number
        self._run = trace.execution
        self.continuation = Continuation(machine, number, has_leaps=has_leaps(trace))
        self.is_about_end, budget = self.continuation.is_about_end, self.continuation.budget
        self._follower = Follower(
            machine, charge=budget.step, charge_ticks=budget.wait, charge_choices=budget.choose
        )
        self._grouped = group_ticks([step for step in self._run.steps if step.target is not None])
        #: For the number of each tick in a long wait, that wait and the number of its first tick.
        self._waits: dict[int, tuple[Schedule, int]] = {}
        first = 1
        for step in self._grouped:
            last = first + len(list_targets(step))
            if isinstance(step, Wait):
                self._waits |= dict.fromkeys(range(first, last), (step.schedule, first))
            first = last
        #: The states of the original run in this machine, and the properties that it violates.
        self.states, self._violated = self._repeat_original()
        #: Whether the run is a lasso that reaches its goal if it merely goes on in another order.
        #: `can_test` finds that out.
        self.is_livelock = False

    def _repeat_original(self) -> tuple[list[State], set[int]]:
        states, violated = [self._run.first], set[int]()
        for step in self._grouped:
            violated |= self.continuation.find_violated(states[-1], step)
            states += list_targets(step)
        self._set_goal(self._trace.states)
        return states, violated

    def find_wait(self, number: int) -> Schedule | None:
        """Return the ticks from a step to the end of its long wait, if it is in one."""
        if number not in self._waits:
            return None
        schedule, first = self._waits[number]
        if number == first:
            return schedule
        return replace(schedule, order=schedule.order[number - first :])

    def _set_goal(self, states: Sequence[dict[str, Value]]) -> None:
        system, loop = self._machine.system, self._trace.loop
        if isinstance(prop := system.properties[self._number], y.Temporal) and loop is not None:
            self.continuation.goal = find_goal(system, prop.shown or prop.formula, states, loop)

    def can_test(self) -> bool:
        """A lasso needs a goal that a changed run can be seen to reach."""
        if self._trace.loop is None:
            return True
        if self.continuation.goal is None:
            return False
        try:
            self.is_livelock = self.continuation.complete(Path(self.states[-1])) is not None
        except Spent:
            return False
        return True

    def renew(self) -> Replays:
        """Return replays of the same run with a fresh budget."""
        renewed = Replays(self._trace, self._machine, self._number)
        renewed.is_livelock = self.is_livelock
        return renewed

    def may_change(self, number: int) -> bool:
        """Can a change to a step explain anything? The cause of a livelock recurs in its cycle."""
        return not self.is_livelock or number > (self._trace.loop or 0)

    def run(self, start: int, change: Iterable[Item], rest: Iterable[int]) -> Outcome | None:
        """From the state before step `start`, take every step of a change, and then those of the rest
        that are enabled. Return None if the change is impossible, or the violation still occurs.
        """
        outcome = self._change(start, change)
        return outcome and self._resume(outcome, rest)

    def finish(self, outcome: Outcome) -> Alternative | None:
        """Return the run with its remaining work done, if that avoids the violation for every choice.

        The thread whose step was changed must go on. If it only blocks, the run proves nothing.
        """
        skipped, found = [self._run.steps[n - 1] for n in outcome.skipped], []
        for path in outcome.paths:
            if self.is_livelock and path.state in self.states:
                return None  # it is back in the cycle, so only the continuation would escape
            completed = self.continuation.complete(path, skipped)
            if completed is None or self._is_blocked(outcome.start, completed):
                return None
            found.append(completed)
        start, steps = outcome.start, found[0].list_steps()
        waiting = next(filter(None, (self._name_waiting(start, path) for path in found)), "")
        return Alternative(self._machine.system, start, self.states[start - 1], steps, waiting)

    def replace_step(self, start: int, change: Iterable[Item]) -> Confirmation | None:
        """Return the run with a change in place of one step, if it is harmless and avoids the violation."""
        outcome = self._change(start, change)
        return outcome and self._align(outcome, range(start + 1, self._trace.length + 1))

    def replace_step_by_any(self, start: int, choices: list[TracedStep]) -> Confirmation | None:
        """Like `replace_step`, for one enabled step with several outcomes. Each of them must help."""
        violated = set[int]()
        paths = self._extend([Path(self.states[start - 1])], lambda _: choices, violated)
        if self._number in violated:
            return None
        outcome = Outcome(start, paths, skipped=[], is_harmless=violated <= self._violated)
        return self._align(outcome, range(start + 1, self._trace.length + 1))

    def _align(self, changed: Outcome, rest: range) -> Confirmation | None:
        """Other code takes other steps, so it must avert the violation however they are aligned with
        the rest of the run. Otherwise it may only have changed the interleaving.
        """
        found, states = [], [path.state for path in changed.paths]
        for alignment in _ALIGNMENTS:
            outcome = self._resume(changed, rest, alignment)
            if not (outcome and outcome.is_harmless and (alternative := self.finish(outcome))):
                return None
            found.append(Confirmation(alternative, outcome.skipped, states))
            if not found[0].skipped:
                break
        return found[0]

    def _change(self, start: int, change: Iterable[Item]) -> Outcome | None:
        paths, violated = [Path(self.states[start - 1])], set[int]()
        for item in change:
            paths = self._extend(paths, partial(self.list_exact, item), violated)
            if not paths or self._number in violated:
                return None
        return Outcome(start, paths, [], violated <= self._violated)

    def _resume(
        self, outcome: Outcome, rest: Iterable[int], alignment: Alignment | None = None
    ) -> Outcome | None:
        paths, skipped, violated = outcome.paths, [*outcome.skipped], set[int]()
        numbers, place = list(rest), 0
        while place < len(numbers):
            number, wait = numbers[place], self.find_wait(numbers[place])
            count = len(wait.order) if wait else 1
            if wait and numbers[place + count - 1 : place + count] == [number + count - 1]:
                paths, taken = self._wait(paths, wait, violated)
            else:
                count = 1
                paths, taken = self._advance(paths, number, alignment, violated)
            if self._number in violated:
                return None
            skipped += range(number + taken, number + count)
            place += count
        is_harmless = outcome.is_harmless and violated <= self._violated
        return Outcome(outcome.start, paths, skipped, is_harmless)

    def _wait(
        self, paths: list[Path], wait: Schedule, violated: set[int]
    ) -> tuple[list[Path], int]:
        """Take the enabled ticks of a long wait. Also return how many of its steps every run has taken."""
        waited = self._extend(paths, partial(self._follower.wait, wait), violated)
        count = min((count_ticks(path.step) for path in waited if path.step), default=0)
        return waited or paths, count // (wait.leap or 1)

    def _advance(
        self, paths: list[Path], number: int, alignment: Alignment | None, violated: set[int]
    ) -> tuple[list[Path], bool]:
        """Take a step of the run, after the work that now comes first. Also return if it was taken."""
        ahead = paths
        for _ in range(alignment.steps if alignment else 1):
            if taken := self._extend(ahead, partial(self._list_similar, number), violated):
                return taken, True
            detour = alignment and self._extend(ahead, partial(self._find_detour, number), violated)
            if not detour:
                break
            ahead = detour
        return ahead if alignment and alignment.keeps_work else paths, False

    def _extend(
        self, paths: list[Path], list_steps: Callable[[State], list[TracedStep]], violated: set[int]
    ) -> list[Path]:
        """Extend runs by some steps, and add the properties that these violate."""

        def judge_steps(state: State) -> list[TracedStep]:
            steps = list_steps(state)
            violated.update(*(self.continuation.find_violated(state, step) for step in steps))
            return steps

        return extend_paths(paths, judge_steps)

    def _is_blocked(self, start: int, path: Path) -> bool:
        """Has the thread of a step not moved in a run that leaves the original before that step?"""
        for original in self._run.steps[start - 1 : start]:
            actor, origin = find_actor(self._run.system, original), original.action.origin
            if actor.thread and origin.kind.is_work and not origin.starts:
                actors = (find_actor(self._machine.system, step) for step in path.list_steps())
                return actor not in actors
        return False

    def _name_waiting(self, start: int, path: Path) -> str:
        """Return the thread of the changed or the violating step, if the changed run leaves it waiting.

        It must have missed some of its original steps, and wait where it has never passed. Otherwise it
        is only idle.
        """
        if self.continuation.goal:
            return ""
        system, original = self._machine.system, self._run.steps
        passed = _collect_code(self._run.system, original[: start - 1])
        passed |= _collect_code(system, path.list_steps())
        behind = {who for who, _ in _collect_code(self._run.system, original[start - 1 :]) - passed}
        steps = (*original[start - 1 : start], *(() if self.is_about_end else original[-1:]))
        for actor in (find_actor(self._run.system, step) for step in steps):
            if actor.thread is None or actor not in behind:
                continue
            enabled = (
                s for s in self._machine.steps_from(path.state) if s.action.origin.kind.is_work
            )
            if any(find_actor(system, step) == actor for step in enabled):
                continue
            for wait in list_waits(system, make_world(system, self._machine.decode(path.state))):
                thread = replace(wait.thread, parameter=actor.thread.parameter)
                code = {(actor, identify_code(one.action)) for one in wait.attempts}
                if Actor(wait.who.node, thread) == actor and passed.isdisjoint(code):
                    return wait.name
        return ""

    def list_steps(self, state: State, actions: Iterable[y.Action]) -> Iterator[TracedStep]:
        """Yield the steps of some actions from a state."""
        for action in actions:
            self.continuation.spend(1)
            yield from self._follower.list_steps(state, action.name)

    def list_exact(self, item: Item, state: State) -> list[TracedStep]:
        """Return the steps from a state with the same code, parameters and received message."""
        if isinstance(item, Message):
            actions = self._machine.system.actions
            handlers = (a for a in actions if a.origin.receives == item.kind and not a.origin.fault)
            steps = self.list_steps(state, handlers)
            return list(islice((step for step in steps if takes_message(step, item)), 1))
        original = self._run.steps[item - 1] if isinstance(item, int) else item
        if isinstance(original, Wait):
            waits = self._follower.wait(original.schedule, state)
            return [wait for wait in waits if count_ticks(wait) == original.ticks]
        self.continuation.spend(1)
        same = self._follower.repeat(state, *original.key)
        if not same and isinstance(item, int):  # a label may hold the remaining delay of a message
            received = list(map(self._trace.message, self._trace.steps[item].received))
            steps = self.list_steps(state, [original.action] if received else [])
            same = [step for step in steps if all(takes_message(step, m) for m in received)]
        alike = [step for step in same if has_failure(step) == has_failure(original)]
        return [step for step in alike if step.events == original.events] or alike or same

    def _list_similar(self, number: int, state: State) -> list[TracedStep]:
        """The same step, or else the same handler on whatever its sender has sent instead."""
        original = self._run.steps[number - 1]
        routes = list_routes(original)
        others = self.list_steps(state, [original.action] if routes else [])
        return self.list_exact(number, state) or [s for s in others if list_routes(s) == routes]

    def _find_detour(self, number: int, state: State) -> list[TracedStep]:
        """Return an enabled statement of a recorded step's thread, or a receipt on its link, or none."""
        system, original = self._machine.system, self._run.steps[number - 1]
        actor, routes = find_actor(self._run.system, original), list_routes(original)
        kinds = (y.Kind.STEP, y.Kind.HANDLER) if routes else (y.Kind.STEP,) if actor.thread else ()
        role = original.action.origin.role
        actions = (a for a in system.actions if a.origin.role == role and a.origin.kind in kinds)
        for step in self.list_steps(state, actions):
            if find_actor(system, step) == actor and list_routes(step) in ([], routes):
                return [step]
        return []

    def is_enabled(self, item: Item, before: int) -> bool:
        """Could a step be taken, or a message be delivered, before a step of the original run?"""
        return bool(self.list_exact(item, self.states[before - 1]))

    def find_enabling(self, item: int | TracedStep, last: int) -> int:
        """Return the latest step, up to the `last`, before which another one is not enabled; or 0."""
        original = self._run.steps[item - 1] if isinstance(item, int) else item

        def is_enabled(before: int) -> bool:
            if before in self._waits:  # this costs no budget
                steps = self._machine.steps_from(self.states[before - 1], [original.action])
                return any(step.target is not None and _is_alike(step, original) for step in steps)
            return self.is_enabled(item, before)

        return next((n for n in range(last, 0, -1) if not is_enabled(n)), 0)

    def list_pending(self, number: int) -> Iterator[TracedStep]:
        """Yield the timeouts and the statements of threads that are enabled beside a step of the run."""
        kinds, taken = (y.Kind.STEP, y.Kind.TIMEOUT), self._run.steps[number - 1].key
        actions = self._machine.system.actions
        own = (a for a in actions if a.origin.kind in kinds and not a.origin.receives)
        return (step for step in self.list_steps(self.states[number - 1], own) if step.key != taken)

    def erases_witness(self, item: Item, before: int) -> bool:
        """Would an enabled step overwrite a value that an earlier step of the run has given the witness?"""
        cited = {(c.owner, c.name) for step in self._trace.steps[1:before] for c in step.cited}
        return any((c.owner, c.name) in cited for c in self.list_changes(before, [item]))

    def decode(self, state: State) -> dict[str, Value]:
        """Return the values of the variables in a state of a replay."""
        return self._machine.decode(state)

    def list_changes(self, start: int, plan: Iterable[Item]) -> Iterable[Change]:
        """Return what the last step of a plan changes, from the state before step `start`."""
        before = after = self.states[start - 1]
        for item in plan:
            before = after
            after = next((step.target for step in self.list_exact(item, before)), before)
        return changes(self._machine.system, *map(self._machine.decode, (before, after)))


def has_leaps(trace: TraceData) -> bool:
    """Return whether a step of a run stands for many ticks."""
    return any(map(count_leaped, trace.execution.steps if trace.execution else ()))


def can_replay(trace: TraceData, machine: PythonMachine) -> bool:
    """Return whether a replay would see every violation, although it skips the states within leaps."""
    return not has_leaps(trace) or find_watching_leaps(machine) is not None


def find_actor(system: y.System, step: TracedStep) -> Actor:
    """Return who takes a step."""
    return Actor(name_node(step), find_thread(system, step))


def _collect_code(system: y.System, steps: Iterable[TracedStep]) -> set[tuple[Actor, Hashable]]:
    """Return who has run which code in some steps."""
    own = (step for step in steps if step.action.origin.node)
    return {(find_actor(system, step), identify_code(step.action)) for step in own}


def _is_alike(step: TracedStep, other: TracedStep) -> bool:
    """Compare the parameters of two steps, without the remaining delay of a message."""
    return step.labels == other.labels or encode_arguments(step) == encode_arguments(other)


def list_routes(step: TracedStep) -> list[Hashable]:
    """Return the sender and the receiver of each message that a step receives."""
    return [event.link for event in Received.among(step.events)]
