"""Searches the manual and the examples for a topic."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping

_SUGGESTED = 4


def find_topic(topic: str, *indexes: Mapping[str, str]) -> list[str]:
    """Return the few names whose texts mention a topic most often. Earlier indexes rank higher."""
    stems = [re.sub(r"(?<=...)(ies|ing|es|ed|[sey])$", "", word) for word in _split_words(topic)]
    patterns = [re.compile(rf"\b{stem}(?:ies|ing|es|ed|[sey])?\b") for stem in stems]

    def count(text: str) -> int:
        words = " ".join(_split_words(text))
        return min((len(pattern.findall(words)) for pattern in patterns), default=0)

    ranked: list[str] = []
    for index in indexes:
        counts = Counter({name: count(text) for name, text in index.items()})
        ranked += [
            name for name, mentions in counts.most_common() if mentions and name not in ranked
        ]
    return ranked[:_SUGGESTED]


def _split_words(text: str) -> list[str]:
    return re.findall(r"[^\W_]+", text.lower())
