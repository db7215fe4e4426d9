"""Counts what a check imports and translates, which is most of the cost of a small one.

dsmc raises an audit event for each program that it lowers and each module that it generates. Listening
for these imports nothing, whereas wrapping the generators would add them to the count of modules.
"""

from __future__ import annotations

import sys
from typing import Any, NamedTuple

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.system import System


class Costs(NamedTuple):
    """Counts that do not depend on the speed of the machine."""

    #: The modules of dsmc that the process has imported.
    modules: int
    #: The programs that were lowered, including the variants for reviews and explanations.
    programs: int
    #: The statements and expressions in the code of all those programs, after lowering.
    nodes: int
    #: The length of all generated Python and C.
    code_bytes: int


class CostCounter:
    """Counts from its creation until the process ends, since an audit hook cannot be removed."""

    def __init__(self) -> None:
        self._systems: list[System] = []
        self._code_bytes = 0
        sys.addaudithook(self._record)

    def _record(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "dsmc.lowered":
            self._systems.append(arguments[0])
        elif event == "dsmc.generated":
            self._code_bytes += len(arguments[0].encode())

    def read(self) -> Costs:
        """Return the counts so far."""
        # A set, because a module that has moved is also listed under its old name.
        modules = {module for name, module in sys.modules.items() if name.startswith("dsmc")}
        return Costs(
            modules=len(modules),
            programs=len(self._systems),
            nodes=sum(map(count_nodes, self._systems)),
            code_bytes=self._code_bytes,
        )


def count_nodes(system: System) -> int:
    """Return the number of statements and expressions in the initialisation and the actions."""
    blocks = [system.init]
    blocks += [(s.Require(action.guard), *action.body) for action in system.actions]

    count = 0
    for block in blocks:
        count += len(list(s.walk(block)))
        count += sum(len(list(x.walk(expression))) for expression in s.all_exprs(block))
    return count


def find_growth(recorded: Costs, now: Costs, tolerance: float) -> str:
    """Describe the first count that has grown by the factor `tolerance`, or return an empty string."""
    for name, before, after in zip(Costs._fields, recorded, now, strict=True):
        if after > before and after >= tolerance * before:
            return f"its count of {name} rose from {before} to {after}"
    return ""
