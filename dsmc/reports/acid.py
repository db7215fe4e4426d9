"""The lines of a report that give the verdict of `guarantee acid(tx)`, letter by letter."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.checker.results import Result
from dsmc.checker.review.unseen_rows import list_unseen_rows
from dsmc.engine.outcome import WORST_FIRST
from dsmc.ir.system import Invariant, Quiescent, System
from dsmc.reports.document import brief

#: The released name.
describe_unseen_rows = list_unseen_rows

_ASSUMED = "assumed by the component `Database`"


def describe_acid(system: System, results: Sequence[Result]) -> Iterator[str]:
    """Yield the four letters of each `acid` guarantee. The spec's own properties are its consistency."""
    by_name = {result.name: result for result in results}
    verdicts: dict[str, dict[str, str]] = {}
    for observer in system.observers:
        promise = observer.promise
        own = [by_name[name] for name in reversed(observer.properties) if name in by_name]
        if promise.stated_by == "acid" and own:
            of_history = verdicts.setdefault(promise.history, {})
            of_history[promise.guarantee] = brief(_find_worst(own))
            if observer.history.is_database:
                of_history["atomicity"] = of_history["durability"] = _ASSUMED

    for history, of_history in verdicts.items():
        yield f"acid({history}):"
        yield f"  A  atomicity    {of_history.get('atomicity', 'not checked')}"
        yield f"  C  consistency  {_describe_consistency(system, results)}"
        yield f"  I  isolation    {of_history.get('serializable', 'not checked')}"
        yield f"  D  durability   {of_history.get('durability', 'not checked')}"


def _find_worst(results: Sequence[Result]) -> Result:
    return min(results, key=lambda result: WORST_FIRST.index(result.verdict))


def _describe_consistency(system: System, results: Sequence[Result]) -> str:
    """Return the worst verdict of the spec's properties of states, and the names of those that have it."""
    generated = {name for observer in system.observers for name in observer.properties}
    declared = [result for result in results if result.name not in generated]
    invariants = [result for result in declared if isinstance(result.prop, Invariant | Quiescent)]
    if not invariants:
        return "no invariant was checked"
    worst = _find_worst(invariants)
    names = [result.name for result in invariants if brief(result) == brief(worst)]
    return f"{brief(worst)} ({', '.join(names)})"
