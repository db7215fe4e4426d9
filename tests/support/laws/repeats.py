"""The law that a guess about what repeats changes no verdict, whether it is right or wrong."""

from __future__ import annotations

import re
from unittest import mock

from dsmc.base.frozen import replace
from dsmc.checker.api import program_of
from dsmc.ir.protocol import NetworkKind
from tests.support.declared import check
from tests.support.laws.law import Law, compare_verdicts
from tests.support.laws.subject import ORDINARY, list_verdicts, strip_model

_ENDLESS = re.compile(r"const ENDLESS = true;?")
_MERGED_GUESS = "dsmc.checker.plan.variants.unbounded.list_resent_kinds"
_ENDLESS_GUESS = "dsmc.checker.inputs.endless_calls.list_repeated_kinds"


def check_guesses(subject, rng):
    """Compare a check that guesses nothing with the ordinary one, and with one that guesses at random."""
    job = strip_model(subject.job)
    report = subject.ordinary_report
    if _ENDLESS.search(subject.text) and "CALLS" not in subject.text:  # leave it to be inferred
        job = strip_model(subject.load(_ENDLESS.sub("", subject.text)))
        report = check(job, ORDINARY, on_smaller=None)
    has_inferred_calls = program_of(report.job).call_instances != program_of(job).call_instances
    if not (report.shortcut or has_inferred_calls):
        return

    expected = _check_with_guess(job, frozenset(), ORDINARY)
    decided = {name: verdict for name, verdict in expected.items() if verdict != "unknown"}
    yield from compare_verdicts(decided, list_verdicts(report), "with the program's repeats")

    messages = (m for m in program_of(job).messages if m.network is not NetworkKind.SYNCHRONOUS)
    guess = frozenset(message.kind.name for message in messages if rng.random() < 0.5)
    options = rng.choice((ORDINARY, replace(ORDINARY, engine="c", compiler="", threads=2)))
    found = _check_with_guess(job, guess, options)
    yield from compare_verdicts(decided, found, f"with the guess {sorted(guess)}")


def _check_with_guess(job, guess, options):
    with (
        mock.patch(_MERGED_GUESS, return_value=guess),
        mock.patch(_ENDLESS_GUESS, lambda _, known: guess.union(known)),
    ):
        return list_verdicts(check(job, options, on_smaller=None))


LAWS = (
    Law(
        "guessed-repeats",
        "A guess about which messages and calls repeat changes no verdict.",
        check_guesses,
        max_skipped=0.3,
        rate=5.0,
    ),
)
