"""Gives lanes to the threads that race on a node, and to the actors of a spec without roles."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from itertools import combinations, groupby, product
from typing import NamedTuple, overload

from dsmc.base.frozen import replace
from dsmc.ir.descriptions import Sense
from dsmc.ir.show import show
from dsmc.ir.system import NoDeadlock
from dsmc.ir.types import Symbols, Value
from dsmc.traces.explanation.steps import has_effects
from dsmc.traces.record.data import AnyTrace, Cut, Lane, Message, Step, Thread, TraceData
from dsmc.traces.record.phrases import Arguments, Phrase, fill, list_parts
from dsmc.traces.record.threads import name_thread
from dsmc.traces.story.model import Arrow, Partition, Track

Lanes = tuple[int, ...]


class _Symbol(NamedTuple):
    """A value that acts like a node."""

    type_name: str
    value: Value
    text: str


def add_index_lanes(trace: AnyTrace) -> AnyTrace:
    """Return the trace of a spec without roles with a lane for each symbol that is an action's first
    parameter, if there are several.
    """
    if trace.execution is None or trace.lanes != (Lane("", ""),):
        return trace
    actors = {
        number: _Symbol(of.name, value, show(of, value))
        for number, taken in enumerate(trace.execution.steps, 1)
        for _, value, of in taken.labels[:1]
        if isinstance(of, Symbols)
    }
    order = sorted(set(actors.values()))
    if len(order) < 2 or trace.operations or trace.tags:
        return trace

    def move(step: Step) -> Step:
        if (actor := actors.get(step.number)) is None:
            return step
        parts = list(list_parts(step.title))
        for n, part in enumerate(parts):
            if isinstance(part, Arguments) and str(part.items[0].value) == actor.text:
                parts[n] = Arguments(part.items[1:]) if part.items[1:] else ""
        return replace(step, lane=order.index(actor), title=Phrase(*parts))

    lanes = tuple(Lane(symbol.text, symbol.type_name) for symbol in order)
    return replace(trace, lanes=lanes, steps=tuple(map(move, trace.steps)))


class ThreadLanes:
    """The lanes of a trace, and a further one for each thread that races among the `drawn` steps.

    With `only_overlapping`, threads that take turns with whole runs stay on the lane of their node.
    """

    def __init__(
        self, trace: TraceData, drawn: Sequence[Step], *, only_overlapping: bool = False
    ) -> None:
        self._steps = trace.steps
        self._numbers: dict[tuple[int, Thread | None], int] = {}
        is_stuck = _is_deadlock(trace)
        tracks = [Track(lane.name, lane.role, node) for node, lane in enumerate(trace.lanes)]
        for node, lane in enumerate(trace.lanes):
            own = [step for step in drawn if step.lane == node]
            if only_overlapping and not is_stuck:
                threads = _list_overlapping(trace, own)
            else:
                threads = _list_racing([step.thread for step in own], is_stuck)
            every = {step.thread for step in trace.steps if step.lane == node and step.thread}
            for thread in threads:
                self._numbers[node, thread] = len(tracks)
                name = fill("{} ({})", lane.name, name_thread(thread, every))
                tracks.append(Track(name, lane.role, node))
        self.tracks = tuple(tracks)

    @overload
    def locate(self, node: int, number: int | None) -> int: ...
    @overload
    def locate(self, node: None, number: int | None) -> None: ...
    def locate(self, node: int | None, number: int | None) -> int | None:
        """Return the lane on which a node, if any, takes part in a step."""
        return None if node is None else self._move(node, number)

    def name_actor(self, step: Step) -> str:
        """Return the name of the lane on which a step is taken, or nothing if no node acts."""
        if step.lane is None:
            return ""
        return self.tracks[self._numbers.get((step.lane, step.thread), step.lane)].name

    def move_message(self, m: Message) -> Message:
        """Return a message between the lanes of the threads that send and receive it."""
        sender = self._move(m.sender, m.sent)
        receiver = self._move(m.receiver, m.ended)
        return replace(m, sender=sender, receiver=receiver)

    def widen(self, nodes: Iterable[int]) -> Lanes:
        """Return all lanes of some nodes."""
        return tuple(n for node in nodes for n, one in enumerate(self.tracks) if one.node == node)

    def widen_cut(self, cut: Cut) -> Cut:
        """Return a cut between all lanes of its nodes."""
        pairs: list[tuple[int, int]] = []
        for sender, receiver in cut.pairs:
            pairs += product(self.widen([sender]), self.widen([receiver]))
        return Cut(tuple(pairs), tuple(map(self.widen, cut.groups)), cut.text)

    def _move(self, node: int, number: int | None) -> int:
        step = self._steps[number or 0]
        return self._numbers.get((node, step.thread), node) if step.lane == node else node


def order_lanes(
    tracks: Sequence[Track],
    node_order: Sequence[int],
    used: Collection[int | None],
    partitions: Sequence[Partition],
    arrows: Sequence[Arrow],
) -> Lanes:
    """Return the lanes from left to right. Of a node with several, only the `used` ones are drawn.

    The sides of the first partition stand together, and a node outside it goes beside the only side
    that it talks to, or else first.
    """
    nodes = [track.node for track in tracks]
    shown = [lane for lane, node in enumerate(nodes) if lane in used or nodes.count(node) == 1]
    groups = next((partition.cut.groups for partition in partitions if partition.cut.groups), ())
    sides = {lane: side for side, group in enumerate(groups) for lane in group}

    def rank(node: int) -> float:
        if node in sides:
            return sides[node]
        if any(tracks[other].role == tracks[node].role for other in sides):
            return 0.5  # it bridges the sides
        contacted_sides: set[int] = set()
        for arrow in arrows:
            ends = (arrow.source, arrow.receiver)
            if arrow.fate == "received" and node in ends:
                contacted_sides.update(sides[end] for end in ends if end in sides)
        last_side = len(groups) - 1
        return last_side + 1 if contacted_sides == {last_side} else -1

    return tuple(sorted(shown, key=lambda lane: (rank(nodes[lane]), node_order.index(nodes[lane]))))


def _is_deadlock(trace: TraceData) -> bool:
    properties = trace.execution.system.properties if trace.execution else ()
    return any(one.name == trace.name and isinstance(one, NoDeadlock) for one in properties)


def _list_racing(threads: Iterable[Thread | None], is_stuck: bool) -> list[Thread]:
    """Return all threads if two run the same code or one interrupts another, and otherwise none. In a
    deadlock, none has finished its turn.
    """
    turns = [thread for thread, _ in groupby(filter(None, threads))]
    distinct = sorted(set(turns), key=lambda thread: (thread.process, thread.number))
    share_code = len({thread.process for thread in distinct}) < len(distinct)
    is_interrupted = len(turns) > len(distinct) or (is_stuck and len(distinct) > 1)
    return distinct if share_code or is_interrupted else []


class _Run(NamedTuple):
    """The first and the last step with which a thread does one job."""

    thread: Thread
    first: int
    last: int


def _list_overlapping(trace: TraceData, steps: Sequence[Step]) -> list[Thread]:
    """Return the threads of a node of which one acts in the middle of another one's job."""
    runs = [_measure_job(trace, job) for job in _split_jobs(steps)]
    overlapping = set()
    for earlier, later in combinations(runs, 2):
        if earlier.thread != later.thread and later.first < earlier.last:
            overlapping |= {earlier.thread, later.thread}
    return sorted(overlapping, key=lambda thread: (thread.process, thread.number))


