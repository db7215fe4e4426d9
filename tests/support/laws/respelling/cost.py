"""The law that a respelt model needs at most five times the counted work, or one unit of it.
With its durations multiplied by 1,000, it must also keep its warnings.

It uses the shipped models at their own sizes and with default options, and exits with 1 if one fails.
"""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import re
import resource
import signal
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from random import Random
from typing import NamedTuple

from dsmc import Mistakes, Options
from dsmc.base.frozen import replace
from dsmc.frontend.typecheck.models import ExpectProperty
from tests.support.declared import check
from tests.support.laws import corpus
from tests.support.laws.law import AGREES, differ, skip
from tests.support.laws.respelling import expressions
from tests.support.laws.respelling.comparison import Step
from tests.support.laws.respelling.outline import Outline, strip_comments
from tests.support.laws.respelling.rewrite import Rewrite
from tests.support.laws.respelling.units import SCALE_DURATIONS, WIDEN_TYPE
from tests.support.laws.rewriting import join_assertions
from tests.support.laws.subject import RANGE_ERROR, Subject, omit_explanations, open_subject
from tests.support.meaning.outcome import Outcome, describe_rejection

_FACTOR, _FREE_WORK = 5, 1.0
#: The address space of a run, in bytes. A wider type can make one allocation exhaust the machine.
_MEMORY = 6 << 30
_OPTIONS = Options(threads=1, minimise=False)
#: The rewrites of a group are applied in a row, which saves checks.
GROUPS = {"durations": (SCALE_DURATIONS,), "spelling": (WIDEN_TYPE, *expressions.REWRITES)}


class Cost(NamedTuple):
    """The counted work of a check, and what it has decided."""

    work: float
    verdicts: dict[str, str]
    is_finished: bool
    is_as_expected: bool
    #: The codes of the warnings, in the order of the text.
    warnings: tuple[str, ...] = ()


def measure_cost(subject: Subject, text: str, seconds: float) -> Cost:
    """Check a text for some CPU seconds, or without a limit if they are 0. Raises `Mistakes`.

    A limit in the options would change the schedule, and so would an expected count or length.
    """
    job = subject.load(text)
    kept = (replace(e, steps=None) for e in job.expectations if isinstance(e, ExpectProperty))
    job, report = replace(job, expectations=tuple(kept)), None
    with suppress(KeyboardInterrupt), omit_explanations():
        signal.setitimer(signal.ITIMER_PROF, seconds)
        try:
            report = check(job, _OPTIONS)
        finally:
            signal.setitimer(signal.ITIMER_PROF, 0)
    if report is None:
        return Cost(0, {}, is_finished=False, is_as_expected=False)
    verdicts = join_assertions({one.name: one.verdict.value for one in report.results})
    work = sum(entry.work for entry in report.attempts)
    warnings = tuple(warning.code for warning in report.warnings)
    return Cost(work, verdicts, not report.interrupted, not report.surprises, warnings)


def compare_costs(before: Cost, after: Cost, *, has_same_meaning: bool) -> Outcome:
    """Compare the check of a respelt text with that of the original."""
    if not before.is_finished:
        return skip("too large")
    # A finer unit allows more runs. If those change a verdict, they may change the warnings too.
    is_comparable = after.is_finished and not has_same_meaning and after.verdicts == before.verdicts
    if is_comparable and after.warnings != before.warnings:
        return differ("other warnings", f"{after.warnings} instead of {before.warnings}")
    if after.work > max(_FACTOR * before.work, _FREE_WORK):
        more = "" if after.is_finished else "over "
        return differ("more work", f"{more}{after.work:.2f} instead of {before.work:.2f}")
    if not after.is_finished:
        return skip("too large")
    for name, verdict in before.verdicts.items():
        found = after.verdicts.get(name, "missing")
        if verdict not in (found, "unknown") and (has_same_meaning or found == "unknown"):
            return differ(f"{found} instead of {verdict}", name)
    return AGREES


def _draw_steps(subject: Subject, rewrites: Sequence[Rewrite], rng: Random) -> Iterator[Step]:
    text = strip_comments(subject.text)
    imported = "\n".join(map(strip_comments, subject.spec.files.values()))
    for rewrite in rewrites:
        outline = Outline(text, imported, has_range_error=RANGE_ERROR in text)
        if texts := rewrite.list_texts(outline):
            yield Step(rewrite, text, text := rng.choice(texts))


def respell(
    subject: Subject, rewrites: Sequence[Rewrite], rng: Random, seconds: float = 0
) -> Iterator[tuple[list[Step], Outcome]]:
    """Apply rewrites in a row. If a wider type is rejected, try the others alone.

    Unless durations are scaled, the original is checked only if the new text needs more than the free
    work, or misses an expectation.
    """
    if not (steps := list(_draw_steps(subject, rewrites, rng))):
        return
    try:
        after = measure_cost(subject, steps[-1].after, seconds)
    except Mistakes as mistakes:
        yield steps, skip(describe_rejection(mistakes))
        if steps[0].rewrite is WIDEN_TYPE:
            yield from respell(subject, rewrites[1:], rng, seconds)
        return
    is_cheap = after.is_finished and after.is_as_expected and after.work <= _FREE_WORK
    if is_cheap and SCALE_DURATIONS not in rewrites:
        yield steps, AGREES
    else:
        before = measure_cost(subject, steps[0].before, seconds)
        yield steps, compare_costs(before, after, has_same_meaning=SCALE_DURATIONS not in rewrites)


def main() -> int:
    parser = argparse.ArgumentParser(f"python -m {__spec__.name}", description=__doc__)
    parser.add_argument("--only", default="", metavar="REGEX", help="of `GROUP models/FILE:MODEL`")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=10, help="the CPU time of one check")
    options, counts = parser.parse_args(), Counter[str]()
    if resource.getrlimit(resource.RLIMIT_AS)[0] == resource.RLIM_INFINITY:
        resource.setrlimit(resource.RLIMIT_AS, (_MEMORY, _MEMORY))
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGPROF, lambda *_: signal.raise_signal(signal.SIGINT))
    files = (one for one in corpus.list_files().items() if one[0].startswith("models/"))
    for spec in (spec for name, path in files for spec in corpus.read_specs(path, name)):
        for group in (one for one in GROUPS if re.search(options.only, f"{one} {spec.name}")):
            with open_subject(spec) as subject:
                rng = Random(f"{spec.name} {options.seed}")
                for steps, outcome in respell(subject, GROUPS[group], rng, options.seconds):
                    word = "fails" if outcome.differences else outcome.skipped or "agrees"
                    counts[f"{group} {word.partition(':')[0]}"] += 1
                    details = (*outcome.differences, *steps) if outcome.differences else ()
                    print(f"{group} {spec.name}: {word}", *details, sep="\n  ", flush=True)
    print(*(f"{name}: {count}" for name, count in sorted(counts.items())), sep="\n")
    return int(any(name.endswith("fails") for name in counts))


if __name__ == "__main__":
    sys.exit(main())
