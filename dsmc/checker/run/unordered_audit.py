"""The audit of the unordered network as an over-approximation of FIFO links (see `checker.audit`)."""

from __future__ import annotations

import time

from dsmc.checker.plan.requests import Reason
from dsmc.checker.plan.unordered import LABEL, PRESERVED
from dsmc.checker.results import LogEntry
from dsmc.checker.run.incidents import warn
from dsmc.checker.run.runner import Runner
from dsmc.engine.doubts import ReductionError
from dsmc.engine.stop import catch_stop
from dsmc.frontend.lower import lower
from dsmc.ir import system as y
from dsmc.ir.protocol import Program
from dsmc.reduce.interface import Applied, ByEvents, Reduced, list_names


def audit_unordered(runner: Runner, length: int, source: y.System, program: Program) -> bool:
    """Test that `program`, on an unordered network, can follow random runs of the FIFO system `source`.

    Return whether it can, and warn if not. `length` is a factor for the number of random steps.
    """
    from dsmc.checker.audit.effort import scale_effort
    from dsmc.checker.audit.reductions import audit_reductions

    began = time.perf_counter()
    try:
        with catch_stop(runner.notice) as caught:
            part = _describe_as_reduction(source, lower(program))
            tested = audit_reductions([part], length * scale_effort(source))
            doubt = tested.doubt
    except ReductionError as error:
        doubt = error.doubt
    if caught.reason:  # a limit or Ctrl-C has ended the test
        return False
    if doubt:
        runner.add_warning(warn(doubt))

    outcome = f"failed: {doubt.detail}" if doubt else f"passed: {tested}"
    name = Reason.AUDIT.value
    seconds = time.perf_counter() - began
    runner.log.append(LogEntry(name, name, LABEL, seconds, prepared=outcome))
    return not doubt


def _describe_as_reduction(source: y.System, unordered: y.System) -> Reduced:
    """Describe the change of network as a reduction, so that the audit of reductions can test it."""
    preserved = [prop for prop in source.properties if isinstance(prop, PRESERVED)]
    if len(unordered.observers) < len(source.observers):
        # A missing observer may cause a range error, so the plan takes no proof that there is none.
        preserved = [prop for prop in preserved if not isinstance(prop, y.NoError)]
    proves = list_names(preserved)
    record = Applied(
        ("quorums",), source, ByEvents(), proves, exact=frozenset(), shortest=frozenset()
    )
    return Reduced(unordered, (record,))
