"""Remembers which faults their named tests have caught, so that CI always plants the others.

Planting every fault takes minutes, so in CI most of them wait for a share. `verified.txt` has
a digest of each fault that was caught, together with the file of its test. A change to either gives
a new digest, and CI then plants that fault for every commit.
This needs no history, so it also works in a shallow clone.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection
from pathlib import Path

from bench.planted.faults import FAULTS

PATH = Path(__file__).with_name("verified.txt")
_ROOT = Path(__file__).parents[2]
_DIGEST_LENGTH = 12


def _compute_digest(name: str) -> str:
    fault = FAULTS[name]
    test_file = _ROOT / fault.test.partition("::")[0]
    subject = (fault.test, fault.edits, test_file.read_text(encoding="utf-8"))
    return hashlib.sha256(ascii(subject).encode()).hexdigest()[:_DIGEST_LENGTH]


def list_unverified() -> list[str]:
    """Return the faults that are new, or have changed since their tests last caught them."""
    verified = set(PATH.read_text(encoding="utf-8").split())
    return [name for name in FAULTS if _compute_digest(name) not in verified]


def record(caught: Collection[str], missed: Collection[str]) -> None:
    """Store the results of a run, and forget the digests that belong to no present fault."""
    unverified = {*list_unverified(), *missed}.difference(caught)
    digests = {_compute_digest(name) for name in FAULTS if name not in unverified}
    PATH.write_text("".join(f"{digest}\n" for digest in sorted(digests)), encoding="utf-8")
