"""Selects the text beside the lanes at the normal level of detail.

The column says only what the drawing does not, and a row has at most four lines. Tested claims get
their lines first, and then whatever is nearest to the violation. A marked row has two more for its writes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from math import inf

from dsmc.base.frozen import replace
from dsmc.traces.record.phrases import join, list_parts, map_values
from dsmc.traces.record.terms import Form, Term
from dsmc.traces.selection.picture import CLOSE
from dsmc.traces.story.model import Caption, Row, Topic
from dsmc.traces.story.wrapping import COLUMNS, wrap_caption
from dsmc.traces.wording.values import abbreviate_term

MOST_LINES = 4
#: A marked row may exceed that, so that its claims and tests do not crowd out what it writes.
MOST_MARKED_LINES = 6
#: These topics get their lines in this order. The others follow by their distance.
_FIRST = (
    Topic.VIOLATION,
    Topic.FINDING,
    Topic.ABSENCE,
    Topic.ABSTRACT,
    Topic.ARITHMETIC,
    Topic.EVENT,
)
#: Short captions on these topics share a line.
_SHARING = (Topic.TEST, Topic.READ, Topic.CHANGE, Topic.EVENT)


def drop_repeats(captions: Iterable[Caption]) -> Iterator[Caption]:
    """Yield the captions that add to the drawing, and that bear on the violation."""
    for caption in captions:
        if caption.topic is not Topic.REPEAT and caption.distance < inf:
            yield caption
        elif caption.messages:
            yield replace(caption, text="")


def fit_rows(rows: Iterable[Row]) -> Iterator[Row]:
    """Yield rows of at most `MOST_LINES` lines. A marked step has its own, and so a numbered circle."""
    introduced: set[str] = set()
    for row in rows:
        current, *others = (
            _fit_step(_shorten_title(part, introduced)) for part in row.list_parts()
        )
        for part in others:
            joined = Row(current.steps + part.steps, current.captions + part.captions)
            is_marked = any(step.mark for step in joined.steps)
            if is_marked or _count_lines(joined.captions) > MOST_LINES:
                yield current
                current = part
            else:
                current = joined
        yield current


def _shorten_title(row: Row, introduced: set[str]) -> Row:
    """Name the fields of a message only the first time. Its kind is then added to `introduced`."""

    def shorten(term: Term) -> Term:
        if term.form is not Form.MESSAGE or term.head in introduced:
            return abbreviate_term(term)
        introduced.add(term.head)
        return term

    title, *details = row.captions
    title = replace(title, text=map_values(title.text, shorten))
    return Row(row.steps, (title, *details))


def _fit_step(row: Row) -> Row:
    """Return a row that has one title, with as many of its details as fit, in their original order."""
    title, *details = row.captions
    if any(detail.text for detail in details):
        title = replace(title, most_lines=MOST_LINES // 2)
    else:
        title = replace(title, most_lines=MOST_LINES)

    chosen = [replace(detail, text="") for detail in details]

    def try_caption(place: int, caption: Caption, most_lines: int = MOST_LINES) -> bool:
        trial = [*chosen[:place], caption, *chosen[place + 1 :]]
        fits = _count_lines([title, *_share_lines(trial)]) <= most_lines
        if fits:
            chosen[place] = caption
        return fits

    places = sorted(range(len(details)), key=lambda place: _rank(details[place]))
    for place in places:
        detail = details[place]
        try_caption(place, replace(detail, text=detail.short_text or detail.text))
        is_best = detail.text and not any(caption.text for caption in chosen)
        if is_best:  # it is too long even by itself
            chosen[place] = replace(detail, most_lines=MOST_LINES - _count_lines([title]))
    for place in places:
        if details[place].short_text:
            try_caption(place, details[place])
    if not any(caption.is_reserved and caption.text for caption in chosen):
        for place in places:
            if details[place].is_reserved:
                try_caption(place, details[place], MOST_MARKED_LINES)
    return Row(row.steps, (title, *_share_lines(chosen)))


def _rank(caption: Caption) -> tuple[int, float]:
    """Code comes before state, because the error is in the code."""
    if caption.topic in _FIRST:
        return _FIRST.index(caption.topic), 0
    is_code = caption.topic in (Topic.TEST, Topic.SOURCE)
    return len(_FIRST), caption.distance - (CLOSE if is_code else 0)


def _share_lines(captions: Iterable[Caption]) -> list[Caption]:
    """Return the captions that are not empty, with short neighbours on one line."""
    lines: list[Caption] = []
    for caption in captions:
        if lines and caption.text and _can_share(lines[-1], caption):
            lines[-1] = replace(lines[-1], text=join("; ", [lines[-1].text, caption.text]))
        elif caption.text or caption.messages:
            lines.append(caption)
    return lines


def _can_share(first: Caption, second: Caption) -> bool:
    if first.style != second.style or first.messages or second.messages:
        return False
    if any(list_parts(caption.text)[0] == "at " for caption in (first, second)):
        return False  # `at Node:` would seem to apply to the whole line
    fits = len(join("; ", [first.text, second.text])) <= COLUMNS
    if first.topic is second.topic is Topic.SOURCE:
        return fits
    return fits and first.topic in _SHARING and second.topic in _SHARING


def _count_lines(captions: Sequence[Caption]) -> int:
    return sum(len(wrap_caption(caption.text, caption.most_lines)) for caption in captions)
