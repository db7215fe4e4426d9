"""Moves a `require` into the condition of the `pick` that it follows.

Example: a quorum transition has `pick vote in votes; require vote.sender == member`. Generated code runs the
whole body again for each alternative of a pick, so every vote of another sender costs a run. With
`pick vote in votes where vote.sender == member`, the loop of the pick passes over those votes.

The successors and range errors stay the same, and come in the same order: in both forms the condition is
evaluated for each element in turn, in the same state.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.traversal import map_blocks


def filter_picks(block: s.Block) -> s.Block:
    """Return the block with the requirements that directly follow a pick as a part of its condition."""
    result: list[s.Statement] = []
    for statement in block:
        previous = result[-1] if result else None
        if isinstance(statement, s.Require) and isinstance(previous, s.Pick):
            where = x.conjunction([previous.where, statement.condition])
            result[-1] = replace(previous, where=where)
        elif any(isinstance(inner, s.Pick) for inner in s.walk((statement,))):
            result.append(map_blocks(statement, filter_picks))
        else:
            result.append(statement)
    return tuple(result)