def _split_jobs(steps: Sequence[Step]) -> list[list[Step]]:
    """Group the steps that a reader sees. A job ends where its thread starts anew, or crashes."""
    jobs: list[list[Step]] = []
    current: dict[Thread, list[Step]] = {}
    for step in steps:
        changes_state = any(
            change.place for change in step.changes if change not in step.incidental
        )
        if step.thread and (step.starts_thread or has_effects(step) or changes_state or step.reads):
            job = current.get(step.thread)
            if job is None or step.starts_thread or step.action == job[0].action:
                job = current[step.thread] = []
                jobs.append(job)
            job.append(step)
        if step.lane in step.crashed:
            current.clear()
    return jobs


def _measure_job(trace: TraceData, job: Sequence[Step]) -> _Run:
    """An open transaction or operation lasts until a crash, since later steps would seem to be part of it."""
    first = job[0]
    last = job[-1]
    assert first.thread is not None
    senses = [operation.sense for step in job for operation in step.operations]
    brackets = [s for s in senses if s in (Sense.BEGIN, Sense.COMMIT, Sense.ROLLBACK, Sense.ERROR)]
    numbers = {step.number for step in job}
    is_open = brackets[-1:] == [Sense.BEGIN]
    is_open |= any(bar.begun in numbers and bar.ended is None for bar in trace.operations)
    if not is_open:
        return _Run(first.thread, first.number, last.number)
    crashes = (step.number for step in trace.steps[last.number :] if last.lane in step.crashed)
    return _Run(first.thread, first.number, next(crashes, trace.length + 1))
