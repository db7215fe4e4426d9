"""The law that respelling a faulty spec keeps its warnings.

It covers the pitfalls that no search confirms. For those, the warning is a user's only protection.
"""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from dsmc.frontend.compile import program_of
from dsmc.frontend.pitfalls import list_suspects
from tests.support.laws.law import AGREES, Law, differ
from tests.support.laws.respelling.comparison import Step, decide, draw_steps
from tests.support.laws.respelling.table import REWRITES
from tests.support.laws.subject import Subject
from tests.support.meaning.outcome import Outcome


def list_codes(subject: Subject, text: str) -> set[str]:
    """Return the codes of the warnings that a text gets without a search."""
    suspects = list_suspects(program_of(subject.load(text)))
    certain = [suspect for suspect in suspects if not (suspect.situation or suspect.safe_form)]
    return {suspect.warning.code for suspect in certain}


def compare_warnings(subject: Subject, step: Step) -> Outcome:
    """A warning may go only together with a verdict, and the law `respelling` judges that change."""
    lost = list_codes(subject, step.before) - list_codes(subject, step.after)
    if lost and decide(subject, step.before) == decide(subject, step.after):
        return differ(f"{step.rewrite.name}: loses {min(lost)}", str(step))
    return AGREES


def keep_warnings(subject: Subject, rng: Random) -> Iterator[Outcome]:
    """Each of several rewrites in a row keeps the warnings."""
    if list_codes(subject, subject.text):
        for step in draw_steps(subject, REWRITES.values(), rng):
            yield compare_warnings(subject, step)


LAWS = (
    Law(
        "respelled-warnings",
        "Respelling a faulty spec keeps its warnings.",
        keep_warnings,
        reads_traces=False,
    ),
)
