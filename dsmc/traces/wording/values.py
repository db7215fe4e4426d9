"""The short forms of values and changes."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from dsmc.ir import types as t
from dsmc.traces.record.phrases import Phrase, fill, find_value, join, list_terms, map_values
from dsmc.traces.record.terms import Form, Item, Term, expand, is_zero

_LONG_CHANGE = 36  # of the old and the new value together; longer ones are compared part by part
_ABSENT = Term(Form.ATOM, "absent")
OMITTED = Item(Term(Form.ATOM, "…"))


def omit_some(term: Term) -> Term:
    """Return the content of an option, unless that could be mistaken for `none`."""
    inner = term
    while inner.form is Form.SOME:
        inner = inner.items[0].term
    return term if inner.form is Form.NONE else inner


def shorten_records(text: str) -> str:
    """Return a text without the field names of records and the keys of vectors, as in pictures."""
    return map_values(text, _shorten_record)


def _shorten_record(term: Term) -> Term:
    term = _map_items(term, _shorten_record)
    is_ordered = term.form is Form.RECORD or is_vector(term)
    return _omit_labels(term) if is_ordered else _omit_type_names(term)


def spell(text: str) -> str:
    """Return a text with its values as pictures spell them. A message keeps its field names."""
    return map_values(text, _spell_term)


def _spell_term(term: Term) -> Term:
    """Omit `some`, the field names of records, the keys of vectors, and repeated zeros of other maps.

    The result depends on the value alone, so that a reader recognises it everywhere.
    """
    term = _map_items(omit_some(term), _spell_term)
    if term.form is Form.RECORD or is_vector(term):
        return _omit_labels(term)
    if term.form is Form.MAP:
        return _merge_zeros(term)
    return _omit_type_names(term)


def _omit_type_names(term: Term) -> Term:
    """Omit the name of a field that is named after its type, as in `Post(comment: Comment(…))`."""
    items = []
    for item in term.items:
        repeats = item.term.items and item.name.lower() == item.term.head.lower()
        items.append(item._replace(name="") if repeats else item)
    return term._replace(items=tuple(items))


def describe_spelling(texts: Iterable[str]) -> list[str]:
    """Return the field names and keys that `spell` has left out of some texts: `Entry(term, value)`."""
    patterns = []
    for term in (term for text in texts for term in list_terms(text)):
        if term.source is None or not term.items:
            continue
        whole = expand(term.source)
        if whole.form is Form.RECORD or is_vector(whole):
            labels = tuple(Item(Term(Form.ATOM, item.label)) for item in whole.items)
            patterns.append(str(whole._replace(items=labels)))
    return list(dict.fromkeys(patterns))


def abbreviate(text: str) -> str:
    """Return a text with the values in it abbreviated."""
    return map_values(text, abbreviate_term)


def abbreviate_term(term: Term) -> Term:
    """Spell a value as pictures do, and omit the field names of a message too."""
    term = _spell_term(term)
    return _omit_labels(term) if term.form is Form.MESSAGE else term


def elide(text: str) -> str:
    """Return a text with `…` for the contents of each value: `put(…) refused`."""

    def omit_items(term: Term) -> Term:
        whole = expand(term.source or term)
        return whole._replace(items=(OMITTED,)) if whole.items else term

    return map_values(text, omit_items)


def _map_items(term: Term, change: Callable[[Term], Term]) -> Term:
    items = []
    for item in term.items:
        key = None if item.key is None else change(item.key)
        items.append(item._replace(key=key, term=change(item.term)))
    return term._replace(items=tuple(items))


def _omit_labels(term: Term) -> Term:
    return term._replace(items=tuple(item._replace(name="", key=None) for item in term.items))


def _has_all_keys(term: Term) -> bool:
    """Is it a map that lists an entry, with its key, for each possible key?"""
    of = term.source.type if term.source else None
    if not isinstance(of, t.Map) or t.size(of.key) != len(term.items):
        return False
    return all(item.key is not None for item in term.items)


def is_vector(term: Term) -> bool:
    """Is it a map from all nodes of a role, or all symbols, to values without square brackets?"""
    if len(term.items) < 2 or not _has_all_keys(term):
        return False
    for number, item in enumerate(term.items):
        key = item.key.source if item.key else None
        if key is None or any(one.form in (Form.MAP, Form.SEQUENCE) for one in item.term.walk()):
            return False
        of, value = key.type, key.value
        if isinstance(of, t.NodeId):
            of, value = t.node_role(of, value)
        if not isinstance(of, t.Role | t.Symbols) or value != number:
            return False
    return True


def _merge_zeros(term: Term) -> Term:
    """Replace the zero entries of a map by one entry, as in `[3: true, others: false]`."""
    if not _has_all_keys(term):
        return term
    zeros = [item.term for item in term.items if is_zero(item.term)]
    for zero in zeros:
        rest = [item for item in term.items if str(item.term) != str(zero)]
        if len(term.items) - len(rest) > 1:
            return term._replace(items=(*rest, Item(zero, "others" if rest else "all")))
    return term


def describe_difference(name: str, was: str, now: str) -> str:
    """Return a change as short as it can be: of a long value, only the parts that differ."""
    old, new = find_value(was), find_value(now)
    if old is None or new is None:
        return fill("{}: {} → {}", name, was, now)
    return _compare(name, expand(old), expand(new))


def _compare(name: str, was: Term, now: Term) -> str:
    """Return the fields and entries that change, or the elements that a collection gains or loses."""
    old_length = len(str(abbreviate_term(was)))
    is_long = old_length + len(str(abbreviate_term(now))) > _LONG_CHANGE
    form = was.form if was.form is now.form and now.items else None
    has_compound_keys = any(item.key and item.key.items for item in (*was.items, *now.items))

    if form in (Form.RECORD, Form.MAP) and not has_compound_keys:
        parts = list(_compare_parts(was, now))
        if is_long or len(parts) < len(now.items):
            return Phrase(name, join(", ", parts))
    if is_long and form is Form.SET:
        gained = [item.term for item in now.items if item not in was.items]
        lost = [item.term for item in was.items if item not in now.items]
        if not gained:
            return fill("{} loses {}", name, join(", ", lost))
        if not lost:
            return fill("{} gains {}", name, join(", ", gained))
    kept = now.items[: len(was.items)]
    added = now.items[len(was.items) :]
    if is_long and form in (Form.SEQUENCE, Form.MAP) and kept and kept == was.items:
        return fill("{} gains {}", name, join(", ", map(_show_item, added)))
    return fill("{}: {} → {}", name, was if old_length <= _LONG_CHANGE else "…", now)


def _compare_parts(was: Term, now: Term) -> Iterator[str]:
    """Yield the change of each field of a record, or each entry of a map, that differs."""
    before = {item.label: item for item in was.items}
    after = {item.label: item for item in now.items}
    for label, item in (before | after).items():
        old = before[label].term if label in before else _ABSENT
        new = after[label].term if label in after else _ABSENT
        if old != new:
            path = f".{label}" if item.key is None else fill("[{}]", item.key)
            yield _compare(path, old, new)


def _show_item(item: Item) -> str:
    if item.key is not None:
        return fill("{}: {}", item.key, item.term)
    return Phrase(f"{item.copies} × " if item.copies > 1 else "", item.term)
