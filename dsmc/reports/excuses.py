"""Words what a property that holds has excused."""

from __future__ import annotations

from typing import Any

from dsmc.checker.results import Excuse, Result


def list_excuse_lines(result: Result) -> list[str]:
    """Return the lines below a verdict. They leave out what a warning says already."""
    lines = [describe_excuse(excuse) for excuse in result.excuses if not excuse.warning]
    if result.excuse_doubt:
        lines.append(result.excuse_doubt)
    return lines


def describe_excuse(excuse: Excuse) -> str:
    """Return a line such as "excuses a run in which …; `guarantee …` forbids that"."""
    if not excuse.statement:
        return f"excuses {excuse.run}; state the requirement with `eventually always`"
    is_guarantee = excuse.statement.startswith(("guarantee ", "no "))
    effect = "forbids that" if is_guarantee else "exposes that"
    return f"excuses {excuse.run}; `{excuse.statement}` {effect}"


def excuses_as_data(result: Result) -> dict[str, Any]:
    """Return the JSON keys of a property that has excuses, or whose search for them was cut short."""
    data: dict[str, Any] = {}
    if result.excuses:
        data["excuses"] = [
            {
                "run": excuse.run,
                "write": excuse.statement or None,
                "warning": excuse.warning or None,
            }
            for excuse in result.excuses
        ]
    if result.excuse_doubt:
        data["excuses_unknown"] = result.excuse_doubt
    return data
