"""Settles the doubts about a spec that need a search, and that can make logs pass wrongly.

Most such doubts say that the spec lacks runs of the design, as when a fault can never occur. Logs that need
such a run diverge, so they do not pass anyway. But some say that a guarantee is blind to what happens in
a run, as when it ignores a vote. It is then just as blind on the run that matches the logs.
"""

from __future__ import annotations

from dsmc.base.diagnostics import refuse_errors
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import list_unconfirmed_suspects

_OF_GUARANTEES = ("D853", "D865", "D884", "D885", "D886", "D887")
_UNDECIDED = "D849"


def settle_doubts(job: Job) -> str:
    """Raise `Mistakes` for a doubt that a search confirms. Return why one stays open, if one does."""
    suspected = (suspect.warning for suspect in list_unconfirmed_suspects(job))
    places = {warning.span for warning in suspected if warning.code in _OF_GUARANTEES}
    if not places:
        return ""
    from dsmc.checker.readings.decide import add_readings
    from dsmc.checker.review.warnings import find_warnings

    found = find_warnings(job, add_readings=add_readings)
    refuse_errors(warning for warning in found if warning.code in _OF_GUARANTEES)
    for warning in found:
        if warning.code == _UNDECIDED and warning.span in places:
            return f"{warning.message} ({warning.span}: {warning.label})"
    return ""
