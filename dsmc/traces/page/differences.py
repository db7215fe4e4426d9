"""Finds the parts of a value that a step changes, so that the state panel can mark only those.

Example: from `[a: {1}, b: {}]` to `[a: {1, 2}, b: {}]`, `2` is added and all else is kept.

The result is a list of segments of text. Without the removed ones, they spell the new value.
"""

from __future__ import annotations

import enum
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import groupby, zip_longest
from typing import NamedTuple

from dsmc.traces.record.phrases import find_value
from dsmc.traces.record.terms import Form, Term, expand

_SEPARATOR = ", "


class Element(NamedTuple):
    """A member of a comma-separated list. Its `label` stands before it, as `n = ` or `key: ` does."""

    #: A term, or a `Phrase` of one value. Any other text can only change as a whole.
    value: Term | str
    label: str = ""

    def __str__(self) -> str:
        return f"{self.label}{self.value}"


class Edit(enum.StrEnum):
    """What a step does to a segment."""

    KEPT = "kept"
    REMOVED = "removed"
    ADDED = "added"


class Segment(NamedTuple):
    """A piece of the old or the new text."""

    edit: Edit
    text: str


def join_elements(elements: Sequence[Element]) -> str:
    """Return the text of a list."""
    return _SEPARATOR.join(map(str, elements))


def find_difference(old: Sequence[Element], new: Sequence[Element]) -> list[Segment]:
    """Return the new text, with what it has lost and gained, in as few segments as possible."""
    segments = [segment for segment in _compare_lists(old, new) if segment.text]
    joined = []
    for edit, neighbours in groupby(segments, key=lambda segment: segment.edit):
        joined.append(Segment(edit, "".join(segment.text for segment in neighbours)))
    return joined


def _compare_lists(
    old: Sequence[Element], new: Sequence[Element], *, is_set: bool = False
) -> Iterator[Segment]:
    """Yield the segments of a list. A removed element takes its separator with it."""
    if not new:
        yield Segment(Edit.REMOVED, join_elements(old))
        return

    is_at_start = True
    for before, after in _pair_elements(old, new, is_set=is_set):
        if after is None:
            text = f"{before}{_SEPARATOR}" if is_at_start else f"{_SEPARATOR}{before}"
            yield Segment(Edit.REMOVED, text)
            continue
        if not is_at_start:
            yield Segment(Edit.KEPT, _SEPARATOR)
        is_at_start = False
        if before is None:
            yield Segment(Edit.ADDED, str(after))
        else:
            yield from _compare_elements(before, after)


def _pair_elements(
    old: Sequence[Element], new: Sequence[Element], *, is_set: bool
) -> Iterator[tuple[Element | None, Element | None]]:
    """Yield the elements that correspond to each other. One that is added or removed is paired with None."""
    has_same_labels = [element.label for element in old] == [element.label for element in new]
    if has_same_labels and not is_set:
        yield from zip(old, new, strict=True)
        return

    old_keys = [element.label or str(element) for element in old]
    new_keys = [element.label or str(element) for element in new]
    blocks = SequenceMatcher(a=old_keys, b=new_keys).get_opcodes()
    for _, old_start, old_end, new_start, new_end in blocks:
        yield from zip_longest(old[old_start:old_end], new[new_start:new_end])


def _compare_elements(before: Element, after: Element) -> Iterator[Segment]:
    if before.label != after.label:
        yield Segment(Edit.REMOVED, str(before))
        yield Segment(Edit.ADDED, str(after))
        return

    yield Segment(Edit.KEPT, after.label)
    old = _find_term(before)
    new = _find_term(after)
    if str(old) == str(new):
        yield Segment(Edit.KEPT, str(new))
    elif (old.form, old.head) == (new.form, new.head):
        opening, closing = new.brackets
        yield Segment(Edit.KEPT, new.head + opening)
        is_set = new.form is Form.SET
        yield from _compare_lists(_list_elements(old), _list_elements(new), is_set=is_set)
        yield Segment(Edit.KEPT, closing)
    else:
        yield Segment(Edit.REMOVED, str(old))
        yield Segment(Edit.ADDED, str(new))


def _find_term(element: Element) -> Term:
    value = find_value(element.value)
    return Term(Form.ATOM, str(element.value)) if value is None else expand(value)


def _list_elements(term: Term) -> list[Element]:
    return [Element(item.term, item.prefix) for item in term.items]
