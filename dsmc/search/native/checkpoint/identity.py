"""Identifies a search, so that a checkpoint is loaded only by a search with the same states.

No generated text takes part. What the user gave and the structure of the searched system fix the states,
and the layout and the encoding fix how they are stored.
"""

from __future__ import annotations

import functools
import hashlib
import sys
from collections.abc import Mapping
from pathlib import Path

from dsmc.backends.c.codegen.layout import Layout
from dsmc.engine.outcome import Provenance

#: Raise it when the manifest, a result, or the binding's `Extent`, `Event` or `HitKind`, changes.
FORMAT = 4
#: Raise the number when the bits of a value (`backends.codec`) or the compression of states change.
ENCODING = f"1 {sys.byteorder}"
#: The fields that are equal for searches that can load each other's states.
_KEY = ("encoding", "check", "model", "layout", "question")


def identify_search(
    model: str, layout: Layout, question: str, provenance: Provenance
) -> dict[str, str]:
    """Return what a manifest says of a search, whose system has the hash `model`."""
    return {
        "format": str(FORMAT),
        "encoding": ENCODING,
        "check": provenance.check,
        "model": model,
        "layout": layout.describe(),
        "question": question,
        "corrections": " ".join(provenance.corrections),
        "writer": provenance.writer or hash_package(),
        "forms": hash_package(),
        "allowed": provenance.allowed,
        "reductions": provenance.reductions,
        "generation": str(provenance.generation),
        "task": provenance.task,
        "attempts": " ".join(provenance.attempts),
    }


def compute_key(fields: Mapping[str, str]) -> str:
    """Return a hash that is equal for searches that can load each other's states."""
    return hash_text(" ".join(fields.get(name, "") for name in _KEY))


def hash_question(properties: frozenset[int], *, exhaustive: bool) -> str:
    """Return a hash of what a search looks for."""
    return hash_text(f"{sorted(properties)} {exhaustive}")


@functools.cache
def hash_package() -> str:
    """Return a hash of the sources of dsmc. It only tells whether this version wrote something."""
    digest = hashlib.sha256()
    for path in sorted(Path(sys.modules["dsmc"].__path__[0]).rglob("*")):
        if path.suffix in (".py", ".c", ".h", ".dsm", ".lark"):
            digest.update(path.read_bytes())
    return digest.hexdigest()


def hash_text(text: str) -> str:
    """Return the SHA-256 of a text."""
    return hashlib.sha256(text.encode()).hexdigest()
