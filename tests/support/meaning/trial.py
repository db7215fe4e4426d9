"""One trial: the spec of a seed, compared with the interpreter and with rewritten forms of itself."""

from __future__ import annotations

import re
import time
from collections import Counter
from dataclasses import dataclass, field
from itertools import islice
from random import Random

from tests.support.fuzz.shrink import shrink
from tests.support.meaning.compare import compare
from tests.support.meaning.laws import LAWS, apply_laws
from tests.support.meaning.outcome import Difference
from tests.support.meaning.sample import open_text
from tests.support.meaning.tiny import generate

#: Larger specs take most of the time, and show nothing that the small ones do not.
TINY_STATES = 1_000
INTERPRETER = "interpreter"


@dataclass
class Trial:
    """`counts` is keyed by the way of comparing, which is the interpreter or a law, and by its outcome."""

    seed: int
    text: str
    counts: Counter = field(default_factory=Counter)
    failures: list[tuple[str, Difference]] = field(default_factory=list)
    seconds: float = 0.0


def run_trial(seed, laws=1, *, interprets=True):
    """Apply this many of the laws that find a place in the spec."""
    trial, began = Trial(seed, generate(seed).text), time.process_time()
    outcomes = [(INTERPRETER, _compare_text(trial.text))] if interprets else []
    if laws:
        applied = apply_laws(trial.text, Random(seed).sample(LAWS, len(LAWS)), seed, TINY_STATES)
        outcomes += [(law.name, outcome) for law, outcome in islice(applied, laws)]
    for way, outcome in outcomes:
        word = outcome.skipped.partition(":")[0] or ("agree" if outcome.agrees else "DIFFER")
        trial.counts.update([(way, word), *(("rules", rule) for rule in outcome.rules)])
        trial.failures += [(way, difference) for difference in outcome.differences]
    trial.seconds = time.process_time() - began
    return trial


def _compare_text(text):
    with open_text(text) as sample:
        return compare(sample, TINY_STATES)


def find_differences(text, way, seed):
    if way == INTERPRETER:
        return _compare_text(text).differences
    applied = apply_laws(text, [law for law in LAWS if law.name == way], seed, TINY_STATES)
    return [difference for _, outcome in applied for difference in outcome.differences]


def shrink_failure(trial, way, kind, seconds):
    """Return a smaller spec with a difference of the same kind, and that difference."""

    def find_same(text):
        return next((d for d in find_differences(text, way, trial.seed) if d.kind == kind), None)

    inlined = re.sub(r'(?m)^(#> |import "library.dsm")', "", trial.text)
    text, _ = shrink(inlined if find_same(inlined) else trial.text, find_same, seconds)
    return text, find_same(text)
