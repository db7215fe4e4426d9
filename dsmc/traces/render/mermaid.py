"""The brief story of a trace as a Mermaid diagram. Its arrows are level, so each is drawn where it ends."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Iterator
from itertools import chain

from dsmc.base.escaping import escape_mermaid
from dsmc.traces.formats import Detail
from dsmc.traces.record.data import Tag, TraceData
from dsmc.traces.story.build import build_story
from dsmc.traces.story.model import Row, Story
from dsmc.traces.wording import words
from dsmc.traces.wording.values import abbreviate

#: Mermaid's default `maxTextSize`: it refuses to draw a longer source.
LIMIT = 50_000
_DECISIVE, _FAULT = "rgba(220, 38, 38, 0.14)", "rgba(245, 158, 11, 0.18)"
_SEPARATOR = "\n  "
#: The characters in a line of a label, for each lane that it spans.
_COLUMNS = 24


def render(trace: TraceData) -> str:
    """Return the source, ended by a newline. If it is too long, a note replaces the first steps."""
    story = build_story(trace, Detail.BRIEF)
    head = ["sequenceDiagram"]
    for lane in story.order:
        name = escape_mermaid(story.name_lane(lane) or story.spec)
        head.append(f"participant {_identify(story, lane)} as {name}")
    claim = "" if words.has_own_title(trace) else words.summarise(trace.doc)
    head.append(_write_note(story, None, [story.title, claim, story.context]))

    end = list(_write_end(story))
    if _measure(end) > LIMIT // 2:
        end = [_write_note(story, None, [story.outcome, "the text trace has the explanation"])]

    blocks = {row.number: _write_block(story, row) for row in story.rows}
    size = _measure([*head, *end, *chain(*blocks.values()), "loop forever", "end"])
    omission: list[str] = []
    for row in story.rows:
        if size + _measure(omission) <= LIMIT:
            break
        size -= _measure(blocks.pop(row.number))
        steps = f"steps 0 to {row.steps[-1].number}"
        text = f"{steps} are omitted to fit Mermaid's limit of {LIMIT:,} characters"
        omission = [_write_note(story, None, [text])]

    stem: list[str] = []
    cycle: list[str] = []
    for number, block in blocks.items():
        if story.loop is not None and number > story.loop:
            cycle += block
        else:
            stem += block
    if cycle:
        cycle = ["loop forever", *cycle, "end"]
    return _SEPARATOR.join([*head, *omission, *stem, *cycle, *end]) + "\n"


def _measure(lines: Iterable[str]) -> int:
    """The length in UTF-16 code units, as JavaScript counts it."""
    return sum(len((line + _SEPARATOR).encode("utf-16-le")) // 2 for line in lines)


def _write_block(story: Story, row: Row) -> list[str]:
    """Return the lines of a row. A fault and the red step have a coloured background."""
    title, *details = row.captions
    tags = [tag for tag in story.tags if tag.step in title.steps]
    later = {number for detail in details for number in detail.messages}
    immediate = [tag for tag in tags if story.find_delivery(tag) not in later]
    lines: list[str] = []
    for step in title.steps:
        arriving = [n for n in title.messages if story.arrows[n].ended == step]
        # A line for folded rounds has one step, and the arrows into all of the rounds.
        lines += _write_arrows(story, arriving if len(title.steps) > 1 else title.messages)
        lines += _write_labels(story, [tag for tag in immediate if tag.step == step])
    for detail in details:
        effects = [tag for tag in tags if story.find_delivery(tag) in detail.messages]
        lines += [*_write_arrows(story, detail.messages), *_write_labels(story, effects)]

    first = row.heads[0]
    if lines and (first.is_faulty or first.mark == "decisive"):
        return [f"rect {_FAULT if first.is_faulty else _DECISIVE}", *lines, "end"]
    return lines


def _write_end(story: Story) -> Iterator[str]:
    """Yield what follows the last row: the remaining arrows, the final labels and the conclusion."""
    for caption in story.late:
        yield from _write_arrows(story, caption.messages)
    placed = {n for row in story.rows for caption in row.captions for n in caption.messages}
    placed.update(n for caption in story.late for n in caption.messages)
    placed.update(n for arrow in story.arrows if not arrow.is_hidden for n in arrow.successors)
    labelled = (arrow.number for arrow in story.arrows if arrow.forms)
    yield from _write_arrows(story, (number for number in labelled if number not in placed))

    yield from _write_labels(story, [tag for tag in story.tags if tag.step is None])
    texts = [edge.because for edge in story.edges]
    texts += [caption.text for caption in story.end]
    texts += story.reasons
    if texts:
        yield _write_note(story, None, texts)


def _write_labels(story: Story, tags: Iterable[Tag]) -> Iterator[str]:
    """Yield a note for each step and lane that has some of the tags."""
    labels: dict[tuple[int | None, int | None], list[str]] = {}
    for tag in sorted(tags, key=lambda tag: tag.step or 0):
        labels.setdefault((tag.step, tag.lane), []).append(tag.text)
    for (step, lane), texts in labels.items():
        if step is not None:
            texts[0] = f"{step}. {texts[0]}"
            texts.append(story.steps[step].time)
        yield _write_note(story, lane, texts)


def _write_arrows(story: Story, numbers: Iterable[int]) -> Iterator[str]:
    for number in numbers:
        arrow = story.arrows[number]
        if arrow.is_hidden:
            continue
        remarks = [] if arrow.fate == "received" else [arrow.fate]
        if arrow.is_discarded:
            remarks.append("discarded")
        if arrow.copy_of is not None:
            remarks.append("redelivery" if arrow.queue else "duplicate")
        if arrow.queue and arrow.emphasis == "missed":
            remarks.append("overtaken")
        if arrow.forgery:
            remarks.append(arrow.forgery)
        meanwhile = story.steps[arrow.sent + 1 : arrow.ended]
        is_delayed = arrow.queue or arrow.ended is None or arrow.emphasis in ("late", "missed")
        if is_delayed or arrow.successors or any(step.actor == arrow.source for step in meanwhile):
            remarks.append(f"sent in step {arrow.sent}")
        remarks += [f"again in step {story.arrows[n].sent}" for n in arrow.successors]

        label = abbreviate(arrow.label)
        lines = [label if arrow.ended is None else f"{arrow.ended}. {label}"]
        if remarks:
            lines.append(f"({', '.join(remarks)})")
        source = _identify(story, arrow.source)
        receiver = _identify(story, arrow.receiver)
        line = "->>" if arrow.fate == "received" else "--x"
        yield f"{source}{line}{receiver}: {_join(lines, _COLUMNS + 8)}"


def _identify(story: Story, lane: int) -> str:
    return f"n{story.find_place(lane)}"


def _write_note(story: Story, lane: int | None, texts: Iterable[str]) -> str:
    """Return a note over a lane, or with None, over all. Mermaid widens only the former to its text."""
    gaps = len(story.order) - 1
    if lane is not None:
        return f"Note over {_identify(story, lane)}: {_join(texts, _COLUMNS, splits_words=False)}"
    if not gaps:
        return f"Note over n0: {_join(texts, 3 * _COLUMNS)}"
    return f"Note over n0,n{gaps}: {_join(texts, gaps * _COLUMNS + 4)}"


def _join(texts: Iterable[str], columns: int, *, splits_words: bool = True) -> str:
    wrapper = textwrap.TextWrapper(columns, break_long_words=splits_words)
    lines = (line for text in texts for line in wrapper.wrap(text.strip()))
    return "<br/>".join(map(escape_mermaid, lines))
