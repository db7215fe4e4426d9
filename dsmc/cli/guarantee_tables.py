"""The manual's tables of guarantees, generated from their declarations."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from dsmc.histories.declarations import (
    DECLARATIONS,
    Declaration,
    Family,
    Subject,
    list_declarations,
)

_Columns = dict[str, Callable[[Declaration], str]]
#: The names of the histories in the manual's examples.
_HISTORIES = {
    Subject.OPERATIONS: "h",
    Subject.TRANSACTIONS: "tx",
    Subject.BROADCAST: "b",
    Subject.COMMIT: "k",
    Subject.SAGA: "s",
    Subject.REPLICAS: "c",
}


def list_guarantee_tables() -> dict[str, dict[str, str]]:
    """Return the generated blocks by page and marker."""
    in_specs = [one for one in DECLARATIONS if not one.is_for_recordings]
    levels = list_declarations(Subject.TRANSACTIONS, Family.ISOLATION)
    anomalies = list_declarations(Subject.TRANSACTIONS, Family.ANOMALY)
    operations = [one for one in in_specs if one.subject is Subject.OPERATIONS]
    events = [one for one in in_specs if one not in (*operations, *levels, *anomalies)]
    stated: _Columns = {"Guarantee": _render_call, "Requirement": _render_requirement}
    named: _Columns = {"Name": lambda one: f"`{one.name}`", "Definition": lambda one: one.meaning}
    cited: _Columns = {"Implies": _render_implied, "Source": lambda one: one.source}
    return {
        "guarantees.md": {
            "operations": _render_table(operations, stated | cited),
            "events": _render_table(events, stated | cited),
            "levels": _render_table([one for one in levels if one in in_specs], named | cited),
            "anomalies": _render_table(anomalies, named | {"Source": cited["Source"]}),
        },
        "histories.md": {
            "workloads": _render_table(
                list_declarations(Subject.OPERATIONS, Family.WORKLOAD), named
            ),
        },
        "design/isolation.md": {
            "levels": _render_table([one for one in levels if one.is_for_recordings], named),
        },
    }


def _render_table(declarations: Iterable[Declaration], columns: _Columns) -> str:
    lines = [f"| {' | '.join(columns)} |", "|---" * len(columns) + "|"]
    for one in declarations:
        lines.append(f"| {' | '.join(render(one) for render in columns.values())} |")
    return "\n".join(lines) + "\n"


def _render_call(one: Declaration) -> str:
    arguments = filter(None, (_HISTORIES[one.subject], one.variant))
    return f"`{one.name}({', '.join(arguments)})`"


def _render_requirement(one: Declaration) -> str:
    when = "On every fair run" if one.is_temporal else "At quiescence"
    progress = one.progress and f"*{when}:* {one.progress[0].lower()}{one.progress[1:]}"
    return ". ".join(filter(None, (one.safety, progress)))


def _render_implied(one: Declaration) -> str:
    return ", ".join(f"`{title.replace(' ', '_')}`" for title in one.implies)
