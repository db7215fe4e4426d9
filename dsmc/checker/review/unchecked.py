"""Says which progress a guarantee does not require, and what would check it.

Example: `fifo_order` holds if the receiver drops every message. That satisfies the definition, so the
verdict stands, but a note names `reliable`. It comes from the guarantee's declaration, and needs no search.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.guarantees import find_parts
from dsmc.frontend.prelude.library import is_prelude
from dsmc.histories.declarations.model import Unchecked
from dsmc.ir import system as y
from dsmc.ir.history import History
from dsmc.ir.protocol import Program


def list_unchecked_progress(program: Program, results: Iterable[Result]) -> Iterator[Caveat]:
    """Yield a note for each history whose guarantee holds, while nothing checks that it makes progress.

    Example: `fifo_order` holds even if every message is dropped. The `program` has all properties of the
    spec.
    """
    verdicts = {result.name: result.verdict for result in results}
    for history in program.histories:
        promises = [promise for promise in program.promises if promise.history == history.name]
        names = [name for promise in promises for name in promise.list_names()]
        if any(verdicts.get(name) is Verdict.VIOLATED for name in names):
            continue  # the violation comes first

        for promise in promises:
            unchecked = find_parts(program, promise)[0].unchecked
            holds = verdicts.get(promise.property) is Verdict.HOLDS
            if holds and unchecked and not _is_checked(unchecked, history, program):
                remedy = unchecked.remedy.format(history=history.name)
                text = f"{promise.property} does not check that {unchecked.progress}; {remedy}"
                yield Caveat(CaveatKind.ASSUMPTION, text, promise.property, promise.span)
                break


def _is_checked(unchecked: Unchecked, history: History, program: Program) -> bool:
    """Return whether the spec checks that progress itself."""
    if history.is_database:
        return True  # it has no clients, only the spec's own code

    stated = {promise.guarantee for promise in program.promises if promise.history == history.name}
    own = [prop for prop in program.properties if not is_prelude(prop.span.source)]
    has_property = any(isinstance(prop, y.Quiescent | y.Temporal) for prop in own)
    return has_property or not stated.isdisjoint(unchecked.guarantees)
