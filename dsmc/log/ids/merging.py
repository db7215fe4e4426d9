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
from typing import Any, NamedTuple

from dsmc.backends.codec import mask
from dsmc.backends.python.machine import RawStep
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.system import Invariant, Origin, System, Transition
from dsmc.log.ids.judging import StepJudge
from dsmc.log.ids.ownership import Slot
from dsmc.log.ids.scripting import Script, Scripter
from dsmc.log.ids.splitting import COMMON
from dsmc.log.moves import find_plain_bags, locate_actor
from dsmc.log.raw import get_action_number, get_labels, get_marks, get_target, list_all_emits
from dsmc.log.replay import list_steps, without_bags, without_joins

#: The states after which the search for the end of a thread's run gives up.
_MOST_EXIT_STATES = 200


class Line(NamedTuple):
    """The place of a line in the whole logs."""

    lane: int
    position: int


@dataclass(eq=False, slots=True)
class _Task:
    """A step of a script that is still to be taken."""

    #: The state from which the script takes the step.
    before: State
    step: RawStep
    node: int
    #: The lines that the step emits.
    lines: list[Line]
    #: The step is obsolete once this line is emitted.
    until: Line | None
    slot: Slot | None
    origin: Origin
    #: Whether the step is for no particular id.
    is_common: bool


@dataclass(eq=False, slots=True)
class _Actor:
    """An id whose script has begun. Only its own part of `state` counts."""

    id: int
    state: State
    tasks: list[_Task]

    def find_next_task(self, node: int) -> _Task | None:
        return next((task for task in self.tasks if task.node == node), None)


