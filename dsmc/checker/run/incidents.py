"""What a check does about a reduction that has failed: warn, or raise if reductions are strict."""

from __future__ import annotations

import os

from dsmc.base.defects import STRICT
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import NOWHERE
from dsmc.engine.doubts import Doubt, DoubtKind, ReductionError
from dsmc.reduce.plan import FLAGS, SWITCHES

_WARNINGS = {
    DoubtKind.FAILED_AUDIT: ("D820", "the audit of a reduced search failed"),
    DoubtKind.FAILED_REPLAY: ("D821", "a trace found with reductions does not replay"),
    DoubtKind.EXCEPTION: ("D822", "a reduction failed with an internal error"),
    DoubtKind.GROWTH: ("D823", "a reduction made the state space grow without bound"),
}
#: The codes that reveal a defect in dsmc.
DEFECTS = frozenset(code for kind, (code, _) in _WARNINGS.items() if kind.is_defect)


def warn(doubt: Doubt) -> Diagnostic:
    """Build the warning that the check went on without some reductions, and name the flags that skip them.

    If the variable `STRICT` is set, as in the tests, a bug in a reduction raises `ReductionError` instead.
    """
    if doubt.kind.is_defect and os.environ.get(STRICT):
        raise ReductionError(doubt)
    code, problem = _WARNINGS[doubt.kind]
    titles = ", ".join(SWITCHES[switch].title for switch in doubt.suspects)
    detail = f" ({doubt.detail})" if doubt.detail else ""
    # A switch without help has no flag of its own, and is turned off with the one that it needs.
    flagged_switches = {
        name if SWITCHES[name].help else SWITCHES[name].needs for name in doubt.suspects
    }
    flags = " ".join(flag for flag, switch in FLAGS.items() if switch in flagged_switches)
    advice = f"the verdicts are not affected; `{flags}` avoids the wasted search"
    if doubt.kind.is_defect:
        advice += ". This is a bug in dsmc: please report it"
    return Diagnostic(code, f"{problem}{detail}; continued without {titles}", NOWHERE, help=advice)


def warn_of_proof(detail: str) -> Diagnostic:
    """Return the warning that a proof was discarded because of a defect."""
    message = f"the proof failed its audit and was discarded: {detail}"
    return Diagnostic("D825", message, NOWHERE, help="this is a bug in dsmc: please report it")


def report_failed_proof(error: ReductionError) -> Diagnostic:
    """Return the warning for a defect in a proof, such as a learnt invariant. Raises it under `STRICT`."""
    if os.environ.get(STRICT):
        raise error
    return warn_of_proof(error.doubt.detail)
