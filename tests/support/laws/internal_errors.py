"""The law that a check of a valid spec meets no internal error, not even one that it contains.

It needs no oracle, so it also applies to the specs that are too large for the other laws. Those take the
paths that small specs never reach: merged messages, proofs, and the explanations of an unknown result.
"""

from __future__ import annotations

from dsmc import Limits
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from tests.support.laws.law import AGREES, Law, differ
from tests.support.laws.subject import ORDINARY, strip_model

#: The warnings of a defect in a reduction, in a proof, or in an explanation.
_CONTAINED_ERRORS = ("D820", "D821", "D822", "D825", "D847")
_AS_BY_USERS = replace(ORDINARY, limits=Limits(states=10_000))


def check_without_errors(subject, _):
    """An error that is not contained raises, which fails any law."""
    report = check(strip_model(subject.job), _AS_BY_USERS)
    errors = [warning for warning in report.warnings if warning.code in _CONTAINED_ERRORS]
    for error in errors:
        yield differ(f"contained error {error.code}", error.message)
    if not errors:
        yield AGREES


LAWS = [
    Law(
        "internal-errors",
        "An ordinary check of a spec of any size meets no internal error, not even a contained one.",
        check_without_errors,
        rate=0.3,
        takes_large_specs=True,
    )
]
