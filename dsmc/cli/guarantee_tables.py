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
#: The guarantees that mainly serve as stricter readings of others.
_STRICTER_READINGS = ("serializable_effects", "no_lost_effect", "no_uncommitted_read")


def list_guarantee_tables() -> dict[str, dict[str, str]]:
    """Return the generated blocks by page and marker."""
    in_specs = [row for row in DECLARATIONS if not row.is_for_recordings]
    levels = list_declarations(Subject.TRANSACTIONS, Family.ISOLATION)
    anomalies = list_declarations(Subject.TRANSACTIONS, Family.ANOMALY)
    operations = [row for row in in_specs if row.subject is Subject.OPERATIONS]
    variants = [row for row in in_specs if _is_rare_variant(row)]
    events = [row for row in in_specs if row not in (*operations, *levels, *anomalies, *variants)]
    stated: _Columns = {"Guarantee": _render_call, "Requirement": _render_requirement}
    named: _Columns = {"Name": lambda row: f"`{row.name}`", "Definition": lambda row: row.meaning}
    cited: _Columns = {"Implies": _render_implied, "Source": lambda row: row.source}
    return {
        "reference/guarantees.md": {
            "operations": _render_declarations(operations, stated | cited),
            "events": _render_declarations(events, stated | cited),
            "levels": _render_declarations(
                [row for row in levels if row in in_specs], named | cited
            ),
            "further levels": _render_declarations(
                [row for row in levels if row.is_for_recordings], named
            ),
            "anomalies": _render_declarations(anomalies, named | {"Source": cited["Source"]}),
            "variants": _render_declarations(variants, stated | cited),
        },
        "histories.md": {
            "workloads": _render_declarations(
                list_declarations(Subject.OPERATIONS, Family.WORKLOAD), named
            ),
        },
    }


def _is_rare_variant(declaration: Declaration) -> bool:
    is_commit_clause = declaration.subject is Subject.COMMIT and bool(declaration.variant)
    return is_commit_clause or declaration.name in _STRICTER_READINGS


def _render_declarations(declarations: Iterable[Declaration], columns: _Columns) -> str:
    lines = [f"| {' | '.join(columns)} |", "|---" * len(columns) + "|"]
    for declaration in declarations:
        lines.append(f"| {' | '.join(render(declaration) for render in columns.values())} |")
    return "\n".join(lines) + "\n"


def _render_call(declaration: Declaration) -> str:
    arguments = filter(None, (_HISTORIES[declaration.subject], declaration.variant))
    return f"`{declaration.name}({', '.join(arguments)})`"


def _render_requirement(declaration: Declaration) -> str:
    when = "On every fair run" if declaration.is_temporal else "At rest"
    progress = (
        declaration.progress
        and f"*{when}:* {declaration.progress[0].lower()}{declaration.progress[1:]}"
    )
    return ". ".join(filter(None, (declaration.safety, progress)))


def _render_implied(declaration: Declaration) -> str:
    return ", ".join(f"`{title.replace(' ', '_')}`" for title in declaration.implies)
