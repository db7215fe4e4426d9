"""The EDN reader agrees with the `edn-format` library on random documents."""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from decimal import Decimal
from fractions import Fraction

import edn_format

from dsmc.base.source import Source
from dsmc.histories.formats import edn
from dsmc.histories.model import Truth

WORDS = (
    r"nil true false :a :a/b :ok? :a.b/c-d x a/b -x nilly \a \B \newline \tab \space \u0041 \u00e9"
)
PIECES = ["a", " ", ";", "é", "😀", "{", "]", "#_", r"\n", r"\t", r"\"", r"\\", r"\u00e9"]


def generate(rng, depth):
    kind = rng.randrange(8 if depth else 3)
    if kind == 0:
        return rng.choice(WORDS.split())
    if kind == 1:
        suffix = rng.choice(["", "N", "M", ".10", ".10M", ".5e-3", "E2", "/7"])
        return f"{rng.choice(['', '-'])}{rng.randrange(1, 10 ** rng.randint(1, 22))}{suffix}"
    if kind == 2:
        return '"' + "".join(rng.choices(PIECES, k=rng.randrange(5))) + '"'
    items = [generate(rng, depth - 1) for _ in range(rng.randrange(4))]
    gap = rng.choice([" ", ", ", "\n", ' ; "]\n', " #_ [1 2] "])
    if kind < 5:
        return ("[{}]" if kind == 3 else "({})").format(gap.join(items))
    if kind == 5:
        return "#{" + gap.join(f"[{n} {item}]" for n, item in enumerate(items)) + "}"
    keys = rng.sample([":a", ":b", ":x/c", '"d"', "1"], len(items))
    entries = gap.join(f"{key} {item}" for key, item in zip(keys, items, strict=True))
    return ("{" if kind == 6 else "#:ns{") + entries + "}"


def normalise(value):
    match value:
        case edn_format.Keyword() | edn_format.Symbol() | edn.Keyword() | edn.Symbol():
            return type(value).__name__, str(value).removeprefix(":")
        case bool() | Truth():
            return "bool", bool(value)
        case Decimal() | Fraction() | int():
            return "exact", Fraction(value)
        case Mapping():
            return "map", frozenset(map(normalise, value.items()))
        case frozenset():
            return "set", frozenset(map(normalise, value))
        case Sequence() if not isinstance(value, str):
            return "list", tuple(map(normalise, value))
    return value


def test_random_documents():
    rng = random.Random(1)
    documents = [generate(rng, 3) for _ in range(1500)]
    text = "\n".join(documents)
    results = (
        edn.read(Source("random.edn", text)),
        edn_format.loads_all(text, write_ply_tables=False),
    )
    for document, ours, theirs in zip(documents, *results, strict=True):
        assert normalise(ours) == normalise(theirs), document
