"""Finds the aborts that `available` takes as responses, although a partition may force them.

Example: with `if has_lease { tx.commit } else { tx.abort }`, a node that is cut off aborts every transaction,
and still seems available. An abort is surely voluntary only if what the transaction has read decides it.
The warnings come from the analysis that classifies the aborts for lowering, so the two cannot disagree.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.frontend.guarantees import find_history, find_subject
from dsmc.frontend.lower.requests.aborts import list_unclear_aborts
from dsmc.histories.declarations import Subject
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program


def check_aborts(program: Program, promises: Iterable[Promise]) -> Iterator[Diagnostic]:
    """Warn of unclear aborts, given the guarantees to check under a partition. Needs: no procedures."""
    available = (promise for promise in promises if promise.guarantee == "available")
    histories = {promise.history: find_history(program, promise) for promise in available}
    for name, history in histories.items():
        if find_subject(history) is not Subject.TRANSACTIONS:
            continue
        for abort, test in list_unclear_aborts(program, name):
            notes = (Note(test.span, "this tests more than the transaction has read"),)
            yield Diagnostic(
                "D854",
                "`available` takes this abort as a response, but a partition may force it",
                abort.span,
                "its reason is not stated",
                f"write `{name}.cancel` if the data decides it, or `{name}.refuse` if the node gives up",
                notes if test.span.source.name else (),
            )
