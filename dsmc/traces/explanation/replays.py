"""Replays a violating run with a change, to test a claim about its cause.

A claim needs an `Alternative`: a run in which the change really happens, the other steps follow as far
as they can, and the remaining work is done without the violation.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.events import Received
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir.types import Value
from dsmc.traces.explanation.continuation import Continuation, has_failure, identify_code
from dsmc.traces.explanation.lasso import find_goal
from dsmc.traces.explanation.waits import list_waits
from dsmc.traces.minimal import Spent
from dsmc.traces.record.changes import changes
from dsmc.traces.record.data import Change, Message, Thread, TraceData
from dsmc.traces.record.findings import Alternative
from dsmc.traces.record.following import Follower, Path, encode_arguments, extend_paths
from dsmc.traces.record.messages import takes_message
from dsmc.traces.record.threads import find_thread, name_node
from dsmc.traces.runs.lasso import is_broken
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
AT_ONCE = Alignment(steps=6, keeps_work=True)
_ALIGNMENTS = (AT_ONCE, Alignment(steps=6, keeps_work=False), Alignment(steps=1, keeps_work=True))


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

    def __init__(self, trace: TraceData, machine: PythonMachine, property_number: int) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._run = trace.execution
        self._machine = machine
        self._property_number = property_number
        self.continuation = Continuation(machine, property_number, has_leaps=has_leaps(trace))
        self.is_about_end = self.continuation.is_about_end
        budget = self.continuation.budget
        self._follower = Follower(
            machine, charge=budget.step, charge_ticks=budget.wait, charge_choices=budget.choose
        )

        self._grouped = group_ticks([step for step in self._run.steps if step.target is not None])
        self._waits = _index_waits(self._grouped)
        #: The states of the original run in this machine, and the properties that it violates.
        self.states, self._violated = self._repeat_original()
        #: Whether the run is a lasso that reaches its goal if it merely goes on in another order.
        #: `can_test` finds that out.
        self.is_livelock = False

    @property
    def is_out_of_budget(self) -> bool:
        """Whether a replay has raised `Spent`."""
        return self.continuation.budget.is_spent

    def _repeat_original(self) -> tuple[list[State], set[int]]:
        """Return the states of the unchanged run, and the numbers of the properties that it violates."""
        states = [self._run.first]
        violated: set[int] = set()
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
        """For a lasso, tell the continuation which condition a changed run must reach.

        In another system, the same steps may satisfy the formula. There is no goal then.
        """
        system = self._machine.system
        prop = system.properties[self._property_number]
        loop = self._trace.loop
        if isinstance(prop, y.Temporal) and loop is not None:
            formula = prop.shown or prop.formula
            if is_broken(system, formula, states, loop):
                self.continuation.goal = find_goal(system, formula, states, loop)

    def can_test(self) -> bool:
        """Return whether a replay can tell that the violation is gone, and set `is_livelock`.

        A lasso needs a goal that a changed run can be seen to reach.
        """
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
        renewed = Replays(self._trace, self._machine, self._property_number)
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
        start = outcome.start
        skipped = [self._run.steps[number - 1] for number in outcome.skipped]
        finished = []
        for path in outcome.paths:
            if self.is_livelock and path.state in self.states:
                return None  # it is back in the cycle, so only the continuation would escape
            completed = self.continuation.complete(path, skipped)
            if completed is None or self._is_blocked(start, completed):
                return None
            finished.append(completed)

        waiting = ""
        for path in finished:
            waiting = waiting or self._name_waiting(start, path)
        steps = finished[0].list_steps()
        return Alternative(self._machine.system, start, self.states[start - 1], steps, waiting)

    def replace_step(self, start: int, change: Iterable[Item]) -> Confirmation | None:
        """Return the run with a change in place of one step, if it is harmless and avoids the violation."""
        outcome = self._change(start, change)
        return outcome and self._align(outcome, range(start + 1, self._trace.length + 1))

    def replace_step_by_any(self, start: int, choices: list[TracedStep]) -> Confirmation | None:
        """Like `replace_step`, for one enabled step with several outcomes. Each of them must help."""
        violated = set[int]()
        paths = self._extend([Path(self.states[start - 1])], lambda _: choices, violated)
        if self._property_number in violated:
            return None
        outcome = Outcome(start, paths, skipped=[], is_harmless=violated <= self._violated)
        return self._align(outcome, range(start + 1, self._trace.length + 1))

    def _align(self, changed: Outcome, rest: range) -> Confirmation | None:
        """Replay the rest of a run after a change that may make a thread run other code.

        That code must avert the violation however its steps are aligned with those of the run.
        Otherwise it may only have changed the interleaving.
        """
        first = None
        for alignment in _ALIGNMENTS:
            outcome = self._resume(changed, rest, alignment)
            if outcome is None or not outcome.is_harmless:
                return None
            alternative = self.finish(outcome)
            if alternative is None:
                return None
            if first is None:
                first = Confirmation(
                    alternative, outcome.skipped, [path.state for path in changed.paths]
                )
            if not first.skipped:
                break  # every step still follows, so there is nothing to align
        return first

    def _change(self, start: int, change: Iterable[Item]) -> Outcome | None:
        """Take the steps of a change. Return None if one is disabled, or violates the property."""
        paths = [Path(self.states[start - 1])]
        violated: set[int] = set()
        for item in change:
            paths = self._extend(paths, partial(self.list_exact, item), violated)
            if not paths or self._property_number in violated:
                return None
        return Outcome(start, paths, skipped=[], is_harmless=violated <= self._violated)

    def _resume(
        self, outcome: Outcome, rest: Iterable[int], alignment: Alignment | None = None
    ) -> Outcome | None:
        """Go on with those of the original steps that are enabled. Return None if the violation recurs."""
        paths = outcome.paths
        skipped = list(outcome.skipped)
        violated: set[int] = set()
        numbers = list(rest)
        position = 0
        while position < len(numbers):
            number = numbers[position]
            wait = self.find_wait(number)
            if wait and _are_consecutive(numbers, position, len(wait.order)):
                tried = len(wait.order)
                paths, taken = self._wait(paths, wait, violated)
            else:
                tried = 1
                paths, taken = self._advance(paths, number, alignment, violated)
            if self._property_number in violated:
                return None
            skipped += range(number + taken, number + tried)
            position += tried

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
        """Extend runs by a step of the original one, and also return whether it was enabled.

        With an alignment, the step's thread may first take other steps to get there.
        """
        repeat = partial(self._list_similar, number)
        if alignment is None:
            extended = self._extend(paths, repeat, violated)
            return extended or paths, bool(extended)

        ahead = paths
        for _ in range(alignment.steps):
            if extended := self._extend(ahead, repeat, violated):
                return extended, True
            detour = self._extend(ahead, partial(self._find_detour, number), violated)
            if not detour:
                break
            ahead = detour
        return (ahead if alignment.keeps_work else paths), False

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
        """Does the running thread that takes step `start` in the original never move in a changed run?"""
        if start > len(self._run.steps):
            return False
        original = self._run.steps[start - 1]
        origin = original.action.origin
        actor = find_actor(self._run.system, original)
        if actor.thread is None or not origin.kind.is_work or origin.starts:
            return False
        return all(find_actor(self._machine.system, step) != actor for step in path.list_steps())

    def _name_waiting(self, start: int, path: Path) -> str:
        """Return the thread of the changed or the violating step, if the changed run leaves it waiting.

        It must have missed some of its original steps. Otherwise it is only idle.
        """
        if self.continuation.goal:
            return ""
        original = self._run.steps
        executed = _collect_code(self._run.system, original[: start - 1])
        executed |= _collect_code(self._machine.system, path.list_steps())
        missed = _collect_code(self._run.system, original[start - 1 :]) - executed
        behind = {actor for actor, _ in missed}

        steps = original[start - 1 : start]
        if not self.is_about_end:
            steps += original[-1:]
        for step in steps:
            actor = find_actor(self._run.system, step)
            if actor in behind and (name := self._name_if_stuck(actor, path.state, executed)):
                return name
        return ""

    def _name_if_stuck(
        self, actor: Actor, state: State, executed: set[tuple[Actor, Hashable]]
    ) -> str:
        """Return the name of a thread if it cannot move, and waits at code that it has never executed."""
        system = self._machine.system
        if actor.thread is None:
            return ""
        for step in self._machine.steps_from(state):
            if step.action.origin.kind.is_work and find_actor(system, step) == actor:
                return ""
        for wait in list_waits(system, make_world(system, self.decode(state))):
            thread = replace(wait.thread, parameter=actor.thread.parameter)
            code = {(actor, identify_code(attempt.action)) for attempt in wait.attempts}
            if Actor(wait.who.node, thread) == actor and executed.isdisjoint(code):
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
            return self._find_delivery(item, state)
        original = self._run.steps[item - 1] if isinstance(item, int) else item
        if isinstance(original, Wait):
            waits = self._follower.wait(original.schedule, state)
            return [wait for wait in waits if count_ticks(wait) == original.ticks]

        self.continuation.spend(1)
        repeats = self._follower.repeat(state, *original.key)
        if not repeats and isinstance(item, int) and self._trace.steps[item].received:
            # A parameter may hold the remaining delay of a message, which is another one now.
            received = list(map(self._trace.message, self._trace.steps[item].received))
            steps = self.list_steps(state, [original.action])
            repeats = [step for step in steps if all(takes_message(step, m) for m in received)]

        # Of the choices inside the action, prefer those that look most like the original.
        same_outcome = [step for step in repeats if has_failure(step) == has_failure(original)]
        same_events = [step for step in same_outcome if step.events == original.events]
        return same_events or same_outcome or repeats

    def _find_delivery(self, message: Message, state: State) -> list[TracedStep]:
        """Return the first step that receives a message without a fault, or no step."""
        actions = self._machine.system.actions
        handlers = (a for a in actions if a.origin.receives == message.kind and not a.origin.fault)
        for step in self.list_steps(state, handlers):
            if takes_message(step, message):
                return [step]
        return []

    def _list_similar(self, number: int, state: State) -> list[TracedStep]:
        """Return the same step, or else the same handler on whatever its sender has sent instead."""
        if exact := self.list_exact(number, state):
            return exact
        original = self._run.steps[number - 1]
        routes = list_routes(original)
        if not routes:
            return []
        return [
            step
            for step in self.list_steps(state, [original.action])
            if list_routes(step) == routes
        ]

    def _find_detour(self, number: int, state: State) -> list[TracedStep]:
        """Return an enabled statement of a recorded step's thread, or a receipt on its link, or none."""
        original = self._run.steps[number - 1]
        actor = find_actor(self._run.system, original)
        routes = list_routes(original)
        if not routes and actor.thread is None:
            return []

        system = self._machine.system
        kinds = (y.Kind.STEP, y.Kind.HANDLER) if routes else (y.Kind.STEP,)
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
        """Return the step that enables another, which then stays enabled until step `last`.

        The result is 0 if it is enabled from the start.
        """
        original = self._run.steps[item - 1] if isinstance(item, int) else item

        def is_enabled(before: int) -> bool:
            if before in self._waits:  # this costs no budget
                steps = self._machine.steps_from(self.states[before - 1], [original.action])
                return any(step.target is not None and _is_alike(step, original) for step in steps)
            return self.is_enabled(item, before)

        return next((n for n in range(last, 0, -1) if not is_enabled(n)), 0)

    def list_pending(self, number: int) -> Iterator[TracedStep]:
        """Yield the timeouts and the statements of threads that are enabled beside a step of the run."""
        kinds = (y.Kind.STEP, y.Kind.TIMEOUT)
        taken = self._run.steps[number - 1].key
        actions = self._machine.system.actions
        own = (a for a in actions if a.origin.kind in kinds and not a.origin.receives)
        return (step for step in self.list_steps(self.states[number - 1], own) if step.key != taken)

    def erases_witness(self, steps: Sequence[Item], before: int) -> bool:
        """Would the last of some steps overwrite a value that an earlier step has given the witness?"""
        cited = {(c.owner, c.name) for step in self._trace.steps[1:before] for c in step.cited}
        return any((c.owner, c.name) in cited for c in self.list_changes(before, steps))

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


def _index_waits(steps: Iterable[TracedStep]) -> dict[int, tuple[Schedule, int]]:
    """Map the number of each tick in a long wait to that wait and the number of its first tick."""
    waits: dict[int, tuple[Schedule, int]] = {}
    first = 1
    for step in steps:
        end = first + len(list_targets(step))
        if isinstance(step, Wait):
            waits |= dict.fromkeys(range(first, end), (step.schedule, first))
        first = end
    return waits


def _are_consecutive(numbers: list[int], first: int, count: int) -> bool:
    """Does an ascending list have `count` numbers without a gap, from position `first` on?"""
    last = first + count - 1
    return last < len(numbers) and numbers[last] - numbers[first] == count - 1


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
