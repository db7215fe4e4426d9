"""Confirms the pitfalls that matter only to a guarantee which an analysis has added to a spec.

Example: a reader delivers its buffer with `for m in held`, and the spec states no property. No verdict of a
check depends on the order of that loop. But `dsmc classify` finds that `fifo_order` holds, and that does.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Options
from dsmc.checker.review.hazards.pitfalls import WrittenVerdict, confirm
from dsmc.checker.review.hazards.searches import Searches
from dsmc.checker.review.set_order import suspect_loops
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import list_properties
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import list_unconfirmed_suspects
from dsmc.ir.expr import TRUE
from dsmc.ir.history import Promise
from dsmc.ir.system import Invariant


def doubt_added_guarantees(job: Job, holding: Sequence[Promise]) -> Iterator[Diagnostic]:
    """Yield each pitfall whose safe form violates a guarantee that holds with the faults of a job."""
    if not holding:
        return
    suspects = [suspect for suspect in list_unconfirmed_suspects(job) if suspect.safe_form]
    suspects += suspect_loops(job, None)

    names = (name for promise in holding for name in list_properties(unchosen(job), promise))
    known = [WrittenVerdict(Invariant(name, TRUE), Verdict.HOLDS) for name in names]
    check = CheckContext(job, Options(), Runner(Limits()))
    searches = Searches(check, is_decisive=True, guarantees=holding)
    yield from confirm(suspects, known, searches)
    yield from searches.undecided
