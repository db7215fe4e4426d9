"""The list of enabled steps: each stands in it once, and no two read the same.

Example: a queue duplicates an item, and the copy arrives at once or later. Both steps read
"jobs: duplicate 1", so each also says how it leaves the rows of the state panel in which they differ.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.analyses.explorer.calls import CallLabels
from dsmc.analyses.explorer.keys import is_of_no_node
from dsmc.analyses.explorer.paths import Move, Path
from dsmc.backends.codec import decode
from dsmc.backends.python.machine import PythonMachine
from dsmc.ir import stmt as s
from dsmc.ir.names import was_own, written
from dsmc.ir.show import show
from dsmc.traces.page.document import Data
from dsmc.traces.page.trace_view import locate, show_rows, view_step
from dsmc.traces.replay import preview_steps
from dsmc.traces.wording.titles import where

#: Some values by their names, both as text.
_Facts: TypeAlias = dict[str, str]


class _Row(NamedTuple):
    """A line of the list, with the first of the moves that it stands for."""

    move: Move
    view: Data


def list_enabled(machine: PythonMachine, path: Path, moves: Sequence[Move]) -> list[Data]:
    """Return the views of the moves at the end of a path, each with the `digests` that it stands for."""
    previews = preview_steps(machine, path.states[0], path.steps, [move.step for move in moves])
    rows: dict[object, _Row] = {}
    for move, trace in zip(moves, previews, strict=True):
        view = CallLabels(trace).shorten_step(view_step(trace, trace.steps[-1]))
        if is_of_no_node(move.step):
            view["lane"] = None
        view |= {"key": move.key.to_json(), "digests": [], "source": locate(where(move.step))}

        failed_assertions = tuple(e.text for e in move.step.events if e.kind == "assert")
        identity = (_read_view(view), move.step.target, failed_assertions)
        row = rows.setdefault(identity, _Row(move, view))
        row.view["digests"].append(move.key.digest)

    def show_state(move: Move) -> _Facts:
        target = move.step.target
        return {} if target is None else show_rows(machine.system, machine.decode(target))

    for list_facts in (show_state, _show_picks):
        for alike in _group_alike(list(rows.values())):
            _add_differences(alike, list_facts)
    for alike in _group_alike(list(rows.values())):
        for number, row in enumerate(alike, start=1):
            row.view["effects"].append(f"outcome {number} of {len(alike)}")
    return [row.view for row in rows.values()]


def _read_view(view: Data) -> tuple[object, ...]:
    """Return what a reader sees of a step."""
    return view["lane"], str(view["title"]), *map(str, view["effects"])


def _group_alike(rows: Sequence[_Row]) -> Iterator[list[_Row]]:
    """Yield each group of several rows that read the same."""
    groups = defaultdict[object, list[_Row]](list)
    for row in rows:
        groups[_read_view(row.view)].append(row)
    return (group for group in groups.values() if len(group) > 1)


def _add_differences(rows: Sequence[_Row], list_facts: Callable[[Move], _Facts]) -> None:
    """Add to the effects of each row those of its facts that not all of the rows share."""
    facts_by_row = [list_facts(row.move) for row in rows]
    shared = set.intersection(*(set(facts.items()) for facts in facts_by_row))
    for row, facts in zip(rows, facts_by_row, strict=True):
        for name, value in facts.items():
            if (name, value) not in shared:
                row.view["effects"].append(f"{name}: {value}")


def _show_picks(move: Move) -> _Facts:
    facts = {}
    for choice, value in move.decisions:
        if isinstance(choice, s.Pick) and not was_own(choice.name):
            facts[f"picks {written(choice.name)}"] = show(choice.type, decode(choice.type, value))
    return facts
