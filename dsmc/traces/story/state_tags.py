"""The labels that show on each lane how the variables of the property change."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.traces.record.data import CITED, STATE, WITNESS, Change, Step, Tag, TraceData
from dsmc.traces.record.phrases import equate, join
from dsmc.traces.story import captions
from dsmc.traces.story.texts import Texts
from dsmc.traces.wording import words
from dsmc.traces.wording.values import abbreviate

LONGEST = 32  # the characters in a line of a label


def find_tagged(trace: TraceData, texts: Texts, step: Step) -> list[Change]:
    """Return the changes of a step that fit into a label on a lane."""
    has_nodes = bool(trace.lanes[0].name)
    if not step.number or not has_nodes:
        return []
    tagged = []
    for change in captions.list_changes(texts, step):
        if change.was == change.now or not words.is_relevant(trace, change):
            continue
        if _find_lane(step, change) is not None and len(_describe(change)) <= LONGEST:
            tagged.append(change)
    return tagged


def list_state_tags(trace: TraceData, texts: Texts, steps: Sequence[Step]) -> Iterator[Tag]:
    """Yield the labels of some steps, then of the final buffers. A lane's changes share one if they fit."""
    for step in steps:
        labels: dict[tuple[int | None, str], list[str]] = {}
        for change in find_tagged(trace, texts, step):
            emphasis = WITNESS if change in step.cited else STATE
            lines = labels.setdefault((_find_lane(step, change), emphasis), [])
            text = _describe(change)
            if lines and len(joined := join(", ", [lines[-1], text])) <= LONGEST:
                lines[-1] = joined
            else:
                lines.append(text)
        for (lane, emphasis), lines in labels.items():
            yield from (Tag(step.number, lane, line, emphasis) for line in lines)
    for buffer in trace.buffers:
        yield Tag(None, buffer.owner, _describe(buffer), CITED)


def _find_lane(step: Step, change: Change) -> int | None:
    """A shared variable is shown on the lane of the node that writes it."""
    return step.lane if change.owner is None else change.owner


def _describe(change: Change) -> str:
    return equate(change.name, abbreviate(change.now))
