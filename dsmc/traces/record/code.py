"""Quotes the source code of a spec."""

from __future__ import annotations

import re
from collections.abc import Mapping


def substitute_names(text: str, names: Mapping[str, str]) -> str:
    """Replace the names in a piece of source, other than those of fields and of its own quantifiers."""
    bound = re.findall(r"\b(?:for|forall|exists) (\w+)", text)
    names = {name: value for name, value in names.items() if name not in bound}
    return re.sub(r"(?<![\w])(?<!(?<!\.)\.)\w+", lambda word: names.get(word[0], word[0]), text)


def join_lines(code: str) -> str:
    """Return code on one line, without its comments."""
    code = re.sub(r"\s*(#.*\s*)*\n\s*(#.*\s*)*", "; ", code)
    return re.sub(r"(?:(?<=[{(,])|(?<= and)|(?<= or)); |; (?=}|when |and |or )", " ", code)
