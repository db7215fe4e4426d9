"""Accepts the counts that earlier releases gave, where they differ from today's.

Releases up to 0.8.0 missed some behaviours, and in 0.4.0 a process took a step to test a constant condition
with a function, a set or a quantifier. An `expect` line may therefore state other numbers of states or steps
than a check finds now. Such a line is compared with a further check, which lowers the spec in the earlier
way. Verdicts never come from that check.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.expectations import describe_count, surprises_in
from dsmc.checker.limited import enforce_limits
from dsmc.checker.nested import CheckContext, run_nested
from dsmc.checker.nested.purposes import CheckPurpose
from dsmc.checker.options import Options
from dsmc.checker.results import Surprise
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import ProgramVariant
from dsmc.engine.stop import catch_stop
from dsmc.frontend.earlier_release import revert_to_0_8, revert_to_0_9, revert_to_0_11
from dsmc.frontend.project import Job
from dsmc.frontend.variants import Rewrite, derive
from dsmc.ir.protocol import Program, Release


class Comparison(NamedTuple):
    """The expectations that are still unmet, and a note on each that an earlier count has met."""

    surprises: tuple[Surprise, ...]
    notes: tuple[str, ...] = ()
    interrupted: bool = False


class _Release(NamedTuple):
    """A release, how it differed from the releases after it, and how to lower a spec as it did."""

    version: str
    difference: str
    rewrite: Rewrite


def _revert_to(release: Release, program: Program) -> Program:
    """Return the program that is lowered as a release before 0.8.0 did."""
    return replace(revert_to_0_8(program), lowered_as=release)


#: The newest first.
_RELEASES = (
    _Release(
        "0.11.0",
        "missed the timeouts of calls to a blocked server, and cut other links of some clients",
        revert_to_0_11,
    ),
    _Release(
        "0.9.0",
        "allowed no event after an abort and no mirror that lags, and cut other links of clients",
        revert_to_0_9,
    ),
    _Release(
        "0.8.0",
        "judged each recovery alone, and let more clients reach both sides of a partition",
        revert_to_0_8,
    ),
    _Release(
        "0.7.0",
        "missed some `shared` steps, cycles of deadlines and unanswered requests",
        partial(_revert_to, Release.V0_7),
    ),
    _Release(
        "0.6.0",
        "missed some behaviours of this spec",
        partial(_revert_to, Release.V0_6),
    ),
    _Release(
        "0.4.0",
        "took a step to test a constant condition",
        partial(_revert_to, Release.V0_4),
    ),
)


def accept_earlier_counts(job: Job, surprises: Sequence[Surprise], options: Options) -> Comparison:
    """Accept each `expect` line whose number of states or steps is what an earlier release would find.

    `surprises` are the unmet expectations. The spec is checked again as each release compiled it, newest
    first. Return those that stay unmet, and a note for each of the others. A limit makes them unknown.
    """
    comparison = Comparison(tuple(surprises))
    notes: list[str] = []
    last_rewrite: Rewrite | None = None
    for release in _RELEASES:
        comparison = _accept_counts_of(job, comparison.surprises, options, release, last_rewrite)
        notes += comparison.notes
        if comparison.interrupted:
            break
        last_rewrite = release.rewrite
    return comparison._replace(notes=tuple(notes))


def _accept_counts_of(
    job: Job,
    surprises: Sequence[Surprise],
    options: Options,
    release: _Release,
    last_rewrite: Rewrite | None,
) -> Comparison:
    """Remove the unmet expectations whose counts are right if the spec is compiled as `release` did.

    `last_rewrite` compiles the spec as in the previous comparison. None stands for the present version.
    """
    counts = set(map(describe_count, job.expectations))
    miscounts = [
        surprise for surprise in surprises if surprise.expected in counts and not surprise.unknown
    ]
    if not miscounts:
        return Comparison(tuple(surprises))
    # What the earlier release would leave unmet. If it cannot compile the spec, that is every miscount.
    earlier: Sequence[Surprise] = miscounts
    with catch_stop() as caught, enforce_limits(options.limits), suppress(Mistakes):
        earlier = _compare_earlier(job, miscounts, options, release.rewrite, last_rewrite)
    if caught.reason:
        earlier = [replace(surprise, unknown=True) for surprise in miscounts]

    unmet = []
    notes = []
    for surprise in surprises:
        unmet_earlier = [other for other in earlier if _is_same_subject(surprise, other)]
        was_wrong_too = not all(other.unknown for other in unmet_earlier)
        if surprise not in miscounts or was_wrong_too:
            unmet.append(surprise)
        elif unmet_earlier:  # and all of them are unknown
            stopped = f"a limit stopped the comparison with the count of dsmc {release.version}"
            found = f"{surprise.found}, and {stopped}"
            unmet.append(replace(surprise, found=found, unknown=True))
        else:
            notes.append(
                f"`expect {surprise.expected}` is met as dsmc {release.version} counted, which"
                f" {release.difference}; the result is now {surprise.found}"
            )
    return Comparison(tuple(unmet), tuple(notes), caught.is_interrupt)


def _is_same_subject(miscount: Surprise, other: Surprise) -> bool:
    """Return whether an unmet expectation of the earlier check is about the same line as a wrong count.

    It also is if the property has another verdict there: `violated in 5 steps` then fails as `violated`.
    """
    is_of_verdict = bool(other.property) and miscount.expected.startswith(f"{other.expected} in ")
    return other.expected == miscount.expected or is_of_verdict


def _compare_earlier(
    job: Job,
    miscounts: list[Surprise],
    options: Options,
    earlier: Rewrite,
    last_rewrite: Rewrite | None,
) -> Sequence[Surprise]:
    """Check a spec as an earlier release compiled it, and return the expectations that are unmet there.

    If `earlier` gives the same system as `last_rewrite`, which gave the `miscounts`, no search is needed.
    """
    names = tuple(surprise.property for surprise in miscounts)
    # A count of states names no property, and needs the same selection as the original check.
    selected = names if all(names) else options.properties or None
    variant = derive(job, properties=selected, rewrite=earlier)
    if variant.system == derive(job, properties=selected, rewrite=last_rewrite).system:
        return miscounts
    # The expectations stay, because a search gives exact counts only if the job asks for them.
    compiled = ProgramVariant.compile(variant)._replace(job=job)
    runner = Runner(options.limits)
    report = run_nested(CheckContext(job, options, runner), compiled, CheckPurpose.EARLIER_COUNTS)
    if runner.interrupted:
        raise KeyboardInterrupt
    known = tuple(prop.name for prop in variant.system.properties)
    return surprises_in(job, report.results, report.statistics, known)
