"""Interleaves the runs of single ids into one run of the whole system.

Ids that conform alone need not conform together. They may need more faults than the budget allows, or
different crashes of one node, or the nodes may log them in orders that no run has. So the runs only
serve as scripts: each step is taken again, from the id's own state and the state that all ids share.
"""

from __future__ import annotations

import functools
import heapq
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any, TypeAlias

from dsmc.analyses.conformance.ids.ownership import Slot
from dsmc.analyses.conformance.ids.scripting import Script, Scripter
from dsmc.analyses.conformance.ids.splitting import COMMON
from dsmc.analyses.conformance.moves import find_plain_bags, locate_actor
from dsmc.analyses.conformance.replay import list_steps, without_bags, without_joins
from dsmc.analyses.conformance.timeline import RawMark
from dsmc.backends.codec import mask
from dsmc.backends.python.machine import RawStep
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.ir import stmt as s
from dsmc.ir import types as t

#: A lane and a position in it.
Line: TypeAlias = tuple[int, int]
#: The states after which the search for the end of a thread's run gives up.
_MOST_EXIT_STATES = 200


@dataclass(eq=False, slots=True)
class _Task:
    """A step of a script. It is obsolete once the line `until` is emitted."""

    before: State
    step: RawStep
    node: int
    lines: list[Line]
    until: Line | None
    slot: Slot | None


@dataclass(eq=False, slots=True)
class _Actor:
    """An id whose script has begun. Only its own part of `state` counts."""

    id: int
    state: State
    tasks: list[_Task]


