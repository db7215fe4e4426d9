"""The text of the progress line: figures first, and only as many fields as fit."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.base.diagnostics.render import count_columns
from dsmc.base.plurals import many

if TYPE_CHECKING:
    from dsmc.engine.progress import Progress

#: The fields in the order in which a narrow terminal gives them room.
_IMPORTANCE = ("states", "depth", "time", "note", "phase", "frontier", "memory", "model")


def list_figures(search: Progress | None, elapsed: float, memory: int) -> dict[str, str]:
    """Return the counts of the running search, if any, and then the time and memory used."""
    figures = {}
    if search and search.states:
        figures = {
            "states": f"{many(search.states, 'state')} in this search",
            "depth": f"depth {search.depth:,}",
            "frontier": f"frontier {search.frontier:,}" if search.frontier else "",
        }
    minutes, seconds = divmod(int(elapsed), 60)
    time = f"{minutes} min {seconds} s" if minutes else f"{seconds} s"
    return figures | {"time": time, "memory": f"{memory >> 20:,} MiB"}


def join_fields(fields: dict[str, str], width: float) -> str:
    """Return the most important fields that fit in a width, in their given order."""

    def join(names: list[str]) -> str:
        return ", ".join(text for name, text in fields.items() if text and name in names)

    kept: list[str] = []
    for name in _IMPORTANCE:
        if count_columns(join([*kept, name])) <= width:
            kept.append(name)
    return join(kept)
