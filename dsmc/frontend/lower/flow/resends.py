"""Lets the client of a `Store` send a write again, as its library does when there is no answer.

Example: `kv.put_if_absent(k, v)` gets no answer, and its request stays on the way to the store. The thread
neither returns nor throws, but takes the same step again. If the first request has arrived by then, the
second is refused.

The store marks the place of a resend in the step of the operation. The step ends there, so it also skips
the events that are joined to it. It leads to a control point of its own, which offers only a copy of that
step. At its first point, the thread could take another branch of an `either`, or count as idle.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.descriptions import Sense
from dsmc.ir.simplify import simplify_block
from dsmc.ir.traversal import rewrite_block

#: The scope around a step, which a resend leaves.
SCOPE = "resent"


def may_resend(step: s.Block) -> bool:
    """Return whether a step has a resend that the constants do not turn off."""
    if not any(map(_is_resend, s.walk(step))):
        return False
    return any(map(_is_resend, s.walk(simplify_block(step))))


def leave_step(step: s.Block) -> s.Block:
    """Return the code of a step that ends at each resend."""
    return _add_to_resends(step, s.Leave(SCOPE))


def rule_out(step: s.Block) -> s.Block:
    """Return the code of a step without resends. `lose reply of` needs that, because it always throws."""
    return _add_to_resends(step, s.Require(x.FALSE))


def _add_to_resends(step: s.Block, ending: s.Statement) -> s.Block:
    def add(statement: s.Statement) -> s.Block:
        return (statement, ending) if _is_resend(statement) else (statement,)

    return rewrite_block(step, add)


def _is_resend(statement: s.Statement) -> bool:
    description = statement.description if isinstance(statement, s.Mark) else None
    return description is not None and description.sense is Sense.RESEND