class Merger:
    """Takes the steps of the scripts in the order of the lines. `scripts` includes the common one."""

    def __init__(self, scripter: Scripter, scripts: dict[int, Script]) -> None:
        self._scripter = scripter
        self._scripts = dict(scripts)
        self._ownership = scripter.ownership
        self._machine = scripter.checker.machine
        self._split = scripter.split
        self._whole = scripter.split.whole

        system = scripter.checker.system
        layout = self._machine.layout
        owned = self._ownership.variables
        #: The packed bits and the boxed variables of a state that belong to the id.
        self._owned_bits = sum(
            mask(of) << offset for name, of, offset in layout.packed if name in owned
        )
        self._is_box_owned = [name in owned for name, _ in layout.boxed]
        self._bags = find_plain_bags(self._machine)
        self._actions = system.actions
        self._actor_labels = list(map(locate_actor, system.actions))
        self._noticed_actions = _find_noticed_actions(system, owned)
        self._id_role = scripter.type.name if isinstance(scripter.type, t.Role) else ""
        self._has_common_choices = _has_common_choices(system.init, scripter.type)
        self._list_busy = functools.cache(functools.partial(self._ownership.list_busy, layout))
        self._find_exit = functools.cache(self._search_exit)

        self._start = scripts[COMMON].run.states[0]
        #: The latest state. Only its shared part counts.
        self._shared = self._start
        self._positions = list(self._whole.beginning)
        #: The latest time, lane and position of each line, the most urgent last.
        self._deadlines = [
            (time, lane, position)
            for lane, times in enumerate(self._whole.latest)
            for position, time in enumerate(times)
        ]
        self._deadlines.sort(reverse=True)
        self._active: dict[int, _Actor] = {}
        #: The ids that have no line left, by their part of the state.
        self._retired: dict[State, list[int]] = {}
        #: The id that last took a step on each thread.
        self._holders: dict[Slot, _Actor] = {}
        self.steps: list[RawStep] = []
        #: The ids that got stuck or that needed faults, the most suspicious last.
        self.suspects: list[int] = []
        #: It sees each step that an id takes otherwise than in its script.
        self.judge = StepJudge(self._machine)

    def merge(self) -> Line | None:
        """Return None if a run emits the lines of all scripts, or else the first line that is left."""
        if stuck := self._emit_starts():
            return stuck
        ranks = self._whole.ranks
        # A heap of the lanes by the rank of their next line, and those tried since the last progress.
        waiting = sorted((ranks[lane][at], lane) for lane, at in enumerate(self._positions))
        tried: list[int] = []
        while waiting or tried:
            poll()
            if waiting:
                _, lane = heapq.heappop(waiting)
                if self._positions[lane] == self._whole.ends[lane]:
                    continue
                tried.append(lane)
                if not self._emit(lane, insists=False):
                    continue
            elif not self._unblock(tried):
                first, *others = map(self._get_next_id, tried)
                self.suspects = [*others, *self.suspects, first]
                return self._get_next_line(tried[0])

            # A line was emitted, so the blocked lanes get another chance.
            for lane in tried:
                heapq.heappush(waiting, (ranks[lane][self._positions[lane]], lane))
            tried.clear()
        return None

    def list_ends(self) -> list[tuple[list[int], State]]:
        """Return each state in which the merged run leaves some ids, with those ids."""
        ends = [(ids, self._combine(own_part)) for own_part, ids in self._retired.items()]
        for actor in self._active.values():
            if actor.id != COMMON or len(self._scripts) == 1:
                ends.append(([actor.id], self._combine(actor.state)))
        return ends

    def _unblock(self, lanes: Sequence[int]) -> bool:
        """Try harder to emit the next line of any lane. Returns whether that succeeds."""
        if any(self._emit(lane, insists=True) for lane in lanes):
            return True
        return any(self._emit_with_new_script(lane) for lane in lanes)

    def _get_next_line(self, lane: int) -> Line:
        return Line(lane, self._positions[lane])

    def _get_next_id(self, lane: int) -> int:
        return self._split.owners[lane][self._positions[lane]]

    def _is_emitted(self, line: Line) -> bool:
        return self._positions[line.lane] > line.position

    def _emit_starts(self) -> Line | None:
        """Emit the lines of the initial state, or return one that cannot be emitted."""
        for id, script in self._scripts.items():
            needs_other_start = (
                script.is_whole and self._has_common_choices and script.run.states[0] != self._start
            )
            for part, count in zip(script.parts, script.run.positions[0], strict=True):
                start_lines = part.positions[:count]
                if start_lines and self._split.owners[part.node][start_lines[0]] == id:
                    follows_other_lines = start_lines[-1] >= count
                    if needs_other_start or follows_other_lines:
                        return Line(part.node, 0)
                    self._positions[part.node] = count
            if script.is_whole:
                self._begin(id)
        return None

    def _begin(self, id: int) -> _Actor:
        """Give an id the tasks of its script. An id that is already active keeps its state."""
        script = self._scripts[id]
        if script.is_whole and not self._has_common_choices:
            state = script.run.states[0]
        elif id == COMMON:
            state = self._start
        else:
            state = self._active[COMMON].state
        actor = self._active.setdefault(id, _Actor(id, state, tasks=[]))
        actor.tasks = [task for task in self._list_tasks(script) if task.is_common or id != COMMON]
        return actor

    def _list_tasks(self, script: Script) -> list[_Task]:
        """Turn the steps of a script into tasks.

        Another id may take a common step or an unlogged crash first. So such a task lapses when the
        next common line of its node is emitted.
        """
        tasks = []
        next_common_lines: dict[int, Line] = {}
        for index in reversed(range(len(script.run.steps))):
            step = script.run.steps[index]
            number, labels, _, _ = step
            origin = self._actions[number].origin
            node = self._actor_labels[number].find_node(labels)
            lines = _list_lines(script, index)
            is_common = number not in self._ownership.actions
            if is_common and lines:
                next_common_lines[node] = lines[0]
            may_lapse = is_common or (origin.is_interrupted and not lines)
            until = next_common_lines.get(node) if may_lapse else None
            slot = self._ownership.find_slot(step)
            tasks.append(
                _Task(script.run.states[index], step, node, lines, until, slot, origin, is_common)
            )
        return tasks[::-1]

    def _emit(self, lane: int, *, insists: bool) -> bool:
        """Try to emit the next line of a lane, and return whether that succeeds.

        If it `insists`, it also takes steps that may get in the way of other ids.
        """
        line = self._get_next_line(lane)
        id = self._get_next_id(lane)
        if id not in self._scripts:  # the id is skipped
            self._positions[lane] += 1
            return True
        actor = self._active.get(id) or self._begin(id)
        goal = next((task for task in actor.tasks if line in task.lines), None)
        if goal is None or not self._is_due(goal):
            return False

        # Other nodes take steps that concern all ids only if nothing else helps.
        awaits_line = self._advance(
            actor, goal, may_share=lambda task: task.node == goal.node, insists=insists
        )
        if not self._is_emitted(line) and (insists or not awaits_line):
            self._advance(actor, goal, may_share=lambda _: True, insists=insists)
        self._retire(actor)
        return self._is_emitted(line)

    def _retire(self, actor: _Actor) -> None:
        """Keep only the state of an id that has no line left, and no thread."""
        has_lines = any(task.lines and not task.is_common for task in actor.tasks)
        if actor.id == COMMON or has_lines or self._list_busy(actor.state):
            return
        if self._active.pop(actor.id, None):
            self._add_retired([actor.id], actor.state)

    def _add_retired(self, ids: list[int], state: State) -> None:
        own_part = self._combine(state, self._start)
        if own_part in self._retired:
            self._retired[own_part] += ids
        else:
            self._retired[own_part] = ids

    def _emit_with_new_script(self, lane: int) -> bool:
        """Emit a line with a new script. The old one may wait for a message although another would do."""
        id = self._get_next_id(lane)
        actor = self._active.get(id)
        if id == COMMON or actor is None:
            return False
        slots = [slot for slot in self._holders if slot.node == lane]
        taken = {slot for slot in slots if not self._release(slot, actor)}
        script = self._scripter.resume(id, self._combine(actor.state), self._positions, lane, taken)
        if script is None:
            return False
        self._scripts[id] = script
        self._begin(id)
        return self._emit(lane, insists=True)

    def _advance(
        self,
        actor: _Actor,
        goal: _Task | None,
        *,
        may_share: Callable[[_Task], bool],
        insists: bool = False,
    ) -> bool:
        """Take the possible tasks up to the goal, each node's in order. Only the goal may emit lines.

        `may_share` admits the unlogged steps that concern all ids. Returns whether a task with another
        line comes before the goal.
        """
        end = len(actor.tasks) if goal is None else actor.tasks.index(goal) + 1
        stopped_nodes: set[int] = set()
        awaits_line = False
        for task in actor.tasks[:end]:
            if task not in actor.tasks:
                continue  # another id has taken the same common step
            if task.until and self._is_emitted(task.until):
                actor.tasks.remove(task)
                continue
            if task.lines and task is not goal:
                awaits_line = True
                stopped_nodes.add(task.node)
            if task.node in stopped_nodes:
                continue

            is_forbidden = task is not goal and self._concerns_all(task) and not may_share(task)
            if is_forbidden or (not insists and self._is_early(actor, task)):
                stopped_nodes.add(task.node)
            elif not self._take(actor, task):
                if task.is_common and not task.lines:
                    actor.tasks.remove(task)  # the script may succeed without it
                else:
                    stopped_nodes.add(task.node)
        return awaits_line

    def _is_early(self, actor: _Actor, task: _Task) -> bool:
        """Would the step occupy a thread of a node that must first emit the line of another id?"""
        if task.slot is None or task.slot in self._list_busy(actor.state):
            return False
        for later in actor.tasks:
            if later.node == task.node and later.lines:
                line = later.lines[0]
                return self._positions[line.lane] < line.position
        return False

    def _release(self, slot: Slot, actor: _Actor) -> bool:
        """Let another id finish its work on a thread, without a line. Returns whether the thread is free."""
        holder = self._holders.get(slot, actor)
        if holder is actor:
            return True
        while slot in self._list_busy(holder.state):
            if not self._move_towards_exit(holder, slot):
                return False
        self._retire(self._holders.pop(slot))
        return True

    def _move_towards_exit(self, holder: _Actor, slot: Slot) -> bool:
        """Take the next unlogged task of a thread's id, or leave the thread if its script is done with it.

        Returns whether any step was taken.
        """
        task = holder.find_next_task(slot.node)
        is_still_needed = False
        if task and not self._concerns_all(task):
            if task.slot in (slot, None) and not task.lines:
                return self._take(holder, task)
            is_still_needed = task.slot == slot

        steps = self._find_exit(self._combine(holder.state), slot)
        if not steps or is_still_needed:
            return False
        self.steps += steps
        for step in steps:
            self.judge.judge([holder.id], self._combine(holder.state), step)
            holder.state = get_target(step)
        return True

    def _concerns_all(self, task: _Task) -> bool:
        """Is it a common step, or one that ends in the crash of a node that all ids use?"""
        return task.is_common or (
            task.origin.is_interrupted and task.origin.struck_roles != (self._id_role,)
        )

    def _search_exit(self, start: State, slot: Slot) -> list[RawStep]:
        """Return the fewest steps that make a thread idle, emit nothing, and change nothing shared."""
        queue: list[tuple[State, list[RawStep]]] = [(start, [])]
        seen = {start}
        for state, path in islice(queue, _MOST_EXIT_STATES):
            if slot not in self._list_busy(state):
                return path
            for number in self._ownership.list_actions(slot):
                for step in list_steps(self._machine, number, state):
                    _, _, marks, target = step
                    if list_all_emits(marks) or not self._agree_on_shared(target, start):
                        continue
                    if target not in seen and self._ownership.find_slot(step) == slot:
                        seen.add(target)
                        queue.append((target, [*path, step]))
        return []

    def _is_due(self, task: _Task) -> bool:
        """Are the step's lines next, and does no line precede them by the clocks?"""
        next_positions: dict[int, int] = {}
        for lane, position in task.lines:
            if position != next_positions.get(lane, self._positions[lane]):
                return False
            next_positions[lane] = position + 1
        time = min(self._whole.earliest[lane][position] for lane, position in task.lines)
        return time <= self._find_deadline()

    def _find_deadline(self) -> float:
        """Return the time by which the most urgent of the remaining lines must be emitted."""
        while True:
            time, lane, position = self._deadlines[-1]
            if position >= self._positions[lane]:
                return time
            self._deadlines.pop()

    def _take(self, actor: _Actor, task: _Task) -> bool:
        """Add a task to the merged run, and return whether that is possible now."""
        step = self._prepare(actor, task)
        if step is None:
            return False
        changes_shared = not self._agree_on_shared(get_target(step), self._shared)
        has_effect = changes_shared or get_action_number(step) in self._noticed_actions

        if self._concerns_all(task) and has_effect:
            # The step may be a crash, so the other ids first do what they can without a line.
            others = [other for other in self._active.values() if other is not actor]
            for other in others:
                if other.id != COMMON:
                    self._advance(other, goal=None, may_share=lambda _: False)
            if task.is_common and self._substitute(task, others):
                if task in actor.tasks:
                    actor.tasks.remove(task)
                return True
            # The other ids may have taken the thread or spent faults meanwhile.
            step = self._prepare(actor, task)
            if step is None or not self._spread(actor, task, get_target(step), others):
                return False

        leads_to_common_line = task.is_common and task.until is not None
        if changes_shared and not leads_to_common_line:
            self.suspects.append(actor.id)
        self._commit(actor, task, step)
        return True

    def _prepare(self, actor: _Actor, task: _Task) -> RawStep | None:
        """Free the thread of a task, and return its step if that is enabled."""
        if task.slot and not self._release(task.slot, actor):
            return None
        return self._repeat(actor, task, self._combine(actor.state))

    def _commit(self, actor: _Actor, task: _Task, step: RawStep) -> None:
        """Record that a task was done by a step."""
        if step is not task.step:
            self.judge.judge([actor.id], self._combine(actor.state), step)
        self.steps.append(step)
        self._shared = actor.state = get_target(step)
        if task.slot:
            self._holders[task.slot] = actor
        actor.tasks.remove(task)
        for line in task.lines:
            self._positions[line.lane] += 1

    def _substitute(self, crash: _Task, others: Iterable[_Actor]) -> bool:
        """In place of a crash, try to take a step that some id needs this crash to interrupt."""
        if not crash.origin.fault:
            return False
        for other in others:
            task = other.find_next_task(crash.node)
            if task is None or task.is_common:
                continue
            has_same_crash = (
                task.origin.interrupted_by == crash.origin.fault
                and task.lines == crash.lines
                and task.until in (crash.until, None)
            )
            if has_same_crash and self._take(other, task):
                return True
        return False

    def _spread(self, actor: _Actor, task: _Task, target: State, others: Sequence[_Actor]) -> bool:
        """Apply a common step, or the crash that interrupts a step for one id, to the other ids.

        Returns False, and changes nothing, unless it has exactly one outcome for each of them. For a
        retired id, any outcome will do.
        """
        steps_by_source: dict[State, RawStep] = {}
        for source in {self._combine(other.state) for other in others}:
            steps = self._list_counterparts(task, source, target)
            if len(set(map(get_target, steps))) != 1:  # else the ids might make different choices
                return False
            steps_by_source[source] = steps[0]
        if not self._spread_to_retired(actor, task, target):
            return False

        for other in others:
            source = self._combine(other.state)
            self.judge.judge([other.id], source, steps_by_source[source])
            number, labels, _, other.state = steps_by_source[source]
            # If the id's own script has this step next, that is now done.
            planned = other.find_next_task(task.node)
            if planned is None or planned.lines:
                continue
            if get_action_number(planned.step) == number and get_labels(planned.step) == labels:
                other.tasks.remove(planned)
        return True

    def _spread_to_retired(self, actor: _Actor, task: _Task, target: State) -> bool:
        """Apply a task to the retired ids. Returns False, and changes nothing, if one has a range error."""
        if get_action_number(task.step) not in self._noticed_actions:
            return True
        self._offer_values(actor)
        moves = []
        for own_part, ids in self._retired.items():
            poll()
            source = self._combine(own_part)
            steps = self._list_counterparts(task, source, target)
            if not steps:
                return False
            # Prefer to leave the id as it is, because repeated changes may end in a range error.
            idle = (st for st in steps if self._combine(get_target(st), self._start) == own_part)
            moves.append((ids, source, next(idle, steps[0])))

        self._retired = {}
        for ids, source, step in moves:
            self.judge.judge(ids, source, step)
            self._add_retired(ids, get_target(step))
        return True

    def _list_counterparts(self, task: _Task, source: State, target: State) -> list[RawStep]:
        """Return what a task may be for another id: the same common step, or only its crash.

        Each step leads to the shared part of `target`.
        """
        if task.is_common:
            steps = self._list_same_steps(task, source)
        else:
            steps = self._list_same_crashes(task, source)
        return [step for step in steps if self._agree_on_shared(get_target(step), target)]

    def _list_same_crashes(self, task: _Task, source: State) -> list[RawStep]:
        """Return the crashes of the kind that interrupts a task."""
        steps = []
        for number, action in enumerate(self._actions):
            origin = action.origin
            is_same_crash = (
                origin.fault == task.origin.interrupted_by
                and origin.struck_roles == task.origin.struck_roles
            )
            if is_same_crash and not origin.is_interrupted:
                steps += list_steps(self._machine, number, source)
        return steps

    def _list_same_steps(self, task: _Task, source: State) -> list[RawStep]:
        """Return the steps with a task's action, labels and marks. Of a common step, only events count."""
        number, labels, marks, _ = task.step
        select_marks = list_all_emits if task.is_common else without_joins
        wanted_marks = select_marks(marks)
        return [
            step
            for step in list_steps(self._machine, number, source)
            if get_labels(step) == labels and select_marks(get_marks(step)) == wanted_marks
        ]

    def _repeat(self, actor: _Actor, task: _Task, source: State) -> RawStep | None:
        """Return the step that does a task from `source`, or None if it is not enabled there."""
        if source == task.before:
            return task.step
        self._offer_values(actor)
        steps = self._list_same_steps(task, source)

        # Prefer the outcome that leaves the id's variables as the script has them.
        wanted = without_bags(self._combine(get_target(task.step)), self._bags)
        for step in steps:
            if without_bags(self._combine(get_target(step)), self._bags) == wanted:
                return step
        return steps[0] if steps else None

    def _offer_values(self, actor: _Actor) -> None:
        """Let the wide choices take the values in an id's lines."""
        parts = self._scripts[actor.id].parts
        self._scripter.checker.choices.offer(line.values for part in parts for line in part.lines)

    def _agree_on_shared(self, state: State, other: State) -> bool:
        return self._combine(state, other) == state

    def _combine(self, own: Any, shared: Any = None) -> State:
        """Return the id's part of one state with the shared part of another, by default the current one."""
        if shared is None:
            shared = self._shared
        bits = self._owned_bits
        if not self._is_box_owned:  # without boxed variables, a state is only its packed word
            return int((own & bits) | (shared & ~bits))
        word = (own[0] & bits) | (shared[0] & ~bits)
        boxes = zip(self._is_box_owned, own[1:], shared[1:], strict=True)
        return (
            word,
            *[own_box if is_owned else shared_box for is_owned, own_box, shared_box in boxes],
        )


def _list_lines(script: Script, index: int) -> list[Line]:
    """Return the lines that one step of a script emits."""
    before, after = script.run.positions[index : index + 2]
    return [
        Line(part.node, position)
        for part, start, end in zip(script.parts, before, after, strict=True)
        for position in part.positions[start:end]
    ]


def _find_noticed_actions(system: System, owned: set[str]) -> set[int]:
    """Return the actions that use the `owned` variables of an id, or that write what a property reads."""
    functions = system.functions_by_name
    judged = [prop.expr for prop in system.properties if isinstance(prop, Invariant | Transition)]
    watched = {*owned, *looked_at(judged, functions)}

    noticed = set()
    for number, action in enumerate(system.actions):
        read = looked_at(s.all_exprs(action.body), functions)
        if s.assigned(action.body) & watched or not owned.isdisjoint(read):
            noticed.add(number)
    return noticed


def _has_common_choices(init: s.Block, id_type: t.Type) -> bool:
    """Does the initialisation choose anything outside its loops over the ids?"""
    common = tuple(st for st in init if not (isinstance(st, s.For) and st.type == id_type))
    return any(isinstance(statement, s.Pick | s.Choose) for statement in s.walk(common))
