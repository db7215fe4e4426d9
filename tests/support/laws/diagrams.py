"""The law that decision diagrams have the states of the reference engine."""

from __future__ import annotations

from contextlib import nullcontext

from dsmc.checker.api import compile_job
from tests.support.diagrams import compare_states, use_miniature
from tests.support.laws.law import Law, differ, skip
from tests.support.meaning.outcome import Outcome
from tests.support.skips import NotCompared


def check_states(subject, rng):
    try:
        with use_miniature() if rng.random() < 0.5 else nullcontext():
            compare_states(compile_job(subject.job))
    except NotCompared as reason:
        yield skip(str(reason))
    except AssertionError as difference:
        yield differ("the diagrams differ", str(difference))
    else:
        yield Outcome()


LAWS = (
    Law(
        "diagrams",
        "Decision diagrams have the states of the reference engine, and hit the same properties.",
        check_states,
        max_skipped=0.6,
        reads_traces=False,
    ),
)
