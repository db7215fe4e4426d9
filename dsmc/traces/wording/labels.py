"""The labels of message arrows. A shortened label keeps the fields that tell messages apart."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from itertools import accumulate, groupby, pairwise

from dsmc.traces.record.data import Message

LONGEST = 30
#: The start of an option that is not mistaken for `none` without its `some`.
PLAIN_SOME = r"some\((?!(?:some\()*none\))"


def list_labels(messages: Iterable[Message]) -> dict[int, list[str]]:
    """Return the labels to try for each message, longest first. `…` stands for omitted fields."""
    messages = list(messages)
    fields = {m.text: _split_fields(m) for m in messages}
    kinds: dict[str, dict[str, list[str]]] = {}
    for m in messages:
        kinds.setdefault(m.kind, {})[m.text] = fields[m.text]
    labels = {
        text: _shorten(kind, own, [other for other in alike.values() if other != own])
        for kind, alike in kinds.items()
        for text, own in alike.items()
    }
    return {m.number: labels[m.text] for m in messages}


def _shorten(kind: str, fields: list[str], others: list[list[str]]) -> list[str]:
    """All fields, then those in which the other messages differ, then just enough of these."""
    if not fields:
        return [kind]
    differing = [n for n, field in enumerate(fields) if any(o[n] != field for o in others)]
    needed = list(differing)
    for n in reversed(differing):
        if all(any(other[k] != fields[k] for k in needed if k != n) for other in others):
            needed.remove(n)
    choices = (range(len(fields)), differing, needed)
    # Without such fields, the first one is better than none.
    texts = [_join(kind, fields, kept or [0]) for kept in choices]
    is_plain = needed and not any("(" in abbreviate(fields[n]) for n in needed)
    texts += [_join("", fields, needed)] if is_plain else []  # the receiving step names the type
    texts = [form for text in texts for form in (abbreviate(text), _omit_types(abbreviate(text)))]
    return list(dict.fromkeys((*(text for text in texts if len(text) <= LONGEST), f"{kind}(…)")))


def abbreviate(text: str) -> str:
    """Omit `some`, the field names of records, and the keys of a map from the first nodes of a role."""
    text = re.sub(r"\[\w+\.1: [^\[\]]*\]", _omit_keys, text)
    text = re.sub(r"(?<=[( ])[a-z_]\w*: (?=(?:[^\[\]]|\[[^\[\]]*\])*\))", "", text)
    return re.sub(rf"{PLAIN_SOME}((?:[^()]|\([^()]*\))*)\)", r"\1", text)


def _omit_types(text: str) -> str:
    return re.sub(r"(?<=[( {\[])[A-Z]\w*\(", "(", text)


def _omit_keys(found: re.Match[str]) -> str:
    key = r"(?<=[\[ ])\w+\.(\d+): "
    numbers = [int(number) for number in re.findall(key, found[0])]
    is_vector = len(numbers) > 1 and numbers == list(range(1, len(numbers) + 1))
    return re.sub(key, "", found[0]) if is_vector else found[0]


def _join(kind: str, fields: list[str], kept: Collection[int]) -> str:
    runs = groupby(range(len(fields)), kept.__contains__)
    parts = (", ".join(fields[n] for n in run) if is_kept else "…" for is_kept, run in runs)
    return f"{kind}({', '.join(parts)})"


def _split_fields(m: Message) -> list[str]:
    return split_value(m.text)[1] if m.text != m.kind else []


def split_value(text: str) -> tuple[str, list[str]]:
    """Return the text of a value up to its first bracket, and the parts inside that."""
    depths = list(accumulate((char in "([{") - (char in ")]}") for char in text))
    if 1 not in depths:
        return text, []
    commas = [n for n, depth in enumerate(depths) if depth == 1 and text[n] == ","]
    ends = [depths.index(1), *commas, len(text) - 1]
    parts = (text[start + 1 : end].strip() for start, end in pairwise(ends))
    return text[: ends[0] + 1], list(filter(None, parts))
