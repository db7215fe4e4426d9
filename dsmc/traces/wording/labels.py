"""The labels of message arrows. A shortened label keeps the fields that tell messages apart."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from dsmc.ir.names import split_qualified
from dsmc.traces.record.data import Message
from dsmc.traces.record.phrases import find_value
from dsmc.traces.record.terms import Form, Item, Term, expand
from dsmc.traces.wording.values import OMITTED, abbreviate_term, is_vector, omit_some

LONGEST = 36


def list_labels(messages: Iterable[Message]) -> dict[int, list[str]]:
    """Return the labels to try for each message, longest first. `…` stands for omitted fields."""
    messages = list(messages)
    kinds: dict[str, dict[str, Term]] = {}
    for m in messages:
        value = find_value(m.text)
        kinds.setdefault(m.kind, {})[m.text] = expand(value or Term(Form.ATOM, m.kind))
    labels = {}
    for alike in kinds.values():
        for text, own in alike.items():
            labels[text] = _shorten(own, [other for key, other in alike.items() if key != text])
    return {m.number: labels[m.text] for m in messages}


def _shorten(message: Term, others: Sequence[Term]) -> list[str]:
    """Return all fields, then those in which the other messages differ, then just enough of these."""
    if not message.items:
        return [message.head]
    differing = _list_differing(message, others)
    needed = _list_needed(message, others)
    # Without such fields, the first one is better than none.
    terms = [_keep(message, kept or [0]) for kept in (range(len(message.items)), differing, needed)]
    if needed:
        terms.append(_narrow(message, others))
    labels = [str(abbreviate_term(term)) for term in terms]
    labels = [label for label in labels if len(label) <= LONGEST]
    # `Put(…)` could be any of the others, so no label is better where these do not fit.
    if not (others and labels):
        labels.append(_name_content(message) or f"{message.head}(…)")
    return list(dict.fromkeys(labels))


def name_briefly(message: Message) -> str:
    """Return the least that says what a message is: its kind, and for a call also its request."""
    value = find_value(message.text)
    if value is None:
        return message.kind
    return _name_content(expand(value)) or message.kind


def _name_content(message: Term) -> str:
    """Return `Call(charge(…))` if a component's message only wraps a value; otherwise nothing."""
    instance, _ = split_qualified(expand(message.source or message).head)
    if not instance or len(message.items) != 1:
        return ""
    content = abbreviate_term(message.items[0].term)
    if content.items:
        content = _keep(content, [] if content.form is Form.CASE else [0])
    return f"{message.head}({content})"


def _list_differing(term: Term, others: Sequence[Term]) -> list[int]:
    return [n for n, item in enumerate(term.items) if any(o.items[n] != item for o in others)]


def _list_needed(term: Term, others: Sequence[Term]) -> list[int]:
    """Return the fields with a vector, such as a clock, and just enough more to tell the terms apart."""
    vectors = {n for n, item in enumerate(term.items) if _has_short_vector(item.term)}
    needed = vectors.union(_list_differing(term, others))
    for field in sorted(needed - vectors, reverse=True):
        rest = needed - {field}
        if all(any(other.items[n] != term.items[n] for n in rest) for other in others):
            needed = rest
    return sorted(needed)


def _has_short_vector(term: Term) -> bool:
    vectors = filter(is_vector, term.walk())
    return any(len(str(abbreviate_term(vector))) <= LONGEST // 2 for vector in vectors)


def _narrow(term: Term, others: Sequence[Term]) -> Term:
    """Keep the needed fields, also of the records inside. A case differs from others by its name."""
    if term.form not in (Form.CASE, Form.RECORD, Form.TUPLE) or not term.items:
        return term
    others = [other for other in others if other.head == term.head and other != term]
    items = list(term.items)
    for n, item in enumerate(items):
        inner = _narrow(omit_some(item.term), [omit_some(other.items[n].term) for other in others])
        items[n] = item._replace(term=inner)
    return _keep(term._replace(items=tuple(items)), _list_needed(term, others))


def _keep(term: Term, kept: Collection[int]) -> Term:
    items: list[Item] = []
    for n, item in enumerate(term.items):
        if n in kept:
            items.append(item)
        elif items[-1:] != [OMITTED]:
            items.append(OMITTED)
    return term._replace(items=tuple(items))
