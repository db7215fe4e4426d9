"""What a report says about Z3's part in a symbolic search."""

from __future__ import annotations

from typing import Any, NamedTuple

from dsmc.base.plurals import many
from dsmc.checker.ledger import is_witness
from dsmc.checker.options import Report
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.joining import ends_of
from dsmc.ir.names import name_initial_choice, written
from dsmc.ir.system import Param, System
from dsmc.ir.width import list_wide_choices

_HELP = (
    "help: `dsmc manual wide-ranges when-the-result-is-unknown` has remedies,"
    " and `dsmc simulate` can still find bugs"
)


class WideChoice(NamedTuple):
    """A choice that was an unknown, as the user has named it, and the values that it stands for."""

    name: str
    values: str


def list_choices(system: System) -> list[WideChoice]:
    """Return the distinct wide choices of a system."""
    initial = {written(name_initial_choice(v.name)): v.name for v in system.variables}
    named = ((written(choice.name), choice) for choice in list_wide_choices(system))
    choices = (WideChoice(initial.get(name, name), _show_values(choice)) for name, choice in named)
    return list(dict.fromkeys(choices))


def _show_values(choice: Param | s.Pick) -> str:
    """A range whose ends depend on the state is quoted."""
    ends = [end.type for end in ends_of(choice.domain) or ()]
    match ends:
        case [t.Int(low, same_low), t.Int(high, same_high)] if (low, high) == (same_low, same_high):
            return f"{low:,}..{high:,}"
        case [_, _] if text := " ".join(choice.domain.span.text.split()):
            return text
    return t.show(choice.type)


def describe_symbolic(report: Report) -> list[str]:
    """Return the report's line on the symbolic search, if that is the one reported."""
    statistics = report.statistics
    if statistics.engine.name != "symbolic":
        return []
    parts = [many(statistics.states, "symbolic state")]
    branches = "branch" if statistics.pruned == 1 else "branches"
    parts.append(f"Z3 pruned {statistics.pruned:,} {branches}")
    if choices := list_choices(report.system):
        listed = ", ".join(f"`{name}` in {values}" for name, values in choices)
        heading = "holds for every" if _holds_for_all_values(report) else "wide choices:"
        parts.insert(0, f"{heading} {listed}")
    return ["; ".join(parts), *_advise(report)]


def _holds_for_all_values(report: Report) -> bool:
    """`explore while` may cut off values, and a witness shows only that some values exist."""
    results = report.results
    is_complete = report.statistics.complete and report.system.within == x.TRUE
    has_only_witnesses = bool(results) and all(is_witness(result.prop) for result in results)
    holds = all(result.verdict is Verdict.HOLDS for result in results)
    return is_complete and holds and not has_only_witnesses


def _advise(report: Report) -> list[str]:
    """Say what to do about an operation that the engine cannot handle."""
    causes = (cause_of(result.note) for result in report.results)
    return [_HELP] if Cause.UNSUPPORTED in causes else []


def list_symbolic_data(report: Report) -> dict[str, Any]:
    """Return the keys of a JSON report for the symbolic search, if that is the one reported."""
    statistics = report.statistics
    if statistics.engine.name != "symbolic":
        return {}
    choices = [choice._asdict() for choice in list_choices(report.system)]
    counts = {
        "states": statistics.states,
        "pruned": statistics.pruned,
        "pruned_by_intervals": statistics.pruned_by_intervals,
        "queries": statistics.queries,
    }
    return {"symbolic": {"choices": choices, **counts}}