class Merger:
    """Takes the steps of the scripts in the order of the lines. `scripts` includes the common one."""

    def __init__(self, scripter: Scripter, scripts: dict[int, Script]) -> None:
        checker, self._ownership, of = scripter.checker, scripter.ownership, scripter.type
        self._machine, self._choices, self._split = checker.machine, checker.choices, scripter.split
        self._scripter, self._scripts, self._whole = scripter, dict(scripts), scripter.split.whole
        system, layout = checker.system, checker.machine.layout
        owned = self._ownership.variables
        self._mask = sum(mask(of) << offset for name, of, offset in layout.packed if name in owned)
        self._is_owned = [name in owned for name, _ in layout.boxed]
        self._actions, self._bags = system.actions, find_plain_bags(checker.machine)
        self._actors = list(map(locate_actor, system.actions))
        self._is_common = [n not in self._ownership.actions for n in range(len(system.actions))]
        self._writes_ids = [bool(s.assigned(action.body) & owned) for action in system.actions]
        self._own_role = of.name if isinstance(of, t.Role) else ""
        self._has_common_choices = any(
            isinstance(inner, s.Pick | s.Choose)
            for statement in system.init
            if not (isinstance(statement, s.For) and statement.type == of)
            for inner in s.walk((statement,))
        )
        self._shared = self._start = scripts[COMMON].run.states[0]
        self._positions = [0] * len(self._whole.ends)
        latest = enumerate(self._whole.latest)
        deadlines = ((time, lane, at) for lane, own in latest for at, time in enumerate(own))
        self._deadlines = sorted(deadlines, reverse=True)
        self._active: dict[int, _Actor] = {}
        #: The id that last took a step on each thread.
        self._holders: dict[Slot, _Actor] = {}
        self._insists = False
        self._list_busy = functools.cache(functools.partial(self._ownership.list_busy, layout))
        self._find_exit = functools.cache(self._search_exit)
        self.steps: list[RawStep] = []
        #: The ids that got stuck or that needed faults, the most suspicious last.
        self.suspects: list[int] = []

    def merge(self) -> Line | None:
        """Return None if a run emits the lines of all scripts, or else the first line that is left."""
        if stuck := self._emit_starts():
            return stuck
        ranks = self._whole.ranks
        due = sorted((ranks[lane][at], lane) for lane, at in enumerate(self._positions))
        blocked: list[tuple[float, int]] = []
        while due or blocked:
            poll()
            if due:
                rank, lane = heapq.heappop(due)
                if self._positions[lane] == self._whole.ends[lane]:
                    continue
                blocked.append((rank, lane))
                if not self._emit(lane, insists=False):
                    continue
            elif not (
                any(self._emit(lane, insists=True) for _, lane in blocked)
                or any(self._rewrite(lane) for _, lane in blocked)
            ):
                lines = [(lane, self._positions[lane]) for _, lane in blocked]
                first, *others = (self._split.owners[lane][at] for lane, at in lines)
                self.suspects = [*others, *self.suspects, first]
                return lines[0]
            for _, lane in blocked:
                heapq.heappush(due, (ranks[lane][self._positions[lane]], lane))
            blocked.clear()
        return None

    def _emit_starts(self) -> Line | None:
        """Emit the lines of the initial state, or return one that cannot be."""
        for id, (run, parts, is_whole) in self._scripts.items():
            for part, count in zip(parts, run.positions[0], strict=True):
                if count and self._split.owners[part.node][part.positions[0]] == id:
                    is_other = (
                        is_whole and self._has_common_choices and run.states[0] != self._start
                    )
                    if is_other or part.positions[count - 1] >= count:
                        return part.node, 0
                    self._positions[part.node] = count
            if is_whole:
                self._begin(id)
        return None

    def _begin(self, id: int) -> _Actor:
        (run, parts, is_whole), tasks, until = self._scripts[id], [], {}
        for number in reversed(range(len(run.steps))):
            step = run.steps[number]
            first, label = self._actors[step[0]]
            node = first if label is None else first + step[1][label]
            moves = zip(parts, run.positions[number], run.positions[number + 1], strict=True)
            lines = [(part.node, at) for part, old, new in moves for at in part.positions[old:new]]
            is_common = self._is_common[step[0]]
            if is_common and lines:
                until[node] = lines[0]
            may_lapse = is_common or (self._actions[step[0]].origin.is_interrupted and not lines)
            if is_common or id != COMMON:
                last = until.get(node) if may_lapse else None
                tasks.append(
                    _Task(
                        run.states[number], step, node, lines, last, self._ownership.find_slot(step)
                    )
                )
        state = self._active[COMMON].state if id != COMMON else self._start
        if is_whole and not self._has_common_choices:
            state = run.states[0]
        actor = self._active.setdefault(id, _Actor(id, state, []))
        actor.tasks = tasks[::-1]
        return actor

    def _emit(self, lane: int, *, insists: bool) -> bool:
        """Emit the next line of a lane. Other nodes take common steps only if nothing else helps."""
        line = lane, self._positions[lane]
        id = self._split.owners[lane][line[1]]
        if id not in self._scripts:
            self._positions[lane] += 1
            return True
        actor = self._active.get(id) or self._begin(id)
        goal = next((task for task in actor.tasks if line in task.lines), None)
        if goal is None or not self._is_due(goal):
            return False
        self._insists = insists
        waits = self._advance(actor, goal, lambda task: task.node == goal.node)
        if self._positions[lane] == line[1] and (insists or not waits):
            self._advance(actor, goal, lambda _: True)
        self._retire(actor)
        return self._positions[lane] > line[1]

    def _retire(self, actor: _Actor) -> None:
        """Forget an id that has no line left, and no thread."""
        has_lines = any(task.lines and not self._is_common[task.step[0]] for task in actor.tasks)
        if not (actor.id == COMMON or has_lines or self._list_busy(actor.state)):
            self._active.pop(actor.id, None)

    def _rewrite(self, lane: int) -> bool:
        """Emit a line with a new script. The old one may wait for a message although another would do."""
        old = self._active.get(id := self._split.owners[lane][self._positions[lane]])
        if id == COMMON or old is None:
            return False
        slots = [slot for slot in self._holders if slot.node == lane]
        taken = {slot for slot in slots if not self._release(slot, old)}
        script = self._scripter.resume(id, self._combine(old.state), self._positions, lane, taken)
        if script is None:
            return False
        self._scripts[id] = script
        self._begin(id)
        return self._emit(lane, insists=True)

    def _advance(
        self, actor: _Actor, goal: _Task | None, may_share: Callable[[_Task], bool]
    ) -> bool:
        """Take the possible steps up to the goal, each node's in order. Returns whether a line is first.

        `may_share` admits the unlogged steps that concern all ids.
        """
        stopped: set[int] = set()
        waits = False
        for task in actor.tasks[: None if goal is None else actor.tasks.index(goal) + 1]:
            if task not in actor.tasks:
                continue  # another id has taken the same common step
            if task.until and self._positions[task.until[0]] > task.until[1]:
                actor.tasks.remove(task)
            elif task.node in stopped or (task.lines and task is not goal):
                waits |= bool(task.lines) and task is not goal
                stopped.add(task.node)
            elif (task is not goal and self._concerns_all(task) and not may_share(task)) or (
                task.slot and not (self._insists and goal) and self._is_early(actor, task)
            ):
                stopped.add(task.node)
            elif not self._take(actor, task):
                if self._is_common[task.step[0]] and not task.lines:
                    actor.tasks.remove(task)
                else:
                    stopped.add(task.node)
        return waits

    def _is_early(self, actor: _Actor, task: _Task) -> bool:
        """Would the step occupy a thread of a node that must first emit the line of another id?"""
        if task.slot in self._list_busy(actor.state):
            return False
        line = next(
            (one.lines[0] for one in actor.tasks if one.node == task.node and one.lines), None
        )
        return line is not None and self._positions[line[0]] < line[1]

    def _release(self, slot: Slot, actor: _Actor) -> bool:
        """Let another id finish its work on a thread, without a line. Returns whether the thread is free."""
        holder = self._holders.get(slot, actor)
        while holder is not actor and slot in self._list_busy(holder.state):
            task = next((one for one in holder.tasks if one.node == slot.node), None)
            if task and task.slot in (slot, None) and not (task.lines or self._concerns_all(task)):
                if not self._take(holder, task):
                    return False
                continue
            steps = self._find_exit(self._combine(holder.state), slot)
            if not steps or (task and task.slot == slot and not self._concerns_all(task)):
                return False
            self.steps += steps
            holder.state = steps[-1][3]
        if holder is not actor:
            self._retire(self._holders.pop(slot))
        return True

    def _concerns_all(self, task: _Task) -> bool:
        origin = self._actions[task.step[0]].origin
        return self._is_common[task.step[0]] or (
            origin.is_interrupted and origin.role != self._own_role
        )

    def _search_exit(self, start: State, slot: Slot) -> list[RawStep]:
        """Return the fewest steps that make a thread idle, emit nothing, and change nothing shared."""
        paths: list[tuple[State, list[RawStep]]] = [(start, [])]
        seen = {start}
        for state, path in islice(paths, _MOST_EXIT_STATES):
            if slot not in self._list_busy(state):
                return path
            for number in self._ownership.list_steps(slot):
                for step in list_steps(self._machine, number, state):
                    is_silent = (
                        not _list_emits(step[2]) and self._combine(step[3], start) == step[3]
                    )
                    if (
                        is_silent
                        and step[3] not in seen
                        and self._ownership.find_slot(step) == slot
                    ):
                        seen.add(step[3])
                        paths.append((step[3], [*path, step]))
        return []

    def _is_due(self, task: _Task) -> bool:
        """Are the step's lines next, and does no line precede them by the clocks?"""
        expected: dict[int, int] = {}
        for lane, at in task.lines:
            if expected.setdefault(lane, self._positions[lane]) != at:
                return False
            expected[lane] += 1
        while self._deadlines[-1][2] < self._positions[self._deadlines[-1][1]]:
            self._deadlines.pop()
        dates = [self._whole.earliest[lane][at] for lane, at in task.lines]
        return not dates or min(dates) <= self._deadlines[-1][0]

    def _take(self, actor: _Actor, task: _Task) -> bool:
        number, labels, marks, _ = task.step
        if task.slot and not self._release(task.slot, actor):
            return False
        source = self._combine(actor.state)
        target = self._repeat(actor, task, source)
        if target is None:
            return False
        changes_shared = self._combine(target) != target
        if self._concerns_all(task) and (changes_shared or self._writes_ids[number]):
            others = [other for other in self._active.values() if other is not actor]
            for other in others:
                if other.id != COMMON:
                    self._advance(other, None, lambda _: False)
            if self._is_common[number] and self._substitute(task, others):
                if task in actor.tasks:
                    actor.tasks.remove(task)
                return True
            # The other ids may have taken the thread or spent faults meanwhile.
            if task.slot and not self._release(task.slot, actor):
                return False
            target = self._repeat(actor, task, self._combine(actor.state))
            if target is None or not self._spread(task, target, others):
                return False
        if changes_shared and not (self._is_common[number] and task.until):
            self.suspects.append(actor.id)
        self._shared = actor.state = target
        if task.slot:
            self._holders[task.slot] = actor
        self.steps.append((number, labels, marks, target))
        actor.tasks.remove(task)
        for lane, _ in task.lines:
            self._positions[lane] += 1
        return True

    def _substitute(self, task: _Task, others: Iterable[_Actor]) -> bool:
        """In place of a crash, take a step that some id needs this crash to interrupt."""
        fault = self._actions[task.step[0]].origin.fault
        for other in others if fault else ():
            head = next((one for one in other.tasks if one.node == task.node), None)
            if (
                head
                and not self._is_common[head.step[0]]
                and self._actions[head.step[0]].origin.interrupted_by == fault
                and (head.lines, head.until) in ((task.lines, task.until), (task.lines, None))
                and self._take(other, head)
            ):
                return True
        return False

    def _spread(self, task: _Task, target: State, others: Sequence[_Actor]) -> bool:
        """Apply a common step, or the crash that interrupts a step for one id, to the other ids."""
        number, labels, marks, _ = task.step
        origin, is_common = self._actions[number].origin, self._is_common[number]
        crashes = (
            n
            for n, action in enumerate(self._actions)
            if (action.origin.fault, action.origin.role) == (origin.interrupted_by, origin.role)
            and not action.origin.is_interrupted
        )
        numbers = [number] if is_common else list(crashes)
        results: dict[State, RawStep] = {}
        for source in {self._combine(other.state) for other in others}:
            steps = [
                step
                for n in numbers
                for step in list_steps(self._machine, n, source)
                if self._combine(step[3], target) == step[3]
                and (
                    not is_common or (step[1], _list_emits(step[2])) == (labels, _list_emits(marks))
                )
            ]
            if len({step[3] for step in steps}) != 1:  # else the ids might make different choices
                return False
            results[source] = steps[0]
        for other in others:
            step = results[self._combine(other.state)]
            other.state = step[3]
            head = next((one for one in other.tasks if one.node == task.node), None)
            if head and head.step[:2] == step[:2] and not head.lines:
                other.tasks.remove(head)
        return True

    def _repeat(self, actor: _Actor, task: _Task, source: State) -> State | None:
        """Return the state after a step with the labels and marks of the script's, if there is one."""
        number, labels, marks, target = task.step
        if source == task.before:
            return target
        parts = self._scripts[actor.id].parts
        self._choices.offer(line.values for part in parts for line in part.lines)
        shows = _list_emits if self._is_common[number] else without_joins
        steps = list_steps(self._machine, number, source)
        found = [s[3] for s in steps if s[1] == labels and shows(s[2]) == shows(marks)]
        wanted = without_bags(self._combine(target), self._bags)
        same = (one for one in found if without_bags(self._combine(one), self._bags) == wanted)
        return next(same, found[0] if found else None)

    def _combine(self, own: Any, shared: Any = None) -> State:
        """Return the id's part of one state with the shared part of another, by default the current one."""
        shared = self._shared if shared is None else shared
        if not self._is_owned:
            return int(own & self._mask | shared & ~self._mask)
        boxes = zip(self._is_owned, own[1:], shared[1:], strict=True)
        word = own[0] & self._mask | shared[0] & ~self._mask
        return (word, *[mine if is_owned else other for is_owned, mine, other in boxes])


def _list_emits(marks: Iterable[RawMark]) -> list[RawMark]:
    return [mark for mark in marks if mark[0] == s.EMIT]
