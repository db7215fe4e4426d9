"""The sentences and the small print below a brief or normal picture."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from dsmc.base.frozen import replace
from dsmc.traces.record.data import NO_FAULT, Need, TraceData
from dsmc.traces.record.findings import Reversal
from dsmc.traces.record.phrases import Phrase, StepRef, fill, join
from dsmc.traces.selection.picture import Omit
from dsmc.traces.story.captions import describe_omitted
from dsmc.traces.story.excerpts import describe_constants
from dsmc.traces.story.model import Story
from dsmc.traces.story.texts import Texts
from dsmc.traces.wording import words
from dsmc.traces.wording.values import describe_spelling


def list_reasons(trace: TraceData, texts: Texts) -> Iterator[str]:
    """Yield the explanation, without what the rows say already."""
    captioned = words.list_captioned(trace)
    for reason in words.why(replace(trace, needs=())):
        if reason not in captioned:
            yield texts.relabel(reason)
    for need in trace.needs:
        if need != NO_FAULT:  # a run without faults shows by itself that it needs none
            yield _describe_need(trace, need)


def _describe_need(trace: TraceData, need: Need) -> str:
    """Refer to a required fault by its step, whose row describes it."""
    if need.verdict != "holds" or not need.steps or not need.restriction:
        return need.text
    outcome: str = Phrase(trace.name, " would hold")
    if trace.is_further_kind:
        outcome = "this kind of violation would not occur"
    return fill("trigger in {}: {}, {}", StepRef(need.steps[0]), need.restriction, outcome)


def list_notes(
    trace: TraceData, texts: Texts, story: Story, implied: Collection[int]
) -> Iterator[str]:
    """Yield how to read the values, and what is left out. The `implied` steps need no row."""
    lines = [story.title, story.context, *story.reasons]
    lines += [caption.text for row in story.rows for caption in row.captions]
    lines += [caption.text for caption in (*story.late, *story.end)]
    labels = [tag.text for tag in story.tags]
    labels += [arrow.label for arrow in story.arrows if arrow.forms]
    if patterns := describe_spelling([*lines, *labels]):
        yield Phrase("order of values: ", join(", ", patterns))

    yield from _describe_omitted_lanes(trace, story)
    drawn = {step.number for row in story.rows for step in row.steps}
    hidden = texts.selection.find_messages(Omit.UNRELATED) if story.has_column else ()
    yield from describe_omitted(trace, drawn.union(implied), hidden)

    stated: set[tuple[str, str]] = set()
    for finding in trace.findings:
        if isinstance(finding, Reversal) and story.has_column:
            stated.update((name, str(value)) for name, value in finding.switch.constants)
    unstated = tuple(
        (name, value)
        for name, value in trace.constants
        if (name, value) not in stated or name in trace.overridden
    )
    yield from describe_constants(replace(trace, constants=unstated), [*lines, *trace.reasons])


def _describe_omitted_lanes(trace: TraceData, story: Story) -> Iterator[str]:
    drawn = {story.lanes[lane].node for lane in story.order}
    omitted = [node for node in range(len(trace.lanes)) if node not in drawn]
    if not story.has_column:  # queues and tables need no lanes of their own here
        omitted = [node for node in omitted if trace.lanes[node].role]
    busy = {step.lane for step in trace.steps}
    confirmed = set(trace.bystanders)
    if idle := [story.name_lane(node) for node in omitted if node not in busy]:
        yield Phrase("not drawn (idle): ", join(", ", idle))
    if bystanders := [story.name_lane(node) for node in omitted if node in busy & confirmed]:
        yield Phrase("not drawn (bystanders): ", join(", ", bystanders))
    if others := [story.name_lane(node) for node in omitted if node in busy - confirmed]:
        yield Phrase("not drawn: ", join(", ", others))
