"""Gives lanes to the threads that race on a node, and to the actors of a spec without roles."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import groupby

from dsmc.base.frozen import replace
from dsmc.ir.show import show
from dsmc.ir.types import Symbols
from dsmc.traces.record.data import AnyTrace, Lane, Step, Thread, TraceData
from dsmc.traces.record.names import name_process
from dsmc.traces.record.phrases import Arguments, Phrase, list_parts

Lanes = tuple[int, ...]


def add_index_lanes(trace: AnyTrace) -> AnyTrace:
    """Return the trace of a spec without roles with a lane for each symbol that is an action's first
    parameter, if there are several.
    """
    if trace.execution is None or trace.lanes != (Lane("", ""),):
        return trace
    actors = {
        number: (of.name, value, show(of, value))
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
            if isinstance(part, Arguments) and str(part.items[0].value) == actor[2]:
                parts[n] = Arguments(part.items[1:]) if part.items[1:] else ""
        return replace(step, lane=order.index(actor), title=Phrase(*parts))

    lanes = tuple(Lane(name, role) for role, _, name in order)
    return replace(trace, lanes=lanes, steps=tuple(map(move, trace.steps)))


def split_lanes(trace: TraceData, drawn: Sequence[Step]) -> tuple[TraceData, Lanes, Lanes]:
    """Return the trace with the further lanes, the lanes to draw in order, and the node of each lane.

    A node keeps its own lane only if it also acts outside its threads.
    """
    lanes, nodes = list(trace.lanes), list(range(len(trace.lanes)))
    numbers: dict[tuple[int | None, Thread | None], int] = {}
    for node, lane in enumerate(trace.lanes):
        threads = _list_racing(step.thread for step in drawn if step.lane == node)
        for thread in threads:
            numbers[node, thread] = len(lanes)
            lanes.append(Lane(f"{lane.name} ({_name_thread(thread, threads)})", lane.role))
            nodes.append(node)

    def move(node: int, number: int | None) -> int:
        step = trace.steps[number or 0]
        return numbers.get((node, step.thread), node) if step.lane == node else node

    def widen(group: Iterable[int]) -> Lanes:
        return tuple(n for node in group for n in range(len(lanes)) if nodes[n] == node)

    def move_step(step: Step) -> Step:
        cut = step.cut and replace(
            step.cut,
            pairs=tuple((a, b) for p, q in step.cut.pairs for a in widen([p]) for b in widen([q])),
            groups=tuple(map(widen, step.cut.groups)),
        )
        lane = None if step.lane is None else move(step.lane, step.number)
        crashed, restarted = widen(step.crashed), widen(step.restarted)
        return replace(step, lane=lane, cut=cut, crashed=crashed, restarted=restarted)

    trace = replace(
        trace,
        lanes=tuple(lanes),
        steps=tuple(map(move_step, trace.steps)),
        messages=tuple(
            replace(m, sender=move(m.sender, m.sent), receiver=move(m.receiver, m.ended))
            for m in trace.messages
        ),
        operations=tuple(
            bar if bar.lane is None else replace(bar, lane=move(bar.lane, bar.begun))
            for bar in trace.operations
        ),
        tags=tuple(
            tag if tag.lane is None else replace(tag, lane=move(tag.lane, tag.step))
            for tag in trace.tags
        ),
    )
    used = {trace.steps[step.number].lane for step in drawn}
    used |= {m.receiver if m.fate == "received" else m.source for m in trace.messages}
    shown = (n for n in range(len(lanes)) if n in used or nodes.count(n) < 2)
    return trace, tuple(sorted(shown, key=nodes.__getitem__)), tuple(nodes)


def _list_racing(threads: Iterable[Thread | None]) -> list[Thread]:
    """Return all threads if two run the same code or one interrupts another, and otherwise none."""
    turns = [thread for thread, _ in groupby(filter(None, threads))]
    found = sorted(set(turns), key=lambda thread: (thread.process, thread.number))
    return found if len({thread.process for thread in found}) < len(turns) else []


def _name_thread(thread: Thread, threads: Sequence[Thread]) -> str:
    """The process is named if there are several. A component's handler has the name of its instance."""
    if len({one.process for one in threads}) == 1:
        return f"thread {thread.number}"
    name = name_process(thread.process)
    is_only = sum(one.process == thread.process for one in threads) == 1
    return name if is_only else f"{name} {thread.number}"
