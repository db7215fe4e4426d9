"""The lines of a report that give the verdict of `guarantee acid(tx)`, letter by letter."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.checker.results import Result
from dsmc.engine.outcome import WORST_FIRST
from dsmc.ir import types as t
from dsmc.ir.history import RECOVER
from dsmc.ir.system import Invariant, Observer, System
from dsmc.reports.document import brief

_ASSUMED = "assumed by the component `Database`"


def describe_acid(system: System, results: Sequence[Result]) -> Iterator[str]:
    """Yield the four letters of each `acid` guarantee. The spec's invariants are its consistency."""
    by_name = {result.name: result for result in results}
    verdicts: dict[str, dict[str, str]] = {}
    for observer in system.observers:
        promise = observer.promise
        if promise.stated_by == "acid" and promise.property in by_name:
            of_history = verdicts.setdefault(promise.history, {})
            of_history[promise.guarantee] = brief(by_name[promise.property])
            if observer.history.is_database:
                of_history["atomicity"] = of_history["durability"] = _ASSUMED

    for history, of_history in verdicts.items():
        yield f"acid({history}):"
        yield f"  A  atomicity    {of_history.get('atomicity', 'not checked')}"
        yield f"  C  consistency  {_describe_consistency(system, results)}"
        yield f"  I  isolation    {of_history.get('serializable', 'not checked')}"
        yield f"  D  durability   {of_history.get('durability', 'not checked')}"


def _describe_consistency(system: System, results: Sequence[Result]) -> str:
    """Return the worst verdict of the invariants, and the names of those that have it."""
    generated = {name for observer in system.observers for name in observer.properties}
    declared = [result for result in results if result.name not in generated]
    invariants = [result for result in declared if isinstance(result.prop, Invariant)]
    if not invariants:
        return "no invariant was checked"
    worst = min(invariants, key=lambda result: WORST_FIRST.index(result.verdict))
    names = [result.name for result in invariants if brief(result) == brief(worst)]
    return f"{brief(worst)} ({', '.join(names)})"


def describe_partial_recoveries(system: System) -> Iterator[str]:
    """Yield a reminder of what is not checked, for each history whose recoveries may omit keys."""
    names = [observer.history.name for observer in system.observers if _may_omit_keys(observer)]
    for name in dict.fromkeys(names):
        yield (
            f"each `{name}.recover` is judged alone, on the keys that it lists;"
            " see `dsmc manual guarantees acid`"
        )


def _may_omit_keys(observer: Observer) -> bool:
    for occasion in observer.occasions:
        if (occasion.kind, occasion.method) == ("does", RECOVER):
            all_keys, _ = observer.history.get_row_types()
            keys, values = t.parts(occasion.types[-1])
            if keys != all_keys or t.is_entry(values):
                return True
    return False
