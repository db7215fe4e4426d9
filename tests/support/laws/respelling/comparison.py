"""Applies several rewrites in a row, and compares the verdicts of the first text and the last.

That costs one further check for a spec. Only if the verdicts differ are the texts in between checked, to
find the rewrite that changed them.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from difflib import ndiff
from random import Random

from dsmc import Mistakes
from tests.support.laws.law import Law, confirm, differ
from tests.support.laws.respelling.excuses import find_excuse
from tests.support.laws.respelling.outline import Outline, strip_comments
from tests.support.laws.respelling.rewrite import Rewrite
from tests.support.laws.respelling.table import REWRITES
from tests.support.laws.rewriting import join_assertions
from tests.support.laws.subject import (
    MAX_STATES,
    RANGE_ERROR,
    Subject,
    list_verdicts,
    omit_explanations,
)
from tests.support.meaning.outcome import Outcome, describe_rejection
from tests.support.meaning.rewrites import edit_text

#: A rewrite that adds steps is given room for so many times the states.
_GROWTH = 6
#: A report omits these if no statement can violate them.
_IMPLICIT = ("assertions", "no_deadlock")


@dataclass(frozen=True)
class Step:
    """One application of a rewrite."""

    rewrite: Rewrite
    before: str
    after: str

    def __str__(self) -> str:
        lines = ndiff(self.before.splitlines(), self.after.splitlines())
        added = (line[1:].strip() for line in lines if line.startswith("+"))
        return f"after {self.rewrite.name} wrote: {' / '.join(filter(None, added))}"


def outline_spec(subject: Subject, text: str | None = None) -> Outline:
    """Return the outline of a spec, or of a text that respells it."""
    imported = "\n".join(map(strip_comments, subject.spec.files.values()))
    has_range_error = subject.verdicts[RANGE_ERROR] != "holds"
    return Outline(text or strip_comments(subject.text), imported, has_range_error=has_range_error)


def draw_steps(subject: Subject, rewrites: Iterable[Rewrite], rng: Random) -> list[Step]:
    """Apply a sample of the rewrites in a random order, each at a random place.

    Those outside the sample are tried only as long as nothing has applied.
    """
    is_drawn = {rewrite: rng.random() < rewrite.rate for rewrite in rewrites}
    order = sorted(is_drawn, key=lambda rewrite: (not is_drawn[rewrite], rng.random()))
    outline, steps = outline_spec(subject), []
    has_room = subject.report.statistics.states * _GROWTH <= MAX_STATES
    for rewrite in order:
        if steps and not is_drawn[rewrite]:
            break
        if (has_room or not rewrite.adds_steps) and (
            changes := list(rewrite.list_changes(outline))
        ):
            steps.append(Step(rewrite, outline.text, edit_text(outline.text, rng.choice(changes))))
            outline = outline_spec(subject, steps[-1].after)
            has_room &= not rewrite.adds_steps
    return steps


def decide(subject: Subject, text: str) -> dict[str, str]:
    """Return the verdicts of a text, which may be the spec without its comments. Raises `Mistakes`."""
    with omit_explanations():
        report = subject.report if text == strip_comments(subject.text) else subject.check(text)
    verdicts = join_assertions(list_verdicts(report))
    return verdicts if report.is_limited else dict.fromkeys(_IMPLICIT, "holds") | verdicts


def _compare_ends(subject: Subject, steps: Sequence[Step]) -> Iterator[Outcome]:
    """Compare each verdict before the first step with that after the last.

    Only for a single step is a difference described, and an excuse for it sought.
    """
    before, last = steps[0].before, steps[-1]
    try:
        expected, found = decide(subject, before), decide(subject, last.after)
    except Mistakes as mistakes:
        yield differ(f"{last.rewrite.name}: rejected", f"{describe_rejection(mistakes)} {last}")
        return
    for name, verdict in expected.items():
        outcome = confirm(
            found.get(name, "unknown" if name in _IMPLICIT else "missing"), verdict, name
        )
        if not outcome.differences or len(steps) > 1:
            yield outcome
        elif name in found and (
            excuse := find_excuse(subject, name, before, last.after, held=verdict == "holds")
        ):
            yield Outcome(rules=(f"another verdict, with {excuse}",))
        else:
            yield differ(f"{last.rewrite.name}: {outcome.differences[0].kind}", f"{name} {last}")


def _has_difference(outcomes: Iterable[Outcome]) -> bool:
    return any(outcome.differences for outcome in outcomes)


def compare_steps(subject: Subject, steps: Sequence[Step]) -> list[Outcome]:
    """Return the outcomes of successive steps, up to the first that fails.

    The `rules` of an outcome name the rewrites that it covers.
    """
    outcomes = list(_compare_ends(subject, steps))
    if len(steps) == 1 or not _has_difference(outcomes):
        names = [step.rewrite.name for step in steps]
        return [replace(outcome, rules=(*names, *outcome.rules)) for outcome in outcomes]
    middle = len(steps) // 2
    first = compare_steps(subject, steps[:middle])
    return first if _has_difference(first) else first + compare_steps(subject, steps[middle:])


def respell(subject: Subject, rng: Random) -> Iterator[Outcome]:
    """Equivalent spellings have the same verdicts, or dsmc names the cause."""
    if steps := draw_steps(subject, REWRITES.values(), rng):
        yield from compare_steps(subject, steps)


LAWS = (
    Law(
        "respelling",
        "Equivalent spellings get the same verdicts, or dsmc names the cause.",
        respell,
        rate=0.5,
        rules=tuple(REWRITES),
        reads_traces=False,
    ),
)
